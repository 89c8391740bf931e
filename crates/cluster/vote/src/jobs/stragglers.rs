//! Reviews the running tasks of a job from time to time, and finds the seats that need company.
//!
//! A replica is *late* if a worker that began now would decide its task sooner. A late replica is never cancelled.
//! The tally only stops waiting for it, and so asks one more worker.
//!
//! The time of a fresh worker is estimated from the task's own replicas, because the tasks of a job may differ a
//! thousandfold. It counts as at least twice the job's median, or colluders could answer at once to make honest replicas look
//! late. If no replica tells how long the task is, one more worker tries it, and further ones follow only after hours.

use job::task::Weight;
use wire::{identity::NodeId, ids::JobId};

use super::{Job, JobTimer, Jobs};
use crate::{
    dispatch,
    input::TaskKey,
    roster::{LIGHT_PER_HEAVY, Worker, WorkerRoster},
    tally::{IssuedReplica, Tally},
};

const REVIEW_MS_MIN: u64 = 500;
const REVIEW_MS_MAX: u64 = 60_000;
/// A job is reviewed this many times while a replica of median length runs.
const REVIEWS_PER_TASK: u64 = 8;
/// A review visits every worker, so there is at most one for each millisecond and this many workers.
const WORKERS_PER_MS: u64 = 4;

/// A replica is late only if it still needs this many times the job's median.
const MEDIAN_FACTOR: u64 = 2;
/// While the job has unopened tasks, company takes a worker from those, so a replica must be this many times later.
const BUSY_FACTOR: u64 = 16;
/// A replica that needs less than this is never late, because any machine may pause briefly.
const LATE_MS_MIN: u64 = 500;
/// Another formula may take this many times as long.
const FORMULA_FACTOR: u64 = 4;
/// If company has not shown how long the task is either, the next one follows when it has stalled for this time.
const BLIND_PATIENCE_MS: u64 = 3_600_000;
/// That time grows by this factor with each further replica.
const BLIND_PATIENCE_FACTOR: u64 = 8;

/// While a job has unopened tasks, a seat waits for its absent worker this many times as long as that has computed.
const ABSENCE_FACTOR: u64 = 16;

/// At most this many idle workers are tried for one task.
const CANDIDATES_MAX: usize = 64;

/// How long the replicas of a job take.
#[derive(Debug, Clone, Copy)]
struct JobTimes {
    /// The median of the finished replicas and of the expected times of the running ones.
    median_ms: u64,
    /// 0 while no replica has finished.
    finished_median_ms: u64,
}

impl Job {
    /// Returns until when a seat waits for a worker that leaves now, or `None` if it gets company at once.
    pub(crate) fn patience(&self, tally: &Tally, issued: &IssuedReplica, now_ms: u64) -> Option<u64> {
        let has_work_to_lose = tally.is_lean() && issued.is_awaited() && issued.progress.permille() > 0;
        let computed_ms = match issued.progress.whole_ms() {
            Some(whole_ms) => whole_ms / 1000 * u64::from(issued.progress.permille()),
            None => issued.progress.elapsed_ms(now_ms),
        };
        (has_work_to_lose && tally.is_open() && self.has_unopened())
            .then(|| now_ms.saturating_add(computed_ms.saturating_mul(ABSENCE_FACTOR)))
    }

    fn times(&self, now_ms: u64) -> JobTimes {
        let running = self.open_tallies().flat_map(|(_, tally)| computations(tally));
        let expected = running.map(|(_, issued)| {
            let progress = &issued.progress;
            progress.whole_ms().unwrap_or(0).max(progress.elapsed_ms(now_ms) + progress.left_ms(now_ms))
        });
        JobTimes {
            median_ms: self.durations.median_ms(expected),
            finished_median_ms: self.durations.median_ms(std::iter::empty()),
        }
    }
}

/// The running replicas that are no audits.
fn computations(tally: &Tally) -> impl Iterator<Item = (u32, &IssuedReplica)> {
    tally.outstanding().filter(|(_, issued)| issued.audit.is_none())
}

/// Returns the expected time until enough seats have voted to decide the task.
fn time_to_verdict_ms(tally: &Tally, now_ms: u64) -> Option<u64> {
    let mut seats: Vec<(u32, u64)> =
        computations(tally).map(|(_, issued)| (issued.seat, issued.progress.left_ms(now_ms))).collect();
    seats.sort_unstable();
    seats.dedup_by_key(|(seat, _)| *seat);
    seats.sort_unstable_by_key(|(_, left_ms)| *left_ms);
    // Spread or a trial may need more ballots than the majority does, and then all are awaited.
    let lacking =
        Some(tally.ballots_lacking() as usize).filter(|lacking| *lacking > 0).unwrap_or(seats.len());
    seats.into_iter().take(lacking).next_back().map(|(_, left_ms)| left_ms)
}

/// Returns the shortest time that the task's replicas show for the whole task, by the formula of `slowest`.
fn fastest_ms(tally: &Tally, slowest: &IssuedReplica) -> Option<u64> {
    let time_ms = |issued: &IssuedReplica| {
        let whole_ms =
            issued.took_ms.or_else(|| issued.progress.whole_ms().filter(|_| issued.is_leased()))?;
        Some(whole_ms.saturating_mul(if issued.formula == slowest.formula { 1 } else { FORMULA_FACTOR }))
    };
    let others =
        tally.issued().iter().filter(|issued| issued.audit.is_none() && issued.worker != slowest.worker);
    others.filter_map(time_ms).min()
}

/// Returns whether the task has a ballot that the leader has not seen being computed. It then does not know for how long the
/// other replicas have been late, and a worker that pretends progress could outlast one leader after another.
fn has_earlier_ballot(tally: &Tally, now_ms: u64) -> bool {
    tally.issued().iter().any(|issued| issued.took_ms.is_some() && issued.progress.took_ms(now_ms).is_none())
}

/// Returns whether a quorum agrees, and only workers that may all be pretenders compute what its spread lacks. Before that,
/// no seat is shared on suspicion, because a colluder could take it from an honest worker by answering at once.
fn may_lack_spread_for_ever(tally: &Tally, now_ms: u64) -> bool {
    computations(tally).count() < tally.rules().acceptance.quorum as usize
        && has_earlier_ballot(tally, now_ms)
        && tally.spread_shortfall().is_some()
}

/// Returns the number of the replica whose seat should get company, if there is one.
fn late_replica(tally: &Tally, times: JobTimes, is_busy: bool, now_ms: u64) -> Option<u32> {
    let awaited = computations(tally).filter(|(_, issued)| issued.is_awaited());
    let (number, slowest) = awaited.max_by_key(|(_, issued)| issued.progress.left_ms(now_ms))?;
    if !is_busy && may_lack_spread_for_ever(tally, now_ms) {
        return Some(number);
    }
    let factor = if is_busy { BUSY_FACTOR } else { 1 };
    let left_ms = slowest.progress.left_ms(now_ms);
    if left_ms <= LATE_MS_MIN {
        return None;
    }
    let left_ms = left_ms.min(time_to_verdict_ms(tally, now_ms)?);
    let accompanied = computations(tally).filter(|(_, issued)| issued.is_late).count();
    let floor_ms = times.median_ms.saturating_mul(MEDIAN_FACTOR);
    let fresh_ms = match fastest_ms(tally, slowest) {
        Some(fastest_ms) => Some(fastest_ms.max(floor_ms)),
        // One task of long arithmetic can take longer than all others of its job together.
        None => (accompanied == 0 && !tally.terms().is_long_arithmetic()).then_some(floor_ms),
    };
    if fresh_ms.is_some_and(|fresh_ms| left_ms > fresh_ms.saturating_mul(factor).max(LATE_MS_MIN)) {
        return Some(number);
    }
    let growth = BLIND_PATIENCE_FACTOR.saturating_pow(u32::try_from(accompanied).unwrap_or(u32::MAX));
    let usual_ms = times.finished_median_ms.saturating_mul(2 * MEDIAN_FACTOR * factor);
    let patience_ms = BLIND_PATIENCE_MS.saturating_mul(growth).max(usual_ms);
    let has_stalled = |(_, issued): (u32, &IssuedReplica)| issued.progress.stalled_ms(now_ms) > patience_ms;
    // The median includes the running replicas, so it cannot show that all of a job's workers stall.
    computations(tally).all(has_stalled).then_some(number)
}

impl Jobs {
    /// Makes sure that a job with a lease is reviewed.
    pub(crate) fn plan_review(&mut self, id: JobId, now_ms: u64) {
        self.set_review_timer(id, now_ms + REVIEW_MS_MIN);
    }

    fn set_review_timer(&mut self, id: JobId, at_ms: u64) {
        let Some(job) = self.known.get_mut(&id).filter(|job| !job.is_review_planned) else { return };
        job.is_review_planned = true;
        self.timers.insert((at_ms, JobTimer::Review(id)));
    }

    /// Stops waiting for the job's late replicas, and for absent workers whose time is up. Returns the tasks that have
    /// changed, and plans the next review.
    pub(crate) fn review(&mut self, id: JobId, roster: &WorkerRoster, now_ms: u64) -> Vec<TaskKey> {
        let Some(job) = self.known.get_mut(&id) else { return Vec::new() };
        job.is_review_planned = false;
        let is_active = |issued: &IssuedReplica| issued.is_leased() || issued.is_awaited();
        if !job.open_tallies().any(|(_, tally)| tally.issued().iter().any(is_active)) {
            return Vec::new();
        }
        let times = job.times(now_ms);
        let mut changed = job.mark_late(roster, times, now_ms);
        let is_busy = job.has_unopened();
        let deadline_ms = if is_busy { now_ms } else { u64::MAX };
        for (index, tally) in job.tallies.iter_mut().filter(|(_, tally)| tally.is_open()) {
            let needs_reserve = !is_busy && tally.is_lean() && has_earlier_ballot(tally, now_ms);
            if needs_reserve {
                tally.fill_all_seats();
            }
            if tally.stop_awaiting(deadline_ms) || needs_reserve {
                changed.push(index);
            }
        }
        let pause_ms = (times.median_ms / REVIEWS_PER_TASK).max(roster.len() as u64 / WORKERS_PER_MS);
        self.set_review_timer(id, now_ms + pause_ms.clamp(REVIEW_MS_MIN, REVIEW_MS_MAX));
        changed.into_iter().map(|index| TaskKey { job: id, index }).collect()
    }
}

impl Job {
    /// Marks at most one replica of each task as late, and returns those tasks.
    fn mark_late(&mut self, roster: &WorkerRoster, times: JobTimes, now_ms: u64) -> Vec<u64> {
        let is_busy = self.has_unopened();
        // A task that has all its replicas gets by without one of them, so it can wait for the end of the job.
        let candidates = self.open_tallies().filter(|(index, tally)| {
            (tally.is_lean() || !is_busy) && tally.has_room() && !self.vacancies.contains(*index)
        });
        let late = candidates
            .filter_map(|(index, tally)| Some((index, tally, late_replica(tally, times, is_busy, now_ms)?)));
        let mut late: Vec<(u64, &Tally, u32)> = late.collect();
        if !is_busy && !late.is_empty() {
            let is_idle =
                |(_, worker): &(&NodeId, &Worker)| worker.leases.is_empty() && worker.takes_leases();
            let idle: Vec<_> = roster.iter().filter(is_idle).collect();
            let mut room = idle.len() * LIGHT_PER_HEAVY as usize;
            late.retain(|(_, tally, _)| {
                let size = if tally.terms().weight == Weight::Heavy { LIGHT_PER_HEAVY as usize } else { 1 };
                let mut candidates = idle.iter().take(CANDIDATES_MAX);
                let fits =
                    room >= size && candidates.any(|(id, worker)| dispatch::may_accompany(tally, id, worker));
                room -= if fits { size } else { 0 };
                fits
            });
        }
        let late: Vec<(u64, u32)> = late.into_iter().map(|(index, _, number)| (index, number)).collect();
        for (index, number) in &late {
            if let Some(issued) = self.tallies.get_mut(*index).and_then(|tally| tally.replica_mut(*number)) {
                issued.is_late = true;
            }
        }
        late.into_iter().map(|(index, _)| index).collect()
    }
}
