//! What a job is: its text, the expression file that it names, and the plan that follows from them. It is in memory while the job
//! is open. Then the ledger alone has it, and whoever asks for the result reads it from there.

use std::sync::Arc;

use job::{Priority, is_question, plan::Plan};
use record::ledger::{Record, Submitted};
use vote::{Submitter, TaskTerms, Tasks};
use wire::names::JobId;

use crate::ledger::{LedgerError, Reader};

/// What a job is.
#[derive(Debug, Clone)]
pub struct Work {
    pub submitted: Submitted,
    /// The text of the file that the job names.
    pub file: Option<Arc<str>>,
    pub plan: Arc<Plan>,
    pub(super) priority: Priority,
}

impl Work {
    /// The job as it was planned when it was submitted; none where its expression file is gone, or the text is no job any
    /// more. Blocks on the disk.
    ///
    /// # Errors
    /// When the expression file cannot be read.
    pub(super) fn of(submitted: &Submitted, ledger: &Reader) -> Result<Option<Self>, LedgerError> {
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
        Ok(Some(Self { submitted: submitted.clone(), file, plan: Arc::new(plan), priority: spec.priority }))
    }

    /// Reads a job from the ledger and plans it; none if it is unknown or its file is gone.
    ///
    /// # Errors
    /// When the ledger cannot be read.
    pub fn recalled(job: JobId, ledger: &Reader) -> Result<Option<Self>, LedgerError> {
        match ledger.job_entries(job)?.next().transpose()? {
            Some((_, entry)) => match &entry.record {
                Record::Submitted(submitted) => Self::of(submitted, ledger),
                _ => Ok(None),
            },
            None => Ok(None),
        }
    }
}

/// A job's plan as the machine wants it.
pub(super) struct PlannedTasks {
    plan: Arc<Plan>,
    is_question: bool,
    submitter: Submitter,
    priority: Priority,
}

impl PlannedTasks {
    pub(super) fn new(work: &Work, submitter: Submitter) -> Self {
        Self {
            plan: Arc::clone(&work.plan),
            is_question: is_question(&work.submitted.text),
            submitter,
            priority: work.priority,
        }
    }
}

impl Tasks for PlannedTasks {
    fn count(&self) -> u64 {
        self.plan.tasks()
    }

    fn terms(&self, index: u64) -> TaskTerms {
        // The machine asks only for numbers below the count.
        self.plan.task(index).as_ref().map_or_else(TaskTerms::impossible, TaskTerms::of)
    }

    fn after(&self, index: u64) -> u64 {
        self.plan.after(index)
    }

    fn is_question(&self) -> bool {
        self.is_question
    }

    fn submitter(&self) -> Submitter {
        self.submitter
    }

    fn priority(&self) -> Priority {
        self.priority
    }
}
