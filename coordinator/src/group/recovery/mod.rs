//! Recovers a cluster that has lost its majority, and keeps two generations of it from deciding at once.
//!
//! A survivor signs a generation with its member key, and goes on alone. Coordinators then compare their generations. A
//! coordinator that hears of a valid successor is *superseded*: it stores that, leaves Raft, and only answers reads.
//!
//! | file | purpose |
//! |---|---|
//! | `beginning.rs` | begins a generation in a stopped state directory |
//! | `alone_flag.rs` | lets `--alone` act once |
//! | `rule.rs` | decides which of two generations counts |
//! | `stored.rs` | stores what a coordinator knows of generations |
//! | `asking.rs` | sends the requests about generations |
//! | `keeper.rs` | holds that knowledge while the coordinator runs, and stops it from deciding |
//! | `hearing.rs` | answers the requests, and acts on another coordinator's report |
//! | `retired_callers.rs` | answers a coordinator whose cluster key is retired |
//! | `contacts.rs` | chooses whom to ask, and when |
//! | `returning.rs` | lets a superseded member give up its ledger |

mod alone_flag;
pub(crate) mod asking;
mod beginning;
mod contacts;
mod hearing;
mod keeper;
mod retired_callers;
pub(crate) mod returning;
mod rule;
mod stored;

pub(crate) use alone_flag::{AloneFlag, LAST_START_FILE};
pub(crate) use beginning::{Survivor, address_before_recovery};
pub(super) use keeper::{GenerationKeeper, KeeperContext};
pub(crate) use rule::member_identity;
pub(crate) use stored::GENERATIONS_FILE;
