//! Runs a peer: a machine that computes, and is a coordinator whenever the leader chooses it.
//!
//! A peer starts as a spare, joins the group at the leader's order, and becomes a spare again at another. It listens at one
//! address in every role: as a member with the cluster's key, and as a spare with its own. Its worker runs through all of
//! this.
//!
//! | file | purpose |
//! |---|---|
//! | `life.rs` | carries out the leader's orders, and hands over before the peer stops |
//! | `directory.rs` | decides from the state directory what the peer is, and deletes a member's copy |
//! | `link.rs` | keeps the connection to the leader |
//! | `lending.rs` | sends the leader the files that it lacks |
//! | `post.rs` | listens as a spare or as a member |
//! | `children.rs` | runs the worker, and ends child processes |

mod children;
mod directory;
mod lending;
mod life;
mod link;
mod post;

pub(crate) use children::WorkerLaunch;
pub(crate) use directory::PeerStart;
pub(crate) use life::{GatewayLauncher, PeerSettings, run};
