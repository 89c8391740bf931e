//! Gives each card the unit that it had in the worker's earlier runs, because the coordinator keeps quarantines by unit.
//!
//! An adapter's index would not do: it depends on which other cards have appeared so far.

use std::{
    io::{self, Write as _},
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};
use tracing::warn;
use wire::{limits::CARDS_MAX, unit::Unit};

use super::listing::ListedAdapter;

/// The number is the format's version.
const FILE_NAME: &str = "cards.1.json";
const FILE_BYTES_MAX: u64 = 1 << 16;
/// The file holds at most this many cards. The one that was seen longest ago is dropped first.
const REMEMBERED_MAX: usize = 2 * CARDS_MAX;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct NumberedCard {
    number: u16,
    bus_address: Option<String>,
    uuid: Option<String>,
}

/// The numbers of the known cards. The default value stores no file.
#[derive(Debug, Default)]
pub(crate) struct CardNumbers {
    state_dir: Option<PathBuf>,
    /// The most recently seen card comes last.
    known: Vec<NumberedCard>,
}

impl CardNumbers {
    /// A damaged file counts as empty.
    pub(crate) fn in_directory(state_dir: &Path) -> Self {
        let bytes = user_files::text_file::read_bytes(&state_dir.join(FILE_NAME), FILE_BYTES_MAX);
        let known = bytes.ok().and_then(|bytes| serde_json::from_slice(&bytes).ok()).unwrap_or_default();
        Self { state_dir: Some(state_dir.to_owned()), known }
    }

    /// Returns a unit for each of the `cards`, avoiding the units `in_use`. A new card gets its index if that is free.
    pub(super) fn assign(&mut self, cards: &[ListedAdapter], in_use: &[Unit]) -> Vec<Unit> {
        let describe = |adapter: &ListedAdapter| NumberedCard {
            number: if let Unit::Gpu(number) = adapter.identity.unit { number } else { 0 },
            bus_address: adapter.bus_address().map(str::to_owned),
            uuid: adapter.uuid().map(str::to_owned),
        };
        let earlier = self.known.clone();
        let numbers = self.number(cards.iter().map(describe).collect(), in_use);
        if self.known != earlier
            && let Err(error) = self.save()
        {
            warn!(%error, "the numbers of the GPUs cannot be saved, and may differ after a restart");
        }
        numbers.into_iter().map(Unit::Gpu).collect()
    }

    fn number(&mut self, cards: Vec<NumberedCard>, in_use: &[Unit]) -> Vec<u16> {
        let mut numbers: Vec<Option<u16>> = vec![None; cards.len()];
        let is_free = |number: u16, numbers: &[Option<u16>]| {
            !in_use.contains(&Unit::Gpu(number)) && !numbers.contains(&Some(number))
        };
        // Match by UUID and bus address, then by UUID, then by address. A card that is moved keeps its UUID.
        for likeness in [(true, true), (true, false), (false, true)] {
            for (position, card) in cards.iter().enumerate() {
                let is_like = |known: &&NumberedCard| {
                    let has_uuid = card.uuid.is_some() && known.uuid == card.uuid;
                    let has_place = card.bus_address.is_some() && known.bus_address == card.bus_address;
                    (has_uuid, has_place) == likeness && is_free(known.number, &numbers)
                };
                numbers[position] =
                    numbers[position].or(self.known.iter().find(is_like).map(|known| known.number));
            }
        }
        for (position, card) in cards.into_iter().enumerate() {
            let is_new = |number: &u16| {
                is_free(*number, &numbers) && self.known.iter().all(|known| known.number != *number)
            };
            let unused = || [card.number].into_iter().chain(0..u16::MAX).find(is_new);
            let number =
                numbers[position].or_else(unused).expect("the file is too short to have all numbers");
            numbers[position] = Some(number);
            if card.uuid.is_some() || card.bus_address.is_some() {
                self.known.retain(|known| known.number != number);
                self.known.push(NumberedCard { number, ..card });
            }
        }
        self.known.drain(..self.known.len().saturating_sub(REMEMBERED_MAX));
        numbers.into_iter().flatten().collect()
    }

    fn save(&self) -> io::Result<()> {
        let Some(state_dir) = &self.state_dir else { return Ok(()) };
        system::files::create_private_folder(state_dir)?;
        let mut file = tempfile::NamedTempFile::new_in(state_dir)?;
        file.write_all(&serde_json::to_vec(&self.known)?)?;
        file.as_file().sync_all()?;
        system::files::persist(file, &state_dir.join(FILE_NAME))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Numbers cards, which are given by their bus and UUID, as a newly started worker does.
    fn run(state_dir: &Path, cards: &[(&str, &str)]) -> Vec<u16> {
        let text = |text: &str| (!text.is_empty()).then(|| text.to_owned());
        let card = |(number, (bus, uuid)): (u16, &(&str, &str))| NumberedCard {
            number,
            bus_address: text(bus),
            uuid: text(uuid),
        };
        let mut numbers = CardNumbers::in_directory(state_dir);
        let assigned = numbers.number((0..).zip(cards).map(card).collect(), &[]);
        numbers.save().expect("writable");
        assigned
    }

    #[test]
    fn a_card_keeps_its_number_when_others_are_missing_or_it_moves() {
        let folder = tempfile::tempdir().expect("a folder");
        assert_eq!(run(folder.path(), &[("1", "a"), ("2", "b")]), [0, 1]);
        assert_eq!(run(folder.path(), &[("2", "b")]), [1]);
        assert_eq!(run(folder.path(), &[("", "")]), [2], "a software adapter takes no card's number");
        assert_eq!(run(folder.path(), &[("1", "c"), ("2", "a"), ("3", "b")]), [2, 0, 1]);
        assert_eq!(run(folder.path(), &[("3", "")]), [1]);
        std::fs::write(folder.path().join(FILE_NAME), "[{").expect("writable");
        assert_eq!(run(folder.path(), &[("3", "b")]), [0]);
    }
}
