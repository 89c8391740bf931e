//! Says where the ballots of cards are worth less than they seem: the card did little, or all workers used the same one.

use wire::{card_note::CardNote, thousands::counted};

/// Below this share, the CPU's code has computed most of a ballot that says `gpu`.
const SMALL_PERCENT: u16 = 50;

#[derive(Debug, Default)]
pub(super) struct CardSums {
    /// The number of tasks whose winners all used one card.
    tasks_on_one_card: u64,
    /// The number of winning ballots with a small share.
    small_ballots: u64,
    /// The smallest of those shares, and the index of its task.
    smallest: Option<(u16, u64)>,
}

impl CardSums {
    /// Adds the notes of an accepted task's winning ballots.
    pub(super) fn add(&mut self, index: u64, winners: &[CardNote]) {
        if let [first, _, ..] = winners
            && first.shared_card.is_some()
            && winners.iter().all(|note| note.shared_card == first.shared_card)
        {
            self.tasks_on_one_card += 1;
        }
        for percent in
            winners.iter().filter_map(|note| note.percent).filter(|percent| *percent < SMALL_PERCENT)
        {
            self.small_ballots += 1;
            self.smallest = self.smallest.into_iter().chain([(percent, index)]).min();
        }
    }

    /// Returns the sentences that `worth` gains, each after a space.
    pub(super) fn describe(&self, accepted: u64) -> String {
        let sharing = match self.tasks_on_one_card {
            0 => String::new(),
            tasks if tasks == accepted => " The workers shared one card.".to_owned(),
            tasks => format!(" The workers shared one card for {}.", counted(tasks, "task")),
        };
        let Some((percent, index)) = self.smallest else { return sharing };
        let ballots = counted(self.small_ballots, "GPU ballot");
        format!(
            "{sharing} A CPU did most of the work for {ballots}: in task {index}, the card did {percent} %."
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_known_small_share_is_mentioned() {
        let share = |percent| CardNote { percent, shared_card: None };
        let mut sums = CardSums::default();
        sums.add(0, &[None, Some(50), Some(100)].map(share));
        assert_eq!(sums.describe(1), "");
        sums.add(1, &[Some(49), None].map(share));
        sums.add(2, &[Some(28), Some(99)].map(share));
        assert_eq!(
            sums.describe(3),
            " A CPU did most of the work for 2 GPU ballots: in task 2, the card did 28 %."
        );
    }

    #[test]
    fn a_card_is_called_shared_only_if_nothing_else_agreed() {
        let on = |shared_card| CardNote { percent: None, shared_card };
        let mut sums = CardSums::default();
        sums.add(0, &[Some(0), Some(0)].map(on));
        assert_eq!(sums.describe(1), " The workers shared one card.");
        sums.add(1, &[Some(0), Some(1), Some(0)].map(on));
        sums.add(2, &[Some(0), None].map(on));
        sums.add(3, &[Some(0)].map(on));
        assert_eq!(sums.describe(4), " The workers shared one card for 1 task.");
    }
}
