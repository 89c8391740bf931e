//! Verifies the part of a ledger before its base, and the entries that stay beside an archive.

use record::ledger::Entry;
use wire::merkle::Frontier;

use super::{LedgerVerifier, SIGNATURE_BATCH_ENTRIES, rules::RuleChecker};
use crate::{
    error::LedgerError,
    tables::{base::LedgerBase, expired_keys::ExpiredKeys},
};

impl LedgerVerifier<'_> {
    /// Reads the base and the kept entries. Without a base, nothing else can be checked.
    pub(super) fn begin_at_base(&mut self) -> Result<(), LedgerError> {
        if self.found.expired.is_some() {
            self.rules = RuleChecker::at_base(LedgerBase::read(self.snapshot, &self.reader.keys()?)?);
            ExpiredKeys::read(self.snapshot)?;
            self.frontier = Frontier::load(self.snapshot.base(), self.snapshot)?;
        }
        let mut next = 0;
        while let Some(block) = self.snapshot.first_kept_block(next..u64::MAX)? {
            next = block.number + 1;
            if let Some(Err(error)) =
                self.found.head.map(|signed| self.snapshot.check_path_of(&block, signed.head.tree))
            {
                self.found.fault(None, error.to_string());
            }
            for (position, bytes) in block.entries.range(..self.snapshot.base()) {
                self.found.entries += 1;
                match Entry::from_bytes(bytes) {
                    Ok(entry) => self.read(*position, entry),
                    Err(error) => self.found.fault(*position, error.to_string()),
                }
            }
            if self.unchecked.len() >= SIGNATURE_BATCH_ENTRIES {
                self.check_ballots();
            }
        }
        self.found.kept_entries = self.found.entries;
        Ok(())
    }

    /// Checks that nothing has expired which the state needs.
    pub(super) fn check_needs(&mut self) {
        let base = self.snapshot.base();
        for value in self.rules.state.agreed().under("").filter(|value| value.position < base) {
            let is_kept = |entry: Entry| entry == crate::reader::value_paths::entry_of(value);
            if !self.snapshot.entry(value.position).is_ok_and(is_kept) {
                self.found
                    .fault(value.position, format!("it should hold the current value of `{}`", value.key));
            }
        }
        for (id, job) in self.rules.state.jobs().filter(|(_, job)| job.position < base) {
            let is_needed = job.end.is_none() || !job.is_question && job.removal.is_none();
            if is_needed && self.index.get(&id).is_none_or(|row| row.entries != job.entries) {
                self.found.fault(job.position, format!("job {id} is still needed, and lacks entries"));
            }
        }
    }
}
