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
const PATIENCE_MS: u64 = 20;
/// A batch with this many entries is committed without waiting.
const PATIENT_ENTRIES_MAX: usize = 256;

/// The data that one commit makes durable atomically.
#[derive(Debug, Default)]
pub struct Batch<Beside> {
    /// In the order in which they were appended.
    pub entries: Vec<Entry>,
    /// The caller's extra data.
    pub beside: Beside,
}

/// A durable log of entries.
pub trait Log<Beside> {
    /// Queues a batch, which must become durable after all earlier ones. The caller reports the number of
    /// durable batches with [`Driver::durable`](crate::Driver::durable).
    ///
    /// # Errors
    /// Returns the batch if the log is full until another batch becomes durable.
    fn append(&mut self, batch: Batch<Beside>) -> Result<(), Batch<Beside>>;
}

/// Whether a deferred step requires an immediate commit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Haste {
    None,
    Soon,
}

/// The queue of deferred steps, and the batch for the next commit.
#[derive(Debug)]
pub(crate) struct Gate<Step, Beside> {
    /// Each step with the number of batches that must be durable before it is released.
    waiting: VecDeque<(u64, Step)>,
    gathered: Batch<Beside>,
    has_beside: bool,
    /// When `commit` first saw the pending batch.
    gathered_at_ms: Option<u64>,
    /// Whether an urgent step waits for the pending batch.
    is_urgent: bool,
    /// Whether the log refused a batch and no batch has become durable since.
    is_full: bool,
    /// The number of batches that the log has accepted.
    taken: u64,
    durable: u64,
}

impl<Step, Beside: Default> Default for Gate<Step, Beside> {
    fn default() -> Self {
        Self {
            waiting: VecDeque::new(),
            gathered: Batch::default(),
            has_beside: false,
            gathered_at_ms: None,
            is_urgent: false,
            is_full: false,
            taken: 0,
            durable: 0,
        }
    }
}

impl<Step, Beside: Default> Gate<Step, Beside> {
    pub(crate) fn write_down(&mut self, entry: Entry) {
        self.gathered.entries.push(entry);
    }

    pub(crate) fn beside(&mut self) -> &mut Beside {
        self.has_beside = true;
        &mut self.gathered.beside
    }

    /// Defers a step until all earlier entries are durable.
    pub(crate) fn line_up(&mut self, step: Step, haste: Haste) {
        self.is_urgent |= haste == Haste::Soon;
        let needs = self.taken + u64::from(!self.gathered.entries.is_empty());
        self.waiting.push_back((needs, step));
    }

    /// Returns the first deferred step if its entries are durable.
    pub(crate) fn next_free(&mut self) -> Option<Step> {
        self.waiting.pop_front_if(|(needs, _)| *needs <= self.durable).map(|(_, step)| step)
    }

    pub(crate) fn hurry(&mut self) {
        self.is_urgent = true;
    }

    pub(crate) fn waiting(&self) -> usize {
        self.waiting.len()
    }

    pub(crate) fn is_settled(&self) -> bool {
        self.waiting.is_empty() && self.gathered_at_ms.is_none() && self.taken == self.durable
    }

    pub(crate) fn has_room(&self) -> bool {
        self.waiting.len() < WAITING_MAX
    }

    /// Returns the time at which the pending batch is due.
    pub(crate) fn due_ms(&self) -> Option<u64> {
        Some(self.gathered_at_ms.filter(|_| !self.is_full)? + PATIENCE_MS)
    }

    pub(crate) fn commit(&mut self, log: &mut impl Log<Beside>, now_ms: u64) -> bool {
        if self.gathered.entries.is_empty() && !self.has_beside {
            // With nothing to write, an urgent step needs no commit.
            self.is_urgent = false;
            return false;
        }
        let since_ms = *self.gathered_at_ms.get_or_insert(now_ms);
        let is_due = self.is_urgent
            || self.gathered.entries.len() >= PATIENT_ENTRIES_MAX
            // The batch is also due if the clock has moved backwards.
            || !(since_ms..since_ms + PATIENCE_MS).contains(&now_ms);
        if self.is_full || !is_due {
            return false;
        }
        match log.append(mem::take(&mut self.gathered)) {
            Ok(()) => {
                self.taken += 1;
                (self.has_beside, self.gathered_at_ms, self.is_urgent) = (false, None, false);
                true
            }
            Err(batch) => {
                (self.gathered, self.is_full) = (batch, true);
                false
            }
        }
    }

    pub(crate) fn durable(&mut self, batches: u64) {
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
    struct Room(usize);

    impl Log<()> for Room {
        fn append(&mut self, batch: Batch<()>) -> Result<(), Batch<()>> {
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
    fn an_entry_waits_for_company_unless_somebody_is_in_a_hurry_or_many_have_gathered() {
        let (mut gate, mut log) = (Gate::<u8, ()>::default(), Room(9));
        assert!(!gate.commit(&mut log, 10) && gate.due_ms().is_none(), "nothing is pending");
        gate.write_down(entry());
        assert!(!gate.commit(&mut log, 10));
        assert_eq!(gate.due_ms(), Some(10 + PATIENCE_MS), "a timeout is set");
        gate.hurry();
        assert!(gate.commit(&mut log, 10));
        gate.write_down(entry());
        assert!(!gate.commit(&mut log, 10), "the next batch is not urgent");
        assert!(gate.commit(&mut log, 10 + PATIENCE_MS));
        (0..PATIENT_ENTRIES_MAX).for_each(|_| gate.write_down(entry()));
        assert!(gate.commit(&mut log, 20));
    }

    #[test]
    fn what_follows_an_entry_waits_until_it_is_durable_and_nothing_overtakes() {
        let (mut gate, mut log) = (Gate::<u8, ()>::default(), Room(9));
        gate.line_up(0, Haste::None);
        assert_eq!(gate.next_free(), Some(0), "no entry precedes the step");
        gate.write_down(entry());
        gate.line_up(1, Haste::Soon);
        assert!(gate.commit(&mut log, 0));
        gate.write_down(entry());
        gate.line_up(2, Haste::Soon);
        assert_eq!(gate.next_free(), None);
        gate.durable(1);
        assert_eq!(gate.next_free(), Some(1));
        assert_eq!(gate.next_free(), None, "its entry is not even written");
        assert!(gate.commit(&mut log, 0));
        gate.line_up(3, Haste::None);
        gate.durable(2);
        assert_eq!([gate.next_free(), gate.next_free(), gate.next_free()], [Some(2), Some(3), None]);
    }

    #[test]
    fn what_a_full_log_gives_back_is_offered_again_once_a_batch_is_durable() {
        let (mut gate, mut log) = (Gate::<u8, ()>::default(), Room(1));
        gate.write_down(entry());
        gate.line_up(1, Haste::Soon);
        assert!(gate.commit(&mut log, 0));
        gate.write_down(entry());
        gate.line_up(2, Haste::Soon);
        assert!(!gate.commit(&mut log, 0));
        log.0 = 1;
        assert!(!gate.commit(&mut log, 50) && gate.due_ms().is_none(), "the queue waits for a durable batch");
        gate.durable(1);
        assert!(gate.commit(&mut log, 50));
        gate.durable(2);
        assert_eq!([gate.next_free(), gate.next_free()], [Some(1), Some(2)]);
    }
}
