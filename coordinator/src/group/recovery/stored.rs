//! Stores what a coordinator knows of the generations of its cluster.

use std::{fs, io, path::Path};

use cli::replace_file::{FileSync, replace_file};
use serde::{Deserialize, Serialize};
use transport::directory::sync_directory;
use wire::{
    digest::Digest,
    generation::{ForkNotice, GenerationClaim, KeptEntries, KeyHolder, SignedGeneration, VoidReason},
    identity::Signature,
    limits::{FORKS_MAX, KEY_HOLDERS_MAX},
};

pub(crate) const GENERATIONS_FILE: &str = "generations.json";
const FORMAT: u32 = 1;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct StoredGenerations {
    pub(super) lineage: Vec<SignedGeneration>,
    /// Where the coordinators and peers were before this machine's recovery.
    pub(super) former_addresses: Vec<String>,
    pub(super) superseded: Option<Supersession>,
    pub(super) notices: Vec<ForkNotice>,
    pub(super) copies: Vec<Signature>,
    pub(super) key_holders: Vec<KeyHolder>,
}

/// Why a coordinator decides nothing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Supersession {
    pub(super) successor: GenerationClaim,
    /// Set if the successor holds this coordinator's own generation to be void.
    pub(super) objection: Option<VoidReason>,
    /// `None` until the ledger was compared with the successor's.
    pub(super) kept: Option<KeptEntries>,
    /// The id of the notice about those entries.
    pub(super) notice: Option<Digest>,
}

#[derive(Serialize, Deserialize)]
struct GenerationsFile<T> {
    format: u32,
    state: T,
}

impl StoredGenerations {
    /// A damaged file never counts as a missing one, because it may say that the coordinator must not decide.
    pub(super) fn read(state_dir: &Path) -> io::Result<Self> {
        let bytes = match fs::read(state_dir.join(GENERATIONS_FILE)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Self::default()),
            bytes => bytes?,
        };
        let damaged = |error| io::Error::other(format!("{GENERATIONS_FILE} is damaged ({error})"));
        let GenerationsFile { format, state: serde::de::IgnoredAny } =
            serde_json::from_slice(&bytes).map_err(damaged)?;
        if format != FORMAT {
            let reason =
                format!("{GENERATIONS_FILE} has the format {format}, and this version reads {FORMAT}");
            return Err(io::Error::other(reason));
        }
        Ok(serde_json::from_slice::<GenerationsFile<Self>>(&bytes).map_err(damaged)?.state)
    }

    pub(super) fn write(&self, state_dir: &Path) -> io::Result<()> {
        let bytes = serde_json::to_vec_pretty(&GenerationsFile { format: FORMAT, state: self })?;
        replace_durably(state_dir, GENERATIONS_FILE, &bytes)
    }

    pub(super) fn successor(&self) -> Option<&GenerationClaim> {
        self.superseded.as_ref().map(|superseded| &superseded.successor)
    }

    /// Returns whether the coordinator is superseded, and its ledger has no further entries that nobody has looked at.
    pub(super) fn may_give_up_ledger(&self) -> bool {
        self.superseded.as_ref().is_some_and(|superseded| {
            let is_seen =
                |notice: &ForkNotice| Some(notice.id) == superseded.notice && notice.is_acknowledged;
            superseded.kept.is_some_and(|kept| kept.count == 0) || self.notices.iter().any(is_seen)
        })
    }

    /// An acknowledgement is never taken back, so coordinators that exchange their notices come to agree.
    pub(super) fn add_notice(&mut self, notice: &ForkNotice) {
        if let Some(known) = self.notices.iter_mut().find(|known| known.id == notice.id) {
            known.is_acknowledged |= notice.is_acknowledged;
        } else if self.notices.len() < FORKS_MAX {
            self.notices.push(notice.clone());
        } else if !notice.is_acknowledged
            && let Some(oldest) = self.notices.iter().position(|known| known.is_acknowledged)
        {
            self.notices.remove(oldest);
            self.notices.push(notice.clone());
        }
    }

    pub(super) fn add_copy(&mut self, signature: Signature) {
        if !self.copies.contains(&signature) && self.copies.len() < FORKS_MAX {
            self.copies.push(signature);
        }
    }

    /// A peer is listed once, although it gets a new number whenever it joins.
    pub(super) fn add_key_holder(&mut self, holder: &KeyHolder) {
        let holders = &mut self.key_holders;
        if holder.peer.is_some() {
            holders.retain(|known| known.member != holder.member || known.peer.is_some());
        }
        let is_same = |known: &KeyHolder| {
            known.member == holder.member || known.peer.is_some() && known.peer == holder.peer
        };
        if !holders.iter().any(is_same) && holders.len() < KEY_HOLDERS_MAX {
            holders.push(holder.clone());
        }
    }
}

/// Replaces a file atomically and durably.
pub(super) fn replace_durably(dir: &Path, name: &str, bytes: &[u8]) -> io::Result<()> {
    replace_file(&dir.join(name), bytes, FileSync::Content)?;
    sync_directory(dir)
}
