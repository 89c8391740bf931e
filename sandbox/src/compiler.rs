//! Obtains a program's machine code: from the cache on disk, or by compiling it within a limit of time.
//!
//! Other processes trust the cache, so a sandbox writes to it only until it runs its first program. Afterwards it has
//! a new sandbox compile for it.

use std::{
    hash::{DefaultHasher, Hash, Hasher},
    io,
    process::{Command, Stdio},
    sync::mpsc::{self, RecvTimeoutError},
    thread,
    time::{Duration, Instant},
};

use job::programs::{
    Bounds, CodeCacheSettings, ProgramImage, RULES_WITH_STATES, RunSetup, SandboxAction, SandboxRequest,
    SandboxResponse,
};
use nix::sys::{
    resource::{UsageWho, getrusage},
    time::TimeValLike,
};
use wasmtime::{Engine, Module};
use wire::digest::Digest;

use crate::code_cache::CacheEntry;
use crate::engines::{EngineKind, LazyEngines, check_tables};
use crate::failure::SandboxFailure;
use crate::machine_code::{self, CodeTrailer, CountingMode, Meter};
use crate::state_exports::{CollectedTypes, Unpreparable};
use crate::{frames, history};

/// A compilation fails once it has taken this long, both on the clock and in processor time. A busy machine thus
/// refuses no program that an idle one compiles, and many cores do not use the time up faster.
const COMPILE_TIMEOUT: Duration = Duration::from_mins(2);
const TIMEOUT_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Machine code that is ready to be linked.
pub(crate) struct MachineCode {
    pub(crate) module: Module,
    pub(crate) trailer: CodeTrailer,
}

/// What a module is compiled for.
#[derive(Clone, Copy, Hash)]
enum CodePurpose {
    /// A program as its user built it.
    Program(CountingMode),
    /// A program that has been rewritten but for its counter, for the repetition of a run with fuel.
    Repetition,
}

pub(crate) struct ProgramCompiler {
    engines: LazyEngines,
    counting: CountingMode,
    /// The cache of the current request.
    pub(crate) cache: Option<CodeCacheSettings>,
    /// Why the cache was last of no use.
    pub(crate) cache_failure: Option<io::Error>,
    /// Whether this process has run a program.
    pub(crate) has_run: bool,
    is_poisoned: bool,
}

impl ProgramCompiler {
    pub(crate) fn new(engines: LazyEngines, counting: CountingMode) -> Self {
        Self { engines, counting, cache: None, cache_failure: None, has_run: false, is_poisoned: false }
    }

    /// Returns whether a compilation has timed out. Its thread cannot be stopped, so the process must exit.
    pub(crate) fn is_poisoned(&self) -> bool {
        self.is_poisoned
    }

    /// Returns the bytes for [`Self::load`] of a program in text or binary format.
    pub(crate) fn compile(&mut self, source: Vec<u8>, rules: u32) -> Result<Vec<u8>, SandboxFailure> {
        self.obtain(source, rules, CodePurpose::Program(self.counting))
    }

    /// Returns wasmtime's bytes for the result of [`CodeTrailer::without_counter`].
    pub(crate) fn compile_with_fuel(
        &mut self,
        source: Vec<u8>,
        rules: u32,
    ) -> Result<Vec<u8>, SandboxFailure> {
        self.obtain(source, rules, CodePurpose::Repetition)
    }

    pub(crate) fn load(&self, bytes: &[u8], rules: u32) -> Result<MachineCode, SandboxFailure> {
        let (code, trailer) = CodeTrailer::split_off(bytes).map_err(SandboxFailure::Load)?;
        let module = self.load_module(code, rules, trailer.meter == Meter::Fuel, &trailer)?;
        check_tables(&module).map_err(SandboxFailure::Compile)?;
        Ok(MachineCode { module, trailer })
    }

    /// Returns the module that counts with fuel what `code` counts with the inserted counter.
    pub(crate) fn twin_with_fuel(
        &mut self,
        code: &MachineCode,
        rules: u32,
    ) -> Result<Module, SandboxFailure> {
        let source = code.trailer.without_counter(&code.module).map_err(SandboxFailure::Unrepeatable)?;
        let twin = self.compile_with_fuel(source, rules)?;
        self.load_module(&twin, rules, true, &code.trailer)
    }

    #[expect(unsafe_code, reason = "wasmtime cannot check machine code")]
    fn load_module(
        &self,
        code: &[u8],
        rules: u32,
        has_fuel: bool,
        trailer: &CodeTrailer,
    ) -> Result<Module, SandboxFailure> {
        let pooled = EngineKind::pooled(rules, has_fuel);
        let engine = self.engine(if trailer.has_states() { pooled.unpooled() } else { pooled })?;
        // SAFETY: the bytes are the unchanged output of `Module::serialize`, in this process or in a sandbox that had
        // not yet run a program. They have passed only through the worker, or through a private file whose hash is
        // right. Wasmtime rejects the output of another version or configuration.
        unsafe { Module::deserialize(&engine, code) }.map_err(SandboxFailure::Load)
    }

    fn engine(&self, kind: EngineKind) -> Result<Engine, SandboxFailure> {
        self.engines.get(kind).map_err(SandboxFailure::NoCompiler)
    }

    fn obtain(
        &mut self,
        source: Vec<u8>,
        rules: u32,
        purpose: CodePurpose,
    ) -> Result<Vec<u8>, SandboxFailure> {
        let Some(settings) = self.cache.clone() else { return self.compile_in_time(source, rules, purpose) };
        let entry = CacheEntry::open(&settings, self.key(&source, rules, purpose)?);
        let Some(entry) = self.note(entry) else { return self.compile_in_time(source, rules, purpose) };
        if let Some(code) = entry.read() {
            return Ok(code);
        }
        let lock = if self.has_run { None } else { self.note(entry.lock()) };
        if self.has_run && matches!(purpose, CodePurpose::Repetition) {
            self.note(compile_in_new_sandbox(&source, rules, &settings));
        }
        if let Some(code) = entry.read() {
            return Ok(code);
        }
        let code = self.compile_in_time(source, rules, purpose)?;
        if let Some(lock) = lock {
            self.note(lock.write(&code));
        }
        Ok(code)
    }

    fn note<T>(&mut self, result: io::Result<T>) -> Option<T> {
        result.map_err(|error| self.cache_failure = Some(error)).ok()
    }

    /// Covers the program, the rules, our passes, and wasmtime's version, settings and CPU features.
    fn key(&self, source: &[u8], rules: u32, purpose: CodePurpose) -> Result<blake3::Hash, SandboxFailure> {
        let has_fuel = matches!(purpose, CodePurpose::Repetition | CodePurpose::Program(CountingMode::Fuel));
        let mut compiler = DefaultHasher::new();
        self.engine(EngineKind::pooled(rules, has_fuel))?.precompile_compatibility_hash().hash(&mut compiler);
        env!("QUORATE_COMPILER_FINGERPRINT").hash(&mut compiler);
        rules.hash(&mut compiler);
        purpose.hash(&mut compiler);
        (rules < RULES_WITH_STATES && history::can_map_data()).hash(&mut compiler);
        Ok(blake3::Hasher::new().update(&compiler.finish().to_le_bytes()).update(source).finalize())
    }

    /// Compiles on a thread of its own, and poisons the process if that takes too long.
    fn compile_in_time(
        &mut self,
        source: Vec<u8>,
        rules: u32,
        purpose: CodePurpose,
    ) -> Result<Vec<u8>, SandboxFailure> {
        let engines = self.engines.clone();
        let began = Instant::now();
        let used_before = processor_time();
        let (done, compiled) = mpsc::sync_channel(1);
        thread::spawn(move || {
            // The receiver is gone after a timeout.
            let _ = done.send(compile(&engines, &source, rules, purpose));
        });
        loop {
            match compiled.recv_timeout(TIMEOUT_POLL_INTERVAL) {
                Ok(code) => return code,
                Err(RecvTimeoutError::Disconnected) => return Err(SandboxFailure::CompilerPanicked),
                Err(RecvTimeoutError::Timeout) => {}
            }
            let used = processor_time().zip(used_before).map(|(now, before)| now.saturating_sub(before));
            if used.unwrap_or(Duration::MAX).min(began.elapsed()) >= COMPILE_TIMEOUT {
                self.is_poisoned = true;
                return Err(SandboxFailure::CompileTimeout { limit_s: COMPILE_TIMEOUT.as_secs() });
            }
        }
    }
}

fn compile(
    engines: &LazyEngines,
    source: &[u8],
    rules: u32,
    purpose: CodePurpose,
) -> Result<Vec<u8>, SandboxFailure> {
    let engine = |has_fuel| engines.get(EngineKind::pooled(rules, has_fuel));
    let CodePurpose::Program(counting) = purpose else {
        let module = engine(true).and_then(|engine| Module::from_binary(&engine, source));
        return module.and_then(|module| module.serialize()).map_err(SandboxFailure::Unrepeatable);
    };
    let binary = wat::parse_bytes(source).map_err(|error| SandboxFailure::Invalid(error.into()))?;
    machine_code::compile(&engine, counting, rules, &binary).map_err(|error| {
        // Only validation says the same on every machine.
        match engine(false).map(|engine| Module::validate(&engine, &binary)) {
            Ok(Err(invalid)) if format!("{invalid:#}").contains("legacy") => SandboxFailure::LegacyExceptions,
            Ok(Err(_)) => SandboxFailure::Invalid(error),
            _ if error.is::<CollectedTypes>() => SandboxFailure::Invalid(error),
            _ if error.is::<Unpreparable>() => SandboxFailure::Prepare(error),
            _ => SandboxFailure::Compile(error),
        }
    })
}

/// Returns the processor time of all threads of this process, if the system tells it.
fn processor_time() -> Option<Duration> {
    let usage = getrusage(UsageWho::RUSAGE_SELF).ok()?;
    let microseconds = (usage.user_time() + usage.system_time()).num_microseconds();
    microseconds.try_into().ok().map(Duration::from_micros)
}

/// Has another sandbox compile a module with fuel into the cache. That process ends when this one does.
fn compile_in_new_sandbox(source: &[u8], rules: u32, cache: &CodeCacheSettings) -> io::Result<()> {
    let request = SandboxRequest {
        digest: Digest([0; 32]),
        program: Some(ProgramImage::WithoutCounter(source.to_vec())),
        action: SandboxAction::Run,
        bounds: Bounds::default(),
        setup: RunSetup::of_rules(rules),
        runs: Vec::new(),
        data: Vec::new(),
        state: None,
        code_cache: Some(cache.clone()),
    };
    let mut command = Command::new(std::env::current_exe()?);
    command.args(std::env::args_os().skip(1)).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut child = command.spawn()?;
    let answered = child.stdin.as_mut().zip(child.stdout.as_mut()).map_or(Ok(None), |(input, output)| {
        frames::write(input, &request)?;
        frames::read::<SandboxResponse>(output)
    });
    // Waiting closes its standard input.
    child.wait()?;
    answered.map(drop)
}
