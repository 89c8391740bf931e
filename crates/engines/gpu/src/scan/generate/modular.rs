//! Writes arithmetic modulo a number of up to 128 bits, and the symbols of Jacobi and Kronecker.

use evaluator::routine::IntegerBounds;

use super::{
    division::WORD_BITS,
    integers::{ShaderInteger, unsigned},
    limbs::{Limb, ShaderWriter},
};

/// The arguments of a function that takes a turn for each bit of `index`.
struct ModularCall {
    index: ShaderInteger,
    modulus: ShaderInteger,
}

impl ShaderWriter {
    /// Returns a number that is congruent to `a`, is not negative, and has no more limbs than `modulus`.
    fn congruent(&mut self, a: &ShaderInteger, modulus: &ShaderInteger) -> ShaderInteger {
        let fits = a.bounds.min >= 0 && a.limbs.len() <= modulus.limbs.len();
        if fits { a.clone() } else { self.floor_divide(a, modulus).remainder }
    }

    pub(super) fn positive_word(&mut self, a: &ShaderInteger) -> ShaderInteger {
        self.require(a, &IntegerBounds::new(1, u64::MAX))
    }

    /// Writes `on_words` for the points whose index and modulus fit a word, and `on_doubles` for the others. Both return
    /// limbs of a residue.
    fn by_width(
        &mut self,
        index: &ShaderInteger,
        modulus: &ShaderInteger,
        on_words: impl FnOnce(&mut Self, &ModularCall) -> Vec<Limb>,
        on_doubles: impl FnOnce(&mut Self, &ModularCall) -> Vec<Limb>,
    ) -> ShaderInteger {
        let word = unsigned(WORD_BITS);
        let double = unsigned(2 * WORD_BITS);
        let call = ModularCall {
            index: self.require(index, &double),
            modulus: self.require(modulus, &IntegerBounds::new(1, double.max)),
        };
        let residue = |limbs, call: &ModularCall| {
            ShaderInteger::new(limbs, IntegerBounds::new(0, &call.modulus.bounds.max - 1_u32))
        };
        let larger = self.maximum(&call.index, &call.modulus);
        let fits = self.less(&larger, &ShaderInteger::constant(&word.max + 1_u32));
        if fits == Limb::ZERO {
            return residue(on_doubles(self, &call), &call);
        }
        if fits == Limb::ONE {
            return residue(on_words(self, &call), &call);
        }
        let result = self.variable(IntegerBounds::new(0, &call.modulus.bounds.max - 1_u32));
        self.begin_if(fits);
        let narrow = ModularCall {
            index: self.assume(&call.index, &word),
            modulus: self.assume(&call.modulus, &word),
        };
        let value = residue(on_words(self, &narrow), &narrow);
        self.store(&result, &value);
        self.begin_else();
        let value = residue(on_doubles(self, &call), &call);
        self.store(&result, &value);
        self.end_block();
        self.load(&result)
    }

    pub(super) fn power_modulo(
        &mut self,
        base: &ShaderInteger,
        exponent: &ShaderInteger,
        modulus: &ShaderInteger,
    ) -> ShaderInteger {
        let on_words = |writer: &mut Self, call: &ModularCall| {
            let base = writer.congruent(base, &call.modulus);
            let exponent = call.index.word(0);
            if let [limb] = call.modulus.limbs[..] {
                let power = format!("limb_power_modulo({}, {exponent}, {limb})", base.limbs[0]);
                return vec![writer.define(&power, u32::MAX)];
            }
            let power = writer.name(&format!(
                "word_power_modulo({}, {exponent}, {})",
                base.word(0),
                call.modulus.word(0)
            ));
            writer.limbs_of_word(&power).into()
        };
        let on_doubles = |writer: &mut Self, call: &ModularCall| {
            let is_two = base.as_constant().is_some_and(|base| *base == 2);
            let base = writer.congruent(base, &call.modulus).double();
            let [exponent, modulus] = [&call.index, &call.modulus].map(ShaderInteger::double);
            let power = writer.name(&format!("double_power_modulo({base}, {is_two}, {exponent}, {modulus})"));
            writer.limbs_of_double(&power)
        };
        self.by_width(exponent, modulus, on_words, on_doubles)
    }

    pub(super) fn fibonacci_modulo(&mut self, n: &ShaderInteger, modulus: &ShaderInteger) -> ShaderInteger {
        let on_words = |writer: &mut Self, call: &ModularCall| {
            let term = writer.name(&format!(
                "word_fibonacci_modulo({}, {})",
                call.index.word(0),
                call.modulus.word(0)
            ));
            writer.limbs_of_word(&term).into()
        };
        let on_doubles = |writer: &mut Self, call: &ModularCall| {
            let term = writer.name(&format!(
                "double_fibonacci_modulo({}, {})",
                call.index.double(),
                call.modulus.double()
            ));
            writer.limbs_of_double(&term)
        };
        self.by_width(n, modulus, on_words, on_doubles)
    }

    pub(super) fn jacobi(&mut self, a: &ShaderInteger, n: &ShaderInteger) -> ShaderInteger {
        let n = self.require(n, &IntegerBounds::new(1, u128::MAX));
        let parity = self.low_bits(&n, 1);
        self.require(&parity, &IntegerBounds::new(1, 1));
        let one = ShaderInteger::constant(1);
        if n.bounds.bits() <= WORD_BITS {
            let a = self.congruent(a, &n);
            let shifted = self.define(&format!("word_jacobi({}, {})", a.word(0), n.word(0)), 2);
            return self.subtract(&ShaderInteger::of_limb(shifted), &one);
        }
        // A division would take far more code than the symbol. (-1 / n) is -1 if n is 3 modulo 4.
        let magnitude = self.magnitude(a);
        let magnitude = self.require(&magnitude, &unsigned(2 * WORD_BITS));
        let shifted = self.define(&format!("double_jacobi({}, {})", magnitude.double(), n.double()), 2);
        let symbol = self.subtract(&ShaderInteger::of_limb(shifted), &one);
        let is_negative = self.is_negative(a);
        let second_bit = self.limb_shift_right(n.limbs[0], 1);
        let flips = self.limb_and(is_negative, second_bit);
        self.negate_if(flips, &symbol)
    }

    /// Splits n into its sign, a power of 2 and an odd part, for which the symbol is Jacobi's.
    pub(super) fn kronecker(&mut self, a: &ShaderInteger, n: &ShaderInteger) -> ShaderInteger {
        let magnitude = self.magnitude(n);
        let magnitude = self.require(&magnitude, &unsigned(2 * WORD_BITS));
        let (twos, mut odd) = if magnitude.bounds.bits() <= WORD_BITS {
            let word = magnitude.word(0);
            let twos = self.define(&format!("word_trailing_zeros({word}) & 63u"), WORD_BITS - 1);
            let odd = self.name(&format!("word_shift_right({word}, {twos})"));
            (twos, self.limbs_of_word(&odd).into())
        } else {
            let double = magnitude.double();
            let twos = self.define(&format!("double_trailing_zeros({double}) & 127u"), 2 * WORD_BITS - 1);
            let odd = self.name(&format!("double_odd_part({double})"));
            (twos, self.limbs_of_double(&odd))
        };
        odd[0] = self.limb_or(odd[0], Limb::ONE);
        let odd_bounds = IntegerBounds::new(1, magnitude.bounds.max.clone().max(1.into()));
        let odd = ShaderInteger::new(odd, odd_bounds);
        let symbol = self.jacobi(a, &odd);
        // (a / 2) is -1 if a is 3 or 5 modulo 8, and (a / -1) if a is negative.
        let low = a.limbs[0];
        let two_flips = self.define(&format!("{twos} & (({low} >> 1u) ^ ({low} >> 2u)) & 1u"), 1);
        let [a_is_negative, n_is_negative] = [a, n].map(|operand| self.is_negative(operand));
        let sign_flips = self.limb_and(a_is_negative, n_is_negative);
        let flips = self.limb_xor(two_flips, sign_flips);
        let symbol = self.negate_if(flips, &symbol);
        let either = self.limb_or(low, magnitude.limbs[0]);
        let has_odd_operand = self.limb_and(either, Limb::ONE);
        let symbol = self.select(has_odd_operand, &symbol, &ShaderInteger::constant(0));
        let a_magnitude = self.magnitude(a);
        let is_unit = self.equal(&a_magnitude, &ShaderInteger::constant(1));
        let is_nonzero = self.is_nonzero(n);
        self.select(is_nonzero, &symbol, &ShaderInteger::of_limb(is_unit))
    }
}
