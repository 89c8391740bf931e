//! Holds a job's definition: its text, its attached file and the plan derived from them. The definition
//! stays in memory while the job is open. Afterwards, a request for the result reloads it from the ledger.

use std::{collections::BTreeMap, sync::Arc};

use job::{
    Priority,
    plan::{Plan, StageReplay},
    screening::ScreeningPeriod,
};
use ledger::{LedgerError, LedgerReader};
use record::ledger::{Record, Submitted};
use vote::{Submitter, TaskTerms, Tasks};
use wire::{digest::Digest, identity::NodeId, ids::JobId};

#[derive(Debug, Clone)]
pub struct JobDefinition {
    pub submitted: Submitted,
    /// The text of the job's attached file.
    pub file: Option<Arc<str>>,
    pub plan: Arc<Plan>,
    /// The plan with its [presumed](Plan::presumed) next stage, if it has one.
    pub(super) presumed: Option<Arc<Plan>>,
    pub(super) priority: Priority,
    /// Whether the job file sets `replicas`.
    pub(super) names_replicas: bool,
}

impl JobDefinition {
    /// Plans a job as it was planned at submission. Returns `None` if its attached file is gone or its text
    /// cannot be planned. Blocks on the disk.
    ///
    /// # Errors
    /// Fails if the attached file cannot be read.
    pub fn of(submitted: &Submitted, ledger: &LedgerReader) -> Result<Option<Self>, LedgerError> {
        let file: Option<Arc<str>> = match &submitted.file {
            None => None,
            Some(digest) => {
                let bytes = ledger.files().get(digest)?;
                let text = bytes.and_then(|bytes| Some(Arc::from(std::str::from_utf8(&bytes).ok()?)));
                let Some(text) = text else { return Ok(None) };
                Some(text)
            }
        };
        let Ok((spec, plan)) = submitted.plan(file.clone()) else { return Ok(None) };
        Ok(Some(Self {
            submitted: submitted.clone(),
            file,
            plan: Arc::new(plan),
            presumed: None,
            priority: spec.priority,
            names_replicas: spec.names_replicas,
        }))
    }

    /// Reads a job from the ledger and plans it, with the stages that it has added. Returns `None` if the job is
    /// unknown, its attached file is gone, or a stage cannot be planned.
    ///
    /// # Errors
    /// Fails if the ledger cannot be read.
    pub fn load(job: JobId, ledger: &LedgerReader) -> Result<Option<Self>, LedgerError> {
        let Some(submitted) = submission_of(job, ledger)? else { return Ok(None) };
        let Some(mut definition) = Self::of(&submitted, ledger)? else { return Ok(None) };
        if definition.plan.may_grow() {
            for found in ledger.job_entries(job)? {
                if let Record::Extended { stage, .. } = found?.1.record
                    && Arc::make_mut(&mut definition.plan).extend(stage).is_err()
                {
                    return Ok(None);
                }
            }
            definition.presumed = definition.plan.presumed().map(Arc::new);
        }
        Ok(Some(definition))
    }

    /// Returns the plan that has every task that may be leased, speculative ones too.
    pub(super) fn leased_plan(&self) -> &Arc<Plan> {
        self.presumed.as_ref().unwrap_or(&self.plan)
    }
}

/// A plan with the stage that was just derived.
#[derive(Debug)]
pub struct GrownPlan {
    pub(super) plan: Arc<Plan>,
    pub(super) presumed: Option<Arc<Plan>>,
    /// Has read the outcomes before that stage.
    pub(super) replay: StageReplay,
}

/// Reads a job's submission from the ledger. Returns `None` if the job is unknown.
pub(crate) fn submission_of(job: JobId, ledger: &LedgerReader) -> Result<Option<Submitted>, LedgerError> {
    Ok(match ledger.job_entries(job)?.next().transpose()?.map(|(_, entry)| entry.record) {
        Some(Record::Submitted(submitted)) => Some(submitted),
        _ => None,
    })
}

/// Adapts a job's plan to the vote's `Tasks` trait.
pub(super) struct PlannedTasks {
    /// Includes the presumed stage.
    plan: Arc<Plan>,
    /// The number of tasks without that stage.
    count: u64,
    /// The accepted digests by task, if later tasks or the findings of a screening may depend on them.
    accepted: BTreeMap<u64, Digest>,
    is_question: bool,
    submitter: Submitter,
    priority: Priority,
    names_replicas: bool,
}

impl PlannedTasks {
    pub(super) fn new(definition: &JobDefinition, submitter: Submitter) -> Self {
        Self {
            plan: Arc::clone(definition.leased_plan()),
            count: definition.plan.tasks(),
            accepted: BTreeMap::new(),
            is_question: definition.submitted.is_question,
            submitter,
            priority: definition.priority,
            names_replicas: definition.names_replicas,
        }
    }

    /// The tasks whose accepted digests were noted.
    pub(super) fn accepted_tasks(&self) -> impl Iterator<Item = u64> {
        self.accepted.keys().copied()
    }

    fn keeps_digests(&self) -> bool {
        self.plan.names_inputs() || self.plan.is_screening()
    }

    /// Notes the digests that earlier leaders accepted, if they are needed. Blocks on the disk.
    pub(super) fn restore_accepted(&mut self, job: JobId, ledger: &LedgerReader) -> Result<(), LedgerError> {
        if !self.keeps_digests() {
            return Ok(());
        }
        for found in ledger.job_entries(job)? {
            if let Record::Decided(decided) = found?.1.record
                && let Some(digest) = decided.verdict.accepted()
            {
                self.note_accepted(decided.index, digest);
            }
        }
        Ok(())
    }
}

impl Tasks for PlannedTasks {
    fn count(&self) -> u64 {
        self.count
    }

    fn presumed_count(&self) -> u64 {
        self.plan.tasks() - self.count
    }

    fn terms(&self, index: u64) -> TaskTerms {
        // The vote asks only for tasks of the plan.
        let task = self.plan.task_after(index, |input| self.accepted(input));
        task.map_or_else(TaskTerms::impossible, |task| {
            TaskTerms::in_version(&task, self.plan.answer_version())
        })
    }

    fn note_accepted(&mut self, index: u64, digest: Digest) {
        if self.keeps_digests() {
            self.accepted.insert(index, digest);
        }
    }

    fn accepted(&self, index: u64) -> Option<Digest> {
        self.accepted.get(&index).copied()
    }

    fn prerequisites(&self, index: u64) -> u64 {
        self.plan.prerequisites(index)
    }

    fn may_grow(&self) -> bool {
        self.plan.may_grow()
    }

    fn may_have_searches(&self) -> bool {
        self.plan.may_have_searches()
    }

    fn has_fallback(&self, index: u64) -> bool {
        self.plan.has_fallback(index)
    }

    fn is_question(&self) -> bool {
        self.is_question
    }

    fn screening_period(&self) -> Option<ScreeningPeriod> {
        self.plan.screening_period()
    }

    fn addressee(&self, index: u64) -> Option<NodeId> {
        self.plan.task(index)?.addressee()
    }

    fn wants_all_replicas(&self, index: u64) -> bool {
        // The first task of a search often ends it at once. A further replica would wait behind tasks that are not needed.
        let begins_search = || self.plan.search_tasks(index).is_some_and(|search| search.start == index);
        self.names_replicas || begins_search()
    }

    fn submitter(&self) -> Submitter {
        self.submitter
    }

    fn priority(&self) -> Priority {
        self.priority
    }
}
