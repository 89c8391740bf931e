//! Implements `quorate-sandbox`, the child process in which a worker runs users' programs. It reads requests
//! from standard input until EOF and writes responses to standard output.
//!
//! The sandbox is a separate executable so that only machines that allow programs need a compiler, and so
//! that no program can crash the worker. The worker kills the sandbox when a run is no longer needed.
#![deny(unsafe_code)]

mod address_layout;
mod code_cache;
mod compiler;
mod counter_globals;
mod counter_insertion;
mod data_files;
mod engines;
mod execution;
mod failure;
mod frames;
mod history;
mod inodes;
mod linking;
mod machine_code;
mod meter;
mod module_traits;
mod nan_canonicalization;
mod prepared_state;
mod sandbox;
mod state_exports;
mod wasi;

use std::{
    io::{self, Write as _},
    process::ExitCode,
    sync::mpsc::{self, Receiver},
    thread,
};

use job::programs::{SandboxRequest, SandboxResponse};

pub use wasi::{DirectHost, HOST_FUNCTIONS, HostFunction};

use engines::CodegenTarget;
use machine_code::CountingMode;
use sandbox::Sandbox;

/// The program's stack limit, plus room for the sandbox's own frames.
const STACK_BYTES: usize = engines::STACK_BYTES + 8 * 1024 * 1024;

/// The text of `--help`, in the layout that clap gives the other executables.
const HELP: &str = "Run the programs that jobs bring, isolated from this machine

You do not start the sandbox yourself. `worker --programs` and the other commands that run a job's
program start it, and exchange messages with it through standard input and output. It must be
installed next to `worker` and `coordinator`. It takes at most one flag.

Usage: quorate-sandbox [OPTION]

Options:
      --traits
          Do not run a program, but inspect it for the warnings of `coordinator check`

      --plain
          For tests: use only the instructions that every CPU of this architecture has

      --fuel
          For tests: count a program's instructions with Wasmtime's fuel, which is the reference

      --uncounted
          For benchmarks: do not count a program's instructions

  -h, --help
          Print help

  -V, --version
          Print version

Examples:
  # Check that the sandbox is installed, and has the same version as the worker
  quorate-sandbox --version

  # Start a worker that runs programs in the sandbox
  worker --programs
";

/// Runs the sandbox with this process's arguments. `version` is the text of `--version`.
pub fn run(version: &str) -> ExitCode {
    let (target, counting) = match std::env::args().nth(1).as_deref() {
        None => (CodegenTarget::Native, CountingMode::Fastest),
        Some("--plain") => (CodegenTarget::Baseline, CountingMode::Fastest),
        Some("--fuel") => (CodegenTarget::Native, CountingMode::Fuel),
        Some("--uncounted") => (CodegenTarget::Native, CountingMode::Uncounted),
        Some("--traits") => return ExitCode::from(exit_code(module_traits::serve())),
        Some("--help" | "-h") => {
            // The reader may have closed the pipe, as `head` does.
            let _ = io::stdout().write_all(HELP.as_bytes());
            return ExitCode::SUCCESS;
        }
        Some("--version" | "-V") => {
            println!("quorate-sandbox {version}");
            return ExitCode::SUCCESS;
        }
        Some(_) => {
            eprintln!(
                "error: unknown argument; `worker --programs` starts quorate-sandbox, and --help lists its flags"
            );
            return ExitCode::from(2);
        }
    };
    let (requests, received) = mpsc::sync_channel(1);
    let runner = thread::Builder::new().stack_size(STACK_BYTES).spawn(move || {
        // The panic hook has already printed any panic.
        let served = std::panic::catch_unwind(|| serve(target, counting, &received));
        std::process::exit(served.map_or(101, exit_code).into())
    });
    // Standard input closes when the worker exits for any reason. The process then ends, which stops any
    // running program.
    let read = runner.and_then(|_| {
        while let Some(request) = frames::read(&mut io::stdin().lock())? {
            requests.send(request).map_err(io::Error::other)?;
        }
        Ok(())
    });
    // Keeps the runner thread waiting, so that only this thread ends the process.
    std::mem::forget(requests);
    ExitCode::from(exit_code(read))
}

fn exit_code(result: io::Result<()>) -> u8 {
    let Err(error) = result else { return 0 };
    eprintln!("error: {error}");
    6
}

/// Serves requests until the sandbox is poisoned.
fn serve(
    target: CodegenTarget,
    counting: CountingMode,
    requests: &Receiver<SandboxRequest>,
) -> io::Result<()> {
    let mut responses = io::stdout().lock();
    let mut sandbox = Sandbox::new(target, counting);
    for request in requests {
        frames::write(&mut responses, &sandbox.execute(request).unwrap_or_else(SandboxResponse::from))?;
        if sandbox.is_poisoned() {
            break;
        }
    }
    Ok(())
}
