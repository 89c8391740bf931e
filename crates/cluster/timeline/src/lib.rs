//! Remembers who computed which replica when, and how fast jobs and workers advance. The leader reports its leases, ballots
//! and verdicts here, and clients draw the result. No decision depends on it, and nothing of it is stored.
//!
//! Its memory is bounded. It follows a task only while the vote has that task's tally, and then keeps one *bar* for each
//! replica. A worker with too many bars has its older ones merged, so that no replica goes uncounted.
#![forbid(unsafe_code)]

mod bar;
mod rates;
mod recorder;
mod sums;
mod view;

pub use bar::ComputePlace;
pub use recorder::{BARS_MAX, TaskEnding, Timeline, VoteFacts};
pub use view::{BARS_SHOWN_MAX, LaneOwner};
