//! Explains to the user why a job makes no progress: its first waiting task has no suitable worker, or
//! another job occupies the workers.

use std::collections::{BTreeMap, BTreeSet};

use job::capability::{Capability, Lack, Switch};
use record::{standing::QuarantineReason, state::standings::Standings};
use wire::{
    domain::{Axis, Engine},
    ids::JobId,
    status::remaining_ms,
};

use crate::{
    dispatch::{self, Unfit},
    jobs::{Job, Jobs},
    roster::{Worker, WorkerRoster},
    tally::Tally,
};

/// The maximum number of values that a message lists. The others are only counted.
const VALUES_MAX: usize = 3;

/// A job counts as waiting once no worker has computed for it for at least this time.
const UNSERVED_MS_MIN: u64 = 1000;

/// The job that keeps the most workers busy while another job waits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Busy {
    pub job: JobId,
    /// How many workers are computing for that job.
    pub workers: usize,
    /// The remaining wait, estimated from the progress that the workers report.
    pub left_ms: Option<u64>,
    /// Whether the waiting job has had a turn, and gets the next one before that job ends.
    pub takes_turns: bool,
}

/// Returns the job that occupies the workers while job `id` has tasks to lease but holds no lease.
pub(crate) fn busy_with(id: JobId, jobs: &Jobs, roster: &WorkerRoster, now_ms: u64) -> Option<Busy> {
    let waiting =
        jobs.get(&id).filter(|job| job.wants_workers() && now_ms >= job.served_ms + UNSERVED_MS_MIN)?;
    let mut workers: BTreeMap<JobId, usize> = BTreeMap::new();
    for (_, worker) in roster.iter() {
        for job in worker.leases.iter().map(|lease| lease.job).collect::<BTreeSet<_>>() {
            *workers.entry(job).or_default() += 1;
        }
    }
    if workers.contains_key(&id) {
        return None;
    }
    let (job, workers) = workers.into_iter().max_by_key(|(_, workers)| *workers)?;
    let running = jobs.get(&job)?;
    let is_outranked = running.submitter == waiting.submitter && running.priority > waiting.priority;
    let left_ms = if is_outranked {
        remaining_ms(now_ms.saturating_sub(running.submitted_ms), running.permille())
    } else {
        let leases = roster.iter().flat_map(|(_, worker)| &worker.leases).filter(|lease| lease.job == job);
        let issued = leases.filter_map(|lease| running.tally(lease.index)?.replica(lease.number));
        issued.filter_map(|issued| remaining_ms(issued.age_ms(now_ms), issued.permille()?)).min()
    };
    Some(Busy { job, workers, left_ms, takes_turns: waiting.was_served && !is_outranked })
}

/// Explains why the job's first task with a vacancy is waiting. Returns `None` if it only waits for a busy
/// worker, or can do without one.
pub(crate) fn waiting_reason(job: &Job, roster: &WorkerRoster, standings: &Standings) -> Option<String> {
    if job.is_paused && !job.state().is_over() {
        return Some("it is paused; `coordinator resume` resumes it".to_owned());
    }
    if job.is_held && !job.state().is_over() {
        return Some("the coordinator has just begun to lead, and waits a moment for its workers".to_owned());
    }
    let alive = || roster.iter().filter(|(_, worker)| worker.is_alive());
    if job.wants_workers() && alive().all(|(_, worker)| worker.is_off_duty()) {
        let connected = roster.iter().filter(|(_, worker)| worker.connected).count();
        return Some(match (alive().count(), connected) {
            (0, 0) => "no worker is connected".to_owned(),
            (0, 1) => "the only worker here has fallen silent".to_owned(),
            (0, silent) => format!("all {silent} workers here have fallen silent"),
            _ => waits_for_duty(&alive().map(|(_, worker)| worker).collect::<Vec<_>>()),
        });
    }
    if let Some(index) = job.unheld.first().filter(|_| job.all_decided()) {
        return Some(format!(
            "the value of task {index} is accepted, and still has to be fetched from a worker"
        ));
    }
    let index = job.vacancies.first().filter(|index| !job.is_speculative(*index))?;
    let tally = job.tally(index).filter(|tally| !tally.has_enough_under_way())?;
    let mut missing = None;
    let mut quarantined = Vec::new();
    let mut small = 0;
    let mut lacks = Vec::new();
    let mut failing = Vec::new();
    for (id, worker) in alive() {
        match dispatch::place(tally, id, worker) {
            Ok(_) if worker.failures.is_resting() || job.failing_workers.bars(id) => failing.push(worker),
            Ok(_) => return None,
            Err(Unfit::NotDistinct(axis)) => missing = missing.or(Some(axis)),
            Err(Unfit::Quarantined) => quarantined.push(*id),
            Err(Unfit::OutOfMemory) => small += 1,
            Err(Unfit::Lacks(lack)) => lacks.push(lack),
            Err(Unfit::AlreadyAsked | Unfit::OffDuty) => {}
        }
    }
    let alive: Vec<&Worker> = alive().map(|(_, worker)| worker).collect();
    if let Some(reason) = failing.first().and_then(|worker| worker.failures.last_reason()) {
        return Some(waits_for_sound(index, failing.len(), alive.len(), reason));
    }
    if let Some(reason) = tally.too_large().filter(|_| small > 0) {
        return Some(waits_for_memory(index, small, alive.len(), reason));
    }
    // A flag does not help a worker that is also too old, so age is named first.
    if let Some(lack) = lacks.iter().min_by_key(|lack| matches!(lack, Lack::SwitchedOff(_))) {
        let lacking = lacks.iter().filter(|other| *other == lack).count();
        return Some(match lack {
            Lack::TooOld(capability) => waits_for_newer(index, lacking, alive.len(), capability),
            Lack::SwitchedOff(switch) => waits_for_switch(index, lacking, alive.len(), switch),
        });
    }
    if alive.iter().any(|worker| worker.is_off_duty()) {
        // The outstanding replicas may decide the task without a drained or paused worker.
        return tally.outstanding().next().is_none().then(|| waits_for_duty(&alive));
    }
    let first_quarantined = quarantined.first().and_then(|id| standings.get(id));
    let reason = first_quarantined.and_then(|standing| {
        let mut records = [Engine::Cpu, Engine::Gpu].into_iter().map(|engine| standing.engine(engine));
        records.find_map(|record| record.quarantine).map(|quarantine| quarantine.reason)
    });
    Some(match missing {
        _ if !quarantined.is_empty() => waits_for_readmission(index, quarantined.len(), alive.len(), reason),
        Some(axis) => waits_for_distinct(index, axis, &alive),
        None => waits_for_more(index, alive.len(), tally),
    })
}

/// The message for a job whose workers are paused or drained. A worker that is both counts twice.
fn waits_for_duty(workers: &[&Worker]) -> String {
    let paused = workers.iter().filter(|worker| worker.is_paused()).count();
    let draining = workers.iter().filter(|worker| worker.is_draining).count();
    let paused = (paused > 0).then(|| waits_for_paused(paused, workers.len()));
    let draining = (draining > 0).then(|| waits_for_drained(draining, workers.len()));
    paused.into_iter().chain(draining).collect::<Vec<_>>().join("; ")
}

fn waits_for_paused(paused: usize, workers: usize) -> String {
    let subject = match (paused, workers) {
        (1, 1) => "the only worker here is".to_owned(),
        (paused, workers) if paused == workers => format!("all {workers} workers here are"),
        (1, workers) => format!("1 of the {workers} workers here is"),
        (paused, workers) => format!("{paused} of the {workers} workers here are"),
    };
    format!("{subject} paused; `worker resume` on a worker's machine ends its pause")
}

fn waits_for_drained(draining: usize, workers: usize) -> String {
    let verb = if draining == 1 { "is" } else { "are" };
    format!("{draining} of the {workers} workers here {verb} drained; `coordinator readmit` ends a drain")
}

fn waits_for_sound(index: u64, failing: usize, workers: usize, reason: &str) -> String {
    let verb = if failing == 1 { "keeps" } else { "keep" };
    format!(
        "task {index} waits for another worker: {failing} of the {workers} here {verb} failing ({reason})"
    )
}

fn waits_for_memory(index: u64, small: usize, workers: usize, reason: &str) -> String {
    let subject = match (small, workers) {
        (1, 1) => "the one here has too little".to_owned(),
        (small, workers) if small == workers => format!("all {workers} here have too little"),
        (1, workers) => format!("1 of the {workers} here has too little"),
        (small, workers) => format!("{small} of the {workers} here have too little"),
    };
    format!(
        "task {index} waits for a worker with more memory: {subject} ({})",
        reason.replace("this worker", if workers == 1 { "it" } else { "one of them" })
    )
}

fn waits_for_newer(index: u64, old: usize, workers: usize, capability: &Capability) -> String {
    let subject = match (old, workers) {
        (1, 1) => "the one here is".to_owned(),
        (old, workers) if old == workers => format!("all {workers} here are"),
        (1, workers) => format!("1 of the {workers} here is"),
        (old, workers) => format!("{old} of the {workers} here are"),
    };
    format!(
        "task {index} waits for a newer worker: {subject} too old for its {}; install the coordinator's version there",
        capability.name
    )
}

fn waits_for_switch(index: u64, without: usize, workers: usize, switch: &Switch) -> String {
    let subject = match (without, workers) {
        (1, 1) => "the one here does not".to_owned(),
        (without, workers) if without == workers => format!("none of the {workers} here does"),
        (without, workers) => format!("{without} of the {workers} here do not"),
    };
    let Switch { flag, effect } = switch;
    format!("task {index} waits for a worker that {effect}: {subject}; start workers with {flag}")
}

/// `reason` is `None` if the first worker's engine is not in quarantine itself, but all of its units are.
fn waits_for_readmission(
    index: u64,
    quarantined: usize,
    workers: usize,
    reason: Option<QuarantineReason>,
) -> String {
    let subject = match (quarantined, workers) {
        (1, 1) => "the one here is in quarantine".to_owned(),
        (quarantined, workers) if quarantined == workers => format!("all {workers} here are in quarantine"),
        (1, workers) => format!("1 of the {workers} here is in quarantine"),
        (quarantined, workers) => format!("{quarantined} of the {workers} here are in quarantine"),
    };
    let term = if reason.is_some() { "for a while or until" } else { "until" };
    let reason =
        reason.map_or("all its suitable cores and cards were wrong".to_owned(), |reason| reason.to_string());
    let cause = if quarantined == 1 { reason } else { format!("of one of them, {reason}") };
    format!(
        "task {index} waits for another worker: {subject} ({cause}), {term} `coordinator readmit` lifts it"
    )
}

/// The message for a task that needs a different value on `axis` than any connected worker offers.
fn waits_for_distinct(index: u64, axis: Axis, workers: &[&Worker]) -> String {
    let values: BTreeSet<String> = workers
        .iter()
        .flat_map(|worker| match axis {
            Axis::Operator => vec![worker.operator.to_string()],
            Axis::Engine => worker.engines.iter().map(|(engine, _)| engine.to_string()).collect(),
            Axis::Device => worker.engines.iter().map(|(_, device)| device.to_string()).collect(),
            // Every worker supports every formula, so this axis never excludes a worker.
            Axis::Formula => Vec::new(),
        })
        .collect();
    let (wanted, preposition) = match axis {
        Axis::Operator => ("a worker of another operator", "of"),
        Axis::Engine => ("a worker with another engine", "on"),
        Axis::Device => ("a worker with another device", "on"),
        Axis::Formula => ("a worker with another formula", "by"),
    };
    let here = match (workers.len(), values.len()) {
        (1, _) => "the one here is".to_owned(),
        (count, 1) => format!("the {count} here are all"),
        (count, _) => format!("the {count} here are"),
    };
    format!(
        "task {index} waits for {wanted}: {here} {preposition} {}",
        listed(&values.into_iter().collect::<Vec<_>>())
    )
}

/// The message for a task on which every connected worker has already been asked.
fn waits_for_more(index: u64, workers: usize, tally: &Tally) -> String {
    let more = match tally.workers_needed() {
        1 => "another worker".to_owned(),
        vacant => format!("{vacant} more workers"),
    };
    let asked = match workers {
        1 => "the one here has".to_owned(),
        2 => "both here have".to_owned(),
        all => format!("all {all} here have"),
    };
    let waits = format!("task {index} waits for {more}: each answers once, and {asked} been asked");
    let waits = match tally.spread_shortfall() {
        Some((axis, values, needed)) => {
            let others = match &tally.values_against(axis)[..] {
                [] => String::new(),
                others => format!("; another answer came by {}", listed(others)),
            };
            format!(
                "{waits}, and the agreeing ballots have the {axis} {}, where {needed} different ones must agree{others}",
                listed(&values)
            )
        }
        None if tally.was_disputed() => format!("{waits}, and no answer has a majority"),
        None => waits,
    };
    match tally.failures().last() {
        Some(failure) => format!("{waits}; one could not compute it: {}", failure.reason),
        None => waits,
    }
}

/// Formats a list as "`a`", "`a` and `b`", or the first few values and a count of the others.
fn listed(values: &[String]) -> String {
    let quoted: Vec<String> = values.iter().take(VALUES_MAX).map(|value| format!("`{value}`")).collect();
    match (values.len(), &quoted[..]) {
        (count, _) if count > VALUES_MAX => format!("{} and {} more", quoted.join(", "), count - VALUES_MAX),
        (_, [first @ .., last]) if !first.is_empty() => format!("{} and {last}", first.join(", ")),
        _ => quoted.concat(),
    }
}
