//! Implements `quorate-sandbox`, the child process in which a worker runs users' programs. It reads requests
//! from standard input until EOF and writes responses to standard output. Each message is a length prefix
//! followed by one value in the wire encoding.
//!
//! The sandbox is a separate executable so that only machines that allow programs need a compiler, and so
//! that no program can crash the worker. The worker kills the sandbox when a run is no longer needed.
#![deny(unsafe_code)]

mod counter_globals;
mod counter_insertion;
mod data_files;
mod failure;
mod machine_code;
mod meter;
mod nan_canonicalization;
mod sandbox;
mod snapshot;
mod wasi;

use std::{
    io::{self, Read, Write},
    process::ExitCode,
    sync::mpsc::{self, Receiver},
    thread,
};

use job::programs::{SandboxRequest, SandboxResponse};
use wire::codec;

use machine_code::CountingMode;
use sandbox::{CodegenTarget, Sandbox};

/// The program's stack limit, plus room for the sandbox's own frames.
const STACK_BYTES: usize = sandbox::STACK_BYTES + 8 * 1024 * 1024;
/// The maximum size of a request: a program and the inputs of one task.
const REQUEST_BYTES_MAX: u32 = 1 << 30;

/// Runs the sandbox with this process's arguments. `version` is the text of `--version`.
pub fn run(version: &str) -> ExitCode {
    let (target, counting) = match std::env::args().nth(1).as_deref() {
        None => (CodegenTarget::Native, CountingMode::Fastest),
        Some("--plain") => (CodegenTarget::Baseline, CountingMode::Fastest),
        Some("--fuel") => (CodegenTarget::Native, CountingMode::Fuel),
        Some("--uncounted") => (CodegenTarget::Native, CountingMode::Uncounted),
        Some("--version" | "-V") => {
            println!("quorate-sandbox {version}");
            return ExitCode::SUCCESS;
        }
        Some(_) => {
            eprintln!(
                "error: `worker --programs` starts quorate-sandbox, which takes only --version, --plain, --fuel or --uncounted"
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
        while let Some(request) = read_request(&mut io::stdin().lock())? {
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
    let mut sandbox = Sandbox::new(target, counting).map_err(io::Error::other)?;
    for request in requests {
        let response =
            sandbox.execute(request).unwrap_or_else(|failure| SandboxResponse::Failed(failure.to_string()));
        let response = codec::encode(&response);
        let length = u32::try_from(response.len()).map_err(io::Error::other)?;
        responses.write_all(&length.to_be_bytes())?;
        responses.write_all(&response)?;
        responses.flush()?;
        if sandbox.is_poisoned() {
            break;
        }
    }
    Ok(())
}

fn read_request(requests: &mut impl Read) -> io::Result<Option<SandboxRequest>> {
    let mut length = [0; 4];
    match requests.read_exact(&mut length) {
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(None),
        read => read?,
    }
    let length = u32::from_be_bytes(length);
    let mut bytes = Vec::new();
    requests.take(length.min(REQUEST_BYTES_MAX).into()).read_to_end(&mut bytes)?;
    codec::decode("request", &bytes, REQUEST_BYTES_MAX as usize).map(Some).map_err(io::Error::other)
}
