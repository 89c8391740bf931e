//! What the owner remembers of its ledger: a start reads that and the entries that came after, however much there was before.
//!
//! It stands beside the log, in one commit with the last entries that it follows from. It proves nothing and nobody else relies on it:
//! where it is missing, of another version, or does not fit, the ledger is read from its beginning.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use job::policy::Policy;
use record::{agreed::AgreedValues, ledger::Record};
use serde::{Deserialize, Serialize};
use vote::Tasks;
use wire::{codec, digest::Digest, identity::NodeId, names::JobId};

use super::{Core, Known, restore::RestoreError, shelf};
use crate::{
    ledger::{JobRows, LedgerError, Reader},
    server::{admission::Members, core::notes::Notes},
};

/// After so many entries it is remembered anew: a start reads no more than these.
pub(in crate::server) const REMEMBERED_EVERY: u64 = 32 * 1024;
/// At an orderly end so few are left to be read.
const UNREMEMBERED_MAX: u64 = 512;

/// Whoever changes what is remembered is another version.
const VERSION: &str = env!("CARGO_PKG_VERSION");

#[derive(Serialize, Deserialize)]
struct Remembered {
    version: String,
    vote: driver::Memory,
    members: Members,
    known: BTreeMap<NodeId, Known>,
    unlisted: BTreeSet<NodeId>,
    agreed: AgreedValues,
    shelf: shelf::Remembered,
    jobs: BTreeMap<JobId, RememberedJob>,
    /// The expression files, and how many jobs name each.
    files: BTreeMap<Digest, u64>,
}

/// A job that the machine knows.
#[derive(Serialize, Deserialize)]
struct RememberedJob {
    noted_ms: u64,
    notes: Notes,
    /// Its long outcomes, while it is open.
    long: BTreeSet<Digest>,
}

/// How many entries led to what is remembered; none where this version cannot use it.
pub fn entries_behind(memory: &[u8]) -> Option<u64> {
    let remembered = codec::decode::<Remembered>("memory", memory, memory.len()).ok()?;
    (remembered.version == VERSION).then_some(remembered.vote.size)
}

impl Core {
    pub(super) fn remember_now_and_then(&mut self) {
        if self.driver.size() >= self.remembered + REMEMBERED_EVERY {
            self.remember();
        }
    }

    pub(super) fn remember_for_a_start(&mut self) {
        if self.driver.size() + self.read_again >= self.remembered + UNREMEMBERED_MAX {
            self.remember();
        }
    }

    fn remember(&mut self) {
        let vote = self.driver.remember();
        (self.remembered, self.read_again) = (vote.size, vote.read_again());
        let jobs = self.jobs.iter().map(|(id, job)| {
            let is_open = self.shelf.get(*id).is_none();
            let long = if is_open { job.long.clone() } else { BTreeSet::new() };
            (*id, RememberedJob { noted_ms: job.noted_ms, notes: job.notes.clone(), long })
        });
        let remembered = Remembered {
            version: VERSION.to_owned(),
            vote,
            members: self.admission.remember(),
            known: (*self.known).clone(),
            unlisted: self.unlisted.clone(),
            agreed: self.agreed.clone(),
            shelf: self.shelf.remember(self.jobs.iter().map(|(id, job)| (*id, &job.long))),
            jobs: jobs.collect(),
            files: self.journal.writer.reader().files().store().holders(),
        };
        self.driver.beside().memory = Some(codec::encode(&remembered));
    }

    /// Begins where an earlier life remembered to be; returns how many entries need not be read, and adds the jobs that are not over
    /// to `open`.
    pub(super) fn recall(
        &mut self,
        memory: &[u8],
        (reader, rows): (&Reader, &JobRows),
        left_behind: &BTreeSet<Digest>,
        open: &mut BTreeSet<JobId>,
    ) -> Result<u64, RestoreError> {
        let remembered = codec::decode::<Remembered>("memory", memory, memory.len()).ok();
        let Some(remembered) = remembered.filter(|remembered| remembered.version == VERSION) else {
            return Ok(0);
        };
        let Remembered { vote, members, known, unlisted, agreed, shelf, mut jobs, files, .. } = remembered;
        self.admission.recall(members);
        (self.known, self.unlisted, self.agreed) = (Arc::new(known), unlisted, agreed);
        self.shelf.recall(shelf);
        let mut plans: BTreeMap<JobId, (Policy, Box<dyn Tasks>)> = BTreeMap::new();
        for (id, _) in vote.jobs() {
            let first = reader.job_entries(id)?.next().transpose()?;
            let Some((_, Record::Submitted(submitted))) = first.map(|(at, entry)| (at, entry.record)) else {
                let what = format!("its index does not find how job {id} was taken");
                return Err(LedgerError::damaged(reader.path(), what).into());
            };
            let is_open = !rows.is_over(id)?;
            open.extend(is_open.then_some(id));
            if let Some(tasks) = self.restore_job(&submitted, is_open, (reader, rows))? {
                plans.insert(id, (submitted.policy.clone(), tasks));
            }
            if let (Some(job), Some(remembered)) = (self.jobs.get_mut(&id), jobs.remove(&id)) {
                (job.noted_ms, job.notes) = (remembered.noted_ms, remembered.notes);
                // Of a job that was over since, the shelf takes them over.
                let is_here = |digest: &Digest| !is_open || self.outcomes.adopt(*digest);
                job.long = remembered.long.into_iter().filter(is_here).collect();
                job.kept.extend(&job.long);
            }
        }
        // What was on its way then may have come since.
        let was_open: BTreeSet<JobId> =
            vote.jobs().filter(|(_, is_over)| !is_over).map(|(id, _)| id).collect();
        // Only long outcomes are looked for here, so without files these entries need not be read twice.
        let unsettled = if left_behind.is_empty() { &[] } else { vote.unsettled() };
        for position in unsettled {
            if let Record::Decided(decided) = rows.entry(*position)?.record
                && was_open.contains(&decided.job)
            {
                self.find_outcome(&decided, open, left_behind);
            }
        }
        // Also those of jobs that the machine has forgotten; the others are counted among them.
        reader.files().set_holders(files);
        let jobs = &self.jobs;
        let holds = |job: JobId, digest: &Digest| {
            !open.contains(&job)
                || jobs.get(&job).is_some_and(|record| record.kept.contains(digest))
                || rows.has_outcome(job, *digest)
        };
        let (size, read_again) = (vote.size, vote.read_again());
        let entry = |position| rows.entry(position).map_err(RestoreError::from);
        self.driver.recall(vote, |job| Ok(plans.remove(&job)), entry, holds)?;
        (self.remembered, self.read_again) = (size, read_again);
        Ok(size)
    }
}
