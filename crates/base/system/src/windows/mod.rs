//! Implements the public modules for Windows.

mod access;
mod calls;
pub(crate) mod child;
pub(crate) mod files;
#[cfg(feature = "gmp")]
mod gmp_memory;
pub(crate) mod machine;
mod math;
pub(crate) mod pages;
pub(crate) mod priority;
pub(crate) mod process;
pub(crate) mod session;
pub(crate) mod streams;
