//! Gives routines the [enclosed running sums](expression::Scan::has_enclosed_sums) of a row, as columns of balls. The sums
//! keep all their digits, since outcomes carry them and exact arithmetic reads them.

use std::{iter::Peekable, ops::RangeInclusive, vec::IntoIter};

use arithmetic::control::Cancelled;

use super::{lazy_sums::LazySums, running::SumTerms};
use crate::{
    interpreter::tables::Changes,
    points::point::Carried,
    routine::{INPUT_BITS_MAX, PointRun},
    values::fixed::FixedValue,
};

const STRETCH_POINTS_MAX: u32 = 1 << 16;
/// A stretch ends where the values of its sums take this much memory.
const STRETCH_BYTES_MAX: usize = 1 << 20;

/// The running sums along consecutive points.
pub(super) struct RowSums<'a, 's> {
    outer: &'a [i128],
    /// The values of the last variable that no stretch covers yet.
    values: RangeInclusive<i128>,
    sums: Vec<RowSum<'a, 's>>,
}

struct RowSum<'a, 's> {
    terms: &'a SumTerms<'s>,
    value: Carried,
    /// The later terms, each with the value of the variable at which the sum gains it.
    gains: Peekable<IntoIter<(i128, Carried)>>,
}

/// The running sums at each point of a run.
pub(super) struct SumStretch {
    pub(super) run: PointRun,
    sums: Vec<Changes<Carried>>,
    /// `None` if a routine cannot take one of the values.
    pub(super) columns: Option<Vec<Vec<i128>>>,
}

impl<'a, 's> RowSums<'a, 's> {
    /// Computes the terms at `values` of the last variable, on all threads. `before` has the sums before these terms.
    pub(super) fn new(
        terms: &'a [SumTerms<'s>],
        before: Vec<Carried>,
        outer: &'a [i128],
        values: RangeInclusive<i128>,
    ) -> Result<Self, Cancelled> {
        let sum = |(terms, value): (&'a SumTerms<'s>, Carried)| {
            let gains = if value.is_ok() { terms.gains(outer, &values)? } else { Vec::new() };
            Ok(RowSum { terms, value, gains: gains.into_iter().peekable() })
        };
        let sums = terms.iter().zip(before).map(sum).collect::<Result<_, _>>()?;
        Ok(Self { outer, values, sums })
    }

    pub(super) fn next_stretch(&mut self) -> Option<SumStretch> {
        let first = *self.values.start();
        let mut sums: Vec<_> = self.sums.iter().map(|_| Changes::none()).collect();
        let mut length = 0;
        let mut bytes = 0;
        while length < STRETCH_POINTS_MAX
            && bytes < STRETCH_BYTES_MAX
            && let Some(value) = self.values.next()
        {
            for (sum, changes) in self.sums.iter_mut().zip(&mut sums) {
                if sum.gains.peek().is_some_and(|(at, _)| *at == value)
                    && let Some((_, term)) = sum.gains.next()
                {
                    sum.terms.add(&mut sum.value, term);
                } else if length > 0 {
                    continue;
                }
                changes.push(length.into(), &sum.value);
                bytes += sum.value.as_ref().map_or(0, FixedValue::owned_bytes);
            }
            length += 1;
        }
        let columns =
            self.sums.iter().zip(&sums).map(|(sum, changes)| column(sum.terms, changes, length)).collect();
        (length > 0).then(|| SumStretch {
            run: PointRun { outer: self.outer.to_vec(), first, length },
            sums,
            columns,
        })
    }
}

fn column(terms: &SumTerms<'_>, sums: &Changes<Carried>, length: u32) -> Option<Vec<i128>> {
    let mut column = Vec::with_capacity(length as usize);
    let ends = sums.0.iter().skip(1).map(|(index, _)| *index).chain([length.into()]);
    for ((_, sum), end) in sums.0.iter().zip(ends) {
        let sum = sum.as_ref().ok().filter(|sum| sum.bits() <= INPUT_BITS_MAX)?;
        let input = if terms.sum.terms.has_fractions { sum.ball()?.to_bits() } else { sum.word()? };
        column.resize(usize::try_from(end).ok()?, input);
    }
    Some(column)
}

impl SumStretch {
    /// Returns the sums at the point with this index.
    pub(super) fn sums_at(&self, index: u32) -> LazySums {
        let sums = self.sums.iter().map(|changes| changes.at(index.into()).clone());
        LazySums::at(&self.run.outer, sums, self.run.first + i128::from(index))
    }
}
