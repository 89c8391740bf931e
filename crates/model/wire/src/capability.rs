//! Defines the capabilities that a worker lists in its hello. A task is leased only to a worker that has every
//! capability that the task needs.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The newest version of each capability that a worker has, by name. A version includes all earlier ones.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Capabilities(BTreeMap<String, u32>);

impl Capabilities {
    /// Returns the newest version of a capability, or 0 if the worker lacks it.
    #[must_use]
    pub fn version(&self, name: &str) -> u32 {
        self.0.get(name).copied().unwrap_or(0)
    }

    pub fn names(&self) -> impl ExactSizeIterator<Item = &String> {
        self.0.keys()
    }
}

impl<'n> FromIterator<(&'n str, u32)> for Capabilities {
    fn from_iter<I: IntoIterator<Item = (&'n str, u32)>>(versions: I) -> Self {
        let present = versions.into_iter().filter(|(_, version)| *version > 0);
        Self(present.map(|(name, version)| (name.to_owned(), version)).collect())
    }
}
