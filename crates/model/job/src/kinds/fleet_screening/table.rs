//! Reads and writes the table `[screening]`.

use std::{sync::Arc, time::Duration};

use wire::limits::SCREENING_MS_MAX;

use super::plan::ScreeningTasks;
use crate::{
    answers::Version,
    capability::Capability,
    file::{JobFaults, JobFileErrors, JobFileFault, JobKeys, Section, TableFault, TableWriter},
    kinds::{
        Attachment, AttachmentData, NormalizedInput,
        traits::{Table, TaskList, WorkKind},
    },
    policy::{Electorate, Policy, TaskMethods},
    screening::{
        ListedWorker, SCREENING, SCREENING_MS_DEFAULT, SCREENING_WAIT_MS_DEFAULT, ScreeningPeriod, Workload,
        roster::{self, RosterFault},
    },
    value::ValueForm,
};

/// The screening of the workers that an attached file lists.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FleetScreening {
    pub seed: u32,
    pub period: ScreeningPeriod,
    /// The path of the list of workers, relative to the job file.
    pub workers: String,
}

/// A screening as it is submitted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScreeningTexts {
    pub job_file: String,
    /// The attached list of workers.
    pub workers: String,
}

impl ScreeningTexts {
    /// The name under which the job file refers to the list of workers.
    pub const WORKERS_FILE: &str = "workers.txt";

    /// Writes the job with this name, which must be a valid name of a job. Task i goes to the i-th of the workers
    /// that are ready.
    #[must_use]
    pub fn new(name: &str, seed: u32, period: ScreeningPeriod, workers: &[ListedWorker]) -> Self {
        let screening = FleetScreening { seed, period, workers: Self::WORKERS_FILE.to_owned() };
        let mut table = TableWriter::default();
        table.text("name", name);
        table.text("kind", screening.name());
        table.heading("[screening]");
        screening.write(&mut table);
        table.heading("[policy]");
        table.plain("tolerate", 0);
        Self { job_file: table.into_text(), workers: roster::write(workers) }
    }

    /// Makes the units compute the tasks of a user's job in place of the built-in tests.
    #[must_use]
    pub fn with_workload(mut self, workload: &Workload) -> Self {
        self.workers.insert_str(0, &roster::write_workload(workload));
        self
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("each worker signs its own report of a screening; write only `tolerate = 0` in [policy]")]
struct NotOneBallot;

impl TableFault for NotOneBallot {}

impl TableFault for RosterFault {}

impl Table for FleetScreening {
    const KEYS: JobKeys = JobKeys { table: "screening", known: &["for", "wait", "idle", "seed", "workers"] };
    const EXAMPLE: &'static str = "a table [screening], or use `coordinator screen`, which writes it";
    const METHODS: TaskMethods = TaskMethods { formulas: 1, engines: 1, audited: 0 };
    const CAPABILITIES: &'static [&'static Capability] = &[&SCREENING];

    fn read(section: &Section<'_>, _text: &str, faults: &mut JobFaults) -> Option<Self> {
        let duration_ms = section.duration_ms("for", 0..=SCREENING_MS_MAX, "`for = \"10m\"`", faults);
        let wait_ms = section.duration_ms("wait", 1..=SCREENING_MS_MAX, "`wait = \"30s\"`", faults);
        let is_idle = section.boolean("idle", "`idle = true`", faults);
        let seed = section.required("seed", "`seed = 1`", faults, |section, key, example, faults| {
            section.number(key, 0..=u32::MAX, example, faults)
        });
        let workers =
            section.required("workers", "`workers = \"workers.txt\"`", faults, Section::relative_path);
        let period = ScreeningPeriod {
            duration_ms: duration_ms.or(SCREENING_MS_DEFAULT)?,
            wait_ms: wait_ms.or(SCREENING_WAIT_MS_DEFAULT)?,
            is_idle: is_idle.or(false)?,
        };
        Some(Self { seed: seed?.value, period, workers: workers?.value })
    }

    fn policy_fault(policy: &Policy) -> Option<JobFileFault> {
        let is_one_ballot = policy.replicas == 1 && policy.electorate == Electorate::Sample;
        (!is_one_ballot).then(|| NotOneBallot.into())
    }
}

impl FleetScreening {
    fn tasks(&self, file: Option<&str>, answers: Version) -> Result<ScreeningTasks, RosterFault> {
        ScreeningTasks::new(
            self.seed,
            self.period,
            roster::parse(file.ok_or(RosterFault::NotGiven)?)?,
            answers,
        )
    }
}

impl WorkKind for FleetScreening {
    fn name(&self) -> &'static str {
        Self::KEYS.table
    }

    fn methods(&self) -> TaskMethods {
        Self::METHODS
    }

    fn value_form(&self) -> ValueForm {
        ValueForm::Assessment
    }

    fn write(&self, table: &mut TableWriter) {
        let duration = |ms| humantime::format_duration(Duration::from_millis(ms)).to_string();
        table.text("for", &duration(self.period.duration_ms));
        table.text("wait", &duration(self.period.wait_ms));
        table.plain("idle", self.period.is_idle);
        table.plain("seed", self.seed);
        table.text("workers", &self.workers);
    }

    fn may_read_pieces(&self) -> bool {
        true
    }

    fn attachments(&self) -> Vec<Attachment<'_>> {
        vec![Attachment::Text(&self.workers)]
    }

    fn normalize(&self, files: Vec<AttachmentData>) -> Result<NormalizedInput, JobFileErrors> {
        let file = files.into_iter().next().and_then(AttachmentData::into_text).map(Arc::from);
        Ok(NormalizedInput { file, ..NormalizedInput::default() })
    }

    fn answer_version(&self) -> Version {
        Version::Sixth
    }

    fn earlier_version(&self, known: Version) -> Option<Version> {
        (!known.fails_divided_machines()).then_some(Version::First)
    }

    fn plan(&self, file: Option<Arc<str>>, answers: Version) -> Result<Arc<dyn TaskList>, JobFileErrors> {
        let tasks = self.tasks(file.as_deref(), answers).map_err(|fault| {
            let mut faults = JobFaults::default();
            faults.push(0, fault);
            faults.into_errors("", Some(&self.workers))
        })?;
        Ok(Arc::new(tasks))
    }
}
