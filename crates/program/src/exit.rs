//! The codes that the programs end with: one table for both, which their help prints.

use std::fmt::Write as _;

/// Done, or true.
pub const DONE: u8 = 0;
/// False, not proven, or an invariant does not hold.
pub const FALSE: u8 = 1;
/// Usage, bad input, or neither true nor false.
pub const NEITHER: u8 = 2;
/// Tasks are undecided or failed, or there is no value any more.
pub const INCOMPLETE: u8 = 3;
/// The coordinator cannot be reached.
pub const UNREACHABLE: u8 = 4;
/// The coordinator refused.
pub const REFUSED: u8 = 5;
/// Files, or memory.
pub const FILES: u8 = 6;
/// This machine computes wrongly.
pub const BROKEN: u8 = 7;
/// Ctrl-C.
pub const INTERRUPTED: u8 = 130;

/// Each code with what it means.
pub const TABLE: [(u8, &str); 9] = [
    (DONE, "done; `ask`: true; `verify`: it holds"),
    (FALSE, "`ask`: false; `verify`, `ledger`: it does not hold; `simulate`: an invariant is violated"),
    (NEITHER, "wrong usage, token, job file or GPU; `ask`: neither true nor false"),
    (
        INCOMPLETE,
        "the job ended, and a task has no accepted value, a run was refused, or the value was removed",
    ),
    (UNREACHABLE, "the coordinator cannot be reached"),
    (REFUSED, "the coordinator refused"),
    (FILES, "a file cannot be read or written; `worker`: there is too little memory"),
    (BROKEN, "`worker`: this machine computes wrongly"),
    (INTERRUPTED, "interrupted by Ctrl-C"),
];

/// The table at the end of a program's help.
pub(crate) fn help() -> String {
    let mut text = "Exit codes:".to_owned();
    for (code, meaning) in TABLE {
        // Writing to a string cannot fail.
        let _ = write!(text, "\n  {code:>3}  {meaning}");
    }
    text
}
