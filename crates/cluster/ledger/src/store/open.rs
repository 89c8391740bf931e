//! Opens a ledger for appending, or creates it.

use std::{fs::OpenOptions, io, path::Path, sync::Arc};

use journal::{DirectFile, Journal};
use record::ledger::{Entry, LEDGER_VERSION, Record};
use redb::{
    StorageBackend,
    backends::{FileBackend, InMemoryBackend},
};
use transport::{blob::BlobStore, directory::sync_directory};
use wire::{head::Head, identity::SecretKey, merkle::Frontier};

use super::{Ledger, LedgerPhase, SNAPSHOT_EVERY, reset_journal, unix_now_ms};
use crate::{
    DATABASE_FILE, FILES_DIR, HEAD_FILE, JOURNAL_FILE, OUTCOMES_DIR,
    batch::{LedgerBatch, Pending, Prepared},
    disk::{
        attached_files::AttachedFiles,
        ballast::Ballast,
        database::OpenDatabase,
        mark::{HeadMark, MarkFile},
        patient::PatientFile,
        synced::SyncedFile,
    },
    error::{LedgerError, guarded},
    history,
    reader::LedgerReader,
    startup::{
        check::{LedgerEnd, check_acknowledged, check_base},
        recovery,
        signer::keys_including,
    },
    tables::commit,
};

/// The memory budget for long outcomes if the ledger is not durable.
pub const LONG_OUTCOMES_MEMORY_BYTES_MAX: usize = 128 * 1024 * 1024;
/// The same budget for the files of jobs and their pieces.
const FILES_MEMORY_BYTES_MAX: usize = 128 * 1024 * 1024;

/// Where a ledger is stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Durability {
    /// On disk. Data is durable when a call returns.
    Synced,
    /// In memory. Data is lost when the process exits.
    Memory,
}

/// The storage backends of a ledger.
pub struct LedgerStorage<S, J = S> {
    pub database: S,
    /// Holds the last acknowledged head.
    pub mark: S,
    /// Holds the commits that are not yet durable in the database.
    pub journal: J,
}

impl Ledger {
    /// Opens the ledger in a state directory, or creates it. Blocks for milliseconds after a clean shutdown,
    /// and for one full read of the file after a crash.
    ///
    /// `key` is any key that the cluster has had. It signs the current head and all further ones.
    ///
    /// # Errors
    /// If the ledger is in use, is damaged, belongs to another coordinator or version, or I/O fails.
    pub fn open(state_dir: &Path, key: &SecretKey, durability: Durability) -> Result<Self, LedgerError> {
        let mut ledger = Self::open_entries(state_dir, key, durability)?;
        let directory = state_dir.join(OUTCOMES_DIR);
        let long_outcomes = match durability {
            Durability::Synced => BlobStore::durable(directory),
            Durability::Memory => BlobStore::spilling(directory, LONG_OUTCOMES_MEMORY_BYTES_MAX),
        };
        ledger.reader.long_outcomes = Arc::new(long_outcomes.retaining());
        Ok(ledger)
    }

    fn open_entries(state_dir: &Path, key: &SecretKey, durability: Durability) -> Result<Self, LedgerError> {
        let path = state_dir.join(DATABASE_FILE);
        if durability == Durability::Memory {
            let memory = InMemoryBackend::new;
            let storage = LedgerStorage { database: memory(), mark: memory(), journal: memory() };
            let files = AttachedFiles::spilling(state_dir.join(FILES_DIR), FILES_MEMORY_BYTES_MAX);
            return Self::open_on(storage, &path, files, key);
        }
        let mark_path = state_dir.join(HEAD_FILE);
        if !path.try_exists().map_err(LedgerError::io("look for", &path))? {
            if mark_path.try_exists().map_err(LedgerError::io("look for", &mark_path))? {
                return Err(LedgerError::Gone { path });
            }
            create_ledger_file(state_dir, &path, key)?;
        }
        let open = |path: &Path, create| {
            let file = OpenOptions::new().read(true).write(true).create(create).open(path);
            let file = file.map_err(LedgerError::io("open", path))?;
            Ok::<_, LedgerError>(FileBackend::new(file))
        };
        let database = open(&path, false)?;
        let mark = open(&mark_path, true)?;
        let journal_path = state_dir.join(JOURNAL_FILE);
        let journal = DirectFile::open(&journal_path).map_err(LedgerError::io("open", &journal_path))?;
        sync_directory(state_dir).map_err(LedgerError::io("write", state_dir))?;
        let ballast = Arc::new(Ballast::of(state_dir));
        let storage = LedgerStorage {
            database: PatientFile::new(database, &ballast),
            mark: PatientFile::new(mark, &ballast),
            journal: PatientFile::new(journal, &ballast),
        };
        let mut ledger =
            Self::open_on(storage, &path, AttachedFiles::in_dir(state_dir.join(FILES_DIR)), key)?;
        ledger.reader.ballast = Some(ballast);
        Ok(ledger)
    }

    /// Like [`Ledger::open`], on any storage backend. `path` names the database in messages.
    ///
    /// # Errors
    /// As [`Ledger::open`].
    pub fn open_on<S: StorageBackend, J: StorageBackend>(
        storage: LedgerStorage<S, J>,
        path: &Path,
        files: AttachedFiles,
        key: &SecretKey,
    ) -> Result<Self, LedgerError> {
        let LedgerStorage { database, mark, journal } = storage;
        let mark_path = path.with_file_name(HEAD_FILE);
        let journal_path = path.with_file_name(JOURNAL_FILE);
        let mark_file = MarkFile::open(mark, &mark_path)?;
        let (mut mark, marked) = HeadMark::open(mark_file.clone())?;
        guarded(path, || {
            let is_new = database.len().map_err(LedgerError::io("read", path))? == 0;
            if let (true, Some(marked)) = (is_new, marked) {
                let acknowledged = marked.head.tree.size;
                return Err(LedgerError::Lost { path: path.to_owned(), held: 0, acknowledged });
            }
            let database = OpenDatabase::open(SyncedFile::new(database, path, mark_file), path)?;
            if is_new {
                write_founding(&database, path, key)?;
            }
            let reader = LedgerReader::new(database, path, files);
            let marked = marked.as_ref();
            let mut end = check_base(&reader, marked)?;
            let needs_upgrade = history::layouts::needs_upgrade(&reader)?;
            let stored = end.head;
            let recovered = recovery::replay(&reader, &mut end, &journal, &journal_path)?;
            let LedgerEnd { frontier, mut head } = end;
            check_acknowledged(&reader, marked)?;
            if head.head.coordinator != key.node_id() {
                let keys = keys_including(&reader, key.node_id())?;
                head = Head { coordinator: key.node_id(), ..head.head }.sign(key);
                commit::write_signer(&reader.database, path, &keys, &head)?;
            }
            // The database must be durable before the journal is reset.
            if needs_upgrade || head != stored || recovered.contents.payload_bytes() > 0 {
                commit::write(&reader.database, path, &[])?;
                reader.database.persist()?;
            }
            history::layouts::update_names(&reader)?;
            // Write the mark even if it already has this head, because that write may not have reached the
            // disk.
            mark.set(&head)?;
            if marked.is_some_and(|marked| marked.head.coordinator != key.node_id()) {
                // The other slot may have the same size, and must not be taken for the newer one.
                mark.set(&head)?;
            }
            let journal = Journal::resume(Box::new(journal), recovered)
                .map_err(LedgerError::io("write", &journal_path))?;
            reset_journal(&journal);
            let snapshot_size = reader.load_state()?;
            let mut ledger = Self {
                reader,
                mark,
                journal,
                key: key.clone(),
                frontier,
                head,
                phase: LedgerPhase::Checkpointed,
                pending: Vec::new(),
                snapshot_size,
                marked: head,
            };
            // The next start must not need the archives.
            let has_archives = ledger.reader.snapshot()?.first_unarchived_block()? > 1;
            let entries = if snapshot_size == 0 && has_archives { 1 } else { SNAPSHOT_EVERY };
            if ledger.snapshot_if_due(entries)? {
                ledger.reader.database.persist()?;
            }
            Ok(ledger)
        })
    }
}

/// Creates a ledger in a temporary file, and renames the file when it is complete.
fn create_ledger_file(state_dir: &Path, path: &Path, key: &SecretKey) -> Result<(), LedgerError> {
    let file = tempfile::NamedTempFile::new_in(state_dir).map_err(LedgerError::io("write in", state_dir))?;
    let clone = file.reopen().map_err(LedgerError::io("open", file.path()))?;
    let backend = FileBackend::new(clone);
    let database = OpenDatabase::open(backend, path)?;
    write_founding(&database, path, key)?;
    drop(database);
    file.as_file().sync_all().map_err(LedgerError::io("write", path))?;
    match file.persist_noclobber(path) {
        // Another process created the ledger first. The caller opens that ledger or finds it in use.
        Err(error) if error.error.kind() == io::ErrorKind::AlreadyExists => {}
        Err(error) => return Err(LedgerError::io("write", path)(error.error)),
        Ok(_) => {}
    }
    sync_directory(state_dir).map_err(LedgerError::io("write", state_dir))
}

/// Writes the first entry and its head.
fn write_founding(database: &OpenDatabase, path: &Path, key: &SecretKey) -> Result<(), LedgerError> {
    let coordinator = key.node_id();
    let record = Record::Founded { coordinator, version: LEDGER_VERSION };
    let mut batch =
        LedgerBatch { entries: vec![Entry { at_ms: unix_now_ms(), record }], ..LedgerBatch::default() };
    let prepared = Prepared::encode(&mut batch.entries, Vec::new(), &Frontier::default(), 0)?;
    let head = prepared.head(key);
    commit::write(database, path, &[Pending { batch, prepared, head }])?;
    database.persist()
}
