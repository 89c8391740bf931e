//! Runs user programs in sandbox processes. A program is compiled once and prepared once, whichever sandboxes run it.

mod history;
mod pool;
mod process;
mod shared_file;
mod shared_work;
mod states;

use std::{
    fs, io,
    num::NonZeroUsize,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, PoisonError},
};

use cli::byte_size::ByteSize;
use cli::worker_args::{CODE_CACHE_ROOM_DEFAULT, CODE_CACHE_ROOM_VARIABLE, CODE_CACHE_VARIABLE};
use compute::programs::{NotRun, ProgramLaunch};
use job::programs::{Bounds, Code, CodeCacheSettings, RunInput, RunReport, RunSetup, SANDBOX_RULES};

use self::{
    pool::{PooledProgram, SandboxPool, count_preparation},
    process::{NAME, SandboxExecutable},
    states::PreparedStates,
};
use crate::machine::{
    confinement::Confinement,
    identity::MachineIdentity,
    memory::{self, Reservation},
    process_limits::ProcessLimits,
};

/// The sandbox binary is missing.
#[derive(Debug, thiserror::Error)]
pub enum NoSandbox {
    #[error(
        "programs that jobs bring run in {NAME}, which is not there: {}; install it beside this program",
        .0.display()
    )]
    NotInstalled(PathBuf),
    #[error(transparent)]
    NotOnWindows(#[from] system::UnixFeature),
}

/// A pool of sandbox processes, with the machine code and the prepared states that they share.
#[derive(Debug)]
pub struct Sandboxes {
    executable: SandboxExecutable,
    code_cache: Option<CodeCacheSettings>,
    /// Read in advance, because a process at its limit of open files cannot read them.
    limits: ProcessLimits,
    /// Replaced as a whole, so that launches under way add nothing to its successor.
    current: Mutex<Arc<SandboxGeneration>>,
}

/// The processes, machine code and prepared states since the caches were last dropped.
#[derive(Debug)]
struct SandboxGeneration {
    pool: Arc<SandboxPool>,
    states: PreparedStates,
    memory: Mutex<KeptMemory>,
}

/// Says what accounts for the machine code and the prepared states.
#[derive(Debug)]
enum KeptMemory {
    /// A program was launched since the last review, and its task has reserved memory.
    InUse,
    Unreserved,
    Reserved {
        _reservation: Reservation,
    },
}

impl Sandboxes {
    /// Uses the sandbox binary next to the current executable.
    ///
    /// # Errors
    /// Returns [`NoSandbox`] if the binary is missing.
    pub fn next_to_current_exe() -> Result<Self, NoSandbox> {
        system::UnixFeature::Programs.require()?;
        let own = std::env::current_exe().unwrap_or_default();
        Self::of(own.with_file_name(NAME))
    }

    /// Uses the sandbox binary at `executable`, and the cache of machine code that the environment names.
    ///
    /// # Errors
    /// Returns [`NoSandbox`] if the binary is missing.
    pub fn of(executable: PathBuf) -> Result<Self, NoSandbox> {
        if !executable.is_file() {
            return Err(NoSandbox::NotInstalled(executable));
        }
        let folder = std::env::var_os(CODE_CACHE_VARIABLE).filter(|folder| !folder.is_empty());
        let room = std::env::var(CODE_CACHE_ROOM_VARIABLE).ok().and_then(|room| room.parse().ok());
        let room = room.or_else(|| CODE_CACHE_ROOM_DEFAULT.parse().ok()).unwrap_or(ByteSize(0));
        let executable = SandboxExecutable { path: executable, confinement: Arc::default() };
        Ok(Self::new(executable, None).with_code_cache(folder.map(PathBuf::from), room))
    }

    /// Keeps machine code in `folder`, or else in the user's cache directory. Without room, none is kept on the disk.
    #[must_use]
    pub fn with_code_cache(self, folder: Option<PathBuf>, room: ByteSize) -> Self {
        let folder = folder.or_else(cli::paths::code_cache).filter(|_| room.0 > 0);
        let machine = MachineIdentity::own().until_reboot;
        Self::new(
            self.executable,
            folder.map(|folder| CodeCacheSettings { folder, room_bytes: room.0, machine }),
        )
    }

    /// Neither reads machine code from the disk nor keeps any there.
    #[must_use]
    pub fn without_code_cache(self) -> Self {
        Self::new(self.executable, None)
    }

    fn new(executable: SandboxExecutable, code_cache: Option<CodeCacheSettings>) -> Self {
        let current = SandboxGeneration::new(executable.clone(), code_cache.clone()).into();
        Self { executable, code_cache, limits: ProcessLimits::read(), current }
    }

    /// Returns sandboxes that run only on this core, if one is given. The core may be faulty, so they share no process,
    /// machine code or state with others.
    pub(crate) fn on_core(&self, core: Option<u16>) -> Self {
        let confinement = Arc::new(Confinement::to_core(core));
        Self::new(SandboxExecutable { path: self.executable.path.clone(), confinement }, None)
    }

    pub(crate) fn code_folder(&self) -> Option<&Path> {
        self.code_cache.as_ref().map(|cache| &*cache.folder)
    }

    /// Makes later launches compile and prepare their programs anew, in new processes.
    ///
    /// # Errors
    /// If this machine's code cannot be deleted from the disk. These sandboxes then do without the disk.
    pub fn drop_caches(&self) -> io::Result<()> {
        let deleted = self.code_cache.as_ref().map_or(Ok(()), delete_own_code);
        let code_cache = self.code_cache.clone().filter(|_| deleted.is_ok());
        *self.current.lock().unwrap_or_else(PoisonError::into_inner) =
            SandboxGeneration::new(self.executable.clone(), code_cache);
        deleted
    }

    /// Between jobs, a worker that borrows its memory keeps processes, machine code and states only in spare memory.
    pub(crate) fn review_memory(&self, threads: NonZeroUsize) {
        let mut current = self.current.lock().unwrap_or_else(PoisonError::into_inner);
        let is_idle = Arc::strong_count(&current) == 1;
        if is_idle && memory::is_borrowed() && !current.keeps_its_memory(threads) {
            let empty = current.emptied();
            let dropped = std::mem::replace(&mut *current, empty);
            // Ending the processes takes time.
            drop(transport::task::spawn_blocking(move || drop(dropped)));
        }
    }

    /// Cancels all launches, compilations and preparations. Returns the idle processes and the prepared states, for the
    /// caller to drop. The machine code on the disk stays.
    pub(crate) fn release(&self) -> impl Send + use<> {
        let mut current = self.current.lock().unwrap_or_else(PoisonError::into_inner);
        let fresh = current.emptied();
        current.pool.close();
        std::mem::replace(&mut *current, fresh)
    }

    /// The sandbox binary.
    #[must_use]
    pub fn executable(&self) -> &Path {
        &self.executable.path
    }

    /// Keeps the processes off the cores in quarantine.
    pub(crate) fn confinement(&self) -> &Confinement {
        &self.executable.confinement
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
        let setup = RunSetup::of_rules(SANDBOX_RULES);
        self.launch(
            ProgramLaunch { code, bounds, setup: &setup, data: &[], preparations: &[] },
            runs,
            is_wanted,
        )
    }

    /// Runs a program on each input. A report counts at least the instructions of each preparation, which the same bound
    /// applies to. If a preparation is refused, so is every run.
    ///
    /// # Errors
    /// As [`Sandboxes::run`].
    pub fn launch(
        &self,
        launch: ProgramLaunch<'_>,
        runs: Vec<RunInput>,
        is_wanted: &dyn Fn() -> bool,
    ) -> Result<Vec<RunReport>, NotRun> {
        let generation = Arc::clone(&self.current.lock().unwrap_or_else(PoisonError::into_inner));
        generation.launch(launch, runs, is_wanted).map_err(|error| match error {
            NotRun::Failed(reason) => NotRun::Failed(self.limits.explain(reason)),
            error => error,
        })
    }
}

/// Deletes this machine's files. That includes unfinished ones, so that a compilation under way leaves none.
fn delete_own_code(cache: &CodeCacheSettings) -> io::Result<()> {
    let prefix = format!("{:016x}", cache.machine);
    if !cache.folder.is_dir() {
        return Ok(());
    }
    for entry in fs::read_dir(&cache.folder)? {
        let entry = entry?;
        if entry.file_name().as_encoded_bytes().starts_with(prefix.as_bytes())
            && let Err(error) = fs::remove_file(entry.path())
            && error.kind() != io::ErrorKind::NotFound
        {
            return Err(error);
        }
    }
    Ok(())
}

impl SandboxGeneration {
    fn new(executable: SandboxExecutable, code_cache: Option<CodeCacheSettings>) -> Arc<Self> {
        Arc::new(Self {
            pool: Arc::new(SandboxPool::new(executable, code_cache)),
            states: PreparedStates::default(),
            memory: Mutex::new(KeptMemory::Unreserved),
        })
    }

    fn emptied(&self) -> Arc<Self> {
        let (executable, code_cache) = self.pool.settings();
        Self::new(executable, code_cache)
    }

    /// Returns whether the machine code and the states may stay, while no program runs.
    fn keeps_its_memory(&self, threads: NonZeroUsize) -> bool {
        let bytes = self.pool.code_bytes() + self.states.bytes();
        let mut kept = self.memory.lock().unwrap_or_else(PoisonError::into_inner);
        match *kept {
            KeptMemory::Unreserved if bytes > 0 => {
                let reservation = memory::reserve_spare(bytes, threads);
                let is_whole = reservation.bytes() == bytes;
                *kept = KeptMemory::Reserved { _reservation: reservation };
                is_whole
            }
            KeptMemory::InUse | KeptMemory::Unreserved => {
                *kept = KeptMemory::Unreserved;
                true
            }
            KeptMemory::Reserved { .. } => !memory::is_wanted(),
        }
    }

    fn launch(
        &self,
        launch: ProgramLaunch<'_>,
        runs: Vec<RunInput>,
        is_wanted: &dyn Fn() -> bool,
    ) -> Result<Vec<RunReport>, NotRun> {
        if runs.is_empty() {
            return Ok(Vec::new());
        }
        *self.memory.lock().unwrap_or_else(PoisonError::into_inner) = KeptMemory::InUse;
        let program = PooledProgram::of(launch);
        let steps = if program.is_snapshot { &[] } else { launch.preparations };
        let mut states = Vec::new();
        for step in steps {
            let state = self.states.after(&self.pool, launch, step, states.last(), is_wanted)?;
            if state.file.is_none() {
                return Ok(vec![state.report.clone(); runs.len()]);
            }
            states.push(state);
        }
        let mut request = self.pool.request(&program, launch);
        request.runs = runs;
        request.state = states.last().and_then(|state| state.path());
        let mut reports = self.pool.execute(&program, request, is_wanted)?;
        for state in &states {
            count_preparation(&mut reports, &state.report);
        }
        Ok(reports)
    }
}
