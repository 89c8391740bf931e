//! Presents the findings as the assessment and the conclusion of a job.

use std::any::Any;

use wire::{
    conclusion::{Conclusion, ConclusionKind},
    thousands::counted,
    unit::UnitVerdict,
};

use crate::{kinds::traits::Assessment, screening::ScreeningFindings};

/// The number of failed units that a conclusion describes. The rest of its remarks is for what is unknown.
const REMARKED_UNITS_MAX: usize = 8;

impl ScreeningFindings {
    /// Returns the findings, if the assessment is that of a screening.
    #[must_use]
    pub fn in_assessment(assessment: &dyn Assessment) -> Option<&Self> {
        (assessment as &dyn Any).downcast_ref()
    }

    pub(super) fn conclusion(&self) -> Conclusion {
        let kind = match self.verdict() {
            UnitVerdict::Pass => ConclusionKind::Holds,
            UnitVerdict::Fail => ConclusionKind::DoesNotHold,
            UnitVerdict::Unknown => ConclusionKind::Undecided,
        };
        let failed = self.units().filter(|(_, unit)| unit.verdict == UnitVerdict::Fail);
        let failed = failed.take(REMARKED_UNITS_MAX).map(|(machine, unit)| {
            let reason = unit.reason.as_deref().unwrap_or_default();
            format!("{} fails: {reason}", machine.name_of(&unit.identity.unit))
        });
        let unknown = self.unknown_lines().into_iter().map(|line| format!("unknown: {line}"));
        let remarks = failed.chain(unknown).chain(self.untested_remark()).collect();
        Conclusion { remarks, ..Conclusion::new(kind, self.headline()) }
    }
}

impl Assessment for ScreeningFindings {
    fn json_key(&self) -> &'static str {
        "screening"
    }

    fn details(&self) -> serde_json::Value {
        self.to_json()
    }

    fn subject(&self) -> &'static str {
        "the workers' cores and cards"
    }

    fn is_right(&self) -> Option<bool> {
        match self.verdict() {
            UnitVerdict::Pass => Some(true),
            UnitVerdict::Fail => Some(false),
            UnitVerdict::Unknown => None,
        }
    }

    fn sentence(&self) -> String {
        self.headline()
    }

    fn method(&self) -> String {
        let reports = self.machines.iter().filter(|machine| machine.absence.is_none()).count();
        let rounds = self.units().fold(0, |sum: u64, (_, unit)| sum.saturating_add(unit.rounds()));
        format!(
            "{} checked {} with seed {}, and the checksums of equal units were compared",
            counted(reports as u64, "worker"),
            counted(rounds, "round"),
            self.seed
        )
    }

    fn worth(&self) -> String {
        "each worker signed its own report, which nobody can compute again: a screening finds faulty hardware, not \
         a worker that lies, and a pass covers only the rounds that ran"
            .to_owned()
    }

    fn is_fault_located(&self) -> bool {
        self.verdict() == UnitVerdict::Fail
    }
}
