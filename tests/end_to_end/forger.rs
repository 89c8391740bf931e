//! Writes certificates as an author can who holds the keys of the coordinator and of all three workers.

use std::{collections::BTreeMap, ops::Range, path::Path};

use arithmetic::control::Control;
use compute::engine::run_on_cpu;
use job::{JobSpec, answers::Version, expressions::ScannedBlock, outcome::Outcome, plan::Plan};
use record::{
    certificate::{BuildError, CertificateBuilder},
    ledger::{Decided, Entry, Record, Submitted},
    verdict::Verdict,
};
use wire::{
    ballot::{Ballot, CountedBallot, ReplicaId},
    digest::Digest,
    domain::{Engine, FailureDomain},
    head::Head,
    identity::SecretKey,
    ids::JobId,
    merkle::{Frontier, leaf_digest},
    status::JobState,
};

const AT_MS: u64 = 1_790_000_000_000;
const NONCE: [u8; 16] = [42; 16];

/// A job, and what its author will sign.
#[derive(Clone)]
pub(crate) struct Forgery {
    text: String,
    spec: JobSpec,
    plan: Plan,
    /// `None` leaves a task undecided.
    pub(crate) outcomes: Vec<Option<Outcome>>,
    /// The accepted tasks whose outcomes the certificate leaves out.
    pub(crate) withheld: Range<u64>,
}

impl Forgery {
    /// Computes the true outcomes of a job.
    pub(crate) fn honest(text: &str, answers: Version) -> Self {
        let spec = JobSpec::parse(text).expect("a good job");
        let plan = Plan::with_version(&spec, None, answers).expect("a good job");
        let compute = |index| {
            let task = plan.task(index).expect("a task");
            Some(run_on_cpu(&task, task.formulas()[0], &Control::default()).expect("an outcome"))
        };
        let outcomes = (0..plan.tasks()).map(compute).collect();
        Self { text: text.to_owned(), spec, plan, outcomes, withheld: 0..0 }
    }

    /// Returns the blocks of a scan task.
    pub(crate) fn blocks(&mut self, index: usize) -> &mut Vec<ScannedBlock> {
        match &mut self.outcomes[index] {
            Some(Outcome::Scan(blocks)) => &mut blocks.0,
            other => panic!("task {index} is no scan: {other:?}"),
        }
    }

    fn job(&self) -> JobId {
        JobId::of_submission(&self.text, None, NONCE)
    }

    fn decided(&self, index: u64, outcome: Option<&Outcome>) -> Decided {
        let task = self.plan.task(index).expect("a task");
        let accepted = outcome.map(|outcome| Outcome::digest_of_bytes(&outcome.to_bytes()));
        let cast = |digest: Digest, number: u8| {
            let key = SecretKey::from_seed(&[number; 32]);
            let domain = FailureDomain {
                operator: format!("operator-{number}").into(),
                engine: Engine::Cpu,
                formula: task.formulas()[0],
                device: "a processor".into(),
                build: "0.1.0".into(),
            };
            let replica = ReplicaId { job: self.job(), index, task: task.id(), number: number.into() };
            let ballot = Ballot { replica, worker: key.node_id(), digest, domain, audit: None, trace: None };
            (key.node_id(), CountedBallot { ballot: ballot.sign(&key).into(), compute_us: 1500 })
        };
        let by_worker: BTreeMap<_, _> = (1..=3).filter_map(|number| Some(cast(accepted?, number))).collect();
        Decided {
            job: self.job(),
            index,
            task: task.id(),
            verdict: accepted.map_or(Verdict::Undecided, Verdict::Accepted),
            quorum: 2,
            opened_ms: AT_MS,
            disputed: false,
            ballots: by_worker.into_values().collect(),
            equivocations: Vec::new(),
            audits: Vec::new(),
            ways: None,
        }
    }

    /// Writes the certificate of a ledger that has only this job.
    pub(crate) fn write(&self, path: &Path) {
        let coordinator = SecretKey::from_seed(&[100; 32]);
        let mut records = vec![Record::Submitted(Submitted {
            is_question: false,
            job: self.job(),
            nonce: NONCE,
            submitter: coordinator.node_id(),
            policy: self.spec.policy.clone(),
            text: self.text.clone(),
            file: None,
            answers: self.plan.answer_version(),
        })];
        for (index, outcome) in (0..).zip(&self.outcomes) {
            records.push(Record::Decided(self.decided(index, outcome.as_ref())));
        }
        let state = if self.outcomes.contains(&None) { JobState::Incomplete } else { JobState::Reconciled };
        records.push(Record::Over { job: self.job(), state });
        let entries: Vec<_> =
            records.into_iter().map(|record| Entry { at_ms: AT_MS, record }.to_bytes()).collect();
        let mut frontier = Frontier::default();
        for entry in &entries {
            frontier.push(leaf_digest(entry), |_, _| ()).expect("far from the bound");
        }
        let head = Head { coordinator: coordinator.node_id(), tree: frontier.root(), at_ms: AT_MS };
        let no_gap =
            |gap: Range<u64>| -> Result<Digest, BuildError> { panic!("no entries are missing: {gap:?}") };
        let mut builder =
            CertificateBuilder::begin(Vec::new(), head.sign(&coordinator), entries.len() as u64, None)
                .expect("memory can be written");
        for (position, entry) in (0..).zip(entries) {
            builder.entry(position, entry, no_gap).expect("a valid entry");
        }
        assert!(builder.end_entries(no_gap).expect("memory can be written"));
        for (index, outcome) in (0..).zip(&self.outcomes).filter(|_| !self.plan.value_is_outcome()) {
            let bytes = outcome.as_ref().filter(|_| !self.withheld.contains(&index)).map(Outcome::to_bytes);
            builder.outcome(bytes.as_deref()).expect("memory can be written");
        }
        std::fs::write(path, builder.finish(&coordinator).expect("memory can be written")).expect("writable");
    }
}
