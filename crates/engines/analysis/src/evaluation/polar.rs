//! Encloses the absolute value of a node on an ellipse, and bounds how far its argument turns there. A node may stay away
//! from zero although its rectangle holds zero, as exp(z) + 1 does far to the right.
//!
//! A rectangle without zero lies in a half-plane, so there the argument turns by less than pi. If one of two summands is
//! the larger everywhere, the sum is that one times a number in the right half-plane.

use job::expressions::Words;
use rug::Float;

use super::Values;
use crate::{
    choices::Methods,
    formula::{Formula, Node, Op},
    host::{Result, unclear},
    numbers::{BOUND_BITS, Complex, Interval, infinity, upper},
    special::{Special, rough_logarithm},
};

const HALF_TURN: f64 = 3.2;

#[derive(Clone)]
pub(super) struct Polar {
    pub(super) modulus: Interval,
    /// Bounds the difference of a continuous argument between any two points. It is infinite if there may be a zero.
    pub(super) turn: Float,
}

impl Polar {
    fn of_exp(exponent: &Complex) -> Self {
        Self { modulus: exponent.re.with_bits(BOUND_BITS).exp(), turn: exponent.imaginary_part().width() }
    }
}

/// The first nodes of a formula, as far as they were needed.
pub(super) struct Polars {
    known: Vec<Option<Polar>>,
    methods: Methods,
}

impl Polars {
    pub(super) fn new(methods: Methods) -> Self {
        Self { known: Vec::new(), methods }
    }

    pub(super) fn of(&mut self, formula: &Formula, values: &Values, index: usize) -> Result<Polar> {
        for (earlier, node) in formula.nodes[..=index].iter().enumerate().skip(self.known.len()) {
            let polar = values.get(earlier).ok().map(|value| {
                let modulus = value.rough_modulus();
                if !value.has_zero() {
                    return Polar { modulus, turn: upper(if value.is_real() { 0.0 } else { HALF_TURN }) };
                }
                // A constant need not follow from its operands off the path.
                let by_rule = self.by_rule(node, values).filter(|_| !value.is_real());
                by_rule.unwrap_or(Polar { modulus, turn: infinity() })
            });
            self.known.push(polar);
        }
        self.known[index].clone().ok_or_else(|| unclear(Words::SizeOpen))
    }

    fn by_rule(&self, node: &Node, values: &Values) -> Option<Polar> {
        let operand = |number: usize| self.known[*node.operands.get(number)?].as_ref();
        let value = |number| values.operand(node, number).ok();
        let first = operand(0)?;
        let both_turns = || Some(upper(&first.turn + &operand(1)?.turn));
        Some(match node.op {
            Op::Negate | Op::Abs | Op::Conj => first.clone(),
            Op::Add | Op::Subtract => {
                let second = operand(1)?;
                let gap = &first.modulus - &second.modulus;
                let larger = if gap.low > 0 { first } else { second };
                let turn = if gap.has_zero() { infinity() } else { upper(&larger.turn + HALF_TURN) };
                Polar { modulus: gap.absolute().hull(&(&first.modulus + &second.modulus)), turn }
            }
            Op::Multiply => Polar { modulus: &first.modulus * &operand(1)?.modulus, turn: both_turns()? },
            Op::Divide => {
                Polar { modulus: first.modulus.quotient(&operand(1)?.modulus).ok()?, turn: both_turns()? }
            }
            Op::IntegerPower(exponent) => Polar {
                modulus: first.modulus.clone().integer_power(&exponent.into()).ok()?,
                turn: upper(&first.turn * exponent.unsigned_abs()),
            },
            Op::Sqrt => Polar { modulus: first.modulus.sqrt().ok()?, turn: upper(&first.turn / 2) },
            Op::Special(Special::Gamma) if self.methods.has_gamma_shortcuts => {
                Polar::of_exp(&rough_logarithm(value(0)?)?)
            }
            Op::Exp => Polar::of_exp(value(0)?),
            Op::Power if value(1)?.is_real() => Polar {
                modulus: first.modulus.real_power(&value(1)?.re).ok()?,
                turn: upper(&first.turn * &value(1)?.size()),
            },
            Op::Power => Polar::of_exp(&(value(0)?.off_the_cut().ok()?.ln().ok()? * value(1)?)),
            _ => return None,
        })
    }
}
