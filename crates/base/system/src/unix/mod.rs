//! Implements the public modules for Linux and macOS.

pub(crate) mod child;
pub(crate) mod files;
pub(crate) mod machine;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod math;
pub(crate) mod pages;
pub(crate) mod priority;
pub(crate) mod process;
pub(crate) mod session;
pub(crate) mod streams;
