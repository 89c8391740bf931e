//! Hides the differences between Linux, macOS and Windows behind plain functions.
//!
//! The public modules say what each function promises. `unix` and `windows` hold the calls into the system, and all
//! `unsafe` for Windows stands in the latter.

pub mod child;
pub mod files;
pub mod machine;
mod memory_figures;
pub mod pages;
pub mod priority;
pub mod process;
pub mod session;
pub mod shell;
pub mod streams;
#[cfg(unix)]
mod unix;
#[cfg(windows)]
mod windows;

#[cfg(unix)]
use unix as native;
#[cfg(windows)]
use windows as native;

/// A part of Quorate that Windows does not get. As an error, it tells the user so.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum UnixFeature {
    #[error(
        "Quorate on Windows cannot serve a cluster or keep its ledger; run this command on Linux or macOS, or in WSL"
    )]
    Serving,
    #[error("Quorate on Windows cannot hold a lock; run this command on Linux or macOS, or in WSL")]
    Locks,
    #[error("Quorate on Windows cannot run users' programs; they need Linux, macOS or WSL")]
    Programs,
    #[error("Quorate on Windows has no gateway; open the page of the cluster's coordinator in a browser")]
    Gateway,
}

impl UnixFeature {
    /// # Errors
    /// On Windows.
    pub fn require(self) -> Result<(), Self> {
        if cfg!(unix) { Ok(()) } else { Err(self) }
    }
}
