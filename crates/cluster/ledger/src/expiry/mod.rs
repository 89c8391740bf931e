//! Keeps a ledger within a limit, by letting its oldest entries expire.
//!
//! Each coordinator does this by itself, beside its commits. It applies the oldest blocks to the ledger's base, keeps those of
//! their entries that are still needed (`needs.rs`), and deletes the rest. Each step is one transaction (`step.rs`), so a crash
//! leaves a whole ledger. Positions and roots never change.

mod files;
mod needs;
mod round;
mod step;
mod usage;

use std::sync::atomic::Ordering;

use wire::{expiry::LimitPressure, identity::SecretKey};

use self::round::ExpiryRound;
pub use self::usage::OldestJobs;
use crate::{
    error::{LedgerError, guarded},
    reader::LedgerReader,
};

/// The room that a ledger's database and the files of its jobs may take.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LedgerLimit {
    pub bytes: u64,
}

impl LedgerLimit {
    /// A round begins at this size, so that entries can arrive while it runs.
    fn due_bytes(self) -> u64 {
        self.bytes / 10 * 9
    }

    /// A round ends at this size.
    fn target_bytes(self) -> u64 {
        self.bytes / 10 * 8
    }

    /// The newest entries of about this size never expire, so that members and watchers may lag.
    fn tail_bytes(self) -> u64 {
        self.bytes / 8
    }

    /// One transaction handles entries of about this size. Commits wait for it.
    fn step_bytes(self) -> u64 {
        (self.bytes / 16).clamp(1, 16 * 1024 * 1024)
    }
}

/// What a round has left.
#[derive(Debug, Clone, Copy)]
pub struct ExpiryReport {
    limit: LedgerLimit,
    pub used_bytes: u64,
    /// The room that only the removal of values can free.
    pub excess_bytes: u64,
    /// Whether the round has stopped early, because kept entries return from an archive and need room.
    is_interrupted: bool,
    /// Whether the ledger is still nearly full, and has entries that the round has not looked at.
    has_backlog: bool,
    /// The ledger's counts when it was measured.
    written_bytes: u64,
    removals: u64,
}

impl ExpiryReport {
    pub fn pressure(&self) -> LimitPressure {
        match self.excess_bytes {
            0 => LimitPressure::None,
            _ if self.overrun_bytes() == 0 => LimitPressure::Near,
            _ => LimitPressure::Over,
        }
    }

    /// Returns the part of the excess that lies beyond the limit itself.
    fn overrun_bytes(&self) -> u64 {
        self.excess_bytes.saturating_sub(self.limit.bytes - self.limit.target_bytes())
    }

    /// Returns the oldest finished jobs that together take about the excess. The newest is never among them. Returns none if
    /// the ledger would exceed its limit without them all.
    ///
    /// # Errors
    /// If the ledger cannot be read.
    pub fn oldest_jobs(&self, ledger: &LedgerReader) -> Result<OldestJobs, LedgerError> {
        usage::oldest_jobs(ledger, self.excess_bytes, self.overrun_bytes())
    }

    /// Returns whether another round is worth its reads.
    pub fn is_outdated(&self, ledger: &LedgerReader) -> bool {
        let limit = self.limit;
        let grown_bytes = ledger.state.written_bytes.load(Ordering::Relaxed) - self.written_bytes;
        let has_grown =
            grown_bytes >= limit.due_bytes().saturating_sub(self.used_bytes).max(limit.bytes / 32);
        let has_removed = ledger.state.removals.load(Ordering::Relaxed) != self.removals;
        self.is_interrupted || has_grown || if self.excess_bytes > 0 { has_removed } else { self.has_backlog }
    }
}

impl LedgerReader {
    /// Lets old entries expire until the ledger is well within `limit`, or all that remain are needed. `key` is the cluster's
    /// key, which signs the base. `may_continue` is asked between the steps. Blocks on the disk.
    ///
    /// # Errors
    /// If an old entry cannot be read, or the database cannot be written. The steps before the error stay done.
    pub fn expire(
        &self,
        limit: LedgerLimit,
        key: &SecretKey,
        may_continue: &dyn Fn() -> bool,
    ) -> Result<ExpiryReport, LedgerError> {
        let _lock = self.state.archiving.lock();
        guarded(&self.path, || {
            self.barrier.wait();
            let mut report = ExpiryReport {
                limit,
                written_bytes: self.state.written_bytes.load(Ordering::Relaxed),
                removals: self.state.removals.load(Ordering::Relaxed),
                used_bytes: usage::used_bytes(self)?,
                excess_bytes: 0,
                is_interrupted: false,
                has_backlog: false,
            };
            if report.used_bytes <= limit.target_bytes() {
                return Ok(report);
            }
            let tail = usage::shortest_tail(self, limit.tail_bytes())?;
            let mut round = ExpiryRound::begin(self, limit)?;
            round.review_kept_entries(may_continue)?;
            let wanted_bytes = report.used_bytes - limit.target_bytes();
            let has_enough = |round: &ExpiryRound<'_>| round.freed_bytes >= round.added_bytes + wanted_bytes;
            while !has_enough(&round)
                && round.base_block() < tail.block
                && !report.is_interrupted
                && may_continue()
            {
                round.advance(tail.block, key)?;
                report.is_interrupted = round.added_bytes > round.freed_bytes + limit.tail_bytes();
            }
            if !may_continue() {
                return Ok(report);
            }
            files::release_unnamed(self)?;
            let written_bytes = report.written_bytes;
            report.written_bytes = self.state.written_bytes.load(Ordering::Relaxed);
            report.used_bytes = usage::used_bytes(self)?;
            let is_at_tail = round.base_block() >= tail.block;
            let may_gain = !is_at_tail || report.written_bytes > written_bytes;
            report.has_backlog = may_gain && report.used_bytes > limit.due_bytes();
            if is_at_tail || report.is_interrupted {
                // No value is removed and no work refused for what can expire later.
                let later_bytes =
                    usage::bytes_from(self, round.base_block())? + tail.last_file_bytes + round.answer_bytes;
                // The same holds for the copies of the state, which shrink only when further entries are taken.
                let allowed_bytes = limit.target_bytes()
                    + later_bytes.saturating_sub(limit.tail_bytes())
                    + usage::state_bytes(self)?;
                report.excess_bytes = report.used_bytes.saturating_sub(allowed_bytes);
            }
            Ok(report)
        })
    }
}
