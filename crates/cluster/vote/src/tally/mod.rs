//! Holds the vote on one task: its leases, its ballots and its verdict.
//!
//! [`record::rule`] determines the winner. Outstanding ballots count as votes against, so a task is decided
//! at the earliest point at which they cannot overturn it. If the outstanding ballots cannot decide the task,
//! the tally adds as many seats as the leading digest needs, up to a limit.

mod count;
mod entry;
mod failures;
mod leases;
mod progress;
mod replica;
mod seats;
mod support;
mod trials;

use std::collections::{BTreeMap, BTreeSet};

use record::{rule::AcceptanceRule, verdict::Verdict};
use wire::{
    ballot::{AuthenticBallot, SignedBallot},
    digest::Digest,
    formula::{Formula, fastest_first},
    identity::NodeId,
    unit::Unit,
};

use crate::input::TaskTerms;

pub use count::CountResult;
use failures::Failures;
pub(crate) use failures::{Failure, MemoryLack};
pub(crate) use leases::Lapse;
pub(crate) use replica::{Interruption, WorkerLoss};
pub use replica::{IssuedReplica, Placement};
use trials::AuditState;
pub(crate) use trials::AuditTrial;

/// After a verdict, late ballots are awaited for the task's duration divided by this number.
const GRACE_DIVISOR: u64 = 10;
/// The minimum wait for late ballots.
const GRACE_MS_MIN: u64 = 1000;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TallyRules {
    /// What a digest needs to win.
    pub acceptance: AcceptanceRule,
    /// The initial number of seats.
    pub seats: u32,
    /// The maximum number of seats, and of workers that compute at once.
    pub seats_max: u32,
    /// How long a lease lasts without a heartbeat.
    pub lease_ms: u64,
    /// The number of the first replica. It changes after a restart, so that numbers are not reused.
    pub first_number: u32,
}

/// A counted ballot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CastBallot {
    pub ballot: AuthenticBallot,
    pub compute_us: u64,
    /// Whether the ballot arrived after the verdict.
    pub late: bool,
    /// Whether the driver held an outcome with this digest when the ballot arrived.
    pub(crate) outcome_held: bool,
    /// The core or card that computed it, if that is known.
    pub(crate) unit: Option<Unit>,
}

/// The state of one dissenter's correction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Correction {
    /// The driver does not hold the accepted outcome yet, so there is nothing to send.
    Waiting,
    /// Sent, and the acknowledgement is awaited until the deadline.
    Sent { deadline_ms: u64 },
    /// Acknowledged at this time, in milliseconds.
    Acknowledged(u64),
    /// The worker missed the deadline or left. The correction is resent when the worker returns.
    Undelivered,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TallyState {
    /// All ballots so far agree.
    Collecting,
    /// There are two different digests.
    Disputed,
    /// A digest has won; its dissenters are being corrected.
    Decided(Decision),
    /// A digest has won, its outcome is held, and all dissenters have acknowledged their corrections.
    Reconciled(Decision),
    /// The vote ended without a winner.
    Exhausted(Verdict),
}

/// The winning digest and the state of the work that follows the verdict.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decision {
    pub accepted: Digest,
    pub decided_ms: u64,
    /// Whether the driver holds the accepted outcome.
    pub held: bool,
    /// One entry per dissenter.
    pub corrections: BTreeMap<NodeId, Correction>,
    /// The winners that have been asked for the outcome, including the current request.
    pub(crate) asked: BTreeSet<NodeId>,
    /// One entry for each fetch that has not ended. A winner that connects anew is asked beside the running fetches.
    pub(crate) fetching: Vec<NodeId>,
    /// Once nobody can deliver or recompute the outcome, the time until which a winner may still reconnect.
    pub(crate) lost_from_ms: Option<u64>,
    /// Whether the outcome must be recomputed because no connected winner delivers it.
    pub(crate) rerun: bool,
}

/// The result of casting a ballot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CastEffect {
    Counted,
    /// The worker has already voted, and nothing changed.
    Repeated,
    /// The worker cast a second, different ballot for one replica. Both count as no ballot.
    Equivocated,
}

/// The vote on one task.
#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Tally {
    terms: TaskTerms,
    rules: TallyRules,
    seats: u32,
    /// How many seats have had a replica. It is kept only until `shares_seats`.
    seats_used: u32,
    /// Whether a seat may have had several replicas.
    shares_seats: bool,
    /// Whether the tally fills only the seats that its leading answer needs.
    is_lean: bool,
    /// The task's formulas, in the order in which replicas get them.
    formulas: &'static [Formula],
    issued: Vec<IssuedReplica>,
    ballots: BTreeMap<NodeId, CastBallot>,
    equivocations: BTreeMap<NodeId, [SignedBallot; 2]>,
    excluded: BTreeSet<NodeId>,
    failures: Failures,
    /// The most recent reason that a worker gave for declining the task for lack of memory.
    too_large: Option<String>,
    /// Whether the job has another way if the task cannot be computed. A lack of memory then counts as a failure.
    pub(crate) has_fallback: bool,
    /// When the task stops waiting for absent workers, if all present ones have failed it.
    pub(crate) recheck_ms: Option<u64>,
    /// The deadline for late ballots, once it is set.
    pub(crate) closes_ms: Option<u64>,
    /// Whether the tally has stopped waiting for late ballots.
    pub(crate) is_closed: bool,
    disputed: bool,
    /// The highest progress that any replica has reported, in thousandths.
    permille: u16,
    opened_ms: u64,
    /// `None` unless the policy requires audits. Boxed, because most tasks have none.
    trials: Option<Box<AuditState>>,
    pub(crate) state: TallyState,
}

impl Tally {
    #[must_use]
    pub fn new(terms: TaskTerms, rules: TallyRules, now_ms: u64) -> Self {
        let rule = rules.acceptance.audit;
        Self {
            formulas: terms.formulas,
            terms,
            trials: rule.map(|rule| Box::new(AuditState::new(rule))),
            seats: rules.seats,
            seats_used: 0,
            shares_seats: false,
            is_lean: false,
            rules,
            issued: Vec::new(),
            ballots: BTreeMap::new(),
            equivocations: BTreeMap::new(),
            excluded: BTreeSet::new(),
            failures: Failures::default(),
            too_large: None,
            has_fallback: false,
            recheck_ms: None,
            closes_ms: None,
            is_closed: false,
            disputed: false,
            permille: 0,
            opened_ms: now_ms,
            state: TallyState::Collecting,
        }
    }

    /// Makes a new tally begin with the replicas of a quorum, and the fastest formulas. Audits have rules of their own.
    pub(crate) fn make_lean(&mut self) {
        if self.trials.is_none() {
            self.is_lean = true;
            self.formulas = fastest_first(self.terms.formulas);
        }
    }

    /// Goes back to the task's own order of formulas if this replica got its formula only for speed, and returns whether it
    /// did. A slower formula may need less memory.
    pub(crate) fn give_up_faster_formula(&mut self, number: u32) -> bool {
        let Some(issued) = self.replica(number) else { return false };
        let place_in = |order: &[Formula]| order.iter().position(|formula| *formula == issued.formula);
        let was_moved_up = place_in(self.formulas) < place_in(self.terms.formulas);
        if was_moved_up {
            self.formulas = self.terms.formulas;
        }
        was_moved_up
    }

    pub fn terms(&self) -> &TaskTerms {
        &self.terms
    }

    pub fn rules(&self) -> &TallyRules {
        &self.rules
    }

    pub fn state(&self) -> &TallyState {
        &self.state
    }

    pub fn opened_ms(&self) -> u64 {
        self.opened_ms
    }

    /// Returns whether the tally has ever held two different digests.
    pub fn was_disputed(&self) -> bool {
        self.disputed
    }

    pub fn ballots(&self) -> &BTreeMap<NodeId, CastBallot> {
        &self.ballots
    }

    /// The pairs of ballots that prove an equivocation, by worker.
    pub fn equivocations(&self) -> &BTreeMap<NodeId, [SignedBallot; 2]> {
        &self.equivocations
    }

    /// Every replica that was ever leased, in the order of their numbers.
    pub fn issued(&self) -> &[IssuedReplica] {
        &self.issued
    }

    /// Returns `None` unless a digest has won.
    pub fn decision(&self) -> Option<&Decision> {
        match &self.state {
            TallyState::Decided(decision) | TallyState::Reconciled(decision) => Some(decision),
            TallyState::Collecting | TallyState::Disputed | TallyState::Exhausted(_) => None,
        }
    }

    pub(crate) fn decision_mut(&mut self) -> Option<&mut Decision> {
        match &mut self.state {
            TallyState::Decided(decision) | TallyState::Reconciled(decision) => Some(decision),
            TallyState::Collecting | TallyState::Disputed | TallyState::Exhausted(_) => None,
        }
    }

    /// The workers that voted for the accepted digest, before or after the verdict.
    pub(crate) fn winners(&self) -> impl Iterator<Item = NodeId> {
        let accepted = self.decision().map(|decision| decision.accepted);
        let agrees = move |cast: &CastBallot| Some(cast.ballot.ballot().digest) == accepted;
        self.ballots.iter().filter(move |(_, cast)| agrees(cast)).map(|(worker, _)| *worker)
    }

    /// The ballots that were counted before the verdict, which are its proof.
    pub fn timely(&self) -> impl Iterator<Item = &SignedBallot> {
        self.ballots.values().filter(|cast| !cast.late).map(|cast| cast.ballot.signed())
    }

    /// Returns whether the vote has ended and no work remains: the outcome is held or lost, no replica is
    /// outstanding, and every dissenter has acknowledged.
    pub(crate) fn is_done(&self, is_lost: bool) -> bool {
        let is_settled = |decision: &Decision| {
            let mut corrections = decision.corrections.values();
            (decision.held || is_lost) && corrections.all(|c| matches!(c, Correction::Acknowledged(_)))
        };
        !self.is_open() && self.outstanding().next().is_none() && self.decision().is_none_or(is_settled)
    }

    /// Returns whether every worker that got a lease has answered.
    pub(crate) fn is_answered(&self) -> bool {
        let has_answered =
            |worker: &NodeId| self.ballots.contains_key(worker) || self.equivocations.contains_key(worker);
        self.issued.iter().all(|issued| self.has_audited(issued) || has_answered(&issued.worker))
    }

    /// Returns whether the task has no verdict yet.
    pub fn is_open(&self) -> bool {
        matches!(self.state, TallyState::Collecting | TallyState::Disputed)
    }

    /// Names the unit that computed a worker's counted ballot.
    pub(crate) fn name_unit(&mut self, worker: &NodeId, unit: Unit) {
        if let Some(cast) = self.ballots.get_mut(worker) {
            cast.unit = Some(unit);
        }
    }

    fn cast_count(&self) -> u32 {
        u32::try_from(self.ballots.len()).unwrap_or(u32::MAX)
    }

    /// Returns whether this worker is eligible for a seat. A worker is ineligible if it has voted, holds a
    /// lease, or has failed this task.
    pub fn may_ask(&self, worker: &NodeId) -> bool {
        !self.ballots.contains_key(worker) && self.may_lease_to(worker)
    }

    /// The formulas that may be assigned. If one worker computes alone, only auditable formulas qualify.
    pub(crate) fn formulas(&self) -> impl Iterator<Item = Formula> {
        let is_single_prover = self.is_single_prover();
        let is_allowed = move |formula: &Formula| !is_single_prover || self.terms.audits.covers(*formula);
        self.formulas.iter().copied().filter(is_allowed)
    }

    /// The progress in thousandths. This is the highest of any replica, because a worker that reconnects
    /// continues where it stopped.
    pub fn permille(&self) -> u16 {
        if self.is_open() { self.permille } else { 1000 }
    }

    /// Returns the deadline for late ballots after a verdict at `ended_ms`.
    pub(crate) fn closes_at_ms(&self, ended_ms: u64) -> u64 {
        let first_ms = self.issued.iter().map(|issued| issued.leased_ms).min().unwrap_or(ended_ms);
        let took_ms = ended_ms.saturating_sub(first_ms);
        ended_ms.saturating_add((took_ms / GRACE_DIVISOR).max(GRACE_MS_MIN))
    }

    /// Returns whether a worker may object under its lease of this replica. It may do so once, in place of a ballot.
    pub(crate) fn may_object(&self, worker: &NodeId, number: u32) -> bool {
        let has_answered = |issued: &IssuedReplica| match issued.audit {
            Some(_) => self.has_audited(issued),
            None => self.ballots.contains_key(worker),
        };
        !self.excluded.contains(worker) && self.replica(number).is_some_and(|issued| !has_answered(issued))
    }

    /// Gives a worker no further lease of this task.
    pub(crate) fn exclude(&mut self, worker: NodeId) {
        self.excluded.insert(worker);
    }

    /// Counts a ballot. The caller has checked that the replica was leased to its worker.
    pub(crate) fn cast(
        &mut self,
        ballot: AuthenticBallot,
        outcome_held: bool,
        compute_us: u64,
    ) -> CastEffect {
        let body = ballot.ballot();
        let worker = body.worker;
        let digest = body.digest;
        let number = body.replica.number;
        if self.equivocations.contains_key(&worker) {
            return CastEffect::Repeated;
        }
        self.end_lease(number);
        if body.audit.is_some() {
            return self.cast_as_auditor(ballot, compute_us);
        }
        if let Some(earlier) = self.ballots.get(&worker) {
            let before = earlier.ballot.ballot();
            if before.replica.number != number || before.digest == digest {
                return CastEffect::Repeated;
            }
            if self.is_open() {
                let first = earlier.ballot.signed().clone();
                self.ballots.remove(&worker);
                self.strike_audits(&worker);
                self.equivocations.insert(worker, [first, ballot.signed().clone()]);
                self.excluded.insert(worker);
            } else {
                // The verdict rests on the ballots as they were counted, so the first one stays. The pair
                // still proves the equivocation.
                self.equivocations.insert(worker, [earlier.ballot.signed().clone(), ballot.signed().clone()]);
            }
            return CastEffect::Equivocated;
        }
        let late = !self.is_open();
        let contradicts = |cast: &CastBallot| cast.ballot.ballot().digest != digest;
        let is_disputed = self.is_open() && self.ballots.values().any(contradicts);
        self.ballots.insert(worker, CastBallot { ballot, compute_us, late, outcome_held, unit: None });
        if is_disputed {
            self.disputed = true;
            self.state = TallyState::Disputed;
        }
        CastEffect::Counted
    }
}
