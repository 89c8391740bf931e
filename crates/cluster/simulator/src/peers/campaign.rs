//! Runs worlds of peers with consecutive seeds, and sums their results.

use roles::{RoleKeeper, RoleSettings};

use super::{
    events::PeerChronicle,
    keeper::SimKeeper,
    scenario::PeerScenario,
    world::{PeerWorldReport, run_peer_world},
};
use crate::invariants::{SeedFailure, VIOLATIONS_KEPT_MAX};

#[derive(Debug, Clone, Default)]
pub struct PeerCampaign {
    next_seed: u64,
    pub worlds: u64,
    /// The counts of all worlds.
    pub chronicle: PeerChronicle,
    /// The longest time from the end of a world's faults to its goal.
    pub rested_after_ms_max: u64,
    /// The number of worlds that violated an invariant.
    pub violated: u64,
    /// The first few of them.
    pub failures: Vec<SeedFailure>,
}

impl PeerCampaign {
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self { next_seed: seed, ..Self::default() }
    }

    #[must_use]
    pub fn next_seed(&self) -> u64 {
        self.next_seed
    }

    /// Runs the next world with the real policy. With `keeps_lines` the report has a line for each event.
    pub fn run_next(&mut self, keeps_lines: bool) -> PeerWorldReport {
        self.run_next_with(&|settings| Box::new(RoleKeeper::new(settings)), keeps_lines)
    }

    /// Runs the next world with keepers from `make`.
    pub fn run_next_with(
        &mut self,
        make: &dyn Fn(RoleSettings) -> Box<dyn SimKeeper>,
        keeps_lines: bool,
    ) -> PeerWorldReport {
        let seed = self.next_seed;
        let report = run_peer_world(&PeerScenario::draw(seed), make, keeps_lines);
        self.next_seed = seed.wrapping_add(1);
        self.worlds += 1;
        self.chronicle.add_counts(&report.chronicle);
        self.rested_after_ms_max = self.rested_after_ms_max.max(report.rested_after_ms.unwrap_or(0));
        if let Some(violation) = report.violation.clone() {
            self.violated += 1;
            if self.failures.len() < VIOLATIONS_KEPT_MAX {
                let reproduced_by = format!("simulate --peer-worlds 1 --seed {seed} --show");
                self.failures.push(SeedFailure { seed, violation, reproduced_by });
            }
        }
        report
    }
}
