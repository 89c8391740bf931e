//! Checks that the stages of a job are those that follow from its accepted outcomes, and that none is left out.

use std::ops::Range;

use job::plan::{StageCheck, StageReplay};
use wire::status::JobState;

use super::{CertificateFault, check::EntryVerifier};

impl EntryVerifier {
    /// Tells `replay` which of the tasks `indices`, whose outcomes the certificate lacks, were accepted.
    pub(super) fn replay_absent(&self, replay: &mut StageReplay, indices: Range<u64>) {
        for index in self.accepted_among(indices) {
            replay.add_lost(self.plan(), index);
        }
    }

    /// Checks each stage, and the end of the job. `replay` has all outcomes.
    pub(super) fn check_stages(&mut self, mut replay: StageReplay) -> Result<(), CertificateFault> {
        let state = self.findings.over.as_ref().map(|over| over.state);
        let is_complete = matches!(state, Some(JobState::Reconciled | JobState::Incomplete));
        let recorded = self.plan().stages().len();
        let next_stage = replay.next_stage(self.plan());
        match replay.check() {
            StageCheck::Differs(number) => return Err(CertificateFault::StageDiffers { number }),
            StageCheck::UncheckedFrom(number) if is_complete || number <= recorded => {
                self.findings.unchecked_stages_from = Some(number);
            }
            StageCheck::Derived if is_complete && next_stage.is_some() => {
                return Err(CertificateFault::StageMissing { number: recorded + 1 });
            }
            StageCheck::Derived | StageCheck::UncheckedFrom(_) => {}
        }
        Ok(())
    }
}
