//! Runs a worker's event loop, which owns the running replicas and the ballots that the coordinator has not
//! yet counted.
//!
//! Computations continue while the connection is down, and their ballots are buffered. After reconnecting,
//! the worker reports the replicas that it resumes, presents their tickets, and resends the uncounted ballots.

mod ballot_batcher;
mod ballot_cache;
mod continuity;
pub mod correction;
mod description;
mod memory_shortage;
mod pause;
mod quorums;
mod tickets;
mod timers;

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    hash::{BuildHasher as _, RandomState},
    sync::Arc,
    time::{Duration, Instant},
};

use arithmetic::control::{Control, HardwareFault, Whereabouts};
use job::drill::DrillBehaviour;
use tokio::sync::mpsc;
use tokio_util::{sync::CancellationToken, task::AbortOnDropHandle};
use tracing::{debug, info, warn};
use transport::{
    Connection,
    identity::{self, IdentityError},
    state_lock::{self, InUse},
    task::{self, BoxFuture},
};
use wire::{
    ballot::{Ballot, ReplicaId},
    bundle::BundleItem,
    digest::Digest,
    domain::{Engine, FailureDomain},
    formula::Formula,
    identity::SecretKey,
    limits::{PEER_QUEUE_MAX, REPLICA_DETAILS_MAX, SLOTS_MAX, TEXT_BYTES_MAX},
    load::ReplicaDetail,
    message::{CoordinatorMessage, EngineIntroduction, Lease, RunStderr, WorkerMessage},
    refusal::RefusalCode,
    unit::Unit,
};

use self::{
    ballot_batcher::BallotBatcher,
    ballot_cache::{BallotCache, ComputationKey},
    memory_shortage::MemoryShortage,
    pause::Pause,
    quorums::Quorums,
    tickets::Tickets,
    timers::{Timer, Timers},
};
use crate::{
    config::{self, WorkerConfig},
    executor::{Completed, Computed, Executor, LIGHT_PER_HEAVY, NotComputed, control_of},
    link::{self, LinkEvent},
    load::process::ProcessShare,
    machine::{at_work::AtWork, gpus::Gpus, identity::MachineIdentity},
    room::{DiskRoom, RoomHold},
    state::{
        checkpoints::CheckpointAuthor,
        quarantine_mark::QuarantineMark,
        store::{OutcomeStore, StoreError},
        ticket_file::{TicketFile, TicketWriter},
    },
};

/// The maximum number of replicas in progress: twice the number that a coordinator may lease.
const RUNNING_MAX: usize = (SLOTS_MAX * LIGHT_PER_HEAVY * 2) as usize;
/// The maximum number of replicas in one heartbeat, so that it fits in a frame.
const HEARTBEAT_REPLICAS_MAX: usize = 512;

/// A worker that sends more than this between two rounds of chores is serving an outcome.
const IDLE_BYTES_MAX: u64 = 4096;

/// How often a worker checks whether it should give disk space back.
const TIDY_INTERVAL: Duration = Duration::from_secs(30);

/// Why a worker stopped.
#[derive(Debug, thiserror::Error)]
pub enum WorkerError {
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// Another process is using the state directory.
    #[error(transparent)]
    InUse(#[from] InUse),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("cannot start the computing threads: {0}; try fewer with --threads")]
    Threads(#[from] rayon::ThreadPoolBuildError),
    #[error("the coordinator refused this worker: {0}")]
    Refused(String),
    #[error("the drill names {unit}, which this worker lacks; it has {units}")]
    DrillLacksUnit { unit: Unit, units: String },
    /// A self-check detected faulty CPU or memory.
    #[error(transparent)]
    Hardware(#[from] HardwareFault),
}

/// Runs a worker until `stop` is cancelled.
///
/// # Errors
/// Returns a [`WorkerError`] if the worker cannot start, is refused permanently, or detects a hardware fault.
pub fn run(config: WorkerConfig, stop: CancellationToken) -> BoxFuture<'static, Result<(), WorkerError>> {
    Box::pin(run_until_stopped(config, stop))
}

async fn run_until_stopped(config: WorkerConfig, stop: CancellationToken) -> Result<(), WorkerError> {
    check_drill(&config)?;
    let is_new_worker = identity::load(&config.state_dir).is_ok_and(|key| key.is_none());
    let key = identity::load_or_create(&config.state_dir)?;
    let _state_lock = state_lock::lock_state_dir(&config.state_dir)?;
    let room = DiskRoom::new(&config.state_dir, config.disk_room_bytes);
    let store = Arc::new(OutcomeStore::open(Arc::clone(&room), config.persistent)?);
    let (completed, completions) = mpsc::channel(PEER_QUEUE_MAX);
    let runtime = tokio::runtime::Handle::current();
    let executor = Executor::new(&config, &key, Arc::clone(&store), completed, runtime)?;
    if is_new_worker {
        // Any checkpoints came with a copy of another worker's state. The store logs a failure.
        let _ = executor.checkpoints.clear();
    }
    // The liar of an embedded cluster has no fault, and its caches are those of the honest workers. It logs no warnings
    // about its lies, because the command that started it reports them.
    let is_embedded_liar = config.misbehaviour.is_some() && !config.persistent;
    if let Some(kind) = config.misbehaviour.as_ref().filter(|_| !is_embedded_liar) {
        warn!(%kind, "this worker misbehaves on purpose (a drill)");
    }
    info!(worker = %key.node_id(), name = %config.name, threads = config.threads, "starting");
    let (events, link_events) = mpsc::channel(PEER_QUEUE_MAX);
    let link_task =
        task::spawn(link::run(config.clone(), key.clone(), Arc::clone(&store), events, stop.child_token()));
    let (corrected, corrections) = mpsc::channel(PEER_QUEUE_MAX);
    let mut service = Service {
        behaviour: config.behaviour(),
        engines: config.engines(),
        gpus: Arc::clone(&config.gpus),
        key,
        store,
        executor,
        process: ProcessShare::new(config.threads.min(config::threads_available())),
        // The standard library seeds each hasher at random.
        process_number: RandomState::new().hash_one(0),
        session: None,
        timers: Timers::new(),
        domain: FailureDomain {
            operator: "".into(),
            engine: Engine::Cpu,
            formula: Formula::Direct,
            device: compute::engine::cpu_name().into(),
            build: WorkerConfig::build().into(),
        },
        running: HashMap::new(),
        uncounted: BTreeMap::new(),
        holds: BTreeMap::new(),
        restored: BTreeSet::new(),
        tickets: Tickets::default(),
        ticket_writer: None,
        batcher: BallotBatcher::default(),
        ballot_cache: BallotCache::default(),
        is_embedded_liar,
        quarantine: (!is_embedded_liar).then(|| QuarantineMark::open(&config)),
        suspect: BTreeSet::new(),
        resumed: BTreeMap::new(),
        reassigned: BTreeMap::new(),
        quorums: Quorums::default(),
        corrected,
        memory_shortage: MemoryShortage::default(),
        hardware_fault: None,
        at_work: AtWork::default(),
        drain: Drain::No,
        pause: Pause::No,
        has_halted_since_hello: false,
    };
    if config.persistent {
        let author = CheckpointAuthor::Worker(service.key.node_id(), MachineIdentity::own());
        let file = TicketFile::new(Arc::clone(&room), author);
        let stored = file.read();
        service.restore(stored.clone());
        service.ticket_writer = Some(TicketWriter::start(file, stored));
    }
    // The restored ballots hold their outcomes by now.
    room.trim();
    let _tidying = AbortOnDropHandle::new(task::spawn(keep_tidy(room)));
    let result = service.event_loop(link_events, completions, corrections, &config, &stop).await;
    stop.cancel();
    service.stop_computing();
    service.store_all_tickets().await;
    // The link exits once `stop` is cancelled. The panic hook has already printed any panic.
    let _ = link_task.await;
    result
}

async fn keep_tidy(room: Arc<DiskRoom>) {
    loop {
        tokio::time::sleep(TIDY_INTERVAL).await;
        let room = Arc::clone(&room);
        // The panic hook has already printed any panic.
        let _ = task::spawn_blocking(move || room.tidy(Instant::now())).await;
    }
}

/// Refuses a drill that could have no effect, because it plants its fault in a unit that the worker lacks.
fn check_drill(config: &WorkerConfig) -> Result<(), WorkerError> {
    let Some(fault) = config.behaviour().planted() else { return Ok(()) };
    let units = config.units();
    if units.iter().any(|known| fault.strikes(known.unit)) {
        return Ok(());
    }
    let names: Vec<String> = units.iter().map(|known| known.unit.to_string()).collect();
    Err(WorkerError::DrillLacksUnit { unit: fault.unit, units: names.join(", ") })
}

struct Service {
    behaviour: DrillBehaviour,
    /// The engines as last reported to the coordinator.
    engines: Vec<EngineIntroduction>,
    gpus: Arc<dyn Gpus>,
    key: SecretKey,
    store: Arc<OutcomeStore>,
    executor: Executor,
    process: ProcessShare,
    /// Tells this start of the worker from its others.
    process_number: u64,
    /// The session with the coordinator, while the link is up.
    session: Option<CoordinatorSession>,
    timers: Timers,
    /// The failure domain common to all ballots, with the device of the last one. Engine and formula are set per
    /// ballot. The coordinator sends the operator before the first lease.
    domain: FailureDomain,
    running: HashMap<ReplicaId, RunningReplica>,
    /// Ballots, sent or not, that the coordinator has not yet counted.
    uncounted: BTreeMap<ReplicaId, Vec<BundleItem<Ballot>>>,
    /// Keeps the files and witnesses of those ballots from deletion.
    holds: BTreeMap<ReplicaId, Vec<RoomHold>>,
    /// The uncounted ballots from before the worker's start that it has not cast again yet.
    restored: BTreeSet<ReplicaId>,
    tickets: Tickets,
    /// `None` if this worker is not persistent.
    ticket_writer: Option<TicketWriter>,
    /// Ballots to send at the end of this iteration of the event loop.
    batcher: BallotBatcher,
    /// Ballots for replicas that the coordinator lost in a crash.
    ballot_cache: BallotCache,
    is_embedded_liar: bool,
    /// `None` if this worker keeps its caches in a quarantine.
    quarantine: Option<QuarantineMark>,
    /// The replicas that were running or uncounted at the last quarantine. Their results answer no other lease.
    suspect: BTreeSet<ReplicaId>,
    /// The replicas that were running or uncounted when the link came up, by computation.
    resumed: BTreeMap<ComputationKey, ReplicaId>,
    /// Maps the replica for which a computation started to the replica that it now serves.
    reassigned: BTreeMap<ReplicaId, ReplicaId>,
    quorums: Quorums,
    corrected: mpsc::Sender<(ReplicaId, Digest)>,
    memory_shortage: MemoryShortage,
    /// Once a hardware fault is set, the worker computes nothing more.
    hardware_fault: Option<HardwareFault>,
    at_work: AtWork,
    drain: Drain,
    pause: Pause,
    has_halted_since_hello: bool,
}

/// The progress of a graceful shutdown.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Drain {
    No,
    /// The worker is finishing its leases and serving their outcomes.
    Working,
    /// At the last round of chores, the worker had no work and had sent `sent_bytes` in total.
    Idle {
        sent_bytes: u64,
    },
}

/// A replica that is being computed.
struct RunningReplica {
    control: Control,
    /// Whether a witness is stored for audits.
    witness: bool,
    /// `None` for an audit or a comparison.
    key: Option<ComputationKey>,
    /// The replica for which the computation started.
    started_as: ReplicaId,
}

struct CoordinatorSession {
    outbox: mpsc::Sender<WorkerMessage>,
    connection: Connection,
    /// Whether the worker knows which of its units this coordinator has in quarantine.
    knows_quarantines: bool,
    knows_pauses: bool,
    /// The bytes that a paused worker had sent at the last round of chores.
    paused_sent_bytes: Option<u64>,
}

impl Service {
    async fn event_loop(
        &mut self,
        mut link_events: mpsc::Receiver<LinkEvent>,
        mut completions: mpsc::Receiver<Vec<Completed>>,
        mut corrections: mpsc::Receiver<(ReplicaId, Digest)>,
        config: &WorkerConfig,
        stop: &CancellationToken,
    ) -> Result<(), WorkerError> {
        let mut drain = std::pin::pin!(config.drain.cancelled());
        let mut is_paused = config.is_paused.clone();
        let starts_paused = *is_paused.borrow_and_update();
        self.set_paused(starts_paused).await;
        let mut gpu_changes = self.gpus.changes();
        let mut questions = self.executor.monitor.questions();
        loop {
            tokio::select! {
                () = stop.cancelled() => {
                    self.send(WorkerMessage::Goodbye).await;
                    return Ok(());
                }
                event = link_events.recv() => match event {
                    Some(LinkEvent::Refused(reason)) => return Err(WorkerError::Refused(reason)),
                    Some(event) => self.handle_link(event).await,
                    None => return Ok(()),
                },
                Some(completed) = completions.recv() => {
                    // Check the GPUs first, so that a ballot is sent only on a connection whose hello listed
                    // its engine.
                    self.rejoin_if_gpus_changed();
                    self.complete(completed).await;
                    while !self.batcher.is_full() && let Ok(more) = completions.try_recv() {
                        self.complete(more).await;
                    }
                    if let Some(fault) = self.hardware_fault {
                        // Other results may be wrong too, so unsent ballots are discarded.
                        self.send(WorkerMessage::Goodbye).await;
                        return Err(fault.into());
                    }
                }
                Some((replica, digest)) = corrections.recv() => {
                    self.send(WorkerMessage::Corrected { replica, digest }).await;
                }
                // The observer may have given up.
                Some(reply) = questions.recv() => drop(reply.try_send(self.describe())),
                Ok(()) = gpu_changes.changed() => self.rejoin_if_gpus_changed(),
                Ok(()) = is_paused.changed() => {
                    let is_paused = *is_paused.borrow_and_update();
                    self.set_paused(is_paused).await;
                }
                () = self.pause.saved() => self.halt().await,
                () = &mut drain, if self.drain == Drain::No => {
                    self.drain = Drain::Working;
                    if self.has_work() { self.send_heartbeat(Vec::new()).await } else { stop.cancel() }
                }
                timer = self.timers.next() => match timer {
                    Timer::Heartbeat => self.send_heartbeat(Vec::new()).await,
                    Timer::Chores if self.is_drained() => stop.cancel(),
                    Timer::Chores => {
                        self.do_chores();
                        self.review_memory().await;
                    }
                },
            }
            self.executor.screenings.set_leases_in_progress(self.running.len());
            for message in self.batcher.take(&self.key) {
                self.send(message).await;
            }
        }
    }

    fn do_chores(&mut self) {
        self.at_work.review(self.is_at_work());
        self.executor.units.enforce();
        self.executor.review_caches();
        self.review_tickets();
        self.store_lasting_tickets();
        self.do_paused_chores();
    }

    /// Returns whether a task computes, or can get on. On a live connection, a task that does not compute fetches its
    /// files or waits for a task that computes.
    fn is_at_work(&self) -> bool {
        let is_wanted = |running: &RunningReplica| running.control.check().is_ok();
        self.executor.is_computing() || self.session.is_some() && self.running.values().any(is_wanted)
    }

    /// Returns whether the coordinator awaits a ballot from this worker or may still fetch a long outcome
    /// from it.
    fn has_work(&self) -> bool {
        let is_long = |vote: &BundleItem<Ballot>| vote.outcome.is_none() && vote.ballot.audit.is_none();
        self.session.is_some() && (!self.running.is_empty() || self.uncounted.values().flatten().any(is_long))
    }

    /// Returns whether a draining worker has had no work and served no outcome since the last round of chores.
    fn is_drained(&mut self) -> bool {
        if self.drain == Drain::No {
            return false;
        }
        let sent_bytes = self.session.as_ref().map_or(0, |session| session.connection.traffic().sent_bytes);
        let next = if self.has_work() { Drain::Working } else { Drain::Idle { sent_bytes } };
        match (std::mem::replace(&mut self.drain, next), next) {
            (Drain::Idle { sent_bytes: earlier }, Drain::Idle { .. }) => {
                sent_bytes <= earlier + IDLE_BYTES_MAX
            }
            _ => false,
        }
    }

    /// Leaves out the replicas that a pause has cancelled.
    fn running_in_order(&self) -> BTreeMap<&ReplicaId, &RunningReplica> {
        self.running.iter().filter(|(_, running)| running.control.check().is_ok()).collect()
    }

    fn stop_computing(&self) {
        for running in self.running.values() {
            running.control.cancel();
        }
    }

    /// Sends a message to the coordinator if the link is up. Ballots must not be lost, so they also stay in
    /// `uncounted`.
    async fn send(&self, message: WorkerMessage) {
        if let Some(session) = &self.session {
            // The message is dropped if the link has just gone down.
            let _ = session.outbox.send(message).await;
        }
    }

    async fn handle_link(&mut self, event: LinkEvent) {
        match event {
            LinkEvent::Introducing(reply) => {
                self.refresh_engines();
                self.has_halted_since_hello = false;
                // The link may have abandoned the attempt by now.
                let _ = reply.send(self.resumption());
            }
            LinkEvent::Up { outbox, connection, operator, heartbeat, knows_pauses } => {
                self.executor.connect(Some(&connection));
                self.session = Some(CoordinatorSession {
                    outbox,
                    connection,
                    knows_quarantines: false,
                    knows_pauses,
                    paused_sent_bytes: None,
                });
                self.timers.begin_session(heartbeat);
                self.domain.operator = operator.into();
                let computing =
                    self.running_in_order().into_iter().filter_map(|(id, work)| Some((work.key?, *id)));
                let vote = self.uncounted.values().flatten().filter(|vote| vote.ballot.audit.is_none());
                let vote = vote.map(|vote| (ballot_cache::key_of_ballot(&vote.ballot), vote.ballot.replica));
                self.resumed = computing.chain(vote).filter(|(_, id)| !self.suspect.contains(id)).collect();
                let cast = self.uncounted.iter().filter(|(replica, _)| !self.restored.contains(replica));
                self.batcher.enqueue(cast.flat_map(|(_, vote)| vote).cloned());
                self.rejoin_if_gpus_changed();
                self.report_pause().await;
            }
            LinkEvent::Down => {
                self.executor.connect(None);
                self.session = None;
            }
            LinkEvent::Message(message) => self.handle_message(message).await,
            LinkEvent::Refused(_) => {}
        }
    }

    async fn handle_message(&mut self, message: CoordinatorMessage) {
        match message {
            CoordinatorMessage::Lease(leases) => self.start(leases).await,
            CoordinatorMessage::Cancel { replicas } => {
                for replica in &replicas {
                    self.cancel(replica);
                }
            }
            CoordinatorMessage::Counted { replicas } => {
                for replica in &replicas {
                    self.remove_uncounted(replica);
                    self.tickets.release(replica);
                }
            }
            CoordinatorMessage::Correct { replica, accepted } => self.correct(replica, accepted),
            CoordinatorMessage::Screening { replica, order } => {
                self.executor.screenings.obey(replica.job, order);
            }
            CoordinatorMessage::Avoid { units } => self.avoid(&units.into_iter().collect()),
            CoordinatorMessage::Quarantines { mark } => self.note_quarantines(mark),
            CoordinatorMessage::Pace { heartbeat_ms } => {
                self.timers.set_pace(link::heartbeat_interval(heartbeat_ms));
            }
        }
    }

    fn note_quarantines(&mut self, mark: u64) {
        let Some(quarantine) = &mut self.quarantine else { return };
        let mut is_new = false;
        quarantine.update(mark, || {
            is_new = true;
            self.ballot_cache = BallotCache::default();
            self.suspect = self.running.keys().chain(self.uncounted.keys()).copied().collect();
            self.executor.drop_caches()
        });
        if is_new { self.withdraw_restored() } else { self.cast_restored() }
    }

    fn avoid(&mut self, units: &BTreeSet<Unit>) {
        self.executor.units.avoid(units);
        if let Some(session) = &mut self.session {
            session.knows_quarantines = true;
        }
    }

    fn await_count(&mut self, replica: ReplicaId, vote: Vec<BundleItem<Ballot>>, holds: Vec<RoomHold>) {
        self.uncounted.insert(replica, vote);
        if !holds.is_empty() {
            self.holds.insert(replica, holds);
        }
    }

    fn remove_uncounted(&mut self, replica: &ReplicaId) -> Option<Vec<BundleItem<Ballot>>> {
        self.holds.remove(replica);
        self.uncounted.remove(replica)
    }

    fn cancel(&mut self, replica: &ReplicaId) {
        self.tickets.release(replica);
        if let Some(running) = self.running.remove(replica) {
            running.control.cancel();
            debug!(task = %replica.task, number = replica.number, "stopped: the replica was cancelled");
        }
        for vote in self.remove_uncounted(replica).into_iter().flatten() {
            // An audit's finding concerns another worker's outcome and cannot be reused.
            if vote.ballot.audit.is_none() && !self.suspect.contains(replica) {
                self.ballot_cache.insert(vote);
            }
        }
    }

    async fn start(&mut self, leases: Vec<Lease>) {
        let Some(connection) = self.session.as_ref().map(|session| session.connection.clone()) else {
            return;
        };
        if self.session.as_ref().is_some_and(|session| !session.knows_quarantines) {
            // A coordinator names the units in quarantine before its first lease, so this one has none.
            self.avoid(&BTreeSet::new());
        }
        self.cast_restored();
        let mut to_compute = Vec::with_capacity(leases.len());
        for lease in leases {
            let replica = lease.replica;
            if let Some(reason) = self.refusal(&lease) {
                self.tickets.release(&replica);
                let code = Some(RefusalCode::Other);
                self.send(WorkerMessage::Failed { replica, reason, code, yielded: false }).await;
                continue;
            }
            self.quorums.record(replica, lease.quorum);
            let is_computation = lease.audit.is_none() && lease.compare_at.is_none();
            let key = is_computation.then(|| ballot_cache::key_of_lease(&lease));
            if key.is_some() {
                self.hold_ticket(&lease);
                if let Some(vote) = self.uncounted.get(&replica) {
                    // The coordinator has repeated the lease, so it may lack the ballot.
                    self.batcher.enqueue(vote.iter().cloned());
                    continue;
                }
            }
            if self.running.contains_key(&replica) {
                debug!(task = %replica.task, number = replica.number, "leased again: the running computation continues");
                continue;
            }
            if key.is_some() {
                if ballot_cache::keys_that_serve(&lease).any(|key| self.reassign(&lease, &key)) {
                    continue;
                }
                if let Some(vote) = self.ballot_cache.take(&lease)
                    && let Some(holds) = self.store.hold_for(&vote, lease.witness)
                {
                    self.cast_cached(vote, holds);
                    continue;
                }
            }
            if self.is_halted() {
                // The coordinator leases it again when the pause ends.
                continue;
            }
            let control = control_of(&self.behaviour);
            let running =
                RunningReplica { control: control.clone(), witness: lease.witness, key, started_as: replica };
            self.running.insert(replica, running);
            debug!(task = %replica.task, number = replica.number, formula = %lease.formula, "leased");
            to_compute.push((lease, control));
        }
        if !to_compute.is_empty() {
            self.at_work.note_task();
        }
        if self.tickets.is_overfull() {
            self.review_tickets();
        }
        self.executor.screenings.set_leases_in_progress(self.running.len());
        if !self.is_halted() {
            self.executor.start(to_compute, &self.engines, &connection);
        }
    }

    /// Reassigns a running computation to the new `lease`, and returns whether it did. A new leader
    /// leases the same work again under a new number, before it cancels the old replicas. If
    /// the computation has already finished, its ballot moves to the cache for reuse.
    fn reassign(&mut self, lease: &Lease, key: &ComputationKey) -> bool {
        let replica = lease.replica;
        let serves = |earlier: &ReplicaId| {
            *earlier != replica && earlier.task == replica.task && !self.suspect.contains(earlier)
        };
        let Some(earlier) = self.resumed.remove(key).filter(serves) else {
            return false;
        };
        match self.running.remove(&earlier) {
            Some(work) if work.witness || !lease.witness => {
                debug!(task = %replica.task, number = replica.number, "leased again: the running computation continues");
                self.reassigned.insert(work.started_as, replica);
                self.running.insert(replica, work);
                true
            }
            // The new lease requires a witness, which the running computation does not produce.
            Some(work) => {
                work.control.cancel();
                false
            }
            None => {
                self.cancel(&earlier);
                false
            }
        }
    }

    /// Returns the reason to refuse a lease, if there is one.
    fn refusal(&self, lease: &Lease) -> Option<String> {
        if self.running.len() >= RUNNING_MAX {
            Some(format!("{RUNNING_MAX} replicas are in progress on this worker, which is the limit"))
        } else if !self.engines.iter().any(|known| known.engine == lease.engine) {
            Some(format!("this worker has no {} engine", lease.engine))
        } else {
            None
        }
    }

    /// Casts a cached ballot for its new replica.
    fn cast_cached(&mut self, mut vote: BundleItem<Ballot>, holds: Vec<RoomHold>) {
        let replica = vote.ballot.replica;
        debug!(task = %replica.task, number = replica.number, "computed before: the answer is signed again");
        vote.ballot.domain.operator.clone_from(&self.domain.operator);
        self.await_count(replica, vec![vote.clone()], holds);
        self.batcher.enqueue([vote]);
    }

    /// Refreshes the engine list. Uncounted ballots from a GPU that has since failed are withdrawn, because
    /// they may be wrong.
    fn refresh_engines(&mut self) {
        self.engines = config::engines(&*self.gpus);
        let engines = &self.engines;
        let wrong_cards = self.gpus.wrong_cards();
        let is_valid = |vote: &BundleItem<Ballot>| {
            let domain = &vote.ballot.domain;
            engines.iter().any(|known| known.engine == domain.engine && *known.device == *domain.device)
                && vote.unit.is_none_or(|unit| !wrong_cards.contains(&unit))
        };
        self.uncounted.retain(|_, vote| vote.iter().all(is_valid));
        self.holds.retain(|replica, _| self.uncounted.contains_key(replica));
        self.ballot_cache.retain(is_valid);
    }

    /// Reconnects if a GPU has left or re-entered service, because the coordinator learns a worker's engines
    /// only when it joins.
    fn rejoin_if_gpus_changed(&mut self) {
        let introduced = self.engines.iter().filter(|known| known.engine == Engine::Gpu);
        if self.session.is_some() && !introduced.eq(&self.gpus.introductions()) {
            info!("joining again to report the changed engines");
            // Dropping the outbox makes the link reconnect.
            self.session = None;
            self.refresh_engines();
        }
    }

    async fn complete(&mut self, completed: Vec<Completed>) {
        self.batcher.reserve(completed.len());
        for Completed { replica, result } in completed {
            let replica = self.reassigned.remove(&replica).unwrap_or(replica);
            if matches!(result, Err(NotComputed::Cancelled)) {
                // The same replica may be running again after a pause of its job or of this worker.
                if self.running.get(&replica).is_some_and(|running| running.control.check().is_err()) {
                    self.running.remove(&replica);
                }
                continue;
            }
            // A cancelled replica is not in the map, and needs no ballot.
            let running = self.running.remove(&replica);
            if self.behaviour.is_silent {
                continue;
            }
            match (result, running) {
                // The card has just failed. Joining again without the replica frees its lease.
                (Ok(Computed { engine, .. }), Some(_))
                    if engine.engine == Engine::Gpu && !self.gpus.introductions().contains(&engine) =>
                {
                    self.session = None;
                }
                (Ok(mut computed), Some(_)) => {
                    if !computed.stderr.is_empty() {
                        let runs =
                            computed.stderr.drain(..).map(|(run, text)| RunStderr { replica, run, text });
                        self.send_heartbeat(runs.collect()).await;
                    }
                    self.executor.monitor.count_ballot(computed.engine.engine);
                    let holds = std::mem::take(&mut computed.holds);
                    let vote = self.ballots(replica, computed);
                    self.batcher.enqueue(vote.iter().cloned());
                    self.await_count(replica, vote, holds);
                }
                (Ok(_), None) | (Err(NotComputed::Cancelled), _) => {}
                (Err(NotComputed::Failed(reason)), _) => self.fail(replica, RefusalCode::Other, reason).await,
                (Err(NotComputed::Differs(difference)), _) => {
                    self.fail(
                        replica,
                        RefusalCode::Other,
                        format!("this may be a defect of Quorate: {difference}"),
                    )
                    .await;
                }
                (Err(NotComputed::TooLarge(error)), _) => self.refuse_for_memory(replica, error).await,
                (Err(NotComputed::NumberTooLong(error)), _) => {
                    self.fail(replica, RefusalCode::InsufficientMemory, error.to_string()).await;
                }
                (Err(NotComputed::Hardware(fault)), _) => {
                    self.fail(replica, RefusalCode::Other, fault.to_string()).await;
                    self.hardware_fault = Some(fault);
                }
            }
        }
    }

    /// Reports that this worker cannot run a replica.
    async fn fail(&mut self, replica: ReplicaId, code: RefusalCode, reason: String) {
        self.give_back(replica, code, reason, false).await;
    }

    async fn give_back(&mut self, replica: ReplicaId, code: RefusalCode, mut reason: String, yielded: bool) {
        self.tickets.release(&replica);
        reason.truncate(reason.floor_char_boundary(TEXT_BYTES_MAX));
        warn!(task = %replica.task, %reason, "cannot run a replica");
        self.send(WorkerMessage::Failed { replica, reason, code: Some(code), yielded }).await;
    }

    fn ballots(&mut self, replica: ReplicaId, computed: Computed) -> Vec<BundleItem<Ballot>> {
        let Computed {
            short,
            digest,
            contradiction,
            formula,
            engine,
            unit,
            note,
            idle_card,
            elapsed,
            audited,
            ..
        } = computed;
        if *self.domain.device != *engine.device {
            self.domain.device = engine.device.into();
        }
        let mut domain = FailureDomain { engine: engine.engine, formula, ..self.domain.clone() };
        if engine.engine == Engine::Gpu {
            domain.build = format!("{}{note}", domain.build).into();
        }
        let compute_us = u64::try_from(elapsed.as_micros()).unwrap_or(u64::MAX);
        let ballot =
            Ballot { replica, worker: self.key.node_id(), digest, domain, audit: audited, trace: None };
        let second = contradiction.map(|digest| Ballot { digest, ..ballot.clone() });
        let mut all = vec![BundleItem { ballot, outcome: short, compute_us, unit, idle_card }];
        all.extend(second.map(|ballot| BundleItem { ballot, outcome: None, compute_us, unit, idle_card }));
        all
    }

    fn correct(&mut self, replica: ReplicaId, accepted: Digest) {
        self.executor.scans.clear();
        let Some(session) = &self.session else { return };
        if !self.is_embedded_liar {
            warn!(task = %replica.task, %accepted, "outvoted: fetching the accepted outcome");
        }
        let connection = session.connection.clone();
        let store = Arc::clone(&self.store);
        let quorum = self.quorums.of(&replica);
        let corrected = self.corrected.clone();
        task::spawn(async move {
            match correction::apply(&connection, &store, replica, accepted, quorum).await {
                Ok(()) => {
                    info!(task = %replica.task, "corrected");
                    // The receiver is closed only when the worker stops.
                    let _ = corrected.send((replica, accepted)).await;
                }
                Err(error) => warn!(task = %replica.task, %error, "not corrected"),
            }
        });
    }

    async fn send_heartbeat(&mut self, mut stderr: Vec<RunStderr>) {
        if self.behaviour.is_silent {
            return;
        }
        let computing = self
            .running_in_order()
            .into_iter()
            .map(|(replica, running)| (*replica, running.control.permille()));
        let running: Vec<(ReplicaId, u16)> = computing.collect();
        let mut load = Some(self.process.load(self.executor.card_loads()));
        // An idle worker also sends a heartbeat, with an empty list.
        let (first, rest) = running.split_at(running.len().min(HEARTBEAT_REPLICAS_MAX));
        for part in std::iter::once(first).chain(rest.chunks(HEARTBEAT_REPLICAS_MAX)) {
            let paused = self.is_halted();
            let knows_pauses = self.session.as_ref().is_some_and(|session| session.knows_pauses);
            let draining = self.drain != Drain::No || paused && !knows_pauses;
            let stderr = std::mem::take(&mut stderr);
            let load = load.take();
            let details = self.details_of(part);
            self.send(WorkerMessage::Heartbeat {
                in_progress: part.to_vec(),
                draining,
                paused,
                stderr,
                load,
                details,
            })
            .await;
        }
    }

    /// Says of the replicas in a heartbeat where they run, and in which phase they are.
    fn details_of(&self, listed: &[(ReplicaId, u16)]) -> Vec<ReplicaDetail> {
        let details = (0..).zip(listed).filter_map(|(position, (replica, _))| {
            let whereabouts = self.running.get(replica)?.control.whereabouts();
            (whereabouts != Whereabouts::default()).then(|| ReplicaDetail {
                position,
                card: whereabouts.unit.filter(|unit| unit.engine() == Engine::Gpu),
                phase: whereabouts.phase.map(str::to_owned),
            })
        });
        details.take(REPLICA_DETAILS_MAX).collect()
    }
}
