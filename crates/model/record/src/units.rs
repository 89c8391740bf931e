//! Defines the ledger's records about single cores and cards.
//!
//! A ballot names its unit outside its signature, so these records rest on the coordinator's word and belong to no
//! certificate. [`crate::state::units`] sums them up.

use std::fmt;

use serde::{Deserialize, Serialize};
use wire::{
    identity::NodeId,
    ids::JobId,
    unit::{Unit, UnitVerdict},
};

/// What one screening found about the units of one worker. A unit that fails is in quarantine from this record on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnitsScreened {
    pub job: JobId,
    pub worker: NodeId,
    pub units: Vec<RecordedScreening>,
}

/// The result of one unit in a screening.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedScreening {
    pub unit: Unit,
    pub verdict: UnitVerdict,
    /// The number of checked rounds.
    pub rounds: u64,
    /// How many of them were wrong.
    pub wrong_rounds: u64,
}

/// The right ballots of a worker's units that no earlier record has counted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnitsVoted {
    pub worker: NodeId,
    pub right_ballots: Vec<(Unit, u64)>,
}

/// Names the unit that computed an outvoted or disqualified ballot. It follows the record that holds the ballot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnitDissented {
    pub job: JobId,
    pub index: u64,
    pub worker: NodeId,
    pub unit: Unit,
    /// The unit's right ballots that no earlier record has counted, so that no crash can inflate its error rate.
    pub right_ballots: u64,
}

/// Puts a unit in quarantine, until the operator readmits it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnitQuarantined {
    pub worker: NodeId,
    pub unit: Unit,
    pub reason: UnitQuarantineReason,
    /// The job whose verdict caused it, if any.
    pub job: Option<JobId>,
}

/// Why a unit is in quarantine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum UnitQuarantineReason {
    FailedScreening(JobId),
    /// Its dissents repeat.
    Dissents,
    /// Its worker has taken it out of service, because a check on that machine found a wrong result.
    FailedOwnCheck,
}

impl fmt::Display for UnitQuarantineReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::FailedScreening(job) => write!(f, "it failed the screening {job}"),
            Self::Dissents => f.write_str("its answers repeatedly differ from what was accepted"),
            Self::FailedOwnCheck => f.write_str("its worker's own checks found a wrong result"),
        }
    }
}
