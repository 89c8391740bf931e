//! Runs the screenings that a coordinator leases to this worker, beside its other tasks.
//!
//! One screening runs at a time. A screening whose time is over goes first, because it only completes its tests. An idle
//! one goes last, and also rests while the worker has any other lease.
//!
//! Orders are kept by job, which has one task for each worker. So they outlast a change of the replica's number, and
//! may arrive before the task.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicUsize, Ordering},
    },
    time::{Duration, Instant},
};

use arithmetic::control::Control;
use job::{
    UnreadableWorkload,
    drill::{DrillBehaviour, MachineFault, PlantedFault, PlantedSite, PlantedTrigger},
    pieces::PieceSource,
    screening::{MachineReport, ScreeningTask},
};
use screening::{
    machine::cores,
    run::{CardUnderTest, ScreeningRequest, ScreeningSignals, TestSelection},
};
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;
use tracing::info;
use user_files::local_pieces::LocalPieces;
use wire::{
    identity::NodeId,
    ids::JobId,
    limits::SCREENING_MS_MAX,
    message::ScreeningOrder,
    unit::{Unit, UnitIdentity},
};

use super::workload::{self, WorkloadTools};
use crate::{config::WorkerConfig, machine::gpus::Gpus, programs::Sandboxes};

/// How often a screening looks at its orders, and at the worker's other work.
const STEERING_INTERVAL: Duration = Duration::from_millis(50);
/// The orders of this many jobs are kept, beside those of the screenings in progress.
const ORDERS_MAX: usize = 64;
/// The first report ends an idle screening for all workers. One with nothing to test withholds its own for this long.
const UNTESTED_REPORT_DELAY: Duration = Duration::from_mins(10);
/// The progress of a screening whose time is over.
const FINISHING_PERMILLE: u16 = 999;

/// Why a leased screening has no report.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NotScreened {
    #[error("the screening was cancelled")]
    Cancelled,
    #[error("this screening is for the worker {0}")]
    OtherWorker(NodeId),
    #[error(transparent)]
    Workload(#[from] UnreadableWorkload),
    #[error("the screening cannot start its thread: {0}")]
    NoThread(std::io::Error),
    #[error("the screening panicked; please report this")]
    Panicked,
}

/// A screening whose task and pieces have arrived.
pub(crate) struct ScreeningLease {
    pub(crate) job: JobId,
    pub(crate) task: ScreeningTask,
    /// Only a workload has pieces.
    pub(crate) pieces: Option<Arc<dyn PieceSource>>,
    pub(crate) control: Control,
    /// The worker's units in quarantine.
    pub(crate) known_faulty: BTreeSet<Unit>,
}

/// The screenings of one worker.
#[derive(Debug)]
pub(crate) struct LeasedScreenings {
    worker: NodeId,
    gpus: Arc<dyn Gpus>,
    sandboxes: Option<Arc<Sandboxes>>,
    behaviour: DrillBehaviour,
    drain: CancellationToken,
    /// The number of the worker's leases in progress, screenings included.
    leases: AtomicUsize,
    state: Mutex<ScreeningQueue>,
}

#[derive(Debug, Default)]
struct ScreeningQueue {
    /// The oldest first.
    orders: VecDeque<JobOrders>,
    /// The screenings in progress, by the order of their arrival.
    queued: BTreeMap<u64, QueuedScreening>,
    arrivals: u64,
}

/// What the coordinator has said about one screening.
#[derive(Debug, Clone, Copy)]
struct JobOrders {
    job: JobId,
    /// `None` before the first `Yield` or `Resume`.
    must_yield: Option<bool>,
    must_finish: bool,
}

#[derive(Debug)]
struct QueuedScreening {
    job: JobId,
    /// `None` while it rests.
    urgency: Option<ScreeningUrgency>,
}

/// The most urgent first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum ScreeningUrgency {
    Finishing,
    Ordinary,
    Idle,
}

/// What a screening does next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ScreeningStep {
    Rest,
    Run,
    /// It completes the tests that have not run yet.
    Finish,
    /// Its time is over and it must rest, so it reports what it has.
    Report,
}

/// A screening's place in the queue. Dropping it stops the screening.
struct ScreeningTurn<'s> {
    screenings: &'s LeasedScreenings,
    number: u64,
    job: JobId,
    is_idle: bool,
    control: Control,
    began: Instant,
    duration: Duration,
    signals: Arc<ScreeningSignals>,
}

impl LeasedScreenings {
    pub(crate) fn new(config: &WorkerConfig, worker: NodeId) -> Self {
        Self {
            worker,
            gpus: Arc::clone(&config.gpus),
            sandboxes: config.sandboxes.clone(),
            behaviour: config.behaviour(),
            drain: config.drain.clone(),
            leases: AtomicUsize::new(0),
            state: Mutex::default(),
        }
    }

    fn lock(&self) -> MutexGuard<'_, ScreeningQueue> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn set_leases_in_progress(&self, leases: usize) {
        self.leases.store(leases, Ordering::Relaxed);
    }

    pub(crate) fn obey(&self, job: JobId, order: ScreeningOrder) {
        let ScreeningQueue { orders, queued, .. } = &mut *self.lock();
        let earlier = orders.iter().position(|known| known.job == job).and_then(|at| orders.remove(at));
        let mut latest = earlier.unwrap_or(JobOrders { job, must_yield: None, must_finish: false });
        match order {
            ScreeningOrder::Yield => latest.must_yield = Some(true),
            ScreeningOrder::Resume => latest.must_yield = Some(false),
            ScreeningOrder::Finish => latest.must_finish = true,
        }
        let is_unused = |known: &JobOrders| queued.values().all(|screening| screening.job != known.job);
        if orders.len() >= ORDERS_MAX + queued.len()
            && let Some(oldest) = orders.iter().position(is_unused)
        {
            orders.remove(oldest);
        }
        orders.push_back(latest);
    }

    /// Runs a screening when it is its turn, and steers it until it has a report.
    pub(crate) async fn run(&self, lease: ScreeningLease) -> Result<MachineReport, NotScreened> {
        if lease.task.worker != self.worker {
            return Err(NotScreened::OtherWorker(lease.task.worker));
        }
        let turn = self.enqueue(&lease);
        // A screening that begins by resting would hold the cards' memory for nothing.
        while turn.steer()? == ScreeningStep::Rest {
            tokio::time::sleep(STEERING_INTERVAL).await;
        }
        info!(job = %lease.job, idle = turn.is_idle, "screening the cores and cards");
        let request = self.request(&lease, turn.duration.saturating_sub(turn.began.elapsed()));
        let signals = Arc::clone(&turn.signals);
        let tools = WorkloadTools {
            pieces: lease.pieces.unwrap_or_else(|| Arc::new(LocalPieces::default())),
            gpus: Arc::clone(&self.gpus),
            sandboxes: self.sandboxes.clone(),
            behaviour: self.behaviour,
        };
        let known_faulty = lease.known_faulty;
        let (done, mut report) = oneshot::channel();
        let thread = std::thread::Builder::new().name("screening".to_owned());
        // The receiver is gone if the screening was cancelled.
        thread
            .spawn(move || drop(done.send(screen(&lease.task, &tools, request, &signals))))
            .map_err(NotScreened::NoThread)?;
        let report = loop {
            match tokio::time::timeout(STEERING_INTERVAL, &mut report).await {
                Ok(ended) => break ended.unwrap_or(Err(NotScreened::Panicked))?,
                Err(_) => turn.steer()?,
            };
        };
        if turn.is_idle && has_nothing_to_test(&report, &known_faulty) {
            while turn.began.elapsed() < UNTESTED_REPORT_DELAY
                && matches!(turn.steer()?, ScreeningStep::Run | ScreeningStep::Rest)
            {
                tokio::time::sleep(STEERING_INTERVAL).await;
            }
        }
        Ok(report)
    }

    fn enqueue(&self, lease: &ScreeningLease) -> ScreeningTurn<'_> {
        let mut state = self.lock();
        state.arrivals += 1;
        let number = state.arrivals;
        state.queued.insert(number, QueuedScreening { job: lease.job, urgency: None });
        ScreeningTurn {
            screenings: self,
            number,
            job: lease.job,
            is_idle: lease.task.period.is_idle,
            control: lease.control.clone(),
            began: Instant::now(),
            duration: bounded(lease.task.period.duration_ms),
            signals: Arc::default(),
        }
    }

    fn request(&self, lease: &ScreeningLease, duration: Duration) -> ScreeningRequest {
        let cores = cores::allowed_cores();
        let under_test = |identity: UnitIdentity| {
            let gpus = Arc::clone(&self.gpus);
            let card = identity.unit;
            CardUnderTest { identity, open: Box::new(move || gpus.open_for_screening(card)) }
        };
        ScreeningRequest {
            seed: lease.task.seed,
            duration,
            // The last third of the coordinator's wait is left for the report to reach it.
            grace: bounded(lease.task.period.wait_ms) * 2 / 3,
            cards: self.gpus.cards().into_iter().map(under_test).collect(),
            untested: Vec::new(),
            selection: TestSelection::default(),
            is_idle: lease.task.period.is_idle,
            known_faulty: lease.known_faulty.clone(),
            planted: self.behaviour.fault.and_then(|drill| planted_in_cores(drill, &cores)),
            cores,
        }
    }
}

/// Returns whether each unit is known to be faulty already, or is in trouble and has no wrong round.
fn has_nothing_to_test(report: &MachineReport, known_faulty: &BTreeSet<Unit>) -> bool {
    report.units.iter().all(|unit| {
        known_faulty.contains(&unit.identity.unit) || unit.trouble.is_some() && unit.wrong_rounds.is_empty()
    })
}

fn bounded(time_ms: u64) -> Duration {
    Duration::from_millis(time_ms.min(SCREENING_MS_MAX))
}

/// Returns the fault that a drill plants in one of `cores`. Broken memory shows in the copies of the first.
fn planted_in_cores(drill: MachineFault, cores: &[u16]) -> Option<PlantedFault> {
    match drill {
        MachineFault::Planted(fault) => Some(fault),
        MachineFault::Memory => Some(PlantedFault {
            unit: Unit::Core(cores.first().copied().unwrap_or(0)),
            site: PlantedSite::Memory,
            lane: 0,
            bit: 0,
            trigger: PlantedTrigger::Always,
            one_task_in: None,
        }),
        MachineFault::GpuBitFlip | MachineFault::GpuLost | MachineFault::Slip => None,
    }
}

/// Screens with the built-in tests or with the task's workload. Blocks until there is a report.
fn screen(
    task: &ScreeningTask,
    tools: &WorkloadTools,
    request: ScreeningRequest,
    signals: &ScreeningSignals,
) -> Result<MachineReport, NotScreened> {
    match &task.workload {
        None => Ok(screening::run::run(request, signals)),
        Some(job) => Ok(workload::run(job, tools, &request, signals)?),
    }
}

impl ScreeningTurn<'_> {
    /// Reports the progress, and passes the next step to the screening's threads.
    fn steer(&self) -> Result<ScreeningStep, NotScreened> {
        self.control.check().map_err(|_| NotScreened::Cancelled)?;
        let permille = self.began.elapsed().as_millis() * 1000 / self.duration.as_millis().max(1);
        self.control.set_permille(u16::try_from(permille).unwrap_or(u16::MAX).min(FINISHING_PERMILLE));
        let step = self.next_step();
        self.signals.set_yielding(matches!(step, ScreeningStep::Rest | ScreeningStep::Report));
        if matches!(step, ScreeningStep::Finish | ScreeningStep::Report) {
            self.signals.finish();
        }
        Ok(step)
    }

    fn next_step(&self) -> ScreeningStep {
        let mut state = self.screenings.lock();
        let orders = state.orders.iter().find(|orders| orders.job == self.job);
        let is_over = orders.is_some_and(|orders| orders.must_finish)
            || self.screenings.drain.is_cancelled()
            || self.began.elapsed() >= self.duration;
        let has_other_lease = self.screenings.leases.load(Ordering::Relaxed) > state.queued.len();
        let must_rest = orders.and_then(|orders| orders.must_yield).unwrap_or(self.is_idle)
            || self.is_idle && has_other_lease;
        let urgency = match () {
            () if must_rest => None,
            () if is_over => Some(ScreeningUrgency::Finishing),
            () if self.is_idle => Some(ScreeningUrgency::Idle),
            () => Some(ScreeningUrgency::Ordinary),
        };
        state.queued.insert(self.number, QueuedScreening { job: self.job, urgency });
        let ready = state.queued.iter().filter_map(|(number, queued)| Some((queued.urgency?, *number)));
        let is_first = ready.min().is_some_and(|(_, number)| number == self.number);
        match (is_first, is_over) {
            (true, false) => ScreeningStep::Run,
            (true, true) => ScreeningStep::Finish,
            (false, true) if must_rest => ScreeningStep::Report,
            (false, _) => ScreeningStep::Rest,
        }
    }
}

impl Drop for ScreeningTurn<'_> {
    fn drop(&mut self) {
        self.signals.cancel();
        self.screenings.lock().queued.remove(&self.number);
    }
}
