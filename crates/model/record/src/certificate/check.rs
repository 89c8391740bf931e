//! Verifies a job's ledger entries one by one against the rules of the vote, to detect a dishonest
//! coordinator.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use job::{
    Stage,
    plan::{Plan, ValueForm},
    policy::Policy,
    task::Task,
};
use wire::{
    ballot::{Ballot, CountedBallot, SignedBallot},
    card_note::without_note,
    digest::Digest,
    domain::{Axis, Engine},
    formula::Formula,
    identity::{NodeId, Signature},
    ids::{JobId, TaskId},
    status::JobState,
};

use super::{
    CertificateFault, Findings, JobEnding, UnacceptedTask,
    findings::{AxisSpread, Cosigners, TrustedKeys, WorkerFindings},
    preamble::Preamble,
};
use crate::{
    audit::AuditTally,
    ledger::{Decided, Dropped, Entry, Record, Submitted},
    rule::signers,
    task_endings::TaskEndings,
    verdict::Verdict,
};

/// The maximum number of unaccepted tasks that the findings list.
const UNACCEPTED_NAMED_MAX: usize = 16;
/// The name under which the findings list the build among the axes, although a policy cannot require builds
/// to differ.
const BUILD: &str = "build";

/// A decided task.
#[derive(Debug)]
struct DecidedTask {
    accepted: Option<Digest>,
    /// Each voter's number and whether it agreed. Numbers replace keys to save memory, as there may be
    /// millions of tasks.
    voters: Box<[(u32, bool)]>,
}

/// The state accumulated from the entries verified so far.
#[derive(Debug)]
pub(super) struct EntryVerifier {
    job: JobId,
    pub(super) policy: Policy,
    plan: Plan,
    pub(super) trust: BTreeSet<NodeId>,
    decided: BTreeMap<u64, DecidedTask>,
    endings: TaskEndings,
    /// The drops that no outcome has confirmed yet, by deciding task.
    pub(super) unconfirmed_drops: BTreeMap<u64, Dropped>,
    /// The task index and worker of each dissent or equivocation that has not been corrected yet.
    uncorrected: BTreeSet<(u64, NodeId)>,
    /// Numbers the workers in order of first appearance.
    numbers: BTreeMap<NodeId, u32>,
    /// A cache of verified bundle signatures, each of which may cover many ballots.
    verified_signatures: BTreeSet<(NodeId, Digest, Signature)>,
    workers: BTreeMap<NodeId, WorkerFindings>,
    spread: BTreeMap<&'static str, u32>,
    /// The index, formula and engine of the winning ballots, if the job computes or verifies decimals.
    pub(super) methods: BTreeSet<(u64, Formula, Engine)>,
    at_ms: u64,
    pub(super) findings: Findings,
}

impl EntryVerifier {
    /// Starts from the job's submission and the plan derived from its text.
    pub(super) fn new(
        Preamble { head, cosigned, key_changes, .. }: &Preamble,
        submitted: Submitted,
        at_ms: u64,
        name: String,
        plan: Plan,
        trust: &[NodeId],
    ) -> Self {
        let Submitted { job, submitter, policy, .. } = submitted;
        let coordinator = head.head.coordinator;
        let trust: BTreeSet<NodeId> = trust.iter().copied().collect();
        let key_changes: Vec<_> = key_changes.iter().map(Into::into).collect();
        let trusted = TrustedKeys::of(&trust, coordinator, &key_changes);
        let cosigned = cosigned.as_ref().map(|cosigned| {
            let signed = cosigned.signers().collect::<Vec<_>>();
            let coordinators = cosigned.members.len();
            Cosigners { coordinators, liars_needed: (2 * signed.len()).saturating_sub(coordinators), signed }
        });
        let findings = Findings {
            job,
            name,
            submitter,
            coordinator,
            key_changes,
            ledger: head.head.tree,
            cosigned,
            head_at_ms: head.head.at_ms,
            submitted_ms: at_ms,
            over: None,
            policy: policy.clone(),
            tasks: plan.tasks(),
            accepted: 0,
            superfluous: 0,
            unchecked_drops: 0,
            undecided: 0,
            failed: 0,
            open: 0,
            unaccepted_first: Vec::new(),
            disputed: 0,
            ballots: 0,
            alone: 0,
            fewer_ways: 0,
            unnamed_inputs: 0,
            stages: 0,
            unchecked_stages_from: None,
            quorum_min: None,
            wrong_together_min: None,
            spread: Vec::new(),
            workers: Vec::new(),
            audits: 0,
            audits_min: None,
            audit_error_log2: None,
            evaluated_by_audits: 0,
            corrections: 0,
            outcomes: 0,
            outcomes_elsewhere: 0,
            trusted,
        };
        Self {
            job,
            policy,
            plan,
            trust,
            decided: BTreeMap::new(),
            endings: TaskEndings::default(),
            unconfirmed_drops: BTreeMap::new(),
            methods: BTreeSet::new(),
            uncorrected: BTreeSet::new(),
            numbers: BTreeMap::new(),
            verified_signatures: BTreeSet::new(),
            workers: BTreeMap::new(),
            spread: BTreeMap::new(),
            at_ms,
            findings,
        }
    }

    pub(super) fn plan(&self) -> &Plan {
        &self.plan
    }

    pub(super) fn accepted(&self, index: u64) -> Option<Digest> {
        self.decided.get(&index)?.accepted
    }

    pub(super) fn accepted_among(&self, indices: Range<u64>) -> impl Iterator<Item = u64> {
        self.decided.range(indices).filter(|(_, task)| task.accepted.is_some()).map(|(index, _)| *index)
    }

    pub(super) fn count_outcome(&mut self) {
        self.findings.outcomes += 1;
    }

    /// Verifies the job's next entry.
    pub(super) fn check_entry(&mut self, position: u64, entry: Entry) -> Result<(), CertificateFault> {
        if entry.record.job() != Some(self.job) {
            return Err(CertificateFault::ForeignEntry { position, job: self.job });
        }
        if entry.at_ms < self.at_ms {
            return Err(CertificateFault::Time { position });
        }
        self.at_ms = entry.at_ms;
        match entry.record {
            Record::Decided(decided) => self.check_decided(&decided),
            Record::Late(counted) => self.check_late(&counted),
            Record::Corrected { index, worker, accepted, .. } => {
                self.check_corrected(index, worker, accepted)
            }
            Record::Extended { stage, tasks, .. } => self.check_extended(stage, tasks),
            Record::Dropped(dropped) => self.check_dropped(dropped),
            Record::Over { state, .. } => self.check_over(state),
            Record::Voided(voided) => Err(CertificateFault::Voided(voided.reason(&self.plan))),
            Record::Submitted(_) => Err(CertificateFault::Submission { position, first: false }),
            // These records concern a worker and only mention the job. No rule applies to them.
            Record::Quarantined(_) | Record::Tested(_) | Record::Located(_) | Record::SealBroken(_) => Ok(()),
            // All other records belong to no job.
            _ => Err(CertificateFault::ForeignEntry { position, job: self.job }),
        }
    }

    /// Derives a task from the job's text and from the verdicts on its inputs.
    fn task(&self, index: u64) -> Result<Task, CertificateFault> {
        if let Some(input) = self.plan.named_inputs(index).find(|input| !self.decided.contains_key(input)) {
            return Err(CertificateFault::BeforeItsInput { index, input });
        }
        let task = self.plan.task_after(index, |input| self.accepted(input));
        task.ok_or(CertificateFault::NoSuchTask { index, tasks: self.plan.tasks() })
    }

    fn check_decided(&mut self, decided: &Decided) -> Result<(), CertificateFault> {
        let index = decided.index;
        let task = self.task(index)?;
        if decided.task != task.id() {
            return Err(CertificateFault::TaskDiffers { index });
        }
        if self.decided.contains_key(&index) || self.endings.is_dropped(index) {
            return Err(CertificateFault::DecidedTwice { index });
        }
        if self.findings.over.is_some() {
            return Err(CertificateFault::DecidedAfterTheEnd { index });
        }
        if decided.quorum < self.policy.quorum {
            let quorum = decided.quorum;
            let policy = self.policy.quorum;
            return Err(CertificateFault::QuorumLowered { index, quorum, policy });
        }
        self.check_ballots(decided)?;
        self.check_equivocations(decided)?;
        self.check_audits(decided)?;
        let digests: BTreeSet<Digest> = decided.ballots.iter().map(digest_of).collect();
        let is_rejected = decided.audits.iter().any(|counted| !counted.ballot.ballot.supports_outcome());
        let dispute_is_evident =
            digests.len() > 1 || is_rejected || decided.disputed && !decided.equivocations.is_empty();
        if dispute_is_evident != decided.disputed {
            return Err(CertificateFault::Dispute { index, disputed: decided.disputed });
        }
        self.findings.disputed += u64::from(decided.disputed);
        let accepted = match &decided.verdict {
            Verdict::Accepted(digest) => Some(*digest),
            Verdict::Undecided => {
                self.list_unaccepted(index, None);
                None
            }
            Verdict::Failed(reason) => {
                self.list_unaccepted(index, Some(reason.clone()));
                None
            }
        };
        if let Some(accepted) = accepted {
            self.check_accepted(decided, accepted, &task)?;
        }
        let mut voters = Vec::with_capacity(decided.ballots.len());
        for counted in &decided.ballots {
            let ballot = &counted.ballot.ballot;
            self.count_ballot(ballot, accepted);
            voters.push((self.number(ballot.worker), accepted == Some(ballot.digest)));
        }
        self.decided.insert(index, DecidedTask { accepted, voters: voters.into() });
        self.endings.add_verdict(decided);
        Ok(())
    }

    fn list_unaccepted(&mut self, index: u64, reason: Option<String>) {
        if self.findings.unaccepted_first.len() < UNACCEPTED_NAMED_MAX {
            self.findings.unaccepted_first.push(UnacceptedTask { index, reason });
        }
    }

    /// Checks that the counted ballots come from distinct workers and replicas, are about this task and are
    /// validly signed.
    fn check_ballots(&mut self, decided: &Decided) -> Result<(), CertificateFault> {
        let index = decided.index;
        let mut before: Option<NodeId> = None;
        let mut numbers = BTreeSet::new();
        for counted in &decided.ballots {
            let Ballot { worker, replica, audit, .. } = counted.ballot.ballot;
            if audit.is_some() {
                return Err(CertificateFault::AuditAsBallot { index, worker });
            }
            if before.is_some_and(|before| before >= worker) {
                return Err(CertificateFault::WorkerTwice { index, worker });
            }
            before = Some(worker);
            if !numbers.insert(replica.number) {
                return Err(CertificateFault::ReplicaTwice { index, number: replica.number });
            }
            self.check_authentic(&counted.ballot, index, decided.task)?;
        }
        self.findings.ballots += decided.ballots.len() as u64;
        Ok(())
    }

    /// Checks that a ballot is about this task and was signed by the worker that it names.
    pub(super) fn check_authentic(
        &mut self,
        signed: &SignedBallot,
        index: u64,
        task: TaskId,
    ) -> Result<(), CertificateFault> {
        let Ballot { worker, replica, .. } = signed.ballot;
        if (replica.job, replica.index, replica.task) != (self.job, index, task) {
            return Err(CertificateFault::ForeignBallot { index, worker });
        }
        if let Some(addressee) = self.plan.addressee(index).filter(|addressee| *addressee != worker) {
            return Err(CertificateFault::NotTheAddressee { index, worker, addressee });
        }
        let forged = CertificateFault::Forged { index, worker };
        let Some(digest) = signed.signed_digest() else { return Err(forged) };
        if signed.bundle.is_none() {
            // This signature covers only one ballot, so it is not worth caching.
            return if worker.has_signed(&digest, &signed.signature) { Ok(()) } else { Err(forged) };
        }
        let signature = (worker, digest, signed.signature);
        if !self.verified_signatures.contains(&signature) {
            if !worker.has_signed(&digest, &signed.signature) {
                return Err(forged);
            }
            self.verified_signatures.insert(signature);
        }
        Ok(())
    }

    /// Checks that each accused worker signed two different digests for one replica, and that none of its
    /// ballots was counted.
    fn check_equivocations(&mut self, decided: &Decided) -> Result<(), CertificateFault> {
        let index = decided.index;
        let mut accused = BTreeSet::new();
        for [first, second] in &decided.equivocations {
            let worker = first.ballot.worker;
            self.check_authentic(first, index, decided.task)?;
            self.check_authentic(second, index, decided.task)?;
            let is_equivocation = second.ballot.worker == worker
                && first.ballot.replica == second.ballot.replica
                && first.ballot.digest != second.ballot.digest;
            let counts = decided.ballots.iter().any(|counted| counted.ballot.ballot.worker == worker);
            if !is_equivocation || counts || !accused.insert(worker) {
                return Err(CertificateFault::NoEquivocation { index, worker });
            }
            self.worker(&first.ballot).equivocated += 1;
            self.uncorrected.insert((index, worker));
        }
        Ok(())
    }

    /// Checks an accepted verdict against the rule of the vote. If worker keys are trusted, the trusted
    /// workers alone must reach the quorum.
    fn check_accepted(
        &mut self,
        decided: &Decided,
        accepted: Digest,
        task: &Task,
    ) -> Result<(), CertificateFault> {
        let index = decided.index;
        let quorum = decided.quorum;
        let unproven = |shortfall| CertificateFault::Unproven { index, shortfall };
        let ballots = || decided.ballots.iter().map(|counted| &counted.ballot.ballot);
        let audits = || decided.audits.iter().map(|counted| &counted.ballot.ballot);
        self.findings.unnamed_inputs += u64::from(self.plan.has_unnamed_inputs(index));
        let current = task.methods(self.plan.answer_version());
        self.findings.fewer_ways +=
            u64::from(decided.ways.is_some_and(|recorded| recorded.are_fewer_than(current)));
        let acceptance_rule = decided.acceptance_rule(&self.policy, current);
        let winners = acceptance_rule.winners(&accepted, ballots(), audits(), 0).map_err(unproven)?;
        if self.findings.trusted.workers {
            let mut trusted = winners.clone();
            trusted.retain(|ballot| self.trust.contains(&ballot.worker));
            if signers(&trusted) < quorum {
                return Err(CertificateFault::Untrusted { index, trusted: signers(&trusted), quorum });
            }
            acceptance_rule.check_diversity(&trusted.into_iter()).map_err(unproven)?;
        }
        if let Some(rule) = acceptance_rule.audit {
            let passed = AuditTally::new(rule, ballots(), audits()).passes(&accepted);
            self.findings.audits_min = Some(least(self.findings.audits_min, passed));
            self.findings.evaluated_by_audits += u64::from(task.is_evaluated_by_audits());
        } else {
            self.findings.alone += u64::from(decided.ballots.len() == 1);
        }
        if matches!(self.plan.value_form(), ValueForm::Assessment | ValueForm::Outcome) {
            self.methods
                .extend(winners.iter().map(|ballot| (index, ballot.domain.formula, ballot.domain.engine)));
        }
        self.count_accepted(task, &winners, quorum);
        Ok(())
    }

    /// Updates the findings' minimums over all accepted tasks.
    fn count_accepted(&mut self, task: &Task, winners: &[&Ballot], quorum: u32) {
        self.findings.accepted += 1;
        if self.findings.audits_min.is_some()
            && let Some(log2) = task.audit_error_log2()
        {
            self.findings.audit_error_log2 = Some(log2);
        }
        self.findings.quorum_min = Some(least(self.findings.quorum_min, quorum));
        self.findings.wrong_together_min = Some(least(self.findings.wrong_together_min, signers(winners)));
        let domains = || winners.iter().map(|ballot| &ballot.domain);
        let axes = Axis::ALL.iter().map(|axis| (axis.name(), axis.count_different(domains())));
        let builds: BTreeSet<&str> = domains().map(|domain| without_note(&domain.build)).collect();
        for (axis, distinct) in axes.chain([(BUILD, builds.len())]) {
            let distinct = u32::try_from(distinct).unwrap_or(u32::MAX);
            let fewest = self.spread.entry(axis).or_insert(distinct);
            *fewest = distinct.min(*fewest);
        }
    }

    /// Checks a ballot that arrived after the verdict. If its worker was already counted, the ballot must be
    /// an equivocation.
    fn check_late(&mut self, counted: &CountedBallot) -> Result<(), CertificateFault> {
        let ballot = &counted.ballot.ballot;
        let worker = ballot.worker;
        let index = ballot.replica.index;
        let task = self.task(index)?;
        let number = self.number(worker);
        let voted = self.decided.get(&index).ok_or(CertificateFault::NotLate { index, worker })?;
        let accepted = voted.accepted;
        let first = voted.voters.iter().find(|(voter, _)| *voter == number).map(|(_, agreed)| *agreed);
        self.check_authentic(&counted.ballot, index, task.id())?;
        self.findings.ballots += 1;
        if ballot.audit.is_some() {
            self.count_audit(ballot);
            return Ok(());
        }
        match (first, accepted == Some(ballot.digest)) {
            (None, _) => self.count_ballot(ballot, accepted),
            (Some(true), true) => return Err(CertificateFault::NoEquivocation { index, worker }),
            (Some(true), false) | (Some(false), true) => self.worker(ballot).equivocated += 1,
            // Both ballots dissent. The first digest is not retained, so an equivocation cannot be
            // established.
            (Some(false), false) => {}
        }
        Ok(())
    }

    fn number(&mut self, worker: NodeId) -> u32 {
        let next = u32::try_from(self.numbers.len()).unwrap_or(u32::MAX);
        *self.numbers.entry(worker).or_insert(next)
    }

    /// Adds a ballot to its worker's counts.
    fn count_ballot(&mut self, ballot: &Ballot, accepted: Option<Digest>) {
        let dissents = accepted.is_some_and(|accepted| accepted != ballot.digest);
        if dissents {
            self.uncorrected.insert((ballot.replica.index, ballot.worker));
        }
        let worker = self.worker(ballot);
        match accepted {
            None => worker.undecided += 1,
            Some(_) if dissents => worker.dissented += 1,
            Some(_) => worker.agreed += 1,
        }
    }

    pub(super) fn worker(&mut self, ballot: &Ballot) -> &mut WorkerFindings {
        let trusted = self.trust.contains(&ballot.worker);
        let worker = self.workers.entry(ballot.worker).or_insert_with(|| WorkerFindings {
            worker: ballot.worker,
            operators: BTreeSet::new(),
            agreed: 0,
            dissented: 0,
            undecided: 0,
            corrected: 0,
            equivocated: 0,
            audits: 0,
            trusted,
        });
        if !worker.operators.contains(&*ballot.domain.operator) {
            worker.operators.insert(ballot.domain.operator.to_string());
        }
        worker
    }

    fn check_corrected(
        &mut self,
        index: u64,
        worker: NodeId,
        accepted: Digest,
    ) -> Result<(), CertificateFault> {
        // Removing the dissent prevents a correction from counting twice.
        let was_wrong = self.accepted(index) == Some(accepted) && self.uncorrected.remove(&(index, worker));
        match self.workers.get_mut(&worker).filter(|_| was_wrong) {
            Some(found) => found.corrected += 1,
            None => return Err(CertificateFault::NoDissent { index, worker }),
        }
        self.findings.corrections += 1;
        Ok(())
    }

    /// Adds a stage to the plan. Only the outcomes, which come later, show whether it is the right one.
    fn check_extended(&mut self, stage: Stage, tasks: u64) -> Result<(), CertificateFault> {
        let number = self.findings.stages + 1;
        if self.findings.over.is_some() || self.endings.closed() != self.plan.tasks() {
            return Err(CertificateFault::StageOutOfTurn { number });
        }
        if self.plan.extend(stage).is_err() || self.plan.tasks() != tasks {
            return Err(CertificateFault::StageDiffers { number });
        }
        self.findings.stages = number;
        self.findings.tasks = tasks;
        Ok(())
    }

    /// Closes the tasks that follow an accepted one in its search. Only the outcomes, which come later, show whether
    /// that task has decided the search.
    fn check_dropped(&mut self, dropped: Dropped) -> Result<(), CertificateFault> {
        let index = dropped.index;
        let is_rest_of_search = self.plan.search_tasks(index).is_some_and(|search| search.end == dropped.end);
        let is_in_turn = self.findings.over.is_none() && self.accepted(index).is_some();
        if !is_rest_of_search || !is_in_turn || dropped.tasks().is_empty() {
            return Err(CertificateFault::DroppedWithoutReason { index });
        }
        self.endings.add_dropped(dropped);
        self.unconfirmed_drops.insert(index, dropped);
        self.findings.unaccepted_first.retain(|task| !dropped.tasks().contains(&task.index));
        Ok(())
    }

    fn check_over(&mut self, state: JobState) -> Result<(), CertificateFault> {
        let all_accepted = self.findings.accepted + self.endings.superfluous() == self.plan.tasks();
        let matches_entries = match state {
            JobState::Reconciled => all_accepted,
            // A job is also incomplete if the outcome of an accepted task was lost with its workers.
            JobState::Incomplete => self.endings.closed() == self.plan.tasks(),
            JobState::Abandoned => true,
            JobState::Running | JobState::Correcting => false,
        };
        if !matches_entries || self.findings.over.is_some() {
            return Err(CertificateFault::State { state });
        }
        self.findings.over = Some(JobEnding { state, at_ms: self.at_ms });
        Ok(())
    }

    pub(super) fn finish(self) -> Findings {
        let mut findings = self.findings;
        findings.superfluous = self.endings.superfluous();
        findings.undecided = self.endings.undecided();
        findings.failed = self.endings.failed();
        findings.open = findings.tasks.saturating_sub(self.endings.closed());
        findings.outcomes_elsewhere = findings.accepted.saturating_sub(findings.outcomes);
        let order = Axis::ALL.iter().map(|axis| axis.name()).chain([BUILD]);
        findings.spread =
            order.filter_map(|axis| Some(AxisSpread { axis, values_min: *self.spread.get(axis)? })).collect();
        findings.workers = self.workers.into_values().collect();
        findings
    }
}

fn digest_of(counted: &CountedBallot) -> Digest {
    counted.ballot.ballot.digest
}

fn least(before: Option<u32>, now: u32) -> u32 {
    before.map_or(now, |before| before.min(now))
}
