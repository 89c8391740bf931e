//! Defines why a connection, a request or a replica was refused: a code for programs, and a sentence for people.

use serde::{Deserialize, Serialize};

/// The cause of a refusal. A later version may add codes.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RefusalCode {
    /// The request, or the job in it, is malformed.
    Invalid,
    /// The caller lacks the right.
    Forbidden,
    /// The request exceeds a limit on a size or a count.
    OverLimit,
    UnknownJob,
    UnknownRoute,
    /// Something else that the request names does not exist.
    NotFound,
    /// The job is still running.
    NotFinished,
    /// The job's value or files were removed, or the entries that the request needs have expired.
    Removed,
    /// The key has no agreed value.
    NoValue,
    /// The key's version is not the expected one.
    VersionMismatch,
    /// The task needs more memory than this worker has, in all or for one number.
    InsufficientMemory,
    /// No leader serves the request now.
    Unavailable,
    /// The key is under a sharded prefix, and the writer is not its owner.
    NotOwner,
    /// The participant has left, has fallen silent, or never joined.
    ParticipantEnded,
    /// The cluster has no room to store new work.
    NoRoom,
    /// Any other cause. A code from a later version is read as this one.
    #[default]
    #[serde(other)]
    Other,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{reason}")]
pub struct Refusal {
    pub code: RefusalCode,
    pub reason: String,
}

impl Refusal {
    #[must_use]
    pub fn other(reason: String) -> Self {
        Self { code: RefusalCode::Other, reason }
    }
}
