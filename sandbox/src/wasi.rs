//! Implements WASI preview 1, the interface that `wasm32-wasip1` programs call, with the same answers on every machine. A
//! program gets arguments, an environment, standard streams, a file system in memory, a clock that advances only while
//! it sleeps, and seeded random numbers. It has no network, no threads and no file of the machine. Names, numbers and
//! layouts follow WASI's `witx` files.
//!
//! A call passes through `imports.rs` to its function in `calls/`, which works on the state in `system.rs` and pays
//! from the budget in `budget.rs`. Every answer and every price is part of the sandbox rules.
//!
//! A WASI library is not used because it would expose the host's resources and sleep in real time.

mod budget;
mod buffered_output;
mod calls;
mod descriptors;
mod devices;
mod direct;
mod errno;
mod file_system;
mod guest_memory;
mod history;
mod imports;
mod rights;
mod streams;
mod system;

use std::sync::Arc;

use job::programs::{Bounds, Run, RunAbort, RunInput, RunReport, RunSetup};
use wasmtime::{
    Caller, Extern, ExternType, FuncType, Linker, Memory, Module, ResourceLimiter, Result, ValType, bail,
    format_err,
};
use wire::limits::PROGRAM_EXCEPTION_HEAP_BYTES_MAX;

pub use self::direct::{DirectHost, HOST_FUNCTIONS, HostFunction};
use self::system::GuestSystem;
pub(crate) use self::{buffered_output::discard_buffered_output, system::CallPurpose};
use crate::{
    counter_globals::CounterGlobals, data_files::MappedFiles, failure::SandboxFailure, state_exports,
};

/// The import module of the WASI functions.
const WASI: &str = "wasi_snapshot_preview1";
/// The maximum number of elements in a table.
pub(crate) const TABLE_MAX: usize = 10_000_000;

/// The host state of one run.
pub(crate) struct WasiState {
    system: GuestSystem,
    /// The descriptors of a run under earlier rules.
    history: history::OpenFiles,
    /// The program's memory, once a call has looked it up.
    memory: Option<Memory>,
    memory_max: usize,
    /// The largest size of the memory so far.
    pub(crate) memory_bytes: u64,
    /// Whether the program can throw. The limiter is then also asked about the heap for exceptions.
    pub(crate) has_exception_heap: bool,
    /// Set if a host function or the limiter ended the run.
    pub(crate) end: Option<RunEnd>,
    /// Set if the program counts its own instructions.
    pub(crate) counter: Option<CounterGlobals>,
}

/// The reason why the host ended a run.
pub(crate) enum RunEnd {
    /// The program called `proc_exit`.
    Exit(u32),
    Stop(RunAbort),
    /// This machine cannot give the run its memory, which is not an outcome.
    NoMemory(String),
}

impl RunEnd {
    /// Returns whether a host function ended the run. The inserted counter is exact there.
    pub(crate) fn is_in_host_call(&self) -> bool {
        matches!(self, Self::Exit(_) | Self::Stop(RunAbort::Output | RunAbort::HostCalls))
    }
}

impl WasiState {
    /// # Errors
    /// [`SandboxFailure::DataFile`] if a folder of the data is damaged, or if two files have one path.
    pub(crate) fn new(
        input: RunInput,
        bounds: &Bounds,
        setup: &RunSetup,
        data: &Arc<MappedFiles>,
        purpose: CallPurpose,
    ) -> Result<Self, SandboxFailure> {
        let system = if setup.rules > history::RULES_MAX {
            GuestSystem::new(input, bounds, setup, Arc::clone(data), purpose)?
        } else {
            history::system(input, bounds)?
        };
        Ok(Self {
            system,
            history: history::OpenFiles::of(Arc::clone(data)),
            memory: None,
            memory_max: bounds.memory_mib as usize * 1024 * 1024,
            memory_bytes: 0,
            has_exception_heap: false,
            end: None,
            counter: None,
        })
    }

    /// Returns the descriptors that a state must keep from its runs. They are closed there, and stay so.
    pub(crate) fn taken_descriptors(&self) -> Vec<usize> {
        self.system.descriptors.taken()
    }

    pub(crate) fn reserve_descriptors(&mut self, numbers: &[usize]) {
        self.system.descriptors.reserve(numbers);
    }

    /// Returns the report of a run that has executed `instructions`. Unless the host ended the run, `ended` says how
    /// it ended: by returning (`None`), by a trap, or by a failure of this machine.
    ///
    /// The report has the least instruction limit within which the run fits. That is more than `instructions` only
    /// if the run did little besides calling the host.
    pub(crate) fn into_report(
        self,
        setup: &RunSetup,
        instructions: u64,
        ended: Result<Option<RunAbort>, SandboxFailure>,
    ) -> Result<RunReport, SandboxFailure> {
        let Self { mut system, end, memory_bytes, .. } = self;
        let end = match end {
            Some(end) => end,
            None => ended?.map_or(RunEnd::Exit(0), RunEnd::Stop),
        };
        // Collecting the outputs reads files, which is not the program's doing.
        let traces = system.traces();
        let run = match end {
            RunEnd::Exit(code) if setup.rules > history::RULES_MAX => system.run_that_exited(code, setup),
            RunEnd::Exit(code) => Run::Ended { code, output: std::mem::take(&mut system.streams.output) },
            RunEnd::Stop(abort) => Run::Stopped(abort),
            RunEnd::NoMemory(cause) => return Err(SandboxFailure::NoMemory(cause)),
        };
        let instructions = instructions.max(system.budget.instructions_needed());
        Ok(RunReport { run, instructions, memory_bytes, stderr: system.streams.stderr_tail(), traces })
    }

    /// Records why the run ends. The caller must return the error to wasmtime, which unwinds the program.
    fn end(&mut self, end: RunEnd) -> wasmtime::Error {
        self.end = Some(end);
        format_err!("the run is over")
    }
}

impl ResourceLimiter for WasiState {
    fn memory_growing(&mut self, _: usize, desired: usize, maximum: Option<usize>) -> Result<bool> {
        if self.has_exception_heap && state_exports::is_exception_heap(maximum) {
            return Ok(desired <= PROGRAM_EXCEPTION_HEAP_BYTES_MAX);
        }
        if maximum.is_some_and(|maximum| desired > maximum) {
            return Ok(false);
        }
        self.memory_bytes = desired as u64;
        if desired > self.memory_max { Err(self.end(RunEnd::Stop(RunAbort::Memory))) } else { Ok(true) }
    }

    fn memory_grow_failed(&mut self, error: wasmtime::Error) -> Result<()> {
        // The growth was within the limit, but the system is out of memory.
        if self.end.is_none() {
            return Err(self.end(RunEnd::NoMemory(error.to_string())));
        }
        Ok(())
    }

    fn table_growing(&mut self, _: usize, desired: usize, maximum: Option<usize>) -> Result<bool> {
        // A maximum above `TABLE_MAX` comes from the instance pool, not from the program.
        if maximum.is_some_and(|maximum| maximum <= TABLE_MAX && desired > maximum) {
            return Ok(false);
        }
        if desired > TABLE_MAX { Err(self.end(RunEnd::Stop(RunAbort::Memory))) } else { Ok(true) }
    }
}

/// Builds a linker with the WASI functions that `module` may call under a version of the rules.
pub(crate) fn linker(module: &Module, rules: u32) -> Result<Linker<WasiState>> {
    if rules > history::RULES_MAX { imports::linker(module) } else { history::linker(module) }
}

/// Lists the imports from modules other than WASI, which the sandbox cannot provide.
pub(crate) fn unsupported_imports(module: &Module) -> Vec<String> {
    let is_missing = |(location, _): &(&str, &str)| *location != WASI;
    let imports = module.imports().map(|import| (import.module(), import.name()));
    imports.filter(is_missing).map(|(location, name)| format!("`{location}::{name}`")).collect()
}

/// Lists the functions that `module` imports from WASI and that return an `errno`.
fn errno_imports(module: &Module) -> impl Iterator<Item = (&str, FuncType)> {
    module.imports().filter(|import| import.module() == WASI).filter_map(|import| {
        let ExternType::Func(signature) = import.ty() else { return None };
        let returns_errno = signature.results().len() == 1
            && signature.results().all(|result| matches!(result, ValType::I32));
        returns_errno.then_some((import.name(), signature))
    })
}

type GuestCaller<'c> = Caller<'c, WasiState>;

fn define_exit(linker: &mut Linker<WasiState>) -> Result<()> {
    linker.func_wrap(WASI, "proc_exit", |mut caller: GuestCaller<'_>, code: u32| -> Result<()> {
        Err(caller.data_mut().end(RunEnd::Exit(code)))
    })?;
    Ok(())
}

fn exported_memory(caller: &mut GuestCaller<'_>) -> Result<Memory> {
    if let Some(memory) = caller.data().memory {
        return Ok(memory);
    }
    let Some(Extern::Memory(memory)) = caller.get_export("memory") else {
        bail!("the program exports no `memory`")
    };
    Ok(*caller.data_mut().memory.insert(memory))
}
