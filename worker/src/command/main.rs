//! The `worker` binary: joins a cluster and computes its tasks, or computes a job alone.

#[macro_use]
extern crate cli;

mod arguments;
mod bench;
mod gpus;
mod help_examples;
mod join;
mod owner;
mod rates;
mod screen;
mod shared_cards;
mod survey;

use std::process::ExitCode;

use worker::machine::memory;

use join::EXECUTABLE;

/// Many small values are allocated on one thread and freed on another, which is slow in the system allocator.
/// With mimalloc, single checks use about 10% less CPU time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    memory::reexec_if_memory_limited();
    cli::run(&EXECUTABLE, commit::version!(), |arguments| {
        join::run(arguments).unwrap_or_else(|error| {
            eprintln!("error: {error}");
            error.exit_code()
        })
    })
}
