//! Measures how busy a worker's cores and cards are, for its heartbeats.

pub(crate) mod cards;
pub(crate) mod process;
mod window;
