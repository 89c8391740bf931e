//! Holds the vote on one task: its leases, its ballots and its verdict.
//!
//! [`record::rule`] determines the winner. Outstanding ballots count as votes against, so a task is decided
//! at the earliest point at which they cannot overturn it. If the outstanding ballots cannot decide the task,
//! the tally adds as many seats as the leading digest needs, up to a limit.

mod count;
mod entry;
mod leases;
mod support;
mod trials;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use record::{rule::AcceptanceRule, verdict::Verdict};
use wire::{
    ballot::{AuthenticBallot, SignedBallot},
    digest::Digest,
    domain::Engine,
    formula::Formula,
    identity::NodeId,
    message::AuditOrder,
    unit::Unit,
};

use crate::input::TaskTerms;

pub use count::CountResult;
use leases::LEASES_PER_WORKER_MAX;
use trials::AuditState;
pub(crate) use trials::AuditTrial;

/// After a verdict, late ballots are awaited for the task's duration divided by this number.
const GRACE_DIVISOR: u64 = 10;
/// The minimum wait for late ballots.
const GRACE_MS_MIN: u64 = 1000;

/// The maximum number of expired leases that are pardoned per worker and task. A lease is pardoned only when
/// no other worker is eligible.
const PARDONS_MAX: u32 = 8;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TallyRules {
    /// What a digest needs to win.
    pub acceptance: AcceptanceRule,
    /// The initial number of seats.
    pub seats: u32,
    pub seats_max: u32,
    /// How long a lease lasts without a heartbeat.
    pub lease_ms: u64,
    /// The number of the first replica. It changes after a restart, so that numbers are not reused.
    pub first_number: u32,
}

/// A replica that has been leased at least once.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IssuedReplica {
    pub worker: NodeId,
    pub operator: Arc<str>,
    pub engine: Engine,
    pub device: Arc<str>,
    pub formula: Formula,
    /// The outcome to audit, if this replica is an audit.
    pub audit: Option<AuditOrder>,
    lease: Option<ActiveLease>,
    leased_ms: u64,
    /// The worker time that the job's submitter has been charged for this lease so far.
    pub(crate) charged_us: u64,
    /// Whether the worker may get this replica again: its lease ended through a disconnection and no
    /// cancellation was sent, or the job was paused, or the worker lacked memory.
    interrupted: bool,
    /// Whether the worker had too little memory. Such a replica does not count as an attempt.
    declined: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct ActiveLease {
    expires_ms: u64,
    /// The deadline of the expiry timer. A renewal does not move it.
    timer_ms: u64,
    renewals: u32,
    /// The number of renewals since the worker last reported progress.
    idle_renewals: u32,
    permille: u16,
}

impl ActiveLease {
    fn until(expires_ms: u64) -> Self {
        Self { expires_ms, timer_ms: expires_ms, renewals: 0, idle_renewals: 0, permille: 0 }
    }
}

/// How a worker would compute a replica.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Placement {
    pub engine: Engine,
    pub device: Arc<str>,
    pub formula: Formula,
    /// The outcome to audit, if the replica is an audit.
    pub audit: Option<AuditOrder>,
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
pub struct Tally {
    terms: TaskTerms,
    rules: TallyRules,
    seats: u32,
    issued: Vec<IssuedReplica>,
    ballots: BTreeMap<NodeId, CastBallot>,
    equivocations: BTreeMap<NodeId, [SignedBallot; 2]>,
    excluded: BTreeSet<NodeId>,
    /// How many leases each worker has let expire.
    expired: BTreeMap<NodeId, u32>,
    /// How many expired leases per worker are pardoned.
    pardoned: u32,
    failures: Vec<String>,
    /// The most recent reason that a worker gave for declining the task for lack of memory.
    too_large: Option<String>,
    /// Whether the job has another way if the task cannot be computed. A lack of memory then counts as a failure.
    pub(crate) has_fallback: bool,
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
            terms,
            trials: rule.map(|rule| Box::new(AuditState::new(rule))),
            seats: rules.seats,
            rules,
            issued: Vec::new(),
            ballots: BTreeMap::new(),
            equivocations: BTreeMap::new(),
            excluded: BTreeSet::new(),
            expired: BTreeMap::new(),
            pardoned: 0,
            failures: Vec::new(),
            too_large: None,
            has_fallback: false,
            closes_ms: None,
            is_closed: false,
            disputed: false,
            permille: 0,
            opened_ms: now_ms,
            state: TallyState::Collecting,
        }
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

    /// The reasons that workers gave for failing the task.
    pub fn failures(&self) -> &[String] {
        &self.failures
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

    /// The replicas under lease, with their numbers.
    pub fn outstanding(&self) -> impl Iterator<Item = (u32, &IssuedReplica)> {
        (self.rules.first_number..).zip(&self.issued).filter(|(_, issued)| issued.lease.is_some())
    }

    /// The number of outstanding replicas, excluding audits.
    fn outstanding_count(&self) -> u32 {
        let computing = self.outstanding().filter(|(_, issued)| issued.audit.is_none());
        u32::try_from(computing.count()).unwrap_or(u32::MAX)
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

    /// The number of seats with neither a ballot nor a lease. After the verdict, the number of further
    /// replicas to lease for recomputing the outcome.
    pub fn vacant_seats(&self) -> u32 {
        let audit = self.trial().filter(|_| self.is_open()).map(|trial| trial.order);
        if self.attempts_at(audit) >= self.attempts_max() {
            return 0;
        }
        match &self.state {
            TallyState::Collecting | TallyState::Disputed => {
                if let Some(trial) = self.trial() {
                    return self.vacant_audits(trial);
                }
                self.seats.saturating_sub(self.cast_count() + self.awaited_count())
            }
            TallyState::Decided(decision) if decision.rerun && !decision.held => {
                // A quorum of workers includes an honest one, so the others cannot block the outcome by never
                // answering.
                self.rules.acceptance.quorum.saturating_sub(self.outstanding_count())
            }
            TallyState::Decided(_) | TallyState::Reconciled(_) | TallyState::Exhausted(_) => 0,
        }
    }

    /// Returns whether this worker is eligible for a seat. A worker is ineligible if it has voted, holds a
    /// lease, has failed this task, has more expired leases than are pardoned, or has used up its leases on
    /// this task.
    pub fn may_ask(&self, worker: &NodeId) -> bool {
        !self.ballots.contains_key(worker)
            && !self.excluded.contains(worker)
            && self.expired.get(worker).is_none_or(|times| *times <= self.pardoned)
            && !self.outstanding().any(|(_, issued)| issued.worker == *worker)
            && (self.leases_of(worker, None) < LEASES_PER_WORKER_MAX || self.has_interrupted(worker))
    }

    /// The formulas that may be assigned. If one worker computes alone, only auditable formulas qualify.
    pub(crate) fn formulas(&self) -> impl Iterator<Item = Formula> {
        let is_single_prover = self.is_single_prover();
        let is_allowed = move |formula: &Formula| !is_single_prover || self.terms.audits.covers(*formula);
        self.terms.formulas.iter().copied().filter(is_allowed)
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

    /// Records why a worker failed the task, and excludes the worker from it.
    pub(crate) fn fail(&mut self, worker: NodeId, reason: String) {
        if self.excluded.insert(worker) && self.failures.len() < 16 {
            self.failures.push(reason);
        }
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

    /// Records that a worker has too little memory. This counts neither as a failure nor as an attempt.
    pub(crate) fn decline(&mut self, number: u32, reason: String) {
        self.too_large = Some(reason);
        if let Some(issued) = self.replica_mut(number) {
            issued.declined = true;
            issued.interrupted = true;
        }
    }

    /// The most recent reason that a worker gave for declining the task for lack of memory.
    pub(crate) fn too_large(&self) -> Option<&str> {
        self.too_large.as_deref()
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

    pub(crate) fn grow(&mut self, more: u32) {
        self.seats = self.seats.max(self.cast_count() + self.outstanding_count()) + more;
    }

    /// Abandons the vacant seats when no worker can take them. Returns whether there were any.
    pub(crate) fn give_up_vacant_seats(&mut self) -> bool {
        let filled = self.cast_count() + self.outstanding_count();
        let had_vacancies = self.seats > filled;
        self.seats = filled;
        had_vacancies
    }

    /// The verdict when no digest has won and no eligible worker is left.
    pub(crate) fn exhausted_verdict(&self) -> Verdict {
        match (self.ballots.is_empty(), self.failures.last().or(self.too_large.as_ref())) {
            (true, Some(reason)) => Verdict::Failed(reason.clone()),
            (true, None) => Verdict::Failed("no worker answered".to_owned()),
            (false, _) => Verdict::Undecided,
        }
    }

    /// Returns whether the task has used up its attempts without a verdict, or enough workers have failed it.
    pub(crate) fn is_spent(&self) -> bool {
        // An audited task has one seat, but one failure proves nothing. Require as many failures as a vote
        // would need ballots.
        let votes = self.rules.seats.max(self.rules.acceptance.quorum).min(16) as usize;
        let all_failed = self.ballots.is_empty() && self.failures.len() >= votes;
        self.is_open()
            && self.outstanding().next().is_none()
            && self.trial().is_none()
            && (self.attempts_at(None) >= self.attempts_max() || all_failed)
    }
}
