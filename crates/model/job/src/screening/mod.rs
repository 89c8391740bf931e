//! Defines the report of a screening, and the verdicts that follow from the reports of one machine or of a fleet.
//!
//! Each machine yields a [`MachineReport`]. The reports are compared unit by unit (`comparison.rs`), which gives the
//! [`ScreeningFindings`] (`judgement.rs`).

mod comparison;
mod credibility;
mod findings;
pub(crate) mod judgement;
mod report;
pub(crate) mod roster;
mod succession;
mod task;
mod wording;
mod workload;
mod workload_vote;

pub use findings::{
    MachineFindings, OutvotedChecksum, ScreenedWorker, ScreeningFindings, UnitFindings, UnitVerdictCounts,
};
pub use report::{
    MachineReport, RoundOracle, RoundReplay, RoundsChecksum, TestCoverage, UNATTRIBUTED_ERROR, UnitReport,
    UntestedPart, WrongRound, WrongWord,
};
pub use roster::{ListedWorker, WorkerPresence};
pub use task::{SCREENING, SCREENING_MS_DEFAULT, SCREENING_WAIT_MS_DEFAULT, ScreeningPeriod, ScreeningTask};
pub use workload::{WORKLOAD_TEST, Workload, WorkloadAnswer, WorkloadAnswers};
