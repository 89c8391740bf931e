//! The leases of a tally: given, renewed, ended, resumed, and overlooked when nobody else is left to be asked.
//!
//! Replicas have consecutive numbers, from one that differs in each life of the coordinator. A machine that is made again
//! from its ledger does not know what it had leased, and workers may still speak about that: with other numbers they cannot
//! be taken to speak about what is leased today.

use std::sync::Arc;

use wire::{identity::NodeId, limits::LEASE_RENEWALS_MAX, message::AuditOrder};

use super::{Issued, Lease, PARDONS_MAX, Placement, Tally};

/// How many leases of one task a worker may have: one that comes and goes must not use up those of the others.
pub(super) const LEASES_PER_WORKER_MAX: u32 = 8;

/// A task may be leased as often as if it had at least so many seats: one worker cannot use that up.
const SEATS_FOR_ATTEMPTS_MIN: u32 = 4;

/// How often a worker on which a task waits alone may say that it is no further than before.
const IDLE_RENEWALS_MAX: u32 = 16;

impl Tally {
    fn place(&self, number: u32) -> Option<usize> {
        usize::try_from(number.checked_sub(self.rules.first_number)?).ok()
    }

    /// The replica with this number, if it was leased in this life.
    pub(crate) fn replica(&self, number: u32) -> Option<&Issued> {
        self.issued.get(self.place(number)?)
    }

    pub(crate) fn replica_mut(&mut self, number: u32) -> Option<&mut Issued> {
        let place = self.place(number)?;
        self.issued.get_mut(place)
    }

    /// How many replicas were leased in this life.
    pub(super) fn issued_count(&self) -> u32 {
        u32::try_from(self.issued.len()).unwrap_or(u32::MAX)
    }

    /// How many of them were to compute, or to audit this: a trial must not use up the leases of the next one. Those that a
    /// worker was too small for do not count.
    pub(super) fn attempts_at(&self, audit: Option<AuditOrder>) -> u32 {
        let attempts = self.issued.iter().filter(|issued| issued.audit == audit && !issued.declined).count();
        u32::try_from(attempts).unwrap_or(u32::MAX)
    }

    /// A flapping cluster must not lease one task for ever.
    pub(super) fn attempts_max(&self) -> u32 {
        self.rules.seats_max.max(SEATS_FOR_ATTEMPTS_MIN).saturating_mul(LEASES_PER_WORKER_MAX)
    }

    /// How many leases a worker had to compute, or to audit this.
    pub(super) fn leases_of(&self, worker: &NodeId, audit: Option<AuditOrder>) -> u32 {
        let is_like =
            |issued: &&Issued| issued.worker == *worker && issued.audit == audit && !issued.declined;
        let leases = self.issued.iter().filter(is_like).count();
        u32::try_from(leases).unwrap_or(u32::MAX)
    }

    /// Leases a replica; returns its number and when the lease expires. A worker that lost the same replica with its
    /// connection has it again: one that comes and goes uses up no replicas of the others.
    pub(crate) fn lease(
        &mut self,
        worker: NodeId,
        operator: Arc<str>,
        Placement { engine, device, formula, audit }: Placement,
        now_ms: u64,
    ) -> (u32, u64) {
        let expires_ms = now_ms + self.rules.lease_ms;
        let lease = Some(Lease::until(expires_ms));
        let first_number = self.rules.first_number;
        let again = self.issued.iter_mut().zip(first_number..).find(|(issued, _)| {
            issued.interrupted
                && (issued.worker, issued.engine, issued.formula) == (worker, engine, formula)
                && issued.audit == audit
                && (&issued.operator, &issued.device) == (&operator, &device)
        });
        if let Some((issued, number)) = again {
            issued.lease = lease;
            (issued.leased_ms, issued.charged_us) = (now_ms, 0);
            (issued.interrupted, issued.declined) = (false, false);
            return (number, expires_ms);
        }
        let number = first_number.saturating_add(self.issued_count());
        self.issued.push(Issued {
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

    /// Whether a replica was lost with its worker's connection, which the worker may have again.
    pub(super) fn may_have_again(&self, worker: &NodeId) -> bool {
        self.issued.iter().any(|issued| issued.worker == *worker && issued.interrupted)
    }

    /// A lease that is out ends with its worker's connection.
    pub(crate) fn interrupt(&mut self, number: u32) {
        if let Some(issued) = self.replica_mut(number) {
            issued.interrupted = issued.lease.is_some();
        }
    }

    /// The worker is told that replica `number` is over for it.
    pub(crate) fn dismiss(&mut self, number: u32) {
        if let Some(issued) = self.replica_mut(number) {
            issued.interrupted = false;
        }
    }

    /// Puts an earlier lease of replica `number` out again; returns when it expires.
    pub(crate) fn resume(&mut self, number: u32, now_ms: u64) -> Option<u64> {
        let expires_ms = now_ms + self.rules.lease_ms;
        let issued = self.replica_mut(number)?;
        issued.interrupted = false;
        (issued.leased_ms, issued.charged_us) = (now_ms, 0);
        issued.lease = Some(Lease::until(expires_ms));
        Some(expires_ms)
    }

    /// Whether the lease of replica `number` is out.
    pub(crate) fn is_out(&self, number: u32) -> bool {
        self.replica(number).is_some_and(|issued| issued.lease.is_some())
    }

    /// Whether replica `number` was ever leased to `worker`.
    pub(crate) fn was_leased(&self, number: u32, worker: &NodeId) -> bool {
        self.replica(number).is_some_and(|issued| issued.worker == *worker)
    }

    /// Ends a lease, if it is out; returns when its timer would go off.
    pub(crate) fn end_lease(&mut self, number: u32) -> Option<u64> {
        Some(self.replica_mut(number)?.lease.take()?.timer_ms)
    }

    /// The timer of a lease that is out was set anew.
    pub(crate) fn note_timer(&mut self, number: u32, timer_ms: u64) {
        if let Some(lease) = self.replica_mut(number).and_then(|issued| issued.lease.as_mut()) {
            lease.timer_ms = timer_ms;
        }
    }

    /// Renews a lease that is out. Whether its worker is not waited for from now on, because it gets no further.
    pub(crate) fn renew(&mut self, number: u32, permille: u16, now_ms: u64) -> bool {
        let lease_ms = self.rules.lease_ms;
        let is_audited = self.rules.bar.audit.is_some();
        let mut furthest = self.permille;
        let mut is_given_up = false;
        if let Some(lease) = self.replica_mut(number).and_then(|issued| issued.lease.as_mut())
            && lease.renewals < LEASE_RENEWALS_MAX
        {
            lease.renewals += 1;
            lease.expires_ms = now_ms + lease_ms;
            let before = lease.permille;
            lease.permille = before.max(permille.min(1000));
            lease.idle_renewals = if lease.permille > before { 0 } else { lease.idle_renewals + 1 };
            furthest = furthest.max(lease.permille);
            is_given_up = is_audited && lease.idle_renewals == IDLE_RENEWALS_MAX;
        }
        self.permille = furthest;
        is_given_up
    }

    /// When a lease that is out expires, in milliseconds.
    pub(crate) fn lease_expires_ms(&self, number: u32) -> Option<u64> {
        self.replica(number)?.lease.as_ref().map(|lease| lease.expires_ms)
    }

    /// A worker has let its lease expire: others are asked before it.
    pub(crate) fn note_expired(&mut self, worker: NodeId) {
        let times = self.expired.entry(worker).or_default();
        *times = times.saturating_add(1);
    }

    /// Whether there is a vacant seat, and workers that could be asked if one more expired lease were overlooked.
    pub(crate) fn may_pardon(&self) -> bool {
        self.pardoned < PARDONS_MAX
            && self.expired.values().any(|times| *times > self.pardoned)
            && self.vacant_seats() > 0
    }

    /// Overlooks one more expired lease in every worker.
    pub(crate) fn pardon(&mut self) {
        self.pardoned += 1;
    }
}

impl Issued {
    /// Whether the worker says again and again that it is no further. Where one alone is asked, to compute or to audit, it is
    /// not waited for: another is asked beside it, and what it says later still counts.
    pub(super) fn is_idle(&self) -> bool {
        self.lease.as_ref().is_some_and(|lease| lease.idle_renewals >= IDLE_RENEWALS_MAX)
    }

    /// How long ago it was leased, in milliseconds.
    pub(crate) fn age_ms(&self, now_ms: u64) -> u64 {
        now_ms.saturating_sub(self.leased_ms)
    }

    /// How far the worker says it is, in thousandths, while it computes.
    pub(crate) fn permille(&self) -> Option<u16> {
        self.lease.as_ref().map(|lease| lease.permille)
    }
}
