//! Defines the ids of jobs and tasks, which are derived from their content.

use std::{cmp::Ordering, fmt};

use data_encoding::HEXLOWER;
use serde::{Deserialize, Serialize};

use crate::digest::{Digest, Domain, Hasher};

/// Identifies a job within one cluster. It is derived from the submitted files and the client's nonce.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct JobId(#[serde(with = "crate::hexadecimal")] pub [u8; 16]);

impl JobId {
    /// Derives the id from the job file's text, the digest of the attached file (if any) and 16 random
    /// bytes.
    #[must_use]
    pub fn of_submission(text: &str, file: Option<Digest>, nonce: [u8; 16]) -> Self {
        let mut hasher = Hasher::new(Domain::Job);
        hasher.update(&(text.len() as u64).to_le_bytes());
        hasher.update(text.as_bytes());
        if let Some(file) = file {
            hasher.update(&file.0);
        }
        hasher.update(&nonce);
        let mut id = [0; 16];
        id.copy_from_slice(&hasher.finish().0[..16]);
        Self(id)
    }

    /// Parses 32 lowercase hexadecimal digits.
    #[must_use]
    pub fn from_hex(text: &str) -> Option<Self> {
        Some(Self(HEXLOWER.decode(text.as_bytes()).ok()?.try_into().ok()?))
    }
}

impl Ord for JobId {
    /// Lexicographic byte order, computed with one 128-bit comparison.
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        u128::from_be_bytes(self.0).cmp(&u128::from_be_bytes(other.0))
    }
}

impl PartialOrd for JobId {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Display for JobId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&HEXLOWER.encode(&self.0))
    }
}

impl fmt::Debug for JobId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "JobId({})", HEXLOWER.encode(&self.0[..4]))
    }
}

/// The digest of a task's canonical encoding.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TaskId(pub Digest);

impl TaskId {
    /// Returns the id of the task with this canonical encoding.
    #[must_use]
    pub fn of_bytes(bytes: &[u8]) -> Self {
        Self(Digest::of(Domain::Task, bytes))
    }
}

impl fmt::Display for TaskId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl fmt::Debug for TaskId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "TaskId({})", self.0.short())
    }
}
