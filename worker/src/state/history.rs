//! Frozen: what a worker assumes of the state directories that earlier versions wrote.

/// The quorum of an outcome's file that has none beside it, since earlier versions stored none. It is that of the
/// default policy.
pub(super) const UNSTORED_QUORUM: u32 = 2;
