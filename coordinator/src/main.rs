//! Entry point of `coordinator`: reads the settings, runs one command and returns its exit code.

use std::process::ExitCode;

use coordinator::{
    arguments::CoordinatorArgs,
    commands::{self, EXECUTABLE},
    embedded,
};

/// The system allocator is slow when many small values are allocated on one thread and freed on another.
/// Single checks take about 10% less CPU time with mimalloc, and another 10% less without huge pages, which
/// are zeroed in full but only partly used.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    if let Some(code) = commands::language::help(&std::env::args_os().collect::<Vec<_>>()) {
        return cli::output::finish(code);
    }
    // The workers of an embedded cluster compute in this process.
    embedded::reexec_if_memory_limited();
    cli::run(&EXECUTABLE, commit::version!(), |arguments: CoordinatorArgs| {
        commands::block_on(arguments.command).unwrap_or_else(|error| {
            cli::eprintln!("error: {error}");
            error.exit_code()
        })
    })
}
