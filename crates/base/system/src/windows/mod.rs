//! Implements the public modules for Windows.

mod access;
mod calls;
pub(crate) mod child;
pub(crate) mod files;
pub(crate) mod machine;
mod math;
pub(crate) mod process;
