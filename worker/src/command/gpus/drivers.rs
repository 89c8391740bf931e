//! Keeps the Vulkan drivers that have failed while they listed their cards out of all further processes of cards.
//!
//! The Vulkan loader loads every driver into every process, so one that crashes would take the others' cards with it.

use std::{
    env,
    path::PathBuf,
    process::Command,
    sync::{Mutex, MutexGuard, PoisonError},
};

use gpu::diagnosis::{DiagnosedHost, REPLACING_VARIABLES};

/// The manifests of the drivers that have failed in the last listing.
static EXCLUDED: Mutex<Vec<PathBuf>> = Mutex::new(Vec::new());

fn excluded() -> MutexGuard<'static, Vec<PathBuf>> {
    EXCLUDED.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The drivers that a process loads.
#[derive(Debug, Clone)]
pub(super) enum DriverSet {
    All,
    /// Their manifests. The loader takes an empty list for none given.
    Only(Vec<PathBuf>),
}

impl DriverSet {
    /// Returns all but the excluded drivers.
    pub(super) fn sound() -> Self {
        let excluded = excluded();
        if excluded.is_empty() {
            return Self::All;
        }
        let mut manifests = installed();
        manifests.retain(|manifest| !excluded.contains(manifest));
        if manifests.is_empty() { Self::All } else { Self::Only(manifests) }
    }

    pub(super) fn apply_to(&self, command: &mut Command) {
        if let Self::Only(manifests) = self
            && let Ok(list) = env::join_paths(manifests)
        {
            command.envs(REPLACING_VARIABLES.map(|name| (name, &list)));
        }
    }
}

/// Returns the manifests of all drivers. Those of other systems than Linux are not known.
pub(super) fn installed() -> Vec<PathBuf> {
    if cfg!(target_os = "linux") { DiagnosedHost::own().manifests() } else { Vec::new() }
}

pub(super) fn exclude_only(manifests: Vec<PathBuf>) {
    *excluded() = manifests;
}
