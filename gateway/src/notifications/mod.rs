//! Reports job events to the operator's notification command and to a trace collector.
//!
//! The command runs when a job ends or is first disputed. It receives the details in environment variables,
//! so none of them is interpreted by a shell.

pub(crate) mod traces;

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    process::Stdio,
    sync::Arc,
    time::Duration,
};

use cli::console::{StandardStream, for_child};
use tokio::{
    process::Command,
    sync::mpsc,
    time::{Instant, sleep},
};
use wire::{
    ids::JobId,
    status::{JobStatus, WorkerStatus},
};

use self::traces::Traces;
use crate::cluster::{ClusterHandle, ClusterView, JobScope};

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The command is killed after this long, and the next notification is delivered.
const COMMAND_TIMEOUT: Duration = Duration::from_mins(1);

/// The maximum number of queued notifications.
const QUEUE_MAX: usize = 1024;
/// The maximum number of units that a notification names. The system limits the length of a variable.
const UNITS_NAMED_MAX: usize = 256;

/// The events that have been reported for a job.
#[derive(Debug, Clone, Copy, Default)]
struct ReportedEvents {
    is_over: bool,
    is_disputed: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum NoticeKind {
    Disputed,
    Ended,
}

/// What the command is told.
struct JobNotice {
    event: NoticeKind,
    job: JobStatus,
    /// The units in quarantine, one a line.
    quarantined_units: Arc<str>,
}

/// The recipients of job events.
pub(crate) struct EventSinks {
    pub(crate) command: Option<PathBuf>,
    pub(crate) traces: Option<Arc<Traces>>,
}

/// Polls the cluster forever and reports new events.
pub(crate) async fn report_events(cluster: &Arc<ClusterHandle>, EventSinks { command, traces }: EventSinks) {
    let began = Instant::now();
    let mut reported = None;
    let (queue, mut notices) = mpsc::channel::<JobNotice>(QUEUE_MAX);
    if let Some(command) = command {
        tokio::spawn(async move {
            while let Some(notice) = notices.recv().await {
                run(&command, notice).await;
            }
        });
    }
    loop {
        if let Ok(view) = cluster.current_view(JobScope::All).await {
            let events = new_events(&mut reported, &view, began.elapsed());
            // The view may have listed the workers before a screening ended, and the jobs after that.
            let workers = if events.is_empty() { None } else { current_workers(cluster).await };
            let quarantined_units = quarantined_units(workers.as_ref().unwrap_or(&view.workers));
            for (event, job) in events {
                if let Some(traces) = traces.as_ref().filter(|_| event == NoticeKind::Ended) {
                    traces.export(job);
                }
                // If the command cannot keep up, further notifications are dropped.
                let quarantined_units = Arc::clone(&quarantined_units);
                let _ = queue.try_send(JobNotice { event, job: job.clone(), quarantined_units });
            }
        }
        sleep(POLL_INTERVAL).await;
    }
}

async fn current_workers(cluster: &ClusterHandle) -> Option<Arc<[WorkerStatus]>> {
    cluster.workers(&cluster.client().await.ok()?).await.ok()
}

/// Returns a line such as `core 1 of ada` for each unit in quarantine. A name cannot break its line.
fn quarantined_units(workers: &[WorkerStatus]) -> Arc<str> {
    let lines = workers.iter().flat_map(|worker| {
        let held = worker.faulty_units.iter().filter(|status| status.quarantine.is_some());
        held.map(|status| format!("{} of {}", status.unit, worker.name.replace(char::is_control, " ")))
    });
    lines.take(UNITS_NAMED_MAX).collect::<Vec<_>>().join("\n").into()
}

/// Returns the events since the previous poll. On the first poll, jobs older than `since` yield no events.
fn new_events<'s>(
    reported: &mut Option<BTreeMap<JobId, ReportedEvents>>,
    view: &'s ClusterView,
    since: Duration,
) -> Vec<(NoticeKind, &'s JobStatus)> {
    let mut events = Vec::new();
    // Questions are skipped, because their answers go directly to the client.
    let now = view.jobs.iter().filter(|job| !job.is_question()).map(|job| {
        let now =
            ReportedEvents { is_over: job.progress.state.is_over(), is_disputed: job.progress.disputes > 0 };
        let before = match &*reported {
            Some(reported) => reported.get(&job.job).copied().unwrap_or_default(),
            None if u128::from(job.age_ms) > since.as_millis() => now,
            None => ReportedEvents::default(),
        };
        if now.is_disputed && !before.is_disputed {
            events.push((NoticeKind::Disputed, job));
        }
        if now.is_over && !before.is_over {
            events.push((NoticeKind::Ended, job));
        }
        (job.job, now)
    });
    let now = now.collect();
    *reported = Some(now);
    events
}

async fn run(path: &Path, notice: JobNotice) {
    let JobNotice { event, job, quarantined_units } = notice;
    let event = match event {
        NoticeKind::Disputed => "disputed",
        NoticeKind::Ended => "ended",
    };
    let state = serde_json::to_value(job.progress.state).unwrap_or_default();
    let mut command = Command::new(path);
    command.env("QUORATE_EVENT", event).env("QUORATE_JOB", job.job.to_string());
    command.env("QUORATE_JOB_NAME", &job.name).env("QUORATE_JOB_STATE", state.as_str().unwrap_or_default());
    command.env("QUORATE_JOB_DISPUTES", job.progress.disputes.to_string());
    command.env("QUORATE_QUARANTINED_UNITS", &*quarantined_units);
    if let Some(conclusion) = &job.conclusion {
        let kind = serde_json::to_value(conclusion.kind).unwrap_or_default();
        command.env("QUORATE_JOB_CONCLUSION", kind.as_str().unwrap_or_default());
        command.env("QUORATE_JOB_SENTENCE", &conclusion.sentence);
    }
    command.stdin(Stdio::null()).kill_on_drop(true);
    command.stdout(for_child(StandardStream::Output)).stderr(for_child(StandardStream::Error));
    let failed = match tokio::time::timeout(COMMAND_TIMEOUT, command.status()).await {
        Ok(Ok(status)) if status.success() => return,
        Ok(Ok(status)) => status.to_string(),
        Ok(Err(error)) => error.to_string(),
        Err(_) => format!("it took longer than {} s", COMMAND_TIMEOUT.as_secs()),
    };
    eprintln!("{} failed on the notification that job {} {event}: {failed}", path.display(), job.job);
}
