//! Wraps the real machine in a decider with one deliberate bug. The wrapper either decides by its own faulty
//! count, or loses, repeats or misdirects an output.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use driver::Decider;
use job::policy::Policy;
use record::{
    ledger::{Decided, Entry, Record},
    state::{RuleViolation, State},
    verdict::Verdict,
};
use simulator::decider::SimDecider;
use vote::{Config, Input, Machine, Output, Rejected, TaskTerms, Tasks, tally::Tally};
use wire::{
    ballot::{Ballot, CountedBallot, ReplicaId, SignedBallot},
    bundle::BundleItem,
    digest::Digest,
    identity::NodeId,
    ids::JobId,
    status::Liveness,
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Bug {
    None,
    /// One ballot fewer than the quorum is enough.
    QuorumOffByOne,
    /// A duplicate ballot is counted again.
    CountsTwice,
    /// A majority of the initial replicas is enough, even after seats were added.
    BarDoesNotGrow,
    /// Each verdict is announced twice.
    AnnouncesAgain,
    /// Corrections are dropped.
    CorrectsNobody,
    /// Six of every seven leases are dropped without the machine's knowledge.
    LosesLeases,
    /// A verdict is announced before it is recorded.
    AnnouncesBeforeTheSync,
    /// Verdicts are announced but never recorded.
    WritesNothing,
    /// A restart loses the verdict on each job's first task.
    ForgetsVerdicts,
    /// When a job finishes, its last replica is leased again.
    LeasesDecidedTasks,
    /// Workers on standby get leases.
    LeasesToTheSilent,
    /// When one ballot of a bundle is refused, the later ones are refused too.
    DropsTheRestOfABundle,
    /// When one ballot of a bundle is refused, the later ones are silently dropped.
    LosesTheRestOfABundle,
    /// A duplicate bundle is counted again.
    CountsBundlesTwice,
    /// A majority is accepted without the audits that the policy requires.
    AcceptsWithoutAudits,
    /// A prover counts as an auditor of its own outcome.
    VouchesForItself,
    /// One rejection strikes an outcome out, and later audits of it are ignored.
    OneRejectionStrikesOut,
    /// Engines in quarantine get leases.
    LeasesToTheQuarantined,
    /// A restart loses all quarantines.
    ForgetsQuarantines,
    QuarantinesNobody,
    /// A quarantined engine is readmitted at once.
    LetsBackAtOnce,
    /// The id of a dependent task leaves out the digests of its inputs.
    IdsIgnoreInputs,
    /// A dependent task begins while one of its prerequisites is still open.
    BeginsOneTaskEarly,
}

/// A job's tasks, as a machine with a bug about dependent tasks treats them.
struct PlantedTasks {
    bug: Bug,
    tasks: Box<dyn Tasks>,
}

impl Tasks for PlantedTasks {
    fn count(&self) -> u64 {
        self.tasks.count()
    }

    fn terms(&self, index: u64) -> TaskTerms {
        self.tasks.terms(index)
    }

    fn note_accepted(&mut self, index: u64, digest: Digest) {
        if self.bug != Bug::IdsIgnoreInputs {
            self.tasks.note_accepted(index, digest);
        }
    }

    fn prerequisites(&self, index: u64) -> u64 {
        self.tasks.prerequisites(index).saturating_sub(u64::from(self.bug == Bug::BeginsOneTaskEarly))
    }
}

/// Maps a task and a prover to the first auditor that rejected the prover.
type Struck = BTreeMap<(JobId, u64, NodeId), NodeId>;

impl Bug {
    /// Returns whether the faulty count applies to policies with audits. Otherwise it applies to policies
    /// without audits.
    fn is_about_audits(self) -> bool {
        matches!(self, Self::AcceptsWithoutAudits | Self::VouchesForItself)
    }
}

pub(super) struct Planted {
    bug: Bug,
    machine: Machine,
    policies: BTreeMap<JobId, Policy>,
    /// Every accepted ballot in order, for the faulty count.
    counted: BTreeMap<(JobId, u64), Vec<SignedBallot>>,
    /// The tasks that the wrapper decided before the machine did.
    decided: BTreeSet<(JobId, u64)>,
    last_lease: Option<Output>,
    standby: Option<NodeId>,
    outputs: VecDeque<Output>,
    leases: u64,
    /// The rejection of an earlier ballot in the current bundle.
    refused: Option<Rejected>,
    /// Every bundle of two or more ballots that has arrived.
    bundles: BTreeSet<Vec<(NodeId, ReplicaId)>>,
    is_replay: bool,
    struck: Struck,
}

impl Planted {
    pub(super) fn new(bug: Bug, config: Config, seed: [u8; 32]) -> Self {
        Self {
            bug,
            machine: Machine::new(
                Config { quarantines: config.quarantines && bug != Bug::QuarantinesNobody, ..config },
                seed,
            ),
            policies: BTreeMap::new(),
            counted: BTreeMap::new(),
            decided: BTreeSet::new(),
            last_lease: None,
            standby: None,
            outputs: VecDeque::new(),
            leases: 0,
            refused: None,
            bundles: BTreeSet::new(),
            is_replay: false,
            struck: Struck::new(),
        }
    }

    /// Returns whether a digest has won by the faulty count.
    fn wins(&self, job: JobId, ballots: &[SignedBallot], digest: Digest) -> bool {
        let Some(policy) = self.policies.get(&job) else { return false };
        let rule = policy.audit_rule();
        if rule.is_some() != self.bug.is_about_audits() {
            return false;
        }
        let agreeing = || ballots.iter().map(|signed| &signed.ballot).filter(|cast| cast.digest == digest);
        let ballot_count = agreeing().count();
        let voters = agreeing().map(|cast| cast.worker).collect::<BTreeSet<_>>().len();
        let quorum = policy.quorum as usize;
        match self.bug {
            Bug::QuorumOffByOne => voters + 1 >= quorum,
            Bug::CountsTwice | Bug::CountsBundlesTwice => {
                ballot_count >= quorum && 2 * ballot_count > policy.replicas as usize
            }
            Bug::BarDoesNotGrow => voters >= quorum && 2 * voters > policy.replicas as usize,
            Bug::AcceptsWithoutAudits => {
                let computed = agreeing().filter(|cast| cast.audit.is_none()).count();
                rule.is_some_and(|rule| !rule.is_single_prover)
                    && computed >= quorum
                    && 2 * computed > policy.replicas as usize
            }
            Bug::VouchesForItself => rule.is_some_and(|rule| {
                let passes = agreeing().filter(|cast| cast.audit.is_some()).count();
                rule.is_single_prover && ballot_count + 1 >= quorum && passes + 1 >= rule.passes as usize
            }),
            _ => false,
        }
    }

    /// Decides a task and emits the outputs that the machine would.
    fn decide(&mut self, ballots: Vec<SignedBallot>, accepted: Digest) {
        let Some(replica) = ballots.first().map(|signed| signed.ballot.replica) else { return };
        let job = replica.job;
        let index = replica.index;
        let is_open = self.machine.job(job).and_then(|job| job.tally(index)).is_some_and(Tally::is_open);
        if !is_open || !self.decided.insert((job, index)) {
            return;
        }
        let verdict = Verdict::Accepted(accepted);
        let ballots = ballots
            .into_iter()
            .map(|ballot| CountedBallot { ballot: ballot.into(), compute_us: 10 })
            .collect();
        let decided = Decided {
            job,
            index,
            task: replica.task,
            verdict: verdict.clone(),
            quorum: 1,
            opened_ms: 0,
            disputed: false,
            ballots,
            equivocations: Vec::new(),
            audits: Vec::new(),
            ways: None,
        };
        self.outputs
            .push_back(Output::Record(Box::new(self.machine.state().stamp(Record::Decided(decided), 0))));
        self.outputs.push_back(Output::Announce { job, index, verdict });
    }

    /// Forwards an output of the machine, with the bug applied.
    fn pass_on(&mut self, output: Output) {
        let is_decided = match &output {
            Output::Announce { job, index, .. } => self.decided.contains(&(*job, *index)),
            Output::Record(entry) => match &entry.record {
                Record::Decided(Decided { job, index, .. }) => self.decided.contains(&(*job, *index)),
                _ => false,
            },
            _ => false,
        };
        if is_decided {
            return;
        }
        match (self.bug, &output) {
            (Bug::AnnouncesAgain, Output::Announce { .. }) => self.outputs.push_back(output.clone()),
            (Bug::CorrectsNobody, Output::Correct { .. })
            | (Bug::AnnouncesBeforeTheSync, Output::Announce { .. }) => return,
            (Bug::LosesLeases, Output::Lease { .. }) => {
                self.leases += 1;
                if !self.leases.is_multiple_of(7) {
                    return;
                }
            }
            (Bug::AnnouncesBeforeTheSync, Output::Record(entry)) => {
                if let Record::Decided(Decided { job, index, verdict, .. }) = &entry.record {
                    let job = *job;
                    let index = *index;
                    let verdict = verdict.clone();
                    self.outputs.push_back(Output::Announce { job, index, verdict });
                }
            }
            (Bug::WritesNothing, Output::Record(entry)) if matches!(entry.record, Record::Decided(_)) => {
                return;
            }
            (Bug::LeasesToTheSilent, Output::LivenessChanged { worker, liveness: Liveness::Standby }) => {
                self.standby = Some(*worker);
            }
            (Bug::LeasesToTheQuarantined, Output::Quarantine { worker, .. }) => self.standby = Some(*worker),
            (Bug::LetsBackAtOnce, Output::Quarantine { worker, engine, .. }) => {
                let record = Record::Readmitted { worker: *worker, engine: *engine };
                self.outputs.push_back(Output::Record(Box::new(self.machine.state().stamp(record, 0))));
            }
            (
                Bug::LeasesToTheSilent | Bug::LeasesToTheQuarantined,
                Output::Lease { replica, engine, formula, .. },
            ) => {
                if let Some(worker) = self.standby.take() {
                    let replica = *replica;
                    let engine = *engine;
                    let formula = *formula;
                    let lease_ms = 1000;
                    let quorum = 1;
                    let audit = None;
                    let witness = false;
                    let lease = Output::Lease {
                        worker,
                        replica,
                        engine,
                        formula,
                        lease_ms,
                        quorum,
                        audit,
                        witness,
                        cpu_suffices: false,
                        ticket_seat: None,
                    };
                    self.outputs.push_back(lease);
                }
            }
            _ => {}
        }
        if let Output::Lease { .. } = output {
            self.last_lease = Some(output.clone());
        }
        self.outputs.push_back(output);
        if self.bug == Bug::LeasesDecidedTasks
            && let Some(Output::JobOver { .. }) = self.outputs.back()
        {
            self.outputs.extend(self.last_lease.take());
        }
    }
}

impl Decider for Planted {
    fn handle(&mut self, input: Input, now_ms: u64) -> Result<(), Rejected> {
        let input = match input {
            Input::JobSubmitted { submitted, tasks } => {
                Input::JobSubmitted { submitted, tasks: Box::new(PlantedTasks { bug: self.bug, tasks }) }
            }
            other => other,
        };
        let mut counted = None;
        match &input {
            Input::JobSubmitted { submitted, .. } => {
                self.policies.insert(submitted.job, submitted.policy.clone());
            }
            Input::BallotCast { ballot, .. } => {
                let cast = ballot.ballot();
                if self.bug == Bug::OneRejectionStrikesOut
                    && let Some(audited) = cast.audit
                {
                    let trial = (cast.replica.job, cast.replica.index, audited.prover);
                    if self.struck.get(&trial).is_some_and(|first| *first != cast.worker) {
                        return Ok(());
                    }
                    if cast.digest != audited.outcome {
                        self.struck.insert(trial, cast.worker);
                    }
                }
                counted = Some(ballot.signed().clone());
            }
            _ => {}
        }
        let is_ballot = matches!(input, Input::BallotCast { .. });
        if let Some(rejected) = self.refused.clone().filter(|_| is_ballot) {
            return if self.bug == Bug::LosesTheRestOfABundle { Ok(()) } else { Err(rejected) };
        }
        let cast = self.machine.handle(input, now_ms);
        if matches!(self.bug, Bug::DropsTheRestOfABundle | Bug::LosesTheRestOfABundle) && is_ballot {
            self.refused = cast.clone().err();
        }
        cast?;
        if let Some(signed) = counted {
            let replica = signed.ballot.replica;
            let digest = signed.ballot.digest;
            let ballots = self.counted.entry((replica.job, replica.index)).or_default();
            let is_new = ballots.iter().all(|known| known.ballot.worker != signed.ballot.worker);
            if self.bug == Bug::CountsBundlesTwice && !self.is_replay && !is_new {
                return Ok(());
            }
            ballots.push(signed);
            let ballots = ballots.clone();
            if self.wins(replica.job, &ballots, digest) {
                self.decide(ballots, digest);
            }
        }
        Ok(())
    }

    fn handle_timeout(&mut self, now_ms: u64) {
        self.machine.handle_timeout(now_ms);
    }

    fn next_timeout_ms(&self) -> Option<u64> {
        self.machine.next_timeout_ms()
    }

    fn poll_output(&mut self) -> Option<Output> {
        while let Some(output) = self.machine.poll_output() {
            self.pass_on(output);
        }
        self.outputs.pop_front()
    }

    fn machine(&self) -> &Machine {
        &self.machine
    }

    fn machine_mut(&mut self) -> &mut Machine {
        &mut self.machine
    }
}

impl SimDecider for Planted {
    fn on_bundle(&mut self, ballots: &[BundleItem<Ballot>]) {
        self.refused = None;
        let bundle = ballots.iter().map(|cast| (cast.ballot.worker, cast.ballot.replica)).collect();
        self.is_replay = ballots.len() > 1 && !self.bundles.insert(bundle);
    }

    fn apply(&self, state: &mut State, entry: &Entry) -> Vec<RuleViolation> {
        let is_of_first_task = match &entry.record {
            Record::Decided(decided) => decided.index == 0,
            Record::Late(counted) => counted.ballot.ballot.replica.index == 0,
            Record::Corrected { index, .. } => *index == 0,
            Record::Over { .. } => true,
            _ => false,
        };
        let is_of_quarantine = matches!(entry.record, Record::Quarantined(_) | Record::Readmitted { .. });
        if self.bug == Bug::ForgetsVerdicts && is_of_first_task
            || self.bug == Bug::ForgetsQuarantines && is_of_quarantine
        {
            let no_op = Record::Founded { coordinator: NodeId([0; 32]), version: 1 };
            return state.apply(&Entry { at_ms: entry.at_ms, record: no_op });
        }
        state.apply(entry)
    }
}
