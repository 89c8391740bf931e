//! How jobs, workers and clients stand, as a coordinator tells it to whoever asks.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{domain::Engine, identity::NodeId, names::JobId};

/// Where a job stands.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum JobState {
    /// Tasks are open.
    Running,
    /// Every task is decided, and the result can be had; dissenters are still being corrected.
    Correcting,
    /// Every task is accepted and every reachable dissenter is corrected.
    Reconciled,
    /// Over, and at least one task is undecided or failed.
    Incomplete,
    /// Stopped on request.
    Abandoned,
}

impl JobState {
    /// Whether nothing more will happen.
    #[must_use]
    pub fn is_over(self) -> bool {
        !matches!(self, Self::Running | Self::Correcting)
    }
}

/// The state as people read it; reports and the wire have their own names.
impl fmt::Display for JobState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Running => "running",
            Self::Correcting => "finishing",
            Self::Reconciled => "accepted",
            Self::Incomplete => "incomplete",
            Self::Abandoned => "abandoned",
        })
    }
}

/// How far a job is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobProgress {
    /// Where it stands.
    pub state: JobState,
    /// How many tasks it has.
    pub tasks: u64,
    /// How many are accepted.
    pub accepted: u64,
    /// How many ended undecided or failed.
    pub unaccepted: u64,
    /// How many were ever disputed.
    pub disputes: u64,
    /// Ballots against an accepted digest.
    pub dissenting_ballots: u64,
    /// Corrections acknowledged.
    pub corrections: u64,
    /// How far the replicas under way are, in thousandths of the job's work.
    pub permille: u16,
    /// Why open tasks wait, if they do.
    pub waiting: Option<String>,
    /// Whether `coordinator pause` holds it. Its state stays `running`.
    #[serde(default)]
    pub paused: bool,
}

/// One line of `coordinator status`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobStatus {
    /// The id.
    pub job: JobId,
    /// The name from the job file.
    pub name: String,
    /// How far it is.
    pub progress: JobProgress,
    /// How long since it was submitted, in milliseconds.
    pub age_ms: u64,
    /// Names of the first workers that were outvoted in it.
    #[serde(default)]
    pub outvoted: Vec<String>,
}

/// How much room the results of a coordinator take on its disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResultsRoom {
    /// The bytes of all values and expression files.
    pub held_bytes: u64,
    /// From how many on the oldest results make room for newer ones.
    pub keep_bytes: u64,
    /// How many results were removed for that.
    pub removed: u64,
}

/// Whether a worker is heard. It says nothing about whether what it says is right.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Liveness {
    /// It is heard: it gets leases and belongs to electorates.
    Alive,
    /// It was silent for longer than its rhythm lets expect: it gets no new leases, and keeps those that it has.
    Suspect,
    /// It was silent for twice as long, or its connection is gone: its leases are free, it is outside every electorate,
    /// and it rejoins as soon as it is heard.
    Standby,
}

impl Liveness {
    /// The name in reports.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Alive => "alive",
            Self::Suspect => "suspect",
            Self::Standby => "standby",
        }
    }
}

/// One line of `coordinator workers`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkerStatus {
    pub worker: NodeId,
    pub name: String,
    /// Who runs it.
    pub operator: String,
    /// `cpu (device)`, `gpu (device)`.
    pub engines: Vec<String>,
    /// Version of its program.
    pub build: String,
    /// How many bytes of memory it has for tasks, while it is connected and where its system tells.
    #[serde(default)]
    pub memory_bytes: Option<u64>,
    /// Whether it is connected.
    pub connected: bool,
    /// Whether it is heard.
    pub liveness: Liveness,
    /// Replicas under lease.
    pub leases: u64,
    /// Ballots counted.
    pub ballots: u64,
    /// Of those, ballots against an accepted digest.
    pub dissents: u64,
    /// Two different ballots for one replica.
    pub equivocations: u64,
    /// Always 0.
    pub broken_seals: u64,
    /// Frames with ballots that came over its connection.
    pub bundles: u64,
    /// Bytes on the wire to it, over its connection, all headers from UDP's payload on included.
    pub sent_bytes: u64,
    /// Bytes on the wire from it, likewise.
    pub received_bytes: u64,
    /// Its record of correctness, for each engine that it has.
    pub standing: Vec<EngineStanding>,
    /// Whether it finishes its leases and gets no new ones.
    #[serde(default)]
    pub draining: bool,
}

impl WorkerStatus {
    /// Its state in tables.
    #[must_use]
    pub fn state(&self) -> &'static str {
        match self {
            Self { connected: false, .. } => "gone",
            Self { draining: true, leases: 0, .. } => "drained",
            Self { draining: true, .. } => "draining",
            _ => self.liveness.name(),
        }
    }
}

/// One line of `coordinator members`: a coordinator that shares the ledger.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberStatus {
    /// Its number, which no other member ever had.
    pub number: u64,
    /// Where it is reached.
    pub address: String,
    /// Whether it leads.
    pub leads: bool,
    /// Whether it votes; if not, it catches up yet, or is a standing backup.
    pub votes: bool,
    /// The number of the last election.
    pub term: u64,
    /// How many changes of the log it is behind the one that leads.
    pub behind: u64,
    /// Whether the one that leads reaches it.
    pub reached: bool,
}

impl MemberStatus {
    /// What it does now, in a word or two.
    #[must_use]
    pub fn state(&self) -> &'static str {
        match self {
            Self { leads: true, .. } => "leads",
            Self { reached: false, .. } => "away",
            Self { votes: false, behind: 0, .. } => "stands by",
            Self { votes: false, .. } => "catches up",
            _ => "follows",
        }
    }
}

/// One line of `coordinator clients`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientStatus {
    pub client: NodeId,
    /// Who runs it.
    pub operator: String,
    /// When it was let in for the first time, in milliseconds since 1970.
    pub since_ms: u64,
    /// Whether it is connected.
    pub connected: bool,
    /// The weight of its operator in the schedule.
    #[serde(default = "default_share")]
    pub share: u32,
}

const fn default_share() -> u32 {
    1
}

impl JobProgress {
    /// A job that nobody has counted yet.
    #[must_use]
    pub fn starting() -> Self {
        Self {
            state: JobState::Running,
            tasks: 0,
            accepted: 0,
            unaccepted: 0,
            disputes: 0,
            dissenting_ballots: 0,
            corrections: 0,
            permille: 0,
            waiting: None,
            paused: false,
        }
    }
}

/// The record of one engine of a worker, as it is told.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EngineStanding {
    /// Which engine.
    pub engine: Engine,
    /// Ballots for what was accepted.
    pub confirmed: u64,
    /// Ballots against it.
    pub dissents: u64,
    /// How often auditors rejected what it had computed, as many as it takes to strike a ballot out.
    pub failed_audits: u64,
    /// Two different ballots for one replica.
    pub equivocations: u64,
    /// Always 0.
    pub broken_seals: u64,
    /// The mean of the error rate, in parts per million, by all that it answered.
    pub error_ppm: u32,
    /// A bound that the error rate is below with a probability of 95 %.
    pub error_ppm_max: u32,
    /// Whether it is in quarantine.
    pub quarantine: Option<QuarantineStatus>,
    /// Always none.
    #[serde(default)]
    pub awaits_test: Option<String>,
}

/// An engine in quarantine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuarantineStatus {
    /// Why, in words.
    pub reason: String,
    /// Always 0.
    pub right_in_a_row: u32,
    /// Always 0.
    pub needed: u32,
}

/// The time that the rest takes if `permille` of the work took `elapsed_ms`. None below one percent, and at the end.
#[must_use]
pub fn left_ms(elapsed_ms: u64, permille: u16) -> Option<u64> {
    let done = u64::from(permille);
    (10..1000).contains(&done).then(|| elapsed_ms.saturating_mul(1000 - done) / done)
}

/// An estimated time in one unit, as in `about 6 min`.
#[must_use]
pub fn roughly(ms: u64) -> String {
    match ms.div_ceil(1000).max(1) {
        seconds @ ..10 => format!("about {seconds} s"),
        seconds @ 10..95 => format!("about {} s", (seconds + 5) / 10 * 10),
        seconds @ 95..7200 => format!("about {} min", (seconds + 30) / 60),
        seconds @ 7200..172_800 => format!("about {} h", (seconds + 1800) / 3600),
        seconds => format!("about {} days", (seconds + 43_200) / 86_400),
    }
}
