//! Grants, renews, ends and resumes the leases of one tally, and pardons expired leases when no other worker
//! is eligible.
//!
//! Replicas are numbered consecutively from a start that differs in each run of the coordinator. A machine
//! that is restored from the ledger does not know the earlier leases, but workers may still report on them.
//! Fresh numbers keep such reports from being mistaken for reports on current leases.

use std::sync::Arc;

use wire::{identity::NodeId, limits::LEASE_RENEWALS_MAX, message::AuditOrder};

use super::{ActiveLease, IssuedReplica, PARDONS_MAX, Placement, Tally};

/// The maximum number of leases of one task per worker, so that a flapping worker cannot use up the task's
/// attempts.
pub(super) const LEASES_PER_WORKER_MAX: u32 = 8;

/// The minimum number of seats from which the attempt limit is computed, so that one worker cannot use up all
/// attempts.
const SEATS_FOR_ATTEMPTS_MIN: u32 = 4;

/// How many renewals without progress a worker gets while a task depends on that worker alone.
const IDLE_RENEWALS_MAX: u32 = 16;

impl Tally {
    fn index_of(&self, number: u32) -> Option<usize> {
        usize::try_from(number.checked_sub(self.rules.first_number)?).ok()
    }

    /// Returns `None` unless this machine leased the replica.
    pub(crate) fn replica(&self, number: u32) -> Option<&IssuedReplica> {
        self.issued.get(self.index_of(number)?)
    }

    pub(crate) fn replica_mut(&mut self, number: u32) -> Option<&mut IssuedReplica> {
        let index = self.index_of(number)?;
        self.issued.get_mut(index)
    }

    /// The number of replicas that this machine has leased.
    pub(super) fn issued_count(&self) -> u32 {
        u32::try_from(self.issued.len()).unwrap_or(u32::MAX)
    }

    /// Counts the attempts at computing (`None`) or at one audit. They are counted separately, so that one
    /// trial cannot use up the attempts of the next. Replicas declined for lack of memory do not count.
    pub(super) fn attempts_at(&self, audit: Option<AuditOrder>) -> u32 {
        let attempts = self.issued.iter().filter(|issued| issued.audit == audit && !issued.declined).count();
        u32::try_from(attempts).unwrap_or(u32::MAX)
    }

    /// Bounds the attempts, so that a flapping cluster does not lease one task forever.
    pub(super) fn attempts_max(&self) -> u32 {
        self.rules.seats_max.max(SEATS_FOR_ATTEMPTS_MIN).saturating_mul(LEASES_PER_WORKER_MAX)
    }

    /// Counts one worker's attempts at computing (`None`) or at one audit.
    pub(super) fn leases_of(&self, worker: &NodeId, audit: Option<AuditOrder>) -> u32 {
        let is_attempt =
            |issued: &&IssuedReplica| issued.worker == *worker && issued.audit == audit && !issued.declined;
        let leases = self.issued.iter().filter(is_attempt).count();
        u32::try_from(leases).unwrap_or(u32::MAX)
    }

    /// Leases a replica, and returns its number and expiry time. A worker that lost a matching replica
    /// through a disconnection gets the same number again, so a flapping worker uses up no attempts.
    pub(crate) fn lease(
        &mut self,
        worker: NodeId,
        operator: Arc<str>,
        Placement { engine, device, formula, audit }: Placement,
        now_ms: u64,
    ) -> (u32, u64) {
        let expires_ms = now_ms + self.rules.lease_ms;
        let lease = Some(ActiveLease::until(expires_ms));
        let first_number = self.rules.first_number;
        let interrupted = self.issued.iter_mut().zip(first_number..).find(|(issued, _)| {
            issued.interrupted
                && (issued.worker, issued.engine, issued.formula) == (worker, engine, formula)
                && issued.audit == audit
                && (&issued.operator, &issued.device) == (&operator, &device)
        });
        if let Some((issued, number)) = interrupted {
            issued.lease = lease;
            issued.leased_ms = now_ms;
            issued.charged_us = 0;
            issued.interrupted = false;
            issued.declined = false;
            return (number, expires_ms);
        }
        let number = first_number.saturating_add(self.issued_count());
        self.issued.push(IssuedReplica {
            worker,
            operator,
            engine,
            device,
            formula,
            audit,
            lease,
            leased_ms: now_ms,
            charged_us: 0,
            interrupted: false,
            declined: false,
        });
        (number, expires_ms)
    }

    /// Returns whether the worker has an interrupted replica that it may get again.
    pub(super) fn has_interrupted(&self, worker: &NodeId) -> bool {
        self.issued.iter().any(|issued| issued.worker == *worker && issued.interrupted)
    }

    /// Marks an outstanding replica as interrupted, so that its worker may get it again.
    pub(crate) fn interrupt(&mut self, number: u32) {
        if let Some(issued) = self.replica_mut(number) {
            issued.interrupted = issued.lease.is_some();
        }
    }

    /// Clears the interruption of a replica whose worker is being sent a cancellation.
    pub(crate) fn dismiss(&mut self, number: u32) {
        if let Some(issued) = self.replica_mut(number) {
            issued.interrupted = false;
        }
    }

    /// Reinstates an earlier lease, and returns its expiry time.
    pub(crate) fn resume(&mut self, number: u32, now_ms: u64) -> Option<u64> {
        let expires_ms = now_ms + self.rules.lease_ms;
        let issued = self.replica_mut(number)?;
        issued.interrupted = false;
        issued.leased_ms = now_ms;
        issued.charged_us = 0;
        issued.lease = Some(ActiveLease::until(expires_ms));
        Some(expires_ms)
    }

    /// Returns whether the replica with this number is under lease.
    pub fn is_outstanding(&self, number: u32) -> bool {
        self.replica(number).is_some_and(|issued| issued.lease.is_some())
    }

    pub(crate) fn was_leased(&self, number: u32, worker: &NodeId) -> bool {
        self.replica(number).is_some_and(|issued| issued.worker == *worker)
    }

    /// Ends a lease if it is outstanding, and returns the deadline of its timer.
    pub(crate) fn end_lease(&mut self, number: u32) -> Option<u64> {
        Some(self.replica_mut(number)?.lease.take()?.timer_ms)
    }

    /// Records the new deadline of a lease's timer.
    pub(crate) fn note_timer(&mut self, number: u32, timer_ms: u64) {
        if let Some(lease) = self.replica_mut(number).and_then(|issued| issued.lease.as_mut()) {
            lease.timer_ms = timer_ms;
        }
    }

    /// Renews an outstanding lease. Returns `true` if this renewal marks the worker as stalled, so that the
    /// tally stops waiting for it.
    pub(crate) fn renew(&mut self, number: u32, permille: u16, now_ms: u64) -> bool {
        let lease_ms = self.rules.lease_ms;
        let is_audited = self.rules.acceptance.audit.is_some();
        let mut furthest = self.permille;
        let mut is_stalled = false;
        if let Some(lease) = self.replica_mut(number).and_then(|issued| issued.lease.as_mut())
            && lease.renewals < LEASE_RENEWALS_MAX
        {
            lease.renewals += 1;
            lease.expires_ms = now_ms + lease_ms;
            let before = lease.permille;
            lease.permille = before.max(permille.min(1000));
            lease.idle_renewals = if lease.permille > before { 0 } else { lease.idle_renewals + 1 };
            furthest = furthest.max(lease.permille);
            is_stalled = is_audited && lease.idle_renewals == IDLE_RENEWALS_MAX;
        }
        self.permille = furthest;
        is_stalled
    }

    pub(crate) fn lease_expires_ms(&self, number: u32) -> Option<u64> {
        self.replica(number)?.lease.as_ref().map(|lease| lease.expires_ms)
    }

    /// Counts an expired lease against a worker. Other workers are then preferred.
    pub(crate) fn note_expired(&mut self, worker: NodeId) {
        let times = self.expired.entry(worker).or_default();
        *times = times.saturating_add(1);
    }

    /// Returns whether a seat is vacant and some worker is excluded by expired leases that may still be
    /// pardoned.
    pub(crate) fn may_pardon(&self) -> bool {
        self.pardoned < PARDONS_MAX
            && self.expired.values().any(|times| *times > self.pardoned)
            && self.vacant_seats() > 0
    }

    /// Pardons one more expired lease for every worker.
    pub(crate) fn pardon(&mut self) {
        self.pardoned += 1;
    }
}

impl IssuedReplica {
    /// Returns whether the worker has repeatedly renewed without progress. If the task depends on this worker
    /// alone, to compute or to audit, a second worker is then asked as well. A later ballot from the stalled
    /// worker still counts.
    pub(super) fn is_stalled(&self) -> bool {
        self.lease.as_ref().is_some_and(|lease| lease.idle_renewals >= IDLE_RENEWALS_MAX)
    }

    pub(crate) fn age_ms(&self, now_ms: u64) -> u64 {
        now_ms.saturating_sub(self.leased_ms)
    }

    /// The progress that the worker last reported, in thousandths. `None` if the lease has ended.
    pub(crate) fn permille(&self) -> Option<u16> {
        self.lease.as_ref().map(|lease| lease.permille)
    }
}
