//! Implements the job kind `program`, which runs a WebAssembly program supplied by the job. The same input
//! gives the same output on every CPU, so the output of any program can be voted on like digits.

mod cut;
mod fault;
mod files;
mod order;
mod piece;
mod plan;
mod run;

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use wire::{
    domain::Engine,
    formula::Formula,
    limits::{
        EXPRESSION_FILE_BYTES_MAX, PROGRAM_ARGUMENT_BYTES_MAX, PROGRAM_ARGUMENTS_MAX, PROGRAM_BATCH_MAX,
        PROGRAM_BYTES_MAX, PROGRAM_INPUT_BYTES_MAX, PROGRAM_INSTRUCTIONS_MAX, PROGRAM_MEMORY_MIB_MAX,
        PROGRAM_OUTPUT_KIB_MAX, PROGRAM_TASK_OUTPUT_KIB_MAX,
    },
};

pub use cut::{Cut, Part};
pub use files::{Code, Files, NoFiles};
pub use order::{Answer, Input, Module, Order, RULES, Told};
pub use piece::ProgramPiece;
pub use run::{RefusedRun, Run, Stop, Trap};

use super::{Asked, Beside, Contents, Table, Tasks, Typed};
use crate::{
    answers::Version,
    file::{Faults, Field, JobFileErrors, Keys, Located, Section, TableText},
    policy::{Audits, Ways},
};
use fault::ProgramFault;

/// A program with its inputs and resource limits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Program {
    /// The path of the program.
    pub file: String,
    /// The path of a program that checks the outputs.
    pub check: Option<String>,
    /// The arguments passed to every run.
    pub arguments: Vec<String>,
    pub inputs: Inputs,
    /// The number of runs per task.
    pub batch: Option<u32>,
    /// Whether the program reduces its outputs to a single one.
    pub folds: bool,
    pub bounds: Bounds,
}

/// The input that varies between runs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Inputs {
    /// There is a single run.
    None,
    /// Each run gets the bounds of an integer subrange as arguments.
    Numbers(Numbers),
    /// Each run reads one line of this file.
    Lines(String),
    /// Each run reads one file of this directory.
    Folder(String),
}

/// A range of integers, divided into subranges of `step` values.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Numbers {
    pub first: i64,
    /// Inclusive.
    pub last: i64,
    /// At least 1.
    pub step: u64,
}

/// The resource limits of one run. A run that exceeds one ends in the same refusal on every worker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bounds {
    pub instructions: u64,
    pub memory_mib: u32,
    pub output_kib: u32,
}

impl Default for Bounds {
    fn default() -> Self {
        Self { instructions: 10_000_000_000, memory_mib: 256, output_kib: 64 }
    }
}

impl Numbers {
    #[must_use]
    pub fn stretches(&self) -> u64 {
        let numbers = i128::from(self.last) - i128::from(self.first) + 1;
        u64::try_from(numbers.max(0).unsigned_abs().div_ceil(self.step.max(1).into())).unwrap_or(u64::MAX)
    }

    /// Returns the first and last integer of subrange `number`, or `None` past the last subrange.
    #[must_use]
    pub fn stretch(&self, number: u64) -> Option<[i64; 2]> {
        let first = i128::from(self.first) + i128::from(number) * i128::from(self.step.max(1));
        let last = (first + i128::from(self.step.max(1)) - 1).min(self.last.into());
        (first <= last).then_some([i64::try_from(first).ok()?, i64::try_from(last).ok()?])
    }
}

const FILE_EXAMPLE: &str = "`file = \"search.wasm\"`";

impl Table for Program {
    const KEYS: Keys = Keys {
        table: "program",
        known: &[
            "file",
            "check",
            "arguments",
            "first",
            "last",
            "step",
            "lines",
            "folder",
            "batch",
            "fold",
            "instructions",
            "memory_mib",
            "output_kib",
        ],
    };
    const EXAMPLE: &'static str = "a table [program] with `file`";
    const WAYS: Ways = Ways { formulas: 1, engines: 1, audited: 1 };

    fn read(section: &Section<'_>, _text: &str, faults: &mut Faults) -> Option<Self> {
        let file = section.needed("file", FILE_EXAMPLE, faults, Section::path_beside);
        let check = section.path_beside("check", "`check = \"check.wasm\"`", faults);
        let check = check.and_then(|path, _| Some(Some(path))).or(None);
        let arguments = arguments(section, faults);
        let inputs = inputs(section, faults);
        let folds = section.boolean("fold", "`fold = true`", faults).or(false);
        let batch = section.number("batch", 1..=PROGRAM_BATCH_MAX, "`batch = 100`", faults);
        let batch = batch.and_then(|batch, _| Some(Some(batch))).or(None);
        let usual = Bounds::default();
        let instructions = section.integer(
            "instructions",
            1..=PROGRAM_INSTRUCTIONS_MAX,
            "`instructions = 10_000_000_000`",
            faults,
        );
        let memory = section.number("memory_mib", 1..=PROGRAM_MEMORY_MIB_MAX, "`memory_mib = 256`", faults);
        let output = section.number("output_kib", 1..=PROGRAM_OUTPUT_KIB_MAX, "`output_kib = 64`", faults);
        let bounds = Bounds {
            instructions: instructions.or(usual.instructions)?,
            memory_mib: memory.or(usual.memory_mib)?,
            output_kib: output.or(usual.output_kib)?,
        };
        let program = Self {
            file: file?.value,
            check: check?,
            arguments: arguments?,
            inputs: inputs?,
            batch: batch?,
            folds: folds?,
            bounds,
        };
        if let Inputs::Numbers(numbers) = &program.inputs
            && let Err(fault) = program.cut(numbers.stretches())
        {
            faults.push(section.offset_of("last"), fault);
            return None;
        }
        Some(program)
    }
}

fn arguments(section: &Section<'_>, faults: &mut Faults) -> Option<Vec<String>> {
    let read = section.strings("arguments", "`arguments = [\"--depth\", \"7\"]`", faults);
    let read = read.and_then(|texts, offset| {
        let arguments: Vec<String> = texts.texts.iter().map(|text| text.value.to_owned()).collect();
        let bytes = arguments.iter().map(String::len).sum();
        let count = arguments.len();
        let is_good = count <= PROGRAM_ARGUMENTS_MAX
            && bytes <= PROGRAM_ARGUMENT_BYTES_MAX
            && !arguments.iter().any(|argument| argument.contains('\0'));
        if !is_good {
            faults.push(offset, ProgramFault::Arguments { count, bytes });
        }
        (is_good && texts.are_all).then_some(arguments)
    });
    read.or(Vec::new())
}

fn inputs(section: &Section<'_>, faults: &mut Faults) -> Option<Inputs> {
    let numbers = numbers(section, faults);
    let lines = section.path_beside("lines", "`lines = \"inputs.txt\"`", faults);
    let folder = section.path_beside("folder", "`folder = \"inputs\"`", faults);
    let given =
        [("first", !numbers.is_absent()), ("lines", !lines.is_absent()), ("folder", !folder.is_absent())];
    let mut given = given.into_iter().filter(|(_, is_given)| *is_given).map(|(key, _)| key);
    if let (Some(first), Some(second)) = (given.next(), given.next()) {
        faults.push(section.offset_of(second), ProgramFault::TwoInputs { first, second });
        return None;
    }
    let numbers = numbers.and_then(|numbers, _| Some(Inputs::Numbers(numbers)));
    let lines = lines.and_then(|path, _| Some(Inputs::Lines(path)));
    let folder = folder.and_then(|path, _| Some(Inputs::Folder(path)));
    let is_given = |field: &Field<Inputs>| !field.is_absent();
    [numbers, lines, folder].into_iter().find(is_given).unwrap_or(Field::Absent).or(Inputs::None)
}

fn numbers(section: &Section<'_>, faults: &mut Faults) -> Field<Numbers> {
    if !["first", "last", "step"].iter().any(|key| section.has(key)) {
        return Field::Absent;
    }
    let first = section.needed("first", "`first = 1`", faults, Section::signed_integer);
    let last = section.needed("last", "`last = 1_000_000`", faults, Section::signed_integer);
    let step = section.integer("step", 1..=u64::MAX, "`step = 1_000`", faults).or(1);
    let (Some(Located { value: first, offset }), Some(last), Some(step)) = (first, last, step) else {
        return Field::Bad;
    };
    if last.value < first {
        faults.push(last.offset, ProgramFault::EmptyRange { first, last: last.value });
        return Field::Bad;
    }
    Field::Good(Located { value: Numbers { first, last: last.value, step }, offset })
}

impl Program {
    fn cut(&self, runs: u64) -> Result<Cut, ProgramFault> {
        let cut = Cut::new(runs, self.batch, self.folds).ok_or(ProgramFault::TooManyTasks)?;
        let output_kib = self.bounds.output_kib;
        if cut.batch.saturating_mul(output_kib) > PROGRAM_TASK_OUTPUT_KIB_MAX {
            return Err(ProgramFault::TaskTooLong { batch: cut.batch, output_kib });
        }
        Ok(cut)
    }

    /// Treats a `.wat` file as text and any other file as binary.
    fn program(path: &str) -> Beside<'_> {
        let is_text = path.rsplit_once('.').is_some_and(|(_, ending)| ending.eq_ignore_ascii_case("wat"));
        if is_text { Beside::Text(path) } else { Beside::Bytes(path) }
    }

    fn audits(&self) -> Audits {
        if self.check.is_some() { Audits::Members } else { Audits::Nothing }
    }
}

/// Returns the bytes of a program after checking its size and that it starts like WebAssembly.
fn program_in(contents: Option<Contents>, key: &'static str) -> Result<Vec<u8>, ProgramFault> {
    let bytes = match contents {
        Some(Contents::Text(text)) => text.into_bytes(),
        Some(Contents::Bytes(bytes)) => bytes,
        Some(Contents::Folder(_)) | None => return Err(ProgramFault::FilesNotGiven),
    };
    if bytes.len() > PROGRAM_BYTES_MAX {
        return Err(ProgramFault::ProgramTooLong { bytes: bytes.len() });
    }
    let Some(first) = bytes.iter().find(|byte| !byte.is_ascii_whitespace()) else {
        return Err(ProgramFault::NoProgram { key });
    };
    if bytes.starts_with(b"\0asm") || matches!(first, b'(' | b';') {
        return Ok(bytes);
    }
    let hint = match &bytes[..bytes.len().min(4)] {
        b"\x7fELF" => "this is a program for Linux; build it for wasm32-wasip1",
        [b'M', b'Z', ..] => "this is a program for Windows; build it for wasm32-wasip1",
        [0xcf, 0xfa, 0xed, 0xfe] => "this is a program for a Mac; build it for wasm32-wasip1",
        _ => "build the program for wasm32-wasip1, and name the resulting file",
    };
    Err(ProgramFault::ForeignProgram { hint })
}

impl Asked for Program {
    fn name(&self) -> &'static str {
        Self::KEYS.table
    }

    fn ways(&self) -> Ways {
        Ways::of(&[Formula::Direct], &[Engine::Cpu], self.audits())
    }

    fn beside(&self) -> Vec<Beside<'_>> {
        let mut files = vec![Self::program(&self.file)];
        files.extend(self.check.as_deref().map(Self::program));
        match &self.inputs {
            Inputs::None | Inputs::Numbers(_) => {}
            Inputs::Lines(path) => files.push(Beside::Text(path)),
            Inputs::Folder(path) => files.push(Beside::Folder(path)),
        }
        files
    }

    fn typed(&self, files: Vec<Contents>) -> Result<Typed, JobFileErrors> {
        let mut files = files.into_iter();
        let wrong = |fault: ProgramFault, path: &str| {
            let mut faults = Faults::default();
            faults.push(0, fault);
            faults.into_errors("", Some(path))
        };
        let program = program_in(files.next(), "file").map_err(|fault| wrong(fault, &self.file))?;
        let check = match &self.check {
            Some(path) => Some(program_in(files.next(), "check").map_err(|fault| wrong(fault, path))?),
            None => None,
        };
        let inputs: Vec<Vec<u8>> = match files.next() {
            Some(Contents::Text(text)) => {
                let lines = text.lines().filter(|line| !line.trim().is_empty());
                lines.map(|line| format!("{line}\n").into_bytes()).collect()
            }
            Some(Contents::Folder(files)) => files,
            Some(Contents::Bytes(_)) | None => Vec::new(),
        };
        if let Inputs::Lines(path) | Inputs::Folder(path) = &self.inputs {
            if inputs.is_empty() {
                return Err(wrong(ProgramFault::NoInputs, path));
            }
            let mut inputs = (1..).zip(&inputs);
            if let Some((number, input)) = inputs.find(|(_, input)| input.len() > PROGRAM_INPUT_BYTES_MAX) {
                return Err(wrong(ProgramFault::InputTooLong { number, bytes: input.len() }, path));
            }
        }
        let programs = [&program].into_iter().chain(&check);
        let sizes = programs.chain(&inputs).map(|bytes| bytes.len() as u64);
        // The line of the check program is present, but empty, if there is no such program.
        let encoded =
            sizes.clone().map(|bytes| bytes.div_ceil(3) * 4 + 1).sum::<u64>() + u64::from(check.is_none());
        if encoded > EXPRESSION_FILE_BYTES_MAX {
            return Err(wrong(ProgramFault::FilesTooLong { bytes: sizes.sum(), encoded }, &self.file));
        }
        let text = Files::text_of(&program, check.as_deref(), &inputs);
        Ok(Typed { file: Some(text.into()), notes: Vec::new() })
    }

    fn write(&self, table: &mut TableText) {
        table.text("file", &self.file);
        if let Some(check) = &self.check {
            table.text("check", check);
        }
        table.list("arguments", &self.arguments);
        match &self.inputs {
            Inputs::None => {}
            Inputs::Numbers(Numbers { first, last, step }) => {
                table.plain("first", first);
                table.plain("last", last);
                table.plain("step", step);
            }
            Inputs::Lines(path) => table.text("lines", path),
            Inputs::Folder(path) => table.text("folder", path),
        }
        if let Some(batch) = self.batch {
            table.plain("batch", batch);
        }
        table.plain("fold", self.folds);
        let Bounds { instructions, memory_mib, output_kib } = self.bounds;
        table.plain("instructions", instructions);
        table.plain("memory_mib", memory_mib);
        table.plain("output_kib", output_kib);
    }

    fn plan(&self, file: Option<Arc<str>>, _answers: Version) -> Result<Arc<dyn Tasks>, JobFileErrors> {
        let planned = plan::ProgramTasks::new(self, file);
        Ok(Arc::new(planned.map_err(|fault| {
            let mut faults = Faults::default();
            faults.push(0, fault);
            faults.into_errors("", Some(&self.file))
        })?))
    }
}
