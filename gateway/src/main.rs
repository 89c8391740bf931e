//! Entry point of `quorate-gateway`. All else is in the library, so that a new commit compiles only this file.
#![forbid(unsafe_code)]

use std::process::ExitCode;

fn main() -> ExitCode {
    quorate_gateway::run(commit::version!())
}
