//! Runs one job of long tasks on a fleet of unequal machines that come and go, in virtual time.
//!
//! The leader is the real driver. The network and the disk are sound here, because a [`World`](crate::World) tries their
//! faults. A fleet has what a world lacks: tasks of hours, progress and checkpoints, workers that are off for a night or
//! leave for good, and tickets that carry work to the next leader.
//!
//! ```text
//! coordinator simulate --fleets 1000                                                   small fleets, with their invariants
//! coordinator simulate --collude 0.1 --replicas 3 --tactic stall --referendums 100000  colluders on long tasks
//! cargo bench -p quorate-benches --bench fleet                                         two jobs on 2,000 workers
//! ```

mod campaign;
mod colluders;
mod invariants;
mod leader;
mod plan;
mod report;
mod worker;
mod world;

pub use campaign::FleetCampaign;
pub use plan::{Churn, Conduct, FleetPlan, PlannedMachine, TaskLengths};
pub use report::{FleetCounts, FleetReport};
pub use world::{run_fleet, run_fleet_with};
