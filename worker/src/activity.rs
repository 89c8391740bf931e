//! Lets the executable see what its worker computes, for `worker status` and `worker pause`.
//!
//! A light task only increments a counter. The service describes its work when it is asked.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicU64, Ordering},
        mpsc::{SyncSender, sync_channel},
    },
    time::{Duration, Instant},
};

use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;
use wire::{domain::Engine, ids::TaskId};

use crate::{load::process, placement::Placer};

/// The maximum number of tasks that an [`Activity`] describes.
const LISTED_TASKS_MAX: usize = 16;

/// What a worker does at one moment.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Activity {
    /// `None` while the worker is not connected.
    pub connection: Option<CoordinatorConnection>,
    /// The long tasks, beginning with those that do not wait.
    pub tasks: Vec<TaskActivity>,
    /// The number of short tasks, and of long ones that are not listed.
    pub other_tasks: usize,
    /// Whether the worker has a task, or a cancelled computation has yet to end.
    pub is_busy: bool,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct CoordinatorConnection {
    pub address: String,
    pub operator: String,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct TaskActivity {
    pub job: String,
    pub subject: String,
    /// Whether the task waits for its data, for memory, or for a core or card.
    pub is_waiting: bool,
    pub progress_permille: u16,
    pub phase: Option<String>,
    /// The card that computes the task, such as `gpu0`. `None` for the cores.
    pub card: Option<String>,
}

impl Activity {
    /// Moves the tasks beyond the limit to `other_tasks`.
    pub(crate) fn shorten(&mut self) {
        self.tasks.sort_by_key(|task| task.is_waiting);
        self.other_tasks += self.tasks.len().saturating_sub(LISTED_TASKS_MAX);
        self.tasks.truncate(LISTED_TASKS_MAX);
    }
}

/// What a process has done since its start.
#[derive(Debug, Clone, Copy, Default)]
pub struct WorkDone {
    pub cpu_ballots: u64,
    pub gpu_ballots: u64,
    /// Summed over all threads and child processes, whether they computed a task or not.
    pub processor_time: Duration,
    /// The time in which a card had a task, summed over the cards.
    pub card_time: Duration,
    /// Whether a long task is being computed.
    pub is_computing: bool,
}

/// The channel on which a service answers one question.
pub(crate) type ActivityReply = SyncSender<Activity>;

/// Shared by the workers of a process and their observer.
#[derive(Debug, Default)]
pub struct ActivityMonitor {
    services: Mutex<Vec<mpsc::Sender<ActivityReply>>>,
    cpu_ballots: AtomicU64,
    gpu_ballots: AtomicU64,
    notes: Mutex<BTreeMap<u64, (TaskId, TaskNote)>>,
    next_note: AtomicU64,
}

#[derive(Debug)]
pub(crate) enum TaskNote {
    /// What the task computes, in a user's words.
    Subject(String),
    /// A thread computes the task. It may go on for a while after a cancellation.
    Computing,
}

/// Keeps a [`TaskNote`] until it is dropped.
#[derive(Debug)]
#[must_use]
pub(crate) struct NotedTask {
    monitor: Arc<ActivityMonitor>,
    number: u64,
}

impl Drop for NotedTask {
    fn drop(&mut self) {
        self.monitor.notes().remove(&self.number);
    }
}

#[derive(Debug, Default)]
pub(crate) struct TaskNotes {
    pub(crate) subjects: HashMap<TaskId, String>,
    pub(crate) computing: HashSet<TaskId>,
}

impl ActivityMonitor {
    fn notes(&self) -> MutexGuard<'_, BTreeMap<u64, (TaskId, TaskNote)>> {
        self.notes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn services(&self) -> MutexGuard<'_, Vec<mpsc::Sender<ActivityReply>>> {
        self.services.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the questions that a service must answer.
    pub(crate) fn questions(&self) -> mpsc::Receiver<ActivityReply> {
        let (sender, questions) = mpsc::channel(1);
        let mut services = self.services();
        services.retain(|service| !service.is_closed());
        services.push(sender);
        questions
    }

    pub(crate) fn count_ballot(&self, engine: Engine) {
        let ballots = if engine == Engine::Gpu { &self.gpu_ballots } else { &self.cpu_ballots };
        ballots.fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn note(self: &Arc<Self>, task: TaskId, note: TaskNote) -> NotedTask {
        let number = self.next_note.fetch_add(1, Ordering::Relaxed);
        self.notes().insert(number, (task, note));
        NotedTask { monitor: Arc::clone(self), number }
    }

    pub(crate) fn task_notes(&self) -> TaskNotes {
        let mut all = TaskNotes::default();
        for (task, note) in self.notes().values() {
            match note {
                TaskNote::Subject(subject) => drop(all.subjects.insert(*task, subject.clone())),
                TaskNote::Computing => drop(all.computing.insert(*task)),
            }
        }
        all
    }

    /// Returns whether a service has begun, so that the process may have a task.
    pub fn has_service(&self) -> bool {
        !self.services().is_empty()
    }

    /// Asks the services what they do, and blocks until all have answered. Returns `None` after `timeout`.
    pub fn activity(&self, timeout: Duration) -> Option<Activity> {
        let deadline = Instant::now() + timeout;
        let services = self.services().clone();
        let mut all = Activity::default();
        for service in services {
            let (reply, answer) = sync_channel(1);
            service.try_send(reply).ok()?;
            let one = answer.recv_timeout(deadline.saturating_duration_since(Instant::now())).ok()?;
            all.connection = all.connection.or(one.connection);
            all.tasks.extend(one.tasks);
            all.other_tasks += one.other_tasks;
            all.is_busy |= one.is_busy;
        }
        all.shorten();
        Some(all)
    }

    /// Returns the number of long computations on the threads and cards of this process.
    pub(crate) fn computations(&self) -> usize {
        self.notes().values().filter(|(_, note)| matches!(note, TaskNote::Computing)).count()
    }

    pub fn work_done(&self, placer: &Placer) -> WorkDone {
        WorkDone {
            cpu_ballots: self.cpu_ballots.load(Ordering::Relaxed),
            gpu_ballots: self.gpu_ballots.load(Ordering::Relaxed),
            processor_time: process::processor_time().unwrap_or_default(),
            card_time: placer.meter.card_time(),
            is_computing: self.computations() > 0,
        }
    }
}
