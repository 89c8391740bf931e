//! Defines the result of one run of a program. A run that exceeds a limit stops at the same instruction on
//! every machine, so that result is voted on like any other.

use std::fmt;

use serde::{Deserialize, Serialize};
use wire::limits::PROGRAM_OUTPUT_FILE_OVERHEAD_BYTES;

use crate::kinds::{Outcome, traits::OutcomeKind};

/// How a run ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Run {
    /// The program exited.
    Ended {
        code: u32,
        /// The standard output.
        #[serde(with = "serde_bytes")]
        output: Vec<u8>,
    },
    /// The sandbox stopped the program and discarded its output.
    Stopped(RunAbort),
    /// The program exited, in a job that sets `exit_codes` or `outputs`.
    Finished {
        code: u32,
        /// Whether the job counts `code` as an answer.
        is_answer: bool,
        /// The standard output.
        #[serde(with = "serde_bytes")]
        output: Vec<u8>,
        /// The files that `outputs` names and that exist, ordered by the bytes of their paths. Empty unless `is_answer`.
        files: Vec<OutputFile>,
    },
}

/// A file that a run left in its working folder.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutputFile {
    /// Relative to the working folder, with `/` between its parts.
    pub path: String,
    #[serde(with = "serde_bytes")]
    pub bytes: Vec<u8>,
}

impl OutputFile {
    /// The bytes that the file counts towards `output_kib`, which also bound the size of its encoding.
    #[must_use]
    pub fn counted_bytes(&self) -> u64 {
        (self.path.len() + self.bytes.len() + PROGRAM_OUTPUT_FILE_OVERHEAD_BYTES) as u64
    }
}

/// The reason why a run was stopped.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum RunAbort {
    /// The run exceeded its instruction limit.
    Instructions,
    /// The run exceeded its memory limit.
    Memory,
    /// The run exceeded its output limit.
    Output,
    Trap(Trap),
    /// A fold could not run: one of its input runs failed, or the inputs are too long in total.
    #[serde(rename = "Unfounded")]
    FoldInput,
    /// A stage of a chain could not run, because an earlier one failed.
    ChainInput,
    /// The run called the host more than its instruction limit allows.
    HostCalls,
    /// The run of a Python function exited with 0, but did not write one line for each call.
    Results,
}

/// A WebAssembly trap.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Trap {
    /// The `unreachable` instruction, which ends a panic or a failed assertion.
    Unreachable,
    /// An out-of-bounds access to memory or to a table.
    #[serde(rename = "OutOfMemory")]
    OutOfBounds,
    /// A call to a missing function, or with the wrong signature.
    Call,
    /// An integer division by zero.
    DivisionByZero,
    /// An integer overflow, or a float that cannot be converted to an integer.
    Overflow,
    /// An exception that nothing caught.
    Exception,
}

impl Run {
    /// Returns why the run failed, or `None` if it succeeded.
    #[must_use]
    pub fn refusal(&self) -> Option<String> {
        match self {
            Self::Ended { code: 0, .. } | Self::Finished { is_answer: true, .. } => None,
            Self::Ended { code, .. } | Self::Finished { code, .. } => {
                Some(format!("it ended with the code {code}"))
            }
            Self::Stopped(stop) => Some(stop.to_string()),
        }
    }

    /// Returns the job file's key for the limit that stopped the run, if one did.
    #[must_use]
    pub const fn limit_key(&self) -> Option<&'static str> {
        match self {
            Self::Stopped(abort) => abort.limit_key(),
            Self::Ended { .. } | Self::Finished { .. } => None,
        }
    }

    /// Returns the output if the program exited with a code that counts as an answer.
    #[must_use]
    pub fn result(&self) -> Option<&[u8]> {
        match self {
            Self::Ended { code: 0, output } | Self::Finished { is_answer: true, output, .. } => Some(output),
            _ => None,
        }
    }

    /// Returns the exit code and the standard output, also of a run that is refused for its code.
    #[must_use]
    pub fn exit(&self) -> Option<(u32, &[u8])> {
        match self {
            Self::Ended { code, output } | Self::Finished { code, output, .. } => Some((*code, output)),
            Self::Stopped(_) => None,
        }
    }

    #[must_use]
    pub fn files(&self) -> &[OutputFile] {
        match self {
            Self::Finished { files, .. } => files,
            Self::Ended { .. } | Self::Stopped(_) => &[],
        }
    }
}

impl RunAbort {
    pub(super) const fn limit_key(self) -> Option<&'static str> {
        match self {
            Self::Instructions | Self::HostCalls => Some("instructions"),
            Self::Memory => Some("memory_mib"),
            Self::Output => Some("output_kib"),
            Self::Trap(_) | Self::Results | Self::ChainInput | Self::FoldInput => None,
        }
    }

    /// Says why the run stopped, without the advice to raise a limit.
    pub(super) const fn cause(self) -> &'static str {
        match self {
            Self::Instructions => "it took all the instructions that it may",
            Self::Memory => "it asked for more memory than it may have",
            Self::Output => "it wrote more than it may",
            Self::Trap(Trap::Unreachable) => "it gave up, as after a panic",
            Self::Trap(Trap::OutOfBounds) => "it reached outside of its memory",
            Self::Trap(Trap::Call) => "it called a function that is not there",
            Self::Trap(Trap::DivisionByZero) => "it divided by zero",
            Self::Trap(Trap::Overflow) => "a number is too large for its place",
            Self::Trap(Trap::Exception) => "it threw an exception that nothing caught",
            Self::HostCalls => "it made more system calls than its instructions allow",
            Self::Results => {
                "it did not give one result for each input; the function must neither end the process nor write to \
                 descriptor 1"
            }
            Self::ChainInput => "an earlier stage of the chain gave no output",
            Self::FoldInput => "a run whose output it was to fold gave none",
        }
    }
}

impl fmt::Display for RunAbort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.cause())?;
        match self.limit_key() {
            Some(key) => write!(f, "; raise `{key}`"),
            None => Ok(()),
        }
    }
}

impl OutcomeKind for Vec<Run> {
    fn mismatch_message(&self) -> &'static str {
        "runs of a program where none were asked for"
    }

    /// Changes the first run: its output, or else its first file, or else how it ended.
    fn falsified(&self) -> Outcome {
        let mut runs = self.clone();
        match runs.first_mut() {
            Some(Run::Ended { output, .. }) if !output.is_empty() => falsify(output),
            Some(Run::Finished { output, files, .. }) => match files.first_mut() {
                Some(file) if output.is_empty() => falsify(&mut file.bytes),
                _ => falsify(output),
            },
            Some(run) => *run = Run::Ended { code: 0, output: b"0".to_vec() },
            None => runs.push(Run::Ended { code: 0, output: Vec::new() }),
        }
        Outcome::Runs(runs)
    }
}

/// Changes the last digit of a text, or adds one to its last word if there is none.
fn falsify(text: &mut Vec<u8>) {
    match text.iter_mut().rfind(|byte| byte.is_ascii_digit()) {
        Some(digit) => *digit = b'0' + (*digit - b'0' + 1) % 10,
        None => text.insert(text.trim_ascii_end().len(), b'0'),
    }
}
