//! Reads what earlier versions stored.

pub(crate) mod journal;
