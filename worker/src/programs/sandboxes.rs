//! Manages the sandbox processes that run user programs. Each process serves one request at a time, and is
//! killed if its task is cancelled.

use std::{
    collections::{BTreeMap, VecDeque},
    io::{self, Read, Write},
    path::{Path, PathBuf},
    process::{Child, ChildStdin, ChildStdout, Command, Stdio},
    sync::{
        Arc, Condvar, Mutex, PoisonError,
        mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel},
    },
    thread,
    time::{Duration, Instant},
};

use compute::programs::{NotRun, ProgramLaunch};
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
/// A process that has loaded this much is replaced, and the cache drops older programs beyond it. A prepared
/// program includes its memory.
const LOADED_BYTES_MAX: usize = 512 * 1024 * 1024;
/// A program's `prepare` is stopped once no task has waited for it for this long.
const UNWANTED_TIMEOUT: Duration = Duration::from_mins(1);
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
    executable: PathBuf,
    idle: Arc<Mutex<Vec<SandboxProcess>>>,
    /// The most recent compilations, newest first.
    compilations: Mutex<VecDeque<(Digest, Arc<Compilation>)>>,
}

/// One program's machine code, shared by all sandboxes of the worker.
#[derive(Debug)]
struct Compilation {
    result: Mutex<Option<Result<Arc<CompiledProgram>, NotRun>>>,
    done: Condvar,
    /// When a task last waited for the result.
    wanted: Mutex<Instant>,
}

#[derive(Debug)]
struct CompiledProgram {
    /// `None` if `prepare` did not return. Every run then ends as `prepare` did.
    code: Option<Vec<u8>>,
    /// The run of `prepare`, if there was one.
    preparation: Option<RunReport>,
}

impl Compilation {
    fn wait(&self, is_wanted: &dyn Fn() -> bool) -> Result<Arc<CompiledProgram>, NotRun> {
        let mut result = self.result.lock().unwrap_or_else(PoisonError::into_inner);
        while is_wanted() {
            if let Some(result) = &*result {
                return result.clone();
            }
            *self.wanted.lock().unwrap_or_else(PoisonError::into_inner) = Instant::now();
            result = self
                .done
                .wait_timeout(result, CANCEL_POLL_INTERVAL)
                .unwrap_or_else(PoisonError::into_inner)
                .0;
        }
        Err(NotRun::Cancelled)
    }

    fn is_wanted(&self) -> bool {
        self.wanted.lock().unwrap_or_else(PoisonError::into_inner).elapsed() < UNWANTED_TIMEOUT
    }

    /// Returns the size of the machine code so far, or `None` if the compilation has failed.
    fn bytes(&self) -> Option<usize> {
        match &*self.result.lock().unwrap_or_else(PoisonError::into_inner) {
            None => Some(0),
            Some(result) => Some(result.as_ref().ok()?.code.as_ref().map_or(0, Vec::len)),
        }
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

    /// Uses the sandbox binary at `executable`.
    ///
    /// # Errors
    /// Returns [`NoSandbox`] if the binary is missing.
    pub fn of(executable: PathBuf) -> Result<Self, NoSandbox> {
        if executable.is_file() {
            Ok(Self { executable, idle: Arc::default(), compilations: Mutex::default() })
        } else {
            Err(NoSandbox(executable))
        }
    }

    /// Runs a program without data files on each input.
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
        self.launch(ProgramLaunch { code, bounds, data: &[], prepared: None }, runs, is_wanted)
    }

    /// Runs a program on each input. A report counts at least the instructions of `prepare`, which the same bound
    /// applies to.
    ///
    /// # Errors
    /// As [`Sandboxes::run`].
    pub fn launch(
        &self,
        launch: ProgramLaunch<'_>,
        runs: Vec<RunInput>,
        is_wanted: &dyn Fn() -> bool,
    ) -> Result<Vec<RunReport>, NotRun> {
        if runs.is_empty() {
            return Ok(Vec::new());
        }
        let digest = launch.prepared.unwrap_or(launch.code.digest);
        let count = runs.len();
        let (mut process, program) =
            if let Some(process) = self.take_idle(|process| process.programs.contains_key(&digest)) {
                (process, None)
            } else {
                let compiled = self.compilation(digest, launch)?.wait(is_wanted)?;
                let Some(code) = &compiled.code else {
                    return Ok(compiled.preparation.iter().cycle().take(count).cloned().collect());
                };
                let mut process =
                    self.take_idle(|_| true).map_or_else(|| SandboxProcess::start(&self.executable), Ok)?;
                let program = process.record(digest, &compiled).then(|| ProgramImage::Compiled(code.clone()));
                (process, program)
            };
        let request =
            SandboxRequest { digest, program, bounds: launch.bounds, runs, data: launch.data.to_vec() };
        match process.request(&request, is_wanted)? {
            SandboxResponse::Done(mut reports) if reports.len() == count => {
                let prepared = process.programs.get(&digest).copied().unwrap_or(0);
                for report in &mut reports {
                    report.instructions = report.instructions.max(prepared);
                }
                if process.programs.len() < PROGRAMS_MAX && process.loaded_bytes < LOADED_BYTES_MAX {
                    self.idle.lock().unwrap_or_else(PoisonError::into_inner).push(process);
                }
                Ok(reports)
            }
            // The process is discarded, because it is unknown which programs it has loaded.
            SandboxResponse::Failed(reason) => Err(NotRun::Failed(reason)),
            _ => Err(NotRun::Failed(format!("{NAME} returned the wrong number of results"))),
        }
    }

    fn take_idle(&self, fits: impl Fn(&SandboxProcess) -> bool) -> Option<SandboxProcess> {
        let mut idle = self.idle.lock().unwrap_or_else(PoisonError::into_inner);
        idle.iter().rposition(fits).map(|at| idle.swap_remove(at))
    }

    /// Starts compiling a program, unless that is done or in progress. Compilation continues if the task is
    /// cancelled, because otherwise the slowest worker of a cluster would start over with every task.
    fn compilation(&self, digest: Digest, launch: ProgramLaunch<'_>) -> Result<Arc<Compilation>, NotRun> {
        let mut compilations = self.compilations.lock().unwrap_or_else(PoisonError::into_inner);
        let mut newer_bytes = 0;
        compilations.retain(|(known, compilation)| {
            newer_bytes += compilation.bytes().unwrap_or(0);
            compilation.bytes().is_some() && (newer_bytes <= LOADED_BYTES_MAX || *known == digest)
        });
        if let Some((_, compilation)) = compilations.iter().find(|(known, _)| *known == digest) {
            return Ok(Arc::clone(compilation));
        }
        // The compiling process replaces an idle one.
        drop(self.take_idle(|_| true));
        let source = launch.code.bytes.to_vec();
        let program = if launch.prepared.is_some() {
            ProgramImage::Unprepared(source)
        } else {
            ProgramImage::Source(source)
        };
        let request = SandboxRequest {
            digest,
            program: Some(program),
            bounds: launch.bounds,
            runs: Vec::new(),
            data: launch.data.to_vec(),
        };
        let compilation = Compilation {
            result: Mutex::default(),
            done: Condvar::new(),
            wanted: Mutex::new(Instant::now()),
        };
        let compilation = Arc::new(compilation);
        let idle = Arc::clone(&self.idle);
        let sandbox = self.executable.clone();
        let shared = Arc::clone(&compilation);
        let work = move || {
            let result = compile(&sandbox, request, &|| shared.is_wanted()).map(|(compiled, process)| {
                idle.lock().unwrap_or_else(PoisonError::into_inner).extend(process);
                Arc::new(compiled)
            });
            *shared.result.lock().unwrap_or_else(PoisonError::into_inner) = Some(result);
            shared.done.notify_all();
        };
        thread::Builder::new()
            .spawn(work)
            .map_err(|error| NotRun::Failed(format!("cannot start a thread: {error}")))?;
        compilations.push_front((digest, Arc::clone(&compilation)));
        compilations.truncate(COMPILED_MAX);
        Ok(compilation)
    }
}

/// Prepares a program if `request` asks for that, and compiles it. Also returns the process that has the result.
fn compile(
    sandbox: &Path,
    mut request: SandboxRequest,
    is_wanted: &dyn Fn() -> bool,
) -> Result<(CompiledProgram, Option<SandboxProcess>), NotRun> {
    let unexpected = |response| match response {
        SandboxResponse::Failed(reason) => NotRun::Failed(reason),
        _ => NotRun::Failed(format!("{NAME} has an incompatible version")),
    };
    let mut preparation = None;
    if matches!(request.program, Some(ProgramImage::Unprepared(_))) {
        let response = SandboxProcess::start(sandbox)?.request(&request, is_wanted)?;
        let SandboxResponse::Prepared { report, program } = response else {
            return Err(unexpected(response));
        };
        preparation = Some(report);
        let Some(program) = program else { return Ok((CompiledProgram { code: None, preparation }, None)) };
        request.program = Some(ProgramImage::Source(program));
    }
    // Other sandboxes trust the machine code, so it must come from a process that has never run a program.
    let mut process = SandboxProcess::start(sandbox)?;
    let response = process.request(&request, &|| true)?;
    let SandboxResponse::Compiled(code) = response else { return Err(unexpected(response)) };
    let compiled = CompiledProgram { code: Some(code), preparation };
    process.record(request.digest, &compiled);
    Ok((compiled, Some(process)))
}

/// A sandbox process. It is killed on drop.
#[derive(Debug)]
struct SandboxProcess {
    child: Child,
    requests: ChildStdin,
    responses: Receiver<io::Result<Vec<u8>>>,
    /// The programs that the process has loaded, each with the instructions that its `prepare` took.
    programs: BTreeMap<Digest, u64>,
    loaded_bytes: usize,
}

impl SandboxProcess {
    fn start(program: &Path) -> Result<Self, NotRun> {
        Self::spawn(program)
            .map_err(|error| NotRun::Failed(format!("{} does not start: {error}", program.display())))
    }

    /// Records that the process has a program. Returns `false` if that was known.
    fn record(&mut self, digest: Digest, compiled: &CompiledProgram) -> bool {
        let instructions = compiled.preparation.as_ref().map_or(0, |report| report.instructions);
        let is_new = self.programs.insert(digest, instructions).is_none();
        if is_new {
            self.loaded_bytes += compiled.code.as_ref().map_or(0, Vec::len);
        }
        is_new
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
        Ok(Self { child, requests, responses, programs: BTreeMap::new(), loaded_bytes: 0 })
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
