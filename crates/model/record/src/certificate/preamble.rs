//! Defines the first part of a certificate, whose content decides the version of the format.

use serde::{Deserialize, Serialize, Serializer, ser::SerializeStruct};
use wire::{
    cosigned::Cosigned,
    head::SignedHead,
    key_change::{KeyChain, KeyChange},
    limits::KEY_CHAIN_BYTES_MAX,
};

use super::CertificateFault;

/// The version for a coordinator that is alone, or whose members could not cosign.
pub(super) const VERSION_PLAIN: u32 = 1;
const VERSION_WITH_COSIGNATURES: u32 = 2;
/// The version for a cluster that has changed its key, with or without cosignatures.
pub(super) const VERSION_WITH_KEY_CHANGES: u32 = 3;

/// The size limit without the changes of the key.
const PREAMBLE_BYTES_MAX: u64 = 8192;

/// Identifies the ledger and announces the parts that follow.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(super) struct Preamble {
    pub(super) head: SignedHead,
    /// The length of the attached file that follows, or `None` if the job has none.
    pub(super) file_bytes: Option<u64>,
    /// The number of entries that follow the file.
    pub(super) entries: u64,
    #[serde(default)]
    pub(super) cosigned: Option<Cosigned>,
    #[serde(default)]
    pub(super) key_changes: Vec<KeyChange>,
}

impl Preamble {
    pub(super) fn bytes_max(version: u32) -> u64 {
        let chain_bytes = if version >= VERSION_WITH_KEY_CHANGES { KEY_CHAIN_BYTES_MAX as u64 } else { 0 };
        PREAMBLE_BYTES_MAX + chain_bytes
    }

    /// Returns the earliest version that can hold this preamble.
    pub(super) fn version(&self) -> u32 {
        if !self.key_changes.is_empty() {
            VERSION_WITH_KEY_CHANGES
        } else if self.cosigned.is_some() {
            VERSION_WITH_COSIGNATURES
        } else {
            VERSION_PLAIN
        }
    }

    /// Verifies all signatures, and that the content belongs to the declared `version`.
    pub(super) fn check(&self, version: u32) -> Result<(), CertificateFault> {
        let coordinator = self.head.head.coordinator;
        if !self.head.is_authentic() {
            return Err(CertificateFault::HeadSignature { coordinator });
        }
        let chain = KeyChain::try_from(self.key_changes.clone())?;
        if chain.newest() != (version == VERSION_WITH_KEY_CHANGES).then_some(coordinator) {
            return Err(CertificateFault::KeyChainEnd { coordinator });
        }
        let is_authentic = |cosigned: &Cosigned| cosigned.is_authentic(coordinator, self.head.head.tree);
        if version != self.version() || !self.cosigned.as_ref().is_none_or(is_authentic) {
            return Err(CertificateFault::Cosignatures);
        }
        Ok(())
    }
}

/// Fields are identified by position, and each version adds one at the end.
impl Serialize for Preamble {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let with_cosigned = self.version() >= VERSION_WITH_COSIGNATURES;
        let with_changes = self.version() >= VERSION_WITH_KEY_CHANGES;
        let fields = 3 + usize::from(with_cosigned) + usize::from(with_changes);
        let mut preamble = serializer.serialize_struct("Preamble", fields)?;
        preamble.serialize_field("head", &self.head)?;
        preamble.serialize_field("file_bytes", &self.file_bytes)?;
        preamble.serialize_field("entries", &self.entries)?;
        if with_cosigned {
            preamble.serialize_field("cosigned", &self.cosigned)?;
        }
        if with_changes {
            preamble.serialize_field("key_changes", &self.key_changes)?;
        }
        preamble.end()
    }
}
