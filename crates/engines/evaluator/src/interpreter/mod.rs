//! Runs an expression: compiles it to flat code (`code`), and executes that (`evaluator`).
//!
//! Whatever has a state during a run belongs here: variables, loops and reducers, the checksum (`evidence`), the tables
//! of a scan, and the requests for scans (`requests`).

mod accumulator;
pub(crate) mod code;
mod distinct;
pub(crate) mod evaluator;
pub(crate) mod evidence;
mod limit;
pub(crate) mod lists;
pub(crate) mod loops;
pub(crate) mod requests;
pub(crate) mod tables;
pub(crate) mod variables;
