//! Defines the errors in a `program` job. Each message is one sentence that names the value, the limit and
//! the remedy.

use wire::limits::{
    PROGRAM_ARGUMENT_BYTES_MAX, PROGRAM_ARGUMENTS_MAX, PROGRAM_BYTES_MAX, PROGRAM_DATA_BYTES_MAX,
    PROGRAM_DATA_FILES_MAX, PROGRAM_INPUT_BYTES_MAX, PROGRAM_TASK_INPUT_BYTES_MAX,
    PROGRAM_TASK_OUTPUT_KIB_MAX, TASKS_MAX,
};

use super::files::InvalidProgramFiles;
use crate::file::TableFault;

/// An error in the `[program]` table or in a file that it names.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum ProgramFault {
    #[error("[program] has both `{first}` and `{second}`; a run has one input, so keep one of them")]
    TwoInputs { first: &'static str, second: &'static str },
    #[error("`last` is {last}, which is below `first`, {first}")]
    EmptyRange { first: i64, last: i64 },
    #[error(
        "`arguments` has {count} strings of {bytes} bytes in total; the limit is {PROGRAM_ARGUMENTS_MAX} strings of \
         {PROGRAM_ARGUMENT_BYTES_MAX} bytes in total, without NUL characters"
    )]
    Arguments { count: usize, bytes: usize },
    #[error("the runs make more than {TASKS_MAX} tasks; raise `step` or `batch`")]
    TooManyTasks,
    #[error(
        "a task of {batch} runs with outputs of up to {output_kib} KiB has more than the {PROGRAM_TASK_OUTPUT_KIB_MAX} KiB \
         that are allowed; lower `batch` or `output_kib`"
    )]
    TaskTooLong { batch: u32, output_kib: u32 },
    #[error("the files that the job names were not given; submit them with the job file")]
    FilesNotGiven,
    #[error(transparent)]
    NoFiles(#[from] InvalidProgramFiles),
    #[error("the file is empty; `{key}` names a program in WebAssembly, as .wasm or as .wat")]
    NoProgram { key: &'static str },
    #[error("the file is not WebAssembly, which begins with \\0asm as .wasm, and with ( as .wat: {hint}")]
    ForeignProgram { hint: &'static str },
    #[error(
        "the program has {bytes} bytes and the limit is {PROGRAM_BYTES_MAX}; build it without debug information"
    )]
    ProgramTooLong { bytes: usize },
    #[error("the job has no inputs; each file or non-blank line is one input")]
    NoInputs,
    #[error("input {number} has {bytes} bytes and the limit is {PROGRAM_INPUT_BYTES_MAX}; split it")]
    InputTooLong { number: usize, bytes: usize },
    #[error(
        "the data files and inputs have {bytes} bytes and the limit is {PROGRAM_DATA_BYTES_MAX}; split them among \
         several jobs"
    )]
    DataTooLong { bytes: u64 },
    #[error("the list of the inputs is too long; put several into one line or file")]
    TooManyInputs,
    #[error(
        "the inputs of one task have {bytes} bytes and the limit is {PROGRAM_TASK_INPUT_BYTES_MAX}; lower `batch`"
    )]
    TaskInputs { bytes: u64 },
    #[error(
        "`data` has {count} files with {names} different names; give at most {PROGRAM_DATA_FILES_MAX}, each with a \
         name of its own in /data"
    )]
    DataFiles { count: usize, names: usize },
    #[error(
        "a chain has one run for each stage; count the stages with `first` and `last`, without `batch` or `fold`"
    )]
    Chain,
    #[error(
        "the file is a component, as the target wasm32-wasip2 builds it; build the program for wasm32-wasip1 instead"
    )]
    Component,
}

impl TableFault for ProgramFault {}
