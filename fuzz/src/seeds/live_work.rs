//! Builds the messages about load and about the work under way.

use wire::{
    formula::Formula,
    identity::NodeId,
    ids::JobId,
    job_work::{
        FirstDifference, JobSubject, JobWork, PartState, SearchStrip, StripFindings, StripMark, StripPart,
    },
    load::{CardLoad, ReplicaDetail, WorkRate, WorkerLoad},
    timeline::{
        MergedReplicas, ReplicaCounts, ReplicaState, ReplicaView, TaskReplicas, TimelineBar, TimelineJob,
        TimelineLane, TimelineSum, TimelineView,
    },
    unit::Unit,
};

const JOB: JobId = JobId([3; 16]);
const WORKER: NodeId = NodeId([3; 32]);

pub(super) fn load() -> WorkerLoad {
    let card = CardLoad {
        unit: Unit::Gpu(0),
        busy_permille: 0,
        idle_reason: Some("it is in quarantine".to_owned()),
    };
    WorkerLoad { cores: 8, busy_permille: Some(970), resident_bytes: Some(1 << 30), cards: vec![card] }
}

pub(super) fn details() -> Vec<ReplicaDetail> {
    vec![ReplicaDetail { position: 1, card: Some(Unit::Gpu(0)), phase: Some("division".to_owned()) }]
}

pub(super) fn rates() -> Vec<WorkRate> {
    vec![WorkRate { unit: "values".to_owned(), per_hour: 7200 }]
}

#[must_use]
pub fn timeline() -> TimelineView {
    let bar = TimelineBar {
        job: Some(0),
        task: None,
        age_ms: 900,
        took_ms: 400,
        state: ReplicaState::Agrees,
        audit: true,
        merged: Some(MergedReplicas { count: 2, leased_ms: 300 }),
    };
    let lane = TimelineLane {
        worker: WORKER,
        name: "ada".to_owned(),
        place: "cores".to_owned(),
        hindrance: None,
        bars: vec![bar],
    };
    TimelineView {
        jobs: vec![TimelineJob { job: JOB, name: "pi".to_owned(), colour: Some(1) }],
        lanes: vec![lane],
        sums: vec![TimelineSum { job: None, age_ms: 900, took_ms: 900, counts: ReplicaCounts::default() }],
        ..TimelineView::default()
    }
}

#[must_use]
pub fn job_work() -> JobWork {
    let marks = vec![StripMark { place: 5, hits: 1, unproven: 0 }];
    let strip = SearchStrip {
        statement: "find n in 1..=9: n == 2".to_owned(),
        last: "n = 9".to_owned(),
        is_open: false,
        parts: vec![StripPart { place: 0, first: "n = 1".to_owned(), state: PartState::Settled }],
        findings: StripFindings { count: Some(1), hits: vec!["2".to_owned()], marks },
    };
    let replica = ReplicaView {
        worker: WORKER,
        name: "ada".to_owned(),
        place: "gpu 0".to_owned(),
        formula: Formula::Direct,
        state: ReplicaState::Running,
        took_ms: 5,
        permille: Some(10),
        phase: None,
    };
    let difference = FirstDifference {
        worker: WORKER,
        name: "ada".to_owned(),
        place: "decimal 2".to_owned(),
        accepted: Some("3.14".to_owned()),
        outvoted: Some("3.15".to_owned()),
    };
    JobWork {
        job: JOB,
        colour: None,
        subject: JobSubject { statements: vec![strip.statement.clone()], statement_count: 1, decimals: None },
        strip: Some(strip),
        tasks: vec![TaskReplicas { count: 1, replicas: vec![replica], ..TaskReplicas::default() }],
        differences: vec![difference],
    }
}
