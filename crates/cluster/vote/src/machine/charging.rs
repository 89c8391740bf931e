//! Charges submitters for the time that their leases use, so that the schedule can share it fairly.

use job::task::Weight;
use wire::ballot::ReplicaId;

use super::Machine;

/// The minimum cost of a task, which covers its messages and its signature.
const CHARGE_US_MIN: u64 = 20;
/// The amount charged in advance for a heavy task, until the first replica of its job has finished.
const HEAVY_ADVANCE_US: u64 = 100_000;
/// The maximum amount charged in advance. Heartbeats charge for the rest of a longer task.
const ADVANCE_US_MAX: u64 = 2_000_000;

/// The event that triggers a charge.
#[derive(Debug, Clone, Copy)]
pub(super) enum Usage {
    /// The lease was just granted, and is charged in advance. Otherwise one job would take all the slots that
    /// become free at the same time.
    Leased,
    /// A heartbeat listed the replica.
    Running,
    /// The ballot arrived, with the compute time that the worker claims.
    Finished { compute_us: u64 },
}

impl Machine {
    /// Brings the charge for a lease up to date. A heavy task costs the time for which it holds a slot. A light task queues at
    /// its worker, so it costs what the worker measured, but no more than the age of its lease.
    pub(super) fn charge(&mut self, replica: &ReplicaId, usage: Usage, now_ms: u64) {
        let Some(job) = self.jobs.get_mut(&replica.job).filter(|job| !job.is_screening()) else { return };
        let Some(tally) =
            job.tallies.get_mut(replica.index).filter(|tally| tally.is_outstanding(replica.number))
        else {
            return;
        };
        let is_heavy = tally.terms().weight == Weight::Heavy;
        let Some(issued) = tally.replica_mut(replica.number) else { return };
        let age_us = (issued.age_ms(now_ms) + 1).saturating_mul(1000);
        let total_us = match usage {
            Usage::Leased => {
                let unknown_us = if is_heavy { HEAVY_ADVANCE_US } else { CHARGE_US_MIN };
                job.last_used_us.unwrap_or(unknown_us).min(ADVANCE_US_MAX)
            }
            Usage::Running if is_heavy => age_us.max(issued.charged_us),
            Usage::Running => issued.charged_us,
            Usage::Finished { compute_us } => *job.last_used_us.insert(if is_heavy {
                age_us
            } else {
                compute_us.clamp(CHARGE_US_MIN, age_us)
            }),
        };
        let more_us = total_us.wrapping_sub(issued.charged_us).cast_signed();
        issued.charged_us = total_us;
        job.served_ms = now_ms;
        job.was_served = true;
        if more_us != 0 {
            self.schedule.charge(replica.job, job, more_us);
        }
    }
}
