//! Tests the expression parser and the lints for typed or pasted input.

mod parsing;
mod typed;
