//! Gives each ready worker of a screening its task, and derives the findings from the outcomes.

use std::{io, sync::Arc};

use wire::{conclusion::Conclusion, digest::Digest, identity::NodeId, thousands::counted};

use crate::{
    answers::Version,
    file::JobFileErrors,
    kinds::{
        Outcome, Task,
        traits::{Assembler, Assessment, TaskList},
    },
    screening::{
        ListedWorker, MachineReport, ScreenedWorker, ScreeningFindings, ScreeningPeriod, ScreeningTask,
        WorkerPresence, Workload,
        judgement::{self, MachineEvidence},
        roster::{RosterFault, ScreeningRoster},
    },
    value::{AnswerClass, AnswerCounts, ValueWriter},
};

/// The tasks of a screening.
#[derive(Debug, Clone)]
pub struct ScreeningTasks {
    seed: u32,
    period: ScreeningPeriod,
    workers: Vec<ListedWorker>,
    workload: Option<Workload>,
    /// For each task, the index of its worker.
    addressees: Vec<usize>,
    answers: Version,
}

impl ScreeningTasks {
    pub(super) fn new(
        seed: u32,
        period: ScreeningPeriod,
        roster: ScreeningRoster,
        answers: Version,
    ) -> Result<Self, RosterFault> {
        let ScreeningRoster { workload, workers } = roster;
        let is_ready = |index: &usize| workers[*index].presence == WorkerPresence::Ready;
        let addressees: Vec<usize> = (0..workers.len()).filter(is_ready).collect();
        if addressees.is_empty() {
            return Err(RosterFault::NobodyReady);
        }
        Ok(Self { seed, period, workers, workload, addressees, answers })
    }

    /// All listed workers, also those without a task.
    #[must_use]
    pub fn workers(&self) -> &[ListedWorker] {
        &self.workers
    }

    /// Derives the findings from the accepted outcome of each task, in order. Tasks past the end have none.
    fn findings(&self, outcomes: Vec<Option<Outcome>>) -> ScreeningFindings {
        let mut outcomes = outcomes.into_iter();
        let machines = self.workers.iter().map(|worker| MachineEvidence {
            worker: Some(ScreenedWorker { key: worker.key, name: worker.name.clone() }),
            listed: &worker.units,
            topology: &worker.topology,
            report: match worker.presence {
                WorkerPresence::Ready => report_in(outcomes.next().flatten()),
                WorkerPresence::Disconnected => Err("the worker was disconnected"),
                WorkerPresence::TooOld => {
                    Err("the worker names no units: it is too old to screen, or cannot pin threads")
                }
            },
        });
        judgement::judge(self.seed, self.workload.as_ref(), machines.collect(), self.answers)
    }

    fn listed(&self, index: u64) -> Option<&ListedWorker> {
        Some(&self.workers[*self.addressees.get(usize::try_from(index).ok()?)?])
    }
}

fn report_in(outcome: Option<Outcome>) -> Result<MachineReport, &'static str> {
    match outcome {
        Some(Outcome::Screened(report)) => Ok(report),
        Some(_) => Err("the worker sent something else than a report"),
        None => {
            Err("the worker sent no readable report in time: it hung, is gone or failed, as report.json says")
        }
    }
}

impl TaskList for ScreeningTasks {
    fn count(&self) -> u64 {
        self.addressees.len() as u64
    }

    fn task(&self, index: u64) -> Option<Task> {
        let worker = self.listed(index)?.key;
        Some(
            ScreeningTask { worker, seed: self.seed, period: self.period, workload: self.workload.clone() }
                .into(),
        )
    }

    fn with_version(&self, answers: Version) -> Option<Result<Arc<dyn TaskList>, JobFileErrors>> {
        Some(Ok(Arc::new(Self { answers, ..self.clone() })))
    }

    fn addressee(&self, index: u64) -> Option<NodeId> {
        Some(self.listed(index)?.key)
    }

    fn screening_period(&self) -> Option<ScreeningPeriod> {
        Some(self.period)
    }

    fn screening_findings(&self, outcomes: Vec<Option<Outcome>>) -> Option<ScreeningFindings> {
        Some(self.findings(outcomes))
    }

    fn pieces(&self) -> &[Digest] {
        self.workload.as_ref().map_or(&[], |workload| &workload.pieces)
    }

    fn summary(&self, index: u64) -> Option<String> {
        Some(format!("the screening of {}", self.listed(index)?.name))
    }

    fn description(&self) -> Option<String> {
        Some(format!("the screening of {}", counted(self.workers.len() as u64, "worker")))
    }

    fn difference(&self, index: u64, _accepted: &Outcome, other: &Outcome) -> Option<String> {
        self.summary(index).filter(|_| matches!(other, Outcome::Screened(_)))
    }

    fn assembler(&self) -> Box<dyn Assembler + Send + '_> {
        Box::new(FindingsAssembler { tasks: self, outcomes: Vec::new(), findings: None })
    }
}

/// Collects the reports, and writes the findings after the last one.
#[derive(Debug)]
struct FindingsAssembler<'t> {
    tasks: &'t ScreeningTasks,
    outcomes: Vec<Option<Outcome>>,
    findings: Option<ScreeningFindings>,
}

impl Assembler for FindingsAssembler<'_> {
    fn push(&mut self, outcome: Option<&Outcome>, value: &mut ValueWriter<'_>) -> io::Result<()> {
        self.outcomes.push(outcome.cloned());
        if (self.outcomes.len() as u64) < self.tasks.count() {
            return Ok(());
        }
        let findings = self.findings.insert(self.tasks.findings(std::mem::take(&mut self.outcomes)));
        let class = match findings.is_right() {
            Some(true) => AnswerClass::True,
            Some(false) => AnswerClass::False,
            None => AnswerClass::Undecided,
        };
        value.bytes(class, findings.to_string().as_bytes())
    }

    fn conclusion(&self, _counts: &AnswerCounts) -> Conclusion {
        match &self.findings {
            Some(findings) => findings.conclusion(),
            None => self.tasks.findings(self.outcomes.clone()).conclusion(),
        }
    }

    fn explains_failed_tasks(&self) -> bool {
        true
    }

    fn assessment(&self) -> Option<Box<dyn Assessment>> {
        Some(Box::new(self.findings.clone()?))
    }
}
