//! Defines the exit codes of both executables. Their help prints this table.

use std::fmt::Write as _;

/// Success, or the answer is true.
pub const DONE: u8 = 0;
/// The answer is false, a proof failed, or an invariant is violated.
pub const FALSE: u8 = 1;
/// A usage or input error, or the answer is neither true nor false.
pub const NEITHER: u8 = 2;
/// Some tasks are undecided or failed, or the value was removed.
pub const INCOMPLETE: u8 = 3;
pub const UNREACHABLE: u8 = 4;
/// The coordinator refused the request.
pub const REFUSED: u8 = 5;
/// A file error, or too little memory.
pub const FILES: u8 = 6;
/// This machine computes wrong results.
pub const BROKEN: u8 = 7;
/// Ctrl-C.
pub const INTERRUPTED: u8 = 130;

/// Each code with its meaning.
pub const TABLE: [(u8, &str); 9] = [
    (DONE, "done; `ask`: true; `verify`: it holds"),
    (FALSE, "`ask`, a claim: false; `verify`, `ledger`: it does not hold; `simulate`: an invariant fails"),
    (NEITHER, "wrong usage, token, job file or GPU; `ask`: neither true nor false"),
    (
        INCOMPLETE,
        "the job ended, and a task has no accepted value, a run was refused, or the value was removed",
    ),
    (UNREACHABLE, "the coordinator cannot be reached"),
    (REFUSED, "the coordinator refused"),
    (FILES, "a file cannot be read or written; `worker`: there is too little memory; `verify`: not checked"),
    (BROKEN, "`worker`: this machine computes wrongly"),
    (INTERRUPTED, "interrupted by Ctrl-C"),
];

/// Formats the table for the end of the help text.
pub(crate) fn help() -> String {
    let mut text = "Exit codes:".to_owned();
    for (code, meaning) in TABLE {
        // Writing to a `String` cannot fail.
        let _ = write!(text, "\n  {code:>3}  {meaning}");
    }
    text
}
