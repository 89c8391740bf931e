//! Watches the state directory of a running worker: pauses and resumes the worker, and answers the commands' questions.
//!
//! It has its own thread, so a slow disk does not block the service. It writes only when it is asked.

use std::{
    io,
    num::NonZeroUsize,
    path::PathBuf,
    sync::{
        Arc, Mutex, PoisonError,
        mpsc::{self, RecvTimeoutError, SyncSender},
    },
    thread,
    time::Duration,
};

use system::files;
use tokio::sync::watch;
use tracing::{debug, info};
use worker::{
    activity::ActivityMonitor,
    machine::{SMALL_STACK_BYTES, gpus::Gpus as _},
    placement::Placer,
};

use super::{
    battery::BatteryWatch,
    contribution::ContributionCounter,
    presence::{Presence, StatePointer},
    report::{self, CardReport, CardState, WorkerReport},
    signals::{OwnerPause, PauseProgress, Question, Signals},
};
use crate::gpus::pool::GpuPool;

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// If the service takes longer to describe its work, the next poll asks it again.
const SERVICE_TIMEOUT: Duration = Duration::from_secs(2);
/// A worker that is killed loses at most this much of its count.
const STORE_INTERVAL: Duration = Duration::from_secs(10);

/// The worker that an attendant serves.
#[derive(Debug, Clone)]
pub(crate) struct AttendedWorker {
    pub(crate) state_dir: PathBuf,
    pub(crate) name: String,
    pub(crate) threads: NonZeroUsize,
    pub(crate) pauses_on_battery: bool,
    pub(crate) gpus: Arc<GpuPool>,
    pub(crate) placer: Arc<Placer>,
    pub(crate) monitor: Arc<ActivityMonitor>,
}

/// Dropping this stores the worker's contribution, and ends the answers.
#[derive(Debug)]
pub(crate) struct Attendant {
    pub(crate) is_paused: watch::Receiver<bool>,
    post: Arc<Mutex<AttendantPost>>,
}

#[derive(Debug)]
enum AttendantPost {
    /// Another process holds the [`Presence`].
    Awaited,
    Held(Arc<HeldPost>),
    Left,
}

#[derive(Debug)]
struct HeldPost {
    counter: Arc<ContributionCounter>,
    /// Has the contribution stored at once, on another thread.
    store: SyncSender<()>,
    pointer: Mutex<Option<StatePointer>>,
    _presence: Presence,
}

struct AttendantThread {
    worker: AttendedWorker,
    battery: Option<BatteryWatch>,
    is_paused: watch::Sender<bool>,
    post: Arc<Mutex<AttendantPost>>,
    pause: OwnerPause,
    is_on_battery: bool,
}

impl Attendant {
    /// A stored pause is in force when this returns.
    pub(crate) fn start(worker: AttendedWorker) -> io::Result<Self> {
        // The service reports a directory that cannot be created.
        let _ = files::create_private_folder(&worker.state_dir);
        let (sender, is_paused) = watch::channel(false);
        let post = Arc::new(Mutex::new(AttendantPost::Awaited));
        let mut attending = AttendantThread {
            battery: worker.pauses_on_battery.then(BatteryWatch::start),
            worker,
            is_paused: sender,
            post: Arc::clone(&post),
            pause: OwnerPause::Off,
            is_on_battery: false,
        };
        attending.poll();
        thread::Builder::new().name("attendant".to_owned()).stack_size(SMALL_STACK_BYTES).spawn(
            move || {
                while !attending.is_paused.is_closed() {
                    thread::sleep(POLL_INTERVAL);
                    attending.poll();
                }
            },
        )?;
        Ok(Self { is_paused, post })
    }
}

impl Drop for Attendant {
    fn drop(&mut self) {
        let mut post = self.post.lock().unwrap_or_else(PoisonError::into_inner);
        if let AttendantPost::Held(held) = std::mem::replace(&mut *post, AttendantPost::Left) {
            held.counter.store();
            held.pointer.lock().unwrap_or_else(PoisonError::into_inner).take();
        }
    }
}

impl AttendantThread {
    fn poll(&mut self) {
        let signals = Signals::read(&self.worker.state_dir).ok().map(Signals::without_planted);
        // While the directory cannot be read, the last pause stays.
        self.obey(signals.as_ref().map_or(self.pause, Signals::pause).current());
        let Some(signals) = signals else { return };
        let Some(post) = self.held_post(&signals) else { return };
        // The next poll tries again.
        let _ = signals.clear_ended_pause();
        if let Some(question) = signals.question().filter(|question| question.answer.is_none()) {
            self.answer(&signals, question, &post);
        }
    }

    fn obey(&mut self, pause: OwnerPause) {
        let is_on_battery = self.battery.as_ref().is_some_and(BatteryWatch::is_on_battery);
        let is_paused = pause != OwnerPause::Off || is_on_battery;
        self.is_paused.send_if_modified(|known| std::mem::replace(known, is_paused) != is_paused);
        if std::mem::replace(&mut self.pause, pause) != pause {
            match pause {
                OwnerPause::Off => info!("the owner's pause has ended"),
                OwnerPause::UntilMs(_) => {
                    info!("the owner has paused this worker for a while; `worker resume` ends that");
                }
                OwnerPause::Endless => info!("the owner has paused this worker; `worker resume` ends that"),
            }
        }
        if std::mem::replace(&mut self.is_on_battery, is_on_battery) != is_on_battery {
            if is_on_battery {
                info!("this machine runs on battery, so the worker pauses");
            } else {
                info!("the pause on battery has ended");
            }
        }
    }

    fn held_post(&self, signals: &Signals) -> Option<Arc<HeldPost>> {
        let mut post = self.post.lock().unwrap_or_else(PoisonError::into_inner);
        if matches!(*post, AttendantPost::Awaited) {
            *post = AttendantPost::Held(Arc::new(self.take_post(signals)?));
        }
        if let AttendantPost::Held(held) = &*post { Some(Arc::clone(held)) } else { None }
    }

    fn take_post(&self, signals: &Signals) -> Option<HeldPost> {
        let AttendedWorker { state_dir, monitor, placer, .. } = &self.worker;
        let presence = Presence::claim(state_dir)?;
        if let Err(error) = signals.prepare().and(report::reserve(state_dir)) {
            debug!(%error, "cannot prepare the files of `worker pause` and `worker status`");
        }
        let counter = Arc::new(ContributionCounter::open(state_dir, Arc::clone(monitor), Arc::clone(placer)));
        let (store, requests) = mpsc::sync_channel(1);
        let stored = Arc::clone(&counter);
        // Without this thread, the worker stores its contribution only when it stops.
        let _ = thread::Builder::new().name("contribution".to_owned()).stack_size(SMALL_STACK_BYTES).spawn(
            move || {
                while requests.recv_timeout(STORE_INTERVAL) != Err(RecvTimeoutError::Disconnected) {
                    stored.store();
                }
            },
        );
        Some(HeldPost {
            counter,
            store,
            pointer: Mutex::new(StatePointer::leave(state_dir)),
            _presence: presence,
        })
    }

    fn answer(&self, signals: &Signals, question: Question, post: &HeldPost) {
        let is_starting = !self.worker.monitor.has_service();
        let Some(activity) = self.worker.monitor.activity(SERVICE_TIMEOUT) else { return };
        let cards = card_reports(&self.worker.gpus);
        let has_open_card = cards.iter().any(|card| card.state == CardState::Open);
        let progress = if !*self.is_paused.borrow() {
            PauseProgress::Unpaused
        } else if is_starting || activity.is_busy || has_open_card {
            PauseProgress::Stopping
        } else {
            PauseProgress::Stopped
        };
        let report = WorkerReport {
            name: self.worker.name.clone(),
            process: std::process::id(),
            threads: self.worker.threads.get(),
            is_starting,
            is_paused_by_battery: self.is_on_battery,
            has_low_priority: system::priority::computes_at_low_priority(),
            keeps_machine_awake: worker::machine::awake::is_kept_awake(),
            activity,
            cards,
            contribution: post.counter.total(),
        };
        if let Err(error) = report::write(&self.worker.state_dir, question.number, report) {
            debug!(%error, "cannot write the details of the status");
        }
        // If a command has asked again, the next poll answers that question.
        let _ = signals.answer(question, progress);
        // A full channel already holds this request.
        let _ = post.store.try_send(());
    }
}

fn card_reports(gpus: &GpuPool) -> Vec<CardReport> {
    let serving = gpus.in_service();
    let reports = gpus.cards().into_iter().map(|identity| {
        let state = if gpus.is_open(identity.unit) {
            CardState::Open
        } else if serving.iter().all(|card| card.unit != identity.unit) {
            CardState::OutOfService
        } else {
            CardState::Closed
        };
        let model = identity.card.map_or_default(|card| card.model);
        CardReport { card: identity.unit.to_string(), model, state }
    });
    reports.collect()
}
