//! Holds what a worker asks of its system only while it computes: that the machine stays awake, and that the worker's
//! session yields to others.

use std::{
    sync::mpsc::{RecvTimeoutError, SyncSender, sync_channel},
    thread::{self, JoinHandle},
    time::Duration,
};

use system::{priority, session::LowSession};

use super::{SMALL_STACK_BYTES, awake::StayAwake};

const SESSION_REVIEW_INTERVAL: Duration = Duration::from_secs(1);

/// Follows whether a worker computes. A short gap between two tasks changes nothing.
#[derive(Debug, Default)]
pub(crate) struct AtWork {
    requests: Option<WorkRequests>,
    /// Whether a task has begun since the last review.
    has_begun_task: bool,
}

#[derive(Debug)]
struct WorkRequests {
    _awake: StayAwake,
    _session: Option<SessionWatch>,
}

impl AtWork {
    pub(crate) fn note_task(&mut self) {
        self.has_begun_task = true;
        self.make_requests();
    }

    fn make_requests(&mut self) {
        self.requests.get_or_insert_with(|| WorkRequests {
            _awake: StayAwake::begin(),
            _session: priority::computes_at_low_priority().then(SessionWatch::start).flatten(),
        });
    }

    /// Holds the requests if the worker is at work, or has begun a task since the last review. Otherwise withdraws them.
    pub(crate) fn review(&mut self, is_at_work: bool) {
        if std::mem::take(&mut self.has_begun_task) || is_at_work {
            self.make_requests();
        } else {
            self.requests = None;
        }
    }
}

/// Keeps a [`LowSession`] up to date on a thread, because that reads a list of all processes.
#[derive(Debug)]
struct SessionWatch {
    stop: SyncSender<()>,
    thread: Option<JoinHandle<()>>,
}

impl SessionWatch {
    fn start() -> Option<Self> {
        let (stop, stopped) = sync_channel(1);
        let watch = move || {
            let mut session = LowSession::default();
            session.review();
            while stopped.recv_timeout(SESSION_REVIEW_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                session.review();
            }
        };
        let thread = thread::Builder::new()
            .name("session".to_owned())
            .stack_size(SMALL_STACK_BYTES)
            .spawn(watch)
            .ok()?;
        Some(Self { stop, thread: Some(thread) })
    }
}

impl Drop for SessionWatch {
    /// Waits until the session has its priority back, because the process may be about to end.
    fn drop(&mut self) {
        // Both fail only if the thread has panicked.
        let _ = self.stop.send(());
        let _ = self.thread.take().map(JoinHandle::join);
    }
}
