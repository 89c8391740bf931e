//! Connects the vote's state machine to a [`Log`] and to the workers ([`Peers`]), without doing any I/O
//! itself. It holds back each message until the entries that the message depends on are durable.
//!
//! The coordinator runs a [`Driver`] on its disk and QUIC, and the simulator runs one on a faulty disk and
//! network. The caller feeds in the inputs, executes the resulting [`DriverStep`]s, and ends each round with
//! [`Driver::commit`] and [`Driver::send_next`].
//!
//! # What survives a crash
//!
//! - *Everything that was reported survives.* The vote runs ahead of the disk. But verdicts, corrections,
//!   ballot acknowledgements, quarantines, job completions and replies that depend on a record wait in a FIFO
//!   queue until all earlier entries are durable.
//! - *A prefix of the other entries survives.* Entries become durable in the order in which they were
//!   appended. Lost entries were never reported, so workers cast their ballots again and clients resubmit
//!   their jobs.
//! - *Leases do not survive.* Leases, cancellations and requests for outcomes are sent immediately, because
//!   they reveal no decision. The next leader leases the open tasks again, and honours the tickets of their workers.
//!
//! An entry that violates a rule ([`Machine::violation`]) stops the driver as a crash would: it commits nothing more,
//! and returns no more steps.
//!
//! The next leader starts with [`Driver::take_over`]. Its clock must not be earlier than the last entry.
#![forbid(unsafe_code)]

mod commit_queue;
mod decider;
mod orders;

use record::ledger::{Entry, Record};
use vote::{Input, Machine, Output, Rejected, Takeover};
use wire::identity::NodeId;

pub use commit_queue::{CommitBatch, Log};
pub use decider::Decider;
pub use orders::{Order, Orders, Peers};

use commit_queue::{CommitQueue, Urgency};
use orders::Outboxes;

/// An action for the caller to execute now.
#[derive(Debug)]
pub enum DriverStep<Action> {
    /// An output of the vote. The caller must pass the entry of an `Output::Record` to [`Driver::append`]
    /// before it polls the next step.
    Output(Output),
    /// A value that was passed to [`Driver::when_durable`].
    Deferred(Action),
}

/// Runs a vote. `Action` is the type of the caller's own deferred actions, `Lease` is the lease message for
/// workers, and `Extra` is extra data that the caller commits with the entries.
#[derive(Debug)]
pub struct Driver<D, Action, Lease, Extra> {
    decider: D,
    queue: CommitQueue<DriverStep<Action>, Extra>,
    outboxes: Outboxes<Lease>,
}

impl<D: Decider, Action, Lease, Extra: Default> Driver<D, Action, Lease, Extra> {
    /// Creates a driver for a vote that has received no input yet.
    pub fn new(decider: D) -> Self {
        Self { decider, queue: CommitQueue::default(), outboxes: Outboxes::default() }
    }

    /// Returns the vote's state machine. It may be ahead of the durable entries.
    pub fn machine(&self) -> &Machine {
        self.decider.machine()
    }

    pub fn decider(&mut self) -> &mut D {
        &mut self.decider
    }

    /// Feeds an input to the vote. [`Driver::next_step`] returns the resulting steps.
    ///
    /// # Errors
    /// Fails if the vote rejects the input.
    pub fn handle(&mut self, input: Input, now_ms: u64) -> Result<(), Rejected> {
        match &input {
            Input::WorkerJoined { worker, .. } => self.outboxes.open(*worker),
            Input::WorkerLeft { worker } | Input::WorkerLost { worker } => self.outboxes.close(worker),
            _ => {}
        }
        self.decider.handle(input, now_ms)
    }

    /// Returns the time of the next timeout.
    pub fn next_timeout_ms(&self) -> Option<u64> {
        let timeouts = [self.decider.next_timeout_ms(), self.queue.due_ms(), self.outboxes.due_ms()];
        timeouts.into_iter().flatten().min()
    }

    pub fn handle_timeout(&mut self, now_ms: u64) {
        if self.decider.next_timeout_ms().is_some_and(|due_ms| due_ms <= now_ms) {
            self.decider.handle_timeout(now_ms);
        }
    }

    /// Returns the next step that is ready, if any.
    pub fn next_step(&mut self) -> Option<DriverStep<Action>> {
        if self.has_stopped() {
            return None;
        }
        loop {
            if let Some(step) = self.queue.next_ready() {
                return Some(step);
            }
            let output = self.decider.poll_output()?;
            let urgency = match output {
                Output::Record(_)
                | Output::Lease { .. }
                | Output::Pace { .. }
                | Output::Compare { .. }
                | Output::Cancel { .. }
                | Output::Screening { .. }
                | Output::Fetch { .. }
                | Output::FetchEvidence { .. }
                | Output::LivenessChanged { .. } => return Some(DriverStep::Output(output)),
                // A late acknowledgement only makes the worker retain its ballot a little longer.
                Output::Counted { .. } | Output::Announce { .. } => Urgency::Lazy,
                Output::Correct { .. }
                | Output::Quarantine { .. }
                | Output::Readmit { .. }
                | Output::PlanStage { .. }
                | Output::JobOver { .. } => Urgency::Urgent,
            };
            self.queue.defer(DriverStep::Output(output), urgency);
        }
    }

    /// Appends an entry. Steps that are deferred from now on wait until it is durable.
    pub fn append(&mut self, entry: Entry) {
        self.queue.append(entry);
    }

    /// Returns the extra data of the next commit, which is written atomically with its entries.
    pub fn extra_data(&mut self) -> &mut Extra {
        self.queue.extra_data()
    }

    /// Defers an action until all earlier entries are durable, and makes their commit urgent. The action is
    /// then returned as a [`DriverStep::Deferred`].
    pub fn when_durable(&mut self, action: Action) {
        self.queue.defer(DriverStep::Deferred(action), Urgency::Urgent);
    }

    /// Like [`Driver::when_durable`], but does not make the commit urgent.
    pub fn when_durable_lazily(&mut self, action: Action) {
        self.queue.defer(DriverStep::Deferred(action), Urgency::Lazy);
    }

    /// Makes the pending entries due without waiting for more to batch.
    pub fn make_urgent(&mut self) {
        self.queue.make_urgent();
    }

    /// Submits the pending batch to the log if it is due. Returns whether the log accepted a batch.
    pub fn commit(&mut self, log: &mut impl Log<Extra>, now_ms: u64) -> bool {
        !self.has_stopped() && self.queue.commit(log, now_ms)
    }

    fn has_stopped(&self) -> bool {
        self.machine().violation().is_some()
    }

    /// Reports that the first `batches` batches are durable.
    pub fn mark_durable(&mut self, batches: u64) {
        self.queue.mark_durable(batches);
    }

    /// Returns whether no entry, step or order is pending.
    pub fn is_idle(&self) -> bool {
        self.queue.is_idle() && self.outboxes.due_ms().is_none()
    }

    /// Returns the number of steps that wait for the log.
    pub fn waiting(&self) -> usize {
        self.queue.waiting()
    }

    /// Returns whether the caller may feed more inputs. If not, it must wait for a commit.
    pub fn has_capacity(&self) -> bool {
        self.queue.has_capacity()
    }

    /// Queues an order for a worker, to be sent at the end of this round. Drops the order if the worker is
    /// not connected.
    pub fn order(&mut self, worker: NodeId, order: Order<Lease>) {
        self.outboxes.add(worker, order);
    }

    /// Sends the due orders of one worker. Returns `false` if no orders are due.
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
