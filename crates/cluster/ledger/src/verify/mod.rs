//! Verifies a whole ledger: every digest, the tree, the heads, every signature, and the rules between
//! entries.
//!
//! Stored values are not trusted. The verifier hashes the entries, rebuilds the tree, and only then compares
//! with what is stored. It continues after a fault, so that one pass reports all faults.

mod ballots;
mod enrolled;
mod kept;
mod key_changes;
mod rules;

use std::collections::{BTreeMap, VecDeque};

use job::outcome::Outcome;
use record::ledger::{Entry, Record};
use wire::{
    digest::Digest,
    expiry::ExpiredEntries,
    head::SignedHead,
    identity::NodeId,
    ids::JobId,
    merkle::{Frontier, NodeStore, leaf_digest},
};

pub use self::key_changes::LedgerKeyChange;
use self::{ballots::Signatures, rules::RuleChecker};
use crate::{
    error::{LedgerError, guarded},
    reader::LedgerReader,
    tables::{
        JobRow,
        keys::LedgerKeys,
        snapshot::{Snapshot, StoredEntry},
    },
};

/// The number of entries whose ballots are checked together.
const SIGNATURE_BATCH_ENTRIES: usize = 1024;
/// The maximum number of faults that are listed. Further faults are only counted.
pub const FAULTS_SHOWN_MAX: usize = 100;

/// The result of verifying a ledger, with counts of what was checked.
#[derive(Debug, Clone, serde::Serialize)]
pub struct LedgerFindings {
    /// The founder, or `None` if the founding entry is unreadable.
    pub coordinator: Option<NodeId>,
    /// The cluster's current key, or `None` if its changes are damaged.
    pub key: Option<NodeId>,
    /// The changes from the founder's key to the current one.
    pub key_changes: Vec<LedgerKeyChange>,
    /// The last signed head, or `None` if it is unreadable.
    pub head: Option<SignedHead>,
    /// The number of entries that were read.
    pub entries: u64,
    /// What has expired, and so was not checked. The state at the base rests on the coordinator's signature.
    pub expired: Option<ExpiredEntries>,
    /// The number of entries before the base that are kept.
    pub kept_entries: u64,
    /// The timestamps of the first and the last entry, in Unix milliseconds.
    pub from_to_ms: (u64, u64),
    /// The number of tree nodes compared, including leaves.
    pub nodes: u64,
    pub heads: u64,
    pub ballots: u64,
    /// The number of signatures verified: one per bundle.
    pub signatures: u64,
    pub jobs: u64,
    /// The numbers of accepted, undecided and failed verdicts.
    pub verdicts: [u64; 3],
    pub corrections: u64,
    /// The number of short outcomes in the database.
    pub outcomes: u64,
    /// The number of attached files.
    pub files: u64,
    /// The first [`FAULTS_SHOWN_MAX`] faults.
    pub faults: Vec<LedgerFault>,
    /// The total number of faults.
    pub faults_count: u64,
}

/// An inconsistency in a ledger.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct LedgerFault {
    /// The entry at fault, or `None` if the fault is not in an entry.
    pub position: Option<u64>,
    pub what: String,
}

impl LedgerFindings {
    /// Returns whether no fault was found.
    pub fn is_valid(&self) -> bool {
        self.faults_count == 0
    }

    fn fault(&mut self, position: impl Into<Option<u64>>, what: impl Into<String>) {
        self.faults_count += 1;
        if self.faults.len() < FAULTS_SHOWN_MAX {
            self.faults.push(LedgerFault { position: position.into(), what: what.into() });
        }
    }
}

/// Verifies a whole ledger. `acknowledged` is the head from the head file. The callback receives the number
/// of entries done and the total.
///
/// # Errors
/// Only if the ledger cannot be read at all. Other problems are listed in [`LedgerFindings::faults`].
pub fn verify(
    reader: &LedgerReader,
    acknowledged: Option<&SignedHead>,
    on_progress: impl FnMut(u64, u64),
) -> Result<LedgerFindings, LedgerError> {
    let snapshot = reader.snapshot()?;
    let found = LedgerFindings {
        coordinator: None,
        key: None,
        key_changes: Vec::new(),
        head: None,
        entries: 0,
        expired: snapshot.expired(),
        kept_entries: 0,
        from_to_ms: (0, 0),
        nodes: 0,
        heads: 0,
        ballots: 0,
        signatures: 0,
        jobs: 0,
        verdicts: [0; 3],
        corrections: 0,
        outcomes: 0,
        files: 0,
        faults: Vec::new(),
        faults_count: 0,
    };
    let verifier = LedgerVerifier {
        reader,
        snapshot: &snapshot,
        found,
        frontier: Frontier::default(),
        heads: VecDeque::new(),
        keys: reader.keys().ok(),
        rules: RuleChecker::new(),
        signatures: Signatures::default(),
        unchecked: Vec::new(),
        missing_files: Vec::new(),
        runs: 0,
        index: BTreeMap::new(),
    };
    guarded(reader.path(), || verifier.run(acknowledged, on_progress))
}

struct LedgerVerifier<'a> {
    reader: &'a LedgerReader,
    snapshot: &'a Snapshot,
    found: LedgerFindings,
    frontier: Frontier,
    /// The heads not yet compared, smallest first.
    heads: VecDeque<SignedHead>,
    /// `None` if they are unreadable, which the startup checks report.
    keys: Option<LedgerKeys>,
    rules: RuleChecker,
    signatures: Signatures,
    /// The number of index rows that pointed to an entry.
    runs: u64,
    /// The rows that the index should have, one for each job whose submission was read.
    index: BTreeMap<JobId, JobRow>,
    /// Entries whose ballots are still to be checked.
    unchecked: Vec<(u64, Entry)>,
    /// The missing attached files, each with the position and id of the job that names it.
    missing_files: Vec<(u64, JobId, Digest)>,
}

impl LedgerVerifier<'_> {
    fn run(
        mut self,
        acknowledged: Option<&SignedHead>,
        mut on_progress: impl FnMut(u64, u64),
    ) -> Result<LedgerFindings, LedgerError> {
        if let Err(error) = crate::startup::check::check(self.reader, acknowledged) {
            self.found.fault(None, error.to_string());
        }
        if let Some(error) = &self.reader.free_lists_error {
            self.found.fault(None, error.to_string());
        }
        match self.reader.heads() {
            Ok(heads) => self.heads = heads.into(),
            Err(error) => self.found.fault(None, error.to_string()),
        }
        self.found.head = self.heads.back().copied();
        let base = self.snapshot.base();
        if let Some(acknowledged) =
            acknowledged.filter(|mark| mark.head.tree.size > base && !self.heads.contains(mark))
        {
            let size = acknowledged.head.tree.size;
            let index = self.heads.partition_point(|signed| signed.head.tree.size <= size);
            self.heads.insert(index, *acknowledged);
        }
        let size = self.snapshot.last_position()?.map_or(0, |last| last + 1);
        if let Err(error) = self.begin_at_base() {
            self.found.fault(None, format!("nothing further was checked, because {error}"));
            return Ok(self.summary());
        }
        for position in base..size {
            if !self.entry(position) {
                self.found.fault(position, "it is missing, and nothing after it was checked");
                break;
            }
            if self.unchecked.len() >= SIGNATURE_BATCH_ENTRIES {
                self.check_ballots();
                on_progress(position + 1, size);
            }
        }
        self.check_ballots();
        on_progress(size, size);
        self.final_checks();
        Ok(self.summary())
    }

    /// Verifies one entry. Returns `false` if it is missing or unreadable.
    fn entry(&mut self, position: u64) -> bool {
        let StoredEntry { digest: stored, bytes } = match self.snapshot.unchecked_entry(position) {
            Ok(Some(row)) => row,
            Ok(None) => return false,
            Err(error) => {
                self.found.fault(position, error.to_string());
                return false;
            }
        };
        let digest = leaf_digest(&bytes);
        let is_packed = stored.is_none();
        let stored = stored.unwrap_or(digest);
        if stored != digest {
            self.found.fault(position, "it does not match its digest");
        }
        // Grow the tree with the stored digest, so that one damaged entry causes only one fault.
        self.push_leaf(stored, is_packed);
        self.found.entries += 1;
        match Entry::from_bytes(&bytes) {
            Ok(entry) => self.read(position, entry),
            Err(error) => self.found.fault(position, error.to_string()),
        }
        self.compare_heads();
        true
    }

    fn push_leaf(&mut self, leaf: Digest, is_packed: bool) {
        let mut complete = Vec::new();
        if let Err(error) = self.frontier.push(leaf, |number, digest| complete.push((number, digest))) {
            self.found.fault(None, error.to_string());
        }
        for (number, digest) in complete {
            self.found.nodes += 1;
            if is_packed && crate::tables::blocks::block_of_node(number).is_some() {
                continue;
            }
            match self.snapshot.node(number) {
                Ok(stored) if stored == digest => {}
                Ok(_) => {
                    self.found.fault(None, format!("node {number} of the tree does not match its entries"));
                }
                Err(error) => self.found.fault(None, error.to_string()),
            }
        }
    }

    fn read(&mut self, position: u64, entry: Entry) {
        if let Record::Founded { coordinator, .. } = entry.record {
            self.found.coordinator.get_or_insert(coordinator);
        }
        let from = if position == 0 { entry.at_ms } else { self.found.from_to_ms.0 };
        self.found.from_to_ms = (from, entry.at_ms);
        for what in self.rules.check_entry(position, &entry) {
            self.found.fault(position, what);
        }
        match &entry.record {
            Record::KeyChanged(_) => self.found.note_key_change(position, &self.rules.state.members().keys),
            Record::Submitted(submitted) => {
                self.index.entry(submitted.job).or_default();
            }
            _ => {}
        }
        if let Some(job) = entry.record.job()
            && let Some(row) = self.index.get_mut(&job)
        {
            let number = row.entries;
            row.entries += 1;
            row.over |= matches!(entry.record, Record::Over { .. });
            match self.snapshot.job_run(job, number) {
                Ok(run) if position.checked_sub(run.position) == number.checked_sub(run.number) => {
                    self.runs += u64::from(run.number == number);
                }
                Ok(_) => self.found.fault(position, format!("the index of job {job} does not point to it")),
                Err(error) => self.found.fault(position, error.to_string()),
            }
        }
        if let Record::Submitted(submitted) = &entry.record {
            let mut held = None;
            if let Some(file) = submitted.file {
                match self.reader.files().get(&file) {
                    Ok(Some(bytes)) => held = Some(bytes),
                    Ok(None) => self.missing_files.push((position, submitted.job, file)),
                    Err(error) => self.found.fault(position, error.to_string()),
                }
            }
            self.found.files += u64::from(held.is_some());
            self.rules.plan(submitted, held.as_deref());
        }
        self.unchecked.push((position, entry));
    }

    fn check_ballots(&mut self) {
        let mut forged = self.signatures.check(&self.unchecked);
        forged.dedup();
        for position in forged {
            self.found.fault(position, "a ballot in it does not carry its worker's signature");
        }
        self.unchecked.clear();
    }

    /// Compares the tree with the heads that have its current size.
    fn compare_heads(&mut self) {
        while let Some(signed) =
            self.heads.pop_front_if(|signed| signed.head.tree.size <= self.frontier.size())
        {
            self.found.heads += 1;
            let head = signed.head;
            let size = signed.head.tree.size;
            if self.keys.as_ref().is_some_and(|keys| !keys.has_signed(&signed)) {
                self.found.fault(
                    None,
                    format!("the head of {size} entries is not signed by the founder or a successor"),
                );
            }
            if head.tree != self.frontier.root() || head.at_ms != self.found.from_to_ms.1 {
                self.found.fault(None, format!("the head of {size} entries does not match the entries"));
            }
        }
    }

    /// Runs the checks that need all entries to have been read.
    fn final_checks(&mut self) {
        while let Some(signed) = self.heads.pop_front() {
            let size = signed.head.tree.size;
            self.found.fault(None, format!("a head covers {size} entries, but the ledger has fewer"));
        }
        if self.found.head.is_some_and(|last| last.head.tree.size != self.frontier.size()) {
            self.found.fault(None, "the last head does not end at the last entry");
        }
        for (position, job, file) in std::mem::take(&mut self.missing_files) {
            if self.rules.state.job(job).is_none_or(|job| job.removal.is_none()) {
                self.found.fault(position, format!("its expression file {file} is missing"));
            }
        }
        if let Some(keys) = &self.keys {
            self.found.compare_key_changes(keys, &self.rules.state.members().keys);
        }
        self.check_needs();
        self.check_index();
        self.check_outcomes();
    }

    fn check_index(&mut self) {
        let expected = Vec::from_iter(self.index.clone());
        let index = self.snapshot.whole_index();
        if index.as_ref().is_ok_and(|(rows, _)| *rows != expected) {
            self.found.fault(None, "the index of jobs does not match the entries");
        }
        // The leaves are stored with the entries, so only the inner nodes are counted here.
        let inner_nodes = self.found.nodes.saturating_sub(self.found.entries - self.found.kept_entries);
        for (what, held, expected) in [
            ("nodes", self.snapshot.nodes_count(), inner_nodes),
            ("rows of the index", index.map(|(_, runs)| runs), self.runs),
        ] {
            match held {
                Ok(held) if held == expected => {}
                Ok(held) => {
                    self.found.fault(None, format!("there are {held} {what}, but {expected} are expected"));
                }
                Err(error) => self.found.fault(None, error.to_string()),
            }
        }
    }

    fn check_outcomes(&mut self) {
        let rows = match self.snapshot.all_outcome_rows() {
            Ok(rows) => rows,
            Err(error) => return self.found.fault(None, error.to_string()),
        };
        for row in rows {
            match row {
                Ok((key, value)) => {
                    self.found.outcomes += 1;
                    let digest = Digest(*key.value().1);
                    if Outcome::digest_of_bytes(value.value()) != digest {
                        self.found
                            .fault(None, format!("the stored outcome {digest} does not match its digest"));
                    }
                }
                Err(error) => return self.found.fault(None, error.to_string()),
            }
        }
    }

    fn summary(mut self) -> LedgerFindings {
        self.found.ballots = self.signatures.ballots;
        self.found.signatures = self.signatures.verified;
        self.found.jobs = self.index.len() as u64;
        self.found.verdicts = self.rules.verdicts;
        self.found.corrections = self.rules.state.jobs().map(|(_, job)| job.corrections).sum();
        self.found
    }
}
