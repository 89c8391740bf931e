//! Plans the phases of a computation of decimals as operations on a card's batches: binary splitting, quotients and
//! roots, and the change to base ten.
//!
//! No result of this module is believed, so no digit rests on its estimates of widths and errors.
//! `constants/checked_int/on_card.rs` checks each result through its [`NumberSummary`].

mod decimals;
mod newton;
mod subtree;
mod summary;

pub use decimals::{power_of_five, write_decimals};
pub use newton::{ScaledNumber, estimate_quotient, estimate_root};
pub use subtree::SubtreePlan;
pub use summary::{NumberSummary, summaries};
