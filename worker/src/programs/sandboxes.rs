//! Manages the sandbox processes that run user programs. Each process serves one request at a time, and is
//! killed if its task is cancelled.

use std::{
    collections::{BTreeSet, VecDeque},
    io::{self, Read, Write},
    path::{Path, PathBuf},
    process::{Child, ChildStdin, ChildStdout, Command, Stdio},
    sync::{
        Arc, Condvar, Mutex, PoisonError,
        mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel},
    },
    thread,
    time::Duration,
};

use compute::programs::NotRun;
use job::programs::{Bounds, Code, ProgramImage, RunInput, RunReport, SandboxRequest, SandboxResponse};
use wire::{
    codec,
    digest::Digest,
    limits::{OUTCOME_BYTES_MAX, PROGRAM_TASK_OUTPUT_KIB_MAX},
};

/// The sandbox binary, which is installed next to this one.
const NAME: &str = "quorate-sandbox";
/// How often a waiting task checks for cancellation.
const CANCEL_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// A process that has loaded this many programs is replaced.
const PROGRAMS_MAX: usize = 16;
/// The maximum number of programs whose machine code is cached.
const COMPILED_MAX: usize = 8;
/// The maximum size of a response, which holds a task's outputs plus a small overhead for each.
const RESPONSE_BYTES_MAX: u64 = 2 * PROGRAM_TASK_OUTPUT_KIB_MAX as u64 * 1024;
const _: () = assert!(RESPONSE_BYTES_MAX <= OUTCOME_BYTES_MAX);

/// The sandbox binary is missing.
#[derive(Debug, thiserror::Error)]
#[error(
    "programs that jobs bring run in {NAME}, which is not there: {}; install it beside this program",
    .0.display()
)]
pub struct NoSandbox(PathBuf);

/// A pool of idle sandbox processes, with a cache of compiled programs.
#[derive(Debug)]
pub struct Sandboxes {
    program: PathBuf,
    idle: Arc<Mutex<Vec<SandboxProcess>>>,
    /// The most recent compilations, newest first.
    compilations: Mutex<VecDeque<(Digest, Arc<Compilation>)>>,
}

/// One program's machine code, shared by all sandboxes of the worker.
#[derive(Debug, Default)]
struct Compilation {
    result: Mutex<Option<Result<Vec<u8>, NotRun>>>,
    done: Condvar,
}

impl Compilation {
    fn wait(&self, is_wanted: &dyn Fn() -> bool) -> Result<Vec<u8>, NotRun> {
        let mut result = self.result.lock().unwrap_or_else(PoisonError::into_inner);
        while is_wanted() {
            if let Some(result) = &*result {
                return result.clone();
            }
            result = self
                .done
                .wait_timeout(result, CANCEL_POLL_INTERVAL)
                .unwrap_or_else(PoisonError::into_inner)
                .0;
        }
        Err(NotRun::Cancelled)
    }

    fn has_failed(&self) -> bool {
        matches!(*self.result.lock().unwrap_or_else(PoisonError::into_inner), Some(Err(_)))
    }
}

impl Sandboxes {
    /// Uses the sandbox binary next to the current executable.
    ///
    /// # Errors
    /// Returns [`NoSandbox`] if the binary is missing.
    pub fn next_to_current_exe() -> Result<Self, NoSandbox> {
        let name = format!("{NAME}{}", std::env::consts::EXE_SUFFIX);
        let own = std::env::current_exe().unwrap_or_default();
        Self::of(own.with_file_name(name))
    }

    /// Uses the sandbox binary at `program`.
    ///
    /// # Errors
    /// Returns [`NoSandbox`] if the binary is missing.
    pub fn of(program: PathBuf) -> Result<Self, NoSandbox> {
        if program.is_file() {
            Ok(Self { program, idle: Arc::default(), compilations: Mutex::default() })
        } else {
            Err(NoSandbox(program))
        }
    }

    /// Runs a program on each input.
    ///
    /// # Errors
    /// Returns [`NotRun`] if the task is cancelled or the sandbox fails.
    pub fn run(
        &self,
        code: &Code,
        bounds: Bounds,
        runs: Vec<RunInput>,
        is_wanted: &dyn Fn() -> bool,
    ) -> Result<Vec<RunReport>, NotRun> {
        if runs.is_empty() {
            return Ok(Vec::new());
        }
        let has_program = |process: &SandboxProcess| process.programs.contains(&code.digest);
        let (mut process, program) = if let Some(process) = self.take_idle(has_program) {
            (process, None)
        } else {
            let compiled = self.compilation(code, bounds)?.wait(is_wanted)?;
            let mut process =
                self.take_idle(|_| true).map_or_else(|| SandboxProcess::start(&self.program), Ok)?;
            let program = process.programs.insert(code.digest).then_some(ProgramImage::Compiled(compiled));
            (process, program)
        };
        let count = runs.len();
        let request = SandboxRequest { digest: code.digest, program, bounds, runs };
        let response = process.request(&request, is_wanted)?;
        match response {
            SandboxResponse::Done(reports) if reports.len() == count => {
                if process.programs.len() < PROGRAMS_MAX {
                    self.idle.lock().unwrap_or_else(PoisonError::into_inner).push(process);
                }
                Ok(reports)
            }
            // The process is discarded, because it is unknown which programs it has loaded.
            SandboxResponse::Done(_) | SandboxResponse::Compiled(_) => {
                Err(NotRun::Failed(format!("{NAME} returned the wrong number of results")))
            }
            SandboxResponse::Failed(reason) => Err(NotRun::Failed(reason)),
        }
    }

    fn take_idle(&self, fits: impl Fn(&SandboxProcess) -> bool) -> Option<SandboxProcess> {
        let mut idle = self.idle.lock().unwrap_or_else(PoisonError::into_inner);
        idle.iter().rposition(fits).map(|at| idle.swap_remove(at))
    }

    /// Starts compiling a program, unless that is done or in progress. Compilation continues if the task is
    /// cancelled, because otherwise the slowest worker of a cluster would start over with every task.
    fn compilation(&self, code: &Code, bounds: Bounds) -> Result<Arc<Compilation>, NotRun> {
        let mut compilations = self.compilations.lock().unwrap_or_else(PoisonError::into_inner);
        compilations.retain(|(_, compilation)| !compilation.has_failed());
        if let Some((_, compilation)) = compilations.iter().find(|(digest, _)| *digest == code.digest) {
            return Ok(Arc::clone(compilation));
        }
        // Other sandboxes trust the machine code, so it must come from a process that has never run a
        // program. The new process replaces an idle one.
        drop(self.take_idle(|_| true));
        let mut process = SandboxProcess::start(&self.program)?;
        let request = SandboxRequest {
            digest: code.digest,
            program: Some(ProgramImage::Source(code.bytes.to_vec())),
            bounds,
            runs: Vec::new(),
        };
        let (compilation, idle) = (Arc::<Compilation>::default(), Arc::clone(&self.idle));
        let shared = Arc::clone(&compilation);
        let compile = move || {
            let result = process.compile(&request);
            if result.is_ok() {
                idle.lock().unwrap_or_else(PoisonError::into_inner).push(process);
            }
            *shared.result.lock().unwrap_or_else(PoisonError::into_inner) = Some(result);
            shared.done.notify_all();
        };
        thread::Builder::new()
            .spawn(compile)
            .map_err(|error| NotRun::Failed(format!("cannot start a thread: {error}")))?;
        compilations.push_front((code.digest, Arc::clone(&compilation)));
        compilations.truncate(COMPILED_MAX);
        Ok(compilation)
    }
}

/// A sandbox process. It is killed on drop.
#[derive(Debug)]
struct SandboxProcess {
    child: Child,
    requests: ChildStdin,
    responses: Receiver<io::Result<Vec<u8>>>,
    /// The programs that the process has loaded.
    programs: BTreeSet<Digest>,
}

impl SandboxProcess {
    fn start(program: &Path) -> Result<Self, NotRun> {
        Self::spawn(program)
            .map_err(|error| NotRun::Failed(format!("{} does not start: {error}", program.display())))
    }

    fn compile(&mut self, request: &SandboxRequest) -> Result<Vec<u8>, NotRun> {
        self.programs.insert(request.digest);
        match self.request(request, &|| true)? {
            SandboxResponse::Compiled(code) => Ok(code),
            SandboxResponse::Done(_) => Err(NotRun::Failed(format!("{NAME} has an incompatible version"))),
            SandboxResponse::Failed(reason) => Err(NotRun::Failed(reason)),
        }
    }

    fn spawn(program: &Path) -> io::Result<Self> {
        let mut child = Command::new(program).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        let (Some(requests), Some(output)) = (child.stdin.take(), child.stdout.take()) else {
            return Err(io::ErrorKind::BrokenPipe.into());
        };
        let (sender, responses) = sync_channel(1);
        thread::Builder::new()
            .name("sandbox".to_owned())
            .spawn(move || forward_responses(output, &sender))?;
        Ok(Self { child, requests, responses, programs: BTreeSet::new() })
    }

    fn request(
        &mut self,
        request: &SandboxRequest,
        is_wanted: &dyn Fn() -> bool,
    ) -> Result<SandboxResponse, NotRun> {
        let ended = |error: &io::Error| {
            NotRun::Failed(format!(
                "{NAME} ended while it ran the program, perhaps for lack of memory: {error}"
            ))
        };
        let bytes = codec::encode(request);
        let length =
            u32::try_from(bytes.len()).map_err(|_| NotRun::Failed("the inputs are too long".to_owned()))?;
        let sent =
            self.requests.write_all(&length.to_be_bytes()).and_then(|()| self.requests.write_all(&bytes));
        sent.and_then(|()| self.requests.flush()).map_err(|error| ended(&error))?;
        loop {
            match self.responses.recv_timeout(CANCEL_POLL_INTERVAL) {
                Ok(response) => {
                    let response = response.map_err(|error| ended(&error))?;
                    let read = codec::decode("answer", &response, response.len());
                    return read.map_err(|error| NotRun::Failed(format!("{NAME}: {error}")));
                }
                Err(RecvTimeoutError::Timeout) if is_wanted() => {}
                Err(RecvTimeoutError::Timeout) => return Err(NotRun::Cancelled),
                Err(RecvTimeoutError::Disconnected) => {
                    return Err(ended(&io::ErrorKind::UnexpectedEof.into()));
                }
            }
        }
    }
}

impl Drop for SandboxProcess {
    fn drop(&mut self) {
        // The process may have exited already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Forwards the sandbox's responses until a read fails or the receiver is gone.
fn forward_responses(mut output: ChildStdout, responses: &SyncSender<io::Result<Vec<u8>>>) {
    loop {
        let response = read_response(&mut output);
        let is_last = response.is_err();
        if responses.send(response).is_err() || is_last {
            return;
        }
    }
}

fn read_response(output: &mut ChildStdout) -> io::Result<Vec<u8>> {
    let mut length = [0; 4];
    output.read_exact(&mut length)?;
    let length = u64::from(u32::from_be_bytes(length));
    if length > RESPONSE_BYTES_MAX {
        return Err(io::Error::other("an answer is too long"));
    }
    let mut response = Vec::new();
    output.take(length).read_to_end(&mut response)?;
    Ok(response)
}
