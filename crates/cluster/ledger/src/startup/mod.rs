//! Checks a ledger when it is opened, and recovers it from a crash.

pub(crate) mod check;
pub(crate) mod recovery;
pub(crate) mod signer;
pub(crate) mod stopped;
