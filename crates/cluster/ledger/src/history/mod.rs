//! Reads and upgrades what earlier versions stored. These formats are frozen.
//!
//! | format | written now | earlier | upgrade |
//! |---|---|---|---|
//! | database | layout 3 | 1 and 2 (`layouts.rs`) | the first start records layout 3, which earlier versions refuse |
//! | journal | that of the crate [`::journal`] | that of layouts 1 and 2 (`journal.rs`) | the first start replays and erases it |
//! | state snapshot | `state-2` | `0.2.0/state-1` and `0.2.0/state-2` (`snapshots.rs`) | the next snapshot replaces it |

pub(crate) mod journal;
pub(crate) mod layouts;
pub(crate) mod snapshots;
