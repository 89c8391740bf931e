//! Runs a coordinator as a member of a group that replicates one ledger, so that jobs continue while any
//! minority of the members is down.
//!
//! The [`group`] crate implements consensus and leader election, and this module connects it to the
//! coordinator. The leader runs the vote and proposes its entries. Followers hold a byte-identical ledger and
//! can take over. A standalone coordinator commits directly to its own disk.
//!
//! | file | purpose |
//! |---|---|
//! | `launch.rs` | prepares the start of a coordinator |
//! | `lifecycle.rs` | runs the coordinator as standalone, follower or leader |
//! | `membership.rs` | stores this coordinator's membership on disk |
//! | `proposer.rs` | proposes the vote's entries to the group while this coordinator leads |
//! | `shared_ledger.rs` | applies committed proposals to the ledger |
//! | `member_service.rs` | serves the requests of other coordinators |
//! | `member_calls.rs` | lists the other members, and sends them requests |
//! | `monitor.rs` | probes the other members and warns the operator |
//! | `entry_levels.rs` | stores which entries the other members can read |
//! | `absentees.rs` | names the members that do not answer, for those warnings |
//! | `stop_warning.rs` | warns if a stop leaves the group without a majority |
//! | `relocation.rs` | follows changes of addresses, and makes a leader resign that nobody can call |
//! | `own_address.rs` | finds an address at which other machines reach this one |
//! | `hints.rs` | reads the addresses that the state directory knows |
//! | `cosigning.rs` | collects the members' signatures on a ledger root |
//! | `ledger_copier.rs` | copies missing entries from a running coordinator |
//! | `standalone.rs` | applies the whole log of a member whose group is lost |
//! | `recovery/` | begins a new generation, and stops the members of older ones |
//! | `joining.rs` | fetches the key and the ledger for a new member |
//! | `rotation/` | changes the cluster's key |
//! | `restart.rs` | starts the coordinator, and again with each new key |
//! | `steward/` | keeps the roles of peers while this coordinator leads |
//! | `roster_file.rs` | stores the roster of a member that is no peer |

mod absentees;
mod cosigning;
mod entry_levels;
pub(crate) mod hints;
pub mod joining;
pub mod launch;
pub mod ledger_copier;
mod lifecycle;
mod member_calls;
mod member_service;
mod membership;
mod monitor;
pub(crate) mod own_address;
mod own_proposal;
mod proposer;
pub(crate) mod recovery;
mod relocation;
mod restart;
mod roster_file;
pub(crate) mod rotation;
mod shared_ledger;
mod standalone;
mod steward;
mod stop_warning;
mod tcp_entries;

pub use lifecycle::CoordinatorConfig;
pub use membership::{GROUP_DIR, LEFT_DIR, Membership};
pub(crate) use monitor::log_warnings;
pub use restart::start;
pub use standalone::overlay_log;
pub(crate) use steward::reach::is_listed_as_revoked;
pub(crate) use stop_warning::stop_and_warn;
