//! Makes the screening of one worker a task, and its report an outcome.

use wire::{digest::Digest, identity::NodeId, limits::MACHINE_REPORT_BYTES_MAX};

use crate::{
    capability::Need,
    kinds::{
        Outcome, Task,
        traits::{OutcomeKind, TaskKind},
    },
    screening::{MachineReport, SCREENING, ScreeningTask},
};

impl TaskKind for ScreeningTask {
    fn subject(&self) -> String {
        "a screening of this machine".to_owned()
    }

    fn outcome_bytes_max(&self) -> u64 {
        MACHINE_REPORT_BYTES_MAX
    }

    fn needs(&self) -> Vec<Need> {
        vec![SCREENING.at_least(1)]
    }

    fn pieces(&self) -> &[Digest] {
        self.workload.as_ref().map_or(&[], |workload| &workload.pieces)
    }

    fn addressee(&self) -> Option<NodeId> {
        Some(self.worker)
    }
}

impl Task {
    /// Returns the screening that this task asks for, if it is one.
    #[must_use]
    pub fn screening(&self) -> Option<&ScreeningTask> {
        if let Self::Screening(task) = self { Some(task) } else { None }
    }
}

impl OutcomeKind for MachineReport {
    fn mismatch_message(&self) -> &'static str {
        "it is the report of a screening"
    }

    /// Each checksum gets its own error, as from faulty hardware, so that two drills do not make a majority.
    fn falsified(&self) -> Outcome {
        let mut error = Outcome::digest_of_bytes(&Outcome::from(self.clone()).to_bytes());
        let mut report = self.clone();
        report.elapsed_ms ^= 1;
        for checksum in report.units.iter_mut().flat_map(|unit| &mut unit.checksums) {
            error = Outcome::digest_of_bytes(&error.0);
            checksum.hash ^= error.0.first_chunk().map_or(0, |first| u64::from_le_bytes(*first)) | 1;
        }
        report.into()
    }
}
