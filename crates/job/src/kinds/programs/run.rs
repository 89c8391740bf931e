//! What a run of a program comes to. A program that is ended at a bound is ended at the same instruction everywhere, so that
//! this is voted on like any answer.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::super::{Outcome, Yield};

/// How a run ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Run {
    /// By itself.
    Ended {
        /// Its exit code.
        code: u32,
        /// What it wrote to its standard output.
        #[serde(with = "serde_bytes")]
        output: Vec<u8>,
    },
    /// It was ended, and what it had written does not count.
    Stopped(Stop),
}

/// Why a run was ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stop {
    /// Over the bound of its instructions.
    Instructions,
    /// It asked for more memory than it may have.
    Memory,
    /// It wrote more than it may.
    Output,
    /// It did what no program may.
    Trap(Trap),
    /// A run whose output it was to fold gave none, or all of them are too long.
    Unfounded,
}

/// What no program may do.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Trap {
    /// It gave up: so a panic ends, and a failed assertion.
    Unreachable,
    /// It read or wrote outside of its memory.
    OutOfMemory,
    /// It called a function that is not there, or has other parameters.
    Call,
    /// It divided an integer by zero.
    DivisionByZero,
    /// An integer, or a number to be made one, is too large for its place.
    Overflow,
}

/// A run that gave no output.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RefusedRun {
    pub task_index: u64,
    /// Its position in the task, from 0.
    pub position: u32,
    /// The run and its input, as in `run 3 (21 to 30)`.
    pub run: String,
    pub reason: String,
    /// The end of its standard error, as one worker of the majority reported it.
    pub stderr: Option<String>,
}

impl fmt::Display for RefusedRun {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.run, self.reason)
    }
}

impl Run {
    /// Why its output does not count; none if it does.
    #[must_use]
    pub fn refusal(&self) -> Option<String> {
        match self {
            Self::Ended { code: 0, .. } => None,
            Self::Ended { code, .. } => Some(format!("it ended with the code {code}")),
            Self::Stopped(stop) => Some(stop.to_string()),
        }
    }

    /// What counts of its output: nothing, where it ended in another way than by itself with the code 0.
    #[must_use]
    pub fn result(&self) -> Option<&[u8]> {
        match self {
            Self::Ended { code: 0, output } => Some(output),
            _ => None,
        }
    }
}

impl fmt::Display for Stop {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Instructions => "it took all the instructions that it may; raise `instructions`",
            Self::Memory => "it asked for more memory than it may have; raise `memory_mib`",
            Self::Output => "it wrote more than it may; raise `output_kib`",
            Self::Trap(Trap::Unreachable) => "it gave up, as after a panic",
            Self::Trap(Trap::OutOfMemory) => "it reached outside of its memory",
            Self::Trap(Trap::Call) => "it called a function that is not there",
            Self::Trap(Trap::DivisionByZero) => "it divided by zero",
            Self::Trap(Trap::Overflow) => "a number is too large for its place",
            Self::Unfounded => "a run whose output it was to fold gave none",
        })
    }
}

impl Yield for Vec<Run> {
    fn misplaced(&self) -> &'static str {
        "runs of a program where none were asked for"
    }

    /// Changes the last byte that the first run wrote, or gives it one.
    fn falsified(&self) -> Outcome {
        let mut runs = self.clone();
        match runs.first_mut() {
            Some(Run::Ended { output, .. }) if !output.is_empty() => {
                let last = output.iter_mut().rfind(|byte| byte.is_ascii_digit());
                match last {
                    Some(digit) => *digit = b'0' + (*digit - b'0' + 1) % 10,
                    None => output.push(b'0'),
                }
            }
            Some(run) => *run = Run::Ended { code: 0, output: b"0".to_vec() },
            None => runs.push(Run::Ended { code: 0, output: Vec::new() }),
        }
        Outcome::Runs(runs)
    }
}
