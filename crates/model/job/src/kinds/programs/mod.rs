//! Implements the job kind `program`, which runs a WebAssembly program supplied by the job. The same input
//! gives the same output on every CPU, so the output of any program can be voted on like digits.

mod conclusion;
mod description;
mod fault;
mod files;
mod history;
mod layout;
mod long_files;
mod module_traits;
mod packing;
mod placeholders;
mod plan;
mod protocol;
mod python;
mod run;
mod setup;
mod table;
mod task;
mod task_setup;
mod tree;

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use wire::{domain::Engine, formula::Formula, limits::PROGRAM_TASK_OUTPUT_KIB_MAX};

pub use files::{Code, InvalidProgramFiles, ProgramFiles};
pub use layout::{ProgramStep, RunLayout};
pub use long_files::{LongFiles, NamedPieces, PythonFiles};
pub use module_traits::{ConstructorOrder, ModuleTraits};
pub use placeholders::InvalidArguments;
pub use plan::ProgramTasks;
pub use protocol::{
    CAPABILITY, CodeCacheSettings, DataFile, FileExtent, ProgramImage, RULES_WITH_STATES, RunInput,
    RunReport, RunTraces, SANDBOX_RULES, SandboxAction, SandboxRequest, SandboxResponse,
};
pub use python::{INTERPRETER_FILE, LIBRARY_FILE, is_script};
pub use run::{OutputFile, Run, RunAbort, Trap};
pub use setup::RunSetup;
pub use task::ProgramTask;
pub use task_setup::{PythonFunction, TaskSetup};
pub use tree::{InvalidTree, TreeFile, TreeIndex};

use crate::{
    answers::Version,
    capability::Capability,
    file::{JobFaults, JobFileErrors, JobKeys, Section, TableWriter, job_for_file},
    kinds::{
        Attachment, AttachmentData, BareFileJob, NormalizedInput,
        traits::{Table, TaskList, WorkKind},
    },
    policy::{AuditMethod, TaskMethods},
    value::ValueForm,
};
use fault::ProgramFault;

/// The default of `memory_mib` in a job with a script. An object of Python takes many times the bytes of its value.
const PYTHON_MEMORY_MIB_DEFAULT: u32 = 512;

/// A program with its inputs and resource limits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Program {
    /// The path of the program.
    pub file: String,
    /// The path of a program that checks the outputs.
    pub check: Option<String>,
    /// The arguments passed to every run.
    pub arguments: Vec<String>,
    /// Whether the arguments may have placeholders.
    pub has_placeholders: bool,
    pub inputs: Inputs,
    /// 1 unless the inputs are lines.
    pub lines_per_run: u64,
    /// The number of runs per task.
    pub batch: Option<u32>,
    pub outputs: OutputUse,
    /// The paths of the read-only files and folders that all runs share.
    pub data: Vec<String>,
    pub sandbox: Box<SandboxKeys>,
    /// The paths of the wheels, folders and modules that a script can import.
    pub packages: Vec<String>,
    pub function: Option<PythonFunction>,
    /// `None` for the default, which depends on the version of the submission.
    pub instructions: Option<u64>,
    /// `None` for the default, which is higher for a script.
    pub memory_mib: Option<u32>,
    pub output_kib: u32,
}

/// The keys from which a [`RunSetup`] is made. `None` stands for its default.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SandboxKeys {
    pub environment: Vec<String>,
    pub outputs: Vec<String>,
    pub exit_codes: Option<Vec<u32>>,
    pub scratch_mib: Option<u32>,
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
    /// Each run reads [`Program::lines_per_run`] lines of this file.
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

impl Table for Program {
    const KEYS: JobKeys = table::KEYS;
    const EXAMPLE: &'static str = "a table [program] with `file`";
    const METHODS: TaskMethods = TaskMethods { formulas: 1, engines: 1, audited: 1 };
    const CAPABILITIES: &'static [&'static Capability] = &[&CAPABILITY];

    fn read(section: &Section<'_>, _text: &str, faults: &mut JobFaults) -> Option<Self> {
        table::read(section, faults)
    }

    fn job_for_bare_file(text: &str, file_name: Option<&str>) -> Option<BareFileJob> {
        let file_name = match file_name.filter(|name| name.contains('.')) {
            Some(name) => is_script(name).then_some(name)?,
            None => python::looks_like_script(text).then_some("script.py")?,
        };
        Some(BareFileJob {
            text: job_for_file(Self::KEYS.table, file_name),
            file_name: file_name.to_owned(),
            content: "a Python script",
        })
    }
}

impl Program {
    /// Splits the contents of `lines` or `folder` into the inputs of the runs.
    #[must_use]
    pub fn inputs_of(&self, contents: AttachmentData) -> Vec<Vec<u8>> {
        match contents {
            AttachmentData::Text(text) => {
                let mut inputs = Vec::<Vec<u8>>::new();
                for (number, line) in (0_u64..).zip(text.lines().filter(|line| !line.trim().is_empty())) {
                    match inputs.last_mut() {
                        Some(input) if !number.is_multiple_of(self.lines_per_run) => {
                            input.extend_from_slice(line.as_bytes());
                            input.push(b'\n');
                        }
                        _ => inputs.push(format!("{line}\n").into_bytes()),
                    }
                }
                inputs
            }
            AttachmentData::Directory(files) => files.into_iter().map(|file| file.bytes).collect(),
            _ => Vec::new(),
        }
    }

    /// Returns whether the program or the check program is a Python script.
    fn has_script(&self) -> bool {
        is_script(&self.file) || self.check.as_deref().is_some_and(is_script)
    }

    /// Returns the setup of the tasks under this version of the rules.
    fn setup(&self, rules: u32) -> TaskSetup {
        let defaults = RunSetup::of_rules(rules);
        let SandboxKeys { environment, outputs, exit_codes, scratch_mib } = SandboxKeys::clone(&self.sandbox);
        let script = |path: &str| is_script(path).then(|| tree::last_part(path).to_owned());
        TaskSetup {
            sandbox: RunSetup {
                rules,
                environment,
                outputs,
                exit_codes: exit_codes.unwrap_or(defaults.exit_codes),
                scratch_mib: scratch_mib.unwrap_or(defaults.scratch_mib),
            },
            has_placeholders: self.has_placeholders,
            script: script(&self.file),
            check_script: self.check.as_deref().and_then(script),
            function: self.function.clone(),
        }
    }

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

    fn bounds(&self, version: Version, long: &LongFiles) -> Bounds {
        let memory_mib =
            if long.python.is_some() { PYTHON_MEMORY_MIB_DEFAULT } else { Bounds::default().memory_mib };
        Bounds {
            instructions: self.instructions.unwrap_or(history::instructions_default(version)),
            memory_mib: self.memory_mib.unwrap_or(memory_mib),
            output_kib: self.output_kib,
        }
    }

    /// Treats a `.py` file as a script, a `.wat` file as text and any other file as binary.
    fn attachment(path: &str) -> Attachment<'_> {
        if is_script(path) {
            return Attachment::Script(path);
        }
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
        files.extend(self.packages.iter().map(|path| Attachment::Package(path)));
        if self.has_script() {
            files.extend([INTERPRETER_FILE, LIBRARY_FILE].map(Attachment::Runtime));
        }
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
        self.has_script()
            || !self.data.is_empty()
            || matches!(self.inputs, Inputs::Lines(_) | Inputs::Directory(_))
    }

    fn needs_sandbox(&self) -> bool {
        true
    }

    fn answer_version(&self) -> Version {
        Version::Sixth
    }

    fn earlier_version(&self, known: Version) -> Option<Version> {
        (known < self.answer_version()).then(|| history::earlier_version(self, known))
    }

    fn write(&self, table: &mut TableWriter) {
        table::write(self, table);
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
