//! Checks that the accepted outcomes show the reason for each drop of superfluous tasks.

use job::outcome::Outcome;

use super::{CertificateFault, check::EntryVerifier};

impl EntryVerifier {
    /// If tasks were dropped after task `index`, checks that its accepted outcome makes exactly those superfluous.
    pub(super) fn confirm_drop(&mut self, index: u64, outcome: &Outcome) -> Result<(), CertificateFault> {
        match self.unconfirmed_drops.remove(&index) {
            Some(dropped) if self.plan().superfluous_after(index, outcome) != dropped.tasks() => {
                Err(CertificateFault::DroppedWithoutReason { index })
            }
            _ => Ok(()),
        }
    }

    /// Checks after the last outcome that each drop was confirmed. A certificate without any outcome, as of a job whose
    /// value was removed, proves no answer, and its drops are only counted.
    pub(super) fn check_drops(&mut self) -> Result<(), CertificateFault> {
        match self.unconfirmed_drops.first_key_value() {
            Some((index, _)) if self.findings.outcomes > 0 => {
                Err(CertificateFault::DecidingOutcomeMissing { index: *index })
            }
            _ => {
                self.findings.unchecked_drops = self.unconfirmed_drops.len() as u64;
                Ok(())
            }
        }
    }
}
