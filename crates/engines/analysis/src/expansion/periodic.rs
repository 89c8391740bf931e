//! Resolves floors, characters and waves that are periodic in an integer x.
//!
//! A polynomial in x whose higher coefficients are multiples of m has the residue of its constant term. Where they are no
//! such multiples, this module notes the period that would make them so. The tail can then expand each residue class apart.

use expression::Function;
use rug::{Integer, Rational};

use super::{Expander, Expansion, Scale, UNIT};
use crate::{constant::Constant, formula::Op, host::Result, symbolic::Symbolic};

fn is_natural_power(scale: Scale) -> bool {
    scale.growth == 0 && scale.log == 0 && scale.power >= 0 && scale.power % UNIT == 0
}

/// Returns the coefficient of 2 pi i.
fn turns(rate: &Constant) -> Rational {
    rate.form.as_ref().map_or(Rational::ZERO, Symbolic::half_turns).clone() / 2_u32
}

/// If `u` is a constant plus a rational polynomial, returns the common denominator of that polynomial over `modulus`.
fn period(u: &Expansion, modulus: &Integer) -> Option<Integer> {
    let mut period = u.rest.is_none().then(|| Integer::from(1))?;
    for (scale, term) in u.terms.iter().filter(|(scale, _)| *scale != Scale::ONE) {
        let coefficient = term.rational().filter(|_| is_natural_power(*scale))?;
        period.lcm_mut(Rational::from(coefficient / modulus).denom());
    }
    Some(period)
}

impl Expander<'_> {
    fn knows_periods(&self) -> bool {
        self.scales.is_discrete && self.host.methods().resolves_periodic_terms
    }

    fn note_period(&mut self, period: &Integer) {
        let common = Integer::from(period.lcm_u_ref(self.features.period.unwrap_or(1)));
        self.features.period = (common > 1).then(|| common.to_u32().unwrap_or(u32::MAX));
    }

    /// Notes the periods of the waves in the argument of a function that is not linear.
    pub(super) fn note_waves(&mut self, u: &Expansion) {
        for (scale, _) in &u.terms {
            if let Some(turns) = self.scales.growth(*scale).get(&Scale::X).map(turns) {
                self.note_period(turns.denom());
            }
        }
    }

    /// Drops the whole turns from the squares and higher powers in an exponent. The scales do so for x itself.
    pub(super) fn drop_whole_turns(&mut self, exponent: &mut [(Scale, Constant)]) {
        for (scale, rate) in exponent {
            if is_natural_power(*scale) && *scale > Scale::X && !rate.value.is_real() && self.knows_periods()
            {
                let turns = turns(rate);
                self.note_period(turns.denom());
                let half_turn = Constant::pi(self.bits).product(&Constant::i(self.bits));
                *rate = rate.sum(&half_turn.times(turns.floor() * -2));
            }
        }
    }

    pub(super) fn is_integer_polynomial(&self, u: &Expansion) -> bool {
        self.knows_periods()
            && period(u, Integer::ONE).is_some_and(|period| period == 1)
            && self.split_constant(u).0.value.integer().is_some()
    }

    /// Returns the constant term if the other terms are multiples of `modulus`.
    fn residue(&mut self, u: &Expansion, modulus: &Integer) -> Option<Constant> {
        let period = period(u, modulus)?;
        self.note_period(&period);
        (period == 1).then(|| self.split_constant(u).0)
    }

    /// Returns the exact value of a floor or of a function of integers, if a residue decides it.
    pub(super) fn by_residue(&mut self, op: &Op, operands: &[&Expansion]) -> Result<Option<Expansion>> {
        match (op, operands) {
            _ if !self.knows_periods() => Ok(None),
            (Op::Floor, [u]) => {
                let floor = self.residue(u, Integer::ONE).and_then(|constant| {
                    Some(constant.value.re).filter(|value| value.is_within_bits(self.bits))?.floor()
                });
                floor.map(|floor| self.plus(&self.split_constant(u).1, floor)).transpose()
            }
            (Op::OfIntegers(function), [a, b]) if a.is_constant() != b.is_constant() => {
                let Some(arguments) = self.representatives(*function, [a, b]) else { return Ok(None) };
                if a.is_constant() && *function != Function::Gcd {
                    self.check_at_least(b, 1)?;
                }
                let value = self.host.call(*function, &arguments.map(Rational::from))?;
                Ok(Some(self.number(value)))
            }
            _ => Ok(None),
        }
    }

    /// Replaces the one varying argument by a positive integer at which the function has the same value.
    ///
    /// By reciprocity, the symbol (a/n) has the period 4|a| in the positive odd n. It has that in all positive n unless a is
    /// 3 modulo 4, and the period |a| if a is 0 or 1 modulo 4.
    fn representatives(&mut self, function: Function, [a, b]: [&Expansion; 2]) -> Option<[Integer; 2]> {
        let is_first_fixed = a.is_constant();
        let (fixed, varying) = if is_first_fixed { (a, b) } else { (b, a) };
        let fixed = self.split_constant(fixed).0.value.integer().filter(|fixed| !fixed.is_zero())?;
        let factor = match (function, is_first_fixed, fixed.mod_u(4)) {
            (Function::Kronecker | Function::Jacobi, false, _) if fixed < 0 => return None,
            (Function::Gcd, ..)
            | (Function::Kronecker, true, 0 | 1)
            | (Function::Kronecker | Function::Jacobi, false, 1 | 3) => 1_u32,
            (Function::Kronecker | Function::Jacobi, ..) => 4,
            _ => return None,
        };
        let modulus = fixed.clone().abs() * factor;
        let positive = self.residue(varying, &modulus)?.value.integer()?.modulo(&modulus) + modulus;
        if !is_first_fixed {
            return Some([positive, fixed]);
        }
        let is_aperiodic = function == Function::Kronecker && fixed.mod_u(4) == 3 && positive.is_even();
        (!is_aperiodic).then_some([fixed, positive])
    }
}
