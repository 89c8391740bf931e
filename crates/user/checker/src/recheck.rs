//! Recomputes tasks on this machine, to compare them with the accepted outcomes.

use std::sync::Arc;

use client::exit::CommandError;
use indicatif::{ProgressBar, ProgressStyle};
use job::{comparison::Difference, outcome::Outcome, plan::Plan, task::Task};
use user_files::local_pieces::LocalPieces;
use wire::digest::Digest;
use worker::{
    alone::AloneError,
    machine::scan_memory::ScanMemory,
    programs::{LocalPrograms, Sandboxes},
};

/// What follows from a difference between this machine and a certificate.
pub(crate) const WRONG_PARTY: &str = "the workers that agreed are wrong, or this machine is";

/// Recomputes the tasks of one job.
///
/// Only a different outcome refutes a certificate ([`CommandError::Unproven`]). If this machine gets no outcome, for
/// lack of time, memory or a sandbox, the task is [`CommandError::Unchecked`].
pub(crate) struct Recheck {
    programs: Option<Arc<LocalPrograms>>,
    pieces: Arc<LocalPieces>,
    scans: ScanMemory,
}

impl Recheck {
    /// Prepares to recompute the tasks of `plan`, which read `pieces`.
    ///
    /// # Errors
    /// If the job has a program, and this machine has no sandbox.
    pub(crate) fn of(plan: &Plan, pieces: Arc<LocalPieces>) -> Result<Self, CommandError> {
        if !plan.runs_programs() {
            return Ok(Self { programs: None, pieces, scans: ScanMemory::default() });
        }
        let sandboxes =
            Sandboxes::next_to_current_exe().map_err(|error| CommandError::Unchecked(error.to_string()))?;
        // Kept machine code may be the very code with which a worker of this machine has voted.
        let sandboxes = sandboxes.without_code_cache();
        let programs = LocalPrograms::in_sandboxes(plan, Arc::<LocalPieces>::clone(&pieces), sandboxes);
        Ok(Self { programs, pieces, scans: ScanMemory::default() })
    }

    /// Computes a task and returns the canonical bytes of its outcome. Blocks and uses all CPUs. The caller
    /// must first record or supply the outcomes that the task reads.
    pub(crate) fn compute(&self, index: u64, task: &Task) -> Result<Vec<u8>, CommandError> {
        worker::alone::outcome_of(task, self.programs.as_ref(), &self.pieces, &self.scans).map_err(|error| {
            let reason = match error {
                AloneError::Differs { difference, .. } => return defect(index, &difference),
                AloneError::Engine { reason, .. } => reason,
                AloneError::TooLarge { error, .. } => worker::machine::memory::explain(&error),
                other => other.to_string(),
            };
            CommandError::Unchecked(format!("task {index} cannot be computed here: {reason}"))
        })
    }

    /// Like [`Recheck::compute`], but fails unless the outcome is the accepted one.
    pub(crate) fn confirm(
        &self,
        plan: &Plan,
        index: u64,
        task: &Task,
        accepted: Digest,
    ) -> Result<Vec<u8>, CommandError> {
        let outcome = self.compute(index, task)?;
        let found = Outcome::digest_of_bytes(&outcome);
        if found != accepted {
            return Err(CommandError::Unproven(format!(
                "task {index} ({}), computed here, has the digest {found}, and {accepted} was accepted: {WRONG_PARTY}",
                plan.summary(index)
            )));
        }
        Ok(outcome)
    }

    /// Keeps an outcome for the tasks that follow, if all are computed in order.
    pub(crate) fn record(&self, index: u64, bytes: &[u8]) {
        if let Some(programs) = &self.programs
            && let Ok(outcome) = Outcome::from_bytes(bytes, bytes.len())
        {
            programs.record(index, &outcome);
        }
    }

    /// Keeps an outcome for any task that reads it.
    pub(crate) fn supply(&self, index: u64, outcome: &Outcome) {
        if let Some(programs) = &self.programs {
            programs.supply(index, outcome);
        }
    }
}

/// The workers may have run the same faulty code, so the certificate proves nothing.
pub(crate) fn defect(index: u64, difference: &Difference) -> CommandError {
    CommandError::Unproven(format!(
        "task {index} meets a defect of Quorate, so its accepted outcome cannot be trusted: {difference}; please report it"
    ))
}

/// Returns a bar that counts `count` recomputed `items`.
pub(crate) fn progress_bar(count: u64, items: &str, is_quiet: bool) -> ProgressBar {
    let bar = if is_quiet { ProgressBar::hidden() } else { ProgressBar::new(count) };
    let template = format!("{{bar:30}} {{pos}} of {{len}} {items} computed again, {{eta}} left");
    if let Ok(style) = ProgressStyle::with_template(&template) {
        bar.set_style(style.progress_chars("=> "));
    }
    bar
}
