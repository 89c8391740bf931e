//! Builds responses to clients' read requests from the ledger's state. A follower sends them unchanged, and a
//! leader adds its volatile state.

use std::{collections::BTreeSet, sync::Arc};

use cli::byte_size::ByteSize;
use job::plan::unknown_conclusion;
use ledger::{LedgerError, LedgerReader, PastJob, time, unix_now_ms};
use record::{
    report::{AnswerExcerpts, OutcomeFindings, ReportContext},
    setting::{ClusterSetting, ON, account_name},
    state::{JobFacts, Removal, State, standings::EngineRecord},
};
use wire::{
    domain::Engine,
    identity::NodeId,
    ids::JobId,
    status::{
        ClientStatus, EngineStanding, JobProgress, JobState, JobStatus, Liveness, QuarantineStatus,
        ResultsUsage, WorkerStatus,
    },
    unit::WorkerActivity,
};

use super::{
    admission::OWNER,
    refusal::RequestRefusal,
    unit_queries::{LiveUnits, faulty_units},
};

/// `status --all` lists at most this many retired jobs, in addition to the open and recent ones.
const PAST_JOBS_LISTED_MAX: usize = 10_000;

/// The reason for a missing value whose removal no entry records.
pub(super) const VALUE_LOST: &str =
    "the value is not on the coordinator's disk: its file was lost, or an earlier version removed it";

/// Lists the open and recent jobs for which `progress` returns a value, in order of submission.
pub(super) fn jobs(
    state: &State,
    now_ms: u64,
    progress: impl Fn(JobId, &JobFacts) -> Option<JobProgress>,
) -> Vec<JobStatus> {
    let mut jobs: Vec<_> = state.jobs().collect();
    jobs.sort_by_key(|(_, job)| job.position);
    let status = |(id, job)| Some(job_status(state, id, job, progress(id, job)?, now_ms));
    jobs.into_iter().filter_map(status).collect()
}

/// Lists the jobs that ended before the `recent` ones, in order of completion. Blocks on the disk.
pub(super) fn older_jobs(
    ledger: &LedgerReader,
    recent: &BTreeSet<JobId>,
) -> Result<Vec<JobStatus>, LedgerError> {
    let jobs = ledger.older_jobs(recent, PAST_JOBS_LISTED_MAX)?;
    if jobs.is_empty() {
        return Ok(Vec::new());
    }
    let progress: Vec<JobProgress> = jobs.iter().map(|job| past_progress(ledger, job)).collect();
    let now_ms = unix_now_ms();
    ledger.with_state_for_status(|state| {
        let status = |(job, progress): (&PastJob, _)| job_status(state, job.id, &job.facts, progress, now_ms);
        jobs.iter().zip(progress).map(status).collect()
    })
}

/// May block on the disk.
pub(super) fn past_progress(ledger: &LedgerReader, job: &PastJob) -> JobProgress {
    let tasks = job.facts.task_count().or(job.planned_tasks);
    job.facts.progress(tasks.unwrap_or_else(|| ledger.task_count(job.id, &job.facts)))
}

/// Only a job whose value was removed has its conclusion here.
fn job_status(state: &State, id: JobId, job: &JobFacts, progress: JobProgress, now_ms: u64) -> JobStatus {
    JobStatus {
        job: id,
        name: job.name.clone(),
        owner: operator_of(state, job.submitter).to_owned(),
        conclusion: removal_reason(job).map(|why| unknown_conclusion(&why)),
        progress,
        age_ms: now_ms.saturating_sub(job.submitted_ms),
        outvoted: job.notes.outvoted.iter().map(|worker| state.name_of(worker)).collect(),
        question: Some(job.is_question),
        rates: Vec::new(),
    }
}

/// Returns the status of a worker as if it were disconnected, or `None` if the worker is not listed.
pub(super) fn worker(state: &State, id: NodeId, live: LiveUnits<'_>) -> Option<WorkerStatus> {
    let enrolment = state.members().workers.get(&id).filter(|_| !state.members().unlisted.contains(&id))?;
    let standing = state.standings().get(&id).copied().unwrap_or_default();
    let engines: BTreeSet<Engine> = enrolment.engines.iter().map(|introduced| introduced.engine).collect();
    Some(WorkerStatus {
        worker: id,
        name: enrolment.name.clone(),
        operator: enrolment.operator.clone(),
        engines: enrolment.engines.iter().map(|each| format!("{} ({})", each.engine, each.device)).collect(),
        build: enrolment.build.clone(),
        memory_bytes: None,
        connected: false,
        liveness: Liveness::Standby,
        draining: state.setting(&ClusterSetting::Drained(id)) == ON,
        paused: false,
        leases: 0,
        load: None,
        rates: Vec::new(),
        failing: None,
        faulty_units: faulty_units(state, id, live),
        ballots: standing.ballots,
        dissents: standing.dissents,
        equivocations: standing.equivocations(),
        broken_seals: 0,
        bundles: 0,
        sent_bytes: 0,
        received_bytes: 0,
        standing: engines
            .into_iter()
            .map(|engine| engine_standing(engine, standing.engine(engine)))
            .collect(),
    })
}

pub(super) fn activity(state: &State, worker: NodeId) -> WorkerActivity {
    state.activities().get(&worker).cloned().unwrap_or_default()
}

fn engine_standing(engine: Engine, record: &EngineRecord) -> EngineStanding {
    EngineStanding {
        engine,
        confirmed: record.total.right,
        dissents: record.total.wrong,
        failed_audits: record.failed_audits,
        equivocations: record.equivocations,
        broken_seals: 0,
        error_ppm: record.total.mean_ppm(),
        error_ppm_max: record.total.upper_bound_ppm(),
        quarantine: record.quarantine.map(|quarantine| QuarantineStatus {
            reason: quarantine.reason.to_string(),
            right_in_a_row: 0,
            needed: 0,
        }),
        awaits_test: None,
    }
}

/// Lists the clients whose keys are not revoked.
pub(super) fn clients(state: &State, connected: &BTreeSet<NodeId>) -> Vec<ClientStatus> {
    let clients = state.members().clients.iter().filter(|(id, _)| !state.members().revoked.contains(id));
    clients
        .map(|(id, client)| ClientStatus {
            client: *id,
            share: share(state, &client.operator),
            operator: client.operator.clone(),
            since_ms: client.since_ms,
            connected: connected.contains(id),
        })
        .collect()
}

/// Returns the operator of a client.
pub(super) fn operator_of(state: &State, client: NodeId) -> &str {
    state.members().clients.get(&client).map_or(OWNER, |known| &known.operator)
}

pub(super) fn share(state: &State, operator: &str) -> u32 {
    state.setting(&ClusterSetting::Share(account_name(operator))).parse().unwrap_or(1)
}

/// Returns the disk usage of results and its limit. `keep_bytes` applies unless the cluster agreed on another
/// limit. Blocks on the disk.
pub(super) fn storage_usage(ledger: &LedgerReader, keep_bytes: u64) -> Result<ResultsUsage, LedgerError> {
    let usage = ledger.with_state_for_status(|state| ResultsUsage {
        held_bytes: 0,
        keep_bytes: state.setting(&ClusterSetting::Keep).parse().map_or(keep_bytes, |ByteSize(bytes)| bytes),
        removed: state.evicted_values(),
    })?;
    Ok(ResultsUsage { held_bytes: ledger.values_bytes()?, ..usage })
}

/// Builds the context for a job's report.
pub(super) fn report_context(state: &State, id: JobId, job: &JobFacts, status: JobState) -> ReportContext {
    let mut notes = job.notes.clone();
    let mut outcomes = OutcomeFindings::default();
    // The excerpts travel in a field of their own, because a client prints the whole note as the place.
    for (dissent, note) in &mut notes.differences {
        if let Some((place, excerpts)) = AnswerExcerpts::from_note(note) {
            *note = place;
            outcomes.excerpts.insert(*dissent, excerpts);
        }
    }
    ReportContext {
        job: id,
        name: job.name.clone(),
        state: status,
        submitted_ms: job.submitted_ms,
        over_ms: job.end.map_or(job.last_entry_ms, |end| end.at_ms),
        outcomes,
        members: Arc::clone(state.members()),
        notes,
        removed: removal_reason(job),
        idle_cards: std::collections::BTreeMap::new(),
    }
}

/// Builds the context for the report of a finished job, or says why there is none.
pub(super) fn result(
    state: &State,
    id: JobId,
    job: Option<&JobFacts>,
) -> Result<Box<ReportContext>, RequestRefusal> {
    let job = job.ok_or(RequestRefusal::UnknownJob(id))?;
    let end = job.end.ok_or(RequestRefusal::NoResultYet(id))?;
    Ok(Box::new(report_context(state, id, job, end.state)))
}

pub(super) fn removal_reason(job: &JobFacts) -> Option<String> {
    let Removal { at_ms, by } = job.removal?;
    let why = match by {
        None => " to make room for newer results",
        Some(by) if by == job.submitter => ", as whoever submitted the job asked for",
        Some(_) => ", as the coordinator's operator asked for",
    };
    Some(format!("the value was removed at {}{why}", time(at_ms)))
}
