//! Runs the policy that chooses coordinators among peers, in worlds under a virtual clock.
//!
//! The [`roles::RoleKeeper`] is the real one, and each term has a new one. Everything around it is a model:
//!
//! | file | what it models |
//! |---|---|
//! | `scenario.rs` | the machines, their zones and the faults that a seed gives |
//! | `machines.rs` | which machines run, and which reach each other |
//! | `raft.rs` | logs, elections and joint consensus |
//! | `steward.rs` | what a leader observes, up to two seconds late, and how it carries out a change |
//! | `world.rs` | the clock, the faults, the operator, and peers that stop |
//!
//! The model leaves out verdicts, gossip, split votes and links that fail in one direction. A machine is lost for good
//! only if the others are still a majority, since no policy survives more. The checks stand in `invariants/`.
//!
//! ```text
//! coordinator simulate --peer-worlds 1000                  a campaign, in a table
//! coordinator simulate --peer-worlds 1 --seed 42 --show    every event of one world
//! ```

mod campaign;
mod events;
mod invariants;
mod keeper;
mod machines;
mod raft;
mod scenario;
mod steward;
mod world;

pub use campaign::PeerCampaign;
pub use events::{PeerChronicle, PeerEvent};
pub use keeper::SimKeeper;
pub use scenario::{FaultTarget, MachineKind, MachinePlan, PeerFault, PeerFaultKind, PeerScenario};
pub use world::{PeerWorldReport, run_peer_world};
