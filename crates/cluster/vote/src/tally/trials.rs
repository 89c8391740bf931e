//! Tracks the audits of one task: which outcome is on trial, which workers audit it, and what their findings
//! decide.
//!
//! Once an outcome could win, one of the workers that computed it becomes its *prover*. The driver fetches
//! the prover's outcome and witness, and other workers audit them. An outcome that passes enough audits wins.
//! A prover that a quorum of auditors rejects is struck out, and its ballot does not count. The next
//! candidate is then tried, and if none is left, another worker computes the task. [`AuditTally`] evaluates the
//! audits, by the same rule that verifies a certificate.

use std::collections::{BTreeMap, BTreeSet};

use job::{policy::AuditRule, task::AuditMethod};
use record::audit::AuditTally;
use wire::{
    ballot::{AuthenticBallot, Ballot},
    digest::Digest,
    domain::{Axis, Engine},
    identity::NodeId,
    message::AuditOrder,
};

use super::{CastBallot, CastEffect, CountResult, IssuedReplica, Tally};

/// The maximum number of requests for a prover's evidence on one connection. The first request may have hit a
/// dying connection.
const REQUESTS_PER_CONNECTION: u32 = 2;
/// The maximum number of requests for a prover's evidence across all its connections.
const REQUESTS_MAX: u32 = 8;

/// The audit state of a task whose policy requires audits.
#[derive(Debug)]
pub(super) struct AuditState {
    rule: AuditRule,
    audits: Vec<CastBallot>,
    current: Option<AuditTrial>,
    /// Provers whose trial was abandoned without a result.
    abandoned: BTreeSet<NodeId>,
    /// Provers whose evidence did not arrive.
    withheld: BTreeMap<NodeId, Withheld>,
    /// The outcomes that the driver has fetched for trials.
    held: BTreeSet<Digest>,
}

/// The failed requests for one prover's evidence.
#[derive(Debug, Clone, Copy, Default)]
struct Withheld {
    /// The total number of failed requests.
    times: u32,
    /// The number of failed requests on the current connection.
    since_connected: u32,
    /// Whether the prover is absent and will be asked when it reconnects.
    is_awaited: bool,
}

impl Withheld {
    fn may_be_asked(self) -> bool {
        !self.is_awaited && self.since_connected < REQUESTS_PER_CONNECTION && self.times < REQUESTS_MAX
    }
}

/// The audits in progress on one prover's outcome.
#[derive(Debug, Clone, Copy)]
pub(crate) struct AuditTrial {
    pub(crate) order: AuditOrder,
    /// Whether the driver holds the evidence that auditors need.
    pub(crate) is_ready: bool,
    /// The number of auditors to ask.
    pub(crate) seats: u32,
    /// Whether workers that computed the same outcome may audit it, because no other worker is left.
    pub(crate) insiders: bool,
}

impl AuditState {
    pub(super) fn new(rule: AuditRule) -> Self {
        Self {
            rule,
            audits: Vec::new(),
            current: None,
            abandoned: BTreeSet::new(),
            withheld: BTreeMap::new(),
            held: BTreeSet::new(),
        }
    }

    /// Restores the audits that were counted before a restart.
    pub(super) fn restored(rule: AuditRule, audits: Vec<CastBallot>) -> Self {
        Self { audits, ..Self::new(rule) }
    }
}

impl Tally {
    /// Returns whether one worker computes and the others only audit.
    pub(super) fn is_single_prover(&self) -> bool {
        self.trials.as_ref().is_some_and(|trials| trials.rule.is_single_prover)
    }

    /// Returns whether a worker that uses this formula must retain a witness for a possible audit.
    pub(crate) fn wants_witness(&self, formula: wire::formula::Formula) -> bool {
        let audits = self.terms.audits;
        self.trials.is_some() && audits.needs_witness() && audits.covers(formula)
    }

    /// The engines that can do the task's current work, computing or auditing. Only audits of series sums
    /// have a GPU kernel.
    pub(crate) fn engines_wanted(&self) -> &'static [Engine] {
        if self.trial().is_none() || !self.is_open() {
            return self.terms.engines;
        }
        match self.terms.audits {
            AuditMethod::Residues => &[Engine::Cpu, Engine::Gpu],
            AuditMethod::SampledItems | AuditMethod::Chains | AuditMethod::Nothing => &[Engine::Cpu],
        }
    }

    /// The number of this trial's audits that were leased to this engine.
    pub(crate) fn auditors_on(&self, trial: &AuditTrial, engine: Engine) -> usize {
        let asked = self.issued.iter().filter(|issued| issued.audit == Some(trial.order));
        asked.filter(|issued| issued.engine == engine).count()
    }

    /// Returns whether `issued` is an audit whose ballot has arrived.
    pub(super) fn has_audited(&self, issued: &IssuedReplica) -> bool {
        let matches_lease = |cast: &CastBallot| {
            let body = cast.ballot.ballot();
            body.worker == issued.worker
                && body.audit.map(|audited| audited.prover) == issued.audit.map(|order| order.prover)
        };
        issued.audit.is_some() && self.audits().iter().any(matches_lease)
    }

    /// The counted audits in order of arrival.
    pub fn audits(&self) -> &[CastBallot] {
        self.trials.as_ref().map_or(&[], |trials| &trials.audits)
    }

    pub(crate) fn trial(&self) -> Option<&AuditTrial> {
        self.trials.as_ref()?.current.as_ref()
    }

    pub(crate) fn trial_mut(&mut self) -> Option<&mut AuditTrial> {
        self.trials.as_mut()?.current.as_mut()
    }

    /// Returns whether the driver fetched this outcome for a trial.
    pub(crate) fn holds_tested(&self, outcome: &Digest) -> bool {
        self.trials.as_ref().is_some_and(|trials| trials.held.contains(outcome))
    }

    /// Evaluates the ballots and audits. Returns `None` if the policy requires no audits.
    pub fn audit_tally(&self) -> Option<AuditTally> {
        let trials = self.trials.as_ref()?;
        Some(AuditTally::new(trials.rule, self.computed(), self.audited()))
    }

    /// The audit ballots that arrived before the verdict.
    fn audited(&self) -> impl Iterator<Item = &Ballot> + Clone {
        self.audits().iter().filter(|cast| !cast.late).map(|cast| cast.ballot.ballot())
    }

    /// Starts a trial. Returns whether the driver already holds the evidence.
    pub(crate) fn begin_trial(&mut self, order: AuditOrder) -> bool {
        let needs_witness = self.terms.audits.needs_witness();
        let Some(trials) = &mut self.trials else { return false };
        // A witness is specific to its prover, so it must be fetched even if the outcome is held.
        let is_ready = !needs_witness && trials.held.contains(&order.outcome);
        trials.current = Some(AuditTrial { order, is_ready, seats: trials.rule.passes, insiders: false });
        is_ready
    }

    /// Records that the driver holds this prover's evidence. Returns whether the prover is on trial.
    pub(crate) fn evidence_held(&mut self, prover: &NodeId) -> bool {
        let Some(trials) = &mut self.trials else { return false };
        let Some(trial) = trials.current.as_mut().filter(|trial| trial.order.prover == *prover) else {
            return false;
        };
        trial.is_ready = true;
        trials.held.insert(trial.order.outcome);
        true
    }

    /// Records that this prover's evidence did not arrive. If `is_awaited`, the prover is asked again when it
    /// reconnects.
    pub(crate) fn evidence_withheld(&mut self, prover: NodeId, is_awaited: bool) {
        let Some(trials) = &mut self.trials else { return };
        let withheld = trials.withheld.entry(prover).or_default();
        withheld.times += 1;
        withheld.since_connected += 1;
        withheld.is_awaited = is_awaited && withheld.times < REQUESTS_MAX;
        if trials.current.is_some_and(|trial| trial.order.prover == prover) {
            trials.current = None;
        }
    }

    /// Resets the per-connection request count of a prover that has reconnected.
    pub(crate) fn prover_reconnected(&mut self, prover: &NodeId) {
        let withheld = self.trials.as_mut().and_then(|trials| trials.withheld.get_mut(prover));
        if let Some(withheld) = withheld {
            *withheld = Withheld { since_connected: 0, is_awaited: false, ..*withheld };
        }
    }

    /// Returns whether the trial has a vacant seat that is still closed to workers that computed the same
    /// outcome.
    pub(crate) fn waits_for_outsiders(&self) -> bool {
        self.is_open() && self.trial().is_some_and(|trial| !trial.insiders && self.vacant_audits(trial) > 0)
    }

    /// Abandons a prover's trial because its auditors disagree or no auditor is left.
    pub(crate) fn give_up_trial(&mut self, prover: &NodeId) {
        let Some(trials) = &mut self.trials else { return };
        trials.abandoned.insert(*prover);
        if trials.current.is_some_and(|trial| trial.order.prover == *prover) {
            trials.current = None;
        }
    }

    /// Returns whether the current trial cannot succeed: the auditors rejected the prover, the prover's
    /// ballot is gone, or the outcome lost a required majority because one of its voters equivocated.
    pub(crate) fn is_trial_lost(&self) -> bool {
        let Some(AuditOrder { prover, outcome, .. }) = self.trial().map(|trial| trial.order) else {
            return false;
        };
        // An equivocation removes the prover's ballot.
        let has_ballot = self.ballots.contains_key(&prover);
        !has_ballot
            || self.audit_tally().is_some_and(|audit_tally| {
                let majority =
                    || self.rules.acceptance.check_majority(&outcome, self.computed(), self.remaining().0);
                audit_tally.is_disqualified(&prover) || (audit_tally.needs_majority() && majority().is_err())
            })
    }

    pub(crate) fn end_trial(&mut self) {
        if let Some(trials) = &mut self.trials {
            trials.current = None;
        }
    }

    /// Counts an audit ballot. The caller has checked that the audit was leased to its worker.
    pub(super) fn cast_as_auditor(&mut self, ballot: AuthenticBallot, compute_us: u64) -> CastEffect {
        let body = ballot.ballot();
        let worker = body.worker;
        let digest = body.digest;
        let number = body.replica.number;
        if let Some(earlier) = self.audit_of(&worker, number) {
            if earlier.ballot.ballot().digest == digest {
                return CastEffect::Repeated;
            }
            let pair = [earlier.ballot.signed().clone(), ballot.signed().clone()];
            self.equivocations.insert(worker, pair);
            if self.is_open() {
                self.strike_audits(&worker);
                self.ballots.remove(&worker);
                self.excluded.insert(worker);
            }
            return CastEffect::Equivocated;
        }
        let late = !self.is_open();
        self.cast_audit(CastBallot { ballot, compute_us, late, outcome_held: false, unit: None });
        CastEffect::Counted
    }

    /// Stores an audit. The caller has checked that it matches its lease.
    fn cast_audit(&mut self, cast: CastBallot) {
        let is_rejection = !cast.ballot.ballot().supports_outcome();
        if is_rejection && !cast.late {
            self.disputed = true;
        }
        if let Some(trials) = &mut self.trials {
            trials.audits.push(cast);
        }
    }

    fn audit_of(&self, worker: &NodeId, number: u32) -> Option<&CastBallot> {
        self.audits().iter().find(|cast| {
            let body = cast.ballot.ballot();
            body.worker == *worker && body.replica.number == number
        })
    }

    /// Removes the audits by an equivocator and the audits of its outcome.
    pub(super) fn strike_audits(&mut self, worker: &NodeId) {
        if let Some(trials) = &mut self.trials {
            trials.audits.retain(|cast| {
                let body = cast.ballot.ballot();
                body.worker != *worker && body.audit.is_none_or(|audited| audited.prover != *worker)
            });
        }
    }

    /// The trial's outstanding audits, excluding silent and stalled ones.
    pub(crate) fn awaited_audits(&self, trial: &AuditTrial) -> impl Iterator<Item = &IssuedReplica> {
        let order = trial.order;
        let issued = self.outstanding().map(|(_, issued)| issued);
        issued
            .filter(move |issued| issued.audit == Some(order) && issued.is_awaited() && !issued.is_stalled())
    }

    /// Returns how many of the trial's audits are counted and how many are awaited.
    fn audits_of_trial(&self, trial: &AuditTrial) -> (u32, u32) {
        let is_for_trial = |ballot: &Ballot| {
            ballot.audit.is_some_and(|audited| {
                (audited.prover, audited.outcome) == (trial.order.prover, trial.order.outcome)
            })
        };
        let counted = self.audits().iter().filter(|cast| is_for_trial(cast.ballot.ballot())).count();
        let outstanding = self.awaited_audits(trial).count();
        (u32::try_from(counted).unwrap_or(u32::MAX), u32::try_from(outstanding).unwrap_or(u32::MAX))
    }

    /// The number of vacant auditor seats.
    pub(super) fn vacant_audits(&self, trial: &AuditTrial) -> u32 {
        if !trial.is_ready || self.is_trial_spent(trial.order) {
            return 0;
        }
        let (counted, outstanding) = self.audits_of_trial(trial);
        trial.seats.saturating_sub(counted + outstanding)
    }

    /// Returns whether this worker may audit the outcome on trial. A worker that computed the same outcome
    /// qualifies only `with_insiders`.
    pub(crate) fn may_audit(&self, worker: &NodeId, trial: &AuditTrial, with_insiders: bool) -> bool {
        let order = &trial.order;
        let computed_it =
            self.ballots.get(worker).is_some_and(|cast| cast.ballot.ballot().digest == order.outcome);
        let has_audited = self.audits().iter().any(|cast| {
            let body = cast.ballot.ballot();
            body.worker == *worker && body.audit.is_some_and(|audited| audited.prover == order.prover)
        });
        *worker != order.prover
            && (with_insiders || !computed_it)
            && !has_audited
            && self.may_lease_to(worker)
    }

    /// Returns whether the prover or an auditor of the trial has this value on this axis.
    pub(crate) fn trial_has_value_on(&self, trial: &AuditTrial, axis: Axis, value: &str) -> bool {
        let prover = self.ballots.get(&trial.order.prover);
        let of_trial = |cast: &&CastBallot| {
            cast.ballot.ballot().audit.is_some_and(|audited| audited.prover == trial.order.prover)
        };
        let signed = prover.into_iter().chain(self.audits().iter().filter(of_trial));
        signed
            .map(|cast| axis.value_in(&cast.ballot.ballot().domain))
            .any(|shown| axis.is_shared(&shown, value))
            || self
                .outstanding()
                .filter(|(_, issued)| issued.audit == Some(trial.order))
                .any(|(_, issued)| axis.is_shared(&issued.value_on(axis), value))
    }

    pub(super) fn count_with_audits(&self, trials: &AuditState, audit_tally: &AuditTally) -> CountResult {
        let acceptance = &self.rules.acceptance;
        let (remaining, _) = self.remaining();
        let wins =
            |digest: &Digest| acceptance.winners(digest, self.computed(), self.audited(), remaining).is_ok();
        if let Some((winner, _)) = self.digests().into_iter().find(|(digest, _)| wins(digest)) {
            return CountResult::Won(winner);
        }
        if let Some(trial) =
            trials.current.as_ref().filter(|trial| !audit_tally.is_disqualified(&trial.order.prover))
        {
            let (counted, outstanding) = self.audits_of_trial(trial);
            let is_spent = self.is_trial_spent(trial.order);
            return if !trial.is_ready || outstanding > 0 || (counted < trial.seats && !is_spent) {
                CountResult::Open
            } else if trial.seats < self.rules.seats_max && !is_spent {
                CountResult::NeedsAudit
            } else {
                CountResult::AbandonTrial(trial.order.prover)
            };
        }
        let candidate = match audit_tally.needs_majority().then(|| self.count_computed()) {
            Some(CountResult::Won(winner)) => self.next_prover(trials, audit_tally, Some(&winner)),
            Some(other) => return other,
            None => self.next_prover(trials, audit_tally, None),
        };
        if let Some(order) = candidate {
            return CountResult::StartTrial(order);
        }
        // No prover is left to try, so another worker must compute the task.
        let seats = self.seats.max(self.cast_count() + self.awaited_seats());
        if seats > self.cast_count() {
            CountResult::Open
        } else if seats < self.rules.seats_max {
            CountResult::NeedsSeats(1)
        } else if trials.withheld.values().any(|withheld| withheld.is_awaited) {
            CountResult::Open
        } else {
            CountResult::Hopeless
        }
    }

    /// Chooses the next prover: of the eligible workers with an auditable outcome, the one whose outcome has
    /// the most ballots.
    fn next_prover(
        &self,
        trials: &AuditState,
        audit_tally: &AuditTally,
        winner: Option<&Digest>,
    ) -> Option<AuditOrder> {
        let digests = self.digests();
        let agreeing = |digest: &Digest| {
            digests.iter().find(|(known, _)| known == digest).map_or(0, |(_, agreeing)| *agreeing)
        };
        self.ballots
            .iter()
            .filter(|(worker, cast)| {
                let body = cast.ballot.ballot();
                !audit_tally.is_disqualified(worker)
                    && !trials.abandoned.contains(worker)
                    && trials.withheld.get(worker).is_none_or(|withheld| withheld.may_be_asked())
                    && self.terms.audits.covers(body.domain.formula)
                    && winner.is_none_or(|outcome| *outcome == body.digest)
            })
            // Provers that withheld their evidence come last.
            .max_by_key(|(worker, cast)| {
                (!trials.withheld.contains_key(worker), agreeing(&cast.ballot.ballot().digest))
            })
            .map(|(worker, cast)| {
                let body = cast.ballot.ballot();
                AuditOrder { outcome: body.digest, prover: *worker, formula: body.domain.formula }
            })
    }
}
