//! Reports job events to the operator's notification program and to a trace collector.
//!
//! The program runs when a job ends or is first disputed. It receives the details in environment variables,
//! so none of them is interpreted as a command.

use std::{collections::BTreeMap, path::PathBuf, process::Stdio, sync::Arc, time::Duration};

use tokio::{
    process::Command,
    sync::mpsc,
    time::{Instant, sleep},
};
use wire::{names::JobId, status::JobStatus};

use crate::{
    cluster::{Cluster, Seen},
    traces::Traces,
};

const LOOK_EVERY: Duration = Duration::from_secs(1);
/// The program is killed after this long, and the next notification is delivered.
const PROGRAM_TIMEOUT: Duration = Duration::from_mins(1);

/// The maximum number of queued notifications.
const NOTICES: usize = 1024;

/// The events that have been reported for a job.
#[derive(Debug, Clone, Copy, Default)]
struct Told {
    is_over: bool,
    is_disputed: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Event {
    Disputed,
    Ended,
}

/// The recipients of job events.
pub(crate) struct Listeners {
    pub(crate) program: Option<PathBuf>,
    pub(crate) traces: Option<Arc<Traces>>,
}

/// Polls the cluster forever and reports new events.
pub(crate) async fn tell(cluster: &Arc<Cluster>, Listeners { program, traces }: Listeners) {
    let (began, mut told) = (Instant::now(), None);
    let (queue, mut notices) = mpsc::channel::<(Event, JobStatus)>(NOTICES);
    if let Some(program) = program {
        tokio::spawn(async move {
            while let Some((event, job)) = notices.recv().await {
                run(&program, event, &job).await;
            }
        });
    }
    loop {
        if let Ok(seen) = cluster.seen().await {
            for (event, job) in news(&mut told, &seen, began.elapsed()) {
                if let Some(traces) = traces.as_ref().filter(|_| event == Event::Ended) {
                    traces.tell(job);
                }
                // If the program cannot keep up, further notifications are dropped.
                let _ = queue.try_send((event, job.clone()));
            }
        }
        sleep(LOOK_EVERY).await;
    }
}

/// Returns the events since the previous poll. On the first poll, jobs older than `since` yield no events.
fn news<'s>(
    told: &mut Option<BTreeMap<JobId, Told>>,
    seen: &'s Seen,
    since: Duration,
) -> Vec<(Event, &'s JobStatus)> {
    let mut events = Vec::new();
    // Questions are skipped, because their answers go directly to the client.
    let now = seen.jobs.iter().filter(|job| job.name != "ask").map(|job| {
        let now = Told { is_over: job.progress.state.is_over(), is_disputed: job.progress.disputes > 0 };
        let before = match &*told {
            Some(told) => told.get(&job.job).copied().unwrap_or_default(),
            None if u128::from(job.age_ms) > since.as_millis() => now,
            None => Told::default(),
        };
        if now.is_disputed && !before.is_disputed {
            events.push((Event::Disputed, job));
        }
        if now.is_over && !before.is_over {
            events.push((Event::Ended, job));
        }
        (job.job, now)
    });
    let now = now.collect();
    *told = Some(now);
    events
}

async fn run(program: &PathBuf, event: Event, job: &JobStatus) {
    let event = match event {
        Event::Disputed => "disputed",
        Event::Ended => "ended",
    };
    let state = serde_json::to_value(job.progress.state).unwrap_or_default();
    let mut command = Command::new(program);
    command.env("QUORATE_EVENT", event).env("QUORATE_JOB", job.job.to_string());
    command.env("QUORATE_JOB_NAME", &job.name).env("QUORATE_JOB_STATE", state.as_str().unwrap_or_default());
    command.env("QUORATE_JOB_DISPUTES", job.progress.disputes.to_string());
    command.stdin(Stdio::null()).kill_on_drop(true);
    let failed = match tokio::time::timeout(PROGRAM_TIMEOUT, command.status()).await {
        Ok(Ok(status)) if status.success() => return,
        Ok(Ok(status)) => status.to_string(),
        Ok(Err(error)) => error.to_string(),
        Err(_) => format!("it took longer than {} s", PROGRAM_TIMEOUT.as_secs()),
    };
    eprintln!("{} failed on the notification that job {} {event}: {failed}", program.display(), job.job);
}
