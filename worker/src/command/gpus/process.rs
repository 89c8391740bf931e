//! Starts the process of a card, sends it requests, and ends it when it fails, falls silent, or is dropped.

use std::{
    collections::VecDeque,
    io::{self, BufReader},
    process::{Child, Command, ExitStatus},
    sync::{Arc, Condvar, LazyLock, Mutex, MutexGuard, PoisonError},
    thread,
    time::{Duration, Instant},
};

use cli::console::{StandardStream, for_child};
use cli::worker_args::GpuDrivingArgs;
use evaluator::scan::ScanProgress;
use gpu::GpuError;
use system::child::{ChildLink, own_command, spawn_linked, was_killed};
use worker::card_processes::EnlistedProcess;

use super::{
    drivers::DriverSet,
    failure::{CardFailure, CardWork, FailureCause, UnfinishedWork},
    protocol::{
        CardMessage, CardNotice, CardReply, CardRequest, MAIN_CHANNEL, PULSE_INTERVAL, read_message,
        write_message,
    },
};

/// A waiting caller is asked after this time whether it still wants the reply. The interval doubles up to that of the pulse.
const FIRST_POLL_INTERVAL: Duration = Duration::from_millis(250);
/// A process that is stuck in the kernel's driver outlives its signal. Its callers wait only this long for its status.
const STATUS_POLLS: u32 = 200;
const STATUS_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Each process holds a clone until it is reaped.
static UNREAPED: LazyLock<Arc<()>> = LazyLock::new(Arc::default);

/// Waits for the processes that were dropped, so that their time counts as that of this command.
pub(crate) fn wait_for_dropped() {
    for _ in (0..STATUS_POLLS).take_while(|_| Arc::strong_count(&UNREAPED) > 1) {
        thread::sleep(STATUS_POLL_INTERVAL);
    }
}

/// Is told of a failure before any caller is.
pub(super) type FailureHandler = Box<dyn FnOnce(&CardProcess, &CardFailure, &[UnfinishedWork]) + Send>;

#[derive(Debug)]
pub(crate) struct CardProcess {
    device: String,
    link: ChildLink,
    writing: Mutex<()>,
    state: Mutex<ProcessState>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct ProcessState {
    channels: Vec<ChannelState>,
    /// Why the worker ends the process.
    rejection: Option<CardFailure>,
    failure: Option<CardFailure>,
    /// When a channel was last given back.
    used_at: Option<Instant>,
    is_released: bool,
    is_reaped: bool,
}

#[derive(Debug, Default)]
struct ChannelState {
    is_taken: bool,
    work: Option<CardWork>,
    unanswered: usize,
    is_compiling: bool,
    progress: ChannelProgress,
    replies: VecDeque<CardMessage<CardReply>>,
}

/// What is known about a request that is not answered yet.
#[derive(Debug, Default)]
pub(super) struct ChannelProgress {
    pub(super) permille: u16,
    pub(super) resumable: Option<ScanProgress>,
}

impl CardProcess {
    /// `device` names the card in messages.
    pub(super) fn start(
        device: &str,
        settings: GpuDrivingArgs,
        on_failure: FailureHandler,
    ) -> Result<Arc<Self>, CardFailure> {
        Self::start_with(&DriverSet::sound(), device, settings, on_failure)
    }

    pub(super) fn start_with(
        drivers: &DriverSet,
        device: &str,
        settings: GpuDrivingArgs,
        on_failure: FailureHandler,
    ) -> Result<Arc<Self>, CardFailure> {
        Self::spawn(drivers, device, settings, on_failure).map_err(|error| CardFailure {
            cause: FailureCause::Unavailable,
            message: format!("the process for {device} does not start: {error}"),
        })
    }

    fn spawn(
        drivers: &DriverSet,
        device: &str,
        settings: GpuDrivingArgs,
        on_failure: FailureHandler,
    ) -> io::Result<Arc<Self>> {
        let silence_max = settings.gpu_timeout + 2 * PULSE_INTERVAL;
        let (mut child, link) = spawn_linked(command(drivers, settings)?, silence_max)?;
        system::priority::mark_computing_child(&child);
        let enlisted = EnlistedProcess::new(child.id());
        let process = Arc::new(Self {
            device: device.to_owned(),
            link: link.clone(),
            writing: Mutex::default(),
            state: Mutex::default(),
            changed: Condvar::new(),
        });
        let watched = Arc::downgrade(&process);
        let unreaped = Arc::clone(&UNREAPED);
        thread::Builder::new().name("card".to_owned()).spawn(move || {
            let mut notices = BufReader::new(&link);
            let told = loop {
                let notice = read_message(&mut notices);
                let Some(process) = watched.upgrade() else { break None };
                if let Err(failure) = process.receive(notice, silence_max) {
                    break failure;
                }
            };
            drop(enlisted);
            let status = kill(&mut child);
            if let Some(process) = watched.upgrade() {
                process.state().is_reaped = status.is_some();
                process.end(told.unwrap_or_else(|| process.death(status)), on_failure);
            }
            // An error says that the process is gone too.
            let _ = child.wait();
            drop(unreaped);
            if let Some(process) = watched.upgrade() {
                process.state().is_reaped = true;
            }
        })?;
        Ok(process)
    }

    fn state(&self) -> MutexGuard<'_, ProcessState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn device(&self) -> &str {
        &self.device
    }

    pub(super) fn is_reaped(&self) -> bool {
        self.state().is_reaped
    }

    /// Returns for how long no channel has been taken.
    pub(super) fn idle_time(&self) -> Duration {
        let state = self.state();
        let is_idle = state.channels.iter().all(|channel| !channel.is_taken);
        state.used_at.filter(|_| is_idle).map_or(Duration::ZERO, |used_at| used_at.elapsed())
    }

    /// Fails if the process must end: with `None` if it has died without a word.
    fn receive(
        &self,
        notice: io::Result<CardMessage<CardNotice>>,
        silence_max: Duration,
    ) -> Result<(), Option<CardFailure>> {
        let CardMessage { channel, body, attached } = notice.map_err(|error| match error.kind() {
            io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut => Some(
                GpuError::Stalled { device: self.device.clone(), waited_s: silence_max.as_secs() }.into(),
            ),
            io::ErrorKind::InvalidData => Some(self.nonsense()),
            _ => None,
        })?;
        let mut state = self.state();
        let asking = state.channels.get_mut(channel).filter(|channel| channel.unanswered > 0);
        match (body, asking) {
            (CardNotice::Pulse(progress), _) => {
                for (channel, permille) in progress {
                    state.channels.get_mut(channel).ok_or_else(|| self.nonsense())?.progress.permille =
                        permille;
                }
            }
            (CardNotice::Failed(failure), _) => return Err(Some(failure)),
            (_, None) => return Err(Some(self.nonsense())),
            (CardNotice::Compiling(is_compiling), Some(asking)) => asking.is_compiling = is_compiling,
            (CardNotice::Resumable(progress), Some(asking)) => asking.progress.resumable = Some(progress),
            (CardNotice::Reply(body), Some(asking)) => {
                asking.unanswered -= 1;
                asking.progress = ChannelProgress::default();
                asking.replies.extend(asking.is_taken.then_some(CardMessage { channel, body, attached }));
                drop(state);
                self.changed.notify_all();
            }
        }
        Ok(())
    }

    fn end(&self, failure: CardFailure, on_failure: FailureHandler) {
        self.hang_up();
        let mut state = self.state();
        let failure = state.rejection.take().unwrap_or(failure);
        let busy = state.channels.iter().filter(|channel| channel.unanswered > 0);
        let unfinished: Vec<_> = busy
            .filter_map(|channel| {
                Some(UnfinishedWork { work: channel.work.clone()?, was_compiling: channel.is_compiling })
            })
            .collect();
        drop(state);
        on_failure(self, &failure, &unfinished);
        self.state().failure = Some(failure);
        self.changed.notify_all();
    }

    /// Wakes the thread that reads the notices, which then kills the process.
    fn hang_up(&self) {
        self.link.hang_up();
    }

    /// Ends the process for a fault that the worker has found. Returns once that is known to all.
    pub(super) fn reject(&self, failure: CardFailure) {
        let mut state = self.state();
        state.rejection = Some(failure);
        self.hang_up();
        drop(self.changed.wait_while(state, |state| state.failure.is_none()));
    }

    /// Ends the process without blaming it. Its callers get [`FailureCause::Released`].
    pub(super) fn release(&self) {
        self.state().is_released = true;
        self.hang_up();
    }

    fn death(&self, status: Option<ExitStatus>) -> CardFailure {
        let device = &self.device;
        if self.state().is_released {
            return CardFailure::released(device);
        }
        let how = status.map_or_else(|| "it is stuck in the kernel".to_owned(), |status| status.to_string());
        if status.is_some_and(was_killed) {
            let message =
                format!("the process of {device} was ended from outside ({how}), perhaps for lack of memory");
            return CardFailure { cause: FailureCause::Killed, message };
        }
        let message = format!(
            "the driver of {device} crashed ({how}); update it, or report this with the output of `worker gpus`"
        );
        CardFailure { cause: FailureCause::Broken, message }
    }

    fn nonsense(&self) -> CardFailure {
        let message =
            format!("the process of {} sent an impossible message; please report this", self.device);
        CardFailure { cause: FailureCause::Broken, message }
    }

    /// The caller must not hold this channel twice.
    pub(super) fn main_channel(self: &Arc<Self>, work: Option<CardWork>) -> CardChannel {
        self.take_channel(&mut self.state(), MAIN_CHANNEL, work)
    }

    /// Takes the lowest free channel, so that one thread serves a series of tasks.
    pub(super) fn channel(self: &Arc<Self>, work: CardWork) -> CardChannel {
        let mut state = self.state();
        let others = state.channels.iter().skip(MAIN_CHANNEL + 1);
        let busy = others.take_while(|channel| channel.is_taken || channel.unanswered > 0).count();
        self.take_channel(&mut state, MAIN_CHANNEL + 1 + busy, Some(work))
    }

    fn take_channel(
        self: &Arc<Self>,
        state: &mut ProcessState,
        number: usize,
        work: Option<CardWork>,
    ) -> CardChannel {
        state.channels.resize_with(state.channels.len().max(number + 1), ChannelState::default);
        state.channels[number] = ChannelState { is_taken: true, work, ..ChannelState::default() };
        CardChannel { process: Arc::clone(self), number }
    }
}

impl Drop for CardProcess {
    fn drop(&mut self) {
        self.hang_up();
    }
}

fn command(drivers: &DriverSet, settings: GpuDrivingArgs) -> io::Result<Command> {
    let mut command = own_command()?;
    command.args(["--card-process", "--config", ""]).args(cli::log_flags()).args(settings.flags());
    drivers.apply_to(&mut command);
    // What a driver prints must not get into the command's output.
    command.stdout(for_child(StandardStream::Error)).stderr(for_child(StandardStream::Error));
    Ok(command)
}

/// A process that is dying already keeps its own status.
fn kill(child: &mut Child) -> Option<ExitStatus> {
    // It may have ended.
    let _ = child.kill();
    (0..STATUS_POLLS).find_map(|_| {
        thread::sleep(STATUS_POLL_INTERVAL);
        child.try_wait().ok().flatten()
    })
}

/// One thread of a card's process. Dropping it cancels its requests.
#[derive(Debug)]
pub(crate) struct CardChannel {
    pub(super) process: Arc<CardProcess>,
    number: usize,
}

impl CardChannel {
    /// A failure shows when the reply is awaited.
    pub(super) fn send(&self, request: &CardRequest, attached: &[&[u32]]) {
        self.process.state().channels[self.number].unanswered += 1;
        self.write(request, attached);
    }

    fn write(&self, request: &CardRequest, attached: &[&[u32]]) {
        let _writing = self.process.writing.lock().unwrap_or_else(PoisonError::into_inner);
        // A failure ends the link, which the thread that reads the notices finds out.
        let _ = write_message(&self.process.link, self.number, request, attached);
    }

    /// Returns the next reply, or `None` as soon as `goes_on` says no. The requests are then cancelled.
    pub(super) fn wait(
        &self,
        mut goes_on: impl FnMut(ChannelProgress) -> bool,
    ) -> Result<Option<CardMessage<CardReply>>, CardFailure> {
        let is_open = |state: &mut ProcessState| {
            state.failure.is_none() && state.channels[self.number].replies.is_empty()
        };
        let mut interval = FIRST_POLL_INTERVAL;
        loop {
            let waited = self.process.changed.wait_timeout_while(self.process.state(), interval, is_open);
            let (mut state, _) = waited.unwrap_or_else(PoisonError::into_inner);
            if let Some(failure) = &state.failure {
                return Err(failure.clone());
            }
            let channel = &mut state.channels[self.number];
            if let Some(reply) = channel.replies.pop_front() {
                return Ok(Some(reply));
            }
            let progress =
                ChannelProgress { resumable: channel.progress.resumable.take(), ..channel.progress };
            drop(state);
            if !goes_on(progress) {
                self.write(&CardRequest::Cancel, &[]);
                return Ok(None);
            }
            interval = PULSE_INTERVAL.min(2 * interval);
        }
    }

    /// Sends a request and waits for its reply. The deadlines of the process bound that wait.
    pub(crate) fn ask(&self, request: &CardRequest) -> Result<CardReply, CardFailure> {
        self.send(request, &[]);
        Ok(self.wait(|_| true)?.map_or(CardReply::Declined, |reply| reply.body))
    }

    /// Ends the process after a reply that does not fit its request.
    pub(crate) fn unexpected(&self) -> CardFailure {
        self.process.reject(self.process.nonsense());
        self.process.nonsense()
    }
}

impl Drop for CardChannel {
    fn drop(&mut self) {
        let is_busy = self.process.state().channels[self.number].unanswered > 0;
        if is_busy {
            self.write(&CardRequest::Cancel, &[]);
        }
        let mut state = self.process.state();
        state.used_at = Some(Instant::now());
        let channel = &mut state.channels[self.number];
        channel.is_taken = false;
        channel.replies.clear();
    }
}
