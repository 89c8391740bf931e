//! Defines the errors in a `program` job. Each message is one sentence that names the value, the limit and
//! the remedy.

use wire::limits::{
    PROGRAM_ARGUMENT_BYTES_MAX, PROGRAM_ARGUMENTS_MAX, PROGRAM_BYTES_MAX, PROGRAM_DATA_BYTES_MAX,
    PROGRAM_DATA_FILES_MAX, PROGRAM_ENVIRONMENT_BYTES_MAX, PROGRAM_EXIT_CODES_MAX, PROGRAM_INPUT_BYTES_MAX,
    PROGRAM_OUTPUT_PATHS_BYTES_MAX, PROGRAM_TASK_INPUT_BYTES_MAX, PROGRAM_TASK_OUTPUT_KIB_MAX,
    PYTHON_PACKAGES_MAX, TASKS_MAX,
};

use super::{files::InvalidProgramFiles, placeholders::InvalidArguments};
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
    #[error(
        "the file is empty; `{key}` names a program in WebAssembly, as .wasm or as .wat, or a Python script"
    )]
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
    #[error(transparent)]
    Placeholders(#[from] InvalidArguments),
    #[error("`{{{name}}}` has no value in this job; it needs {needs}")]
    PlaceholderWithoutValue { name: &'static str, needs: &'static str },
    #[error("for input {number}, {source}")]
    InputAsArgument { number: u64, source: InvalidArguments },
    #[error(
        "the variable `{name}` is invalid; a name is not empty and has no `=`, and neither it nor a value has a NUL"
    )]
    Variable { name: String },
    #[error(
        "`environment` has {bytes} bytes and the limit is {PROGRAM_ENVIRONMENT_BYTES_MAX}; put long values in `data`"
    )]
    Environment { bytes: usize },
    #[error(
        "`{path}` cannot be an output; write a path from the working folder, such as `proof.txt`, without `..`, `\\` or \
         `:`, and outside the read-only folders data, input and python"
    )]
    OutputPath { path: String },
    #[error(
        "`outputs` has both `{earlier}` and `{path}`; name each file once, or only the folder that has it"
    )]
    OutputTwice { path: String, earlier: String },
    #[error(
        "`outputs` has {bytes} bytes and the limit is {PROGRAM_OUTPUT_PATHS_BYTES_MAX}; name a folder instead"
    )]
    OutputPaths { bytes: usize },
    #[error("`exit_codes` has {count} codes; list from 1 to {PROGRAM_EXIT_CODES_MAX} that count as answers")]
    ExitCodes { count: usize },
    #[error(
        "`packages` has {count} entries and the limit is {PYTHON_PACKAGES_MAX}; unpack several into one folder"
    )]
    Packages { count: usize },
    #[error("`{key}` is for a Python script; give `file` a name that ends with .py")]
    NoScript { key: &'static str },
    #[error(
        "`exit_codes` has 1, with which Python also ends at an exception; let the script answer with another code"
    )]
    ExceptionAsAnswer,
    #[error("`{name}` is not the name of a function; write the name that follows `def` in the script")]
    FunctionName { name: String },
    #[error(
        "`function` has nothing to be called on; add `first` and `last`, or `lines` with a value on each line"
    )]
    FunctionInputs,
    #[error("`unpack` makes each line a list of arguments; it needs `function` and `lines`")]
    Unpack,
    #[error(
        "`{key}` is for a whole script, and `function` gives one result for each input; keep one of them"
    )]
    NotForFunction { key: &'static str },
    #[error("the name `{name}` of an input is not that of a file; rename it")]
    InputName { name: String },
    #[error("the job needs answer version 5, and was recorded with version {version}")]
    EarlierVersion { version: u32 },
}

impl TableFault for ProgramFault {}
