//! Executes leases: each waits for a slot, runs on one of the worker's thread pools, and yields an outcome to
//! be signed.
//!
//! Light tasks and questions each have a queue with its own threads (`light_queue`), so they run alongside heavy
//! tasks. Heavy tasks, GPU tasks and tasks too large to fit in a lease each get a tokio task, which waits for
//! a slot and for memory ([`crate::machine::memory`]). A heavy task then starts on a free thread (`heavy_queue`).
//! A cancelled computation that does not stop is abandoned with its thread pool (`pools`). A screening takes no slot,
//! and runs on threads of its own. A task that a card may compute first waits for its lane (`cards`),
//! or for its long powers (`powers`).

mod audit;
mod cards;
mod comparison;
mod heavy_queue;
mod idle_cards;
mod light_queue;
mod pools;
mod powers;
mod units;

use std::{
    io,
    num::NonZeroUsize,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use arithmetic::control::{Control, FaultDrill, HardwareFault, Site};
use bytes::Bytes;
use compute::{
    audit::Witness,
    engine::{self, EngineError},
    programs::attach_runner,
};
use job::{
    comparison::Difference,
    drill::{DrillBehaviour, MachineFault},
    outcome::Outcome,
    pieces::PieceSource,
    screening::ScreeningTask,
    task::{AuditMethod, Task, Weight},
};
use light_queue::LightQueue;
use pools::{ComputePool, ComputePools};
use powers::LongPowers;
use tokio::{
    runtime::Handle,
    sync::{Semaphore, mpsc, oneshot},
};
use transport::{Connection, blob, task};
use units::{StayCheck, WorkerUnits};
use wire::{
    audited::Audited,
    ballot::ReplicaId,
    card_note::CardNote,
    digest::Digest,
    domain::Engine,
    formula::Formula,
    identity::{NodeId, SecretKey},
    idle_card::IdleCardCause,
    ids::TaskId,
    limits::{INLINE_OUTCOME_BYTES_MAX, TASK_BYTES_MAX},
    load::CardLoad,
    memory::{NumberTooLong, TooLarge},
    message::{BlobName, EngineIntroduction, Lease},
    unit::Unit,
};

use crate::{
    activity::{ActivityMonitor, TaskNote},
    config::WorkerConfig,
    halt::Halt,
    handover::{Evidence, Handover},
    load::cards::{RoutedTask, WorkRoute},
    machine::{
        gpus::{GpuNeed, Gpus},
        identity::MachineIdentity,
        memory::{self, NoMemory, Reservation},
        scan_memory::ScanMemory,
    },
    pieces::PieceCache,
    placement::Placer,
    programs,
    room::RoomHold,
    screening::leased::{LeasedScreenings, NotScreened, ScreeningLease},
    state::{
        checkpoints::{CheckpointAuthor, CheckpointStore},
        long_outcome::{self, SHARE_BYTES},
        store::{OutcomeClass, OutcomeLabel, OutcomeStore, StoreError},
    },
    turns::{self, Turn, Turns},
};

/// The number of light tasks that count as one heavy task. Coordinators use the same ratio when leasing.
pub const LIGHT_PER_HEAVY: u32 = 64;
/// The maximum encoded size of a task in the light queue. A larger task is usually a heavy batch, which would
/// wake a queue thread only to be forwarded.
const QUEUED_BYTES_MAX: usize = 4096;

/// The minimum number of threads for questions, so that one slow question does not block the next.
const QUESTION_THREADS_MIN: usize = 2;
/// How often the executor checks whether a heavy task was cancelled.
const CANCEL_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// A cancelled task that still runs after this many checks is considered stuck.
const CANCEL_POLLS_MAX: u32 = 3;

/// The result of executing one replica.
#[derive(Debug)]
pub struct Completed {
    pub replica: ReplicaId,
    pub result: Result<Computed, NotComputed>,
}

/// An outcome that has been computed and stored.
#[derive(Debug)]
pub struct Computed {
    /// The canonical bytes, if they are short enough to be sent with the ballot.
    pub short: Option<Vec<u8>>,
    pub digest: Digest,
    /// A second, different digest for the same replica. Only an equivocation drill sets it.
    pub contradiction: Option<Digest>,
    pub formula: Formula,
    /// The engine that actually ran, which may differ from the one in the lease.
    pub engine: EngineIntroduction,
    /// The core or card that computed the whole outcome, if one is known to have.
    pub unit: Option<Unit>,
    pub note: CardNote,
    /// Why no card has computed it, if the worker knows of one.
    pub idle_card: Option<IdleCardCause>,
    pub elapsed: Duration,
    /// Set for an audit. An audit has no outcome, and `digest` encodes its finding.
    pub audited: Option<Audited>,
    /// The tail of the standard error of each failed run, by the run's index in the task.
    pub stderr: Vec<(u32, String)>,
    /// Keeps the outcome's file and the witness from deletion.
    pub holds: Vec<RoomHold>,
}

/// Says what has computed an outcome.
#[derive(Debug)]
struct OutcomeOrigin {
    engine: EngineIntroduction,
    unit: Option<Unit>,
    note: CardNote,
}

impl OutcomeOrigin {
    fn cpu(unit: Option<Unit>) -> Self {
        Self {
            engine: EngineIntroduction { engine: Engine::Cpu, device: engine::cpu_name() },
            unit,
            note: CardNote::default(),
        }
    }
}

/// An outcome with its witness and its origin.
struct TracedOutcome {
    outcome: Outcome,
    witness: Option<Witness>,
    origin: OutcomeOrigin,
}

/// Why a replica has no outcome.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NotComputed {
    Cancelled,
    /// This worker cannot compute the task.
    Failed(String),
    /// The task needs more memory than is available.
    TooLarge(TooLarge),
    NumberTooLong(NumberTooLong),
    /// A self-check detected a hardware fault.
    Hardware(HardwareFault),
    /// The fast pass differs from the reference evaluator. The service gets this only if the worker cannot object.
    Differs(Box<Difference>),
}

impl NotComputed {
    /// A cancellation may break what a computation was using, and that is no failure.
    fn unless_cancelled(self, control: &Control) -> Self {
        if control.check().is_ok() || matches!(self, Self::Hardware(_)) { self } else { Self::Cancelled }
    }
}

/// The parameters of a leased replica, without its task.
#[derive(Debug)]
struct ReplicaWork {
    replica: ReplicaId,
    formula: Formula,
    /// Whether to store a witness for audits.
    witness: bool,
    /// The number of agreeing ballots that a verdict needs.
    quorum: u32,
    /// `None` if no card may compute it.
    gpu_need: Option<GpuNeed>,
    control: Control,
}

/// Decodes a task that came inline in a lease, after checking its bytes against `id`.
fn read_task(id: TaskId, bytes: &[u8]) -> Result<Task, NotComputed> {
    if TaskId::of_bytes(bytes) != id {
        return Err(NotComputed::Failed("the task's bytes do not have the task's id".to_owned()));
    }
    read_fetched_task(bytes)
}

/// Decodes a fetched task. The fetch has already checked the bytes against the task's id.
fn read_fetched_task(bytes: &[u8]) -> Result<Task, NotComputed> {
    Task::from_hashed_bytes(bytes).map_err(|error| NotComputed::Failed(error.to_string()))
}

/// Returns the `Control` for a computation, with the fault that the drill plants in it.
pub(crate) fn control_of(behaviour: &DrillBehaviour) -> Control {
    let drill =
        FaultDrill { site: Site::Merge, result_index: 0, bit: 7, repeats: true, checks_enabled: true };
    let control = if behaviour.fault == Some(MachineFault::Memory) {
        Control::with_drill(drill)
    } else {
        Control::default()
    };
    if behaviour.fault == Some(MachineFault::Slip) {
        control.plant_slip();
    }
    control
}

fn has_checkpoints(task: &Task) -> bool {
    task.execution().is_resumable && task.weight() == Weight::Heavy
}

fn panicked() -> NotComputed {
    NotComputed::Failed("the computation panicked; please report this task".to_owned())
}

#[derive(Debug, Clone)]
pub struct Executor {
    pools: Arc<ComputePools>,
    threads: NonZeroUsize,
    /// Limits the heavy tasks that use the threads at once.
    slots: Arc<Semaphore>,
    slots_total: usize,
    worker: NodeId,
    placer: Arc<Placer>,
    turns: Option<Arc<Turns>>,
    handover: Option<Arc<Handover>>,
    pub(crate) monitor: Arc<ActivityMonitor>,
    pub(crate) units: Arc<WorkerUnits>,
    pub(crate) screenings: Arc<LeasedScreenings>,
    store: Arc<OutcomeStore>,
    pub(crate) checkpoints: Arc<CheckpointStore>,
    gpus: Arc<dyn Gpus>,
    /// Whether the worker was started with a card.
    has_cards: bool,
    /// `None` if this worker runs no user programs.
    programs: Option<Arc<programs::ProgramCache>>,
    pieces: Arc<PieceCache>,
    pub(crate) scans: Arc<ScanMemory>,
    halt: Halt,
    behaviour: DrillBehaviour,
    /// Counts outcomes, for a drill that starts lying after a given number.
    outcomes: Arc<AtomicU64>,
    completed: mpsc::Sender<Vec<Completed>>,
    light: Arc<LightQueue>,
    questions: Arc<LightQueue>,
    runtime: Handle,
}

impl Executor {
    /// Creates an executor with the configured threads and GPUs. It runs at most one heavy task per slot, and
    /// tasks wait on `runtime`.
    ///
    /// # Errors
    /// Fails if the threads cannot be started.
    pub fn new(
        config: &WorkerConfig,
        key: &SecretKey,
        store: Arc<OutcomeStore>,
        completed: mpsc::Sender<Vec<Completed>>,
        runtime: Handle,
    ) -> Result<Self, rayon::ThreadPoolBuildError> {
        let units = Arc::new(WorkerUnits::new(config, key.node_id()));
        let threads = config.heavy_threads();
        let pools = Arc::new(ComputePools::new(threads, Arc::clone(&units.threads))?);
        let slots_total = config.slots() as usize;
        let gpus = Arc::clone(&config.gpus);
        let halt = Halt::default();
        let programs = config.sandboxes.as_ref().map(|sandboxes| {
            Arc::new(programs::ProgramCache::new(Arc::clone(sandboxes), halt.clone(), runtime.clone()))
        });
        let author = CheckpointAuthor::Worker(key.node_id(), MachineIdentity::own());
        let room = Arc::clone(store.room());
        let checkpoints = CheckpointStore::open(Arc::clone(&room), author, config.checkpoint_every);
        let light = LightQueue::new("light", config.threads, 1, &units.threads)?;
        let questions = LightQueue::new("question", config.threads, QUESTION_THREADS_MIN, &units.threads)?;
        let behaviour = config.behaviour();
        let outcomes = Arc::default();
        Ok(Self {
            pools,
            threads,
            slots: Arc::new(Semaphore::new(slots_total)),
            slots_total,
            worker: key.node_id(),
            placer: Arc::clone(&config.placer),
            turns: config.turns.clone(),
            handover: config.handover.clone(),
            monitor: Arc::clone(&config.monitor),
            units,
            screenings: Arc::new(LeasedScreenings::new(config, key.node_id())),
            store,
            checkpoints,
            has_cards: !gpus.cards().is_empty(),
            gpus,
            programs,
            pieces: Arc::new(PieceCache::open(
                room,
                key,
                config.shares_files.then_some(&config.connection),
                halt.clone(),
            )),
            halt,
            scans: Arc::new(ScanMemory::new(threads)),
            behaviour,
            outcomes,
            completed,
            light,
            questions,
            runtime,
        })
    }

    /// Makes running and later tasks fetch their inputs over `connection`, or wait for one.
    pub fn connect(&self, connection: Option<&Connection>) {
        self.pieces.connect(connection);
        if let (Some(programs), Some(connection)) = (&self.programs, connection) {
            programs.connect(connection);
        }
    }

    /// Returns whether a thread works through the light tasks or the questions.
    pub(crate) fn has_light_work(&self) -> bool {
        self.light_runners() > 0
    }

    fn light_runners(&self) -> usize {
        self.light.runners() + self.questions.runners()
    }

    /// Returns whether some task computes. A program's task that waits for its pieces holds a thread, but does not count.
    pub(crate) fn is_computing(&self) -> bool {
        let waiting = self.programs.as_ref().map_or(0, |programs| programs.waiting_threads());
        self.monitor.computations() + self.light_runners() > waiting
    }

    pub(crate) fn card_loads(&self) -> Vec<CardLoad> {
        self.placer.meter.loads(&*self.gpus, &self.units.avoided())
    }

    /// Notes why the cores compute a task, until the result is dropped. A worker without cards has nothing to explain.
    fn bypass_cards(&self, task: &Task, work: &ReplicaWork) -> Option<RoutedTask<'_>> {
        let route = || match work.gpu_need {
            _ if task.weight() != Weight::Heavy => WorkRoute::Short,
            _ if !task.engines().contains(&Engine::Gpu) => WorkRoute::NoKernel,
            None => WorkRoute::LeasedForCores,
            Some(_) => WorkRoute::CoresSooner,
        };
        (self.has_cards || !self.gpus.cards().is_empty()).then(|| self.placer.meter.enter(route()))
    }

    /// Drops the caches whose memory is needed elsewhere.
    pub(crate) fn review_caches(&self) {
        self.scans.review(Instant::now());
        if let Some(programs) = &self.programs {
            programs.review_memory(self.threads);
        }
    }

    /// Drops what earlier tasks have left for later ones. Stored outcomes stay, because no lease is answered from them.
    ///
    /// # Errors
    /// If some files cannot be deleted. All else is dropped nevertheless.
    pub(crate) fn drop_caches(&self) -> io::Result<()> {
        evaluator::words::sieve_again();
        arithmetic::product::drop_tables();
        self.scans.clear();
        self.pieces.distrust();
        let programs = self.programs.as_ref().map_or(Ok(()), |programs| programs.drop_caches());
        programs.and(self.checkpoints.clear()).and(self.gpus.drop_caches())
    }

    /// Ends all transfers until [`Executor::end_halt`]. The caller has cancelled the tasks.
    pub(crate) fn halt(&self) {
        self.halt.set(true);
    }

    pub(crate) fn end_halt(&self) {
        self.halt.set(false);
        self.gpus.reclaim();
    }

    /// Ends the processes of cards and sandboxes, and frees the memory that no computation uses.
    pub(crate) fn release(&self) {
        self.gpus.release();
        let sandboxes = self.programs.as_ref().map(|programs| programs.release());
        let scans = Arc::clone(&self.scans);
        // Ending processes and returning gigabytes takes a while.
        self.runtime.spawn_blocking(move || {
            drop(sandboxes);
            scans.clear();
            arithmetic::product::drop_tables();
            arithmetic::product::release();
        });
    }

    /// Starts executing `leases`. Results arrive on the `completed` channel. Tasks too large to fit in a
    /// lease are fetched over `connection`. The coordinator has chosen among the `introduced` engines.
    pub fn start(
        &self,
        leases: Vec<(Lease, Control)>,
        introduced: &[EngineIntroduction],
        connection: &Connection,
    ) {
        if !leases.is_empty() {
            self.gpus.reclaim();
        }
        let mut light = Vec::with_capacity(leases.len());
        let mut questions = Vec::new();
        let mut unqueued = Vec::new();
        let is_delayed = !self.behaviour.delay.is_zero();
        for (lease, control) in leases {
            let gpu_need = self.placer.options.need_of(&lease, introduced);
            let Lease { replica, formula, task, audit, witness, quorum, question, compare_at, .. } = lease;
            let work = ReplicaWork { replica, formula, witness, quorum, gpu_need, control };
            if let Some(place) = compare_at {
                let executor = self.clone();
                let connection = connection.clone();
                self.spawn_work(work, |work| executor.compare(work, place, task, connection));
                continue;
            }
            if let Some(order) = audit {
                let executor = self.clone();
                let connection = connection.clone();
                self.spawn_work(work, |work| executor.audit(work, order, task, connection));
                continue;
            }
            match task {
                Some(bytes)
                    if gpu_need != Some(GpuNeed::Required)
                        && !is_delayed
                        && (question || bytes.len() <= QUEUED_BYTES_MAX) =>
                {
                    let queue = if question { &mut questions } else { &mut light };
                    queue.push((work, bytes));
                }
                task => unqueued.push((work, task)),
            }
        }
        for (work, bytes) in unqueued {
            let executor = self.clone();
            let connection = connection.clone();
            self.spawn_work(
                work,
                |work| async move { executor.fetch_and_execute(work, bytes, connection).await },
            );
        }
        self.questions.enqueue(questions, self);
        self.light.enqueue(light, self);
    }

    /// Spawns a tokio task that awaits one computation and sends its result to the service.
    fn spawn_work<F>(&self, work: ReplicaWork, future: impl FnOnce(ReplicaWork) -> F)
    where
        F: Future<Output = Result<Computed, NotComputed>> + Send + 'static,
    {
        let replica = work.replica;
        let completed = self.completed.clone();
        let control = work.control.clone();
        let future = future(work);
        self.runtime.spawn(async move {
            let result = future.await.map_err(|error| error.unless_cancelled(&control));
            // The receiver is closed only when the worker stops.
            let _ = completed.send(vec![Completed { replica, result }]).await;
        });
    }

    /// Returns the lease's inline task, or fetches the task as a blob.
    async fn obtain_task(
        &self,
        id: TaskId,
        bytes: Option<Vec<u8>>,
        connection: &Connection,
    ) -> Result<Task, NotComputed> {
        match bytes {
            Some(bytes) => read_task(id, &bytes),
            None => read_fetched_task(
                &self.fetch(connection, "task", BlobName::Task(id.0), TASK_BYTES_MAX as u64).await?,
            ),
        }
    }

    /// Fetches a blob, which a failure calls `subject`.
    async fn fetch(
        &self,
        connection: &Connection,
        subject: &str,
        name: BlobName,
        bytes_max: u64,
    ) -> Result<Bytes, NotComputed> {
        let fetched = self.halt.interrupts(blob::fetch(connection, name, bytes_max)).await;
        let not_arrived = |error| NotComputed::Failed(format!("the {subject} did not arrive: {error}"));
        fetched.ok_or(NotComputed::Cancelled)?.map_err(not_arrived)
    }

    async fn fetch_and_execute(
        &self,
        work: ReplicaWork,
        bytes: Option<Vec<u8>>,
        connection: Connection,
    ) -> Result<Computed, NotComputed> {
        let task = self.obtain_task(work.replica.task, bytes, &connection).await?;
        drop(connection);
        self.execute(task, work).await
    }

    /// Computes a task as soon as its pieces, its turn, memory and a slot are available.
    async fn execute(&self, task: Task, work: ReplicaWork) -> Result<Computed, NotComputed> {
        let _subject = self.monitor.note(work.replica.task, TaskNote::Subject(task.subject()));
        let turn = self.join_line(&task, &work);
        if let Some(turn) = &turn {
            turn.wait(&work.control).await.map_err(|_| NotComputed::Cancelled)?;
        }
        let pieces = self.obtain_pieces(&task, &work.control).await?;
        if let Some(screening) = task.screening() {
            return task::boxed(self.screen(screening.clone(), pieces, work)).await;
        }
        let task = Arc::new(task);
        let is_placed = |need: &GpuNeed| {
            task.engines().contains(&Engine::Gpu)
                && (*need == GpuNeed::Required || task.weight() == Weight::Heavy)
        };
        let long_powers = self.long_powers_of(&task, &work).await;
        let placed = work.gpu_need.filter(|need| is_placed(need) && long_powers != LongPowers::Found);
        let computed = if let Some(need) = placed {
            task::boxed(self.execute_where_placed(task, work, need, pieces)).await?
        } else if long_powers != LongPowers::Excluded {
            let attempt = ReplicaWork { control: work.control.clone(), ..work };
            let computed =
                task::boxed(self.execute_with_powers(Arc::clone(&task), attempt, long_powers)).await?;
            let needs_kernel = work.gpu_need == Some(GpuNeed::Required) && is_placed(&GpuNeed::Required);
            if needs_kernel && computed.engine.engine == Engine::Cpu {
                // No power has reached the card, and the vote may need its ballot.
                drop(computed);
                task::boxed(self.execute_where_placed(task, work, GpuNeed::Required, pieces)).await?
            } else {
                computed
            }
        } else {
            if let Some(pieces) = pieces {
                work.control.set_pieces(pieces);
            }
            self.execute_on_cores(task, work).await?
        };
        if let Some(turn) = turn {
            turn.finish();
        }
        Ok(computed)
    }

    async fn execute_on_cores(&self, task: Arc<Task>, work: ReplicaWork) -> Result<Computed, NotComputed> {
        let executor = self.clone();
        let weight = task.weight();
        let control = work.control.clone();
        let memory = self.reserve_for(&task, &work).await?;
        self.in_slot(weight, memory, control, move || {
            let _computing = executor.monitor.note(work.replica.task, TaskNote::Computing);
            executor.compute(&task, &work, StayCheck::ForTask)
        })
        .await
    }

    async fn reserve_for(&self, task: &Task, work: &ReplicaWork) -> Result<Option<Reservation>, NotComputed> {
        self.reserve(engine::memory_bytes(task, work.formula, work.witness, self.threads), work).await
    }

    /// Returns `None` unless this worker takes turns, and the task is long arithmetic.
    fn join_line(&self, task: &Task, work: &ReplicaWork) -> Option<Turn> {
        let is_long = task.execution().is_long_arithmetic && task.weight() == Weight::Heavy;
        let turns = self.turns.as_ref().filter(|_| is_long)?;
        Some(turns.join(work.replica.task, turns::rank_of(work.formula, task.formulas()), work.quorum))
    }

    /// Returns `None` if the task has no pieces.
    async fn obtain_pieces(
        &self,
        task: &Task,
        control: &Control,
    ) -> Result<Option<Arc<dyn PieceSource>>, NotComputed> {
        if task.pieces().is_empty() {
            return Ok(None);
        }
        let pieces = self.pieces.obtain(task.pieces(), &|| control.check().is_ok()).await;
        control.check().map_err(|_| NotComputed::Cancelled)?;
        Ok(Some(pieces.map_err(|error| NotComputed::Failed(error.to_string()))?))
    }

    /// Runs a screening, and stores its report as the outcome.
    async fn screen(
        &self,
        screening: ScreeningTask,
        pieces: Option<Arc<dyn PieceSource>>,
        work: ReplicaWork,
    ) -> Result<Computed, NotComputed> {
        let start = Instant::now();
        let _routed = self.placer.meter.enter(WorkRoute::Screening);
        let _computing = self.monitor.note(work.replica.task, TaskNote::Computing);
        let lease = ScreeningLease {
            job: work.replica.job,
            task: screening,
            pieces,
            control: work.control.clone(),
            known_faulty: self.units.avoided(),
        };
        let report = self.screenings.run(lease).await.map_err(|error| match error {
            NotScreened::Cancelled => NotComputed::Cancelled,
            error => NotComputed::Failed(error.to_string()),
        })?;
        let executor = self.clone();
        let origin = OutcomeOrigin::cpu(None);
        let store = move || {
            executor.store_outcome(report.into(), OutcomeClass::Standalone, &work, origin, start.elapsed())
        };
        let computed = task::spawn_blocking(store).await.map_err(|_| panicked())??;
        self.delay().await;
        Ok(computed)
    }

    /// Holds a result back, if a drill makes the worker slow.
    async fn delay(&self) {
        if !self.behaviour.delay.is_zero() {
            tokio::time::sleep(self.behaviour.delay).await;
        }
    }

    /// Returns whether a task that was too large, needing `bytes`, would fit now.
    pub fn fits_again(&self, bytes: u64) -> bool {
        memory::available_bytes(self.threads).is_none_or(|available_bytes| bytes <= available_bytes)
    }

    /// Waits until `bytes` of memory are available, and reserves them.
    async fn reserve(&self, bytes: u64, work: &ReplicaWork) -> Result<Option<Reservation>, NotComputed> {
        memory::reserve(work.replica, bytes, self.threads, &work.control).await.map_err(|error| match error {
            NoMemory::Cancelled => NotComputed::Cancelled,
            NoMemory::TooLarge(error) => NotComputed::TooLarge(error),
        })
    }

    /// Calls `run` as soon as a slot is free. The caller has already reserved the task's `memory`.
    async fn in_slot<T: Send + 'static>(
        &self,
        weight: Weight,
        memory: Option<Reservation>,
        control: Control,
        run: impl FnOnce() -> Result<T, NotComputed> + Send + 'static,
    ) -> Result<T, NotComputed> {
        let _slot = match weight {
            Weight::Question | Weight::Light => None,
            Weight::Heavy => Some(self.slots.acquire().await.map_err(|_| NotComputed::Cancelled)?),
        };
        let (done, computed) = oneshot::channel();
        let work = move || {
            let result = run();
            // Released only here, because an abandoned computation uses its memory until it ends.
            drop(memory);
            // The receiver is gone if the task was cancelled.
            let _ = done.send(result);
        };
        let computed = if weight == Weight::Heavy {
            self.supervise(Arc::new(Mutex::new(Some(work))), computed, &control).await?
        } else {
            self.light.pool.spawn_fifo(work);
            computed.await.map_err(|_| panicked())??
        };
        self.delay().await;
        Ok(computed)
    }

    /// Runs `work` on the current thread pool and waits for its result. After a cancellation, waits only
    /// briefly before abandoning the pool.
    async fn supervise<T>(
        &self,
        work: Arc<Mutex<Option<impl FnOnce() + Send + 'static>>>,
        mut computed: oneshot::Receiver<Result<T, NotComputed>>,
        control: &Control,
    ) -> Result<T, NotComputed> {
        let pending = || work.lock().unwrap_or_else(PoisonError::into_inner);
        let begin = |pool: &Arc<ComputePool>| {
            let work = Arc::clone(&work);
            pool.tasks.push(move || {
                let begun = work.lock().unwrap_or_else(PoisonError::into_inner).take();
                if let Some(work) = begun {
                    work();
                }
            });
            pool.claim()
        };
        let mut pool = self.pools.current();
        let mut claim = begin(&pool);
        let mut polls = 0;
        loop {
            if let Ok(ended) = tokio::time::timeout(CANCEL_POLL_INTERVAL, &mut computed).await {
                return ended.map_err(|_| panicked())?;
            }
            if control.check().is_err() {
                polls += 1;
                if polls == CANCEL_POLLS_MAX {
                    drop((pending().take(), claim));
                    self.pools.retire(&pool);
                    return Err(NotComputed::Cancelled);
                }
            } else if pool.is_retired() && pending().is_some() {
                // The work is still queued in an abandoned pool, so it is resubmitted to the new one.
                pool = self.pools.current();
                claim = begin(&pool);
            }
        }
    }

    /// Calls `run` on the compute threads, or directly if the caller is one of them.
    fn on_pool<T: Send>(&self, run: impl FnOnce() -> T + Send) -> T {
        if rayon::current_thread_index().is_some() {
            run()
        } else {
            self.pools.current().threads.install(run)
        }
    }

    fn compute(&self, task: &Task, work: &ReplicaWork, check: StayCheck) -> Result<Computed, NotComputed> {
        let ReplicaWork { replica, formula, ref control, .. } = *work;
        control.check().map_err(|_| NotComputed::Cancelled)?;
        let _routed = self.bypass_cards(task, work);
        let programs = self.attach_programs(task, work);
        let _cache_memory = self.scans.attach_for(task, control);
        // The checkpoints are removed when the task finishes. They survive a cancellation, because the task
        // may be leased again.
        let mut checkpoints =
            has_checkpoints(task).then(|| self.checkpoints.attach(control, &replica.task, formula));
        let start = Instant::now();
        let check = if programs.is_some() { StayCheck::Pointless } else { check };
        let mut traced = match self.compute_on_cpu(task, work, check) {
            Err(NotComputed::Differs(difference)) => {
                return comparison::objection(task, formula, difference, start.elapsed());
            }
            traced => traced?,
        };
        // Any core may have written the checkpoints.
        traced
            .origin
            .unit
            .take_if(|_| checkpoints.as_ref().is_some_and(|checkpoints| checkpoints.is_resuming));
        if let Some(checkpoints) = &mut checkpoints {
            checkpoints.yield_room();
        }
        let mut computed = self.store_traced(task, work, traced, start.elapsed())?;
        computed.idle_card = self.idle_card_cause(task, work.gpu_need);
        if let Some(programs) = programs {
            computed.stderr =
                std::mem::take(&mut programs.stderr.lock().unwrap_or_else(PoisonError::into_inner));
        }
        Ok(computed)
    }

    fn store_traced(
        &self,
        task: &Task,
        work: &ReplicaWork,
        traced: TracedOutcome,
        elapsed: Duration,
    ) -> Result<Computed, NotComputed> {
        let TracedOutcome { outcome, witness, origin } = traced;
        let mut computed =
            self.store_outcome(outcome, OutcomeClass::of(task, elapsed), work, origin, elapsed)?;
        // A card's kernel records no chains. The coordinator still asks for the witness, which is then empty.
        let empty = || (work.witness && task.audits() == AuditMethod::Chains).then(Witness::default);
        if let Some(witness) = witness.or_else(empty) {
            let pieces = witness.into_parts().into_iter().map(Bytes::from_owner).collect();
            if let Some(handover) = &self.handover {
                let outcome = self
                    .store
                    .read(&computed.digest)
                    .map_err(|error| NotComputed::Failed(error.to_string()))?;
                handover.put(computed.digest, self.worker, Evidence { outcome, witness: Some(pieces) });
                return Ok(computed);
            }
            let stored = self.store.put_witness(task.witness_name(computed.digest), pieces);
            computed.holds.push(stored.map_err(|error: StoreError| NotComputed::Failed(error.to_string()))?);
        }
        Ok(computed)
    }

    /// Gives the task access to its job's programs, if it has any.
    fn attach_programs(&self, task: &Task, work: &ReplicaWork) -> Option<Arc<programs::JobPrograms>> {
        let cache = Arc::clone(self.programs.as_ref().filter(|_| task.needs_sandbox())?);
        let job_programs = Arc::new(programs::JobPrograms {
            cache,
            pieces: Arc::clone(&self.pieces),
            job: work.replica.job,
            quorum: work.quorum,
            stderr: Mutex::default(),
        });
        attach_runner(&work.control, Arc::<programs::JobPrograms>::clone(&job_programs));
        Some(job_programs)
    }

    /// Stores the outcome, falsified first if a drill requires it.
    fn store_outcome(
        &self,
        correct: Outcome,
        class: OutcomeClass,
        work: &ReplicaWork,
        origin: OutcomeOrigin,
        elapsed: Duration,
    ) -> Result<Computed, NotComputed> {
        let ReplicaWork { replica: ReplicaId { task, .. }, formula, quorum, .. } = *work;
        let earlier_outcomes = self.outcomes.fetch_add(1, Ordering::Relaxed);
        let OutcomeOrigin { engine, unit, note } = origin;
        let lies = self.behaviour.lies_about(&task, formula, earlier_outcomes);
        // A lie is the worker's own, and no error of a unit.
        let unit = unit.filter(|_| !lies);
        let is_wrong = lies || unit.is_some_and(|unit| self.units.is_planted_wrong(unit));
        let outcome = if is_wrong { correct.falsified() } else { correct };
        let contradiction = self.behaviour.equivocates.then(|| outcome.falsified().digest());
        let outcome = outcome.into_encoded();
        let length_bytes = outcome.length_bytes();
        let short = (length_bytes <= INLINE_OUTCOME_BYTES_MAX).then(|| outcome.clone().into_bytes());
        // No other core may hash an outcome whose ballot names one.
        let share_bytes = if matches!(unit, Some(Unit::Core(_))) { usize::MAX } else { SHARE_BYTES };
        let store = || {
            let digest = long_outcome::digest(&outcome, share_bytes);
            self.store.put(OutcomeLabel { task, digest, quorum }, class, outcome).map(|hold| (digest, hold))
        };
        let stored = if length_bytes > SHARE_BYTES { self.on_pool(store) } else { store() };
        let (digest, hold) = stored.map_err(|error| NotComputed::Failed(error.to_string()))?;
        Ok(Computed {
            short,
            digest,
            contradiction,
            formula,
            engine,
            unit,
            note,
            idle_card: None,
            elapsed,
            audited: None,
            stderr: Vec::new(),
            holds: hold.into_iter().collect(),
        })
    }

    fn compute_on_cpu(
        &self,
        task: &Task,
        work: &ReplicaWork,
        check: StayCheck,
    ) -> Result<TracedOutcome, NotComputed> {
        let ReplicaWork { formula, witness: wants_witness, ref control, .. } = *work;
        let compute = || {
            if wants_witness {
                engine::run_on_cpu_with_witness(task, formula, control)
            } else {
                engine::run_on_cpu(task, formula, control).map(|outcome| (outcome, None))
            }
        };
        let (computed, unit) = self.on_pool(|| self.units.with_core(check, compute));
        if matches!(computed, Err(EngineError::Differs(_) | EngineError::Impossible(_))) {
            // The fault may lie in the cache.
            self.scans.clear();
        }
        let (outcome, witness) = computed.map_err(|error| match error {
            EngineError::Cancelled(_) => NotComputed::Cancelled,
            EngineError::NumberTooLong(error) => NotComputed::NumberTooLong(error),
            EngineError::Hardware(fault) => NotComputed::Hardware(fault),
            EngineError::Differs(difference) => NotComputed::Differs(difference),
            EngineError::Impossible(reason) => NotComputed::Failed(reason.to_string()),
        })?;
        Ok(TracedOutcome { outcome, witness, origin: OutcomeOrigin::cpu(unit) })
    }
}
