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
use wasmtime::{Config, Engine, Instance, InstancePre, Module, PoolingAllocationConfig, Store, Trap};
use wire::digest::Digest;

use crate::data_files::MappedFiles;
use crate::failure::SandboxFailure;
use crate::machine_code::{CountingMode, EnginePair, MachineCode};
use crate::meter::Meter;
use crate::nan_canonicalization::COSTS;
use crate::snapshot::PreparedProgram;
use crate::wasi::{self, OpenFiles, RunEnd, TABLE_MAX, WasiState};

/// The stack size of a program, equal to the default on most systems.
pub(crate) const STACK_BYTES: usize = 8 * 1024 * 1024;
/// The maximum number of compiled programs in the cache.
const CACHED_PROGRAMS_MAX: usize = 16;
/// A WebAssembly page has 64 KiB.
const PAGES_PER_MIB: u64 = 16;
/// The maximum number of tables in a program. Compilers emit one.
const TABLES_MAX: u32 = 8;
const COMPILE_TIMEOUT: Duration = Duration::from_mins(2);
/// The memory allowed for compilation and outputs, in addition to a run's own limit. The second engine's
/// pool of tables counts too, although it is only reserved.
#[cfg(target_os = "linux")]
const OVERHEAD_BYTES: u64 = 4 * 1024 * 1024 * 1024 + TABLES_MAX as u64 * TABLE_MAX as u64 * 8;

/// The CPU features that the generated code may use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CodegenTarget {
    /// All features of this CPU.
    Native,
    /// Only the architecture's baseline, for checking that other features change no result.
    Baseline,
}

/// A program that is ready to run.
struct LinkedProgram {
    code: MachineCode,
    linked: InstancePre<WasiState>,
    /// The same program with fuel, once a run had to be repeated.
    with_fuel: Option<InstancePre<WasiState>>,
}

/// Wasmtime's engines with a cache of compiled programs.
pub(crate) struct Sandbox {
    engines: EnginePair,
    counting: CountingMode,
    compiled: BTreeMap<Digest, LinkedProgram>,
    /// The data files of the last request.
    data: Arc<MappedFiles>,
    is_poisoned: bool,
}

impl Sandbox {
    pub(crate) fn new(target: CodegenTarget, counting: CountingMode) -> Result<Self, SandboxFailure> {
        let mut config = Config::new();
        config
            .operator_cost(COSTS.clone())
            .allocation_strategy(instance_pool())
            .relaxed_simd_deterministic(true)
            .wasm_multi_memory(false)
            .wasm_memory64(false)
            .async_stack_size(STACK_BYTES)
            .max_wasm_stack(STACK_BYTES);
        if target == CodegenTarget::Baseline {
            // An explicit target disables CPU feature detection.
            config.target(&target_lexicon::HOST.to_string()).map_err(SandboxFailure::Runtime)?;
        }
        let mut engine =
            |has_fuel| Engine::new(config.consume_fuel(has_fuel)).map_err(SandboxFailure::NoCompiler);
        let engines = EnginePair { with_fuel: engine(true)?, without_fuel: engine(false)? };
        Ok(Self { engines, counting, compiled: BTreeMap::new(), data: Arc::default(), is_poisoned: false })
    }

    /// Returns whether a compilation has timed out. Its thread cannot be stopped, so the process must exit.
    pub(crate) fn is_poisoned(&self) -> bool {
        self.is_poisoned
    }

    /// Runs a program on each input, or returns the compiled program if there are no inputs.
    ///
    /// # Errors
    /// Returns why the program cannot run on this machine.
    pub(crate) fn execute(&mut self, request: SandboxRequest) -> Result<SandboxResponse, SandboxFailure> {
        let SandboxRequest { digest, program, bounds, runs, data } = request;
        limit_memory(&bounds);
        if self.data.request != data {
            self.data = Arc::new(MappedFiles::map(data)?);
        }
        if let Some(program) = program {
            let compiled = LinkedProgram::of(match program {
                programs::ProgramImage::Source(source) => self.compile(source)?,
                programs::ProgramImage::Compiled(code) => self.load(&code)?,
                programs::ProgramImage::Unprepared(source) => return self.prepare(&source, &bounds),
            })?;
            if self.compiled.len() >= CACHED_PROGRAMS_MAX {
                self.compiled.clear();
            }
            self.compiled.insert(digest, compiled);
        }
        let program = self.compiled.get_mut(&digest).ok_or(SandboxFailure::UnknownProgram)?;
        if runs.is_empty() {
            return program.code.serialize().map(SandboxResponse::Compiled).map_err(SandboxFailure::Runtime);
        }
        let run = |input| {
            program.run(&self.engines, &mut self.is_poisoned, &bounds, &self.data, input, &mut |_, _| {})
        };
        runs.into_iter().map(run).collect::<Result<_, _>>().map(SandboxResponse::Done)
    }

    /// Runs the program's `prepare`, and returns the program that starts where it ended.
    fn prepare(&mut self, source: &[u8], bounds: &Bounds) -> Result<SandboxResponse, SandboxFailure> {
        let failed = SandboxFailure::Prepare;
        let binary = wat::parse_bytes(source).map_err(|error| failed(error.into()))?;
        let Some(prepared) = PreparedProgram::of(&binary).map_err(failed)? else {
            let run = Run::Ended { code: 0, output: Vec::new() };
            let report = RunReport { run, instructions: 0, memory_bytes: 0, stderr: Vec::new() };
            return Ok(SandboxResponse::Prepared { report, program: Some(binary.into_owned()) });
        };
        let mut program = LinkedProgram::of(self.compile(prepared.for_preparing().map_err(failed)?)?)?;
        let input = RunInput { arguments: Vec::new(), input: Vec::new(), seed: [0; 32] };
        let mut snapshot = None;
        let mut save =
            |store: &mut Store<WasiState>, instance| snapshot = Some(prepared.with_state(store, instance));
        let report =
            program.run(&self.engines, &mut self.is_poisoned, bounds, &self.data, input, &mut save)?;
        // A `prepare` that returned may still turn out to have exceeded its instructions.
        let snapshot = snapshot.filter(|_| report.run.result().is_some());
        Ok(SandboxResponse::Prepared { report, program: snapshot.transpose().map_err(failed)? })
    }

    fn compile(&mut self, source: Vec<u8>) -> Result<MachineCode, SandboxFailure> {
        let engines = self.engines.clone();
        let counting = self.counting;
        compile_in_time(&mut self.is_poisoned, move || MachineCode::compile(&engines, counting, source))
    }

    #[expect(unsafe_code, reason = "wasmtime cannot check machine code")]
    fn load(&self, code: &[u8]) -> Result<MachineCode, SandboxFailure> {
        // SAFETY: the worker sends only the unchanged output of `Module::serialize`, from a sandbox that had
        // not yet run a program. The bytes pass only through pipes and the worker's memory. Wasmtime rejects
        // the output of another version or configuration.
        let load = |engine: &Engine, code: &[u8]| unsafe { Module::deserialize(engine, code) };
        let code = MachineCode::deserialize(&self.engines, code, load);
        code.map_err(SandboxFailure::Load)
    }
}

/// Called with the instance if a program's `_start` returns.
type OnReturn<'f> = &'f mut dyn FnMut(&mut Store<WasiState>, Instance);

impl LinkedProgram {
    fn of(code: MachineCode) -> Result<Self, SandboxFailure> {
        Ok(Self { linked: link(&code.module)?, code, with_fuel: None })
    }

    /// Runs the program, and repeats the run with fuel if its own counter does not settle it.
    fn run(
        &mut self,
        engines: &EnginePair,
        is_poisoned: &mut bool,
        bounds: &Bounds,
        data: &Arc<MappedFiles>,
        input: RunInput,
        on_return: OnReturn<'_>,
    ) -> Result<RunReport, SandboxFailure> {
        if let Some(report) = run(&self.linked, self.code.meter(), bounds, data, input.clone(), on_return)? {
            return Ok(report);
        }
        let with_fuel = if let Some(linked) = &self.with_fuel {
            linked
        } else {
            let source = self.code.without_counter().map_err(SandboxFailure::Unrepeatable)?;
            let engine = engines.with_fuel.clone();
            let module = compile_in_time(is_poisoned, move || Module::from_binary(&engine, &source))?;
            self.with_fuel.insert(link(&module)?)
        };
        run(with_fuel, Meter::Fuel, bounds, data, input, on_return)?.ok_or(SandboxFailure::Unsettled)
    }
}

/// Calls `compile` on a thread of its own, and sets `is_poisoned` if that takes too long.
fn compile_in_time<T: Send + 'static>(
    is_poisoned: &mut bool,
    compile: impl FnOnce() -> wasmtime::Result<T> + Send + 'static,
) -> Result<T, SandboxFailure> {
    let (done, compiled) = mpsc::sync_channel(1);
    thread::spawn(move || {
        // The receiver is gone after a timeout.
        let _ = done.send(compile());
    });
    match compiled.recv_timeout(COMPILE_TIMEOUT) {
        Ok(module) => module.map_err(SandboxFailure::Compile),
        Err(RecvTimeoutError::Timeout) => {
            *is_poisoned = true;
            Err(SandboxFailure::CompileTimeout { limit_s: COMPILE_TIMEOUT.as_secs() })
        }
        Err(RecvTimeoutError::Disconnected) => Err(SandboxFailure::CompilerPanicked),
    }
}

fn link(module: &Module) -> Result<InstancePre<WasiState>, SandboxFailure> {
    let missing = wasi::unsupported_imports(module);
    if !missing.is_empty() {
        let remedy = remedy_for(&missing);
        return Err(SandboxFailure::MissingImports { missing, remedy });
    }
    if module.get_export("_start").is_none() {
        return Err(SandboxFailure::NoStart);
    }
    let mut linker = wasi::linker(module.engine()).map_err(SandboxFailure::Runtime)?;
    wasi::stub_remaining_imports(&mut linker, module);
    linker.instantiate_pre(module).map_err(SandboxFailure::Unusable)
}

/// Recognises the toolchain by the imports that it leaves, and says how to build instead.
fn remedy_for(missing: &[String]) -> &'static str {
    const REMEDIES: [(&[&str], &str); 5] = [
        (&["`gojs::", "`go::"], "build it with GOOS=wasip1, not GOOS=js"),
        (&["::__cxa_"], "C++ has no exceptions here, so build it with -fno-exceptions"),
        (
            &["::emscripten_", "::__syscall_", "`a::a`"],
            "build it with clang --target=wasm32-wasi, not Emscripten",
        ),
        (&["::__wbindgen", "::__wbg_"], "build it for wasm32-wasip1, without wasm-bindgen"),
        (
            &["`env::abort`", "`env::console.", "`env::seed`"],
            "build it for wasm32-wasip1, and AssemblyScript with the asconfig.json of @assemblyscript/wasi-shim",
        ),
    ];
    let is_imported = |sign: &&str| missing.iter().any(|import| import.contains(sign));
    let known = REMEDIES.into_iter().find(|(signs, _)| signs.iter().any(is_imported));
    known.map_or("build it for wasm32-wasip1", |(_, remedy)| remedy)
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

/// Runs a program once. Returns `None` if `meter` does not settle the run.
fn run(
    program: &InstancePre<WasiState>,
    meter: Meter,
    bounds: &Bounds,
    data: &Arc<MappedFiles>,
    input: RunInput,
    on_return: OnReturn<'_>,
) -> Result<Option<RunReport>, SandboxFailure> {
    let pages = program.module().resources_required().max_initial_memory_size.unwrap_or(0);
    if pages > u64::from(bounds.memory_mib) * PAGES_PER_MIB {
        // Check before instantiating, because the allocation could fail on some machines only.
        return Ok(Some(RunReport {
            run: Run::Stopped(RunAbort::Memory),
            instructions: 0,
            memory_bytes: pages << 16,
            stderr: Vec::new(),
        }));
    }
    let mut store =
        Store::new(program.module().engine(), WasiState::new(input, bounds, OpenFiles::of(Arc::clone(data))));
    store.limiter(|state| state);
    let mut ended = meter.instantiate(program, &mut store, bounds.instructions).and_then(|instance| {
        let start = instance.get_typed_func::<(), ()>(&mut store, "_start")?;
        start.call(&mut store, ()).map(|()| on_return(&mut store, instance))
    });
    let Some(left) = meter.settle(&mut store, &mut ended) else { return Ok(None) };
    let WasiState { end, output, stderr, memory_bytes, .. } = store.into_data();
    let run = match (end, ended) {
        (Some(RunEnd::Exit(code)), _) => Run::Ended { code, output },
        (Some(RunEnd::Stop(stop)), _) => Run::Stopped(stop),
        (Some(RunEnd::NoMemory(cause)), _) => return Err(SandboxFailure::NoMemory(cause)),
        (None, Ok(())) => Run::Ended { code: 0, output },
        (None, Err(error)) => match error.downcast_ref::<Trap>().copied().map(abort_reason) {
            Some(Some(stop)) => Run::Stopped(stop),
            Some(None) => return Err(SandboxFailure::LocalTrap(error)),
            None => return Err(SandboxFailure::Unusable(error)),
        },
    };
    Ok(Some(RunReport {
        run,
        instructions: bounds.instructions - left.min(bounds.instructions),
        memory_bytes,
        stderr,
    }))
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
