//! Speaks HTTP for every route: accepts connections, authenticates requests, and sends errors and events.

pub(crate) mod acceptor;
pub(crate) mod auth;
pub(crate) mod error;
pub(crate) mod events;
