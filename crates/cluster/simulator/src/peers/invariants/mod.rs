//! Checks a world of peers. The checks keep their own records, and share no code with the policy.
//!
//! | where | invariant |
//! |---|---|
//! | `decisions.rs` | Each change and each release is safe and justified by what the leader has observed. |
//! | `rest.rs` | Once the faults end, the roles reach their goal in bounded time and with a bounded number of changes. |
//! | `../world.rs` | Each leader has every committed entry, and the machines that will return are a majority. |
//!
//! `tests/simulation/peers/planted.rs` wraps the policy with deliberate bugs, which these checks must catch.

mod decisions;
mod rest;

pub(super) use decisions::DecisionChecker;
pub(super) use rest::{changes_max, rest_after_ms_max, unrest};
