//! Caches ballots that the coordinator never recorded, for reuse after it restarts.
//!
//! A coordinator that crashed leases its open tasks again. If the worker's ballot for such a task was lost in
//! the crash, the worker signs the cached result for the new lease instead of recomputing it.

use std::collections::{BTreeMap, VecDeque};

use wire::{ballot::Ballot, bundle::Said, domain::Engine, formula::Formula, message::Lease, names::JobId};

/// The maximum number of cached ballots. The oldest are evicted first.
const ANSWERS_MAX: usize = 4096;

/// Identifies a computation: job, task index, engine and formula.
pub(crate) type Question = (JobId, u64, Engine, Formula);

pub(crate) fn question(lease: &Lease) -> Question {
    (lease.replica.job, lease.replica.index, lease.engine, lease.formula)
}

pub(crate) fn answered(ballot: &Ballot) -> Question {
    (ballot.replica.job, ballot.replica.index, ballot.domain.engine, ballot.domain.formula)
}

#[derive(Debug, Default)]
pub(crate) struct Answers {
    by_question: BTreeMap<Question, Said<Ballot>>,
    order: VecDeque<Question>,
}

impl Answers {
    /// Caches a ballot that was cast for a replica that the coordinator does not know.
    pub(crate) fn keep(&mut self, said: Said<Ballot>) {
        let question = answered(&said.ballot);
        if self.by_question.insert(question, said).is_none() {
            self.order.push_back(question);
        }
        if self.order.len() > ANSWERS_MAX
            && let Some(oldest) = self.order.pop_front()
        {
            self.by_question.remove(&oldest);
        }
    }

    /// Removes and returns the cached ballot for the lease's computation, readdressed to the new replica.
    /// Each entry is used only once, because a coordinator leases a task again only after losing its ballot.
    pub(crate) fn take(&mut self, lease: &Lease) -> Option<Said<Ballot>> {
        let question = question(lease);
        if self.by_question.get(&question)?.ballot.replica.task != lease.replica.task {
            return None;
        }
        let mut said = self.by_question.remove(&question)?;
        self.order.retain(|other| *other != question);
        said.ballot.replica = lease.replica;
        Some(said)
    }

    pub(crate) fn retain(&mut self, stands: impl Fn(&Said<Ballot>) -> bool) {
        self.by_question.retain(|_, said| stands(said));
        let by_question = &self.by_question;
        self.order.retain(|question| by_question.contains_key(question));
    }
}

#[cfg(test)]
mod tests {
    use wire::{
        ballot::ReplicaId,
        digest::{Digest, Domain},
        domain::FailureDomain,
        identity::SecretKey,
        names::TaskId,
    };

    use super::*;

    fn replica(index: u64, number: u32) -> ReplicaId {
        ReplicaId { job: JobId([1; 16]), index, task: TaskId::of_bytes(&index.to_le_bytes()), number }
    }

    fn cast(index: u64) -> Said<Ballot> {
        let key = SecretKey::from_seed(&[3; 32]);
        let domain = FailureDomain {
            operator: "alice".into(),
            engine: Engine::Cpu,
            formula: Formula::Direct,
            device: "a processor".into(),
            build: "1".into(),
        };
        let digest = Digest::of(Domain::Outcome, &index.to_le_bytes());
        let ballot = Ballot {
            replica: replica(index, 0),
            worker: key.node_id(),
            digest,
            domain,
            audit: None,
            trace: None,
        };
        Said { ballot, outcome: Some(vec![7]), compute_us: 5 }
    }

    fn lease(index: u64, number: u32, engine: Engine) -> Lease {
        let replica = replica(index, number);
        Lease {
            question: false,
            replica,
            engine,
            formula: Formula::Direct,
            lease_ms: 1000,
            quorum: 2,
            audit: None,
            witness: false,
            task: None,
        }
    }

    #[test]
    fn an_answer_is_given_again_for_the_same_task_computed_in_the_same_way() {
        let mut answers = Answers::default();
        answers.keep(cast(4));
        assert!(answers.take(&lease(5, 1, Engine::Cpu)).is_none());
        assert!(answers.take(&lease(4, 1, Engine::Gpu)).is_none());
        let answer = answers.take(&lease(4, 1, Engine::Cpu)).expect("the ballot is cached");
        assert_eq!(answer.ballot.replica, replica(4, 1));
        assert_eq!((answer.outcome, answer.compute_us), (Some(vec![7]), 5));
        assert!(answers.take(&lease(4, 2, Engine::Cpu)).is_none());
    }

    #[test]
    fn a_bounded_number_of_answers_is_kept_and_the_oldest_go_first() {
        let mut answers = Answers::default();
        for index in 0..=ANSWERS_MAX as u64 {
            answers.keep(cast(index));
        }
        assert!(answers.take(&lease(0, 1, Engine::Cpu)).is_none());
        assert!(answers.take(&lease(1, 1, Engine::Cpu)).is_some());
        answers.retain(|_| false);
        assert!(answers.take(&lease(2, 1, Engine::Cpu)).is_none());
    }
}
