//! Defines the journal's operations, and the in-memory contents that result from applying them.

use std::{collections::VecDeque, ops::Range, sync::Arc};

use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;

/// The term and index of an entry. A standalone coordinator uses term 0.
pub type EntryId = (u64, u64);

/// The term and the candidate of Raft's vote, encoded by the group.
pub type StoredVote = (u64, u64);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Payload {
    /// A change to the ledger.
    Change(Arc<ByteBuf>),
    /// An internal Raft entry.
    Control(Arc<ByteBuf>),
}

impl Payload {
    pub fn bytes(&self) -> &[u8] {
        let (Self::Change(bytes) | Self::Control(bytes)) = self;
        bytes
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum JournalOp {
    /// Drops all contents, and assigns the journal to a group member or (with `None`) to a standalone
    /// coordinator.
    Reset {
        member: Option<u64>,
    },
    Append(EntryId, Payload),
    /// Drops the entries from this index on.
    Truncate(u64),
    /// Drops the entries up to and including this one.
    Purge(EntryId),
    /// Records that the database contains all changes up to and including this entry. Those entries are
    /// dropped from the file, but stay in memory until they are purged.
    Checkpoint(EntryId),
    Vote(StoredVote),
    Commit(EntryId),
    /// Raft's description of its last snapshot.
    Snapshot(ByteBuf),
}

impl JournalOp {
    /// Estimates the encoded size.
    pub(crate) fn length_bytes(&self) -> usize {
        64 + if let Self::Append(_, payload) = self { payload.bytes().len() } else { 0 }
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct JournalContents {
    /// The member that owns this Raft log. If `None`, every entry counts as committed.
    pub member: Option<u64>,
    pub vote: Option<StoredVote>,
    pub committed: Option<EntryId>,
    pub purged: Option<EntryId>,
    pub snapshot: Option<ByteBuf>,
    checkpoint: Option<EntryId>,
    entries: VecDeque<(EntryId, Payload)>,
    payload_bytes: usize,
}

impl JournalContents {
    pub(crate) fn apply(&mut self, operation: JournalOp) {
        match operation {
            JournalOp::Reset { member } => *self = Self { member, ..Self::default() },
            JournalOp::Append(id, payload) => {
                self.payload_bytes += payload.bytes().len();
                self.entries.push_back((id, payload));
            }
            JournalOp::Truncate(index) => self.drop_entries(index..u64::MAX),
            JournalOp::Purge(id) => {
                self.drop_entries(0..id.1 + 1);
                self.purged = self.purged.max(Some(id));
            }
            JournalOp::Checkpoint(id) => self.checkpoint = self.checkpoint.max(Some(id)),
            JournalOp::Vote(vote) => self.vote = Some(vote),
            JournalOp::Commit(id) => self.committed = Some(id),
            JournalOp::Snapshot(bytes) => self.snapshot = Some(bytes),
        }
    }

    fn slots(&self, indices: Range<u64>) -> Range<usize> {
        let slot = |bound| self.entries.partition_point(|((_, index), _)| *index < bound);
        slot(indices.start.min(indices.end))..slot(indices.end)
    }

    fn drop_entries(&mut self, indices: Range<u64>) {
        self.payload_bytes -=
            self.entries.drain(self.slots(indices)).map(|(_, payload)| payload.bytes().len()).sum::<usize>();
    }

    /// Returns the operations that rebuild these contents, without the entries up to the checkpoint.
    pub(crate) fn since_checkpoint(&self) -> Vec<JournalOp> {
        let purged = self.purged.max(self.checkpoint);
        let mut operations = vec![JournalOp::Reset { member: self.member }];
        operations.extend(self.vote.map(JournalOp::Vote));
        operations.extend(self.committed.map(JournalOp::Commit));
        operations.extend(self.snapshot.clone().map(JournalOp::Snapshot));
        operations.extend(purged.map(JournalOp::Purge));
        let entries = self.entries(purged.map_or(0, |(_, index)| index + 1)..u64::MAX);
        operations.extend(entries.map(|(id, payload)| JournalOp::Append(*id, payload.clone())));
        operations
    }

    pub fn entries(&self, indices: Range<u64>) -> impl DoubleEndedIterator<Item = &(EntryId, Payload)> {
        self.entries.range(self.slots(indices))
    }

    /// Returns the ledger changes, whether or not they are committed.
    pub fn changes(&self) -> impl Iterator<Item = &[u8]> {
        self.entries
            .iter()
            .filter(|(_, payload)| matches!(payload, Payload::Change(_)))
            .map(|(_, payload)| payload.bytes())
    }

    /// Returns the id of the last entry, even if that entry is purged.
    pub fn last(&self) -> Option<EntryId> {
        self.entries.back().map(|(id, _)| *id).or(self.purged)
    }

    /// Returns the total size of the entries in memory.
    pub fn payload_bytes(&self) -> usize {
        self.payload_bytes
    }
}
