//! Defines the entries about objections. A worker objects to a task if its fast pass and the reference evaluator differ
//! there. Other workers then refute the objection, or the job ends without an answer.

use job::plan::Plan;
use serde::{Deserialize, Serialize};
use wire::{ballot::CountedBallot, identity::NodeId, ids::JobId, thousands::counted};

/// A worker's report of a difference. Its job has no result while it is open.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Objection {
    /// The worker's ballot on `finding`.
    pub counted: CountedBallot,
    /// An encoded [`Finding`](job::comparison::Finding).
    #[serde(with = "serde_bytes")]
    pub finding: Vec<u8>,
    /// The number of workers that confirm or refute it.
    pub quorum: u32,
}

/// The end of a job whose objection was confirmed, or could not be settled. None of the job's verdicts counts any more.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Voided {
    pub job: JobId,
    /// The task in which the difference was found.
    pub index: u64,
    /// The number of the job's tasks.
    pub tasks: u64,
    /// Names the point and both values.
    pub difference: String,
    /// The quorum that has found this difference. Empty if the objection was not settled.
    pub confirmed_by: Vec<NodeId>,
}

impl Voided {
    /// Says why the job with this plan has no answer.
    #[must_use]
    pub fn reason(&self, plan: &Plan) -> String {
        let index = self.index;
        let task = if index < plan.tasks() { plan.summary(index) } else { format!("task {index}") };
        // The text may come from a certificate.
        let difference = self.difference.replace(char::is_control, " ");
        match self.confirmed_by.len() as u64 {
            0 => format!(
                "a worker reported that {difference} ({task}), and too few others have compared there; submit the \
                 job again, with more workers"
            ),
            workers => format!(
                "this is a defect of Quorate, and no worker is at fault: {} found that {difference} ({task}); please \
                 report it",
                counted(workers, "worker")
            ),
        }
    }
}
