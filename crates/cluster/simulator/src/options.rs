//! Defines and validates the simulation parameters that a user can fix. Each world chooses the unset ones at
//! random, within bounds.

use wire::limits::{GROUP_MEMBERS_MAX, REPLICAS_MAX};

pub const NODES_MAX: u32 = 1000;
/// The maximum number of nodes in a world whose size is chosen at random.
pub const NODES_DRAWN_MAX: u32 = 12;

/// How colluders try to win more tasks than chance gives them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tactic {
    /// They answer at once, so that the honest replicas look late.
    AtOnce,
    /// They stall to draw company, and answer when a quorum of them has the task.
    Stall,
    /// They stall, and also leave and return all the time to collect tasks.
    Return,
}

impl Tactic {
    pub const ALL: [Self; 3] = [Self::AtOnce, Self::Stall, Self::Return];

    /// The name on the command line.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::AtOnce => "at-once",
            Self::Stall => "stall",
            Self::Return => "return",
        }
    }
}

/// Which faults are injected in addition to the faulty workers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum FaultLevel {
    /// Every message arrives promptly, once and in order.
    None,
    /// Messages are lost, duplicated, delayed and reordered, and workers are partitioned in one or both
    /// directions.
    Network,
    /// In addition to network faults, workers stall, workers and the coordinator crash, and the coordinator's
    /// clock jumps.
    All,
}

impl FaultLevel {
    /// The name on the command line.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::Network => "network",
            Self::All => "all",
        }
    }
}

/// The parameters that all worlds of a campaign share.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Options {
    /// The number of workers. If unset, it is chosen from 3 to [`NODES_DRAWN_MAX`].
    pub nodes: Option<u32>,
    /// The number of faulty workers. If unset, it is chosen from 0 to `tolerate`.
    pub faulty: Option<u32>,
    /// The number of faulty workers that the policy tolerates. If unset, it equals `faulty`, capped by what
    /// the number of nodes allows. If both are unset, it is chosen at random.
    pub tolerate: Option<u32>,
    /// The probability that each worker colludes on a common lie. Replaces `faulty`. With `replicas` also
    /// set, a plain majority of that many workers decides each task.
    pub collude: Option<f64>,
    /// The number of replicas that decide a task. If unset, each world chooses between a sample of 2f + 1 and
    /// all workers.
    pub replicas: Option<u32>,
    /// Whether every worker votes on every task.
    pub everybody: bool,
    /// With `collude`, whether workers that are often wrong are quarantined, as they are in other worlds.
    /// Without quarantine, the rate of wrong verdicts is that of a plain majority vote.
    pub quarantine: bool,
    /// With `collude` and `replicas`, how the colluders use the length of long tasks. The worlds are then fleets.
    pub tactic: Option<Tactic>,
    /// The number of coordinators that share the ledger. If unset, it is chosen at random with `FaultLevel::All`
    /// and is 1 otherwise.
    pub coordinators: Option<u32>,
    pub faults: FaultLevel,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            nodes: None,
            faulty: None,
            tolerate: None,
            collude: None,
            replicas: None,
            everybody: false,
            quarantine: false,
            tactic: None,
            coordinators: None,
            faults: FaultLevel::All,
        }
    }
}

/// The number of faulty nodes that `nodes` tolerate when a coordinator counts signed ballots: f < n / 2.
#[must_use]
pub fn tolerated_with_coordinator(nodes: u32) -> u32 {
    nodes.saturating_sub(1) / 2
}

/// The number of faulty nodes that `nodes` tolerate when no coordinator orders their ballots: f < n / 3.
///
/// Pease, Shostak and Lamport, *Reaching Agreement in the Presence of Faults* (1980).
#[must_use]
pub fn tolerated_without_coordinator(nodes: u32) -> u32 {
    nodes.saturating_sub(1) / 3
}

#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum OptionsError {
    #[error("a world cannot have {0} nodes; use 1 to {NODES_MAX}")]
    Nodes(u32),
    #[error("{faulty} of {nodes} nodes cannot be faulty; use at most {nodes}, or more nodes")]
    Faulty { faulty: u32, nodes: u32 },
    #[error("{nodes} nodes cannot survive {tolerate} faulty ones; use at most {}, or at least {} nodes", tolerated_with_coordinator(*nodes), tolerate.saturating_mul(2).saturating_add(1))]
    Tolerate { tolerate: u32, nodes: u32 },
    #[error(
        "{replicas} replicas of a task need as many nodes, and there are {nodes}; use 1 to {nodes} replicas"
    )]
    Replicas { replicas: u32, nodes: u32 },
    #[error("{0} coordinators cannot share a ledger; use 1 to {GROUP_MEMBERS_MAX}")]
    Coordinators(u32),
    #[error("a node cannot collude with probability {0}; use a number from 0 to 1")]
    Collude(f64),
    #[error("--faulty and --collude both select the faulty nodes; use only one of them")]
    FaultyAndCollude,
    #[error("a task cannot have {0} replicas and be voted on by every node; choose one of the two")]
    ReplicasAndEverybody(u32),
}

impl Options {
    /// Checks that the options are in range and consistent.
    ///
    /// # Errors
    /// Returns an [`OptionsError`] that names the problem and its remedy.
    pub fn check(&self) -> Result<(), OptionsError> {
        if let Some(nodes) = self.nodes.filter(|nodes| !(1..=NODES_MAX).contains(nodes)) {
            return Err(OptionsError::Nodes(nodes));
        }
        let nodes_max = self.nodes.unwrap_or(NODES_MAX);
        if let Some(faulty) = self.faulty.filter(|faulty| *faulty > nodes_max) {
            return Err(OptionsError::Faulty { faulty, nodes: nodes_max });
        }
        if let Some(tolerate) = self.tolerate.filter(|f| *f > tolerated_with_coordinator(nodes_max)) {
            return Err(OptionsError::Tolerate { tolerate, nodes: nodes_max });
        }
        let replicas_max = nodes_max.min(REPLICAS_MAX);
        if let Some(replicas) = self.replicas.filter(|replicas| !(1..=replicas_max).contains(replicas)) {
            return Err(OptionsError::Replicas { replicas, nodes: replicas_max });
        }
        let is_group = |count: u32| (1..=GROUP_MEMBERS_MAX).contains(&(count as usize));
        if let Some(count) = self.coordinators.filter(|count| !is_group(*count)) {
            return Err(OptionsError::Coordinators(count));
        }
        if let Some(collude) = self.collude.filter(|probability| !(0.0..=1.0).contains(probability)) {
            return Err(OptionsError::Collude(collude));
        }
        if self.collude.is_some() && self.faulty.is_some() {
            return Err(OptionsError::FaultyAndCollude);
        }
        match self.replicas {
            Some(replicas) if self.everybody => Err(OptionsError::ReplicasAndEverybody(replicas)),
            _ => Ok(()),
        }
    }
}
