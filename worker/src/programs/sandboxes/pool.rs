//! Keeps the idle sandbox processes, and gives each the machine code of the programs that it runs.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
};

use compute::programs::{NotRun, ProgramLaunch};
use job::programs::{
    CodeCacheSettings, ProgramImage, RunReport, SandboxAction, SandboxRequest, SandboxResponse,
};
use wire::digest::Digest;

use super::{
    history,
    process::{SandboxExecutable, SandboxProcess, unexpected},
    shared_file::SharedFile,
    shared_work::SharedWork,
};
use crate::machine::memory;

/// A process that has loaded this many programs is replaced.
const PROGRAMS_MAX: usize = 16;
/// The maximum number of programs whose machine code the worker holds.
const COMPILED_MAX: usize = 8;
/// A process that has loaded this much is replaced, and the worker drops older programs beyond it.
const LOADED_BYTES_MAX: u64 = 512 * 1024 * 1024;

/// Identifies machine code.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct CodeId {
    digest: Digest,
    rules: u32,
}

/// A program with what is needed to compile it.
#[derive(Debug, Clone)]
pub(super) struct PooledProgram {
    id: CodeId,
    source: Arc<[u8]>,
    /// Whether the machine code is to contain the prepared state, as under earlier rules.
    pub(super) is_snapshot: bool,
}

impl PooledProgram {
    pub(super) fn of(launch: ProgramLaunch<'_>) -> Self {
        let snapshot = history::snapshot_key(launch);
        Self {
            id: CodeId { digest: snapshot.unwrap_or(launch.code.digest), rules: launch.setup.rules },
            source: Arc::clone(&launch.code.bytes),
            is_snapshot: snapshot.is_some(),
        }
    }
}

#[derive(Debug)]
struct CompiledProgram {
    /// `None` if the `prepare` of a snapshot did not return. Every run then ends as `prepare` did.
    code: Option<HeldCode>,
    /// The run of `prepare`, if the program is a snapshot.
    preparation: Option<RunReport>,
}

/// Machine code for the worker's other sandboxes.
#[derive(Debug)]
enum HeldCode {
    File(SharedFile),
    /// Where no file can be created.
    Bytes(Vec<u8>),
}

impl HeldCode {
    fn image(&self) -> ProgramImage {
        match self {
            Self::File(file) => ProgramImage::CompiledFile(file.path().to_owned()),
            Self::Bytes(bytes) => ProgramImage::Compiled(bytes.clone()),
        }
    }
}

impl CompiledProgram {
    fn bytes(&self) -> u64 {
        match &self.code {
            Some(HeldCode::File(file)) => file.bytes(),
            Some(HeldCode::Bytes(bytes)) => bytes.len() as u64,
            None => 0,
        }
    }
}

/// A sandbox process and the programs that it has.
#[derive(Debug)]
struct LoadedSandbox {
    process: SandboxProcess,
    /// For each program, its [`CompiledProgram::preparation`].
    programs: BTreeMap<CodeId, Option<RunReport>>,
    loaded_bytes: u64,
}

impl LoadedSandbox {
    fn start(executable: &SandboxExecutable) -> Result<Self, NotRun> {
        Ok(Self { process: SandboxProcess::start(executable)?, programs: BTreeMap::new(), loaded_bytes: 0 })
    }

    /// Records that the process has a program. Returns `false` if that was known.
    fn record(&mut self, id: CodeId, compiled: &CompiledProgram) -> bool {
        let is_new = self.programs.insert(id, compiled.preparation.clone()).is_none();
        if is_new {
            self.loaded_bytes += compiled.bytes();
        }
        is_new
    }
}

type Compilation = SharedWork<CompiledProgram>;

#[derive(Debug)]
pub(super) struct SandboxPool {
    executable: SandboxExecutable,
    code_cache: Option<CodeCacheSettings>,
    is_closed: AtomicBool,
    idle: Mutex<Vec<LoadedSandbox>>,
    /// The most recent compilations, newest first.
    compilations: Mutex<VecDeque<(CodeId, Arc<Compilation>)>>,
}

/// Adds to the reports of runs what their user must know of a preparation.
pub(super) fn count_preparation(reports: &mut [RunReport], preparation: &RunReport) {
    for report in reports {
        report.instructions = report.instructions.max(preparation.instructions);
        report.traces.has_prepared_random |= preparation.traces.has_prepared_random;
    }
}

impl SandboxPool {
    pub(super) fn new(executable: SandboxExecutable, code_cache: Option<CodeCacheSettings>) -> Self {
        Self {
            executable,
            code_cache,
            is_closed: AtomicBool::new(false),
            idle: Mutex::default(),
            compilations: Mutex::default(),
        }
    }

    /// Cancels the pool's requests, including those that no task waits for.
    pub(super) fn close(&self) {
        self.is_closed.store(true, Ordering::Relaxed);
    }

    fn is_open(&self) -> bool {
        !self.is_closed.load(Ordering::Relaxed)
    }

    /// Returns the arguments of [`Self::new`].
    pub(super) fn settings(&self) -> (SandboxExecutable, Option<CodeCacheSettings>) {
        (self.executable.clone(), self.code_cache.clone())
    }

    /// Returns the size of the machine code that the worker holds.
    pub(super) fn code_bytes(&self) -> u64 {
        let compilations = self.compilations.lock().unwrap_or_else(PoisonError::into_inner);
        compilations
            .iter()
            .filter_map(|(_, compilation)| compilation.value())
            .map(|compiled| compiled.bytes())
            .sum()
    }

    /// Returns a request for [`Self::execute`] that has no runs yet.
    pub(super) fn request(&self, program: &PooledProgram, launch: ProgramLaunch<'_>) -> SandboxRequest {
        SandboxRequest {
            digest: program.id.digest,
            program: None,
            action: SandboxAction::Run,
            bounds: launch.bounds,
            setup: launch.setup.clone(),
            runs: Vec::new(),
            data: launch.data.to_vec(),
            state: None,
            // No state may outlive its worker.
            code_cache: self.code_cache.clone().filter(|_| !program.is_snapshot),
        }
    }

    /// Sends a request to a sandbox that has the program, and returns a report for each of its runs.
    pub(super) fn execute(
        self: &Arc<Self>,
        program: &PooledProgram,
        mut request: SandboxRequest,
        is_wanted: &dyn Fn() -> bool,
    ) -> Result<Vec<RunReport>, NotRun> {
        let is_wanted = &|| self.is_open() && is_wanted();
        // The file must exist until the sandbox has read it.
        let compiled;
        let mut sandbox = if let Some(sandbox) = self.take_idle_with(program.id) {
            sandbox
        } else {
            compiled = self.compilation(program, &request)?.wait(is_wanted)?;
            let Some(code) = &compiled.code else {
                return Ok(compiled.preparation.iter().cycle().take(request.runs.len()).cloned().collect());
            };
            let idle = self.take_idle_with(program.id).or_else(|| self.take_idle(|_| true));
            let mut sandbox = idle.map_or_else(|| LoadedSandbox::start(&self.executable), Ok)?;
            request.program = sandbox.record(program.id, &compiled).then(|| code.image());
            sandbox
        };
        let mut reports = match sandbox.process.request(&request, is_wanted)? {
            SandboxResponse::Done(reports) if reports.len() == request.runs.len() => reports,
            _ => return Err(unexpected()),
        };
        if let Some(Some(preparation)) = sandbox.programs.get(&program.id) {
            count_preparation(&mut reports, preparation);
        }
        if sandbox.programs.len() < PROGRAMS_MAX && sandbox.loaded_bytes < LOADED_BYTES_MAX {
            self.idle.lock().unwrap_or_else(PoisonError::into_inner).push(sandbox);
        }
        Ok(reports)
    }

    fn take_idle_with(&self, id: CodeId) -> Option<LoadedSandbox> {
        self.take_idle(|sandbox| sandbox.programs.contains_key(&id))
    }

    fn take_idle(&self, fits: impl Fn(&LoadedSandbox) -> bool) -> Option<LoadedSandbox> {
        let mut idle = self.idle.lock().unwrap_or_else(PoisonError::into_inner);
        idle.iter().rposition(fits).map(|at| idle.swap_remove(at))
    }

    /// Starts compiling a program, unless that is done or in progress.
    fn compilation(
        self: &Arc<Self>,
        program: &PooledProgram,
        request: &SandboxRequest,
    ) -> Result<Arc<Compilation>, NotRun> {
        let mut compilations = self.compilations.lock().unwrap_or_else(PoisonError::into_inner);
        let bytes_max = memory::sandbox_cache_bytes(LOADED_BYTES_MAX);
        let mut newer_bytes = 0;
        compilations.retain(|(known, compilation)| {
            newer_bytes += compilation.value().map_or(0, |compiled| compiled.bytes());
            !compilation.has_failed() && (newer_bytes <= bytes_max || *known == program.id)
        });
        if let Some((_, compilation)) = compilations.iter().find(|(known, _)| *known == program.id) {
            return Ok(Arc::clone(compilation));
        }
        // The compiling process replaces an idle one.
        drop(self.take_idle(|_| true));
        let request = SandboxRequest {
            digest: request.digest,
            program: None,
            action: SandboxAction::Run,
            bounds: request.bounds,
            setup: request.setup.clone(),
            runs: Vec::new(),
            data: request.data.clone(),
            state: None,
            code_cache: request.code_cache.clone(),
        };
        let pool = Arc::clone(self);
        let own = program.clone();
        let compilation = Compilation::start(move |is_wanted| {
            pool.compile(&own, request, &|| pool.is_open() && is_wanted())
        })?;
        compilations.push_front((program.id, Arc::clone(&compilation)));
        compilations.truncate(COMPILED_MAX);
        Ok(compilation)
    }

    fn compile(
        &self,
        program: &PooledProgram,
        mut request: SandboxRequest,
        is_wanted: &dyn Fn() -> bool,
    ) -> Result<CompiledProgram, NotRun> {
        let mut source = program.source.to_vec();
        let mut preparation = None;
        if program.is_snapshot {
            let (report, snapshot) = history::take_snapshot(&self.executable, &request, source, is_wanted)?;
            preparation = Some(report);
            let Some(snapshot) = snapshot else { return Ok(CompiledProgram { code: None, preparation }) };
            source = snapshot;
        }
        let file = SharedFile::create().ok();
        if let Some(file) = &file {
            request.action = SandboxAction::CompileInto(file.path().to_owned());
        }
        request.program = Some(ProgramImage::Source(source));
        request.data.clear();
        // Other sandboxes trust the machine code, so it must come from a process that has never run a program.
        let mut sandbox = LoadedSandbox::start(&self.executable)?;
        let code = match (sandbox.process.request(&request, &|| self.is_open())?, file) {
            (SandboxResponse::Compiled(bytes), None) => HeldCode::Bytes(bytes),
            (SandboxResponse::Stored { cache_failure }, Some(file)) => {
                if let Some((reason, cache)) = cache_failure.zip(self.code_cache.as_ref()) {
                    tracing::info!("machine code is not kept in {}: {reason}", cache.folder.display());
                }
                HeldCode::File(file)
            }
            _ => return Err(unexpected()),
        };
        let compiled = CompiledProgram { code: Some(code), preparation };
        sandbox.record(program.id, &compiled);
        self.idle.lock().unwrap_or_else(PoisonError::into_inner).push(sandbox);
        Ok(compiled)
    }
}
