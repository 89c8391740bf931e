//! Chooses which peers are voters, reserves and spares.
//!
//! The leader observes all peers a few times a second, and carries out at most one [`RoleChange`] at a time. The crate
//! uses no clock, no randomness and no I/O, so the simulator runs the same code. The rules stand in `policy.rs`.
#![forbid(unsafe_code)]

mod attendance;
mod change;
mod delay;
mod keeper;
mod observation;
mod policy;
mod settings;
mod situation;

pub use change::{RoleAction, RoleChange, RoleReason};
pub use delay::RoleDelay;
pub use keeper::RoleKeeper;
pub use observation::{Candidate, PeerObservation};
pub use settings::RoleSettings;
