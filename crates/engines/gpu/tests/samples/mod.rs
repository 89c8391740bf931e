//! The inputs that the tests with and without an adapter share.

pub(crate) mod bodies;
pub(crate) mod operands;
pub(crate) mod sources;
