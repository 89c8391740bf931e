//! Builds responses to clients' read requests from the ledger's state. A follower sends them unchanged, and a
//! leader adds its volatile state.

use std::{collections::BTreeSet, sync::Arc};

use job::plan::unknown_conclusion;
use program::byte_size::ByteSize;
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
};

use super::admission::OWNER;
use crate::ledger::time;

/// `status` lists at most this many old finished jobs, in addition to the open and recent ones.
const OLD_JOBS_MAX: usize = 10_000;

/// Lists the jobs for which `progress` returns a value: first the old jobs in order of completion, then the
/// others in order of submission. Only a job whose value was removed has its conclusion here.
pub(super) fn jobs(
    state: &State,
    now_ms: u64,
    progress: impl Fn(JobId, &JobFacts) -> Option<JobProgress>,
) -> Vec<JobStatus> {
    let (mut recent, mut old): (Vec<_>, Vec<_>) = state.jobs().partition(|(_, job)| job.votes.is_some());
    recent.sort_by_key(|(_, job)| job.position);
    old.sort_by_key(|(_, job)| job.end.map(|end| end.position));
    let status = |(id, job): (JobId, &JobFacts)| {
        Some(JobStatus {
            job: id,
            name: job.name.clone(),
            owner: operator_of(state, job.submitter).to_owned(),
            conclusion: removal_reason(job, false).map(|why| unknown_conclusion(&why)),
            progress: progress(id, job)?,
            age_ms: now_ms.saturating_sub(job.submitted_ms),
            outvoted: job.notes.outvoted.iter().map(|worker| state.name_of(worker)).collect(),
        })
    };
    old.drain(old.len().saturating_sub(OLD_JOBS_MAX)..).chain(recent).filter_map(status).collect()
}

/// Returns the status of a worker as if it were disconnected, or `None` if the worker is not listed.
pub(super) fn worker(state: &State, id: NodeId) -> Option<WorkerStatus> {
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
        leases: 0,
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
/// limit.
pub(super) fn storage_usage(state: &State, held_bytes: u64, keep_bytes: u64) -> ResultsUsage {
    let keep_bytes = state.setting(&ClusterSetting::Keep).parse().map_or(keep_bytes, |ByteSize(bytes)| bytes);
    ResultsUsage { held_bytes, keep_bytes, removed: state.evicted_values() }
}

/// Lists the finished jobs whose values are still stored, each with the ledger position of its end.
pub(super) fn stored_results(state: &State) -> impl Iterator<Item = (u64, JobId)> {
    let stored = state.jobs().filter(|(_, job)| !job.is_question && job.removal.is_none());
    stored.filter_map(|(id, job)| Some((job.end?.position, id)))
}

/// Builds the context for a job's report. `is_missing` means that the value is gone although no entry records
/// its removal.
pub(super) fn report_context(
    state: &State,
    id: JobId,
    status: JobState,
    is_missing: bool,
) -> Option<ReportContext> {
    let job = state.job(id)?;
    let (mut notes, mut outcomes) = (job.notes.clone(), OutcomeFindings::default());
    // The excerpts travel in a field of their own, because older clients print the whole note as the place.
    for (dissent, note) in &mut notes.differences {
        if let Some((place, excerpts)) = AnswerExcerpts::from_note(note) {
            *note = place;
            outcomes.excerpts.insert(*dissent, excerpts);
        }
    }
    Some(ReportContext {
        job: id,
        name: job.name.clone(),
        state: status,
        submitted_ms: job.submitted_ms,
        over_ms: job.end.map_or(job.last_entry_ms, |end| end.at_ms),
        outcomes,
        members: Arc::clone(state.members()),
        notes,
        removed: removal_reason(job, is_missing),
    })
}

pub(super) fn removal_reason(job: &JobFacts, is_missing: bool) -> Option<String> {
    let Some(Removal { at_ms, by }) = job.removal else {
        let reason = "the value was removed by an earlier version of the coordinator, which kept only the last results";
        return is_missing.then(|| reason.to_owned());
    };
    let why = match by {
        None => " to make room for newer results",
        Some(by) if by == job.submitter => ", as whoever submitted the job asked for",
        Some(_) => ", as the coordinator's operator asked for",
    };
    Some(format!("the value was removed at {}{why}", time(at_ms)))
}

pub(super) fn no_result(state: &State, job: JobId) -> String {
    match state.job(job) {
        Some(_) => format!("job {job} is still running; `coordinator status` shows its progress"),
        None => unknown_job(job),
    }
}

pub(super) fn unknown_job(job: JobId) -> String {
    format!("job {job} is not known here; `coordinator status` lists the known jobs")
}
