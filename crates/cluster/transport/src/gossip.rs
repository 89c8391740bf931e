//! Passes the roster from node to node, so that any peer is a way into the cluster.
//!
//! | sender | receiver | purpose |
//! |---|---|---|
//! | a peer, in [`spread`] | a random peer, in [`answer`] | both end with the newer of their rosters |
//! | a coordinator, in [`offer`] | each node that watches it, and each client with a token, in [`RosterIntake`] | workers and clients learn the peers' addresses |
//! | a spare, in [`serve`] | a node that looks for the leader | the node learns who the members are |
//!
//! Only peers send the hello `Gossip`, and only to peers. Every other node sends the hello of a leader watch, which all
//! versions know, and waits for the other side to open a stream. A cluster without a roster therefore sends nothing.
//! A node that shows an unknown key is also asked whether the cluster has changed its own ([`crate::key_exchange`]).
//!
//! Nobody shows a credential here, and anybody may read the roster. A node keeps a roster only if the cluster has signed it,
//! and takes only addresses from it: a coordinator must still prove the cluster's key, and say itself that it leads.
//!
//! No library is used: foca and memberlist (SWIM) and chitchat (Scuttlebutt) detect failures by probing at a constant rate,
//! and merge the unsigned states of many writers. Here the leader detects failures and is the only writer, so one signed value
//! and a timer that slows down are enough.

mod exchange;
mod intake;
mod seek;
mod spare;
mod trickle;

pub(crate) use self::seek::{Contact, Seeker, ask_spare};
pub use self::{
    exchange::{answer, offer},
    intake::RosterIntake,
    spare::{VISITORS_MAX, listener_config, serve},
    trickle::{Trickle, spread},
};
