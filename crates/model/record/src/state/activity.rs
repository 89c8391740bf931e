//! Counts each worker's ballots and dissents in its last hours and its last jobs.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use wire::{
    identity::NodeId,
    ids::JobId,
    limits::{ACTIVITY_HOURS_MAX, ACTIVITY_JOBS_MAX},
    unit::{VotedJob, VotingHour, WorkerActivity},
};

use super::eviction::make_room;

const HOUR_MS: u64 = 60 * 60 * 1000;

/// A recorded ballot.
#[derive(Debug, Clone, Copy)]
pub(super) struct ActivityBallot<'a> {
    pub(super) job: JobId,
    /// `None` for a question, which is not listed among the jobs.
    pub(super) job_name: Option<&'a str>,
    pub(super) is_dissent: bool,
    pub(super) at_ms: u64,
}

/// The recent past of all workers.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Activities(BTreeMap<NodeId, WorkerActivity>);

impl Activities {
    #[must_use]
    pub fn get(&self, worker: &NodeId) -> Option<&WorkerActivity> {
        self.0.get(worker)
    }

    pub(super) fn count(&mut self, worker: NodeId, ballot: ActivityBallot<'_>) {
        let activity = if let Some(activity) = self.0.get_mut(&worker) {
            activity
        } else {
            make_room(&mut self.0, |activity| activity.hours.last().map_or(0, |hour| hour.from_ms));
            self.0.entry(worker).or_default()
        };
        count_in_hour(&mut activity.hours, ballot);
        count_in_job(&mut activity.jobs, ballot);
    }
}

fn count_in_hour(hours: &mut Vec<VotingHour>, ballot: ActivityBallot<'_>) {
    let from_ms = ballot.at_ms - ballot.at_ms % HOUR_MS;
    // These hours were dated by a clock that was far ahead.
    while hours.pop_if(|hour| hour.from_ms > from_ms).is_some() {}
    if hours.last().is_none_or(|hour| hour.from_ms != from_ms) {
        if hours.len() >= ACTIVITY_HOURS_MAX {
            hours.remove(0);
        }
        hours.push(VotingHour { from_ms, ballots: 0, dissents: 0 });
    }
    if let Some(hour) = hours.last_mut() {
        hour.ballots += 1;
        hour.dissents += u64::from(ballot.is_dissent);
    }
}

fn count_in_job(jobs: &mut Vec<VotedJob>, ballot: ActivityBallot<'_>) {
    let Some(name) = ballot.job_name else { return };
    if let Some(position) = jobs.iter().position(|known| known.job == ballot.job) {
        jobs[..=position].rotate_right(1);
    } else {
        jobs.truncate(ACTIVITY_JOBS_MAX - 1);
        jobs.insert(
            0,
            VotedJob { job: ballot.job, name: name.to_owned(), ballots: 0, dissents: 0, last_ms: 0 },
        );
    }
    let newest = &mut jobs[0];
    newest.ballots += 1;
    newest.dissents += u64::from(ballot.is_dissent);
    newest.last_ms = ballot.at_ms;
}
