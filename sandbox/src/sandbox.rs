//! Compiles and runs programs deterministically: NaNs are canonical, SIMD gives the same results everywhere,
//! and a run stops at the same instruction on every machine. Only stack usage differs between CPU
//! architectures, so a stack overflow is a local failure and not an outcome.

use std::{
    collections::BTreeMap,
    sync::mpsc::{self, RecvTimeoutError},
    thread,
    time::Duration,
};

use job::programs::{self, Answer, Bounds, Input, Order, Run, Stop, Told, Trap as Trapped};
use wasmtime::{Config, Engine, InstancePre, Linker, Module, PoolingAllocationConfig, Store, Trap};
use wire::digest::Digest;

use crate::canonical::{COSTS, canonical};
use crate::world::{self, End, TABLE_MAX, World};

/// The stack size of a program, equal to the default on most systems.
pub(crate) const STACK_BYTES: usize = 8 * 1024 * 1024;
/// The maximum number of compiled programs in the cache.
const KEPT_MAX: usize = 16;
/// A WebAssembly page has 64 KiB.
const PAGES_PER_MIB: u64 = 16;
/// The maximum number of tables in a program. Compilers emit one.
const TABLES_MAX: u32 = 8;
const COMPILING_MAX: Duration = Duration::from_mins(2);
/// The memory allowed for compilation and outputs, in addition to a run's own limit.
#[cfg(target_os = "linux")]
const BESIDE_BYTES: u64 = 4 * 1024 * 1024 * 1024;

/// The CPU features that the generated code may use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Instructions {
    /// All features of this CPU.
    OfThisProcessor,
    /// Only the architecture's baseline, for checking that other features change no result.
    OfAll,
}

/// A wasmtime engine with a cache of compiled programs.
pub(crate) struct Sandbox {
    engine: Engine,
    linker: Linker<World>,
    compiled: BTreeMap<Digest, InstancePre<World>>,
    is_spoilt: bool,
}

impl Sandbox {
    pub(crate) fn new(instructions: Instructions) -> Result<Self, String> {
        let mut config = Config::new();
        config
            .consume_fuel(true)
            .operator_cost(COSTS.clone())
            .allocation_strategy(place())
            .relaxed_simd_deterministic(true)
            .wasm_multi_memory(false)
            .wasm_memory64(false)
            .async_stack_size(STACK_BYTES)
            .max_wasm_stack(STACK_BYTES);
        if instructions == Instructions::OfAll {
            // An explicit target disables CPU feature detection.
            config.target(&target_lexicon::HOST.to_string()).map_err(|error| error.to_string())?;
        }
        let engine = Engine::new(&config).map_err(|error| format!("no compiler starts here: {error}"))?;
        let linker = world::linker(&engine).map_err(|error| error.to_string())?;
        Ok(Self { engine, linker, compiled: BTreeMap::new(), is_spoilt: false })
    }

    /// Returns whether a compilation has timed out. Its thread cannot be stopped, so the process must exit.
    pub(crate) fn is_spoilt(&self) -> bool {
        self.is_spoilt
    }

    /// Runs a program on each input, or returns the compiled program if there are no inputs.
    ///
    /// # Errors
    /// A sentence that explains why the program cannot run on this machine.
    pub(crate) fn carry_out(&mut self, order: Order) -> Result<Answer, String> {
        let Order { digest, program, bounds, runs } = order;
        limit_memory(&bounds);
        if let Some(program) = program {
            let module = match program {
                programs::Module::Source(source) => self.compile(source)?,
                programs::Module::Compiled(code) => self.load(&code)?,
            };
            let compiled = self.link(&module)?;
            if self.compiled.len() >= KEPT_MAX {
                self.compiled.clear();
            }
            self.compiled.insert(digest, compiled);
        }
        let program = self.compiled.get(&digest).ok_or("the sandbox does not have this program")?;
        if runs.is_empty() {
            return program.module().serialize().map(Answer::Compiled).map_err(|error| error.to_string());
        }
        let runs = runs.into_iter().map(|input| run(&self.engine, program, &bounds, input));
        runs.collect::<Result<_, _>>().map(Answer::Done)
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
        match compiled.recv_timeout(COMPILING_MAX) {
            Ok(module) => module.map_err(|error| format!("the program cannot be compiled: {error:#}")),
            Err(RecvTimeoutError::Timeout) => {
                self.is_spoilt = true;
                Err(format!("the program was not compiled within {} s", COMPILING_MAX.as_secs()))
            }
            Err(RecvTimeoutError::Disconnected) => {
                Err("the compiler failed; please report this program".to_owned())
            }
        }
    }

    fn link(&mut self, module: &Module) -> Result<InstancePre<World>, String> {
        if module.get_export("_start").is_none() {
            return Err("the program has no function `_start`; build it as a command for wasm32-wasip1, not as a library"
                .to_owned());
        }
        let missing = world::missing(module);
        if !missing.is_empty() {
            return Err(format!(
                "the program needs what no machine here has: {}; build it for wasm32-wasip1",
                missing.join(", ")
            ));
        }
        world::complete(&mut self.linker, module);
        self.linker.instantiate_pre(module).map_err(|error| format!("the program cannot be used: {error:#}"))
    }
}

/// Configures a pool with one instance slot, which is reset between runs. Mapping fresh memory for each run
/// would take longer than a short run.
fn place() -> PoolingAllocationConfig {
    let mut place = PoolingAllocationConfig::new();
    place
        .total_core_instances(1)
        .max_core_instance_size(16 * 1024 * 1024)
        .total_memories(1)
        .max_memory_size(4 * 1024 * 1024 * 1024)
        .linear_memory_keep_resident(1024 * 1024)
        .total_tables(TABLES_MAX)
        .max_tables_per_module(TABLES_MAX)
        // One above the limit, so that the run's own limiter triggers first.
        .table_elements(TABLE_MAX + 1)
        .table_keep_resident(64 * 1024);
    place
}

/// Compiles a program in text or binary format.
fn compile(engine: &Engine, program: &[u8]) -> wasmtime::Result<Module> {
    let program = wat::parse_bytes(program)?;
    Module::from_binary(engine, &canonical(&program)?)
}

/// Sets the process's data limit to the run's memory limit plus the overhead.
#[cfg(target_os = "linux")]
fn limit_memory(bounds: &Bounds) {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
    let maximum = getrlimit(Resource::Data).maximum;
    let bytes = BESIDE_BYTES + u64::from(bounds.memory_mib) * 1024 * 1024;
    let current = Some(maximum.map_or(bytes, |maximum| maximum.min(bytes)));
    // If the system does not support this limit, the run's own limit still applies.
    let _ = setrlimit(Resource::Data, Rlimit { current, maximum });
}

#[cfg(not(target_os = "linux"))]
fn limit_memory(_: &Bounds) {}

fn run(engine: &Engine, program: &InstancePre<World>, bounds: &Bounds, input: Input) -> Result<Told, String> {
    let pages = program.module().resources_required().max_initial_memory_size.unwrap_or(0);
    if pages > u64::from(bounds.memory_mib) * PAGES_PER_MIB {
        // Check before instantiating, because the allocation could fail on some machines only.
        return Ok(Told { run: Run::Stopped(Stop::Memory), instructions: 0, errors: Vec::new() });
    }
    let mut store = Store::new(engine, World::new(input, bounds));
    store.limiter(|world| world);
    let failed = |error: wasmtime::Error| error.to_string();
    store.set_fuel(bounds.instructions).map_err(failed)?;
    let ended = program.instantiate(&mut store).and_then(|instance| {
        let start = instance.get_typed_func::<(), ()>(&mut store, "_start")?;
        start.call(&mut store, ())
    });
    let left = store.get_fuel().map_err(failed)?;
    let World { end, output, errors, .. } = store.into_data();
    let run = match (end, ended) {
        (Some(End::Exit(code)), _) => Run::Ended { code, output },
        (Some(End::Stop(stop)), _) => Run::Stopped(stop),
        (Some(End::Failure(reason)), _) => return Err(reason),
        (None, Ok(())) => Run::Ended { code: 0, output },
        (None, Err(error)) => match error.downcast_ref::<Trap>().copied().map(stop_of) {
            Some(Some(stop)) => Run::Stopped(stop),
            Some(None) => return Err(format!("the program failed here, and may not elsewhere: {error:#}")),
            None => return Err(format!("the program cannot be used: {error:#}")),
        },
    };
    Ok(Told { run, instructions: bounds.instructions - left.min(bounds.instructions), errors })
}

/// Maps a deterministic trap to its abort reason. Returns `None` for a trap that may not occur on another
/// machine.
fn stop_of(trap: Trap) -> Option<Stop> {
    Some(match trap {
        Trap::OutOfFuel => Stop::Instructions,
        Trap::UnreachableCodeReached => Stop::Trap(Trapped::Unreachable),
        Trap::MemoryOutOfBounds | Trap::TableOutOfBounds => Stop::Trap(Trapped::OutOfMemory),
        Trap::IndirectCallToNull | Trap::BadSignature => Stop::Trap(Trapped::Call),
        Trap::IntegerDivisionByZero => Stop::Trap(Trapped::DivisionByZero),
        Trap::IntegerOverflow | Trap::BadConversionToInteger => Stop::Trap(Trapped::Overflow),
        _ => return None,
    })
}
