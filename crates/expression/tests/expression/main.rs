//! Tests of the expression parser and its checks of newly typed text.

mod parsing;
mod typed;
