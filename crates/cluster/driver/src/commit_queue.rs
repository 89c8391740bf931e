//! Batches entries for the log, and holds back each step until the entries before it are durable.
//!
//! While one commit is in flight, new entries accumulate for the next. Unless a step is urgent, a batch waits
//! briefly for more entries, so that a question and its answer share one commit.

use std::{collections::VecDeque, mem};

use record::ledger::Entry;

/// The maximum number of waiting steps. At this limit, the caller must stop feeding inputs until a commit
/// completes.
const WAITING_MAX: usize = 64 * 1024;
/// How long a batch that is not urgent waits for more entries.
const BATCH_DELAY_MS: u64 = 20;
/// A batch with this many entries is committed without waiting.
const BATCH_ENTRIES_MAX: usize = 256;

/// The data that one commit makes durable atomically.
#[derive(Debug, Default)]
pub struct CommitBatch<Extra> {
    /// In the order in which they were appended.
    pub entries: Vec<Entry>,
    /// The caller's extra data.
    pub extra: Extra,
}

/// A durable log of entries.
pub trait Log<Extra> {
    /// Queues a batch, which must become durable after all earlier ones. The caller reports the number of
    /// durable batches with [`Driver::mark_durable`](crate::Driver::mark_durable).
    ///
    /// # Errors
    /// Returns the batch if the log is full until another batch becomes durable.
    fn append(&mut self, batch: CommitBatch<Extra>) -> Result<(), CommitBatch<Extra>>;
}

/// Whether a deferred step requires an immediate commit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Urgency {
    Lazy,
    Urgent,
}

/// The queue of deferred steps, and the batch for the next commit.
#[derive(Debug)]
pub(crate) struct CommitQueue<Step, Extra> {
    /// Each step with the number of batches that must be durable before it is released.
    waiting: VecDeque<(u64, Step)>,
    pending: CommitBatch<Extra>,
    has_extra: bool,
    /// When `commit` first saw the pending batch.
    pending_since_ms: Option<u64>,
    /// Whether an urgent step waits for the pending batch.
    is_urgent: bool,
    /// Whether the log refused a batch and no batch has become durable since.
    is_full: bool,
    /// The number of batches that the log has accepted.
    accepted: u64,
    durable: u64,
}

impl<Step, Extra: Default> Default for CommitQueue<Step, Extra> {
    fn default() -> Self {
        Self {
            waiting: VecDeque::new(),
            pending: CommitBatch::default(),
            has_extra: false,
            pending_since_ms: None,
            is_urgent: false,
            is_full: false,
            accepted: 0,
            durable: 0,
        }
    }
}

impl<Step, Extra: Default> CommitQueue<Step, Extra> {
    pub(crate) fn append(&mut self, entry: Entry) {
        self.pending.entries.push(entry);
    }

    pub(crate) fn extra_data(&mut self) -> &mut Extra {
        self.has_extra = true;
        &mut self.pending.extra
    }

    /// Defers a step until all earlier entries are durable.
    pub(crate) fn defer(&mut self, step: Step, urgency: Urgency) {
        self.is_urgent |= urgency == Urgency::Urgent;
        let required = self.accepted + u64::from(!self.pending.entries.is_empty());
        self.waiting.push_back((required, step));
    }

    /// Returns the first deferred step if its entries are durable.
    pub(crate) fn next_ready(&mut self) -> Option<Step> {
        self.waiting.pop_front_if(|(required, _)| *required <= self.durable).map(|(_, step)| step)
    }

    pub(crate) fn make_urgent(&mut self) {
        self.is_urgent = true;
    }

    pub(crate) fn waiting(&self) -> usize {
        self.waiting.len()
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.waiting.is_empty() && self.pending_since_ms.is_none() && self.accepted == self.durable
    }

    pub(crate) fn has_capacity(&self) -> bool {
        self.waiting.len() < WAITING_MAX
    }

    /// Returns the time at which the pending batch is due.
    pub(crate) fn due_ms(&self) -> Option<u64> {
        Some(self.pending_since_ms.filter(|_| !self.is_full)? + BATCH_DELAY_MS)
    }

    pub(crate) fn commit(&mut self, log: &mut impl Log<Extra>, now_ms: u64) -> bool {
        if self.pending.entries.is_empty() && !self.has_extra {
            // With nothing to write, an urgent step needs no commit.
            self.is_urgent = false;
            return false;
        }
        let since_ms = *self.pending_since_ms.get_or_insert(now_ms);
        let is_due = self.is_urgent
            || self.pending.entries.len() >= BATCH_ENTRIES_MAX
            // The batch is also due if the clock has moved backwards.
            || !(since_ms..since_ms + BATCH_DELAY_MS).contains(&now_ms);
        if self.is_full || !is_due {
            return false;
        }
        match log.append(mem::take(&mut self.pending)) {
            Ok(()) => {
                self.accepted += 1;
                self.has_extra = false;
                self.pending_since_ms = None;
                self.is_urgent = false;
                true
            }
            Err(batch) => {
                self.pending = batch;
                self.is_full = true;
                false
            }
        }
    }

    pub(crate) fn mark_durable(&mut self, batches: u64) {
        self.durable = self.durable.max(batches);
        self.is_full = false;
    }
}

#[cfg(test)]
mod tests {
    use record::ledger::Record;
    use wire::identity::NodeId;

    use super::*;

    /// A log that accepts a limited number of batches.
    struct BoundedLog(usize);

    impl Log<()> for BoundedLog {
        fn append(&mut self, batch: CommitBatch<()>) -> Result<(), CommitBatch<()>> {
            match self.0.checked_sub(1) {
                Some(left) => {
                    self.0 = left;
                    Ok(())
                }
                None => Err(batch),
            }
        }
    }

    fn entry() -> Entry {
        Entry { at_ms: 0, record: Record::Revoked { node: NodeId([0; 32]) } }
    }

    #[test]
    fn a_batch_is_delayed_unless_it_is_urgent_or_large() {
        let mut queue = CommitQueue::<u8, ()>::default();
        let mut log = BoundedLog(9);
        assert!(!queue.commit(&mut log, 10) && queue.due_ms().is_none(), "nothing is pending");
        queue.append(entry());
        assert!(!queue.commit(&mut log, 10));
        assert_eq!(queue.due_ms(), Some(10 + BATCH_DELAY_MS), "a timeout is set");
        queue.make_urgent();
        assert!(queue.commit(&mut log, 10));
        queue.append(entry());
        assert!(!queue.commit(&mut log, 10), "the next batch is not urgent");
        assert!(queue.commit(&mut log, 10 + BATCH_DELAY_MS));
        (0..BATCH_ENTRIES_MAX).for_each(|_| queue.append(entry()));
        assert!(queue.commit(&mut log, 20));
    }

    #[test]
    fn steps_wait_for_earlier_entries_and_keep_their_order() {
        let mut queue = CommitQueue::<u8, ()>::default();
        let mut log = BoundedLog(9);
        queue.defer(0, Urgency::Lazy);
        assert_eq!(queue.next_ready(), Some(0), "no entry precedes the step");
        queue.append(entry());
        queue.defer(1, Urgency::Urgent);
        assert!(queue.commit(&mut log, 0));
        queue.append(entry());
        queue.defer(2, Urgency::Urgent);
        assert_eq!(queue.next_ready(), None);
        queue.mark_durable(1);
        assert_eq!(queue.next_ready(), Some(1));
        assert_eq!(queue.next_ready(), None, "its entry is not even written");
        assert!(queue.commit(&mut log, 0));
        queue.defer(3, Urgency::Lazy);
        queue.mark_durable(2);
        assert_eq!([queue.next_ready(), queue.next_ready(), queue.next_ready()], [Some(2), Some(3), None]);
    }

    #[test]
    fn a_refused_batch_is_retried_once_another_is_durable() {
        let mut queue = CommitQueue::<u8, ()>::default();
        let mut log = BoundedLog(1);
        queue.append(entry());
        queue.defer(1, Urgency::Urgent);
        assert!(queue.commit(&mut log, 0));
        queue.append(entry());
        queue.defer(2, Urgency::Urgent);
        assert!(!queue.commit(&mut log, 0));
        log.0 = 1;
        assert!(
            !queue.commit(&mut log, 50) && queue.due_ms().is_none(),
            "the queue waits for a durable batch"
        );
        queue.mark_durable(1);
        assert!(queue.commit(&mut log, 50));
        queue.mark_durable(2);
        assert_eq!([queue.next_ready(), queue.next_ready()], [Some(1), Some(2)]);
    }
}
