//! Grants, renews, interrupts and ends the leases of one tally.
//!
//! Replicas are numbered consecutively from a start that differs in each run of the coordinator. A machine
//! that is restored from the ledger does not know the earlier leases, but workers may still report on them.
//! Fresh numbers keep such reports from being mistaken for reports on current leases.

use std::sync::Arc;

use wire::identity::NodeId;

use super::{
    IssuedReplica, Placement, Tally,
    progress::Progress,
    replica::{ActiveLease, IDLE_RENEWALS_MAX, Interruption, ReplicaState},
};

/// The maximum number of replicas of one task per worker, so that a flapping worker cannot fill the leader's memory.
const REPLICAS_PER_WORKER_MAX: usize = 32;

/// A worker that is alive, and lets a lease expire this many times in a row, has failed the task.
const LAPSES_MAX: u32 = 8;

/// What the expiry of a lease leads to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Lapse {
    /// The worker keeps the replica, and its seat gets company.
    Silent,
    Failed,
}

impl Tally {
    fn index_of(&self, number: u32) -> Option<usize> {
        usize::try_from(number.checked_sub(self.rules.first_number)?).ok()
    }

    /// Returns `None` unless this machine leased the replica.
    pub fn replica(&self, number: u32) -> Option<&IssuedReplica> {
        self.issued.get(self.index_of(number)?)
    }

    pub(crate) fn replica_mut(&mut self, number: u32) -> Option<&mut IssuedReplica> {
        let index = self.index_of(number)?;
        self.issued.get_mut(index)
    }

    /// All replicas with their numbers.
    pub(crate) fn numbered(&self) -> impl Iterator<Item = (u32, &IssuedReplica)> {
        (self.rules.first_number..).zip(&self.issued)
    }

    /// The replicas under lease, with their numbers.
    pub fn outstanding(&self) -> impl Iterator<Item = (u32, &IssuedReplica)> {
        self.numbered().filter(|(_, issued)| issued.is_leased())
    }

    /// The number of outstanding replicas, excluding audits.
    pub(super) fn outstanding_count(&self) -> u32 {
        let computing = self.outstanding().filter(|(_, issued)| issued.audit.is_none());
        u32::try_from(computing.count()).unwrap_or(u32::MAX)
    }

    /// Returns whether a worker may get a further lease. It must hold none, and must not have failed the task.
    pub(super) fn may_lease_to(&self, worker: &NodeId) -> bool {
        if self.excluded.contains(worker) {
            return false;
        }
        let mut own = self.issued.iter().filter(|issued| issued.worker == *worker);
        own.clone().count() < REPLICAS_PER_WORKER_MAX && !own.any(IssuedReplica::is_leased)
    }

    /// Leases a replica, and returns its number. A worker that had a matching replica gets the same number again, and is
    /// as late as it was.
    pub(crate) fn lease(
        &mut self,
        worker: NodeId,
        operator: Arc<str>,
        placement: Placement,
        now_ms: u64,
    ) -> u32 {
        let is_same = |issued: &IssuedReplica| {
            matches!(issued.state, ReplicaState::Interrupted(_) | ReplicaState::Forfeited)
                && issued.worker == worker
                && issued.operator == operator
                && issued.placement() == placement
        };
        let earlier = self.numbered().find(|(_, issued)| is_same(issued));
        let kept_seat = earlier.filter(|(_, issued)| issued.holds_seat()).map(|(_, issued)| issued.seat);
        let earlier = earlier.map(|(number, _)| number);
        let seat = match kept_seat {
            _ if placement.audit.is_some() || !self.is_open() => 0,
            Some(seat) => seat,
            None => self.choose_seat(&operator),
        };
        let number =
            earlier.unwrap_or_else(|| self.issue(IssuedReplica::new(worker, operator, placement, now_ms)));
        if let Some(issued) = self.replica_mut(number) {
            issued.seat = seat;
            if let ReplicaState::Interrupted(Interruption { since_ms, .. }) = issued.state {
                issued.progress.continue_after(now_ms.saturating_sub(since_ms));
            } else {
                issued.is_late = false;
                issued.progress = Progress::begin(now_ms, false);
            }
        }
        self.resume(number, now_ms);
        number
    }

    /// Leases the seat that an earlier leader gave to this worker, and returns the replica's new number.
    pub(crate) fn adopt(
        &mut self,
        worker: NodeId,
        operator: Arc<str>,
        placement: Placement,
        seat: u32,
        now_ms: u64,
    ) -> u32 {
        self.shares_seats = true;
        let progress = Progress::begin(now_ms, true);
        let issued =
            IssuedReplica { seat, progress, ..IssuedReplica::new(worker, operator, placement, now_ms) };
        let number = self.issue(issued);
        self.resume(number, now_ms);
        number
    }

    fn issue(&mut self, issued: IssuedReplica) -> u32 {
        let earlier = u32::try_from(self.issued.len()).unwrap_or(u32::MAX);
        self.issued.push(issued);
        self.rules.first_number.saturating_add(earlier)
    }

    /// Returns whether the task still has a use for an interrupted replica.
    pub(crate) fn may_resume(&self, number: u32) -> bool {
        let Some(issued) = self.replica(number).filter(|issued| issued.is_interrupted()) else {
            return false;
        };
        let trial = self.trial().filter(|_| self.is_open());
        match (issued.audit, trial) {
            (Some(order), Some(trial)) => {
                order == trial.order
                    && self.vacant_audits(trial) > 0
                    && self.may_audit(&issued.worker, trial, true)
            }
            (Some(_), None) => false,
            (None, _) if self.is_open() => {
                self.may_ask(&issued.worker) && self.is_seat_open(issued.seat) && self.has_room()
            }
            (None, _) => self.may_ask(&issued.worker) && self.vacant_seats() > 0,
        }
    }

    /// Gives a replica a new lease. Its computation goes on.
    pub(crate) fn resume(&mut self, number: u32, now_ms: u64) {
        let lease = ActiveLease::until(now_ms + self.rules.lease_ms);
        if let Some(issued) = self.replica_mut(number) {
            issued.leased_ms = now_ms;
            issued.charged_us = 0;
            issued.state = ReplicaState::Leased(lease);
        }
    }

    /// Returns whether the replica with this number is under lease.
    pub fn is_outstanding(&self, number: u32) -> bool {
        self.replica(number).is_some_and(IssuedReplica::is_leased)
    }

    pub(crate) fn was_leased(&self, number: u32, worker: &NodeId) -> bool {
        self.replica(number).is_some_and(|issued| issued.worker == *worker)
    }

    /// Closes a replica that is outstanding or interrupted. Returns the deadline of its timer, if it was outstanding.
    pub(crate) fn end_lease(&mut self, number: u32) -> Option<u64> {
        let issued =
            self.replica_mut(number).filter(|issued| issued.is_leased() || issued.is_interrupted())?;
        let timer_ms = issued.lease().map(|lease| lease.timer_ms);
        issued.state = ReplicaState::Closed;
        timer_ms
    }

    /// Lets the worker of a lease that has just ended get the replica again.
    pub(crate) fn interrupt(&mut self, number: u32, interruption: Interruption) {
        if let Some(issued) = self.replica_mut(number) {
            issued.state = ReplicaState::Interrupted(interruption);
        }
    }

    /// Ends the claim of a replica without a lease to its seat.
    pub(crate) fn forfeit(&mut self, number: u32) {
        if let Some(issued) = self.replica_mut(number) {
            issued.state = ReplicaState::Forfeited;
        }
    }

    /// Stops waiting for the absent workers that were awaited until `deadline_ms` at most. Returns whether there were any.
    pub(crate) fn stop_awaiting(&mut self, deadline_ms: u64) -> bool {
        let mut is_changed = false;
        for issued in &mut self.issued {
            if let ReplicaState::Interrupted(interruption) = &mut issued.state {
                is_changed |=
                    interruption.awaited_until_ms.take_if(|until_ms| *until_ms <= deadline_ms).is_some();
            }
        }
        is_changed
    }

    /// Renews an outstanding lease. Returns whether that changes which replicas the tally waits for.
    pub(crate) fn renew(&mut self, number: u32, permille: u16, now_ms: u64) -> bool {
        let expires_ms = now_ms + self.rules.lease_ms;
        let is_audited = self.rules.acceptance.audit.is_some();
        let Some(issued) = self.replica_mut(number).filter(|issued| issued.is_leased()) else { return false };
        let has_advanced = issued.progress.report(permille, now_ms);
        let permille = issued.progress.permille();
        let Some(lease) = issued.lease_mut() else { return false };
        let was_silent = std::mem::take(&mut lease.is_silent);
        lease.expires_ms = expires_ms;
        lease.lapses = 0;
        lease.idle_renewals = if has_advanced { 0 } else { lease.idle_renewals.saturating_add(1) };
        let has_stalled = is_audited && lease.idle_renewals == IDLE_RENEWALS_MAX;
        self.permille = self.permille.max(permille);
        was_silent || has_stalled
    }

    pub(crate) fn lease_expires_ms(&self, number: u32) -> Option<u64> {
        Some(self.replica(number)?.lease()?.expires_ms)
    }

    /// Records the new deadline of a lease's timer.
    pub(crate) fn note_timer(&mut self, number: u32, timer_ms: u64) {
        if let Some(lease) = self.replica_mut(number).and_then(IssuedReplica::lease_mut) {
            lease.timer_ms = timer_ms;
        }
    }

    /// Extends a lease that has expired. Only the lapses of a worker that `is_alive` count against it.
    pub(crate) fn lapse(&mut self, number: u32, is_alive: bool, now_ms: u64) -> Lapse {
        let expires_ms = now_ms + self.rules.lease_ms;
        let Some(lease) = self.replica_mut(number).and_then(IssuedReplica::lease_mut) else {
            return Lapse::Silent;
        };
        lease.expires_ms = expires_ms;
        lease.is_silent = true;
        lease.lapses += u32::from(is_alive);
        if lease.lapses < LAPSES_MAX { Lapse::Silent } else { Lapse::Failed }
    }
}
