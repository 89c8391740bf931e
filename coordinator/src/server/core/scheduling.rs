//! Feeds the scheduler its inputs: the submitter of each job, the shares, and the paused jobs and drained
//! workers. Also explains in a job's progress why the job is waiting.

use record::{
    setting::{ClusterSetting, ON, account_name},
    state::State,
};
use vote::{Busy, Input, Submitter};
use wire::{
    identity::NodeId,
    ids::JobId,
    status::{JobProgress, format_estimate},
};

use super::{Core, connections::ConnectedWorker};
use crate::server::queries;

fn id_of(name: &[u8]) -> [u8; 16] {
    let hash = blake3::hash(name);
    std::array::from_fn(|at| hash.as_bytes()[at])
}

/// Returns the account and user to charge for a job. All clients of one operator share an account, because a
/// token admits any number of keys and extra keys must not gain a larger share.
pub(super) fn submitter(state: &State, client: NodeId, user: u64) -> Submitter {
    let account = account_name(queries::operator_of(state, client));
    Submitter {
        account: id_of(account.as_bytes()),
        user: id_of(&[&client.0[..], &user.to_be_bytes()].concat()),
    }
}

impl Core {
    /// Passes the current value of a setting to the scheduler.
    pub(super) fn apply_setting(&mut self, setting: &ClusterSetting) {
        let is_on = self.state().setting(setting) == ON;
        let input = match *setting {
            ClusterSetting::Keep => return self.evict_if_full(),
            // Each coordinator reads this one from its own ledger.
            ClusterSetting::KeepLedger => return,
            ClusterSetting::Share(ref name) => {
                Input::ShareSet { account: id_of(name.as_bytes()), share: queries::share(self.state(), name) }
            }
            ClusterSetting::Paused(job) => {
                self.jobs.watch(job);
                Input::JobPaused { job, paused: is_on }
            }
            ClusterSetting::Drained(worker) => {
                let is_leaving = self.connections.worker(worker).is_some_and(ConnectedWorker::is_leaving);
                Input::WorkerDraining { worker, draining: is_on || is_leaving }
            }
        };
        self.apply_or_log(input);
    }

    /// Applies all settings that are recorded in the ledger.
    pub(super) fn restore_settings(&mut self) {
        let settings: Vec<ClusterSetting> =
            self.state().agreed().settings().filter_map(ClusterSetting::of).collect();
        for setting in &settings {
            self.apply_setting(setting);
        }
    }

    /// Drains a worker that announced its shutdown.
    pub(super) fn on_worker_leaving(&mut self, worker: NodeId) {
        if let Some(connected) = self.connections.worker_mut(worker) {
            connected.note_leaving();
        }
        self.apply_setting(&ClusterSetting::Drained(worker));
    }

    /// Tells the vote if a heartbeat has begun or ended a worker's pause.
    pub(super) fn note_pause(&mut self, worker: NodeId, paused: bool) {
        let Some(connected) = self.connections.worker_mut(worker) else { return };
        if std::mem::replace(&mut connected.is_paused, paused) != paused {
            self.log_pause(worker, paused);
            if paused {
                // The timeline would otherwise show the replicas as lost.
                self.timeline.cancel_all(worker, self.clock.now_ms());
            }
            self.apply_or_log(Input::WorkerPaused { worker, paused });
        }
    }

    /// Abandons long-running questions after a restart. Their clients lost the connection and resubmit if
    /// they still need the answer.
    pub(super) fn abandon_orphaned_questions(&mut self) {
        let jobs = self.driver.machine().jobs();
        let orphans =
            jobs.filter(|(_, job)| job.is_question() && !job.is_light_question() && !job.has_result());
        for job in orphans.map(|(id, _)| id).collect::<Vec<_>>() {
            self.apply_or_log(Input::JobAbandoned { job });
        }
    }

    /// Returns the progress of a job. If it waits for another job and does not take turns with it, the progress names that job.
    pub(super) fn progress(&self, id: JobId) -> Option<JobProgress> {
        let machine = self.driver.machine();
        let facts = self.state().job(id)?;
        if let Some(tasks) = facts.task_count().or_else(|| self.retention.abandoned_task_count(id)) {
            return Some(facts.progress(tasks));
        }
        let mut progress = machine.progress(id)?;
        progress.open_ended = self.jobs.definition(id).is_some_and(|definition| definition.plan.is_endless());
        if let Some(view) = self.search_view(id).filter(|_| !facts.is_contested()) {
            progress.search = view.progress().cloned().map(Box::new);
            progress.other_searches = view.other_progress().cloned().collect();
        }
        if progress.waiting.is_none()
            && let Some(Busy { job, workers, left_ms, takes_turns }) =
                machine.busy_with(id, self.clock.now_ms())
            && let Some(busy) = self.state().job(job)
        {
            let subject = if workers == 1 { "worker is" } else { "workers are" };
            let left = left_ms.map_or_default(|ms| format!(", {} left", format_estimate(ms)));
            progress.queued = true;
            progress.waiting =
                (!takes_turns).then(|| format!("{workers} {subject} busy with `{}`{left}", busy.name));
        }
        if let Some(no_room) =
            self.room.obstacle(id).filter(|_| !progress.paused && !progress.state.is_over())
        {
            progress.waiting = Some(no_room.to_string());
        }
        Some(progress)
    }
}
