//! Keeps the distinct terms of a `count_distinct`.

use std::collections::{BTreeMap, BTreeSet};

use job::expressions::{RefusalKind, Words};
use rug::Integer;

use crate::{
    budget::work::{EvalStop, WorkBudget, bits, linear_units, needs_real, refuse},
    values::value::{StackValue, TermValue},
    words::STEP_UNITS,
};

/// The memory of an entry of `pages`, with its share of the tree.
const PAGE_BITS: u64 = 384;
/// The memory of any other entry, apart from its digits.
const ENTRY_BITS: u64 = 1024;

#[derive(Debug, Default)]
pub(crate) struct DistinctValues {
    /// A bit for each of 128 consecutive integers, so that a dense set is small.
    pages: BTreeMap<i128, u128>,
    /// Numerators and denominators.
    others: BTreeSet<(Integer, Integer)>,
    count: u64,
    held_bits: u64,
}

impl DistinctValues {
    /// Returns by how many bits the memory has grown.
    pub(crate) fn add(&mut self, work: &mut WorkBudget<'_>, value: StackValue) -> Result<u64, EvalStop> {
        let comparisons = |entries: usize| u64::from((entries + 2).ilog2());
        let grown_bits = match value {
            StackValue::Word(integer) => {
                work.charge(STEP_UNITS * comparisons(self.pages.len()))?;
                let page = self.pages.entry(integer.div_euclid(u128::BITS.into())).or_default();
                let before = *page;
                *page |= 1 << integer.rem_euclid(u128::BITS.into());
                self.count += u64::from(*page != before);
                if before == 0 { PAGE_BITS } else { 0 }
            }
            StackValue::General(TermValue::Exact(value)) => {
                let size = bits(&value);
                work.charge(3 * linear_units(size) * comparisons(self.others.len()))?;
                let is_new = self.others.insert(value.into_numer_denom());
                self.count += u64::from(is_new);
                if is_new { ENTRY_BITS + size } else { 0 }
            }
            StackValue::General(TermValue::Complex(_)) => return Err(needs_real("count_distinct")),
            StackValue::General(TermValue::Enclosed(_)) => {
                return Err(refuse(RefusalKind::Type, Words::NeedsExact.of(["count_distinct".into()])));
            }
        };
        self.held_bits += grown_bits;
        Ok(grown_bits)
    }

    pub(crate) fn count(&self) -> u64 {
        self.count
    }

    pub(crate) fn held_bits(&self) -> u64 {
        self.held_bits
    }
}
