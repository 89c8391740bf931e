//! Combines the terms of a `sum`, `product`, `min` or `max`.
//!
//! Wide integers are combined as they come, at the flat costs of [`crate::words`]. Fractions and larger integers are
//! combined with partial results of about their own size, which forms a balanced tree. Enclosed terms are collected
//! separately, so the exact ones stay exact until the end. A sum also adds imaginary parts separately. A product of complex
//! terms forms a balanced tree, because each product of rectangles overestimates.

use expression::{BinaryOperator, Function};

use crate::{
    budget::work::{EvalStop, needs_real},
    reals::enclosed::EnclosedTerm,
    values::{
        term::Arithmetic,
        value::{ComplexValue, StackValue, TermValue},
    },
    words::STEP_UNITS,
};

/// Above this size, one fixed interval replaces the enclosed terms (see `sharing`). That takes some thousands of terms.
const ENCLOSED_BITS_MAX: u64 = 1 << 25;
/// The height from which a partial product of complex terms is fixed.
const FIXED_HEIGHT: u32 = 9;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Combination {
    Sum,
    Product,
    Min,
    Max,
}

impl Combination {
    #[inline]
    fn of_words(self, left: i128, right: i128) -> Option<i128> {
        match self {
            Self::Sum => left.checked_add(right),
            Self::Product => left.checked_mul(right),
            Self::Min => Some(left.min(right)),
            Self::Max => Some(left.max(right)),
        }
    }

    /// Returns `right` if there is no `left`.
    fn apply(
        self,
        arithmetic: &mut Arithmetic<'_>,
        left: Option<StackValue>,
        right: StackValue,
    ) -> Result<StackValue, EvalStop> {
        let Some(left) = left else { return Ok(right) };
        match self {
            Self::Sum => arithmetic.binary(BinaryOperator::Add, left, right),
            Self::Product => arithmetic.binary(BinaryOperator::Multiply, left, right),
            Self::Min => arithmetic.call(Function::Min, vec![left, right]),
            Self::Max => arithmetic.call(Function::Max, vec![left, right]),
        }
    }
}

#[derive(Debug)]
pub(crate) struct Accumulator {
    combination: Combination,
    /// The combination of the latest wide integers, as long as it is wide itself.
    running: Option<StackValue>,
    /// Exact partial results. Each has at most half the size of the one before it.
    parts: Vec<StackValue>,
    enclosed: Option<StackValue>,
    /// The imaginary parts of a sum.
    imaginary: Option<Box<Self>>,
    /// Partial products of complex terms, each with its height in the tree.
    complex: Vec<(u32, StackValue)>,
    is_fixed: bool,
    /// The size of all shared terms when the reducer began. Later ones count, since `enclosed` may keep them alive.
    shared_bits_before: u64,
}

impl Accumulator {
    pub(crate) fn new(combination: Combination, arithmetic: &Arithmetic<'_>) -> Self {
        Self {
            combination,
            running: None,
            parts: Vec::new(),
            enclosed: None,
            imaginary: None,
            complex: Vec::new(),
            is_fixed: false,
            shared_bits_before: arithmetic.sharing.created_bits(),
        }
    }

    #[inline]
    pub(crate) fn add(&mut self, arithmetic: &mut Arithmetic<'_>, term: StackValue) -> Result<(), EvalStop> {
        if let (Some(StackValue::Word(running)), StackValue::Word(word)) = (&mut self.running, &term)
            && let Some(result) = self.combination.of_words(*running, *word)
        {
            *running = result;
            return arithmetic.work.charge(STEP_UNITS);
        }
        match term {
            StackValue::General(TermValue::Enclosed(term)) => self.add_enclosed(arithmetic, term),
            StackValue::General(TermValue::Complex(parts)) => self.add_complex(arithmetic, *parts),
            term => self.add_exact(arithmetic, term),
        }
    }

    #[inline(never)]
    fn add_complex(&mut self, arithmetic: &mut Arithmetic<'_>, term: ComplexValue) -> Result<(), EvalStop> {
        match self.combination {
            Combination::Sum => {
                self.add(arithmetic, term.re.into())?;
                let imaginary =
                    self.imaginary.get_or_insert_with(|| Box::new(Self::new(Combination::Sum, arithmetic)));
                imaginary.add(arithmetic, term.im.into())
            }
            Combination::Product => {
                let mut height = 0;
                let mut part = term.into();
                while let Some((_, earlier)) = self.complex.pop_if(|(earlier, _)| *earlier == height) {
                    part = self.combination.apply(arithmetic, Some(earlier), part)?;
                    height += 1;
                }
                if height >= FIXED_HEIGHT {
                    let Arithmetic { sharing, work, .. } = arithmetic;
                    part = part.into_term().map_enclosed(&mut |term| sharing.fix(work, &term))?.into();
                }
                self.complex.push((height, part));
                Ok(())
            }
            Combination::Min => Err(needs_real("min")),
            Combination::Max => Err(needs_real("max")),
        }
    }

    fn add_exact(&mut self, arithmetic: &mut Arithmetic<'_>, mut part: StackValue) -> Result<(), EvalStop> {
        if part.is_wide() {
            part = self.combination.apply(arithmetic, self.running.take(), part)?;
            if part.is_wide() {
                self.running = Some(part);
                return Ok(());
            }
        }
        while let Some(earlier) = self.parts.pop_if(|earlier| earlier.held_bits() <= 2 * part.held_bits()) {
            part = self.combination.apply(arithmetic, Some(earlier), part)?;
        }
        self.parts.push(part);
        Ok(())
    }

    fn add_enclosed(&mut self, arithmetic: &mut Arithmetic<'_>, term: EnclosedTerm) -> Result<(), EvalStop> {
        let mut total = self.combination.apply(arithmetic, self.enclosed.take(), term.into())?;
        let shared_bits = arithmetic.sharing.created_bits() - self.shared_bits_before;
        self.is_fixed |= total.held_bits().saturating_add(shared_bits) > ENCLOSED_BITS_MAX;
        if self.is_fixed
            && let StackValue::General(TermValue::Enclosed(term)) = &total
        {
            total = arithmetic.sharing.fix(&mut arithmetic.work, term)?.into();
        }
        self.enclosed = Some(total);
        Ok(())
    }

    /// Returns `None` for the minimum or maximum of no terms.
    pub(crate) fn finish(mut self, arithmetic: &mut Arithmetic<'_>) -> Result<Option<StackValue>, EvalStop> {
        if let Some(imaginary) = self.imaginary.take() {
            let parts = self.finish(arithmetic)?.zip(imaginary.finish(arithmetic)?);
            return Ok(parts.map(|(re, im)| ComplexValue { re: re.into_term(), im: im.into_term() }.into()));
        }
        let complex = self.complex.into_iter().rev().map(|(_, part)| part);
        let mut total = self.running;
        for part in self.parts.into_iter().rev().chain(self.enclosed).chain(complex) {
            total = Some(self.combination.apply(arithmetic, total, part)?);
        }
        Ok(match (total, self.combination) {
            (Some(StackValue::General(TermValue::Enclosed(term))), _) => {
                Some(arithmetic.sharing.share(&mut arithmetic.work, term)?.into())
            }
            (None, Combination::Sum) => Some(StackValue::Word(0)),
            (None, Combination::Product) => Some(StackValue::Word(1)),
            (total, _) => total,
        })
    }

    pub(crate) fn held_bits(&self) -> u64 {
        let values = self.parts.iter().chain(&self.enclosed).chain(self.complex.iter().map(|(_, part)| part));
        values.map(StackValue::held_bits).chain(self.imaginary.as_deref().map(Self::held_bits)).sum()
    }
}
