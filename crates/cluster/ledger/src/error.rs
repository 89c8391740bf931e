//! Defines the ledger's errors. Each message names the file, the problem and the remedy.

use std::{
    any::Any,
    io,
    panic::{AssertUnwindSafe, catch_unwind},
    path::{Path, PathBuf},
};

use record::state::RuleViolation;
use wire::{expiry::ExpiredEntries, identity::NodeId, ids::JobId, merkle::MerkleError};

use crate::{DATABASE_FILE, HEAD_FILE, describe::time};

/// Why the ledger cannot be opened, read or written.
#[derive(Debug, thiserror::Error)]
pub enum LedgerError {
    /// An operating system call failed.
    #[error(
        "cannot {action} {}: {source}; make room, or repair the disk or the permissions, and start again",
        path.display()
    )]
    Io { action: &'static str, path: PathBuf, source: io::Error },
    /// Another process has the database open.
    #[error(
        "the ledger {} is open in another program (a running coordinator?); stop that one first", path.display()
    )]
    InUse { path: PathBuf },
    /// The stored data is corrupt.
    #[error(
        "the ledger {} is damaged: {reason}; nothing was changed: restore it from a copy (`coordinator ledger verify` \
         shows whether a copy is sound)",
        path.display()
    )]
    Damaged { path: PathBuf, reason: String },
    /// The database is older than the last acknowledged head.
    #[error(
        "the ledger {} has lost entries: it holds {held}, and {acknowledged} were acknowledged as {HEAD_FILE} beside it \
         says; restore it from a copy that has them",
        path.display()
    )]
    Lost {
        path: PathBuf,
        /// The number of entries in the database.
        held: u64,
        /// The number of entries according to the mark.
        acknowledged: u64,
    },
    /// The mark is unreadable, so a loss of entries cannot be ruled out.
    #[error(
        "{} is missing or damaged, so it is unknown whether the ledger beside it has every acknowledged entry; restore \
         it from a copy, or, if you know that the ledger is the newest, recreate it with `coordinator ledger head \
         --restore`",
        path.display()
    )]
    MarkLost { path: PathBuf },
    /// The head file exists, but the database does not.
    #[error(
        "there is no ledger {}, but {HEAD_FILE} beside it says that there was one; restore {DATABASE_FILE} from a copy",
        path.display()
    )]
    Gone { path: PathBuf },
    /// Neither the database nor the head file exists.
    #[error("there is no ledger {}; name the state directory of a coordinator with --state-dir", path.display())]
    Absent { path: PathBuf },
    /// The ledger belongs to another coordinator.
    #[error(
        "the ledger {} belongs to the coordinator {owner}, and the key here is {ours}; put the right key back, or \
         choose another --state-dir",
        path.display()
    )]
    Foreign { path: PathBuf, owner: NodeId, ours: NodeId },
    /// The ledger was written by an incompatible version.
    #[error(
        "the ledger {} has version {found} and this coordinator knows version {known}; use the coordinator that wrote it",
        path.display()
    )]
    Version { path: PathBuf, found: u32, known: u32 },
    /// An entry, outcome or file exceeds its size limit.
    #[error("{what} of {bytes} bytes is over the ledger's limit of {limit_bytes} bytes; nothing was written")]
    TooLong { what: &'static str, bytes: u64, limit_bytes: u64 },
    /// A batch contains a second founding entry.
    #[error("a ledger is founded once, as its first entry; nothing was written")]
    FoundedAgain,
    /// The data does not match the digest that it was given with.
    #[error("the {what} does not match its digest; nothing was written")]
    WrongDigest { what: &'static str },
    /// The same entries produce a different root here than on the leader.
    #[error(
        "the same {entries} entries have a different root here than on the coordinator that proposed them; run \
         `coordinator ledger verify` on both"
    )]
    RootMismatch { entries: u64 },
    /// An earlier write failed, and it is unknown how much of it reached the disk.
    #[error(
        "the ledger {} accepts no more entries because a write failed; fix the cause and restart the coordinator",
        path.display()
    )]
    Stopped { path: PathBuf },
    /// A member of a group may write only while it is the leader.
    #[error("this coordinator does not lead its group: {reason}")]
    Deposed { reason: String },
    /// The leader's own state machine made an entry that contradicts the earlier ones.
    #[error(
        "this coordinator made an entry that breaks a rule of the ledger ({0}), which is a bug; the entry was not \
         written and the ledger is sound: report this message, and restart the coordinator if it has stopped"
    )]
    InvalidEntry(RuleViolation),
    /// This coordinator is unable to take part in its group.
    #[error("this coordinator cannot continue in its group: {reason}")]
    OutOfService { reason: String },
    #[error("the archive {} is missing; restore it, \
        or make {} a link to the directory that has it now", path.display(), folder.display())]
    ArchiveMissing { path: PathBuf, folder: PathBuf },
    /// An entry or a node of the tree is gone on purpose. This says nothing about its content.
    #[error(
        "the entries before position {} have expired under `keep-ledger`; this ledger is complete only from there on, \
         since {}", .0.base, time(.0.until_ms)
    )]
    Expired(ExpiredEntries),
    #[error(
        "job {job} has expired under `keep-ledger`, with the other entries up to {}; a saved certificate stays valid",
        time(expired.until_ms)
    )]
    JobExpired { job: JobId, expired: ExpiredEntries },
    #[error(
        "the ledger {} is not replaced, because it has entries that the other coordinator never had; move this state \
         directory away, and begin with an empty one or a new backup",
        path.display()
    )]
    NotSuperseded { path: PathBuf },
    /// An entry could not be applied to the state.
    #[error("{0}")]
    Stuck(String),
    /// A position is outside the tree, or a node is missing.
    #[error("a lookup in the ledger's tree failed: {0}")]
    Tree(#[from] MerkleError),
}

impl LedgerError {
    pub fn damaged(path: &Path, what: impl Into<String>) -> Self {
        Self::Damaged { path: path.to_owned(), reason: what.into() }
    }

    pub fn as_io(&self) -> Option<&io::Error> {
        if let Self::Io { source, .. } = self { Some(source) } else { None }
    }

    pub fn is_expiry(&self) -> bool {
        matches!(self, Self::Expired(_) | Self::JobExpired { .. })
    }

    pub(crate) fn inconsistent(position: u64, rule: &RuleViolation) -> Self {
        Self::Stuck(format!(
            "the ledger is inconsistent at entry {position}: {rule}; run `coordinator ledger verify`"
        ))
    }

    /// Returns a `map_err` adapter for an I/O error from `action` on `path`.
    pub(crate) fn io<E: Into<io::Error>>(action: &'static str, path: &Path) -> impl FnOnce(E) -> Self {
        move |source| Self::Io { action, path: path.to_owned(), source: source.into() }
    }

    /// Returns a `map_err` adapter for a database error from `action` on `path`.
    pub(crate) fn database<E: Into<redb::Error>>(action: &'static str, path: &Path) -> impl Fn(E) -> Self {
        move |error| match error.into() {
            redb::Error::Io(source) if is_truncated(&source) => {
                Self::damaged(path, format!("it ends too early, or its lengths are wrong ({source})"))
            }
            // Our own storage backend wraps its errors in I/O errors.
            redb::Error::Io(source) => source.downcast().unwrap_or_else(Self::io(action, path)),
            redb::Error::DatabaseAlreadyOpen | redb::Error::LockProtocolMismatch => {
                Self::InUse { path: path.to_owned() }
            }
            redb::Error::PreviousIo | redb::Error::DatabaseClosed => Self::Stopped { path: path.to_owned() },
            redb::Error::Corrupted(what) => Self::damaged(path, what),
            redb::Error::TableDoesNotExist(table) => {
                Self::damaged(path, format!("its table `{table}` is missing"))
            }
            other => Self::damaged(path, other.to_string()),
        }
    }
}

/// Returns whether an I/O error means that the file is truncated or contains wrong lengths.
fn is_truncated(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::UnexpectedEof | io::ErrorKind::InvalidData | io::ErrorKind::InvalidInput
    )
}

/// Runs `work` on the database and turns a panic inside it into [`LedgerError::Damaged`].
///
/// redb trusts the pages of a cleanly closed file, and may panic on a flipped bit. The coordinator should
/// report that as damage instead of crashing.
///
/// # Errors
/// Any error of `work`, or `Damaged` if it panics.
pub(crate) fn guarded<T>(
    path: &Path,
    work: impl FnOnce() -> Result<T, LedgerError>,
) -> Result<T, LedgerError> {
    catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|panic| {
        Err(LedgerError::damaged(path, format!("the database panicked: {}", panic_message(&*panic))))
    })
}

fn panic_message(panic: &(dyn Any + Send)) -> &str {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("no panic message")
}
