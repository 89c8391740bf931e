//! Compiles and runs programs deterministically: NaNs are canonical, SIMD gives the same results everywhere,
//! and a run stops at the same instruction on every machine. Only stack usage differs between CPU
//! architectures, so a stack overflow is a local failure and not an outcome.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        mpsc::{self, RecvTimeoutError},
    },
    thread,
    time::Duration,
};

use job::programs::{
    self, Bounds, Run, RunAbort, RunInput, RunReport, SandboxRequest, SandboxResponse, Trap as Trapped,
};
use wasmtime::{Config, Engine, Instance, InstancePre, Linker, Module, PoolingAllocationConfig, Store, Trap};
use wire::digest::Digest;

use crate::nan_canonicalization::{COSTS, canonicalize_nans};
use crate::wasi::{self, OpenFiles, RunEnd, TABLE_MAX, WasiState};
use crate::{data_files::MappedFiles, snapshot::PreparedProgram};

/// The stack size of a program, equal to the default on most systems.
pub(crate) const STACK_BYTES: usize = 8 * 1024 * 1024;
/// The maximum number of compiled programs in the cache.
const CACHED_PROGRAMS_MAX: usize = 16;
/// A WebAssembly page has 64 KiB.
const PAGES_PER_MIB: u64 = 16;
/// The maximum number of tables in a program. Compilers emit one.
const TABLES_MAX: u32 = 8;
const COMPILE_TIMEOUT: Duration = Duration::from_mins(2);
/// The memory allowed for compilation and outputs, in addition to a run's own limit.
#[cfg(target_os = "linux")]
const OVERHEAD_BYTES: u64 = 4 * 1024 * 1024 * 1024;

/// The CPU features that the generated code may use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CodegenTarget {
    /// All features of this CPU.
    Native,
    /// Only the architecture's baseline, for checking that other features change no result.
    Baseline,
}

/// A wasmtime engine with a cache of compiled programs.
pub(crate) struct Sandbox {
    engine: Engine,
    linker: Linker<WasiState>,
    compiled: BTreeMap<Digest, InstancePre<WasiState>>,
    /// The data files of the last request.
    data: Arc<MappedFiles>,
    is_poisoned: bool,
}

impl Sandbox {
    pub(crate) fn new(target: CodegenTarget) -> Result<Self, String> {
        let mut config = Config::new();
        config
            .consume_fuel(true)
            .operator_cost(COSTS.clone())
            .allocation_strategy(instance_pool())
            .relaxed_simd_deterministic(true)
            .wasm_multi_memory(false)
            .wasm_memory64(false)
            .async_stack_size(STACK_BYTES)
            .max_wasm_stack(STACK_BYTES);
        if target == CodegenTarget::Baseline {
            // An explicit target disables CPU feature detection.
            config.target(&target_lexicon::HOST.to_string()).map_err(|error| error.to_string())?;
        }
        let engine = Engine::new(&config).map_err(|error| format!("cannot start the compiler: {error}"))?;
        let linker = wasi::linker(&engine).map_err(|error| error.to_string())?;
        Ok(Self { engine, linker, compiled: BTreeMap::new(), data: Arc::default(), is_poisoned: false })
    }

    /// Returns whether a compilation has timed out. Its thread cannot be stopped, so the process must exit.
    pub(crate) fn is_poisoned(&self) -> bool {
        self.is_poisoned
    }

    /// Runs a program on each input, or returns the compiled program if there are no inputs.
    ///
    /// # Errors
    /// A sentence that explains why the program cannot run on this machine.
    pub(crate) fn execute(&mut self, request: SandboxRequest) -> Result<SandboxResponse, String> {
        let SandboxRequest { digest, program, bounds, runs, data } = request;
        limit_memory(&bounds);
        if self.data.request != data {
            self.data = Arc::new(MappedFiles::map(data)?);
        }
        if let Some(program) = program {
            let module = match program {
                programs::ProgramImage::Source(source) => self.compile(source)?,
                programs::ProgramImage::Compiled(code) => self.load(&code)?,
                programs::ProgramImage::Unprepared(source) => return self.prepare(&source, &bounds),
            };
            let compiled = self.link(&module)?;
            if self.compiled.len() >= CACHED_PROGRAMS_MAX {
                self.compiled.clear();
            }
            self.compiled.insert(digest, compiled);
        }
        let program = self.compiled.get(&digest).ok_or("the sandbox does not have this program")?;
        if runs.is_empty() {
            return program
                .module()
                .serialize()
                .map(SandboxResponse::Compiled)
                .map_err(|error| error.to_string());
        }
        let runs = runs
            .into_iter()
            .map(|input| run(&self.engine, program, (&bounds, &self.data), input, &mut |_, _| {}));
        runs.collect::<Result<_, _>>().map(SandboxResponse::Done)
    }

    /// Runs the program's `prepare`, and returns the program that starts where it ended.
    fn prepare(&mut self, source: &[u8], bounds: &Bounds) -> Result<SandboxResponse, String> {
        let failed = |error: wasmtime::Error| format!("the program cannot be prepared: {error:#}");
        let binary = wat::parse_bytes(source).map_err(|error| failed(error.into()))?;
        let Some(prepared) = PreparedProgram::of(&binary).map_err(failed)? else {
            let run = Run::Ended { code: 0, output: Vec::new() };
            let report = RunReport { run, instructions: 0, memory_bytes: 0, stderr: Vec::new() };
            return Ok(SandboxResponse::Prepared { report, program: Some(binary.into_owned()) });
        };
        let module = self.compile(prepared.for_preparing().map_err(failed)?)?;
        let (program, mut snapshot) = (self.link(&module)?, None);
        let input = RunInput { arguments: Vec::new(), input: Vec::new(), seed: [0; 32] };
        let mut save =
            |store: &mut Store<WasiState>, instance| snapshot = Some(prepared.with_state(store, instance));
        let report = run(&self.engine, &program, (bounds, &self.data), input, &mut save)?;
        Ok(SandboxResponse::Prepared { report, program: snapshot.transpose().map_err(failed)? })
    }

    #[expect(unsafe_code, reason = "wasmtime cannot check machine code")]
    fn load(&self, code: &[u8]) -> Result<Module, String> {
        // SAFETY: the worker sends only the unchanged output of `Module::serialize`, from a sandbox that had
        // not yet run a program. The bytes pass only through pipes and the worker's memory. Wasmtime rejects
        // the output of another version or configuration.
        let module = unsafe { Module::deserialize(&self.engine, code) };
        module.map_err(|error| format!("the compiled program cannot be loaded: {error:#}"))
    }

    fn compile(&mut self, program: Vec<u8>) -> Result<Module, String> {
        let (done, compiled) = mpsc::sync_channel(1);
        let engine = self.engine.clone();
        thread::spawn(move || {
            // The receiver is gone after a timeout.
            let _ = done.send(compile(&engine, &program));
        });
        match compiled.recv_timeout(COMPILE_TIMEOUT) {
            Ok(module) => module.map_err(|error| format!("the program cannot be compiled: {error:#}")),
            Err(RecvTimeoutError::Timeout) => {
                self.is_poisoned = true;
                Err(format!("the program was not compiled within {} s", COMPILE_TIMEOUT.as_secs()))
            }
            Err(RecvTimeoutError::Disconnected) => {
                Err("the compiler failed; please report this program".to_owned())
            }
        }
    }

    fn link(&mut self, module: &Module) -> Result<InstancePre<WasiState>, String> {
        if module.get_export("_start").is_none() {
            return Err("the program has no function `_start`; build it as a command for wasm32-wasip1, not as a library"
                .to_owned());
        }
        let missing = wasi::unsupported_imports(module);
        if !missing.is_empty() {
            return Err(format!(
                "the sandbox does not provide the program's imports {}; build it for wasm32-wasip1",
                missing.join(", ")
            ));
        }
        wasi::stub_remaining_imports(&mut self.linker, module);
        self.linker.instantiate_pre(module).map_err(|error| format!("the program cannot be used: {error:#}"))
    }
}

/// Configures a pool with one instance slot, which is reset between runs. Mapping fresh memory for each run
/// would take longer than a short run.
fn instance_pool() -> PoolingAllocationConfig {
    let mut pool = PoolingAllocationConfig::new();
    pool.total_core_instances(1)
        .max_core_instance_size(16 * 1024 * 1024)
        .total_memories(1)
        .max_memory_size(4 * 1024 * 1024 * 1024)
        .linear_memory_keep_resident(1024 * 1024)
        .total_tables(TABLES_MAX)
        .max_tables_per_module(TABLES_MAX)
        // One above the limit, so that the run's own limiter triggers first.
        .table_elements(TABLE_MAX + 1)
        .table_keep_resident(64 * 1024);
    pool
}

/// Compiles a program in text or binary format.
fn compile(engine: &Engine, program: &[u8]) -> wasmtime::Result<Module> {
    let program = wat::parse_bytes(program)?;
    Module::from_binary(engine, &canonicalize_nans(&program)?)
}

/// Sets the process's data limit to the run's memory limit plus the overhead.
#[cfg(target_os = "linux")]
fn limit_memory(bounds: &Bounds) {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
    let maximum = getrlimit(Resource::Data).maximum;
    let bytes = OVERHEAD_BYTES + u64::from(bounds.memory_mib) * 1024 * 1024;
    let current = Some(maximum.map_or(bytes, |maximum| maximum.min(bytes)));
    // If the system does not support this limit, the run's own limit still applies.
    let _ = setrlimit(Resource::Data, Rlimit { current, maximum });
}

#[cfg(not(target_os = "linux"))]
fn limit_memory(_: &Bounds) {}

/// Calls `on_return` if the program's `_start` returns.
fn run(
    engine: &Engine,
    program: &InstancePre<WasiState>,
    (bounds, data): (&Bounds, &Arc<MappedFiles>),
    input: RunInput,
    on_return: &mut dyn FnMut(&mut Store<WasiState>, Instance),
) -> Result<RunReport, String> {
    let pages = program.module().resources_required().max_initial_memory_size.unwrap_or(0);
    if pages > u64::from(bounds.memory_mib) * PAGES_PER_MIB {
        // Check before instantiating, because the allocation could fail on some machines only.
        return Ok(RunReport {
            run: Run::Stopped(RunAbort::Memory),
            instructions: 0,
            memory_bytes: pages << 16,
            stderr: Vec::new(),
        });
    }
    let mut store = Store::new(engine, WasiState::new(input, bounds, OpenFiles::of(Arc::clone(data))));
    store.limiter(|state| state);
    let failed = |error: wasmtime::Error| error.to_string();
    store.set_fuel(bounds.instructions).map_err(failed)?;
    let ended = program.instantiate(&mut store).and_then(|instance| {
        let start = instance.get_typed_func::<(), ()>(&mut store, "_start")?;
        start.call(&mut store, ()).map(|()| on_return(&mut store, instance))
    });
    let left = store.get_fuel().map_err(failed)?;
    let WasiState { end, output, stderr, memory_bytes, .. } = store.into_data();
    let run = match (end, ended) {
        (Some(RunEnd::Exit(code)), _) => Run::Ended { code, output },
        (Some(RunEnd::Stop(stop)), _) => Run::Stopped(stop),
        (Some(RunEnd::Failure(reason)), _) => return Err(reason),
        (None, Ok(())) => Run::Ended { code: 0, output },
        (None, Err(error)) => match error.downcast_ref::<Trap>().copied().map(abort_reason) {
            Some(Some(stop)) => Run::Stopped(stop),
            Some(None) => return Err(format!("the program failed here, and may not elsewhere: {error:#}")),
            None => return Err(format!("the program cannot be used: {error:#}")),
        },
    };
    Ok(RunReport {
        run,
        instructions: bounds.instructions - left.min(bounds.instructions),
        memory_bytes,
        stderr,
    })
}

/// Maps a deterministic trap to its abort reason. Returns `None` for a trap that may not occur on another
/// machine.
fn abort_reason(trap: Trap) -> Option<RunAbort> {
    Some(match trap {
        Trap::OutOfFuel => RunAbort::Instructions,
        Trap::UnreachableCodeReached => RunAbort::Trap(Trapped::Unreachable),
        Trap::MemoryOutOfBounds | Trap::TableOutOfBounds => RunAbort::Trap(Trapped::OutOfBounds),
        Trap::IndirectCallToNull | Trap::BadSignature => RunAbort::Trap(Trapped::Call),
        Trap::IntegerDivisionByZero => RunAbort::Trap(Trapped::DivisionByZero),
        Trap::IntegerOverflow | Trap::BadConversionToInteger => RunAbort::Trap(Trapped::Overflow),
        _ => return None,
    })
}
