//! Keeps a coordinator's disk from filling.
//!
//! | file | purpose |
//! |---|---|
//! | `measure.rs` | measures the disk, and finds the free pages of the database |
//! | `gate.rs` | slows and then refuses new work, so that a reserve stays free on every voter |
//! | `ballast.rs` | holds some space that other programs cannot take, and measures a quota with it |

pub(crate) mod ballast;
mod gate;
pub(crate) mod measure;

pub use gate::{FileClaim, NoRoom, RoomGate};
