//! Implements the job kind `program`, which runs a WebAssembly program supplied by the job. The same input
//! gives the same output on every CPU, so the output of any program can be voted on like digits.

mod conclusion;
mod fault;
mod files;
mod history;
mod layout;
mod long_files;
mod packing;
mod plan;
mod protocol;
mod run;
mod task;

use std::{collections::BTreeSet, sync::Arc};

use serde::{Deserialize, Serialize};
use wire::{
    domain::Engine,
    formula::Formula,
    limits::{
        PROGRAM_ARGUMENT_BYTES_MAX, PROGRAM_ARGUMENTS_MAX, PROGRAM_BATCH_MAX, PROGRAM_DATA_FILES_MAX,
        PROGRAM_INSTRUCTIONS_MAX, PROGRAM_MEMORY_MIB_MAX, PROGRAM_OUTPUT_KIB_MAX,
        PROGRAM_TASK_OUTPUT_KIB_MAX,
    },
};

pub use files::{Code, InvalidProgramFiles, ProgramFiles};
pub use layout::{ProgramStep, RunLayout};
pub use long_files::LongFiles;
pub use packing::inputs_of;
pub use plan::ProgramTasks;
pub use protocol::{
    CAPABILITY, DataFile, FileExtent, ProgramImage, RunInput, RunReport, SANDBOX_RULES, SandboxRequest,
    SandboxResponse,
};
pub use run::{Run, RunAbort, Trap};
pub use task::ProgramTask;

use crate::{
    answers::Version,
    capability::Capability,
    file::{AtOffset, JobFaults, JobFileErrors, JobKeys, Section, TableWriter, TomlField, relative_path},
    kinds::{
        Attachment, AttachmentData, NormalizedInput,
        traits::{Table, TaskList, WorkKind},
    },
    policy::{AuditMethod, TaskMethods},
    value::ValueForm,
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
    pub outputs: OutputUse,
    /// The paths of the read-only files that all runs share.
    pub data: Vec<String>,
    /// `None` for the default, which depends on the version of the submission.
    pub instructions: Option<u64>,
    pub memory_mib: u32,
    pub output_kib: u32,
}

/// What becomes of the outputs of the runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OutputUse {
    /// They are the value, one after the other.
    Concatenated,
    /// The program reduces them to a single one.
    Folded,
    /// Each run reads the output of the one before.
    Chained,
}

/// The input that varies between runs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Inputs {
    /// There is a single run.
    None,
    /// Each run gets the bounds of an integer subrange as arguments.
    Numbers(IntegerRange),
    /// Each run reads one line of this file.
    Lines(String),
    /// Each run reads one file of this directory.
    Directory(String),
}

/// A range of integers, divided into subranges of `step` values.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct IntegerRange {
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
    /// The instructions last about a minute.
    fn default() -> Self {
        Self { instructions: 300_000_000_000, memory_mib: 256, output_kib: 64 }
    }
}

impl IntegerRange {
    #[must_use]
    pub fn subranges(&self) -> u64 {
        let numbers = i128::from(self.last) - i128::from(self.first) + 1;
        u64::try_from(numbers.max(0).unsigned_abs().div_ceil(self.step.max(1).into())).unwrap_or(u64::MAX)
    }

    /// Returns the first and last integer of subrange `number`, or `None` past the last subrange.
    #[must_use]
    pub fn subrange(&self, number: u64) -> Option<[i64; 2]> {
        let first = i128::from(self.first) + i128::from(number) * i128::from(self.step.max(1));
        let last = (first + i128::from(self.step.max(1)) - 1).min(self.last.into());
        (first <= last).then_some([i64::try_from(first).ok()?, i64::try_from(last).ok()?])
    }
}

const FILE_EXAMPLE: &str = "`file = \"search.wasm\"`";

impl Table for Program {
    const KEYS: JobKeys = JobKeys {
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
            "chain",
            "data",
            "instructions",
            "memory_mib",
            "output_kib",
        ],
    };
    const EXAMPLE: &'static str = "a table [program] with `file`";
    const METHODS: TaskMethods = TaskMethods { formulas: 1, engines: 1, audited: 1 };
    const CAPABILITIES: &'static [&'static Capability] = &[&CAPABILITY];

    fn read(section: &Section<'_>, _text: &str, faults: &mut JobFaults) -> Option<Self> {
        let file = section.required("file", FILE_EXAMPLE, faults, Section::relative_path);
        let check = section.relative_path("check", "`check = \"check.wasm\"`", faults);
        let check = check.and_then(|path, _| Some(Some(path))).or(None);
        let arguments = arguments(section, faults);
        let inputs = inputs(section, faults);
        let folds = section.boolean("fold", "`fold = true`", faults).or(false);
        let batch = section.number("batch", 1..=PROGRAM_BATCH_MAX, "`batch = 100`", faults);
        let batch = batch.and_then(|batch, _| Some(Some(batch))).or(None);
        let defaults = Bounds::default();
        let instructions = section.integer(
            "instructions",
            1..=PROGRAM_INSTRUCTIONS_MAX,
            "`instructions = 10_000_000_000`",
            faults,
        );
        let memory = section.number("memory_mib", 1..=PROGRAM_MEMORY_MIB_MAX, "`memory_mib = 256`", faults);
        let output = section.number("output_kib", 1..=PROGRAM_OUTPUT_KIB_MAX, "`output_kib = 64`", faults);
        let is_chain = section.boolean("chain", "`chain = true`", faults).or(false);
        let data = data(section, faults);
        let outputs = match (folds?, is_chain?) {
            (_, true) => OutputUse::Chained,
            (true, false) => OutputUse::Folded,
            (false, false) => OutputUse::Concatenated,
        };
        let program = Self {
            file: file?.value,
            check: check?,
            arguments: arguments?,
            inputs: inputs?,
            batch: batch?,
            outputs,
            data: data?,
            instructions: instructions.and_then(|count, _| Some(Some(count))).or(None)?,
            memory_mib: memory.or(defaults.memory_mib)?,
            output_kib: output.or(defaults.output_kib)?,
        };
        let are_stages =
            matches!(program.inputs, Inputs::Numbers(_)) && folds == Some(false) && program.batch.is_none();
        if outputs == OutputUse::Chained && !are_stages {
            faults.push(section.offset_of("chain"), ProgramFault::Chain);
            return None;
        }
        if let Inputs::Numbers(numbers) = &program.inputs
            && let Err(fault) = program.layout(numbers.subranges())
        {
            faults.push(section.offset_of("last"), fault);
            return None;
        }
        Some(program)
    }
}

fn arguments(section: &Section<'_>, faults: &mut JobFaults) -> Option<Vec<String>> {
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
        (is_good && texts.all_strings).then_some(arguments)
    });
    read.or(Vec::new())
}

fn data(section: &Section<'_>, faults: &mut JobFaults) -> Option<Vec<String>> {
    let read = section.strings("data", "`data = [\"weights.bin\"]`", faults).and_then(|texts, offset| {
        let paths = texts.texts.iter().map(|text| relative_path("data", text.value, offset, faults));
        let paths: Vec<String> = paths.collect::<Option<_>>()?;
        let names: BTreeSet<&str> = paths.iter().map(|path| packing::data_name(path)).collect();
        let is_good = names.len() == paths.len() && paths.len() <= PROGRAM_DATA_FILES_MAX;
        if !is_good {
            faults.push(offset, ProgramFault::DataFiles { count: paths.len(), names: names.len() });
        }
        (is_good && texts.all_strings).then_some(paths)
    });
    read.or(Vec::new())
}

fn inputs(section: &Section<'_>, faults: &mut JobFaults) -> Option<Inputs> {
    let numbers = numbers(section, faults);
    let lines = section.relative_path("lines", "`lines = \"inputs.txt\"`", faults);
    let folder = section.relative_path("folder", "`folder = \"inputs\"`", faults);
    let given =
        [("first", !numbers.is_absent()), ("lines", !lines.is_absent()), ("folder", !folder.is_absent())];
    let mut given = given.into_iter().filter(|(_, is_given)| *is_given).map(|(key, _)| key);
    if let (Some(first), Some(second)) = (given.next(), given.next()) {
        faults.push(section.offset_of(second), ProgramFault::TwoInputs { first, second });
        return None;
    }
    let numbers = numbers.and_then(|numbers, _| Some(Inputs::Numbers(numbers)));
    let lines = lines.and_then(|path, _| Some(Inputs::Lines(path)));
    let folder = folder.and_then(|path, _| Some(Inputs::Directory(path)));
    let is_given = |field: &TomlField<Inputs>| !field.is_absent();
    [numbers, lines, folder].into_iter().find(is_given).unwrap_or(TomlField::Absent).or(Inputs::None)
}

fn numbers(section: &Section<'_>, faults: &mut JobFaults) -> TomlField<IntegerRange> {
    if !["first", "last", "step"].iter().any(|key| section.has(key)) {
        return TomlField::Absent;
    }
    let first = section.required("first", "`first = 1`", faults, Section::signed_integer);
    let last = section.required("last", "`last = 1_000_000`", faults, Section::signed_integer);
    let step = section.integer("step", 1..=u64::MAX, "`step = 1_000`", faults).or(1);
    let (Some(AtOffset { value: first, offset }), Some(last), Some(step)) = (first, last, step) else {
        return TomlField::Invalid;
    };
    if last.value < first {
        faults.push(last.offset, ProgramFault::EmptyRange { first, last: last.value });
        return TomlField::Invalid;
    }
    TomlField::Valid(AtOffset { value: IntegerRange { first, last: last.value, step }, offset })
}

impl Program {
    fn layout(&self, runs: u64) -> Result<RunLayout, ProgramFault> {
        let is_chain = self.outputs == OutputUse::Chained;
        let batch = if is_chain { Some(1) } else { self.batch };
        let layout = RunLayout::new(runs, batch, self.outputs == OutputUse::Folded)
            .ok_or(ProgramFault::TooManyTasks)?;
        let layout = RunLayout { is_chain, ..layout };
        let output_kib = self.output_kib;
        if layout.batch.saturating_mul(output_kib) > PROGRAM_TASK_OUTPUT_KIB_MAX {
            return Err(ProgramFault::TaskTooLong { batch: layout.batch, output_kib });
        }
        Ok(layout)
    }

    fn bounds(&self, version: Version) -> Bounds {
        let default = history::instructions_default(version);
        Bounds {
            instructions: self.instructions.unwrap_or(default),
            memory_mib: self.memory_mib,
            output_kib: self.output_kib,
        }
    }

    /// Treats a `.wat` file as text and any other file as binary.
    fn attachment(path: &str) -> Attachment<'_> {
        let is_text =
            path.rsplit_once('.').is_some_and(|(_, extension)| extension.eq_ignore_ascii_case("wat"));
        if is_text { Attachment::Text(path) } else { Attachment::Bytes(path) }
    }

    fn audits(&self) -> AuditMethod {
        if self.check.is_some() { AuditMethod::SampledItems } else { AuditMethod::Nothing }
    }
}

impl WorkKind for Program {
    fn name(&self) -> &'static str {
        Self::KEYS.table
    }

    fn methods(&self) -> TaskMethods {
        TaskMethods::of(&[Formula::Direct], &[Engine::Cpu], self.audits())
    }

    fn value_form(&self) -> ValueForm {
        ValueForm::Output
    }

    fn attachments(&self) -> Vec<Attachment<'_>> {
        let mut files = vec![Self::attachment(&self.file)];
        files.extend(self.check.as_deref().map(Self::attachment));
        files.extend(self.data.iter().map(|path| Attachment::Data(path)));
        match &self.inputs {
            Inputs::None | Inputs::Numbers(_) => {}
            Inputs::Lines(path) => files.push(Attachment::Text(path)),
            Inputs::Directory(path) => files.push(Attachment::Directory(path)),
        }
        files
    }

    fn normalize(&self, files: Vec<AttachmentData>) -> Result<NormalizedInput, JobFileErrors> {
        packing::pack(self, files).map_err(|(fault, path)| error_in(fault, path))
    }

    fn may_read_pieces(&self) -> bool {
        !self.data.is_empty() || matches!(self.inputs, Inputs::Lines(_) | Inputs::Directory(_))
    }

    fn answer_version(&self) -> Version {
        if self.outputs == OutputUse::Concatenated { Version::Second } else { Version::Third }
    }

    fn write(&self, table: &mut TableWriter) {
        table.text("file", &self.file);
        if let Some(check) = &self.check {
            table.text("check", check);
        }
        table.list("arguments", &self.arguments);
        match &self.inputs {
            Inputs::None => {}
            Inputs::Numbers(IntegerRange { first, last, step }) => {
                table.plain("first", first);
                table.plain("last", last);
                table.plain("step", step);
            }
            Inputs::Lines(path) => table.text("lines", path),
            Inputs::Directory(path) => table.text("folder", path),
        }
        if let Some(batch) = self.batch {
            table.plain("batch", batch);
        }
        table.plain("fold", self.outputs == OutputUse::Folded);
        if self.outputs == OutputUse::Chained {
            table.plain("chain", true);
        }
        if !self.data.is_empty() {
            table.list("data", &self.data);
        }
        if let Some(instructions) = self.instructions {
            table.plain("instructions", instructions);
        }
        table.plain("memory_mib", self.memory_mib);
        table.plain("output_kib", self.output_kib);
    }

    fn plan(&self, file: Option<Arc<str>>, version: Version) -> Result<Arc<dyn TaskList>, JobFileErrors> {
        Ok(Arc::new(ProgramTasks::new(self, file, version).map_err(|fault| error_in(fault, &self.file))?))
    }
}

fn error_in(fault: ProgramFault, path: &str) -> JobFileErrors {
    let mut faults = JobFaults::default();
    faults.push(0, fault);
    faults.into_errors("", Some(path))
}
