//! Holds what is counted and measured in a fleet.

use crate::invariants::Violation;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct FleetCounts {
    pub accepted: u64,
    /// Tasks that ended undecided or failed.
    pub unaccepted: u64,
    /// Accepted tasks whose value is wrong.
    pub wrong: u64,
    pub disputes: u64,
    /// The ballots in all verdicts.
    pub ballots: u64,
    pub leases: u64,
    /// Leases on which a worker went on with earlier work.
    pub continued: u64,
    pub failures: u64,
    pub departures: u64,
    pub elections: u64,
}

impl FleetCounts {
    pub(super) fn add(&mut self, other: &Self) {
        self.accepted += other.accepted;
        self.unaccepted += other.unaccepted;
        self.wrong += other.wrong;
        self.disputes += other.disputes;
        self.ballots += other.ballots;
        self.leases += other.leases;
        self.continued += other.continued;
        self.failures += other.failures;
        self.departures += other.departures;
        self.elections += other.elections;
    }
}

/// How a fleet ended.
#[derive(Debug, Clone)]
pub struct FleetReport {
    pub counts: FleetCounts,
    /// The time of the last verdict, or the horizon.
    pub ended_ms: u64,
    /// All work that was done, divided by that of computing each task once.
    pub computations: f64,
    /// The time in which the machines that were on could have computed each task as often as the quorum asks.
    pub ideal_ms: f64,
    /// The violation that stopped the fleet, if any.
    pub violation: Option<Violation>,
}
