//! Checks the invariants that must hold in every world under any fault. Each invariant has its own file.
//!
//! The checks observe a world from outside: the accepted ballots, the entries that are written and synced,
//! the announcements, and the outcomes that workers hold at the end. They maintain their own history and do
//! not rely on the machine's counts.
//!
//! | file | invariant |
//! |---|---|
//! | `truth.rs` | No wrong value is accepted within the policy's fault bound. |
//! | `majority.rs` | An accepted value has the quorum, more than half of all ballots, and the required spread. |
//! | `audits.rs` | An accepted value has passed the audits that the policy requires. |
//! | `inputs.rs` | A task begins after its inputs, and its id covers their accepted digests. |
//! | `decided.rs` | With enough honest workers, every task is decided. |
//! | `one_verdict.rs` | Each task has one verdict in the whole log, and it is announced at most once. |
//! | `durable.rs` | Every announcement is synced beforehand and still holds after each crash. |
//! | `replayable.rs` | A follower that applies the log reaches the leader's state. |
//! | `no_rerun.rs` | A decided task is not leased again, unless its outcome is lost. |
//! | `superfluous.rs` | Only a decided search drops tasks. They get no lease, and no other task is left out. |
//! | `corrected.rs` | Every dissenter of a decided task is corrected or on standby. |
//! | `refused.rs` | A ballot is refused only for its own content, never for the rest of its bundle. |
//! | `presence.rs` | A worker on standby gets no lease, and a returning worker gets its corrections first. |
//! | `standing.rs` | A quarantined engine gets no lease, even after a restart. No honest engine is quarantined. |
//! | `bounded.rs` | Nothing grows without a bound. |
//!
//! The invariants have their own tests: `tests/simulation/planted` wraps the machine with deliberate bugs,
//! and each bug must be caught by the intended invariant.

mod audits;
mod bounded;
mod corrected;
mod decided;
mod durable;
mod history;
mod inputs;
mod majority;
mod no_rerun;
mod one_verdict;
mod presence;
mod refused;
pub(crate) mod replayable;
mod standing;
mod superfluous;
mod truth;

use record::{
    ledger::{Decided, Dropped, Entry, Record},
    verdict::Verdict,
};
use vote::Machine;
use wire::{
    audited::Audited,
    ballot::{Ballot, ReplicaId},
    digest::Digest,
    domain::Engine,
    identity::NodeId,
    ids::JobId,
    status::{JobState, Liveness},
};

use bounded::SizeBounds;
use history::ObservedAudit;
pub use history::{ObservedTask, WorldHistory};
use presence::Presence;
use standing::ExpectedStandings;
use superfluous::Drops;
pub use truth::is_wrong;

use crate::{scenario::Scenario, values::worker_number};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct SimTaskKey {
    pub job: JobId,
    pub index: u64,
}

impl SimTaskKey {
    #[must_use]
    pub fn of(replica: &ReplicaId) -> Self {
        Self { job: replica.job, index: replica.index }
    }
}

/// The maximum number of violations that a campaign stores. Further ones are only counted.
pub(crate) const VIOLATIONS_KEPT_MAX: usize = 10;

/// A violated invariant.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{invariant}: {detail}")]
pub struct Violation {
    /// The invariant's name.
    pub invariant: &'static str,
    /// A description of what happened.
    pub detail: String,
}

/// A world or a fleet that violated an invariant.
#[derive(Debug, Clone)]
pub struct SeedFailure {
    pub seed: u64,
    pub violation: Violation,
    /// The arguments to `coordinator` that reproduce the failure.
    pub reproduced_by: String,
}

/// The state of a world's workers once the world is idle.
pub trait WorkerStates {
    /// Returns whether the worker is running, connected and not on standby.
    fn is_present(&self, worker: u32) -> bool;
    /// Returns whether the worker applies corrections.
    fn accepts_corrections(&self, worker: u32) -> bool;
    /// The digest of the outcome that the worker has stored for a task.
    fn stored(&self, worker: u32, task: SimTaskKey) -> Option<Digest>;
}

/// All invariant checkers and the history that they check against.
#[derive(Debug)]
pub struct Invariants {
    bounds: SizeBounds,
    drops: Drops,
    history: WorldHistory,
    presence: Presence,
    standings: ExpectedStandings,
    scenario: Scenario,
}

impl Invariants {
    #[must_use]
    pub fn new(scenario: &Scenario) -> Self {
        Self {
            bounds: SizeBounds::of(scenario),
            drops: Drops::default(),
            history: WorldHistory::default(),
            presence: Presence::default(),
            standings: ExpectedStandings::default(),
            scenario: scenario.clone(),
        }
    }

    /// Records the time on the coordinator's clock.
    pub fn time(&mut self, now_ms: u64) {
        self.presence.time(now_ms);
    }

    /// Records a ballot that the machine accepted.
    pub fn ballot_accepted(&mut self, task: SimTaskKey, worker: u32, replica_number: u32, digest: Digest) {
        self.history.task_mut(task).add_ballot(worker, replica_number, digest);
    }

    /// Records an audit that the machine accepted.
    pub fn audit_accepted(
        &mut self,
        task: SimTaskKey,
        auditor: u32,
        number: u32,
        digest: Digest,
        audited: &Audited,
    ) {
        let Audited { outcome, prover, .. } = *audited;
        let prover = worker_number(&prover);
        let passes = digest == outcome;
        let finding = ObservedAudit { auditor, number, prover, outcome, passes };
        self.history.task_mut(task).add_finding(finding);
    }

    /// Checks a ballot that the machine refused.
    ///
    /// # Errors
    /// Fails if the ballot answers a lease of its worker.
    pub fn refused(&self, ballot: &Ballot, machine: &Machine) -> Result<(), Violation> {
        refused::check(ballot, machine)
    }

    /// Records that a worker connected. It has until `due_ms` to acknowledge the corrections that it missed.
    pub fn joined(&mut self, worker: u32, due_ms: u64) {
        self.presence.returned(worker, &self.history, due_ms);
    }

    /// Records that a worker disconnected.
    pub fn disconnected(&mut self, worker: u32) {
        self.presence.disconnected(worker);
    }

    /// Records a liveness change. A worker that returns from standby has until `due_ms` to acknowledge the
    /// corrections that it missed.
    pub fn liveness_changed(&mut self, worker: &NodeId, liveness: Liveness, due_ms: u64) {
        self.presence.liveness_changed(worker_number(worker), liveness, &self.history, due_ms);
    }

    /// Records that the coordinator holds the accepted outcome of a task.
    pub fn held(&mut self, task: SimTaskKey) {
        self.history.task_mut(task).held = true;
    }

    /// Records that a dissenter acknowledged its correction.
    pub fn acknowledged(&mut self, task: SimTaskKey, worker: u32) {
        self.history.task_mut(task).acknowledged.push(worker);
    }

    /// Checks a new lease.
    ///
    /// # Errors
    /// Fails if the worker may not get a lease or the task may not be leased.
    pub fn leased(
        &mut self,
        worker: &NodeId,
        replica: &ReplicaId,
        engine: Engine,
        machine: &Machine,
    ) -> Result<(), Violation> {
        self.standings.check_lease(worker_number(worker), engine, replica)?;
        no_rerun::check(&self.history, replica)?;
        self.drops.check_lease(&self.history, replica)?;
        inputs::check(&self.history, SimTaskKey::of(replica), replica.task, &self.scenario)?;
        self.presence.check(worker_number(worker), replica.index, &self.history, machine)
    }

    /// Checks a verdict as it is written. `held` is whether the coordinator already has the outcome.
    ///
    /// # Errors
    /// Fails if the verdict is a duplicate, has the wrong id, is wrong within the fault bound, or lacks the required votes.
    pub fn decided(
        &mut self,
        decided: &Decided,
        held: bool,
        scenario: &Scenario,
        machine: &Machine,
    ) -> Result<(), Violation> {
        let task = SimTaskKey { job: decided.job, index: decided.index };
        inputs::check(&self.history, task, decided.task, scenario)?;
        let record = self.history.task_mut(task);
        one_verdict::check_written(task, record, &decided.verdict)?;
        truth::check(decided, scenario)?;
        majority::check(task, record, decided, scenario, machine)?;
        record.decide(decided.verdict.clone());
        record.held = held;
        Ok(())
    }

    /// Checks a record that is written at `at_ms` on the coordinator's clock.
    ///
    /// # Errors
    /// Fails on an unjustified quarantine, readmission or drop.
    pub fn written(&mut self, record: &Record, at_ms: u64) -> Result<(), Violation> {
        self.drops.written(record, &self.history, &self.scenario)?;
        self.standings.written(record, at_ms, &self.scenario)
    }

    /// Records that these entries are durable.
    ///
    /// # Errors
    /// Fails if a task gets a second durable verdict.
    pub fn synced(&mut self, entries: &[Entry]) -> Result<(), Violation> {
        durable::synced(&mut self.history, entries)
    }

    /// Checks the acknowledgement of a job to its client.
    ///
    /// # Errors
    /// Fails if the submission is not durable.
    pub fn job_acknowledged(&self, job: JobId) -> Result<(), Violation> {
        durable::check_acknowledged(&self.history, job)
    }

    /// Checks the announcement of a verdict.
    ///
    /// # Errors
    /// Fails if the verdict is not durable or was already announced.
    pub fn announced(&mut self, task: SimTaskKey, verdict: &Verdict) -> Result<(), Violation> {
        durable::check_announced(&self.history, task, verdict)?;
        let record = self.history.task_mut(task);
        one_verdict::check_announced(task, record, verdict)?;
        record.announced = Some(verdict.clone());
        Ok(())
    }

    /// Checks an announcement by a deposed leader.
    ///
    /// # Errors
    /// Fails if the verdict is not durable.
    pub fn announced_by_deposed(&self, task: SimTaskKey, verdict: &Verdict) -> Result<(), Violation> {
        durable::check_announced(&self.history, task, verdict)
    }

    /// Checks the confirmation of a ballot to its worker.
    ///
    /// # Errors
    /// Fails if the ballot is not durable.
    pub fn counted(&self, worker: &NodeId, replica: &ReplicaId) -> Result<(), Violation> {
        durable::check_counted(&self.history, worker, replica)
    }

    /// Checks a correction that is sent to a dissenter.
    ///
    /// # Errors
    /// Fails if no durable verdict accepts this digest.
    pub fn corrected(&self, replica: &ReplicaId, accepted: Digest) -> Result<(), Violation> {
        durable::check_corrected(&self.history, replica, accepted)
    }

    /// Checks the announcement that a job has finished.
    ///
    /// # Errors
    /// Fails if the job's end is not durable.
    pub fn job_finished(&self, job: JobId, state: JobState) -> Result<(), Violation> {
        durable::check_finished(&self.history, job, state)
    }

    /// Rebuilds the history after a coordinator crash. `entries` is the surviving log, `unsynced` is the part of
    /// it that was not synced, and `survived` returns whether an accepted outcome survived.
    ///
    /// # Errors
    /// Fails if the surviving entries violate an invariant.
    pub fn crashed(
        &mut self,
        entries: &[Entry],
        unsynced: &[Entry],
        survived: impl Fn(&Digest) -> bool,
    ) -> Result<(), Violation> {
        durable::synced(&mut self.history, unsynced)?;
        self.presence.reset();
        self.drops.rebuild(entries);
        self.history.rebuild(entries, survived);
        self.standings.rebuild(entries, &self.scenario)
    }

    /// Checks the machine right after it has read its log.
    ///
    /// # Errors
    /// Fails if an announced verdict is missing or has changed.
    pub fn restarted(&self, machine: &Machine) -> Result<(), Violation> {
        durable::check_restarted(&self.history, machine)
    }

    /// Checks the machine after it has read its log and executed the resulting outputs.
    ///
    /// # Errors
    /// Fails if the machine's standings differ from those in the log.
    pub fn resumed(&self, machine: &Machine) -> Result<(), Violation> {
        self.standings.check(machine, &self.scenario)
    }

    /// Checks the sizes at the end of a step. `scheduled` counts the scheduled events, and `waiting` counts the
    /// outputs that wait for a sync.
    ///
    /// # Errors
    /// Fails if any size exceeds its bound.
    pub fn step(&self, machine: &Machine, scheduled: usize, waiting: usize) -> Result<(), Violation> {
        self.bounds.check(machine, scheduled, waiting)
    }

    /// Checks the final state of an idle world.
    ///
    /// # Errors
    /// Fails if a task is undecided despite enough honest workers, a standing is wrong, or a dissenter is
    /// uncorrected.
    pub fn check_final_state(
        &self,
        machine: &Machine,
        scenario: &Scenario,
        members: &impl WorkerStates,
    ) -> Result<(), Violation> {
        decided::check(&self.history, machine, scenario)?;
        self.standings.check(machine, scenario)?;
        corrected::check(&self.history, machine, scenario, members)
    }

    /// Returns whether the true outcome of the task that decides a search is accepted.
    #[must_use]
    pub fn is_decided(&self, search: Dropped) -> bool {
        superfluous::is_decided(&self.history, search)
    }

    pub fn history(&self) -> &WorldHistory {
        &self.history
    }
}
