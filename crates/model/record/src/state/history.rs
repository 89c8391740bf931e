//! Upgrades a state that was read from a snapshot of version 1. That version kept every job, and the digests of all
//! their files.

use std::collections::BTreeSet;

use wire::digest::Digest;

use super::{RetiredJob, State};

/// The list of files in a snapshot of version 1. It keeps its place in later snapshots, and is empty there.
pub(super) type SnapshotFiles = BTreeSet<Digest>;

/// The part of a snapshot of version 1 that the state does not hold.
#[derive(Debug)]
pub struct SnapshotHistory {
    pub retired: Vec<RetiredJob>,
    /// The digests of all files that were submitted with jobs.
    pub files: BTreeSet<Digest>,
}

impl State {
    /// Takes the old jobs and the list of files out of a state that was read from a snapshot of version 1.
    pub fn upgrade(&mut self) -> SnapshotHistory {
        let old = self.jobs.extract_if(.., |_, job| job.votes.is_none());
        SnapshotHistory {
            retired: old.map(|(id, facts)| RetiredJob { id, facts: *facts }).collect(),
            files: std::mem::take(&mut self.files),
        }
    }
}
