//! Defines the task that screens one worker.

use serde::{Deserialize, Serialize};
use wire::identity::NodeId;

use super::workload::Workload;
use crate::capability::Capability;

/// A worker with this capability screens its units, names them in its hello and beside its ballots, and stays off those
/// in quarantine.
pub static SCREENING: Capability = Capability { name: "screening", newest: 1, switch: None };

/// The default duration.
pub const SCREENING_MS_DEFAULT: u64 = 10 * 60 * 1000;
/// The default wait for reports.
pub const SCREENING_WAIT_MS_DEFAULT: u64 = 30 * 1000;

/// When and how long workers screen.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScreeningPeriod {
    /// The time from the job's submission until the workers are told to finish.
    pub duration_ms: u64,
    /// How much longer the coordinator waits for their reports.
    pub wait_ms: u64,
    /// Whether the workers screen only while no other job has work. A new fault then ends the screening early.
    pub is_idle: bool,
}

/// The screening of one worker's units.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScreeningTask {
    pub worker: NodeId,
    /// All workers of a job have the same seed, and so the same rounds.
    pub seed: u32,
    pub period: ScreeningPeriod,
    /// Tasks of a user's job, which take the place of the built-in tests.
    pub workload: Option<Workload>,
}
