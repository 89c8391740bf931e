//! Makes the conclusion of a job. Every command, the job list and the verifier of certificates get it here.
//!
//! The job's kind says what the outcomes mean (`Assembler::conclusion`). This module adds what the vote left
//! open. A proven failure stands whatever else is missing, but good news needs the outcome of every task that is
//! not superfluous.

use wire::{
    conclusion::{Conclusion, ConclusionKind},
    status::JobState,
    thousands::{counted, with_commas},
};

/// How the vote on a job's tasks ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VoteEnding {
    pub state: JobState,
    /// The number of accepted tasks.
    pub accepted: u64,
    /// The number of needed tasks that no worker could compute.
    pub failed: u64,
    /// A sentence on the workers whose answers were not compared.
    pub unchecked: Option<String>,
    /// A sentence on why the job's verdicts are void, if they are.
    pub voided: Option<String>,
}

/// What the outcomes of a job say, before the end of its vote is taken into account.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OutcomeReading {
    pub(super) of_kind: Conclusion,
    /// Whether `of_kind` already speaks of the tasks that no worker could compute.
    pub(super) explains_failed_tasks: bool,
    pub(super) tasks: u64,
    /// The number of tasks whose outcome was read.
    pub(super) outcomes: u64,
    /// The number of tasks that have no outcome and need none.
    pub(super) superfluous: u64,
}

impl OutcomeReading {
    #[must_use]
    pub fn conclude(&self, vote: &VoteEnding) -> Conclusion {
        if let Some(reason) = &vote.voided {
            let sentence = format!("no answer: {reason}");
            let answers = self.of_kind.answers;
            return Conclusion { answers, ..Conclusion::new(ConclusionKind::Undecided, sentence) }.bounded();
        }
        let mut conclusion = self.of_kind.clone();
        if let Some(gap) = self.describe_gap(vote) {
            let has_failure =
                matches!(conclusion.kind, ConclusionKind::DoesNotHold | ConclusionKind::PartlyFailed);
            if has_failure {
                conclusion.remarks.insert(0, gap);
            } else {
                let (kind, word) = match vote.failed {
                    0 => (ConclusionKind::Undecided, "undecided"),
                    failed if failed == self.tasks => (ConclusionKind::PartlyFailed, "failed"),
                    _ => (ConclusionKind::PartlyFailed, "partly failed"),
                };
                conclusion.kind = kind;
                conclusion.lead = None;
                conclusion.presumed = None;
                conclusion.sentence = format!("{word}: {gap}");
                if is_led_by_bound(&conclusion) {
                    conclusion.remarks.insert(0, gap);
                }
            }
        }
        tell_bounds(&mut conclusion, vote.state);
        conclusion.remarks.extend(vote.unchecked.clone());
        conclusion.bounded()
    }

    /// The number of tasks whose outcome was read.
    #[must_use]
    pub fn outcomes(&self) -> u64 {
        self.outcomes
    }

    /// Returns whether the outcome of an accepted task was not at hand.
    #[must_use]
    pub fn lacks_outcomes(&self, vote: &VoteEnding) -> bool {
        self.outcomes < vote.accepted
    }

    /// Says why some tasks have no outcome. Returns `None` if all have one.
    fn describe_gap(&self, vote: &VoteEnding) -> Option<String> {
        let of_tasks = |count: u64| match self.tasks {
            1 => "the task".to_owned(),
            tasks => format!("{} of {}", with_commas(count), counted(tasks, "task")),
        };
        let mut causes = Vec::new();
        if vote.failed > 0 && !self.explains_failed_tasks {
            causes.push(format!("no worker could compute {}", of_tasks(vote.failed)));
        }
        let open = self.tasks.saturating_sub(vote.accepted + vote.failed + self.superfluous);
        if open > 0 {
            let open = of_tasks(open);
            causes.push(match vote.state {
                JobState::Abandoned => format!("the job was stopped without an answer to {open}"),
                JobState::Running => format!("the job was still running, without an answer to {open}"),
                _ => format!("too few workers agreed on {open}"),
            });
        }
        if self.lacks_outcomes(vote) {
            causes.push(format!("the outcome of {} is missing", of_tasks(vote.accepted - self.outcomes)));
        }
        (!causes.is_empty()).then(|| causes.join(", and "))
    }
}

fn is_led_by_bound(conclusion: &Conclusion) -> bool {
    conclusion.kind == ConclusionKind::Undecided && !conclusion.bounds.is_empty()
}

/// Puts the bounds before all remarks. The first replaces the sentence, unless that tells of a failure.
fn tell_bounds(conclusion: &mut Conclusion, state: JobState) {
    let mut sentences = Vec::new();
    for bound in &conclusion.bounds {
        sentences.push(bound.sentence.clone());
        // A running job goes on by itself.
        let continuation = bound.continuation.as_ref().filter(|_| state != JobState::Running);
        sentences.extend(continuation.map(|statement| format!("the rest of that search is `{statement}`")));
    }
    if is_led_by_bound(conclusion) {
        conclusion.sentence = sentences.remove(0);
    }
    conclusion.remarks.splice(..0, sentences);
}

/// Returns the conclusion of a job whose outcomes cannot be read, for the given reason.
#[must_use]
pub fn unknown_conclusion(reason: &str) -> Conclusion {
    Conclusion::new(ConclusionKind::Undecided, format!("unknown: {reason}")).bounded()
}
