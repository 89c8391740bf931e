//! Simulates a deposed leader that is unaware of its replacement, because it hung or was partitioned. It
//! keeps serving the workers that are still connected to it.
//!
//! None of its new entries are committed. It may grant leases, which only wastes time, but anything that it
//! announces must have been committed earlier. It acts only when a worker sends it a message, and it requests
//! no outcomes or audits.

use driver::{CommitBatch, DriverStep, Log, Order};
use vote::{Input, Output};
use wire::{
    ballot::{AuthenticBallot, SignedBallot},
    identity::Signature,
};

use super::{
    Stopped, World, WorldDriver,
    coordinator::SimLinks,
    message::{SimLease, SimWorkerMessage},
};
use crate::{decider::SimDecider, invariants::SimTaskKey, values};

pub(super) struct Deposed<D> {
    pub(super) driver: WorldDriver<D>,
    /// The deposed leader's end of each worker's link.
    pub(super) sessions: Vec<Option<u64>>,
    pub(super) clock_ahead_ms: u64,
}

/// A log that accepts every batch and never commits one.
struct UncommittedLog;

impl Log<()> for UncommittedLog {
    fn append(&mut self, _: CommitBatch<()>) -> Result<(), CommitBatch<()>> {
        Ok(())
    }
}

impl<D: SimDecider> World<D> {
    pub(super) fn is_with_deposed(&self, number: u32, session: u64) -> bool {
        self.deposed.as_ref().is_some_and(|deposed| deposed.sessions[number as usize] == Some(session))
    }

    /// Closes a worker's session with the deposed leader.
    pub(super) fn leave_deposed(&mut self, number: u32, session: u64) {
        if self.is_with_deposed(number, session)
            && let Some(deposed) = &mut self.deposed
        {
            deposed.sessions[number as usize] = None;
        }
    }

    /// Handles a batch of messages that a worker sent to the deposed leader.
    pub(super) fn receive_at_deposed(
        &mut self,
        number: u32,
        messages: Vec<SimWorkerMessage>,
    ) -> Result<(), Stopped> {
        let Some(mut deposed) = self.deposed.take() else { return Ok(()) };
        let now_ms = self.network.now_us() / 1000 + deposed.clock_ahead_ms;
        let outcome_held = self.scenario.inline_outcomes;
        for input in messages.into_iter().flat_map(|item| inputs(number, item, outcome_held)) {
            // A rejected input arrived too late.
            let _ = deposed.driver.handle(input, now_ms);
        }
        deposed.driver.handle_timeout(now_ms);
        while let Some(step) = deposed.driver.next_step() {
            match step {
                DriverStep::Output(output) => self.execute_deposed(&mut deposed.driver, output)?,
                DriverStep::Deferred(job) => self.invariants.job_acknowledged(job)?,
            }
        }
        let links = &mut SimLinks {
            network: &mut self.network,
            sessions: &deposed.sessions,
            counts: &mut self.counts,
        };
        while deposed.driver.send_next(links, now_ms) {}
        deposed.driver.commit(&mut UncommittedLog, now_ms);
        self.deposed = Some(deposed);
        Ok(())
    }

    fn execute_deposed(&mut self, driver: &mut WorldDriver<D>, output: Output) -> Result<(), Stopped> {
        match output {
            Output::Record(entry) => driver.append(*entry),
            Output::Lease { worker, replica, engine, formula, audit: None, .. } => {
                self.counts.deposed_leases += 1;
                driver.order(worker, Order::Lease(SimLease { replica, engine, formula, audit: None }));
            }
            Output::Cancel { worker, replica } => driver.order(worker, Order::Cancel(replica)),
            Output::Counted { worker, replica } => {
                self.counts.deposed_confirmations += 1;
                self.invariants.counted(&worker, &replica)?;
                driver.order(worker, Order::Counted(replica));
            }
            Output::Correct { worker, replica, accepted } => {
                self.invariants.corrected(&replica, accepted)?;
                driver.order(worker, Order::Correct { replica, accepted });
            }
            Output::Announce { job, index, verdict } => {
                self.invariants.announced_by_deposed(SimTaskKey { job, index }, &verdict)?;
            }
            Output::JobOver { job, state } => self.invariants.job_finished(job, state)?,
            // The simulation drops these outputs.
            Output::Lease { .. }
            | Output::Fetch { .. }
            | Output::FetchEvidence { .. }
            | Output::Compare { .. }
            | Output::Pace { .. }
            | Output::Screening { .. }
            | Output::PlanStage { .. }
            | Output::Quarantine { .. }
            | Output::Readmit { .. }
            | Output::LivenessChanged { .. } => {}
        }
        Ok(())
    }
}

/// Converts a worker's message to inputs. Forged ballots are skipped, because detecting them is left to the
/// current leader.
fn inputs(number: u32, item: SimWorkerMessage, outcome_held: bool) -> Vec<Input> {
    let worker = values::node_id(number);
    match item {
        SimWorkerMessage::Cast(bundle) => {
            let own = bundle.ballots.into_iter().filter(|item| item.ballot.worker == worker);
            let cast = own.map(|item| {
                let signed =
                    SignedBallot { ballot: item.ballot, bundle: None, signature: Signature([0; 64]) };
                let ballot = AuthenticBallot::assume_authentic(signed);
                Input::BallotCast { ballot, outcome_held, compute_us: item.compute_us, unit: None }
            });
            cast.collect()
        }
        SimWorkerMessage::Failed(replica) => {
            vec![Input::ReplicaFailed { worker, replica, reason: "it fails".to_owned(), lacks_memory: false }]
        }
        SimWorkerMessage::Heartbeat(replicas) => {
            let in_progress = replicas.into_iter().map(|replica| (replica, 500)).collect();
            vec![Input::Heartbeat { worker, in_progress }]
        }
        SimWorkerMessage::Corrected(..)
        | SimWorkerMessage::Outcome { .. }
        | SimWorkerMessage::Evidence { .. } => Vec::new(),
    }
}
