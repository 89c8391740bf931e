//! Converts a finished tally to its ledger record, and restores a tally from that record.

use std::collections::{BTreeMap, BTreeSet};

use job::policy::Policy;
use record::{ledger::Decided, rule::AcceptanceRule, verdict::Verdict};
use wire::{
    ballot::{AuthenticBallot, CountedBallot, ReplicaId},
    identity::NodeId,
};

use super::{CastBallot, Correction, Decision, Tally, TallyRules, TallyState, trials::AuditState};
use crate::input::{TaskKey, TaskTerms};

impl Tally {
    pub(crate) fn to_record(
        &self,
        TaskKey { job, index }: TaskKey,
        policy: &Policy,
        verdict: Verdict,
    ) -> Decided {
        let counted = |cast: &CastBallot| cast.ballot.counted(cast.compute_us);
        Decided {
            job,
            index,
            task: self.terms.id,
            verdict,
            quorum: self.rules.acceptance.quorum,
            opened_ms: self.opened_ms,
            disputed: self.disputed,
            ballots: self.ballots.values().map(counted).collect(),
            equivocations: self.equivocations.values().cloned().collect(),
            audits: self.audits().iter().filter(|cast| !cast.late).map(counted).collect(),
            ways: policy.depends_on_methods().then(|| self.terms.methods().into()),
        }
    }

    /// Every worker that has voted, including equivocators, with its replica.
    pub(crate) fn voters(&self) -> impl Iterator<Item = (NodeId, ReplicaId)> {
        let all = self.ballots.values().chain(self.audits()).map(|cast| cast.ballot.ballot());
        let counted = all.map(|ballot| (ballot.worker, ballot.replica));
        let equivocators = self.equivocations.iter().filter(|(worker, _)| !self.ballots.contains_key(worker));
        counted.chain(equivocators.map(|(worker, [first, _])| (*worker, first.ballot.replica)))
    }

    /// Restores a finished tally from its record, its late ballots and its uncorrected dissenters.
    pub(crate) fn restored(
        terms: TaskTerms,
        rules: TallyRules,
        record: &Decided,
        decided_ms: u64,
        late: Vec<CountedBallot>,
        uncorrected: &[NodeId],
    ) -> Self {
        // The signatures were checked before the record was written, and the ledger's hashes protect it.
        let authentic = |counted: &CountedBallot| {
            let ballot = AuthenticBallot::assume_authentic(counted.ballot.clone());
            let cast = CastBallot {
                ballot,
                compute_us: counted.compute_us,
                late: false,
                outcome_held: false,
                unit: None,
            };
            (counted.ballot.ballot.worker, cast)
        };
        let ballots: BTreeMap<NodeId, CastBallot> = record.ballots.iter().map(authentic).collect();
        let audits = record.audits.iter().map(|counted| authentic(counted).1).collect();
        let trials = rules.acceptance.audit.map(|rule| Box::new(AuditState::restored(rule, audits)));
        let equivocations = record.equivocations.iter().map(|pair| (pair[0].ballot.worker, pair.clone()));
        let state = match &record.verdict {
            Verdict::Accepted(accepted) => TallyState::Decided(Decision {
                accepted: *accepted,
                decided_ms,
                held: false,
                corrections: uncorrected.iter().map(|worker| (*worker, Correction::Undelivered)).collect(),
                asked: BTreeSet::new(),
                fetching: Vec::new(),
                lost_from_ms: None,
                rerun: false,
            }),
            ended @ (Verdict::Undecided | Verdict::Failed(_)) => TallyState::Exhausted(ended.clone()),
        };
        let rules =
            TallyRules { acceptance: AcceptanceRule { quorum: record.quorum, ..rules.acceptance }, ..rules };
        let mut tally = Self {
            trials,
            seats: u32::try_from(ballots.len()).unwrap_or(u32::MAX),
            ballots,
            equivocations: equivocations.collect(),
            disputed: record.disputed,
            state,
            ..Self::new(terms, rules, record.opened_ms)
        };
        for CountedBallot { ballot, compute_us } in late {
            tally.cast(AuthenticBallot::assume_authentic(ballot), false, compute_us);
        }
        tally
    }
}
