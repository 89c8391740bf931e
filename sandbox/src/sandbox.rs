//! Compiling programs, and running them so that every machine gives the same: a number that is none has one form, vectors are
//! computed alike everywhere, and a run ends at the same instruction. The stack alone is bounded a little differently by each kind
//! of processor; a program that exhausts it has failed here, and that is no answer.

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

/// How deep calls may go, as on most systems.
pub(crate) const STACK_BYTES: usize = 8 * 1024 * 1024;
/// So many programs are kept compiled.
const KEPT_MAX: usize = 16;
/// In which unit programs ask for memory.
const PAGES_PER_MIB: u64 = 16;
/// Most tables of a program; compilers make one.
const TABLES_MAX: u32 = 8;
/// A program that takes longer to compile is given up.
const COMPILING_MAX: Duration = Duration::from_mins(2);
/// What compiling and the outputs may take beside the memory of a run.
#[cfg(target_os = "linux")]
const BESIDE_BYTES: u64 = 4 * 1024 * 1024 * 1024;

/// Into what programs are compiled.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Instructions {
    /// Whatever this processor has.
    OfThisProcessor,
    /// What every processor of its kind has, to see that the others change no result.
    OfAll,
}

/// Programs that are compiled, and what runs them.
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
            // For a target that is named, nothing is asked of the processor.
            config.target(&target_lexicon::HOST.to_string()).map_err(|error| error.to_string())?;
        }
        let engine = Engine::new(&config).map_err(|error| format!("no compiler starts here: {error}"))?;
        let linker = world::linker(&engine).map_err(|error| error.to_string())?;
        Ok(Self { engine, linker, compiled: BTreeMap::new(), is_spoilt: false })
    }

    /// Whether something goes on in here that nobody can stop.
    pub(crate) fn is_spoilt(&self) -> bool {
        self.is_spoilt
    }

    /// Runs a program on each input.
    ///
    /// # Errors
    /// Why it cannot run here, in a sentence.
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
        // SAFETY: the worker sends only the unchanged output of `Module::serialize`, from a sandbox that had run no program yet.
        // It travels through pipes and the worker's memory. Wasmtime rejects the output of another version or configuration.
        let module = unsafe { Module::deserialize(&self.engine, code) };
        module.map_err(|error| format!("the compiled program cannot be loaded: {error:#}"))
    }

    fn compile(&mut self, program: Vec<u8>) -> Result<Module, String> {
        let (done, compiled) = mpsc::sync_channel(1);
        let engine = self.engine.clone();
        thread::spawn(move || {
            // Nobody listens any more where it took too long.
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

/// Room for one run, which the next one finds emptied: to ask the system for it each time takes longer than a short run.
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
        // One more, so that the bound is met in the run itself.
        .table_elements(TABLE_MAX + 1)
        .table_keep_resident(64 * 1024);
    place
}

/// A program as text or in its binary form.
fn compile(engine: &Engine, program: &[u8]) -> wasmtime::Result<Module> {
    let program = wat::parse_bytes(program)?;
    Module::from_binary(engine, &canonical(&program)?)
}

/// Has the system refuse more memory than a run may have, and what is needed beside it.
#[cfg(target_os = "linux")]
fn limit_memory(bounds: &Bounds) {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
    let maximum = getrlimit(Resource::Data).maximum;
    let bytes = BESIDE_BYTES + u64::from(bounds.memory_mib) * 1024 * 1024;
    let current = Some(maximum.map_or(bytes, |maximum| maximum.min(bytes)));
    // Where the system knows no such limit, that of the run itself is left.
    let _ = setrlimit(Resource::Data, Rlimit { current, maximum });
}

#[cfg(not(target_os = "linux"))]
fn limit_memory(_: &Bounds) {}

fn run(engine: &Engine, program: &InstancePre<World>, bounds: &Bounds, input: Input) -> Result<Told, String> {
    let pages = program.module().resources_required().max_initial_memory_size.unwrap_or(0);
    if pages > u64::from(bounds.memory_mib) * PAGES_PER_MIB {
        // Otherwise it would be asked of the system first, which may not have it.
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

/// What a trap is for everybody; none where another machine may have none.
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
