//! Stores the ledger on disk. A coordinator records every decision here before it reports that decision.
//!
//! | in the state directory | holds |
//! |---|---|
//! | `ledger.redb` | a database (redb): the entries, the nodes of the Merkle tree over them, signed heads, the changes of the cluster's key, an index by job, the retired jobs, and accepted outcomes of at most 256 KiB until their job's value is removed (`tables/`) |
//! | `ledger.head` | the mark: the last acknowledged head, and the header of the last synced database state (`disk/mark.rs`, `disk/synced.rs`) |
//! | `ledger.journal` | the [`journal`]: recent commits until they are durable in the database, and a member's Raft vote |
//! | `ledger.ballast` | space without content, for writes that find no room (`disk/ballast.rs`) |
//! | `ledger.files/` | the attached files of jobs, named by their digests (`disk/attached_files.rs`) |
//! | `outcomes/` | the longer accepted outcomes, named by their digests. `reader/needed_files.rs` lists the files that must exist |
//!
//! The tree is that of RFC 6962, with BLAKE3. A leaf is the canonical encoding of an entry: MessagePack with
//! structs as arrays, at most 8 MiB. `coordinator ledger export` writes the same fields as JSON. Entries have
//! timestamps in milliseconds that do not decrease: if the clock goes back, entries repeat the last timestamp
//! until the clock catches up. If the clock is set back by a day or more, however, the ledger assumes that
//! the earlier time was wrong and uses the new time.
//!
//! One write to the journal makes a commit durable, and the database is updated later. The mark is updated
//! before the next commit begins. Commits are atomic. After a crash the ledger therefore holds every
//! acknowledged entry, and at most one unacknowledged commit. A ledger that is shorter than its mark has lost
//! data and is not opened. The only undetected loss is that of the last commit before a crash, if its mark
//! was not yet written and the commit was damaged afterwards.
//!
//! A write or sync that finds no room is repeated with all unsynced writes (`disk/patient.rs`). After any other failure,
//! the ledger accepts no more commits. The next open makes sure that the disk matches the page cache before anything
//! depends on that data.
//!
//! A [`Ledger`] appends entries. A [`LedgerReader`] reads them and checks each against its digest. A [`LedgerWriter`]
//! owns the ledger of a running coordinator, with a thread that groups the batches that arrive during one
//! commit into the next commit.
//!
//! Each part uses only those below it in this table.
//!
//! | part | job |
//! |---|---|
//! | `expiry/` | lets old entries expire |
//! | `store/` | appends batches, on the writer thread |
//! | `verify/`, `certificate.rs`, `archive.rs`, `copy.rs` | verify, certify, archive and copy entries |
//! | `startup/`, `state_snapshot.rs` | check and recover a ledger that is opened, and load its state |
//! | `history/` | reads and upgrades what earlier versions stored |
//! | `apply.rs`, `change.rs` | apply entries to the state, and encode batches for the journal |
//! | `reader/` | answers questions about entries, jobs, values and files |
//! | `tables/` | defines, reads and writes the rows of the database |
//! | `disk/` | wraps the files |
//! | `batch.rs`, `describe.rs`, `error.rs` | define batches, lines for people, and errors |
#![forbid(unsafe_code)]

mod apply;
mod archive;
mod batch;
pub mod certificate;
pub mod change;
mod copy;
mod describe;
mod disk;
mod error;
mod expiry;
mod history;
mod reader;
mod startup;
mod state_snapshot;
mod store;
mod tables;
mod verify;

pub use archive::shrink;
pub use batch::{LedgerBatch, ShortOutcome};
pub use describe::{describe, time};
pub use disk::{
    archive_file::ARCHIVE_DIR,
    attached_files::AttachedFiles,
    ballast::{Ballast, RoomShortage},
};
pub use error::LedgerError;
pub use expiry::{ExpiryReport, LedgerLimit, OldestJobs};
pub use reader::{
    LedgerReader,
    applied::Applied,
    listing::Listing,
    needed_files::NeededFiles,
    proven::ProvenEntries,
    space::occupied_bytes,
    views::{EntryIter, JobEntries, JobRows, WrittenEntry},
};
pub use startup::{
    check::restore_head,
    stopped::{acknowledged_head, stopped_journal},
};
pub use store::{
    Appended, Ledger,
    open::{Durability, LONG_OUTCOMES_MEMORY_BYTES_MAX, LedgerStorage},
    pending_tree::PendingTree,
    replace::CheckedCopy,
    unix_now_ms,
    writer::{BatchRefused, CommitProgress, Committer, LedgerWriter},
};
pub use tables::{keys::LedgerKeys, past::PastJob};
pub use verify::{FAULTS_SHOWN_MAX, LedgerFault, LedgerFindings, LedgerKeyChange, verify};

/// Name of the database in the state directory.
pub const DATABASE_FILE: &str = "ledger.redb";
/// Name of the file with the last acknowledged head.
pub const HEAD_FILE: &str = "ledger.head";
/// Name of the journal, which holds commits that are not yet durable in the database.
pub const JOURNAL_FILE: &str = "ledger.journal";
/// Name of the file that holds space for a full disk or a quota.
pub const BALLAST_FILE: &str = "ledger.ballast";
/// Name of the directory of attached files.
pub const FILES_DIR: &str = "ledger.files";
/// Name of the directory of a copy that is being fetched to replace the ledger.
pub const FETCHED_DIR: &str = "ledger.fetched";
/// Name of the directory of long outcomes.
pub const OUTCOMES_DIR: &str = "outcomes";
