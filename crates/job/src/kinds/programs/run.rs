//! Defines the result of one run of a program. A run that exceeds a limit stops at the same instruction on
//! every machine, so that result is voted on like any other.

use std::fmt;

use serde::{Deserialize, Serialize};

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
}

impl Run {
    /// Returns why the run failed, or `None` if it succeeded.
    #[must_use]
    pub fn refusal(&self) -> Option<String> {
        match self {
            Self::Ended { code: 0, .. } => None,
            Self::Ended { code, .. } => Some(format!("it ended with the code {code}")),
            Self::Stopped(stop) => Some(stop.to_string()),
        }
    }

    /// Returns the output if the program exited with code 0.
    #[must_use]
    pub fn result(&self) -> Option<&[u8]> {
        match self {
            Self::Ended { code: 0, output } => Some(output),
            _ => None,
        }
    }
}

impl fmt::Display for RunAbort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Instructions => "it took all the instructions that it may; raise `instructions`",
            Self::Memory => "it asked for more memory than it may have; raise `memory_mib`",
            Self::Output => "it wrote more than it may; raise `output_kib`",
            Self::Trap(Trap::Unreachable) => "it gave up, as after a panic",
            Self::Trap(Trap::OutOfBounds) => "it reached outside of its memory",
            Self::Trap(Trap::Call) => "it called a function that is not there",
            Self::Trap(Trap::DivisionByZero) => "it divided by zero",
            Self::Trap(Trap::Overflow) => "a number is too large for its place",
            Self::ChainInput => "an earlier stage of the chain gave no output",
            Self::FoldInput => "a run whose output it was to fold gave none",
        })
    }
}

impl OutcomeKind for Vec<Run> {
    fn mismatch_message(&self) -> &'static str {
        "runs of a program where none were asked for"
    }

    /// Changes the last digit of the first run's output, or adds one to its last word if there is none.
    fn falsified(&self) -> Outcome {
        let mut runs = self.clone();
        match runs.first_mut() {
            Some(Run::Ended { output, .. }) if !output.is_empty() => {
                let last = output.iter_mut().rfind(|byte| byte.is_ascii_digit());
                match last {
                    Some(digit) => *digit = b'0' + (*digit - b'0' + 1) % 10,
                    None => output.insert(output.trim_ascii_end().len(), b'0'),
                }
            }
            Some(run) => *run = Run::Ended { code: 0, output: b"0".to_vec() },
            None => runs.push(Run::Ended { code: 0, output: Vec::new() }),
        }
        Outcome::Runs(runs)
    }
}
