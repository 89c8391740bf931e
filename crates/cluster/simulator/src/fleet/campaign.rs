//! Runs small fleets with consecutive seeds, and sums their results.

use driver::Decider;
use vote::{Config, Machine};

use super::{FleetCounts, FleetPlan, run_fleet_with};
use crate::invariants::{SeedFailure, VIOLATIONS_KEPT_MAX};

#[derive(Debug, Clone, Default)]
pub struct FleetCampaign {
    next_seed: u64,
    pub fleets: u64,
    /// The counts of all fleets.
    pub counts: FleetCounts,
    /// The number of fleets that violated an invariant.
    pub violated: u64,
    /// The first few of them.
    pub failures: Vec<SeedFailure>,
}

impl FleetCampaign {
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self { next_seed: seed, ..Self::default() }
    }

    /// Runs the next fleet with the real machine.
    pub fn run_next(&mut self) {
        self.run_next_with(&Machine::new);
    }

    /// Runs the next fleet with deciders from `make`.
    pub fn run_next_with<D: Decider>(&mut self, make: &dyn Fn(Config, [u8; 32]) -> D) {
        let seed = self.next_seed;
        let report = run_fleet_with(&FleetPlan::draw(seed), make);
        self.next_seed = seed.wrapping_add(1);
        self.fleets += 1;
        self.counts.add(&report.counts);
        if let Some(violation) = report.violation {
            self.violated += 1;
            if self.failures.len() < VIOLATIONS_KEPT_MAX {
                let reproduced_by = format!("simulate --fleets 1 --seed {seed}");
                self.failures.push(SeedFailure { seed, violation, reproduced_by });
            }
        }
    }
}
