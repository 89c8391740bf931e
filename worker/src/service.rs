//! Runs a worker's event loop, which owns the running replicas and the ballots that the coordinator has not
//! yet counted.
//!
//! Computations continue while the connection is down, and their ballots are buffered. After reconnecting,
//! the worker reports the replicas that it resumes and resends the uncounted ballots.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use compute::control::{Control, FaultDrill, HardwareFault, Site};
use job::drill::{Conduct, MachineFault};
use tokio::{sync::mpsc, time::MissedTickBehavior};
use tokio_util::sync::CancellationToken;
use tracing::{debug, info, warn};
use transport::{
    Connection,
    claim::{self, InUse},
    identity::{self, IdentityError},
    task::{self, BoxFuture},
};
use wire::{
    ballot::{Ballot, ReplicaId},
    bundle::Said,
    digest::Digest,
    domain::{Engine, FailureDomain},
    formula::Formula,
    identity::SecretKey,
    limits::{PEER_QUEUE_MAX, RESUMES_MAX, SLOTS_MAX, TEXT_BYTES_MAX},
    message::{CoordinatorMessage, EngineIntroduction, Lease, RunStderr, WorkerMessage},
};

use crate::{
    answers::{self, Answers, Question},
    config::{self, WorkerConfig},
    correction,
    executor::{Completed, Computed, Executor, LIGHT_PER_HEAVY, NotComputed},
    gpus::Gpus,
    link::{self, LinkEvent},
    quorums::Quorums,
    store::{OutcomeStore, StoreError},
    voice::Voice,
};

/// The maximum number of replicas in progress: twice the number that a coordinator may lease.
const UNDER_WAY_MAX: usize = (SLOTS_MAX * LIGHT_PER_HEAVY * 2) as usize;
/// The maximum number of replicas in one heartbeat, so that it fits in a frame.
const HEARTBEAT_REPLICAS_MAX: usize = 512;

/// A worker that sends more than this between two heartbeats is serving an outcome.
const IDLE_BYTES_MAX: u64 = 4096;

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
    /// A self-check detected faulty CPU or memory.
    #[error(transparent)]
    Broken(#[from] HardwareFault),
}

/// Runs a worker until `stop` is cancelled.
///
/// # Errors
/// Returns a [`WorkerError`] if the worker cannot start, is refused permanently, or detects a hardware fault.
pub fn run(config: WorkerConfig, stop: CancellationToken) -> BoxFuture<'static, Result<(), WorkerError>> {
    Box::pin(run_until_stopped(config, stop))
}

async fn run_until_stopped(config: WorkerConfig, stop: CancellationToken) -> Result<(), WorkerError> {
    let key = identity::load_or_create(&config.state_dir)?;
    let _claimed = claim::claim(&config.state_dir)?;
    let store = Arc::new(OutcomeStore::open(&config.state_dir, config.outlives)?);
    let (completed, completions) = mpsc::channel(PEER_QUEUE_MAX);
    let runtime = tokio::runtime::Handle::current();
    let executor = Executor::new(&config, Arc::clone(&store), completed, runtime)?;
    if let Some(kind) = &config.misbehaviour {
        warn!(%kind, "this worker misbehaves on purpose (a drill)");
    }
    info!(worker = %key.node_id(), name = %config.name, threads = config.threads, "starting");
    let (events, link_events) = mpsc::channel(PEER_QUEUE_MAX);
    let linked =
        task::spawn(link::keep(config.clone(), key.clone(), Arc::clone(&store), events, stop.child_token()));
    let (corrected, corrections) = mpsc::channel(PEER_QUEUE_MAX);
    let (returned, returns) = mpsc::channel(1);
    let kept = tokio::spawn(Arc::clone(&config.gpus).keep(returned, stop.child_token()));
    let service = Service {
        conduct: config.conduct(),
        engines: config.engines(),
        gpus: Arc::clone(&config.gpus),
        key,
        store,
        executor,
        peer: None,
        domain: FailureDomain {
            operator: "".into(),
            engine: Engine::Cpu,
            formula: Formula::Direct,
            device: compute::engine::processor_name().into(),
            build: WorkerConfig::build().into(),
        },
        under_way: BTreeMap::new(),
        uncounted: BTreeMap::new(),
        voice: Voice::default(),
        answers: Answers::default(),
        resumed: BTreeMap::new(),
        renamed: BTreeMap::new(),
        quorums: Quorums::default(),
        corrected,
        too_large: None,
        broken: None,
        drain: Drain::No,
    };
    let result = service.own(link_events, completions, corrections, returns, (&config.drain, &stop)).await;
    stop.cancel();
    // The link exits once `stop` is cancelled. The panic hook has already printed any panic.
    let _ = linked.await;
    // The same holds for the GPU recovery task.
    let _ = kept.await;
    result
}

/// Returns the `Control` for a computation, with an injected memory fault if the drill requires one.
fn control_of(conduct: &Conduct) -> Control {
    let spoilt = FaultDrill { site: Site::Merge, number: 0, bit: 7, repeats: true, noticed: true };
    if conduct.fault == Some(MachineFault::Memory) { Control::with_drill(spoilt) } else { Control::default() }
}

struct Service {
    conduct: Conduct,
    /// The engines as last reported to the coordinator.
    engines: Vec<EngineIntroduction>,
    gpus: Arc<dyn Gpus>,
    key: SecretKey,
    store: Arc<OutcomeStore>,
    executor: Executor,
    /// The coordinator, while the link is up.
    peer: Option<Peer>,
    /// The failure domain common to all ballots. Engine, device and formula are set per ballot. The
    /// coordinator sends the operator before the first lease.
    domain: FailureDomain,
    under_way: BTreeMap<ReplicaId, UnderWay>,
    /// Ballots, sent or not, that the coordinator has not yet counted.
    uncounted: BTreeMap<ReplicaId, Vec<Said<Ballot>>>,
    /// Ballots to send at the end of this iteration of the event loop.
    voice: Voice,
    /// Ballots for replicas that the coordinator lost in a crash.
    answers: Answers,
    /// The replicas that were running or uncounted when the link came up, by computation.
    resumed: BTreeMap<Question, ReplicaId>,
    /// Maps the replica for which a computation started to the replica that it now serves.
    renamed: BTreeMap<ReplicaId, ReplicaId>,
    quorums: Quorums,
    corrected: mpsc::Sender<(ReplicaId, Digest)>,
    /// The smallest memory requirement, in bytes, of any task refused since the worker joined.
    too_large: Option<u64>,
    /// Once a hardware fault is set, the worker computes nothing more.
    broken: Option<HardwareFault>,
    drain: Drain,
}

/// The progress of a graceful shutdown.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Drain {
    No,
    /// The worker is finishing its leases and serving their outcomes.
    Working,
    /// At the last heartbeat, the worker had no work and had sent `sent_bytes` in total.
    Idle {
        sent_bytes: u64,
    },
}

/// A replica that is being computed.
struct UnderWay {
    control: Control,
    /// Whether a witness is stored for audits.
    witness: bool,
    /// `None` for an audit.
    question: Option<Question>,
    /// The replica for which the computation started.
    begun_as: ReplicaId,
}

struct Peer {
    outbox: mpsc::Sender<WorkerMessage>,
    connection: Connection,
    heartbeat: Duration,
}

impl Service {
    async fn own(
        mut self,
        mut link_events: mpsc::Receiver<LinkEvent>,
        mut completions: mpsc::Receiver<Vec<Completed>>,
        mut corrections: mpsc::Receiver<(ReplicaId, Digest)>,
        mut returns: mpsc::Receiver<()>,
        (drain, stop): (&CancellationToken, &CancellationToken),
    ) -> Result<(), WorkerError> {
        let mut drain = std::pin::pin!(drain.cancelled());
        let mut heartbeat = tokio::time::interval(Duration::from_secs(1));
        heartbeat.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                () = stop.cancelled() => {
                    self.say(WorkerMessage::Goodbye).await;
                    self.stop_computing();
                    return Ok(());
                }
                event = link_events.recv() => match event {
                    Some(LinkEvent::Refused(reason)) => {
                        self.stop_computing();
                        return Err(WorkerError::Refused(reason));
                    }
                    Some(event) => {
                        let came_up = matches!(event, LinkEvent::Up { .. });
                        self.handle_link(event).await;
                        if let (true, Some(peer)) = (came_up, &self.peer) {
                            heartbeat = tokio::time::interval(peer.heartbeat);
                            heartbeat.set_missed_tick_behavior(MissedTickBehavior::Delay);
                        }
                        if came_up {
                            self.join_again_if_gpus_changed();
                        }
                    }
                    None => return Ok(()),
                },
                Some(completed) = completions.recv() => {
                    // This comes first, so that a ballot is sent on a connection whose hello listed its
                    // engine.
                    self.join_again_if_gpus_changed();
                    self.complete(completed).await;
                    while !self.voice.is_full() && let Ok(more) = completions.try_recv() {
                        self.complete(more).await;
                    }
                    if let Some(fault) = self.broken {
                        // Other results may be wrong too, so unsent ballots are discarded.
                        self.say(WorkerMessage::Goodbye).await;
                        self.stop_computing();
                        return Err(fault.into());
                    }
                }
                Some((replica, digest)) = corrections.recv() => {
                    self.say(WorkerMessage::Corrected { replica, digest }).await;
                }
                Some(()) = returns.recv() => self.join_again_if_gpus_changed(),
                () = &mut drain, if self.drain == Drain::No => {
                    self.drain = Drain::Working;
                    if self.has_work() { self.beat(Vec::new()).await } else { stop.cancel() }
                }
                _ = heartbeat.tick() => {
                    if self.is_drained() { stop.cancel() } else { self.beat(Vec::new()).await }
                }
            }
            for message in self.voice.take(&self.key) {
                self.say(message).await;
            }
        }
    }

    /// Returns whether the coordinator awaits a ballot from this worker or may still fetch a long outcome
    /// from it.
    fn has_work(&self) -> bool {
        let is_long = |said: &Said<Ballot>| said.outcome.is_none() && said.ballot.audit.is_none();
        self.peer.is_some() && (!self.under_way.is_empty() || self.uncounted.values().flatten().any(is_long))
    }

    /// Returns whether a draining worker has had no work and served no outcome since the last heartbeat.
    fn is_drained(&mut self) -> bool {
        if self.drain == Drain::No {
            return false;
        }
        let sent_bytes = self.peer.as_ref().map_or(0, |peer| peer.connection.traffic().sent_bytes);
        let next = if self.has_work() { Drain::Working } else { Drain::Idle { sent_bytes } };
        match (std::mem::replace(&mut self.drain, next), next) {
            (Drain::Idle { sent_bytes: earlier }, Drain::Idle { .. }) => {
                sent_bytes <= earlier + IDLE_BYTES_MAX
            }
            _ => false,
        }
    }

    fn stop_computing(&self) {
        for under_way in self.under_way.values() {
            under_way.control.cancel();
        }
    }

    /// Sends a message to the coordinator if the link is up. Ballots must not be lost, so they also stay in
    /// `uncounted`.
    async fn say(&self, message: WorkerMessage) {
        if let Some(peer) = &self.peer {
            // The message is dropped if the link has just gone down.
            let _ = peer.outbox.send(message).await;
        }
    }

    async fn handle_link(&mut self, event: LinkEvent) {
        match event {
            LinkEvent::Introducing(reply) => {
                self.note_engines();
                let resumes = self.uncounted.keys().chain(self.under_way.keys()).copied();
                // The link may have abandoned the attempt by now.
                let _ = reply.send(resumes.take(RESUMES_MAX).collect());
            }
            LinkEvent::Up { outbox, connection, operator, heartbeat } => {
                self.peer = Some(Peer { outbox, connection, heartbeat });
                self.domain.operator = operator.into();
                let computing = self.under_way.iter().filter_map(|(id, work)| Some((work.question?, *id)));
                let said = self.uncounted.values().flatten().filter(|said| said.ballot.audit.is_none());
                let said = said.map(|said| (answers::answered(&said.ballot), said.ballot.replica));
                self.resumed = computing.chain(said).collect();
                self.voice.cast(self.uncounted.values().flatten().cloned());
            }
            LinkEvent::Down => self.peer = None,
            LinkEvent::Message(message) => self.handle_message(message).await,
            LinkEvent::Refused(_) => {}
        }
    }

    async fn handle_message(&mut self, message: CoordinatorMessage) {
        match message {
            CoordinatorMessage::Lease(leases) => self.start(leases).await,
            CoordinatorMessage::Cancel { replicas } => {
                for replica in &replicas {
                    self.cancelled(replica);
                }
            }
            CoordinatorMessage::Counted { replicas } => {
                for replica in &replicas {
                    self.uncounted.remove(replica);
                }
            }
            CoordinatorMessage::Correct { replica, accepted } => self.correct(replica, accepted),
        }
    }

    fn cancelled(&mut self, replica: &ReplicaId) {
        if let Some(under_way) = self.under_way.remove(replica) {
            under_way.control.cancel();
            debug!(task = %replica.task, number = replica.number, "stopped: the replica was cancelled");
        }
        for said in self.uncounted.remove(replica).into_iter().flatten() {
            // An audit's finding concerns another worker's outcome and cannot be reused.
            if said.ballot.audit.is_none() {
                self.answers.keep(said);
            }
        }
    }

    async fn start(&mut self, leases: Vec<Lease>) {
        let Some(connection) = self.peer.as_ref().map(|peer| peer.connection.clone()) else { return };
        let mut to_compute = Vec::with_capacity(leases.len());
        for lease in leases {
            let replica = lease.replica;
            if let Some(reason) = self.refusal(&lease) {
                self.say(WorkerMessage::Failed { replica, reason }).await;
                continue;
            }
            self.quorums.note(replica, lease.quorum);
            let question = lease.audit.is_none().then(|| answers::question(&lease));
            if let Some(question) = question {
                if self.goes_on(&lease, &question) {
                    continue;
                }
                if let Some(said) = self.answers.take(&lease) {
                    self.answer_again(said);
                    continue;
                }
            }
            let control = control_of(&self.conduct);
            let under_way =
                UnderWay { control: control.clone(), witness: lease.witness, question, begun_as: replica };
            if self.under_way.insert(replica, under_way).is_none() {
                debug!(task = %replica.task, number = replica.number, formula = %lease.formula, "leased");
                to_compute.push((lease, control));
            }
        }
        self.executor.start(to_compute, &connection);
    }

    /// Reassigns a running computation to the new `lease`, and returns whether it did. A restarted
    /// coordinator has lost its leases, and leases the same work again before it cancels the old replicas. If
    /// the computation has already finished, its ballot moves to the cache for reuse.
    fn goes_on(&mut self, lease: &Lease, question: &Question) -> bool {
        let replica = lease.replica;
        let Some(earlier) = self.resumed.remove(question).filter(|earlier| earlier.task == replica.task)
        else {
            return false;
        };
        match self.under_way.remove(&earlier) {
            Some(work) if work.witness || !lease.witness => {
                debug!(task = %replica.task, number = replica.number, "leased again: the running computation continues");
                self.renamed.insert(work.begun_as, replica);
                self.under_way.insert(replica, work);
                true
            }
            // The new lease requires a witness, which the running computation does not produce.
            Some(work) => {
                work.control.cancel();
                false
            }
            None => {
                self.cancelled(&earlier);
                false
            }
        }
    }

    /// Returns the reason to refuse a lease, if there is one.
    fn refusal(&self, lease: &Lease) -> Option<String> {
        if self.under_way.len() >= UNDER_WAY_MAX {
            Some(format!("{UNDER_WAY_MAX} replicas are in progress on this worker, which is the limit"))
        } else if !self.engines.iter().any(|known| known.engine == lease.engine) {
            Some(format!("this worker introduced no engine of the kind {}", lease.engine))
        } else {
            None
        }
    }

    /// Casts a cached ballot for its new replica.
    fn answer_again(&mut self, mut said: Said<Ballot>) {
        let replica = said.ballot.replica;
        debug!(task = %replica.task, number = replica.number, "computed before: the answer is signed again");
        said.ballot.domain.operator.clone_from(&self.domain.operator);
        self.uncounted.insert(replica, vec![said.clone()]);
        self.voice.cast([said]);
    }

    /// Refreshes the engine list. Uncounted ballots from a GPU that has since failed are withdrawn, because
    /// they may be wrong.
    fn note_engines(&mut self) {
        self.engines = config::engines(&*self.gpus);
        let engines = &self.engines;
        let stands = |said: &Said<Ballot>| {
            let domain = &said.ballot.domain;
            engines.iter().any(|known| known.engine == domain.engine && *known.device == *domain.device)
        };
        self.uncounted.retain(|_, said| said.iter().all(stands));
        self.answers.retain(stands);
    }

    /// Reconnects if a GPU has left or re-entered service, because the coordinator learns a worker's engines
    /// only when it joins.
    fn join_again_if_gpus_changed(&mut self) {
        let introduced = self.engines.iter().filter(|known| known.engine == Engine::Gpu);
        if self.peer.is_some() && !introduced.eq(&self.gpus.introductions()) {
            info!("joining again to report the changed engines");
            // Dropping the outbox makes the link reconnect.
            self.peer = None;
            self.note_engines();
        }
    }

    async fn complete(&mut self, completed: Vec<Completed>) {
        for Completed { replica, result } in completed {
            let replica = self.renamed.remove(&replica).unwrap_or(replica);
            if matches!(result, Err(NotComputed::Cancelled)) {
                // The same replica may be running again if its job was paused and resumed.
                continue;
            }
            // A cancelled replica is not in the map, and needs no ballot.
            let under_way = self.under_way.remove(&replica);
            if self.conduct.is_silent {
                continue;
            }
            match (result, under_way) {
                (Ok(mut computed), Some(_)) => {
                    if !computed.stderr.is_empty() {
                        let runs =
                            computed.stderr.drain(..).map(|(run, text)| RunStderr { replica, run, text });
                        self.beat(runs.collect()).await;
                    }
                    let said = self.ballots(replica, computed);
                    self.uncounted.insert(replica, said.clone());
                    self.voice.cast(said);
                }
                (Ok(_), None) | (Err(NotComputed::Cancelled), _) => {}
                (Err(NotComputed::Failed(reason)), _) => self.fail(replica, reason).await,
                (Err(NotComputed::TooLarge(error)), _) => {
                    self.too_large = self.too_large.into_iter().chain([error.needed_bytes]).min();
                    self.fail(replica, error.to_string()).await;
                }
                (Err(NotComputed::Broken(fault)), _) => {
                    self.fail(replica, fault.to_string()).await;
                    self.broken = Some(fault);
                }
            }
        }
    }

    /// Reports that this worker cannot run a replica.
    async fn fail(&self, replica: ReplicaId, mut reason: String) {
        reason.truncate(reason.floor_char_boundary(TEXT_BYTES_MAX));
        warn!(task = %replica.task, %reason, "cannot run a replica");
        self.say(WorkerMessage::Failed { replica, reason }).await;
    }

    fn ballots(&self, replica: ReplicaId, computed: Computed) -> Vec<Said<Ballot>> {
        let Computed { short, digest, contradiction, formula, engine, elapsed, audited, .. } = computed;
        let FailureDomain { operator, build, .. } = self.domain.clone();
        let domain =
            FailureDomain { operator, engine: engine.engine, formula, device: engine.device.into(), build };
        let compute_us = u64::try_from(elapsed.as_micros()).unwrap_or(u64::MAX);
        let said = |digest, outcome| {
            let ballot = Ballot {
                replica,
                worker: self.key.node_id(),
                digest,
                domain: domain.clone(),
                audit: audited,
                trace: None,
            };
            Said { ballot, outcome, compute_us }
        };
        let mut all = vec![said(digest, short)];
        all.extend(contradiction.map(|digest| said(digest, None)));
        all
    }

    fn correct(&mut self, replica: ReplicaId, accepted: Digest) {
        let Some(peer) = &self.peer else { return };
        warn!(task = %replica.task, %accepted, "outvoted: fetching the accepted outcome");
        let (connection, store) = (peer.connection.clone(), Arc::clone(&self.store));
        let (quorum, corrected) = (self.quorums.of(&replica), self.corrected.clone());
        task::spawn(async move {
            match correction::obey(&connection, &store, replica, accepted, quorum).await {
                Ok(()) => {
                    info!(task = %replica.task, "corrected");
                    // The receiver is closed only when the worker stops.
                    let _ = corrected.send((replica, accepted)).await;
                }
                Err(error) => warn!(task = %replica.task, %error, "not corrected"),
            }
        });
    }

    async fn beat(&mut self, mut stderr: Vec<RunStderr>) {
        if self.conduct.is_silent {
            return;
        }
        if self.peer.is_some() && self.too_large.is_some_and(|bytes| self.executor.has_room_again(bytes)) {
            info!("joining again: there is memory now for a task that was too large");
            (self.peer, self.too_large) = (None, None);
        }
        let computing =
            self.under_way.iter().map(|(replica, under_way)| (*replica, under_way.control.permille()));
        let under_way: Vec<(ReplicaId, u16)> = computing.collect();
        // An idle worker also sends a heartbeat, with an empty list.
        let (first, rest) = under_way.split_at(under_way.len().min(HEARTBEAT_REPLICAS_MAX));
        for part in std::iter::once(first).chain(rest.chunks(HEARTBEAT_REPLICAS_MAX)) {
            let (draining, stderr) = (self.drain != Drain::No, std::mem::take(&mut stderr));
            self.say(WorkerMessage::Heartbeat { under_way: part.to_vec(), draining, stderr }).await;
        }
    }
}
