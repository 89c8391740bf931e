//! The ledger on disk: what a coordinator wrote down before it told anybody, and never forgets.
//!
//! | in the state directory | holds |
//! |---|---|
//! | `ledger.redb` | a database (redb): the entries, the nodes of the Merkle tree over them, signed heads, an index by job, and accepted outcomes of at most 256 KiB until their job's value is removed (`tables.rs`) |
//! | `ledger.head` | the mark: the last head that was acknowledged, and how the database begins that the disk has for certain (`mark.rs`, `synced.rs`) |
//! | `ledger.journal` | the [`journal`]: the last commits until the database has them durably, and a member's vote |
//! | `ledger.files/` | the expression files of jobs, named by their digests (`files.rs`) |
//!
//! The tree is that of RFC 6962, with BLAKE3. A leaf is the canonical bytes of an entry: MessagePack with structs as
//! arrays, at most 8 MiB. `coordinator ledger export` writes the same fields as JSON. An entry has a time in
//! milliseconds, which does not go back: if the clock does, entries keep the last time until it has caught up. Only a clock that is
//! set back by a day or more was wrong before, and is followed. //!
//! A commit is durable with one write to the journal, and the database follows. The mark follows before the next commit begins.
//! So after a crash the ledger holds every acknowledged entry, and at most one commit that nobody was told of; a commit is there
//! wholly or not at all. A ledger that holds less than its mark says has lost something, and is not opened. One loss escapes
//! this: that of the last commit before a crash, if the crash came before its mark, and the commit was damaged afterwards.
//!
//! After a write or a sync that failed nothing more is taken. Whoever opens the ledger then sees to it that the disk holds what
//! the system shows, before anything rests on it.
//!
//! A [`Ledger`] appends; a [`Reader`] reads, and checks every entry against its digest; a [`Writer`] has the ledger of
//! a running coordinator, with a thread that gathers what comes during one commit into the next.

mod applied;
mod archive;
mod archive_file;
mod blocks;
pub mod certificate;
pub mod change;
mod check;
mod commit;
mod copy;
mod database;
mod describe;
mod error;
mod files;
mod listing;
mod mark;
mod names;
mod old_journal;
mod outline;
mod overlay;
mod proven;
mod reader;
mod recovery;
mod snapshot;
mod store;
mod synced;
mod tables;
mod verify;
mod writer;

pub use applied::{Applied, StoredValue};
pub use archive::shrink;
pub use archive_file::ARCHIVE_FOLDER;
pub use check::restore_head;
pub use describe::{describe, time};
pub use error::LedgerError;
pub use files::Files;
pub use listing::Listing;
pub use outline::Outline;
pub use proven::ProvenEntries;
pub use reader::{Entries, JobEntries, JobRows, Reader, WrittenEntry, acknowledged_head, stopped_journal};
pub use store::{Appended, Batch, Durability, Ledger, ShortOutcome, Storage, unix_now_ms};
pub use verify::{FAULTS_SHOWN_MAX, Fault, Verified, verify};
pub use writer::{Committer, Progress, Refused, Writer};

/// Name of the database in the state directory.
pub const DATABASE_FILE: &str = "ledger.redb";
/// Name of the file with the last acknowledged head.
pub const HEAD_FILE: &str = "ledger.head";
/// Name of the file with what the database does not hold durably yet.
pub const JOURNAL_FILE: &str = "ledger.journal";
/// Name of the folder with expression files.
pub const FILES_FOLDER: &str = "ledger.files";
