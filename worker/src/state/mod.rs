//! Holds what a worker keeps in its state directory: the outcomes that it voted for, checkpoints, tickets, and its
//! last quarantine. One [room](crate::room) bounds all that grows there.

pub mod checkpoints;
mod history;
pub mod long_outcome;
pub(crate) mod quarantine_mark;
pub mod store;
pub(crate) mod ticket_file;
mod witnesses;
