//! Tests the expression parser and the lints for typed or pasted input.

mod analysis;
mod continuations;
mod definitions;
mod forms;
mod job_names;
mod parsing;
mod scans;
mod searches;
mod sharing;
mod typed;
