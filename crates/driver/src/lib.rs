//! The coordinator without I/O: the vote between a [`Log`] that is slow and [`Peers`] that hear nothing too early.
//!
//! The real coordinator runs a [`Driver`] over its disk and QUIC, the simulator over a disk that forgets and a network that
//! lies. Whoever runs it tells it what happened, does the [`Step`]s that it gives, and ends each turn with
//! [`Driver::commit`] and [`Driver::send_next`].
//!
//! # What survives a crash
//!
//! - *Whatever anybody was told.* The vote runs ahead of the disk, but a verdict, a correction, the word that a ballot is
//!   safe, a quarantine, the end of a job and every answer that rests on a record stand in line until all that was written
//!   down before them is durable. Nothing in that line overtakes.
//! - *A beginning of the rest.* Entries become durable in the order in which they were written down. Those that were not
//!   are lost, and nobody has heard of them: who voted casts the ballot again, who submitted a job submits it again.
//! - *Not who computes what.* Leases, cancels and requests for outcomes go out at once, for they tell nobody that anything
//!   is decided. The next life leases anew what is open.
//!
//! The next leader begins with [`Driver::take_over`]. Its clock must not be earlier than the last entry.
#![forbid(unsafe_code)]

mod decider;
mod gate;
mod orders;

use record::ledger::{Entry, Record};
use vote::{Input, Machine, Output, Rejected, Takeover};
use wire::identity::NodeId;

pub use decider::Decider;
pub use gate::{Batch, Log};
pub use orders::{Order, Orders, Peers};

use gate::{Gate, Haste};
use orders::Outboxes;

/// Something to do now.
#[derive(Debug)]
pub enum Step<Answer> {
    /// The vote ordered it. A record is to be written down with [`Driver::write_down`] before the next step is asked for.
    Output(Output),
    /// It was given to [`Driver::when_durable`].
    Answer(Answer),
}

/// Runs a vote. An `Answer` is what its owner has to say beside what the vote orders, a `Lease` what a worker gets to
/// compute, and `Beside` what the owner writes down with the entries.
#[derive(Debug)]
pub struct Driver<D, Answer, Lease, Beside> {
    decider: D,
    gate: Gate<Step<Answer>, Beside>,
    outboxes: Outboxes<Lease>,
}

impl<D: Decider, Answer, Lease, Beside: Default> Driver<D, Answer, Lease, Beside> {
    /// Runs this vote, which has heard nothing yet.
    pub fn new(decider: D) -> Self {
        Self { decider, gate: Gate::default(), outboxes: Outboxes::default() }
    }

    /// The machine that decides, to look at. It may be ahead of what is durable.
    pub fn machine(&self) -> &Machine {
        self.decider.machine()
    }

    /// The vote itself.
    pub fn decider(&mut self) -> &mut D {
        &mut self.decider
    }

    /// Something happened; what follows from it comes from [`Driver::next_step`].
    ///
    /// # Errors
    /// [`Rejected`] when it cannot be.
    pub fn tell(&mut self, input: Input, now_ms: u64) -> Result<(), Rejected> {
        match &input {
            Input::WorkerJoined { worker, .. } => self.outboxes.open(*worker),
            Input::WorkerLost { worker } => self.outboxes.close(worker),
            _ => {}
        }
        self.decider.handle(input, now_ms)
    }

    /// When something is to be done though nothing happens.
    pub fn next_timeout_ms(&self) -> Option<u64> {
        let timeouts = [self.decider.next_timeout_ms(), self.gate.due_ms(), self.outboxes.due_ms()];
        timeouts.into_iter().flatten().min()
    }

    /// Does what is due by now.
    pub fn handle_timeout(&mut self, now_ms: u64) {
        if self.decider.next_timeout_ms().is_some_and(|due_ms| due_ms <= now_ms) {
            self.decider.handle_timeout(now_ms);
        }
    }

    /// The next thing to do, as long as there is one.
    pub fn next_step(&mut self) -> Option<Step<Answer>> {
        loop {
            if let Some(step) = self.gate.next_free() {
                return Some(step);
            }
            let output = self.decider.poll_output()?;
            let haste = match output {
                Output::Record(_)
                | Output::Lease { .. }
                | Output::Cancel { .. }
                | Output::Fetch { .. }
                | Output::Obtain { .. }
                | Output::Note { .. } => return Some(Step::Output(output)),
                // A worker that hears a little later what it may forget forgets it a little later.
                Output::Counted { .. } | Output::Announce { .. } => Haste::None,
                Output::Correct { .. }
                | Output::Quarantine { .. }
                | Output::Readmit { .. }
                | Output::JobOver { .. } => Haste::Soon,
            };
            self.gate.line_up(Step::Output(output), haste);
        }
    }

    /// Writes an entry down; whatever is told from now on waits for it.
    pub fn write_down(&mut self, entry: Entry) {
        self.gate.write_down(entry);
    }

    /// What is written down beside the entries, in one piece with them.
    pub fn beside(&mut self) -> &mut Beside {
        self.gate.beside()
    }

    /// Gives an answer back as a step once everything that it rests on is durable, and sees to it that this is soon.
    pub fn when_durable(&mut self, answer: Answer) {
        self.gate.line_up(Step::Answer(answer), Haste::Soon);
    }

    /// As [`Driver::when_durable`], where nobody is in a hurry.
    pub fn when_durable_by_itself(&mut self, answer: Answer) {
        self.gate.line_up(Step::Answer(answer), Haste::None);
    }

    /// What was written down waits for no company.
    pub fn hurry(&mut self) {
        self.gate.hurry();
    }

    /// Hands what gathered to the log, unless it may wait for more; returns whether the log took something.
    pub fn commit(&mut self, log: &mut impl Log<Beside>, now_ms: u64) -> bool {
        self.gate.commit(log, now_ms)
    }

    /// So many of the batches that the log took are durable.
    pub fn durable(&mut self, batches: u64) {
        self.gate.durable(batches);
    }

    /// Whether nothing waits, neither for the log nor for company.
    pub fn is_settled(&self) -> bool {
        self.gate.is_settled() && self.outboxes.due_ms().is_none()
    }

    /// How many steps wait for the log.
    pub fn waiting(&self) -> usize {
        self.gate.waiting()
    }

    /// Whether more may happen before the log has come further.
    pub fn has_room(&self) -> bool {
        self.gate.has_room()
    }

    /// Has something told to a worker at the end of this turn, if it is there.
    pub fn order(&mut self, worker: NodeId, order: Order<Lease>) {
        self.outboxes.add(worker, order);
    }

    /// Sends the orders of one worker that are due; false when there are none.
    pub fn send_next(&mut self, peers: &mut impl Peers<Lease>, now_ms: u64) -> bool {
        let Some((worker, orders)) = self.outboxes.next_due(now_ms) else { return false };
        peers.send(worker, orders);
        true
    }

    /// See [`Machine::record`].
    pub fn record(&mut self, record: Record, now_ms: u64) {
        self.decider.machine_mut().record(record, now_ms);
    }

    /// See [`Machine::take_over`].
    pub fn take_over(&mut self, takeover: Takeover, now_ms: u64) {
        self.decider.machine_mut().take_over(takeover, now_ms);
    }
}
