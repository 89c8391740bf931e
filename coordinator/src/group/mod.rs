//! A coordinator among others that have the same ledger: any minority of them may be gone, and jobs go on.
//!
//! [`group`] decides what a majority has and who leads; here is what that means for a coordinator. The one that leads runs the vote and
//! proposes what it writes down; the others have the same ledger, to the last byte, and wait for their turn. A coordinator that nobody
//! has joined is alone, and its own disk counts.
//!
//! | file | what it is |
//! |---|---|
//! | `office.rs` | alone, following or leading: what a coordinator does from its start to its end |
//! | `membership.rs` | what it keeps of its place in the group |
//! | `proposer.rs` | what the vote writes down, while this coordinator leads |
//! | `shared_ledger.rs` | what the group has decided goes to the ledger |
//! | `circle.rs` | what coordinators say to each other |
//! | `monitor.rs` | probes the other members, and warns the operator |
//! | `files.rs` | long outcomes and expression files, which the ledger only names |
//! | `cosigning.rs` | each signs what it has seen of the ledger |
//! | `copying.rs` | a ledger that is behind catches up with one that runs |
//! | `legacy.rs` | one whose group is lost goes on alone |
//! | `joining.rs` | a new coordinator gets the key and the ledger |

mod circle;
pub mod copying;
mod cosigning;
mod files;
pub mod joining;
mod legacy;
mod membership;
mod monitor;
mod office;
mod peers;
mod proposer;
mod shared_ledger;

pub use legacy::{go_alone, overlay_log};
pub use membership::{GROUP_FOLDER, LEFT_FOLDER, Membership};
pub use office::{Office, start};
