//! Defines the status of jobs, workers, clients and group members, as a coordinator reports it to clients.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{
    conclusion::Conclusion,
    domain::Engine,
    history,
    identity::NodeId,
    ids::JobId,
    load::{WorkRate, WorkerLoad},
    thousands::counted,
    unit::UnitStatus,
};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "State"))]
pub enum JobState {
    /// Some tasks are not decided yet.
    Running,
    /// Every task is decided and the result is available, but dissenters are still being corrected.
    Correcting,
    /// Every needed task is accepted and every reachable dissenter is corrected.
    Reconciled,
    /// Finished, with at least one task undecided or failed.
    Incomplete,
    /// Stopped on request.
    Abandoned,
}

impl JobState {
    /// Returns whether the state is final.
    #[must_use]
    pub fn is_over(self) -> bool {
        !matches!(self, Self::Running | Self::Correcting)
    }
}

/// The name shown to users. Reports and the wire use the serde names.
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

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "Progress"))]
pub struct JobProgress {
    pub state: JobState,
    pub tasks: u64,
    /// The number of accepted tasks.
    pub accepted: u64,
    /// The number of tasks that ended undecided or failed.
    pub unaccepted: u64,
    /// The number of tasks that are not needed, because an earlier task has decided their search.
    #[serde(default)]
    pub superfluous: u64,
    /// The number of tasks that were disputed at any time.
    pub disputes: u64,
    /// The number of ballots against an accepted digest.
    pub dissenting_ballots: u64,
    /// The number of acknowledged corrections.
    pub corrections: u64,
    /// The progress of the running replicas, in thousandths of the job's work.
    pub permille: u16,
    /// Why open tasks are waiting, if they are.
    pub waiting: Option<String>,
    /// Whether `coordinator pause` has paused the job. Its state stays `running`.
    #[serde(default)]
    pub paused: bool,
    /// What the running search has found so far. Only the leader knows it.
    #[serde(default)]
    pub search: Option<Box<SearchProgress>>,
    /// Whether an open job gets its tasks stage by stage, so that `permille` says nothing of what is left.
    #[serde(default)]
    pub open_ended: bool,
    /// Whether other jobs have the workers for now. That needs nobody's attention.
    #[serde(default)]
    pub queued: bool,
    /// Like `search`, for a few more of the job's unfinished searches.
    #[serde(default, skip_serializing_if = "<[_]>::is_empty")]
    pub other_searches: Box<[SearchProgress]>,
}

/// What the accepted outcomes of a search's first tasks say.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "Search"))]
pub struct SearchProgress {
    /// The statement. A long one is shortened.
    pub statement: String,
    /// The point up to which every point is settled, such as `n = 5000`. Null if there is none.
    pub settled: Option<String>,
    /// The number of hits so far. Null if the statement counts none.
    pub count: Option<u64>,
    /// The first hits of a `find`, such as `1093` or `(3, 4)`.
    pub hits: Vec<String>,
    /// Whether the search gets its tasks stage by stage. The job's `permille` then covers only the stages so far.
    pub grows: bool,
    /// The refusal of a `for` that now looks on for a counterexample. Otherwise null.
    #[serde(default)]
    pub refusal: Option<String>,
}

impl SearchProgress {
    /// Says in one line what is settled and found, as in `settled up to p = 5000; 2 hits so far: 1093, 3511`.
    #[must_use]
    pub fn describe(&self) -> String {
        let found = self.count.map(|count| {
            let more = if count > self.hits.len() as u64 { ", …" } else { "" };
            match self.hits.join(", ") {
                listed if listed.is_empty() => format!("{} so far", counted(count, "hit")),
                listed => format!("{} so far: {listed}{more}", counted(count, "hit")),
            }
        });
        let settled = match (&self.refusal, &self.settled) {
            (Some(refusal), _) => format!("{refusal}; looking on for a counterexample"),
            (None, Some(point)) => format!("settled up to {point}"),
            (None, None) => "the first values are not settled".to_owned(),
        };
        let parts: Vec<String> = [settled].into_iter().chain(found).collect();
        // The texts come from the coordinator.
        parts.join("; ").replace(char::is_control, "")
    }
}

/// One line of `coordinator status`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "Job"))]
pub struct JobStatus {
    #[cfg_attr(feature = "schemars", schemars(with = "String"))]
    pub job: JobId,
    /// The name from the job file.
    pub name: String,
    /// The operator of the client that submitted the job. Empty if the coordinator is too old to tell.
    #[serde(default)]
    pub owner: String,
    /// `None` while the job is open, and while the coordinator reads the outcomes of a long one.
    #[serde(default)]
    pub conclusion: Option<Conclusion>,
    pub progress: JobProgress,
    /// The time since submission.
    pub age_ms: u64,
    /// The names of the first few workers that were outvoted in this job.
    #[serde(default)]
    pub outvoted: Vec<String>,
    /// `None` if the coordinator is too old to tell. See [`JobStatus::is_question`].
    #[serde(default)]
    pub question: Option<bool>,
    /// How fast an open job advances, in each unit of its tasks. Only the leader knows it.
    #[serde(default)]
    pub rates: Vec<WorkRate>,
}

impl JobStatus {
    #[must_use]
    pub fn is_question(&self) -> bool {
        self.question.unwrap_or_else(|| history::is_name_of_a_question(&self.name))
    }
}

/// The disk usage of a coordinator's results.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResultsUsage {
    /// The total size of all values and attached files.
    pub held_bytes: u64,
    /// Above this size, the oldest results are evicted.
    pub keep_bytes: u64,
    /// The number of evicted results.
    pub removed: u64,
}

/// The failure detector's view of a worker. It is independent of whether the worker's answers are correct.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "WorkerLiveness"))]
pub enum Liveness {
    /// The worker is responsive. It gets leases and belongs to electorates.
    Alive,
    /// The worker has been silent for longer than its usual message intervals predict. It keeps its leases
    /// but gets no new ones.
    Suspect,
    /// The worker has been silent for twice that time, or is disconnected. Others take up its tasks, and it
    /// belongs to no electorate. It rejoins with its next message.
    Standby,
}

impl Liveness {
    /// Returns the name used in reports.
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
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "Worker"))]
pub struct WorkerStatus {
    #[cfg_attr(feature = "schemars", schemars(with = "String"))]
    pub worker: NodeId,
    pub name: String,
    pub operator: String,
    /// Each engine as `cpu (device)` or `gpu (device)`.
    pub engines: Vec<String>,
    /// The version of the worker.
    pub build: String,
    /// The memory available for tasks. `None` if the worker is disconnected or its operating system does not
    /// report it.
    #[serde(default)]
    pub memory_bytes: Option<u64>,
    pub connected: bool,
    pub liveness: Liveness,
    /// The number of replicas currently leased to the worker.
    pub leases: u64,
    /// The number of its ballots that were counted.
    pub ballots: u64,
    /// The number of counted ballots that were against an accepted digest.
    pub dissents: u64,
    /// How often it signed two different ballots for one replica.
    pub equivocations: u64,
    /// Always 0. Retained for compatibility.
    pub broken_seals: u64,
    /// The number of bundles received on its connection.
    pub bundles: u64,
    /// The UDP payload bytes sent on its connection, including protocol headers.
    pub sent_bytes: u64,
    /// The UDP payload bytes received on its connection.
    pub received_bytes: u64,
    /// The standing of each of its engines.
    pub standing: Vec<EngineStanding>,
    /// Whether the worker is finishing its leases and gets no new ones.
    #[serde(default)]
    pub draining: bool,
    /// Whether the worker's owner has paused it. Only the leader knows it.
    #[serde(default)]
    pub paused: bool,
    /// The first few of its units that have made an error or are in quarantine.
    #[serde(default)]
    pub faulty_units: Vec<UnitStatus>,
    /// `None` if the worker is silent or gone, or if its version does not report it.
    #[serde(default)]
    pub load: Option<WorkerLoad>,
    /// How fast it computes, in each unit of its tasks.
    #[serde(default)]
    pub rates: Vec<WorkRate>,
    /// Set while the worker fails tasks that others complete. Only the leader knows it.
    #[serde(default)]
    pub failing: Option<WorkerFailures>,
}

/// The tasks that a worker has failed since it last completed one, and that other workers have completed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct WorkerFailures {
    pub tasks: u64,
    /// The reason that the worker gave for the last of them.
    pub reason: String,
    /// The time for which the worker gets no further tasks. `None` if it is not resting.
    pub rest_ms: Option<u64>,
}

impl WorkerFailures {
    /// Says in one line what the worker does, as in `failed 3 tasks that others completed, and rests for about 2 min: no
    /// space left on device`.
    #[must_use]
    pub fn describe(&self) -> String {
        let rest = self.rest_ms.map(|ms| format!(", and rests for {}", format_estimate(ms)));
        let tasks = counted(self.tasks, "task");
        // The reason comes from the worker.
        let reason = self.reason.replace(char::is_control, " ");
        format!("failed {tasks} that others completed{}: {reason}", rest.unwrap_or_default())
    }
}

impl WorkerStatus {
    /// Returns whether the worker gets no tasks for a while, because it keeps failing.
    #[must_use]
    pub fn is_resting(&self) -> bool {
        self.failing.as_ref().is_some_and(|failures| failures.rest_ms.is_some())
    }

    /// Returns the state as shown in tables.
    #[must_use]
    pub fn state(&self) -> &'static str {
        match self {
            Self { connected: false, .. } => "gone",
            Self { paused: true, liveness: Liveness::Alive, .. } => "paused",
            Self { draining: true, leases: 0, .. } => "drained",
            Self { draining: true, .. } => "draining",
            _ => self.liveness.name(),
        }
    }

    pub fn quarantined_engines(&self) -> impl Iterator<Item = Engine> {
        self.standing.iter().filter(|standing| standing.quarantine.is_some()).map(|standing| standing.engine)
    }
}

/// One line of `coordinator members`: a coordinator that shares the ledger.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "Member"))]
pub struct MemberStatus {
    /// Unique among all past and present members.
    pub number: u64,
    pub address: String,
    pub leads: bool,
    /// `false` for a member that is still catching up, and for a standby backup.
    pub votes: bool,
    /// The latest Raft term.
    pub term: u64,
    /// The number of Raft log entries by which the member lags the leader.
    pub behind: u64,
    /// Whether the leader can reach the member.
    pub reached: bool,
}

impl MemberStatus {
    /// Returns the state as shown in tables.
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
    pub operator: String,
    /// The time of its first admission, in milliseconds since the Unix epoch.
    pub since_ms: u64,
    pub connected: bool,
    /// The scheduling weight of its operator.
    #[serde(default = "default_share")]
    pub share: u32,
}

const fn default_share() -> u32 {
    1
}

impl JobProgress {
    /// Returns the progress of a job whose tasks have not been counted yet.
    #[must_use]
    pub fn starting() -> Self {
        Self {
            state: JobState::Running,
            tasks: 0,
            accepted: 0,
            unaccepted: 0,
            superfluous: 0,
            disputes: 0,
            dissenting_ballots: 0,
            corrections: 0,
            permille: 0,
            waiting: None,
            paused: false,
            search: None,
            other_searches: Box::default(),
            open_ended: false,
            queued: false,
        }
    }

    /// Returns whether `permille` is known to say nothing about the time left.
    #[must_use]
    pub fn is_open_ended(&self) -> bool {
        self.open_ended || self.searches().any(|search| search.grows)
    }

    /// Returns the unfinished searches, beginning with the one that has advanced last.
    pub fn searches(&self) -> impl Iterator<Item = &SearchProgress> {
        self.search.as_deref().into_iter().chain(&self.other_searches)
    }

    /// Returns whether tasks wait for something other than their turn, or the end of a pause.
    #[must_use]
    pub fn is_stuck(&self) -> bool {
        !self.state.is_over() && self.waiting.is_some() && !self.paused && !self.queued
    }

    /// The number of tasks that have a verdict or need none.
    #[must_use]
    pub fn closed(&self) -> u64 {
        self.accepted.saturating_add(self.unaccepted).saturating_add(self.superfluous)
    }
}

/// The reported standing of one engine of a worker.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct EngineStanding {
    #[cfg_attr(feature = "schemars", schemars(with = "String"))]
    pub engine: Engine,
    /// The number of ballots for an accepted digest.
    pub confirmed: u64,
    /// The number of ballots against an accepted digest.
    pub dissents: u64,
    /// The number of its outcomes that auditors disqualified.
    pub failed_audits: u64,
    /// How often it signed two different ballots for one replica.
    pub equivocations: u64,
    /// Always 0. Retained for compatibility.
    pub broken_seals: u64,
    /// The estimated mean error rate over all its answers, in parts per million.
    pub error_ppm: u32,
    /// An upper bound on the error rate that holds with 95 % probability.
    pub error_ppm_max: u32,
    pub quarantine: Option<QuarantineStatus>,
    /// Always `None`. Retained for compatibility.
    #[serde(default)]
    pub awaits_test: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "Quarantine"))]
pub struct QuarantineStatus {
    pub reason: String,
    /// Always 0. Retained for compatibility.
    pub right_in_a_row: u32,
    /// Always 0. Retained for compatibility.
    pub needed: u32,
}

/// Estimates the remaining time, given that `permille` of the work took `elapsed_ms`. Returns `None` below
/// one percent and when the work is complete.
#[must_use]
pub fn remaining_ms(elapsed_ms: u64, permille: u16) -> Option<u64> {
    let done = u64::from(permille);
    (10..1000).contains(&done).then(|| elapsed_ms.saturating_mul(1000 - done) / done)
}

/// Formats a time estimate in a single unit, as in `about 6 min`.
#[must_use]
pub fn format_estimate(ms: u64) -> String {
    match ms.div_ceil(1000).max(1) {
        seconds @ ..10 => format!("about {seconds} s"),
        seconds @ 10..95 => format!("about {} s", (seconds + 5) / 10 * 10),
        seconds @ 95..7200 => format!("about {} min", (seconds + 30) / 60),
        seconds @ 7200..172_800 => format!("about {} h", (seconds + 1800) / 3600),
        seconds => format!("about {} days", (seconds + 43_200) / 86_400),
    }
}
