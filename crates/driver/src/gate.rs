//! Nothing is told before it is durable: what rests on an entry waits here until the log has it.
//!
//! While one commit is on its way, further entries gather for the next. Where nobody is in a hurry to hear, an entry waits a
//! little for company, so that a question and its answer are one commit.

use std::{collections::VecDeque, mem};

use record::ledger::Entry;

/// Most steps that wait; beyond it nothing more is to happen until a commit has ended.
const WAITING_MAX: usize = 64 * 1024;
/// How long entries wait for others where nobody is in a hurry.
const PATIENCE_MS: u64 = 20;
/// So many entries wait for no others.
const PATIENT_ENTRIES_MAX: usize = 256;

/// What one commit makes durable, all of it or nothing.
#[derive(Debug, Default)]
pub struct Batch<Beside> {
    /// In the order in which they were written down.
    pub entries: Vec<Entry>,
    /// What belongs to them.
    pub beside: Beside,
}

/// Where entries become durable.
pub trait Log<Beside> {
    /// Takes a batch, to be made durable after those that it took before. How many are is to be said with
    /// [`Driver::durable`](crate::Driver::durable).
    ///
    /// # Errors
    /// The batch, where there is no room for it until another is durable.
    fn append(&mut self, batch: Batch<Beside>) -> Result<(), Batch<Beside>>;
}

/// Whether somebody waits for the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Haste {
    None,
    Soon,
}

/// The line of what waits, and what the next commit takes.
#[derive(Debug)]
pub(crate) struct Gate<Step, Beside> {
    /// Each with how many batches must be durable before.
    waiting: VecDeque<(u64, Step)>,
    gathered: Batch<Beside>,
    has_beside: bool,
    /// Since when something has gathered.
    gathered_at_ms: Option<u64>,
    /// Whether somebody waits in a hurry for what has gathered.
    is_urgent: bool,
    /// The log had no room, and no batch has become durable since.
    is_full: bool,
    /// How many batches the log has taken, and how many of them are durable.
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

    /// Lets a step wait for everything that was written down before it.
    pub(crate) fn line_up(&mut self, step: Step, haste: Haste) {
        self.is_urgent |= haste == Haste::Soon;
        let needs = self.taken + u64::from(!self.gathered.entries.is_empty());
        self.waiting.push_back((needs, step));
    }

    /// The next step that waits no longer.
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

    /// When what has gathered has waited long enough.
    pub(crate) fn due_ms(&self) -> Option<u64> {
        Some(self.gathered_at_ms.filter(|_| !self.is_full)? + PATIENCE_MS)
    }

    pub(crate) fn commit(&mut self, log: &mut impl Log<Beside>, now_ms: u64) -> bool {
        if self.gathered.entries.is_empty() && !self.has_beside {
            // What somebody waited for in a hurry rests on nothing that is to be written.
            self.is_urgent = false;
            return false;
        }
        let since_ms = *self.gathered_at_ms.get_or_insert(now_ms);
        let is_due = self.is_urgent
            || self.gathered.entries.len() >= PATIENT_ENTRIES_MAX
            // A clock that was put back has waited for nothing.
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

    /// Takes batches as long as there is room.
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
        assert!(!gate.commit(&mut log, 10) && gate.due_ms().is_none(), "nothing has gathered");
        gate.write_down(entry());
        assert!(!gate.commit(&mut log, 10));
        assert_eq!(gate.due_ms(), Some(10 + PATIENCE_MS), "it is asked again");
        gate.hurry();
        assert!(gate.commit(&mut log, 10));
        gate.write_down(entry());
        assert!(!gate.commit(&mut log, 10), "the next batch is patient again");
        assert!(gate.commit(&mut log, 10 + PATIENCE_MS));
        (0..PATIENT_ENTRIES_MAX).for_each(|_| gate.write_down(entry()));
        assert!(gate.commit(&mut log, 20));
    }

    #[test]
    fn what_follows_an_entry_waits_until_it_is_durable_and_nothing_overtakes() {
        let (mut gate, mut log) = (Gate::<u8, ()>::default(), Room(9));
        gate.line_up(0, Haste::None);
        assert_eq!(gate.next_free(), Some(0), "it rests on nothing");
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
        assert!(!gate.commit(&mut log, 50) && gate.due_ms().is_none(), "it hears when there is room");
        gate.durable(1);
        assert!(gate.commit(&mut log, 50));
        gate.durable(2);
        assert_eq!([gate.next_free(), gate.next_free()], [Some(1), Some(2)]);
    }
}
