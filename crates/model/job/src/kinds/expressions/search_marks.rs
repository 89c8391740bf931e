//! Counts where a search has had hits and unproven points, in a bounded number of equal cells.

use std::{collections::BTreeMap, mem};

const CELLS_MAX: usize = 160;

#[derive(Debug, Clone, Default)]
pub(super) struct SearchMarks {
    /// A cell has `2^shift` positions.
    shift: u32,
    /// The cells that are not empty, by number.
    cells: BTreeMap<u128, MarkedCell>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct MarkedCell {
    pub(super) hits: u64,
    pub(super) unproven: u64,
}

impl SearchMarks {
    pub(super) fn add(&mut self, position: u128, found: MarkedCell) {
        if found != MarkedCell::default() {
            self.add_to_cell(position >> self.shift, found);
        }
        while self.cells.len() > CELLS_MAX {
            self.shift += 1;
            for (number, cell) in mem::take(&mut self.cells) {
                self.add_to_cell(number / 2, cell);
            }
        }
    }

    fn add_to_cell(&mut self, number: u128, found: MarkedCell) {
        let cell = self.cells.entry(number).or_default();
        cell.hits = cell.hits.saturating_add(found.hits);
        cell.unproven = cell.unproven.saturating_add(found.unproven);
    }

    /// Returns each cell with its first position.
    pub(super) fn cells(&self) -> impl Iterator<Item = (u128, MarkedCell)> {
        self.cells.iter().map(|(number, cell)| (number << self.shift, *cell))
    }
}
