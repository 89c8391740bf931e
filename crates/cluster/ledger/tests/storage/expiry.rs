//! Tests the expiry of old entries: what is needed stays with its proofs, the rest is told as expired, and no crash or damage
//! changes that.

use std::{collections::BTreeMap, fs, path::Path};

use ledger::{
    CheckedCopy, DATABASE_FILE, Durability, ExpiryReport, Ledger, LedgerBatch, LedgerError, LedgerLimit,
    LedgerReader, Listing, ShortOutcome, restore_head, unix_now_ms, verify,
};
use record::{
    agreed::Agreed,
    ledger::{Enrolment, Entry, Record, Submitted},
    state::{RECENT_JOBS_MAX, State},
};
use redb::{ReadableTable, TableDefinition, WriteTransaction};
use tempfile::TempDir;
use wire::{
    digest::{Digest, Domain},
    expiry::LimitPressure,
    ids::JobId,
    message::{BlobName, EntrySelection, JobMatch},
    status::JobState,
};

use crate::{
    crash::for_each_crash,
    disk::{self, FakeDisk, Images, SharedDisk, SplitMix64},
    fixtures::{
        decided, enrolment, enrolments, entry, key, key_changed, outcome, proven, submitted, whole_job,
    },
    participants,
};

/// Under this limit all that can expire does, one block in each step.
const TINY: LedgerLimit = LedgerLimit { bytes: 1 };
const OPEN: u8 = 1;
const FINISHED: u8 = 2;
const FORGOTTEN: u8 = 3;
const KEPT: TableDefinition<'_, (u64, u32), &[u8]> = TableDefinition::new("kept entries");
const BASE: TableDefinition<'_, (u64, u32), &[u8]> = TableDefinition::new("base");

/// A ledger, and all entries that it ever had.
struct AgingLedger {
    ledger: Ledger,
    entries: Vec<Entry>,
    versions: BTreeMap<usize, u64>,
    rng: SplitMix64,
}

impl AgingLedger {
    fn new(ledger: Ledger) -> Self {
        let entries = kept_entries(ledger.reader()).into_values().collect();
        let mut aging = Self { ledger, entries, versions: BTreeMap::new(), rng: SplitMix64(7) };
        aging.append(enrolments());
        aging
    }

    fn in_folder() -> (TempDir, Self) {
        let folder = tempfile::tempdir().expect("a folder");
        let aging = Self::new(open(folder.path()).expect("a new ledger"));
        (folder, aging)
    }

    fn reader(&self) -> &LedgerReader {
        self.ledger.reader()
    }

    /// Stores the outcome of each even task. The others count as files.
    fn append(&mut self, entries: Vec<Entry>) {
        let mut batch = LedgerBatch::default();
        for entry in &entries {
            match &entry.record {
                Record::Decided(decided) if decided.index % 2 == 0 => {
                    let (digest, bytes) = outcome(decided.index);
                    batch.outcomes.push(ShortOutcome { job: decided.job, digest, bytes });
                }
                Record::Forgotten { job, .. } => batch.forget.push(*job),
                _ => {}
            }
        }
        let first = self.ledger.append(&LedgerBatch { entries, ..batch }).expect("writable").first;
        let written = self.reader().entries(first..).expect("readable");
        self.entries.extend(written.map(|found| found.expect("intact").1));
    }

    fn record(&mut self, record: Record) {
        self.append(vec![entry(record)]);
    }

    fn forget(&mut self, job: JobId) {
        self.record(Record::Forgotten { job, by: None });
    }

    /// Writes to random ones of the first `keys` keys.
    fn write(&mut self, count: usize, keys: usize) {
        let mut write = || {
            let number = self.rng.below(keys);
            let version = self.versions.entry(number).or_default();
            *version += 1;
            let value = Some((0..8).map(|_| self.rng.below(usize::MAX).to_string()).collect());
            entry(Record::Agreed(Agreed {
                key: format!("key/{number}"),
                value,
                version: *version,
                by: key().node_id(),
            }))
        };
        let entries = (0..count).map(|_| write()).collect();
        self.append(entries);
    }

    /// Writes an open, a finished and a forgotten job, with values between their entries.
    fn with_jobs(mut self) -> Self {
        self.record(Record::Submitted(submitted(OPEN)));
        self.write(150, 20);
        for (index, number) in (0..).zip([FINISHED, FORGOTTEN]) {
            self.append(whole_job(number, 3));
            self.record(Record::Decided(decided(submitted(OPEN).job, index, &[1, 2], &[])));
            self.write(300, 2);
        }
        self.forget(submitted(FORGOTTEN).job);
        self
    }

    fn expire(&self, limit: LedgerLimit) -> ExpiryReport {
        self.reader().expire(limit, &key(), &|| true).expect("entries can expire")
    }

    fn assert_whole(&self) {
        assert_whole(self.reader(), &self.entries);
    }

    fn copy(&self) -> TempDir {
        let folder = tempfile::tempdir().expect("a folder");
        self.reader()
            .copy_to(fs::File::create_new(folder.path().join(DATABASE_FILE)).expect("a file"))
            .expect("writable");
        restore_head(folder.path()).expect("a whole copy");
        folder
    }
}

fn open(folder: &Path) -> Result<Ledger, LedgerError> {
    Ledger::open(folder, &key(), Durability::Synced)
}

fn base(reader: &LedgerReader) -> u64 {
    reader.expired().expect("readable").map_or(0, |expired| expired.base)
}

fn kept_entries(reader: &LedgerReader) -> BTreeMap<u64, Entry> {
    reader.entries(..).expect("readable").without_expired().collect::<Result<_, _>>().expect("intact")
}

fn faults(reader: &LedgerReader) -> String {
    let found = verify(reader, reader.head().ok().as_ref(), |_, _| {}).expect("readable");
    found.faults.into_iter().map(|fault| fault.what).collect()
}

/// Checks that the ledger has the state of all `entries`, and proves every value and every job that has one.
fn assert_whole(reader: &LedgerReader, entries: &[Entry]) {
    assert_eq!(faults(reader), "");
    let mut state = State::default();
    let mut jobs: BTreeMap<JobId, Vec<(u64, Vec<u8>)>> = BTreeMap::new();
    for (position, entry) in (0..).zip(entries) {
        state.apply(entry);
        match &entry.record {
            Record::Submitted(submitted) if !submitted.is_question => {
                drop(jobs.insert(submitted.job, Vec::new()));
            }
            Record::Forgotten { job, .. } => drop(jobs.remove(job)),
            _ => {}
        }
        if let Some(of_job) = entry.record.job().and_then(|job| jobs.get_mut(&job)) {
            of_job.push((position, entry.to_bytes()));
        }
    }
    assert!(reader.applied().expect("a state").state == state);
    for value in state.agreed().under("") {
        let proof = reader.prove_value(value).expect("a proof");
        proof.head.head.tree.check_inclusion(&proof.entry, &proof.path).expect("it holds");
    }
    for (job, expected) in jobs {
        assert!(proven(reader, job).expect("a proof") == expected, "job {job}");
    }
}

fn change_database(folder: &Path, change: impl FnOnce(&WriteTransaction)) {
    let database = redb::Database::open(folder.join(DATABASE_FILE)).expect("it is closed");
    let transaction = database.begin_write().expect("writable");
    change(&transaction);
    transaction.commit().expect("writable");
}

/// Returns a job that is named `same`.
fn namesake(number: usize, file: Option<Digest>) -> Submitted {
    let text = format!("name = 'same'\nkind = 'expressions'\n[expressions]\ncheck = ['{number} == 0']\n");
    Submitted { job: JobId::of_submission(&text, file, [0; 16]), text, file, ..submitted(0) }
}

fn short_job(submitted: Submitted) -> Vec<Entry> {
    let over = Record::Over { job: submitted.job, state: JobState::Abandoned };
    vec![entry(Record::Submitted(submitted)), entry(over)]
}

#[test]
fn needed_entries_stay_and_each_other_entry_and_root_is_told_as_expired() {
    let (_folder, aging) = AgingLedger::in_folder();
    let aging = aging.with_jobs();
    let reader = aging.reader();
    let size = aging.entries.len() as u64;
    let roots: Vec<_> = (0..=size).map(|size| reader.root(size).expect("intact")).collect();
    aging.expire(LedgerLimit { bytes: 100_000_000 });
    assert_eq!(base(reader), 0, "nothing expires below the limit");
    aging.expire(TINY);
    assert_eq!(base(reader), 768);
    aging.assert_whole();

    let kept = kept_entries(reader);
    assert_eq!(
        kept.range(..768).count(),
        1 + 3 + 7 + 18,
        "the founding, two jobs, and the values of the first writes"
    );
    for (position, written) in (0..).zip(&aging.entries) {
        match reader.entry(position) {
            Ok(found) => assert_eq!([found.as_ref(), kept.get(&position)], [Some(written); 2]),
            Err(error) => assert!(error.is_expiry() && !kept.contains_key(&position), "{error}"),
        }
    }
    for root in roots {
        match reader.consistency(root.size, size) {
            Ok(_) => assert_eq!(reader.root(root.size).ok(), Some(root)),
            Err(error) => assert!(error.is_expiry() && root.size < 768, "{error}"),
        }
    }
    assert!(matches!(reader.job_entries(submitted(FORGOTTEN).job), Err(LedgerError::JobExpired { .. })));
    let mut listing = Listing::new(reader.clone(), EntrySelection::default()).expect("readable");
    assert!(listing.next_page().expect("readable").into_iter().eq(kept));
    assert!(listing.next_page().expect("readable").is_empty());
    assert_whole(open(aging.copy().path()).expect("a whole copy").reader(), &aging.entries);
}

#[test]
fn kept_entries_go_once_they_are_not_needed_and_the_ledger_stays_level() {
    let (_folder, aging) = AgingLedger::in_folder();
    let mut aging = aging.with_jobs();
    let limit = LedgerLimit { bytes: 400_000 };
    for _ in 0..25 {
        aging.write(1000, 3);
        let report = aging.expire(limit);
        assert!(report.used_bytes < limit.bytes && report.pressure() == LimitPressure::None, "{report:?}");
        assert!(aging.entries.len() as u64 - base(aging.reader()) > 400, "no more expires than must");
    }
    aging.record(Record::Over { job: submitted(OPEN).job, state: JobState::Abandoned });
    let report = aging.expire(TINY);
    assert_eq!(report.pressure(), LimitPressure::Over);
    assert_eq!(report.oldest_jobs(aging.reader()).expect("readable").jobs, [], "no value is removed in vain");
    aging.assert_whole();
    for number in [OPEN, FINISHED] {
        aging.forget(submitted(number).job);
    }
    let written = aging.entries.len() as u64;
    aging.write(300, 20);
    aging.expire(TINY);
    aging.assert_whole();
    assert_eq!(kept_entries(aging.reader()).range(..written).count(), 1);
    assert_eq!(aging.reader().jobs().expect("readable"), []);
    assert!(aging.reader().heads().expect("readable").len() <= 2);
}

#[test]
fn nothing_that_can_still_expire_presses_on_the_limit() {
    let (folder, mut aging) = AgingLedger::in_folder();
    aging.write(2000, usize::MAX);
    aging
        .reader()
        .archive(folder.path().join("archive").to_str().expect("UTF-8"), u64::MAX)
        .expect("writable");
    aging.write(10_000, 1);
    assert_eq!(
        aging.expire(LedgerLimit { bytes: 1_000_000 }).excess_bytes,
        0,
        "values return from the archive"
    );

    let limit = LedgerLimit { bytes: 300_000 };
    assert_eq!(aging.expire(limit).pressure(), LimitPressure::Over);
    let state = aging.reader().applied().expect("a state").state;
    let deletions = state.agreed().under("").map(|value| Agreed { value: None, ..value.clone().into() });
    aging.append(deletions.map(Record::Agreed).map(entry).collect());
    assert_eq!(aging.expire(limit).excess_bytes, 0, "only the base has the values");
}

#[test]
fn the_changes_under_a_prefix_are_refused_only_if_one_may_have_expired() {
    let (_folder, mut aging) = AgingLedger::in_folder();
    let first = aging.entries.len() as u64;
    for version in [1, 2] {
        let value = Some(String::new());
        aging.record(Record::Agreed(Agreed {
            key: "quiet/é".to_owned(),
            value,
            version,
            by: key().node_id(),
        }));
    }
    aging.write(6000, 1500);
    aging.expire(LedgerLimit { bytes: 400_000 });
    let next = |prefix: &str, from| match aging.reader().entries_for_prefix(prefix, from..6000) {
        Err(LedgerError::Expired(_)) => None,
        entries => entries.expect("readable").next().map(|found| found.expect("intact").0),
    };
    assert_eq!([next("quiet/", first), next("quiet/", first + 1)], [None, Some(first + 1)]);
    let replaced =
        aging.versions.iter().filter(|(_, version)| **version > 8).map(|(number, _)| format!("key/{number}"));
    for prefix in replaced.chain([String::new(), "k".to_owned()]) {
        assert_eq!(next(&prefix, first + 1), None, "{prefix}");
    }
}

#[test]
fn a_shards_value_keeps_its_signature_and_its_writer_and_ballots_keep_their_enrolments() {
    let (_folder, mut aging) = AgingLedger::in_folder();
    let written = participants::written_by_a_departed_owner();
    aging.append(written.clone());
    aging.append(whole_job(FINISHED, 1));
    aging.record(Record::Enrolled(Enrolment { operator: "another".to_owned(), ..enrolment(1) }));
    aging.append(vec![key_changed(1, 2)]);
    aging.write(200, 1);
    aging.expire(TINY);
    aging.assert_whole();
    let kept: Vec<Record> = kept_entries(aging.reader()).into_values().map(|entry| entry.record).collect();
    let is_kept: Vec<bool> = written.iter().map(|entry| kept.contains(&entry.record)).collect();
    assert_eq!(is_kept, [false, true, true, true, true, false], "all but the sharding and the departure");
    assert!(kept.contains(&key_changed(1, 2).record));
}

#[test]
fn an_expired_job_leaves_no_name_file_or_row_and_may_still_get_entries() {
    let (_folder, mut aging) = AgingLedger::in_folder();
    let [shared, own] = ["shared", "own"].map(|text| {
        let digest = Digest::of(Domain::AttachedFile, text.as_bytes());
        aging.reader().files().put(digest, text.into()).expect("writable");
        digest
    });
    let jobs = [namesake(0, Some(shared)), namesake(1, Some(own)), namesake(2, Some(shared))];
    aging.append(jobs.clone().map(short_job).concat());
    let mut disputed = whole_job(FORGOTTEN, 1);
    let late = disputed.drain(2..4).collect();
    aging.append(disputed);
    for job in [jobs[1].job, jobs[2].job, submitted(FORGOTTEN).job] {
        aging.forget(job);
    }
    aging.write(200, 1);
    aging.expire(TINY);
    aging.append(late);
    aging.assert_whole();
    assert_eq!(
        aging.reader().find_job("same").expect("readable"),
        JobMatch::Name { count: 1, newest: jobs[0].job }
    );
    assert_eq!(
        aging.reader().needed_files().expect("readable").stored,
        [BlobName::AttachedFile(shared)].into()
    );

    aging.append((0..RECENT_JOBS_MAX).flat_map(|number| short_job(namesake(number, None))).collect());
    aging.write(200, 1);
    aging.expire(TINY);
    let is_past = |aging: &AgingLedger| {
        jobs.each_ref().map(|job| aging.reader().is_past_job(job.job).expect("readable"))
    };
    assert_eq!(is_past(&aging), [true, false, false]);
    aging.forget(jobs[0].job);
    aging.assert_whole();
    aging.expire(TINY);
    aging.assert_whole();
    assert_eq!(is_past(&aging), [false; 3]);
    assert!(aging.reader().needed_files().expect("readable").stored.is_empty());
}

#[test]
fn random_histories_stay_whole_under_expiry_archives_and_restarts() {
    for seed in 0..test_scale::cases(20_u64) {
        let (folder, mut aging) = AgingLedger::in_folder();
        let archive = folder.path().join("archive");
        let mut rng = SplitMix64(seed);
        let mut open_jobs: Vec<Vec<Entry>> = Vec::new();
        let mut finished = Vec::new();
        for number in 0..70 {
            match rng.below(12) {
                0 | 1 => open_jobs.push(whole_job(number, 2)),
                2..=4 => {
                    for rest in open_jobs.iter_mut().filter(|rest| !rest.is_empty()) {
                        let next: Vec<Entry> = rest.drain(..rng.below(4).min(rest.len())).collect();
                        finished.extend(
                            next.last().and_then(|last| last.record.job()).filter(|_| rest.is_empty()),
                        );
                        aging.append(next);
                    }
                }
                5 if !finished.is_empty() => aging.forget(finished.swap_remove(rng.below(finished.len()))),
                6 => drop(
                    aging.reader().archive(archive.to_str().expect("UTF-8"), u64::MAX).expect("writable"),
                ),
                7 => {
                    aging.expire(LedgerLimit { bytes: rng.below(250_000) as u64 });
                    aging.assert_whole();
                }
                8 => {
                    drop(aging.ledger);
                    aging.ledger = open(folder.path()).expect("an intact ledger");
                }
                _ => aging.write(rng.below(300), 1 + rng.below(30)),
            }
        }
        assert_whole(open(aging.copy().path()).expect("a whole copy").reader(), &aging.entries);
        // A round stops early when kept entries return from an archive.
        let last_block = (aging.entries.len() as u64 - 1) / 128;
        for _ in 0..70 {
            if base(aging.reader()) / 128 < last_block {
                aging.expire(TINY);
            }
        }
        fs::create_dir_all(&archive).and_then(|()| fs::remove_dir_all(&archive)).expect("a folder");
        aging.assert_whole();
    }
}

#[test]
fn an_open_job_holds_only_its_own_entries_back_from_an_archive() {
    let (folder, aging) = AgingLedger::in_folder();
    let mut aging = aging.with_jobs();
    let [archive, away] = ["archive", "away"].map(|name| folder.path().join(name));
    let moved = |aging: &AgingLedger| {
        aging.reader().archive(archive.to_str().expect("UTF-8"), u64::MAX).expect("writable").entries
    };
    assert_eq!(moved(&aging), 640 - 2);
    aging.assert_whole();
    fs::rename(&archive, &away).expect("a folder");
    assert_eq!(proven(aging.reader(), submitted(OPEN).job).expect("it needs no archive").len(), 3);
    assert!(matches!(aging.reader().expire(TINY, &key(), &|| true), Err(LedgerError::ArchiveMissing { .. })));
    fs::rename(&away, &archive).expect("a folder");
    aging.record(Record::Over { job: submitted(OPEN).job, state: JobState::Abandoned });
    assert_eq!(moved(&aging), 2);
    aging.assert_whole();
}

#[test]
fn the_base_replaces_a_lost_snapshot_and_damage_is_never_told_as_expiry() {
    let (_folder, aging) = AgingLedger::in_folder();
    let mut aging = aging.with_jobs();
    aging.append((0..RECENT_JOBS_MAX).flat_map(|number| short_job(namesake(number, None))).collect());
    aging.write(200, 1);
    aging.expire(TINY);
    let changed = |change: &dyn Fn(&WriteTransaction)| {
        let copy = aging.copy();
        change_database(copy.path(), change);
        copy
    };

    let copy = changed(&|tables| {
        assert!(tables.delete_table(TableDefinition::<(), ()>::new("state")).expect("writable"));
    });
    let rebuilt = open(copy.path()).expect("the base is enough");
    assert_whole(rebuilt.reader(), &aging.entries);
    let values = |reader: &LedgerReader| {
        let files: Vec<BlobName> = reader.needed_files().expect("readable").iter().collect();
        (files, reader.awaited_outcomes().expect("readable"), reader.values_bytes().expect("readable"))
    };
    assert_eq!(values(rebuilt.reader()), values(aging.reader()));

    let flipped = |table, block| {
        changed(&|tables| {
            let mut table: redb::Table<'_, (u64, u32), &[u8]> = tables.open_table(table).expect("writable");
            let mut part = table.get((block, 0)).expect("readable").expect("a part").value().to_vec();
            part[40] ^= 1;
            table.insert((block, 0), part.as_slice()).expect("writable");
        })
    };
    let faults_in = |copy: &TempDir| faults(&LedgerReader::open(copy.path()).expect("a ledger").0);
    let copy = flipped(BASE, 0);
    assert!(faults_in(&copy).contains("its base does not match"));
    assert!(matches!(open(copy.path()), Err(LedgerError::Damaged { .. })));
    assert!(faults_in(&flipped(KEPT, 1)).contains("block 1 do not match"));

    let copy = changed(&|tables| {
        tables.open_table(KEPT).expect("writable").retain(|(block, _), _| block != 1).expect("writable");
    });
    let found = faults_in(&copy);
    assert!(found.contains("should hold the current value") && found.contains("is still needed"), "{found}");
    let lacking = open(copy.path()).expect("a start reads no kept entry");
    let error = proven(lacking.reader(), submitted(OPEN).job).expect_err("an entry is gone").to_string();
    assert!(error.contains("damaged"), "{error}");
}

/// Runs `work`, and passes `check` the ledgers that power cuts during it leave.
fn crash_during(disk: &SharedDisk, work: impl FnOnce(), mut check: impl FnMut(Ledger)) {
    let start = disk.lock().expect("the disk").durable.clone();
    disk.lock().expect("the disk").recording = true;
    work();
    let operations = std::mem::take(&mut disk.lock().expect("the disk").operations);
    for_each_crash(&start, &operations, test_scale::cases(400), 3, |files, _, number| {
        check(
            disk::open(&FakeDisk::with_files(files))
                .unwrap_or_else(|error| panic!("operation {number}: {error}")),
        );
    });
}

#[test]
fn a_crash_at_any_step_of_the_expiry_loses_nothing_that_is_kept() {
    let disk = FakeDisk::with_files(Images::default());
    let mut aging = AgingLedger::new(disk::open(&disk).expect("a new ledger")).with_jobs();
    aging.expire(TINY);
    aging.ledger.checkpoint().expect("writable");
    // These commits are durable only in the journal.
    aging.forget(submitted(FINISHED).job);
    aging.write(400, 10);
    let mut bases = Vec::new();
    let mut results = Vec::new();
    let check = |ledger: Ledger| {
        assert_whole(ledger.reader(), &aging.entries);
        bases.push(base(ledger.reader()));
        ledger.reader().expire(TINY, &key(), &|| true).expect("the expiry goes on");
        results.push(kept_entries(ledger.reader()));
    };
    crash_during(&disk, || assert_eq!(aging.expire(TINY).pressure(), LimitPressure::Over), check);
    assert!([768, 896, 1024].iter().all(|base| bases.contains(base)), "{bases:?}");
    results.dedup();
    assert!(results == [kept_entries(aging.reader())]);
}

#[test]
fn a_copy_that_has_fallen_behind_the_base_is_replaced_at_once_unless_it_has_gone_on_alone() {
    let disk = FakeDisk::with_files(Images::default());
    let mut source = AgingLedger::new(disk::open(&disk).expect("a new ledger"));
    source.ledger.checkpoint().expect("writable");
    let [behind, alone] = [(); 2].map(|()| FakeDisk::with_files(disk::images(&disk)));
    let early = source.entries.clone();
    let source = source.with_jobs();
    source.expire(TINY);
    let copy = source.copy();

    let mut alone = disk::open(&alone).expect("a ledger");
    let entries = vec![Entry { at_ms: unix_now_ms() + 1, record: Record::Submitted(submitted(9)) }];
    alone.append(&LedgerBatch { entries, ..LedgerBatch::default() }).expect("writable");
    assert!(matches!(CheckedCopy::open(copy.path(), alone.reader()), Err(LedgerError::NotSuperseded { .. })));

    let mut ledger = disk::open(&behind).expect("a ledger");
    let checked = CheckedCopy::open(copy.path(), ledger.reader()).expect("a good copy");
    let check = |crashed: Ledger| {
        assert_whole(crashed.reader(), if base(crashed.reader()) == 0 { &early } else { &source.entries });
    };
    crash_during(&behind, || ledger.replace(&checked).expect("writable"), check);
    let mut replaced = AgingLedger { ledger, ..source };
    replaced.write(200, 20);
    replaced.assert_whole();
    let durable = FakeDisk::with_files(behind.lock().expect("the disk").durable.clone());
    assert_whole(disk::open(&durable).expect("a ledger").reader(), &replaced.entries);
}
