//! Compiles a program with the fastest [`Meter`] that can count it, and keeps what is needed to compile it
//! again with fuel.

use wasm_encoder::{CodeSection, Function, RawSection};
use wasmparser::{DataKind, ExternalKind, Operator, Parser, Payload};
use wasmtime::{Engine, Instance, Linker, Module, Result, Store, format_err};
use wire::codec;

use crate::counter_insertion::insert_counter;
use crate::meter::Meter;
use crate::nan_canonicalization::canonicalize_nans;

/// How the sandbox is asked to count instructions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CountingMode {
    /// With the inserted counter where possible, and otherwise with fuel.
    Fastest,
    /// Always with fuel, which is the reference for tests.
    Fuel,
    /// Not at all, which is the reference for benchmarks.
    Uncounted,
}

/// A part of a module's bytes, then the address and length of the data segment that follows it. The data can
/// be large and the machine code holds it already, so it is read back from a new instance when it is needed.
type SourcePiece = (Vec<u8>, usize, usize);
/// The fuel that instantiation costs, and the module without the counter.
type FuelRecipe = (u64, Vec<SourcePiece>);

/// Two engines that differ only in whether they consume fuel.
#[derive(Clone)]
pub(crate) struct EnginePair {
    pub(crate) with_fuel: Engine,
    pub(crate) without_fuel: Engine,
}

/// A compiled program.
pub(crate) struct MachineCode {
    pub(crate) module: Module,
    /// Present if the module has the inserted counter.
    recipe: Option<FuelRecipe>,
}

impl MachineCode {
    /// Compiles a program in text or binary format.
    pub(crate) fn compile(engines: &EnginePair, mode: CountingMode, source: Vec<u8>) -> Result<Self> {
        let program = canonicalize_nans(&wat::parse_bytes(&source)?)?;
        drop(source);
        // After a failure, fuel either counts the program or reports what is wrong with it.
        if mode == CountingMode::Fastest
            && let Ok(code) = Self::with_counter(engines, &program)
        {
            return Ok(code);
        }
        let engine = if mode == CountingMode::Uncounted { &engines.without_fuel } else { &engines.with_fuel };
        Ok(Self { module: Module::from_binary(engine, &program)?, recipe: None })
    }

    fn with_counter(engines: &EnginePair, program: &[u8]) -> Result<Self> {
        let startup = startup_fuel(&engines.with_fuel, program)?;
        let module = Module::from_binary(&engines.without_fuel, &insert_counter(program)?)?;
        Ok(Self { module, recipe: Some((startup, without_data(program)?)) })
    }

    pub(crate) fn meter(&self) -> Meter {
        match self.recipe {
            Some((startup, _)) => Meter::Inserted { startup },
            None if self.module.engine().get_consume_fuel() => Meter::Fuel,
            None => Meter::Off,
        }
    }

    /// Returns a module with the inserted counter as it was before, to be compiled with fuel.
    pub(crate) fn without_counter(&self) -> Result<Vec<u8>> {
        let mut store = Store::new(self.module.engine(), ());
        let memory = instantiate_idle(&mut store, &self.module)?.get_memory(&mut store, "memory");
        let memory = memory.map_or(&[][..], |memory| memory.data(&store));
        let mut program = Vec::new();
        for (bytes, address, length) in self.recipe.iter().flat_map(|(_, pieces)| pieces) {
            // Where segments overlap, each gets the bytes of the last, which fills the memory alike.
            let data = memory.get(*address..address + length);
            program.extend_from_slice(bytes);
            program.extend_from_slice(data.ok_or_else(|| format_err!("data lies outside the memory"))?);
        }
        Ok(program)
    }

    /// Returns wasmtime's bytes, followed by a trailer and the trailer's length.
    pub(crate) fn serialize(&self) -> Result<Vec<u8>> {
        let trailer = codec::encode(&(self.meter() == Meter::Fuel, &self.recipe));
        let mut bytes = self.module.serialize()?;
        bytes.reserve_exact(trailer.len() + size_of::<usize>());
        bytes.extend_from_slice(&trailer);
        bytes.extend_from_slice(&trailer.len().to_le_bytes());
        Ok(bytes)
    }

    /// Reverses [`Self::serialize`]. `load` turns wasmtime's bytes into a module.
    pub(crate) fn deserialize(
        engines: &EnginePair,
        bytes: &[u8],
        load: impl FnOnce(&Engine, &[u8]) -> Result<Module>,
    ) -> Result<Self> {
        let parts = bytes.split_last_chunk().and_then(|(rest, length)| {
            rest.split_at_checked(rest.len().checked_sub(usize::from_le_bytes(*length))?)
        });
        let (code, trailer) = parts.ok_or_else(|| format_err!("its trailer is missing"))?;
        let (has_fuel, recipe): (bool, _) = codec::decode("trailer", trailer, trailer.len())?;
        let engine = if has_fuel { &engines.with_fuel } else { &engines.without_fuel };
        Ok(Self { module: load(engine, code)?, recipe })
    }
}

/// Instantiates a module whose imports are never called.
fn instantiate_idle(store: &mut Store<()>, module: &Module) -> Result<Instance> {
    let mut linker = Linker::new(module.engine());
    linker.define_unknown_imports_as_traps(module)?;
    linker.instantiate(store, module)
}

/// Measures the fuel that wasmtime charges for initialising globals, tables and memory, which depends on how
/// it lays them out. The functions are replaced by traps, so none of the program's code is compiled or run.
fn startup_fuel(engine: &Engine, program: &[u8]) -> Result<u64> {
    const PLENTY: u64 = 1 << 60;
    let mut skeleton = wasm_encoder::Module::new();
    for payload in Parser::new(0).parse_all(program) {
        let payload = payload?;
        if let Payload::CodeSectionStart { count, .. } = payload {
            let mut functions = CodeSection::new();
            let mut trap = Function::new([]);
            trap.instructions().unreachable().end();
            for _ in 0..count {
                functions.function(&trap);
            }
            skeleton.section(&functions);
        } else if let Some((id, range)) = payload.as_section() {
            skeleton.section(&RawSection { id, data: &program[range] });
        }
    }
    let module = Module::from_binary(engine, &skeleton.finish())?;
    let mut store = Store::new(engine, ());
    store.set_fuel(PLENTY)?;
    instantiate_idle(&mut store, &module)?;
    Ok(PLENTY - store.get_fuel()?)
}

/// Cuts out the data segments that lie at constant addresses of the exported memory.
fn without_data(program: &[u8]) -> Result<Vec<SourcePiece>> {
    let mut pieces = Vec::new();
    let mut copied = 0;
    let mut is_exported = false;
    for payload in Parser::new(0).parse_all(program) {
        match payload? {
            Payload::ExportSection(exports) => {
                let mut exports = exports.into_iter().flatten();
                is_exported =
                    exports.any(|export| export.name == "memory" && export.kind == ExternalKind::Memory);
            }
            Payload::DataSection(segments) if is_exported => {
                for segment in segments {
                    let segment = segment?;
                    let DataKind::Active { offset_expr, .. } = segment.kind else { continue };
                    let mut offset = offset_expr.get_operators_reader();
                    if let (Operator::I32Const { value }, Operator::End) = (offset.read()?, offset.read()?) {
                        let before = program[copied..segment.range.end - segment.data.len()].to_vec();
                        pieces.push((before, value.cast_unsigned() as usize, segment.data.len()));
                        copied = segment.range.end;
                    }
                }
            }
            _ => {}
        }
    }
    pieces.push((program[copied..].to_vec(), 0, 0));
    Ok(pieces)
}
