//! Translates a comparison with a [real bound](Scan::real_bounds). The CPU encloses the bound at each point. An accelerator
//! compares with the two integers of a [`StretchBound`], and defers a point whose other side lies between them.

use std::cmp::Ordering;

use expression::{BinaryOperator, Comparison, PostfixStep, Scan};
use rug::Integer;

use super::{
    Lowering,
    number::{Expectation, Fraction, Number, Real},
};
use crate::{
    checksum::{RealBounds, Side},
    routine::{
        bounds::{IntegerBounds, RegisterWidth},
        builder::{Bounded, RoutineBuilder},
        code::{BoundCode, StretchBound},
    },
};

/// For a fraction, the integers count units of 2^-s. Here s has this many bits more than the denominator, up to a word.
const SCALE_SPARE_BITS: u32 = 12;

/// The form in which a routine has real bounds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum BoundForm {
    Balls,
    /// Only an accelerator runs such a routine.
    Integers,
}

#[derive(Debug)]
pub(super) struct BoundLowering {
    pub(super) of_scan: RealBounds,
    form: BoundForm,
    /// Whether a bound is being lowered.
    pub(super) is_open: bool,
    pub(super) lowered: Vec<StretchBound>,
}

impl BoundLowering {
    pub(super) fn new(scan: &Scan, form: BoundForm) -> Self {
        Self { of_scan: RealBounds::of(scan), form, is_open: false, lowered: Vec::new() }
    }
}

impl Lowering<'_> {
    pub(super) fn bounded_comparison(
        &mut self,
        operator: Comparison,
        [left, right]: [&[PostfixStep]; 2],
        side: Side,
    ) -> Option<Bounded> {
        let (exact, bound) = if side == Side::Right { (left, right) } else { (right, left) };
        let exact = self.side(exact)?;
        let truth = if self.real_bounds.form == BoundForm::Balls {
            let bound = Number::Real(self.real_bound(bound)?);
            let [left, right] = if side == Side::Right { [exact, bound] } else { [bound, exact] };
            self.compare(operator, left, right)?
        } else {
            let is_below = self.is_below(exact, bound)?;
            let below = if side == Side::Right { Ordering::Less } else { Ordering::Greater };
            match [below, below.reverse()].map(|order| operator.accepts(order)) {
                [true, false] => is_below,
                [false, true] => self.builder.not(&is_below)?,
                [always, _] => Bounded::constant(always),
            }
        };
        self.observe(&truth)?;
        Some(truth)
    }

    fn real_bound(&mut self, steps: &[PostfixStep]) -> Option<Real> {
        self.real_bounds.is_open = true;
        let bound = self.number(steps);
        self.real_bounds.is_open = false;
        self.real(bound?)
    }

    /// Lowers a bound into code of its own, which guesses nothing. Its work counts as that of the point.
    fn bound_code(&mut self, steps: &[PostfixStep]) -> Option<(BoundCode, Real)> {
        let mut builder = RoutineBuilder::new(RegisterWidth::I128, RegisterWidth::I256);
        builder.registers = self.builder.registers[..self.point.len()].to_vec();
        let outer = std::mem::replace(&mut self.builder, builder);
        let expectation = std::mem::replace(&mut self.expectation, Expectation::Long);
        let bound = self.real_bound(steps);
        self.expectation = expectation;
        let mut builder = std::mem::replace(&mut self.builder, outer);
        let bound = bound?;
        let ball = builder.operand(&bound.ball)?;
        let code = BoundCode { code: builder.close(), registers: builder.registers, ball };
        Some((code, bound))
    }

    /// Returns whether `exact` is below the bound. Defers the points at which it is not evidently below or above.
    fn is_below(&mut self, exact: Number, bound: &[PostfixStep]) -> Option<Bounded> {
        let (code, bound) = self.bound_code(bound)?;
        self.count_step(exact.integer_bits())?;
        let fraction = self.fraction(exact)?;
        self.count_order(&Real::rational(bound.ball.clone(), fraction.size()), &bound);

        let Fraction { numerator, denominator } = &fraction;
        let is_integer = fraction.size().is_integer();
        let scale_bits =
            if is_integer { 0 } else { (denominator.bounds.bits() + SCALE_SPARE_BITS).min(u64::BITS) };
        let numerator = self.builder.narrow(numerator, RegisterWidth::I128)?;
        let scaled = self.times(&numerator, &Bounded::constant(Integer::from(1) << scale_bits))?;
        // The quotient of `scaled` and the denominator lies strictly within these.
        let reach = scaled.bounds.hull(&IntegerBounds::new(0, 0)).sum(&IntegerBounds::new(-1, 1));
        let ends = [(); 2].map(|()| self.builder.new_register(reach.clone()));
        self.real_bounds.lowered.push(StretchBound { ends, scale_bits, code });

        let mut compared = |end, comparison| {
            let end = self.times(&Bounded::register(end, reach.clone(), false), denominator)?;
            self.builder.compare(comparison, &scaled, &end)
        };
        let is_below = compared(ends[0], Comparison::Less)?;
        let is_above = compared(ends[1], Comparison::Greater)?;
        let is_settled = self.builder.binary(BinaryOperator::Add, &is_below, &is_above)?;
        self.builder.require(&is_settled)?;
        Some(is_below)
    }
}
