//! Provides a test cluster without I/O: the vote's state machine, scripted workers, and a message queue that
//! delivers in seeded random order.

use std::collections::{BTreeMap, VecDeque};

use job::{
    Stage,
    answers::Version,
    capability::Need,
    claims::SearchStage,
    comparison::{Difference, Finding},
    digits::{Constant, Digits},
    outcome::Outcome,
    policy::Policy,
    task::{Task, Weight},
};

pub(crate) use crate::behaviour::{FakeAuditor, FakeBehaviour};
use record::{
    ledger::{Dropped, Enrolment, Entry, Record},
    verdict::{TaskCertificate, Verdict},
};
use vote::{
    Config, Input, Machine, Output, Rejected, Takeover, TakeoverError, TaskTerms, Tasks,
    liveness::LivenessConfig,
};
use wire::{
    audited::Audited,
    ballot::{Ballot, ReplicaId, SignedBallot},
    capability::Capabilities,
    digest::{Digest, Domain},
    domain::{Engine, FailureDomain},
    formula::Formula,
    identity::{NodeId, SecretKey},
    ids::JobId,
    memory::TooLarge,
    message::{AuditOrder, EngineIntroduction},
    status::{JobState, Liveness},
    topology::CoreTopology,
    unit::Unit,
};

/// A worker's cores or cards, which compute its tasks in turn.
pub(crate) struct FakeHardware {
    pub(crate) units: Vec<Unit>,
    pub(crate) topology: CoreTopology,
    /// Takes the unit and the number of the worker's earlier answers.
    pub(crate) is_wrong: fn(Option<Unit>, u64) -> bool,
    /// The unit that every ballot names instead of the true one.
    pub(crate) claim: Option<Unit>,
    pub(crate) answers: u64,
}

impl Default for FakeHardware {
    fn default() -> Self {
        Self {
            units: Vec::new(),
            topology: CoreTopology::default(),
            is_wrong: |_, _| false,
            claim: None,
            answers: 0,
        }
    }
}

pub(crate) struct FakeWorker {
    pub(crate) key: SecretKey,
    pub(crate) operator: String,
    pub(crate) engine: Engine,
    pub(crate) device: String,
    pub(crate) build: String,
    pub(crate) behaviour: FakeBehaviour,
    pub(crate) auditing: FakeAuditor,
    pub(crate) hardware: FakeHardware,
    pub(crate) connected: bool,
    /// The newest answer version that the worker supports.
    pub(crate) capabilities: Capabilities,
    pub(crate) stored: BTreeMap<u64, Digest>,
}

/// The kind of a message that was sent to a worker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SentKind {
    Lease,
    Correction,
}

#[derive(Clone)]
struct ClusterTasks {
    tasks: u64,
    engines: &'static [Engine],
    needs: Vec<Need>,
    /// The number of leading tasks on which all later tasks depend.
    first_stage: u64,
    grows_to: u64,
    has_searches: bool,
    presumption: Presumption,
}

/// What a plan that grows says about its next stage.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Presumption {
    Nothing,
    Right,
    /// The plan presumes tasks that differ from the ones that follow.
    Wrong,
}

impl Tasks for ClusterTasks {
    fn count(&self) -> u64 {
        self.tasks
    }
    fn presumed_count(&self) -> u64 {
        if self.presumption == Presumption::Nothing { 0 } else { STAGE_TASKS }
    }
    fn terms(&self, index: u64) -> TaskTerms {
        let is_mispredicted = index >= self.tasks && self.presumption == Presumption::Wrong;
        let terms = TaskTerms::of(&task(if is_mispredicted { index + 1000 } else { index }));
        // Workers would take all light tasks at once.
        let is_heavy = self.has_searches || self.presumption != Presumption::Nothing;
        let weight = if is_heavy { Weight::Heavy } else { terms.weight };
        TaskTerms { engines: self.engines, needs: self.needs.clone(), weight, ..terms }
    }
    fn prerequisites(&self, index: u64) -> u64 {
        if index < self.first_stage { 0 } else { self.first_stage }
    }
    fn may_grow(&self) -> bool {
        self.grows_to > 0
    }
    fn may_have_searches(&self) -> bool {
        self.has_searches
    }
    fn has_fallback(&self, index: u64) -> bool {
        self.may_grow() && index == TASK_WITH_FALLBACK
    }
}

pub(crate) fn task(index: u64) -> Task {
    // This constant has two formulas.
    Task::Digits(Digits { constant: Constant::E, decimals: 100 + index })
}

pub(crate) fn truth(index: u64) -> Digest {
    Digest::of(Domain::Outcome, format!("truth {index}").as_bytes())
}

pub(crate) fn lie(index: u64, liar: u8) -> Digest {
    Digest::of(Domain::Outcome, format!("lie {liar} {index}").as_bytes())
}

pub(crate) fn difference() -> Difference {
    let [point, fast, reference] = ["n = 12", "true", "false"].map(str::to_owned);
    Difference { point, fast, reference, ..Difference::default() }
}

/// The number of tasks in each stage of a plan that grows.
pub(crate) const STAGE_TASKS: u64 = 2;
/// In a plan that grows, this task has a fallback.
pub(crate) const TASK_WITH_FALLBACK: u64 = 3;

pub(crate) const JOB: JobId = JobId([7; 16]);

/// Builds the takeover of a follower that is elected with this log. `holds` is whether it has the accepted
/// outcomes.
pub(crate) fn takeover(log: &[Entry], holds: bool, plan: impl Fn(JobId) -> Box<dyn Tasks>) -> Takeover {
    let mut state = record::state::State::default();
    for entry in log {
        assert_eq!(state.apply(entry), []);
    }
    let unheld = (0..state.size()).filter(|_| !holds).collect();
    let entry = |position| Ok(log.get(usize::try_from(position).expect("the log is short")).cloned());
    Takeover::read::<TakeoverError>(state, &unheld, |job| Ok(plan(job)), entry).expect("the plans match")
}

pub(crate) struct VoteCluster {
    pub(crate) machine: Machine,
    pub(crate) workers: Vec<FakeWorker>,
    pub(crate) now_ms: u64,
    pub(crate) verdicts: BTreeMap<u64, Verdict>,
    /// Captured when each verdict was announced.
    pub(crate) certificates: BTreeMap<u64, TaskCertificate>,
    pub(crate) over: Option<JobState>,
    pub(crate) leases: Vec<(NodeId, ReplicaId, Formula)>,
    pub(crate) cancelled: Vec<ReplicaId>,
    /// Pairs of auditor and prover.
    pub(crate) audits: Vec<(NodeId, NodeId)>,
    pub(crate) comparisons: Vec<(NodeId, ReplicaId)>,
    /// The entries that a ledger would contain.
    pub(crate) records: Vec<Entry>,
    /// The engines that can compute the tasks.
    pub(crate) engines: &'static [Engine],
    /// The answer version of the tasks.
    pub(crate) needs: Vec<Need>,
    /// The number of leading tasks on which all later tasks depend. 0 means no dependencies.
    pub(crate) first_stage: u64,
    /// The number of tasks up to which the plan grows. 0 means that it cannot.
    pub(crate) grows_to: u64,
    pub(crate) presumption: Presumption,
    /// No worker answers this task until [`VoteCluster::end_stall`].
    pub(crate) stalled: Option<u64>,
    /// The tasks whose true outcome decides a search, each with the first task after that search.
    pub(crate) deciding: BTreeMap<u64, u64>,
    /// Every liveness change, with its time.
    pub(crate) liveness_changes: Vec<(u64, NodeId, Liveness)>,
    /// The leases and corrections in the order in which they were sent.
    pub(crate) sent: Vec<(NodeId, SentKind)>,
    /// If set, collects the workers that are asked for an outcome, and the test reports the end of each fetch.
    pub(crate) open_fetches: Option<Vec<NodeId>>,
    liveness: Option<LivenessConfig>,
    queue: VecDeque<Input>,
    seed: u64,
    closed: bool,
    tasks: u64,
}

impl VoteCluster {
    pub(crate) fn new(closed: bool, seed: u64) -> Self {
        Self::with_liveness(closed, seed, None)
    }

    /// Enables failure detection if `detector_config` is given. Connected workers that are not silent then send
    /// heartbeats as time passes.
    pub(crate) fn with_liveness(closed: bool, seed: u64, detector_config: Option<LivenessConfig>) -> Self {
        let liveness = detector_config;
        // Most tests are about expiring leases. Only `pace` tests the reassignment of stragglers.
        let config =
            Config { electorate_closed: closed, liveness, reviews_progress: false, ..Config::default() };
        Self {
            machine: Machine::new(config, [seed.to_le_bytes()[0]; 32]),
            workers: Vec::new(),
            now_ms: 0,
            verdicts: BTreeMap::new(),
            certificates: BTreeMap::new(),
            over: None,
            leases: Vec::new(),
            cancelled: Vec::new(),
            audits: Vec::new(),
            comparisons: Vec::new(),
            records: Vec::new(),
            engines: &[Engine::Cpu, Engine::Gpu],
            needs: Vec::new(),
            first_stage: 0,
            grows_to: 0,
            presumption: Presumption::Nothing,
            stalled: None,
            deciding: BTreeMap::new(),
            liveness_changes: Vec::new(),
            sent: Vec::new(),
            open_fetches: None,
            liveness: detector_config,
            queue: VecDeque::new(),
            seed,
            closed,
            tasks: 0,
        }
    }

    pub(crate) fn add(&mut self, operator: &str, behaviour: FakeBehaviour) -> NodeId {
        self.add_with(operator, behaviour, Engine::Cpu)
    }

    pub(crate) fn add_with(&mut self, operator: &str, behaviour: FakeBehaviour, engine: Engine) -> NodeId {
        self.add_on(operator, behaviour, engine, &format!("{engine} device"))
    }

    pub(crate) fn add_on(
        &mut self,
        operator: &str,
        behaviour: FakeBehaviour,
        engine: Engine,
        device: &str,
    ) -> NodeId {
        let number = u8::try_from(self.workers.len()).expect("a test has few workers");
        let key = SecretKey::from_seed(&[number + 1; 32]);
        let id = key.node_id();
        self.workers.push(FakeWorker {
            key,
            operator: operator.to_owned(),
            engine,
            device: device.to_owned(),
            build: "test".to_owned(),
            behaviour,
            auditing: FakeAuditor::Honest,
            hardware: FakeHardware::default(),
            connected: false,
            capabilities: job::task::worker_capabilities(&[]),
            stored: BTreeMap::new(),
        });
        self.join(id);
        id
    }

    pub(crate) fn worker(&mut self, id: NodeId) -> &mut FakeWorker {
        self.workers.iter_mut().find(|worker| worker.key.node_id() == id).expect("a worker of this cluster")
    }

    pub(crate) fn join(&mut self, id: NodeId) {
        self.join_with(id, Vec::new());
    }

    pub(crate) fn join_with(&mut self, id: NodeId, resumes: Vec<ReplicaId>) {
        let worker = self.worker(id);
        worker.connected = true;
        let input = Input::WorkerJoined {
            worker: id,
            operator: worker.operator.clone(),
            engines: vec![EngineIntroduction { engine: worker.engine, device: worker.device.clone() }],
            slots: 2,
            capabilities: worker.capabilities.clone(),
            resumes,
            units: worker.hardware.units.clone(),
            topology: worker.hardware.topology.clone(),
            continuity: vote::Continuity::default(),
        };
        let worker = self.worker(id);
        let operator = worker.operator.clone();
        let engines = vec![EngineIntroduction { engine: worker.engine, device: worker.device.clone() }];
        let name = id.short();
        let build = worker.build.clone();
        self.record(Record::Enrolled(Enrolment { worker: id, name, operator, engines, build }));
        self.handle(input).expect("joining is always possible");
    }

    pub(crate) fn record(&mut self, record: Record) {
        self.machine.record(record, self.now_ms);
    }

    /// Restarts the coordinator from its records and drops all messages in flight. `holds` is whether the
    /// coordinator still has the accepted outcomes.
    pub(crate) fn crash(&mut self, holds: bool) {
        self.queue.clear();
        let electorate_closed = self.closed;
        let liveness = self.liveness;
        let config = Config { electorate_closed, liveness, reviews_progress: false, ..Config::default() };
        self.machine = Machine::new(config, [self.seed.to_le_bytes()[1]; 32]);
        let tasks = self.cluster_tasks();
        self.machine.take_over(takeover(&self.records, holds, |_| Box::new(tasks.clone())), self.now_ms);
        self.queue.extend(self.decided_searches());
        self.drain_outputs();
        let connected: Vec<NodeId> = self
            .workers
            .iter()
            .filter(|worker| worker.connected)
            .map(|worker| worker.key.node_id())
            .collect();
        for id in connected {
            self.join(id);
        }
    }

    pub(crate) fn disconnect(&mut self, id: NodeId) {
        self.worker(id).connected = false;
        self.handle(Input::WorkerLost { worker: id }).expect("a joined worker can be lost");
    }

    pub(crate) fn submit(&mut self, policy: Policy, tasks: u64) {
        self.submit_as(JOB, policy, tasks);
    }

    pub(crate) fn submit_as(&mut self, job: JobId, policy: Policy, tasks: u64) {
        self.tasks = tasks;
        let tasks = Box::new(self.cluster_tasks());
        let mut input = Input::synthetic_job(job, policy, tasks);
        if let Input::JobSubmitted { submitted, .. } = &mut input
            && Version::allows_objections(&self.needs)
        {
            submitted.answers = Version::Ninth;
        }
        self.handle(input).expect("a new job is accepted");
    }

    /// Returns what a driver reports about the outcomes that are accepted so far.
    fn decided_searches(&self) -> Vec<Input> {
        let is_true = |index: u64| self.verdicts.get(&index) == Some(&Verdict::Accepted(truth(index)));
        let decided = self.deciding.iter().filter(|(index, _)| is_true(**index));
        decided.map(|(&index, &end)| Input::SearchDecided(Dropped { job: JOB, index, end })).collect()
    }

    fn cluster_tasks(&self) -> ClusterTasks {
        let Self { tasks, engines, first_stage, grows_to, .. } = *self;
        ClusterTasks {
            tasks,
            engines,
            needs: self.needs.clone(),
            first_stage,
            grows_to,
            has_searches: !self.deciding.is_empty(),
            presumption: self.presumption,
        }
    }

    /// Has the workers answer their leases of the stalled task.
    pub(crate) fn end_stall(&mut self) {
        let stalled = self.stalled.take();
        for (worker, replica, formula) in self.leases.clone() {
            if Some(replica.index) == stalled {
                self.answer(worker, replica, formula);
            }
        }
    }

    pub(crate) fn handle(&mut self, input: Input) -> Result<(), Rejected> {
        let result = self.machine.handle(input, self.now_ms);
        self.drain_outputs();
        result
    }

    /// Signs a ballot with the key of worker `id`.
    pub(crate) fn ballot(
        &mut self,
        id: NodeId,
        replica: ReplicaId,
        formula: Formula,
        digest: Digest,
    ) -> SignedBallot {
        let worker = self.worker(id);
        let domain = FailureDomain {
            operator: worker.operator.clone().into(),
            engine: worker.engine,
            formula,
            device: worker.device.clone().into(),
            build: worker.build.clone().into(),
        };
        Ballot { replica, worker: id, digest, domain, audit: None, trace: None }.sign(&worker.key)
    }

    /// Signs an audit ballot that passes or rejects an outcome.
    pub(crate) fn audit_ballot(
        &mut self,
        id: NodeId,
        replica: ReplicaId,
        order: AuditOrder,
        passes: bool,
    ) -> SignedBallot {
        let audited = Audited {
            outcome: order.outcome,
            prover: order.prover,
            seed: [replica.number.to_le_bytes()[0]; 32],
        };
        let digest = if passes { order.outcome } else { audited.rejection() };
        let Ballot { domain, .. } = self.ballot(id, replica, Formula::Audit, digest).ballot;
        let key = &self.worker(id).key;
        Ballot { replica, worker: id, digest, domain, audit: Some(audited), trace: None }.sign(key)
    }

    /// Signs the result of a comparison.
    pub(crate) fn finding(
        &mut self,
        id: NodeId,
        replica: ReplicaId,
        formula: Formula,
        difference: Option<Difference>,
    ) -> Input {
        let finding = Finding::new(difference);
        let ballot = self.ballot(id, replica, formula, Outcome::digest_of_bytes(&finding.to_bytes()));
        Input::FindingCast {
            ballot: ballot.authenticate().expect("signed by its worker"),
            finding,
            compute_us: 10,
        }
    }

    fn compare(&mut self, id: NodeId, replica: ReplicaId) {
        self.comparisons.push((id, replica));
        let input = match self.worker(id).behaviour {
            FakeBehaviour::Silent => return,
            FakeBehaviour::Fails => {
                Input::ReplicaFailed { worker: id, replica, reason: "broken".to_owned(), lacks_memory: false }
            }
            FakeBehaviour::Objects | FakeBehaviour::Confirms => {
                self.finding(id, replica, Formula::Audit, Some(difference()))
            }
            _ => self.finding(id, replica, Formula::Audit, None),
        };
        self.queue.push_back(input);
    }

    fn audit(&mut self, id: NodeId, replica: ReplicaId, order: AuditOrder) {
        if self.worker(id).behaviour == FakeBehaviour::Objects {
            return self.answer(id, replica, Formula::Audit);
        }
        let is_right = order.outcome == truth(replica.index)
            && self.worker(order.prover).behaviour != FakeBehaviour::GivesBadWitness;
        let is_silent = self.worker(id).behaviour == FakeBehaviour::Silent;
        let findings: &[bool] = match self.worker(id).auditing {
            _ if is_silent => &[],
            FakeAuditor::Honest if is_right => &[true],
            FakeAuditor::Honest | FakeAuditor::RejectsAll => &[false],
            FakeAuditor::PassesAll => &[true],
            FakeAuditor::Equivocates => &[true, false],
        };
        self.audits.push((id, order.prover));
        for passes in findings {
            let ballot = self.audit_ballot(id, replica, order, *passes);
            let ballot = ballot.authenticate().expect("signed by its worker");
            self.queue.push_back(Input::BallotCast {
                ballot,
                outcome_held: false,
                compute_us: 10,
                unit: None,
            });
        }
    }

    pub(crate) fn cast(&mut self, ballot: SignedBallot) -> Result<(), Rejected> {
        let ballot = ballot.authenticate().expect("signed by its worker");
        self.handle(Input::BallotCast { ballot, outcome_held: false, compute_us: 10, unit: None })
    }

    /// The reason why the job is waiting.
    pub(crate) fn waiting(&self) -> Option<String> {
        self.machine.progress(JOB)?.waiting
    }

    fn random(&mut self, bound: usize) -> usize {
        // SplitMix64 (Steele, Lea, Flood 2014).
        self.seed = self.seed.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.seed;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        usize::try_from((z ^ (z >> 31)) % bound as u64).expect("below a usize")
    }

    /// Executes the machine's outputs and queues the workers' responses.
    fn drain_outputs(&mut self) {
        while let Some(output) = self.machine.poll_output() {
            match output {
                Output::Lease { worker, replica, formula, audit, .. } => {
                    self.leases.push((worker, replica, formula));
                    self.sent.push((worker, SentKind::Lease));
                    match audit {
                        Some(order) => self.audit(worker, replica, order),
                        None => self.answer(worker, replica, formula),
                    }
                }
                Output::Compare { worker, replica, .. } => self.compare(worker, replica),
                Output::FetchEvidence { job, index, order, .. } => {
                    let AuditOrder { prover, outcome, .. } = order;
                    let worker = self.worker(prover);
                    let delivers = worker.stored.get(&index) == Some(&outcome)
                        && worker.behaviour != FakeBehaviour::WithholdsEvidence;
                    self.queue.push_back(if delivers {
                        Input::EvidenceHeld { job, index, prover }
                    } else {
                        Input::EvidenceWithheld { job, index, prover }
                    });
                }
                // Verdicts and job ends are tracked only for `JOB`, the single job of most tests.
                Output::Announce { job, .. } | Output::JobOver { job, .. } if job != JOB => {}
                Output::Announce { index, verdict, .. } => {
                    self.certificates.extend(self.machine.certificate(JOB, index).map(|it| (index, it)));
                    let before = self.verdicts.insert(index, verdict);
                    assert_eq!(before, None, "task {index} was decided twice");
                    self.queue.extend(self.decided_searches());
                }
                Output::Fetch { worker, job, index, digest } => {
                    if let Some(fetches) = &mut self.open_fetches {
                        fetches.push(worker);
                        continue;
                    }
                    let holds = self.worker(worker).stored.get(&index) == Some(&digest);
                    self.queue.push_back(if holds {
                        Input::OutcomeHeld { job, index }
                    } else {
                        Input::OutcomeWithheld { job, index, worker }
                    });
                }
                Output::Correct { worker, replica, accepted } => {
                    self.sent.push((worker, SentKind::Correction));
                    if self.worker(worker).behaviour != FakeBehaviour::Silent {
                        self.worker(worker).stored.insert(replica.index, accepted);
                        self.queue.push_back(Input::CorrectionAcknowledged {
                            worker,
                            replica,
                            digest: accepted,
                        });
                    }
                }
                Output::JobOver { state, .. } => {
                    assert_eq!(self.over, None, "a job ends once");
                    self.over = Some(state);
                }
                Output::Cancel { replica, .. } => self.cancelled.push(replica),
                Output::LivenessChanged { worker, liveness } => {
                    self.liveness_changes.push((self.now_ms, worker, liveness));
                }
                Output::Counted { .. }
                | Output::Pace { .. }
                | Output::Screening { .. }
                | Output::Quarantine { .. }
                | Output::Readmit { .. } => {}
                Output::PlanStage { job } => {
                    let closed = self.machine.progress(job).expect("the job is known").closed();
                    assert_eq!(closed, self.tasks, "a stage follows the verdicts on all needed tasks");
                    for decided in self.decided_searches() {
                        self.machine.handle(decided, self.now_ms).expect("the task is accepted");
                    }
                    let tasks =
                        Box::new(ClusterTasks { tasks: self.tasks + STAGE_TASKS, ..self.cluster_tasks() });
                    let stage = Stage::Search(SearchStage::Window { after: self.tasks });
                    self.queue.push_back(if self.tasks < self.grows_to {
                        Input::StagePlanned { job, stage, tasks }
                    } else {
                        Input::PlanCompleted { job }
                    });
                }
                Output::Record(entry) => {
                    if let Record::Extended { tasks, .. } = entry.record {
                        self.tasks = tasks;
                    }
                    self.records.push(*entry);
                }
            }
        }
    }

    /// Returns the unit that a worker's next ballot names, and whether the hardware gets that answer wrong.
    fn compute(&mut self, id: NodeId) -> (Option<Unit>, bool) {
        let held: Vec<Unit> = self.machine.state().units().quarantined(&id).map(|(unit, _)| unit).collect();
        let hardware = &mut self.worker(id).hardware;
        let earlier = hardware.answers;
        hardware.answers += 1;
        let usable = hardware.units.iter().copied().filter(|unit| !held.contains(unit));
        let unit = usable.cycle().nth(usize::try_from(earlier).expect("a test has few answers"));
        (hardware.claim.or(unit), (hardware.is_wrong)(unit, earlier))
    }

    fn answer(&mut self, id: NodeId, replica: ReplicaId, formula: Formula) {
        let index = replica.index;
        if self.stalled == Some(index) {
            return;
        }
        let (unit, is_wrong) = self.compute(id);
        let digests = match self.worker(id).behaviour {
            _ if is_wrong => vec![lie(index, id.0[0])],
            FakeBehaviour::Lies(liar) => vec![lie(index, liar)],
            FakeBehaviour::Silent => vec![],
            FakeBehaviour::WrongByFirstFormula if task(index).formulas().first() == Some(&formula) => {
                vec![lie(index, 0)]
            }
            FakeBehaviour::TooSmallFor(large) if index == large => {
                let reason = TooLarge { needed_bytes: 2, available_bytes: 1 }.to_string();
                self.queue.push_back(Input::ReplicaFailed {
                    worker: id,
                    replica,
                    reason,
                    lacks_memory: true,
                });
                vec![]
            }
            FakeBehaviour::Objects => {
                let objection = self.finding(id, replica, formula, Some(difference()));
                self.queue.push_back(objection);
                vec![]
            }
            FakeBehaviour::Honest
            | FakeBehaviour::TooSmallFor(_)
            | FakeBehaviour::Confirms
            | FakeBehaviour::GivesBadWitness
            | FakeBehaviour::WithholdsEvidence
            | FakeBehaviour::WrongByFirstFormula => vec![truth(index)],
            FakeBehaviour::Equivocates => vec![truth(index), lie(index, 0)],
            FakeBehaviour::Fails => {
                let reason = "out of memory".to_owned();
                self.queue.push_back(Input::ReplicaFailed {
                    worker: id,
                    replica,
                    reason,
                    lacks_memory: false,
                });
                vec![]
            }
        };
        for digest in digests {
            self.worker(id).stored.insert(index, digest);
            let ballot =
                self.ballot(id, replica, formula, digest).authenticate().expect("signed by its worker");
            self.queue.push_back(Input::BallotCast { ballot, outcome_held: false, compute_us: 10, unit });
        }
    }

    /// Delivers one randomly chosen message. Returns `false` if the queue is empty.
    pub(crate) fn deliver_one(&mut self) -> bool {
        if self.queue.is_empty() {
            return false;
        }
        let at = self.random(self.queue.len());
        let input = self.queue.remove(at).expect("in bounds");
        // A late message, or one about a finished job, may be rejected. `drain_outputs` and the final
        // assertions check that it then changes nothing.
        let _ = self.handle(input);
        true
    }

    /// Delivers all messages, and advances the clock whenever the queue is empty, until the job ends or no
    /// timer is left.
    pub(crate) fn run(&mut self) {
        // With heartbeats, time advances in small steps, so a lower limit detects a stuck cluster sooner.
        let steps_max = if self.liveness.is_some() { 10_000 } else { 100_000 };
        for _ in 0..steps_max {
            if self.deliver_one() {
                continue;
            }
            if self.over.is_some() {
                return;
            }
            let Some(at_ms) = self.machine.next_timeout_ms() else { return };
            self.pass_until(at_ms);
        }
        panic!("the cluster never becomes idle");
    }

    /// Delivers all messages without advancing the clock.
    pub(crate) fn run_until_idle(&mut self) {
        while self.deliver_one() {}
    }

    /// Advances the clock towards `at_ms` by at most one heartbeat interval.
    fn pass_until(&mut self, at_ms: u64) {
        let heartbeat_ms = self.liveness.map_or(u64::MAX, |detector_config| detector_config.heartbeat_ms());
        self.now_ms = self.now_ms.max(at_ms.min(self.now_ms.saturating_add(heartbeat_ms)));
        let beating: Vec<NodeId> = self
            .workers
            .iter()
            .filter(|worker| {
                worker.connected && worker.behaviour != FakeBehaviour::Silent && self.liveness.is_some()
            })
            .map(|worker| worker.key.node_id())
            .collect();
        for worker in beating {
            self.handle(Input::Heartbeat { worker, in_progress: Vec::new() })
                .expect("the heartbeat is valid");
        }
        self.machine.handle_timeout(self.now_ms);
        self.drain_outputs();
    }

    /// Advances the clock by `time_ms`, one heartbeat at a time, without delivering messages.
    pub(crate) fn pass_ms(&mut self, time_ms: u64) {
        let until_ms = self.now_ms + time_ms;
        while self.now_ms < until_ms {
            let wake_ms = self.machine.next_timeout_ms().unwrap_or(u64::MAX);
            self.pass_until(wake_ms.max(self.now_ms + 1).min(until_ms));
        }
    }
}
