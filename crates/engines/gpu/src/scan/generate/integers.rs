//! Writes exact arithmetic on integers of several limbs.
//!
//! An integer has as few limbs as its bounds allow. It is in two's complement if it may be negative, and unsigned
//! otherwise. Each operation derives bounds for its result that hold every possible value, so nothing overflows. A caller
//! then narrows the result, and the limbs that it drops are never computed.

use evaluator::routine::IntegerBounds;
use rug::Integer;

use super::limbs::{LIMB_BITS, Limb, ShaderWriter};
use crate::scan::layout::{hull, limb_count, limbs_of};

const SIGN_BIT: Limb = Limb::Constant(1 << (LIMB_BITS - 1));

#[derive(Debug, Clone)]
pub(super) struct ShaderInteger {
    /// From the least significant.
    pub(super) limbs: Vec<Limb>,
    pub(super) bounds: IntegerBounds,
}

/// An integer that can be assigned.
#[derive(Debug, Clone)]
pub(super) struct ShaderVariable {
    names: Vec<String>,
    bounds: IntegerBounds,
}

impl ShaderVariable {
    /// Returns the names of its limbs.
    pub(super) fn into_names(self) -> Vec<String> {
        self.names
    }
}

impl ShaderInteger {
    /// `limbs` holds a value within `bounds`, modulo a power of 2^32 that tells all such values apart.
    pub(super) fn new(mut limbs: Vec<Limb>, bounds: IntegerBounds) -> Self {
        if bounds.min == bounds.max {
            return Self::constant(bounds.min);
        }
        let count = limb_count(&bounds);
        assert!(limbs.len() >= count, "{} limbs cannot hold {bounds:?}", limbs.len());
        limbs.truncate(count);
        if bounds.min >= 0 {
            limbs[count - 1] = limbs[count - 1].at_most(limbs_of(&bounds.max, count)[count - 1]);
        }
        Self { limbs, bounds }
    }

    pub(super) fn constant(value: impl Into<Integer>) -> Self {
        let bounds = IntegerBounds::exactly(value.into());
        let limbs = limbs_of(&bounds.min, limb_count(&bounds)).into_iter().map(Limb::Constant).collect();
        Self { limbs, bounds }
    }

    pub(super) fn of_limb(limb: Limb) -> Self {
        match limb {
            Limb::Constant(value) => Self::constant(value),
            Limb::Computed { max, .. } => Self::new(vec![limb], IntegerBounds::new(0, max)),
        }
    }

    pub(super) fn as_constant(&self) -> Option<&Integer> {
        (self.bounds.min == self.bounds.max).then_some(&self.bounds.min)
    }

    /// Returns an expression of the type `Word`, for the word at `index` of an integer that is not negative.
    pub(super) fn word(&self, index: usize) -> String {
        let limb = |index| self.limbs.get(index).copied().unwrap_or(Limb::ZERO);
        format!("word({}, {})", limb(2 * index), limb(2 * index + 1))
    }

    /// Returns an expression of the type `Double`, for an integer from 0 to 2^128 - 1.
    pub(super) fn double(&self) -> String {
        format!("Double({}, {})", self.word(0), self.word(1))
    }
}

/// Returns the largest magnitude within `bounds`.
pub(super) fn magnitude_max(bounds: &IntegerBounds) -> Integer {
    bounds.min.clone().abs().max(bounds.max.clone().abs())
}

/// Returns the bounds of an unsigned integer of `bits` bits.
pub(super) fn unsigned(bits: u32) -> IntegerBounds {
    IntegerBounds::new(0, (Integer::from(1) << bits) - 1)
}

impl ShaderWriter {
    pub(super) fn variable(&mut self, bounds: IntegerBounds) -> ShaderVariable {
        let names = (0..limb_count(&bounds)).map(|_| self.declare()).collect();
        ShaderVariable { names, bounds }
    }

    pub(super) fn variable_with(&mut self, bounds: IntegerBounds, start: &ShaderInteger) -> ShaderVariable {
        let variable = self.variable(bounds);
        self.store(&variable, start);
        variable
    }

    pub(super) fn load(&mut self, variable: &ShaderVariable) -> ShaderInteger {
        let limbs = variable.names.iter().map(|name| self.define(name, u32::MAX)).collect();
        ShaderInteger::new(limbs, variable.bounds.clone())
    }

    /// `value` must be within the variable's bounds.
    pub(super) fn store(&mut self, variable: &ShaderVariable, value: &ShaderInteger) {
        for (name, limb) in variable.names.iter().zip(self.extended(value, variable.names.len())) {
            self.statement(format!("{name} = {limb};"));
        }
    }

    /// Returns the limbs of `a` modulo 2^(32 `count`).
    pub(super) fn extended(&mut self, a: &ShaderInteger, count: usize) -> Vec<Limb> {
        let is_negative = self.is_negative(a);
        let fill = self.limb_subtract(Limb::ZERO, is_negative);
        let mut limbs = a.limbs.clone();
        limbs.resize(count, fill);
        limbs
    }

    /// Narrows `a` to bounds that it is known to keep.
    pub(super) fn assume(&mut self, a: &ShaderInteger, bounds: &IntegerBounds) -> ShaderInteger {
        let min = (&a.bounds.min).max(&bounds.min);
        let max = (&a.bounds.max).min(&bounds.max);
        if min > max {
            // No point that is still open gets here.
            self.defer_if(Limb::ONE);
            return ShaderInteger::constant(&bounds.min);
        }
        let bounds = IntegerBounds::new(min, max);
        ShaderInteger::new(self.extended(a, limb_count(&bounds)), bounds)
    }

    /// Narrows `a` to `bounds`, and defers the point if it is outside them.
    pub(super) fn require(&mut self, a: &ShaderInteger, bounds: &IntegerBounds) -> ShaderInteger {
        let is_below = self.less(a, &ShaderInteger::constant(&bounds.min));
        self.defer_if(is_below);
        // Bounds often end just below a power of two, whose low limbs need no comparison.
        let is_inside = self.less(a, &ShaderInteger::constant(&bounds.max + 1_u32));
        let is_above = self.not(is_inside);
        self.defer_if(is_above);
        self.assume(a, bounds)
    }

    pub(super) fn is_negative(&mut self, a: &ShaderInteger) -> Limb {
        if a.bounds.min >= 0 || a.bounds.max < 0 {
            return Limb::Constant((a.bounds.max < 0).into());
        }
        self.limb_shift_right(a.limbs[a.limbs.len() - 1], LIMB_BITS - 1)
    }

    pub(super) fn is_nonzero(&mut self, a: &ShaderInteger) -> Limb {
        let is_zero = self.equal(a, &ShaderInteger::constant(0));
        self.not(is_zero)
    }

    pub(super) fn equal(&mut self, a: &ShaderInteger, b: &ShaderInteger) -> Limb {
        if a.bounds.max < b.bounds.min || b.bounds.max < a.bounds.min {
            return Limb::ZERO;
        }
        let count = limb_count(&hull(&a.bounds, &b.bounds));
        let mut differences = Limb::ZERO;
        for (left, right) in self.extended(a, count).into_iter().zip(self.extended(b, count)) {
            let difference = self.limb_xor(left, right);
            differences = self.limb_or(differences, difference);
        }
        self.limb_equal(differences, Limb::ZERO)
    }

    pub(super) fn less(&mut self, a: &ShaderInteger, b: &ShaderInteger) -> Limb {
        if a.bounds.max < b.bounds.min || b.bounds.max <= a.bounds.min {
            return Limb::Constant((a.bounds.max < b.bounds.min).into());
        }
        let common = hull(&a.bounds, &b.bounds);
        let count = limb_count(&common);
        let [left, right] = [a, b].map(|side| {
            let mut limbs = self.extended(side, count);
            if common.min < 0 {
                limbs[count - 1] = self.limb_xor(limbs[count - 1], SIGN_BIT);
            }
            limbs
        });
        left.into_iter().zip(right).fold(Limb::ZERO, |borrow, pair| self.borrow(pair.0, pair.1, borrow))
    }

    /// Returns whether `a - b - borrow` is negative.
    fn borrow(&mut self, a: Limb, b: Limb, borrow: Limb) -> Limb {
        let is_less = self.limb_less(a, b);
        let is_equal = self.limb_equal(a, b);
        let passed_on = self.limb_and(is_equal, borrow);
        self.limb_or(is_less, passed_on)
    }

    pub(super) fn select(
        &mut self,
        condition: Limb,
        then: &ShaderInteger,
        otherwise: &ShaderInteger,
    ) -> ShaderInteger {
        match condition {
            Limb::ZERO => otherwise.clone(),
            Limb::Constant(_) => then.clone(),
            Limb::Computed { .. } => {
                let bounds = hull(&then.bounds, &otherwise.bounds);
                self.limbwise(then, otherwise, bounds, |writer, a, b| writer.limb_select(condition, a, b))
            }
        }
    }

    /// Combines the limbs of equal weight, from the lowest, to a result within `bounds`.
    pub(super) fn limbwise(
        &mut self,
        a: &ShaderInteger,
        b: &ShaderInteger,
        bounds: IntegerBounds,
        mut combine: impl FnMut(&mut Self, Limb, Limb) -> Limb,
    ) -> ShaderInteger {
        let count = limb_count(&bounds);
        let pairs = self.extended(a, count).into_iter().zip(self.extended(b, count));
        ShaderInteger::new(pairs.map(|(a, b)| combine(self, a, b)).collect(), bounds)
    }

    pub(super) fn add(&mut self, a: &ShaderInteger, b: &ShaderInteger) -> ShaderInteger {
        let bounds = IntegerBounds::new(&a.bounds.min + &b.bounds.min, &a.bounds.max + &b.bounds.max);
        let mut carry = Limb::ZERO;
        self.limbwise(a, b, bounds, |writer, a, b| {
            let (partial, first_carry) = writer.limb_add_carry(a, b);
            let (sum, second_carry) = writer.limb_add_carry(partial, carry);
            carry = writer.limb_or(first_carry, second_carry);
            sum
        })
    }

    pub(super) fn subtract(&mut self, a: &ShaderInteger, b: &ShaderInteger) -> ShaderInteger {
        let bounds = IntegerBounds::new(&a.bounds.min - &b.bounds.max, &a.bounds.max - &b.bounds.min);
        let mut borrow = Limb::ZERO;
        self.limbwise(a, b, bounds, |writer, a, b| writer.subtract_in_chain(a, b, &mut borrow))
    }

    fn subtract_in_chain(&mut self, a: Limb, b: Limb, borrow: &mut Limb) -> Limb {
        let partial = self.limb_subtract(a, b);
        let difference = self.limb_subtract(partial, *borrow);
        *borrow = self.borrow(a, b, *borrow);
        difference
    }

    pub(super) fn negate(&mut self, a: &ShaderInteger) -> ShaderInteger {
        self.subtract(&ShaderInteger::constant(0), a)
    }

    pub(super) fn negate_if(&mut self, condition: Limb, a: &ShaderInteger) -> ShaderInteger {
        let opposite = self.negate(a);
        self.select(condition, &opposite, a)
    }

    pub(super) fn magnitude(&mut self, a: &ShaderInteger) -> ShaderInteger {
        let is_negative = self.is_negative(a);
        let magnitude = self.negate_if(is_negative, a);
        self.assume(&magnitude, &IntegerBounds::new(0, magnitude_max(&a.bounds)))
    }

    /// Multiplies the limbs as if both factors were unsigned. The limbs of a negative factor exceed it by a power of
    /// 2^32, so that multiple of the other factor is then subtracted.
    pub(super) fn multiply(&mut self, a: &ShaderInteger, b: &ShaderInteger) -> ShaderInteger {
        let mut product = vec![Limb::ZERO; a.limbs.len() + b.limbs.len()];
        for (row, left) in a.limbs.iter().enumerate() {
            let mut carry = Limb::ZERO;
            for (column, right) in b.limbs.iter().enumerate() {
                let low = self.limb_multiply(*left, *right);
                let high = self.limb_multiply_high(*left, *right);
                let (partial, first_carry) = self.limb_add_carry(low, product[row + column]);
                let (sum, second_carry) = self.limb_add_carry(partial, carry);
                product[row + column] = sum;
                let carries = self.limb_add(first_carry, second_carry);
                carry = self.limb_add(high, carries);
            }
            product[row + b.limbs.len()] = carry;
        }
        for (factor, other) in [(a, b), (b, a)] {
            let is_negative = self.is_negative(factor);
            let mut borrow = Limb::ZERO;
            for (limb, excess) in product[factor.limbs.len()..].iter_mut().zip(&other.limbs) {
                let excess = self.limb_select(is_negative, *excess, Limb::ZERO);
                *limb = self.subtract_in_chain(*limb, excess, &mut borrow);
            }
        }
        let [from_min, from_max] = [&a.bounds.min, &a.bounds.max].map(|corner| {
            let [low, high] = [&b.bounds.min, &b.bounds.max].map(|other| Integer::from(corner * other));
            IntegerBounds::new((&low).min(&high), (&low).max(&high))
        });
        ShaderInteger::new(product, hull(&from_min, &from_max))
    }

    /// Returns the floor of `a / 2^bits`.
    pub(super) fn shift_right(&mut self, a: &ShaderInteger, bits: u32) -> ShaderInteger {
        let bounds = IntegerBounds::new(&a.bounds.min >> bits, &a.bounds.max >> bits);
        let skipped = (bits / LIMB_BITS) as usize;
        let part = bits % LIMB_BITS;
        let source = self.extended(a, skipped + limb_count(&bounds) + 1);
        let limbs = source[skipped..].windows(2).map(|pair| {
            let low = self.limb_shift_right(pair[0], part);
            let high = self.limb_shift_left(pair[1], LIMB_BITS - part);
            self.limb_or(low, high)
        });
        ShaderInteger::new(limbs.collect(), bounds)
    }

    /// Returns `a` modulo 2^`bits`.
    pub(super) fn low_bits(&mut self, a: &ShaderInteger, bits: u32) -> ShaderInteger {
        let bounds = unsigned(bits);
        if bounds.contains(&a.bounds) {
            return a.clone();
        }
        self.limbwise(a, &ShaderInteger::constant(&bounds.max), bounds.clone(), Self::limb_and)
    }
}
