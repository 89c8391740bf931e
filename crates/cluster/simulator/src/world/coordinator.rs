//! Simulates the coordinator: feeds incoming messages to the decider and executes its outputs, as the real
//! coordinator does. Any output that reveals a decision waits for the disk.

use driver::{DriverStep, Order, Orders, Peers};
use vote::{Continuity, Input, Output, tally::Tally};
use wire::{
    ballot::{AuthenticBallot, Ballot, SignedBallot},
    bundle::BundleItem,
    identity::{NodeId, Signature},
    ids::JobId,
    status::Liveness,
    topology::CoreTopology,
};

use super::{
    Stopped, World, WorldCounts,
    message::{SimBundle, SimCoordinatorMessage, SimEvent, SimLease, SimWorkerMessage},
    tasks,
};
use crate::{
    decider::SimDecider,
    invariants::{SimTaskKey, replayable},
    network::{Direction, SendResult, SimNetwork},
    values,
};

/// How long a client waits before it resubmits its job.
const RESUBMIT_US: u64 = 500_000;

impl<D: SimDecider> World<D> {
    /// The time on the coordinator's clock.
    pub(super) fn coordinator_ms(&self) -> u64 {
        self.network.now_us() / 1000 + self.clock_ahead_ms
    }

    /// The driver's next timeout, in simulated time.
    pub(super) fn wake_us(&self) -> Option<u64> {
        let at_ms = self.driver.next_timeout_ms().filter(|_| self.up)?;
        Some(at_ms.saturating_sub(self.clock_ahead_ms).saturating_mul(1000))
    }

    /// Submits a job, for the first time or because its client received no acknowledgement.
    pub(super) fn submit(&mut self, number: u32) -> Result<(), Stopped> {
        if !self.up {
            self.network.schedule(self.network.now_us() + RESUBMIT_US, SimEvent::Submit { job: number });
            return Ok(());
        }
        let job = values::job_id(number);
        self.jobs_submitted = self.jobs_submitted.max(number + 1);
        if self.knows_job(job) {
            return Ok(());
        }
        let policy = self.scenario.policy.clone();
        let tasks = tasks::of(&self.scenario, job, &[]);
        self.handle_input(Input::synthetic_job(job, policy, tasks))?;
        // The coordinator may have crashed before it recorded the submission.
        if self.up {
            self.driver.when_durable_lazily(job);
        }
        self.drain_driver()
    }

    /// Feeds an input to the decider and executes the outputs. A rejected input came from a faulty worker or
    /// arrived too late.
    pub(super) fn handle_input(&mut self, input: Input) -> Result<(), Stopped> {
        self.handle_input_then(input, |_| ())
    }

    /// Feeds an input to the decider, calls `note` if the input is accepted, and executes the outputs.
    fn handle_input_then(&mut self, input: Input, note: impl FnOnce(&mut Self)) -> Result<(), Stopped> {
        if !self.up {
            return Ok(());
        }
        let now_ms = self.coordinator_ms();
        self.invariants.time(now_ms);
        match self.driver.handle(input, now_ms) {
            Ok(()) => note(self),
            Err(_) => self.counts.rejected += 1,
        }
        self.drain_driver()
    }

    pub(super) fn wake(&mut self) -> Result<(), Stopped> {
        let now_ms = self.coordinator_ms();
        self.invariants.time(now_ms);
        self.driver.handle_timeout(now_ms);
        self.drain_driver()
    }

    /// Connects a worker over a new session, which replaces any previous one.
    pub(super) fn worker_connected(&mut self, number: u32, session: u64) -> Result<(), Stopped> {
        self.sessions[number as usize] = Some(session);
        self.fail_fetches_of(number)?;
        self.enrol(number)?;
        self.invariants.joined(number, self.acknowledged_by_ms());
        let worker = &self.workers[number as usize];
        let joined = Input::WorkerJoined {
            worker: values::node_id(number),
            operator: worker.member.operator.clone(),
            engines: worker.engines(),
            slots: self.scenario.slots,
            capabilities: job::task::worker_capabilities(&[]),
            resumes: worker.resumes(),
            units: Vec::new(),
            topology: CoreTopology::default(),
            continuity: Continuity { process: Some(worker.incarnation.into()), ..Continuity::default() },
        };
        self.handle_input(joined)?;
        self.fail_evidence_of(number)
    }

    pub(super) fn worker_disconnected(&mut self, number: u32) -> Result<(), Stopped> {
        self.sessions[number as usize] = None;
        self.fail_fetches_of(number)?;
        self.invariants.disconnected(number);
        self.handle_input(Input::WorkerLost { worker: values::node_id(number) })?;
        self.fail_evidence_of(number)
    }

    /// The deadline for a worker that returns now to acknowledge the corrections that it missed.
    fn acknowledged_by_ms(&self) -> u64 {
        self.coordinator_ms() + self.scenario.policy.lease_ms
    }

    /// Fails the outcome requests that were pending on a worker's closed link.
    fn fail_fetches_of(&mut self, number: u32) -> Result<(), Stopped> {
        let first = (number, JobId([0; 16]), 0);
        let unanswered: Vec<_> =
            self.fetches.range(first..).take_while(|(worker, ..)| *worker == number).copied().collect();
        for fetch in unanswered {
            self.fetches.remove(&fetch);
            let (_, job, index) = fetch;
            self.handle_input(Input::OutcomeWithheld { job, index, worker: values::node_id(number) })?;
        }
        Ok(())
    }

    /// Handles a batch of messages from a worker. If one message closes the session, the later ones are
    /// dropped.
    pub(super) fn receive_batch(
        &mut self,
        number: u32,
        session: u64,
        messages: Vec<SimWorkerMessage>,
    ) -> Result<(), Stopped> {
        if self.is_with_deposed(number, session) {
            return self.receive_at_deposed(number, messages);
        }
        for message in messages {
            if self.sessions[number as usize] == Some(session) {
                self.receive(number, message)?;
            }
        }
        Ok(())
    }

    fn receive(&mut self, number: u32, message: SimWorkerMessage) -> Result<(), Stopped> {
        let worker = values::node_id(number);
        match message {
            SimWorkerMessage::Cast(bundle) => self.receive_bundle(number, bundle),
            SimWorkerMessage::Failed(replica) => self.handle_input(Input::ReplicaFailed {
                worker,
                replica,
                reason: "it fails".to_owned(),
                lacks_memory: false,
            }),
            SimWorkerMessage::Heartbeat(replicas) => {
                let in_progress = replicas.into_iter().map(|replica| (replica, 500)).collect();
                self.handle_input(Input::Heartbeat { worker, in_progress })
            }
            SimWorkerMessage::Corrected(replica, digest) => {
                let input = Input::CorrectionAcknowledged { worker, replica, digest };
                self.handle_input_then(input, |world| {
                    world.invariants.acknowledged(SimTaskKey::of(&replica), number);
                })
            }
            SimWorkerMessage::Evidence { job, index, evidence } => {
                self.receive_evidence(number, SimTaskKey { job, index }, evidence)
            }
            SimWorkerMessage::Outcome { job, index, given } => {
                if !self.fetches.remove(&(number, job, index)) {
                    return Ok(());
                }
                if !given {
                    return self.handle_input(Input::OutcomeWithheld { job, index, worker });
                }
                self.handle_input_then(Input::OutcomeHeld { job, index }, |world| {
                    world.invariants.held(SimTaskKey { job, index });
                })
            }
        }
    }

    /// Handles a bundle. A ballot in another worker's name, or another worker's signature, makes the whole
    /// bundle a forgery and closes the sender's connection. Otherwise each ballot is accepted or rejected on
    /// its own.
    fn receive_bundle(&mut self, from: u32, bundle: SimBundle) -> Result<(), Stopped> {
        let SimBundle { ballots, signed_by } = bundle;
        let is_from_sender = |item: &BundleItem<Ballot>| {
            signed_by == from && values::worker_number(&item.ballot.worker) == from
        };
        if !ballots.iter().all(is_from_sender) {
            self.counts.forgeries += 1;
            if let Some(transcript) = &mut self.transcript {
                for forged in ballots.iter().filter(|item| !is_from_sender(item)) {
                    transcript.forgery(forged.ballot.replica, from);
                }
            }
            return self.close(from);
        }
        self.counts.bundles += 1;
        self.driver.decider().on_bundle(&ballots);
        ballots.into_iter().try_for_each(|item| self.receive_ballot(from, item))
    }

    fn receive_ballot(&mut self, from: u32, item: BundleItem<Ballot>) -> Result<(), Stopped> {
        let BundleItem { ballot, compute_us, .. } = item;
        let replica = ballot.replica;
        let digest = ballot.digest;
        let audit = ballot.audit;
        if let Some(transcript) = self.transcript.as_mut().filter(|_| audit.is_none()) {
            transcript.ballot(replica, from, digest, self.network.now_us());
        }
        let signed = SignedBallot { ballot: ballot.clone(), bundle: None, signature: Signature([0; 64]) };
        let input = Input::BallotCast {
            ballot: AuthenticBallot::assume_authentic(signed),
            outcome_held: self.scenario.inline_outcomes,
            compute_us,
            unit: None,
        };
        let rejected_before = self.counts.rejected;
        self.handle_input_then(input, |world| {
            // A ballot on a settled task does not count, and neither does one for a seat that has cast its ballot.
            let tally = world.driver.machine().job(replica.job).and_then(|job| job.tally(replica.index));
            let is_entered = |tally: &Tally| {
                let worker = &ballot.worker;
                audit.is_some()
                    || tally.ballots().contains_key(worker)
                    || tally.equivocations().contains_key(worker)
            };
            if !tally.is_some_and(is_entered) {
                return;
            }
            world.counts.ballots += 1;
            let task = SimTaskKey::of(&replica);
            match audit {
                None => world.invariants.ballot_accepted(task, from, replica.number, digest),
                Some(audited) => {
                    world.counts.audits += 1;
                    world.counts.rejections += u64::from(digest != audited.outcome);
                    world.invariants.audit_accepted(task, from, replica.number, digest, &audited);
                }
            }
        })?;
        if self.counts.rejected > rejected_before {
            self.invariants.refused(&ballot, self.driver.machine())?;
        }
        Ok(())
    }

    /// Closes the connection of a worker that sent a forgery. The worker will reconnect.
    fn close(&mut self, number: u32) -> Result<(), Stopped> {
        let session = self.sessions[number as usize];
        if self.workers[number as usize].session == session {
            self.link_down(number);
        }
        self.worker_disconnected(number)
    }

    /// Executes the driver's pending steps, unless the coordinator crashes first.
    pub(super) fn drain_driver(&mut self) -> Result<(), Stopped> {
        while self.up && !self.crashes_now()? {
            match self.driver.next_step() {
                None => break,
                Some(DriverStep::Output(output)) => self.execute(output)?,
                Some(DriverStep::Deferred(job)) => self.invariants.job_acknowledged(job)?,
            }
        }
        Ok(replayable::check_leader(self.driver.machine())?)
    }

    /// Sends this step's orders as one message per worker, and starts a sync of the written entries.
    pub(super) fn flush(&mut self) -> Result<(), Stopped> {
        let now_ms = self.coordinator_ms();
        while !self.crashes_now()? {
            let links = &mut SimLinks {
                network: &mut self.network,
                sessions: &self.sessions,
                counts: &mut self.counts,
            };
            if !self.driver.send_next(links, now_ms) {
                break;
            }
        }
        self.sync();
        Ok(())
    }

    pub(super) fn execute(&mut self, output: Output) -> Result<(), Stopped> {
        match output {
            Output::Record(entry) => self.append_entry(*entry)?,
            Output::Lease { worker, replica, engine, formula, audit, .. } => {
                let audit = audit.map(|order| self.audit_input(SimTaskKey::of(&replica), &order));
                let work = SimLease { replica, engine, formula, audit };
                self.counts.leases += 1;
                self.counts.dependent_leases +=
                    u64::from(!self.scenario.job(replica.job).inputs(replica.index).is_empty());
                self.invariants.leased(&worker, &replica, engine, self.driver.machine())?;
                self.driver.order(worker, Order::Lease(work));
            }
            Output::Cancel { worker, replica } => self.driver.order(worker, Order::Cancel(replica)),
            Output::Counted { worker, replica } => {
                self.invariants.counted(&worker, &replica)?;
                self.driver.order(worker, Order::Counted(replica));
            }
            Output::Correct { worker, replica, accepted } => {
                self.counts.corrections += 1;
                self.invariants.corrected(&replica, accepted)?;
                self.driver.order(worker, Order::Correct { replica, accepted });
            }
            Output::Fetch { worker, job, index, digest } => {
                let number = values::worker_number(&worker);
                if self.sessions[number as usize].is_some() {
                    self.fetches.insert((number, job, index));
                    self.send_to_worker(number, SimCoordinatorMessage::Fetch { job, index, digest });
                } else {
                    // The real fetch also fails at once.
                    self.handle_input(Input::OutcomeWithheld { job, index, worker })?;
                }
            }
            Output::FetchEvidence { job, index, order, witness } => {
                self.request_evidence(SimTaskKey { job, index }, &order, witness)?;
            }
            Output::Quarantine { worker, .. } => {
                let member = self.scenario.members.get(values::worker_number(&worker) as usize);
                if member.is_some_and(|member| member.behaviour.is_faulty()) {
                    self.counts.quarantines += 1;
                } else {
                    self.counts.honest_quarantines += 1;
                }
            }
            // No simulated plan grows, and none is a screening.
            Output::PlanStage { job } => {
                self.report_search(job)?;
                self.handle_input(Input::PlanCompleted { job })?;
            }
            // No simulated worker objects, or follows a pace.
            Output::Compare { .. } | Output::Pace { .. } | Output::Screening { .. } => {}
            Output::Readmit { .. } => self.counts.readmissions += 1,
            Output::LivenessChanged { worker, liveness } => {
                self.counts.standbys += u64::from(liveness == Liveness::Standby);
                self.invariants.liveness_changed(&worker, liveness, self.acknowledged_by_ms());
            }
            Output::Announce { job, index, verdict } => {
                self.invariants.announced(SimTaskKey { job, index }, &verdict)?;
                self.report_search(job)?;
            }
            Output::JobOver { job, state } => {
                self.invariants.job_finished(job, state)?;
                self.submit_next();
            }
        }
        Ok(())
    }

    /// Tells the vote if the true outcome of a search's deciding task is accepted. A lie hides the end.
    fn report_search(&mut self, job: JobId) -> Result<(), Stopped> {
        let is_open = self.driver.machine().state().end_of(job).is_none();
        match self.scenario.search(job).filter(|search| is_open && self.invariants.is_decided(*search)) {
            Some(search) => self.handle_input(Input::SearchDecided(search)),
            None => Ok(()),
        }
    }

    /// Schedules the next job if jobs run one after another.
    pub(super) fn submit_next(&mut self) {
        if self.scenario.sequential && self.jobs_submitted < self.jobs_planned() {
            self.network.schedule(self.network.now_us(), SimEvent::Submit { job: self.jobs_submitted });
        }
    }

    pub(super) fn send_to_worker(&mut self, number: u32, message: SimCoordinatorMessage) {
        self.links().send_message(number, message);
    }

    /// Counts a send result. After a loss, schedules the timeout at which the dead link is noticed.
    pub(super) fn note_sent(&mut self, sent: SendResult, worker: u32, session: u64) {
        self.links().note_sent(sent, worker, session);
    }

    fn links(&mut self) -> SimLinks<'_> {
        SimLinks { network: &mut self.network, sessions: &self.sessions, counts: &mut self.counts }
    }
}

/// The coordinator's links to the workers.
pub(super) struct SimLinks<'w> {
    pub(super) network: &'w mut SimNetwork<SimEvent>,
    /// The coordinator's end of each link.
    pub(super) sessions: &'w [Option<u64>],
    pub(super) counts: &'w mut WorldCounts,
}

impl Peers<SimLease> for SimLinks<'_> {
    fn send(&mut self, worker: NodeId, orders: Orders<SimLease>) {
        self.send_message(values::worker_number(&worker), SimCoordinatorMessage::Orders(Box::new(orders)));
    }
}

impl SimLinks<'_> {
    fn send_message(&mut self, number: u32, message: SimCoordinatorMessage) {
        let Some(session) = self.sessions[number as usize] else { return };
        let event = SimEvent::ToWorker { worker: number, session, message };
        let sent = self.network.send(number, Direction::ToWorker, event);
        self.note_sent(sent, number, session);
    }

    fn note_sent(&mut self, sent: SendResult, worker: u32, session: u64) {
        match sent {
            SendResult::Once | SendResult::LinkDown => {}
            SendResult::Twice => self.counts.doubled += 1,
            SendResult::Lost => {
                self.counts.lost += 1;
                let at_us = self.network.now_us() + self.network.idle_timeout_us();
                self.network.schedule(at_us, SimEvent::IdleTimeout { worker, session });
            }
        }
    }
}
