//! Implements a deterministic subset of WASI preview 1, the interface that `wasm32-wasip1` programs call. A
//! program gets arguments, standard input, output and error, a clock that advances only while it sleeps, and
//! seeded random numbers. It has no network or threads, and no files but its job's (`files.rs`). Names, numbers and layouts follow WASI's
//! `witx` files.
//!
//! A WASI library is not used because it would expose the host's resources and sleep in real time.

mod files;

use blake3::OutputReader;
use job::programs::{Bounds, RunAbort, RunInput};
use wasmtime::{
    Caller, Engine, Extern, ExternType, Linker, Memory, Module, ResourceLimiter, Result, Val, ValType, bail,
    format_err,
};

pub(crate) use self::files::OpenFiles;
use crate::counter_globals::{self, CounterGlobals};

/// The import module of the WASI functions.
const WASI: &str = "wasi_snapshot_preview1";

/// WASI `errno` values.
const SUCCESS: i32 = 0;
const BAD_FILE: i32 = 8;
const FAULT: i32 = 21;
const INVALID: i32 = 28;
const NOT_SEEKABLE: i32 = 70;

/// The number of trailing bytes of standard error that are retained.
const STDERR_BYTES_MAX: usize = 4096;
/// The maximum number of elements in a table.
pub(crate) const TABLE_MAX: usize = 10_000_000;
/// The clock at the start of every run: 2026-01-01.
const START_TIME_NS: u64 = 1_767_225_600_000_000_000;

/// The host state of one run.
pub(crate) struct WasiState {
    arguments: Vec<Vec<u8>>,
    input: Vec<u8>,
    /// The number of input bytes consumed.
    read: usize,
    pub(crate) output: Vec<u8>,
    output_max: usize,
    pub(crate) stderr: Vec<u8>,
    random: OutputReader,
    now_ns: u64,
    memory_max: usize,
    /// The largest size of the memory so far.
    pub(crate) memory_bytes: u64,
    files: OpenFiles,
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

impl WasiState {
    pub(crate) fn new(input: RunInput, bounds: &Bounds, files: OpenFiles) -> Self {
        let RunInput { arguments, input, seed } = input;
        // `argv[0]` is fixed, so that the file name cannot affect the outcome.
        let arguments = std::iter::once("program".to_owned()).chain(arguments);
        let arguments = arguments.map(|argument| [argument.as_bytes(), b"\0"].concat()).collect();
        Self {
            arguments,
            input,
            read: 0,
            output: Vec::new(),
            output_max: bounds.output_kib as usize * 1024,
            stderr: Vec::new(),
            random: blake3::Hasher::new_keyed(&seed).finalize_xof(),
            now_ns: START_TIME_NS,
            memory_max: bounds.memory_mib as usize * 1024 * 1024,
            memory_bytes: 0,
            files,
            end: None,
            counter: None,
        }
    }

    /// Records why the run ends. The caller must return the error to wasmtime, which unwinds the program.
    fn end(&mut self, end: RunEnd) -> wasmtime::Error {
        self.end = Some(end);
        format_err!("the run is over")
    }
}

impl ResourceLimiter for WasiState {
    fn memory_growing(&mut self, _: usize, desired: usize, maximum: Option<usize>) -> Result<bool> {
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

/// Defines every other WASI import of `module`, such as those for sockets or for changing files, as a stub that returns
/// `EBADF`.
pub(crate) fn stub_remaining_imports(linker: &mut Linker<WasiState>, module: &Module) {
    for import in module.imports().filter(|import| import.module() == WASI) {
        if let ExternType::Func(kind) = import.ty()
            && kind.results().len() == 1
            && kind.results().all(|result| matches!(result, ValType::I32))
        {
            // Fails for a function that is already defined, which then stays in place.
            let _ = linker.func_new(WASI, import.name(), kind, |_, _, results| {
                results[0] = Val::I32(BAD_FILE);
                Ok(())
            });
        }
    }
}

/// Lists the imports from modules other than WASI, which the sandbox cannot provide.
pub(crate) fn unsupported_imports(module: &Module) -> Vec<String> {
    let is_missing = |(location, _): &(&str, &str)| *location != WASI;
    let imports = module.imports().map(|import| (import.module(), import.name()));
    imports.filter(is_missing).map(|(location, name)| format!("`{location}::{name}`")).collect()
}

type GuestCaller<'c> = Caller<'c, WasiState>;

fn memory(caller: &mut GuestCaller<'_>) -> Result<Memory> {
    match caller.get_export("memory") {
        Some(Extern::Memory(memory)) => Ok(memory),
        _ => bail!("the program exports no `memory`"),
    }
}

/// Charges the program fuel for work that a host function does.
fn charge(caller: &mut GuestCaller<'_>, work: usize) -> Result<()> {
    counter_globals::subtract(caller, caller.data().counter, work as u64)
}

/// An address in the program's linear memory.
#[derive(Clone, Copy)]
struct GuestAddress(usize);

impl GuestAddress {
    fn of(address: i32) -> Self {
        Self(address.cast_unsigned() as usize)
    }

    fn plus(self, offset: usize) -> Self {
        Self(self.0 + offset)
    }

    fn write(self, caller: &mut GuestCaller<'_>, bytes: &[u8]) -> Result<i32> {
        let written = memory(caller)?.write(caller, self.0, bytes);
        Ok(if written.is_ok() { SUCCESS } else { FAULT })
    }

    fn read<const N: usize>(self, caller: &mut GuestCaller<'_>) -> Result<Option<[u8; N]>> {
        let mut bytes = [0; N];
        let read = memory(caller)?.read(caller, self.0, &mut bytes);
        Ok(read.is_ok().then_some(bytes))
    }

    fn read_u32(self, caller: &mut GuestCaller<'_>) -> Result<Option<usize>> {
        Ok(self.read(caller)?.map(|bytes| u32::from_le_bytes(bytes) as usize))
    }
}

/// Encodes a length or count as a little-endian `u32`, saturating.
fn u32_bytes(number: usize) -> [u8; 4] {
    u32::try_from(number).unwrap_or(u32::MAX).to_le_bytes()
}

/// Builds a linker with the implemented WASI functions.
pub(crate) fn linker(engine: &Engine) -> Result<Linker<WasiState>> {
    let mut linker = Linker::new(engine);
    linker
        .func_wrap(WASI, "args_sizes_get", args_sizes_get)?
        .func_wrap(WASI, "args_get", args_get)?
        .func_wrap(WASI, "environ_sizes_get", |mut caller: GuestCaller<'_>, count: i32, bytes: i32| {
            Ok(GuestAddress::of(count).write(&mut caller, &[0; 4])?
                | GuestAddress::of(bytes).write(&mut caller, &[0; 4])?)
        })?
        .func_wrap(WASI, "environ_get", |_: i32, _: i32| SUCCESS)?
        .func_wrap(WASI, "clock_res_get", |mut caller: GuestCaller<'_>, _clock: i32, at: i32| {
            GuestAddress::of(at).write(&mut caller, &1_u64.to_le_bytes())
        })?
        .func_wrap(WASI, "clock_time_get", |mut caller: GuestCaller<'_>, _clock: i32, _: i64, at: i32| {
            let now = caller.data().now_ns.to_le_bytes();
            GuestAddress::of(at).write(&mut caller, &now)
        })?
        .func_wrap(WASI, "random_get", random_get)?
        .func_wrap(WASI, "fd_read", fd_read)?
        .func_wrap(WASI, "fd_write", fd_write)?
        .func_wrap(
            WASI,
            "fd_close",
            |mut caller: GuestCaller<'_>, fd: i32| {
                if is_standard(fd) { SUCCESS } else { files::close(&mut caller, fd) }
            },
        )?
        .func_wrap(
            WASI,
            "fd_seek",
            |caller: GuestCaller<'_>, fd: i32, distance: i64, whence: i32, at: i32| {
                if is_standard(fd) { Ok(NOT_SEEKABLE) } else { files::seek(caller, fd, distance, whence, at) }
            },
        )?
        .func_wrap(WASI, "fd_fdstat_get", |mut caller: GuestCaller<'_>, fd: i32, at: i32| {
            // Unknown file type with all rights, so that programs buffer their output.
            let mut state = [0xff; 24];
            state[..8].fill(0);
            if is_standard(fd) {
                GuestAddress::of(at).write(&mut caller, &state)
            } else {
                files::descriptor_status(caller, fd, at)
            }
        })?
        .func_wrap(WASI, "fd_fdstat_set_flags", |caller: GuestCaller<'_>, fd: i32, _: i32| {
            if is_standard(fd) || files::is_open(&caller, fd) { SUCCESS } else { BAD_FILE }
        })?
        .func_wrap(WASI, "fd_filestat_get", |mut caller: GuestCaller<'_>, fd: i32, at: i32| {
            if is_standard(fd) {
                GuestAddress::of(at).write(&mut caller, &[0; 64])
            } else {
                files::file_status(caller, fd, at)
            }
        })?
        .func_wrap(WASI, "poll_oneoff", poll_oneoff)?
        .func_wrap(WASI, "sched_yield", || SUCCESS)?
        .func_wrap(WASI, "proc_exit", |mut caller: GuestCaller<'_>, code: i32| -> Result<()> {
            Err(caller.data_mut().end(RunEnd::Exit(code.cast_unsigned())))
        })?;
    files::define(&mut linker)?;
    Ok(linker)
}

fn is_standard(fd: i32) -> bool {
    (0..=2).contains(&fd)
}

fn args_sizes_get(mut caller: GuestCaller<'_>, count: i32, bytes: i32) -> Result<i32> {
    let arguments = &caller.data().arguments;
    let found = u32_bytes(arguments.len());
    let length = u32_bytes(arguments.iter().map(Vec::len).sum());
    Ok(GuestAddress::of(count).write(&mut caller, &found)?
        | GuestAddress::of(bytes).write(&mut caller, &length)?)
}

fn args_get(mut caller: GuestCaller<'_>, argv: i32, argv_buffer: i32) -> Result<i32> {
    let arguments = caller.data().arguments.clone();
    let mut location = GuestAddress::of(argv);
    let mut text = GuestAddress::of(argv_buffer);
    for argument in arguments {
        let failed = location.write(&mut caller, &u32_bytes(text.0))? | text.write(&mut caller, &argument)?;
        if failed != SUCCESS {
            return Ok(failed);
        }
        location = location.plus(4);
        text = text.plus(argument.len());
    }
    Ok(SUCCESS)
}

fn random_get(mut caller: GuestCaller<'_>, at: i32, length: i32) -> Result<i32> {
    let length = GuestAddress::of(length).0;
    charge(&mut caller, length)?;
    let memory = memory(&mut caller)?;
    let (bytes, host) = memory.data_and_store_mut(&mut caller);
    let location = GuestAddress::of(at).0;
    match bytes.get_mut(location..location.saturating_add(length)) {
        Some(bytes) => {
            host.random.fill(bytes);
            Ok(SUCCESS)
        }
        None => Ok(FAULT),
    }
}

/// Reads entry `number` of an iovec array as start and length. The array is never copied, because it may fill
/// the program's whole memory.
fn read_iovec(caller: &mut GuestCaller<'_>, iovecs: i32, number: usize) -> Result<Option<(usize, usize)>> {
    let location = GuestAddress::of(iovecs).plus(8 * number);
    Ok(location.read_u32(caller)?.zip(location.plus(4).read_u32(caller)?))
}

fn fd_read(mut caller: GuestCaller<'_>, fd: i32, iovecs: i32, count: i32, read: i32) -> Result<i32> {
    if fd != 0 {
        return files::read(caller, fd, None, iovecs, count, read);
    }
    let count = GuestAddress::of(count).0;
    charge(&mut caller, count)?;
    let memory = memory(&mut caller)?;
    let mut total = 0;
    for number in 0..count {
        let Some((start, length)) = read_iovec(&mut caller, iovecs, number)? else { return Ok(FAULT) };
        let (bytes, host) = memory.data_and_store_mut(&mut caller);
        let left = &host.input[host.read..];
        let length = length.min(left.len());
        let Some(location) = bytes.get_mut(start..start + length) else { return Ok(FAULT) };
        location.copy_from_slice(&left[..length]);
        host.read += length;
        total += length;
    }
    charge(&mut caller, total)?;
    GuestAddress::of(read).write(&mut caller, &u32_bytes(total))
}

fn fd_write(mut caller: GuestCaller<'_>, fd: i32, iovecs: i32, count: i32, written: i32) -> Result<i32> {
    if !matches!(fd, 1 | 2) {
        return Ok(BAD_FILE);
    }
    let count = GuestAddress::of(count).0;
    charge(&mut caller, count)?;
    let memory = memory(&mut caller)?;
    let mut total = 0;
    for number in 0..count {
        let Some((start, length)) = read_iovec(&mut caller, iovecs, number)? else { return Ok(FAULT) };
        let (bytes, host) = memory.data_and_store_mut(&mut caller);
        let Some(text) = bytes.get(start..start + length) else { return Ok(FAULT) };
        if fd == 2 {
            host.stderr.extend_from_slice(&text[length.saturating_sub(STDERR_BYTES_MAX)..]);
            let excess = host.stderr.len().saturating_sub(STDERR_BYTES_MAX);
            host.stderr.drain(..excess);
        } else if host.output.len() + length > host.output_max {
            return Err(host.end(RunEnd::Stop(RunAbort::Output)));
        } else {
            host.output.extend_from_slice(text);
        }
        total += length;
    }
    charge(&mut caller, total)?;
    GuestAddress::of(written).write(&mut caller, &u32_bytes(total))
}

/// Never blocks. File subscriptions are ready at once, and the clock jumps to the earliest deadline.
fn poll_oneoff(
    mut caller: GuestCaller<'_>,
    subscriptions: i32,
    events: i32,
    count: i32,
    event_count: i32,
) -> Result<i32> {
    let count = GuestAddress::of(count).0;
    if count == 0 {
        return Ok(INVALID);
    }
    charge(&mut caller, count)?;
    let now = caller.data().now_ns;
    let mut found: Vec<(u64, [u8; 32])> = Vec::new();
    for number in 0..count {
        let Some(subscription) = GuestAddress::of(subscriptions).plus(48 * number).read::<48>(&mut caller)?
        else {
            return Ok(FAULT);
        };
        let word =
            |at: usize| u64::from_le_bytes(std::array::from_fn(|location| subscription[at + location]));
        let kind = subscription[8];
        let is_absolute = subscription[40] & 1 == 1;
        let at_ns = match kind {
            0 if is_absolute => word(24).max(now),
            0 => now.saturating_add(word(24)),
            _ => now,
        };
        let mut event = [0; 32];
        event[..8].copy_from_slice(&subscription[..8]);
        event[10] = kind;
        found.push((at_ns, event));
    }
    let first = found.iter().map(|(at_ns, _)| *at_ns).min().unwrap_or(now);
    caller.data_mut().now_ns = first;
    let mut delivered = 0;
    for (_, event) in found.iter().filter(|(at_ns, _)| *at_ns == first) {
        let failed = GuestAddress::of(events).plus(32 * delivered).write(&mut caller, event)?;
        if failed != SUCCESS {
            return Ok(failed);
        }
        delivered += 1;
    }
    GuestAddress::of(event_count).write(&mut caller, &u32_bytes(delivered))
}
