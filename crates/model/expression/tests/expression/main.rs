//! Tests the expression parser and the lints for typed or pasted input.

mod analysis;
mod continuations;
mod definitions;
mod forms;
mod functions;
mod guide;
mod job_names;
mod left_out_ends;
mod parsing;
mod scans;
mod searches;
mod sharing;
mod tested_sizes;
mod typed;
mod value_tables;
