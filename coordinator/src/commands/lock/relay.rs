//! Decides which processes of a locked command get a signal.
//!
//! A program that stops its own children in order must be left to do so, and a second signal often cuts a clean stop
//! short. So a request to stop goes to the first process, and to any other only once its parent has ended. The signals
//! of a terminal go to all processes at once, as programs expect.

use std::{
    collections::HashSet,
    io::{self, Write as _},
};

use rustix::process::{Pid, Signal, WaitStatus};

use super::{
    clock,
    descendants::{self, LiveProcess},
    signals::{self, ReceivedSignal},
};

/// How long the other processes may outlive the first before the user is told of them.
const QUIET_MS: u64 = 2000;
/// `timeout` sends its signal twice within this time, which is one request.
const REPETITION_MS_MIN: u64 = 500;

pub(super) struct SignalRelay {
    /// The command's first process, until it has ended.
    first: Option<Pid>,
    /// The last request to stop.
    request: Option<Signal>,
    first_sigterm_ms: Option<u64>,
    /// The processes that have got such a request.
    asked: HashSet<Pid>,
    notice_due_ms: Option<u64>,
}

impl SignalRelay {
    pub(super) fn new(first: Pid) -> Self {
        Self {
            first: Some(first),
            request: None,
            first_sigterm_ms: None,
            asked: HashSet::new(),
            notice_due_ms: None,
        }
    }

    pub(super) fn is_stopping(&self) -> bool {
        self.request.is_some()
    }

    pub(super) fn pass_on(&mut self, received: ReceivedSignal) {
        let Some(signal) = Signal::from_named_raw(received.number) else { return };
        let now_ms = clock::now_ms();
        let has_key = signals::has_key(received.number);
        let insists = signal == Signal::TERM
            && now_ms >= *self.first_sigterm_ms.get_or_insert(now_ms) + REPETITION_MS_MIN;
        let mut recipients = descendants::all();
        if !has_key && !insists {
            recipients.retain(|process| self.first.map_or(process.is_child(), |first| process.id == first));
        }
        if !received.is_from_terminal {
            for process in &recipients {
                process.signal(signal);
            }
        }
        if signal != Signal::USR1 && signal != Signal::USR2 {
            self.request = Some(signal);
            let reached = recipients.into_iter().filter(|process| !(has_key && is_background_job(*process)));
            self.asked.extend(reached.map(|process| process.id));
        }
    }

    /// Notes the end of the first process. Somebody may have signalled it directly.
    pub(super) fn note_exit(&mut self, status: WaitStatus) {
        self.first = None;
        self.notice_due_ms = Some(clock::now_ms() + QUIET_MS);
        if status.terminating_signal().is_some_and(signals::is_passed_on) {
            self.request.get_or_insert(Signal::TERM);
        }
    }

    /// Passes the request on to each process whose parent has ended. One without a handler for it gets SIGTERM.
    pub(super) fn ask_orphans(&mut self) {
        let mut orphans = descendants::all();
        orphans.retain(|process| process.is_child());
        for orphan in &orphans {
            if self.asked.insert(orphan.id) {
                let handled = self.request.filter(|request| orphan.handles(request.as_raw()));
                orphan.signal(handled.unwrap_or(Signal::TERM));
                orphan.signal(Signal::CONT);
            }
        }
        if let Some(orphan) = orphans.first()
            && self.notice_due_ms.take_if(|due_ms| *due_ms <= clock::now_ms()).is_some()
        {
            let id = orphan.id.as_raw_nonzero();
            // The write may block or fail, and the guard must go on watching the lease.
            std::thread::spawn(move || {
                writeln!(io::stderr(), "the lock is held until process {id} of the command has stopped")
            });
        }
    }
}

/// A script starts its background jobs deaf to the signals of the terminal.
fn is_background_job(process: LiveProcess) -> bool {
    process.ignores(Signal::INT.as_raw()) && process.ignores(Signal::QUIT.as_raw())
}
