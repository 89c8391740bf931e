//! Computing: leases wait for a slot, run on the worker's own thread pool, and come back as outcomes to be signed.
//!
//! Light tasks and questions each have a queue with threads of its own ([`line`]), so they run beside heavy tasks. A heavy task, a
//! GPU task, and a task that is too long for a lease each get a tokio task, which waits for a slot and for memory
//! ([`crate::memory`]). A cancelled computation that does not end is left behind (`crews`).

mod audit;
mod crews;
mod line;

use std::{
    num::NonZeroUsize,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use bytes::Bytes;
use compute::{
    audit::Witness,
    control::{Control, HardwareFault},
    engine::{self, EngineError},
};
use job::{
    drill::Conduct,
    outcome::Outcome,
    task::{Task, Weight},
};
use tokio::{
    runtime::Handle,
    sync::{Semaphore, mpsc, oneshot},
};
use transport::{Connection, blob, task};
use wire::{
    audited::Audited,
    ballot::ReplicaId,
    digest::Digest,
    domain::Engine,
    formula::Formula,
    limits::{INLINE_OUTCOME_BYTES_MAX, TASK_BYTES_MAX},
    memory::TooLarge,
    message::{BlobName, EngineIntroduction, Lease},
    names::TaskId,
};

use crate::{
    checkpoints::CheckpointStore,
    config::WorkerConfig,
    gpus::Gpus,
    memory::{self, NoMemory, Reservation},
    programs,
    store::{OutcomeStore, Role, StoreError},
};
use crews::{Crew, Crews};
use line::Line;

/// How many light tasks share the slot of a heavy one; coordinators lease by the same measure.
pub const LIGHT_PER_HEAVY: u32 = 64;
/// A longer task is usually a heavy batch. In the queue of light tasks it would wake a thread only to be passed on.
const QUEUED_BYTES_MAX: usize = 4096;

/// The fewest threads for questions, so that one slow question does not hold up the next.
const QUESTION_THREADS_MIN: usize = 2;
/// How often it is looked whether a heavy task is still wanted.
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// So many looks after it was cancelled, its threads are taken for held up.
const LOOKS_MAX: u32 = 3;

/// The end of a computation.
#[derive(Debug)]
pub struct Completed {
    pub replica: ReplicaId,
    /// What came out.
    pub result: Result<Computed, NotComputed>,
}

/// An outcome that is computed and stored.
#[derive(Debug)]
pub struct Computed {
    /// Its canonical bytes, where they are so few that they travel with the ballot.
    pub short: Option<Vec<u8>>,
    /// Their digest.
    pub digest: Digest,
    /// A second, different digest for the same replica: only a drill has one.
    pub contradiction: Option<Digest>,
    /// By which method.
    pub formula: Formula,
    /// By which engine it was really computed, whatever the lease asked for.
    pub engine: EngineIntroduction,
    /// How long the computation took.
    pub elapsed: Duration,
    /// What was tested, where nothing was computed: then there is no outcome, and the digest says what was found.
    pub audited: Option<Audited>,
    /// The end of the standard error of failed runs, by their position in the task.
    pub stderr: Vec<(u32, String)>,
}

/// Why there is no outcome.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NotComputed {
    /// Nobody wanted it any more.
    Cancelled,
    /// It cannot be computed here.
    Failed(String),
    /// There is too little memory for it.
    TooLarge(TooLarge),
    /// This machine computes wrongly.
    Broken(HardwareFault),
}

/// A replica that is to be computed, beside its task.
#[derive(Debug)]
struct Work {
    replica: ReplicaId,
    way: (Engine, Formula),
    /// Whether to keep what an audit needs.
    witness: bool,
    /// How many agreeing ballots a verdict on it needs.
    quorum: u32,
    control: Control,
}

/// The task in a lease, whose bytes must have its id.
fn read_task(id: TaskId, bytes: &[u8]) -> Result<Task, NotComputed> {
    if TaskId::of_bytes(bytes) != id {
        return Err(NotComputed::Failed("the task's bytes do not have the task's id".to_owned()));
    }
    read_fetched_task(bytes)
}

/// A task that was fetched by its id, and so has it.
fn read_fetched_task(bytes: &[u8]) -> Result<Task, NotComputed> {
    Task::from_bytes_with_their_id(bytes).map_err(|error| NotComputed::Failed(error.to_string()))
}

/// The task of a lease: in it, or fetched.
async fn obtain_task(
    id: TaskId,
    bytes: Option<Vec<u8>>,
    connection: &Connection,
) -> Result<Task, NotComputed> {
    if let Some(bytes) = bytes {
        return read_task(id, &bytes);
    }
    let fetched = blob::fetch(connection, BlobName::Task(id.0), TASK_BYTES_MAX as u64).await;
    let not_arrived = |error| NotComputed::Failed(format!("the task did not arrive: {error}"));
    read_fetched_task(&fetched.map_err(not_arrived)?)
}

fn panicked() -> NotComputed {
    NotComputed::Failed("the computation panicked; please report this task".to_owned())
}

/// Runs leases.
#[derive(Debug, Clone)]
pub struct Executor {
    crews: Arc<Crews>,
    threads: NonZeroUsize,
    /// One permit for each heavy task that may run.
    slots: Arc<Semaphore>,
    slots_total: usize,
    store: Arc<OutcomeStore>,
    checkpoints: Arc<CheckpointStore>,
    gpus: Arc<dyn Gpus>,
    /// Where programs of users run, if they may.
    programs: Option<Arc<programs::Library>>,
    conduct: Conduct,
    /// How many outcomes there were, for a drill that turns after so many.
    outcomes: Arc<AtomicU64>,
    completed: mpsc::Sender<Vec<Completed>>,
    light: Arc<Line>,
    questions: Arc<Line>,
    runtime: Handle,
}

impl Executor {
    /// An executor with the configuration's threads and GPUs that takes at most as many heavy tasks at once as it has
    /// slots. Waiting happens on `runtime`.
    ///
    /// # Errors
    /// When the threads cannot be started.
    pub fn new(
        config: &WorkerConfig,
        store: Arc<OutcomeStore>,
        completed: mpsc::Sender<Vec<Completed>>,
        runtime: Handle,
    ) -> Result<Self, rayon::ThreadPoolBuildError> {
        let crews = Arc::new(Crews::new(config.threads)?);
        let slots_total = config.slots() as usize;
        let slots = Arc::new(Semaphore::new(slots_total));
        let gpus = Arc::clone(&config.gpus);
        let programs = config
            .sandboxes
            .as_ref()
            .map(|sandboxes| Arc::new(programs::Library::new(Arc::clone(sandboxes), runtime.clone())));
        let checkpoints = CheckpointStore::open(&config.state_dir, config.checkpoint_every);
        let light = Line::new("light", config.threads, 1)?;
        let questions = Line::new("question", config.threads, QUESTION_THREADS_MIN)?;
        let (threads, conduct) = (config.threads, config.conduct());
        let outcomes = Arc::default();
        Ok(Self {
            crews,
            threads,
            slots,
            slots_total,
            store,
            checkpoints,
            gpus,
            programs,
            conduct,
            outcomes,
            completed,
            light,
            questions,
            runtime,
        })
    }

    /// Starts on leases; their ends arrive on the channel. `connection` is asked for a task that is too long for a lease.
    pub fn start(&self, leases: Vec<(Lease, Control)>, connection: &Connection) {
        if let Some(programs) = &self.programs {
            programs.connect(connection);
        }
        let (mut light, mut questions, mut alone) =
            (Vec::with_capacity(leases.len()), Vec::new(), Vec::new());
        let is_delayed = !self.conduct.delay.is_zero();
        for (lease, control) in leases {
            let Lease { replica, engine, formula, task, audit, witness, quorum, question, .. } = lease;
            let work = Work { replica, way: (engine, formula), witness, quorum, control };
            if let Some(order) = audit {
                let (executor, connection) = (self.clone(), connection.clone());
                self.end_alone(work, |work| executor.audit(work, order, task, connection));
                continue;
            }
            match task {
                Some(bytes)
                    if engine == Engine::Cpu
                        && !is_delayed
                        && (question || bytes.len() <= QUEUED_BYTES_MAX) =>
                {
                    let line = if question { &mut questions } else { &mut light };
                    line.push((work, bytes));
                }
                task => alone.push((work, task)),
            }
        }
        for (work, bytes) in alone {
            let (executor, connection) = (self.clone(), connection.clone());
            self.end_alone(
                work,
                |work| async move { executor.fetch_and_execute(work, bytes, connection).await },
            );
        }
        self.questions.join(questions, self);
        self.light.join(light, self);
    }

    /// Hands on what one computation has ended with, once it has.
    fn end_alone<F>(&self, work: Work, end: impl FnOnce(Work) -> F)
    where
        F: Future<Output = Result<Computed, NotComputed>> + Send + 'static,
    {
        let (replica, completed) = (work.replica, self.completed.clone());
        let end = end(work);
        self.runtime.spawn(async move {
            let result = end.await;
            // The owner is gone only when the worker stops.
            let _ = completed.send(vec![Completed { replica, result }]).await;
        });
    }

    async fn fetch_and_execute(
        &self,
        work: Work,
        bytes: Option<Vec<u8>>,
        connection: Connection,
    ) -> Result<Computed, NotComputed> {
        let task = obtain_task(work.replica.task, bytes, &connection).await?;
        drop(connection);
        self.execute(task, work).await
    }

    /// Computes a task as soon as there are memory and a slot for it.
    async fn execute(&self, task: Task, work: Work) -> Result<Computed, NotComputed> {
        let executor = self.clone();
        // Of decimals a GPU makes the products only: the computation is one of the processor, and watched like any.
        let engine = if task.decimals().is_some() { Engine::Cpu } else { work.way.0 };
        let (weight, control) = (task.weight(), work.control.clone());
        let bytes = engine::memory_bytes(&task, work.way.1, work.witness, self.threads);
        let memory = self.reserve(bytes, &control).await?;
        self.in_slot((weight, memory), engine, control, move || executor.compute(&task, &work)).await
    }

    /// Whether a task of so many bytes, which was too large, would fit now.
    pub fn has_room_again(&self, bytes: u64) -> bool {
        memory::has_room_again(bytes, self.threads)
    }

    /// Reserves memory as soon as there is so much.
    async fn reserve(&self, bytes: u64, control: &Control) -> Result<Option<Reservation>, NotComputed> {
        memory::reserve(bytes, self.threads, control).await.map_err(|error| match error {
            NoMemory::Cancelled => NotComputed::Cancelled,
            NoMemory::TooLarge(error) => NotComputed::TooLarge(error),
        })
    }

    /// Runs something, for which there is memory, as soon as there is a slot for it.
    async fn in_slot(
        &self,
        (weight, memory): (Weight, Option<Reservation>),
        engine: Engine,
        control: Control,
        run: impl FnOnce() -> Result<Computed, NotComputed> + Send + 'static,
    ) -> Result<Computed, NotComputed> {
        let _slot = match weight {
            Weight::Question | Weight::Light => None,
            Weight::Heavy => Some(self.slots.acquire().await.map_err(|_| NotComputed::Cancelled)?),
        };
        let (done, computed) = oneshot::channel();
        let work = move || {
            let result = run();
            // Only now: whoever is not waited for has its memory until it ends.
            drop(memory);
            // Whoever waited is gone where the task was cancelled.
            let _ = done.send(result);
        };
        let computed = match engine {
            Engine::Cpu if weight != Weight::Heavy => {
                self.light.pool.spawn_fifo(work);
                computed.await.map_err(|_| panicked())??
            }
            Engine::Cpu => self.watch(Arc::new(Mutex::new(Some(work))), computed, &control).await?,
            // Waiting for a GPU is no work for a computing thread.
            Engine::Gpu => {
                drop(task::spawn_blocking(work));
                computed.await.map_err(|_| panicked())??
            }
        };
        if !self.conduct.delay.is_zero() {
            tokio::time::sleep(self.conduct.delay).await;
        }
        Ok(computed)
    }

    /// Has the crew do some work and waits for what comes of it, but not for long once it is cancelled.
    async fn watch(
        &self,
        work: Arc<Mutex<Option<impl FnOnce() + Send + 'static>>>,
        mut computed: oneshot::Receiver<Result<Computed, NotComputed>>,
        control: &Control,
    ) -> Result<Computed, NotComputed> {
        let pending = || work.lock().unwrap_or_else(PoisonError::into_inner);
        let begin = |crew: &Arc<Crew>| {
            let work = Arc::clone(&work);
            crew.pool.spawn_fifo(move || {
                let begun = work.lock().unwrap_or_else(PoisonError::into_inner).take();
                if let Some(work) = begun {
                    work();
                }
            });
            crew.want()
        };
        let mut crew = self.crews.current();
        let mut wanted = begin(&crew);
        let mut looks = 0;
        loop {
            if let Ok(ended) = tokio::time::timeout(LOOK_EVERY, &mut computed).await {
                return ended.map_err(|_| panicked())?;
            }
            if control.check().is_err() {
                looks += 1;
                if looks == LOOKS_MAX {
                    drop((pending().take(), wanted));
                    self.crews.relieve(&crew);
                    return Err(NotComputed::Cancelled);
                }
            } else if crew.is_relieved() && pending().is_some() {
                // It has not begun, behind what holds the others up.
                crew = self.crews.current();
                wanted = begin(&crew);
            }
        }
    }

    /// Runs something on the threads that compute, of which the caller may be one.
    fn on_crew<T: Send>(&self, run: impl FnOnce() -> T + Send) -> T {
        if rayon::current_thread_index().is_some() { run() } else { self.crews.current().pool.install(run) }
    }

    fn compute(&self, task: &Task, work: &Work) -> Result<Computed, NotComputed> {
        let Work { replica, way: (engine, formula), witness: wants_witness, ref control, .. } = *work;
        let id = replica.task;
        control.check().map_err(|_| NotComputed::Cancelled)?;
        let programs = self.lend_programs(task, work);
        let is_long = task.decimals().is_some() && task.weight() == Weight::Heavy;
        // They go when the task has ended, and wait where it was cancelled: it may be leased again.
        let _keeper = is_long.then(|| self.checkpoints.lend(control, &id, formula));
        let start = Instant::now();
        let on_gpu = match engine {
            Engine::Gpu => self.gpus.run(task, control).map_err(|_| NotComputed::Cancelled)?,
            Engine::Cpu => None,
        };
        let multiplier = if engine == Engine::Gpu && is_long { self.gpus.multiplier() } else { None };
        let (truth, witness, engine) = if let Some((outcome, device)) = on_gpu {
            (outcome, None, EngineIntroduction { engine: Engine::Gpu, device })
        } else {
            let device = multiplier.map(|(multiplier, device)| {
                control.multiply_by(multiplier);
                device
            });
            let (outcome, witness) = self.compute_on_cpu(task, formula, wants_witness, control)?;
            let engine = match device.filter(|_| control.multiplied() > 0) {
                Some(device) => EngineIntroduction { engine: Engine::Gpu, device },
                None => EngineIntroduction { engine: Engine::Cpu, device: engine::processor_name() },
            };
            (outcome, witness, engine)
        };
        let elapsed = start.elapsed();
        let mut computed = self.keep(truth, (id, Role::of(task)), formula, engine, elapsed)?;
        if let Some(programs) = programs {
            computed.stderr =
                std::mem::take(&mut programs.stderr.lock().unwrap_or_else(PoisonError::into_inner));
        }
        if let Some(witness) = witness {
            let pieces = witness.into_parts().into_iter().map(Bytes::from_owner).collect();
            let kept = self.store.put_witness(computed.digest, pieces);
            kept.map_err(|error: StoreError| NotComputed::Failed(error.to_string()))?;
        }
        Ok(computed)
    }

    /// Lets a task run its program, where it has one.
    fn lend_programs(&self, task: &Task, work: &Work) -> Option<Arc<programs::OfJob>> {
        let library = Arc::clone(self.programs.as_ref().filter(|_| task.rules() > 0)?);
        let of_job = Arc::new(programs::OfJob {
            library,
            job: work.replica.job,
            quorum: work.quorum,
            stderr: Mutex::default(),
        });
        work.control.run_programs_by(Arc::<programs::OfJob>::clone(&of_job));
        Some(of_job)
    }

    /// Stores what was computed, or what a drill makes of it.
    fn keep(
        &self,
        truth: Outcome,
        (id, role): (TaskId, Role),
        formula: Formula,
        engine: EngineIntroduction,
        elapsed: Duration,
    ) -> Result<Computed, NotComputed> {
        let others = self.outcomes.fetch_add(1, Ordering::Relaxed);
        let lies = self.conduct.lies_about(&id, formula, others);
        let outcome = if lies { truth.falsified() } else { truth };
        let contradiction =
            self.conduct.equivocates.then(|| Outcome::digest_of_bytes(&outcome.falsified().to_bytes()));
        let bytes = outcome.into_bytes();
        let digest = Outcome::digest_of_bytes(&bytes);
        let short = (bytes.len() <= INLINE_OUTCOME_BYTES_MAX).then(|| bytes.clone());
        let kept = self.store.put(id, role, digest, bytes);
        kept.map_err(|error| NotComputed::Failed(error.to_string()))?;
        Ok(Computed {
            short,
            digest,
            contradiction,
            formula,
            engine,
            elapsed,
            audited: None,
            stderr: Vec::new(),
        })
    }

    fn compute_on_cpu(
        &self,
        task: &Task,
        formula: Formula,
        wants_witness: bool,
        control: &Control,
    ) -> Result<(Outcome, Option<Witness>), NotComputed> {
        let computed = self.on_crew(|| {
            if wants_witness {
                engine::run_on_cpu_with_witness(task, formula, control)
            } else {
                engine::run_on_cpu(task, formula, control).map(|outcome| (outcome, None))
            }
        });
        computed.map_err(|error| match error {
            EngineError::Cancelled(_) => NotComputed::Cancelled,
            EngineError::Hardware(fault) => NotComputed::Broken(fault),
            EngineError::Impossible(reason) => NotComputed::Failed(reason.to_string()),
        })
    }
}
