//! A coordinator that another one has replaced, and that does not know it: it hung, or was cut off, and goes on with the workers that
//! are still connected with it.
//!
//! Nothing that it writes down is decided any more. So it may hand out work, which costs only time; but whatever it tells anybody
//! must have been decided before. It acts when a worker speaks to it, and asks for no outcomes and no audits.

use driver::{Batch, Decider, Log, Order, Step};
use vote::{Input, Output};
use wire::{
    ballot::{AuthenticBallot, SignedBallot},
    identity::Signature,
};

use super::{
    Stopped, World, WorldDriver,
    coordinator::Links,
    message::{Work, WorkerSays},
};
use crate::{invariants::TaskKey, values};

/// The coordinator that led before.
pub(super) struct Deposed<D> {
    pub(super) driver: WorldDriver<D>,
    /// Its end of each worker's link.
    pub(super) sessions: Vec<Option<u64>>,
    pub(super) clock_ahead_ms: u64,
}

/// Takes everything, and has nothing durably.
struct Undecided;

impl Log<()> for Undecided {
    fn append(&mut self, _: Batch<()>) -> Result<(), Batch<()>> {
        Ok(())
    }
}

impl<D: Decider> World<D> {
    /// Whether a worker is connected with the coordinator that was replaced.
    pub(super) fn is_with_deposed(&self, number: u32, session: u64) -> bool {
        self.deposed.as_ref().is_some_and(|deposed| deposed.sessions[number as usize] == Some(session))
    }

    /// The link between them is gone.
    pub(super) fn leave_deposed(&mut self, number: u32, session: u64) {
        if self.is_with_deposed(number, session)
            && let Some(deposed) = &mut self.deposed
        {
            deposed.sessions[number as usize] = None;
        }
    }

    /// Something arrives there.
    pub(super) fn open_deposed(&mut self, number: u32, words: Vec<WorkerSays>) -> Result<(), Stopped> {
        let Some(mut deposed) = self.deposed.take() else { return Ok(()) };
        let now_ms = self.network.now_us() / 1000 + deposed.clock_ahead_ms;
        let outcome_held = self.scenario.inline_outcomes;
        for input in words.into_iter().flat_map(|said| inputs(number, said, outcome_held)) {
            // What cannot be was said too late.
            let _ = deposed.driver.tell(input, now_ms);
        }
        deposed.driver.handle_timeout(now_ms);
        while let Some(step) = deposed.driver.next_step() {
            match step {
                Step::Output(output) => self.execute_deposed(&mut deposed.driver, output)?,
                Step::Answer(job) => self.invariants.taken(job)?,
            }
        }
        let links =
            &mut Links { network: &mut self.network, sessions: &deposed.sessions, counts: &mut self.counts };
        while deposed.driver.send_next(links, now_ms) {}
        deposed.driver.commit(&mut Undecided, now_ms);
        self.deposed = Some(deposed);
        Ok(())
    }

    fn execute_deposed(&mut self, driver: &mut WorldDriver<D>, output: Output) -> Result<(), Stopped> {
        match output {
            Output::Record(entry) => driver.write_down(*entry),
            Output::Lease { worker, replica, engine, formula, audit: None, .. } => {
                self.counts.deposed_leases += 1;
                driver.order(worker, Order::Lease(Work { replica, engine, formula, audit: None }));
            }
            Output::Cancel { worker, replica } => driver.order(worker, Order::Cancel(replica)),
            Output::Counted { worker, replica } => {
                self.counts.deposed_words += 1;
                self.invariants.counted(&worker, &replica)?;
                driver.order(worker, Order::Counted(replica));
            }
            Output::Correct { worker, replica, accepted } => {
                self.invariants.corrected(&replica, accepted)?;
                driver.order(worker, Order::Correct { replica, accepted });
            }
            Output::Announce { job, index, verdict } => {
                self.invariants.announced_again(TaskKey { job, index }, &verdict)?;
            }
            Output::JobOver { job, state } => self.invariants.over(job, state)?,
            // Nobody answers what it asks for.
            Output::Lease { .. }
            | Output::Fetch { .. }
            | Output::Obtain { .. }
            | Output::Quarantine { .. }
            | Output::Readmit { .. }
            | Output::Note { .. } => {}
        }
        Ok(())
    }
}

/// What a worker's words mean to the vote. Whoever lies is found by the coordinator that leads.
fn inputs(number: u32, said: WorkerSays, outcome_held: bool) -> Vec<Input> {
    let worker = values::node_id(number);
    match said {
        WorkerSays::Cast(bundle) => {
            let own = bundle.ballots.into_iter().filter(|said| said.ballot.worker == worker);
            let cast = own.map(|said| {
                let signed =
                    SignedBallot { ballot: said.ballot, bundle: None, signature: Signature([0; 64]) };
                let ballot = AuthenticBallot::assume_authentic(signed);
                Input::BallotCast { ballot, outcome_held, compute_us: said.compute_us }
            });
            cast.collect()
        }
        WorkerSays::Failed(replica) => {
            vec![Input::ReplicaFailed { worker, replica, reason: "it fails".to_owned() }]
        }
        WorkerSays::Beat(replicas) => {
            let under_way = replicas.into_iter().map(|replica| (replica, 500)).collect();
            vec![Input::Heartbeat { worker, under_way }]
        }
        WorkerSays::Corrected(..) | WorkerSays::Outcome { .. } | WorkerSays::Evidence { .. } => Vec::new(),
    }
}
