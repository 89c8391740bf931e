//! Lets an accelerator's run continue from one row of a box into the next, so that the host does no work per row.

use std::ops::RangeInclusive;

use expression::Scan;

use crate::routine::PointRun;

/// The sides of a box of several variables, without the first. A *wrapped* run covers consecutive positions, across rows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WrappedRows {
    sides: Vec<RangeInclusive<i128>>,
}

impl WrappedRows {
    /// Returns `None` unless the scan has several variables, and a point at each position.
    #[must_use]
    pub fn of(scan: &Scan) -> Option<Self> {
        let sides = scan.box_sides.get(1..).filter(|sides| !sides.is_empty() && scan.is_plain_box())?;
        Some(Self { sides: sides.to_vec() })
    }

    #[must_use]
    pub fn sides(&self) -> &[RangeInclusive<i128>] {
        &self.sides
    }

    #[must_use]
    pub fn row_points(&self) -> u128 {
        self.sides.last().map_or(1, side_length)
    }

    /// Returns `length` points of a wrapped run, from the one at `offset`. Returns `None` if the run begins outside the
    /// sides, or the first variable exceeds 128 bits.
    #[must_use]
    pub fn part(&self, run: &PointRun, offset: u32, length: u32) -> Option<PointRun> {
        let mut point = [run.outer.as_slice(), &[run.first]].concat();
        let mut carry = u128::from(offset);
        for (value, side) in point.iter_mut().rev().zip(self.sides.iter().rev()) {
            let sum = side.contains(value).then(|| value.abs_diff(*side.start()))?.checked_add(carry)?;
            *value = side.start().wrapping_add_unsigned(sum % side_length(side));
            carry = sum / side_length(side);
        }
        point[0] = point[0].checked_add_unsigned(carry)?;
        let first = point.pop()?;
        Some(PointRun { outer: point, first, length })
    }

    /// Cuts a wrapped run of the box at the ends of its rows.
    pub(super) fn rows(&self, run: &PointRun) -> Vec<PointRun> {
        let mut rows = Vec::new();
        let mut offset = 0;
        while offset < run.length
            && let Some(mut row) = self.part(run, offset, run.length - offset)
            && let Some(side) = self.sides.last()
        {
            let room = side_length(&(row.first..=*side.end()));
            row.length = row.length.min(u32::try_from(room).unwrap_or(u32::MAX));
            offset += row.length;
            rows.push(row);
        }
        rows
    }
}

fn side_length(side: &RangeInclusive<i128>) -> u128 {
    side.end().abs_diff(*side.start()).saturating_add(1)
}
