//! Changes the cluster's key, in steps that a crash may interrupt anywhere.
//!
//! 1. The leader draws the new key and stores it beside the current one (`key_files.rs`).
//! 2. Each member fetches it under its own key, stores it, and signs the change (`approval.rs`, `service.rs`).
//! 3. With the signatures of a majority of the voters, the leader commits the change as an entry. That majority holds the new
//!    key, so a committed change can always be completed. One that is not committed leaves only an unused key.
//! 4. A member learns of the commit from its ledger, or from a member that shows the new key (`discovery.rs`).
//! 5. It stores the chain of changes, replaces its key, and restarts its coordinator on the same socket (`../restart.rs`). That
//!    ends every connection that the old key has opened.

mod approval;
mod discovery;
mod key_files;
mod service;
mod tokens;

pub(super) use self::{
    approval::prepare,
    discovery::{KeyDiscovery, next_change},
    key_files::switch_key,
    service::{RotationHost, RotationState, answer},
};
pub(crate) use self::{key_files::delete_next_keys, tokens::is_of_cluster};
