//! Computes the operations that go beyond [`crate::words`]: primes from 2^64 on, and moduli of more than 128 bits.
//!
//! Only a *wide* routine has them. They make a kernel larger, and exact arithmetic charges far more for them. So a scan
//! gets a wide routine last, unless its numbers are known to need one.

use expression::Function;
use rug::{Assign, Integer};

use super::code::{Instruction, Operation, Routine, WideOperation};
use crate::words;

/// Wide operations of this weight take about as many lines of a kernel as all its other code may. It allows two powers
/// with the longest moduli.
const KERNEL_WEIGHT_MAX: u32 = 500;
/// The weight of the tests for smaller numbers, which each test of primality has too.
const WORD_TEST_WEIGHT: u32 = 32;

impl WideOperation {
    /// Returns the result, or `None` if the point is deferred. An operation with fewer operands has its last one repeated.
    pub(crate) fn of_words(self, operands: [i128; 3]) -> Option<i128> {
        let [first, second, _] = operands;
        match self {
            Self::IsPrime => words::is_wide_prime(first).map(i128::from),
            Self::MayBePrime => Some(words::may_be_prime(first).into()),
            Self::NextPrime => words::adjacent_wide_prime(first, true),
            Self::PreviousPrime => words::adjacent_wide_prime(first, false),
            Self::PowMod => words::call(Function::PowMod, &operands),
            Self::FibonacciModulo => words::fibonacci_modulo(first, second),
        }
    }

    /// Like [`Self::of_words`], for operands of any size.
    pub(crate) fn of_integers(self, operands: [&Integer; 3]) -> Option<Integer> {
        if let [Some(first), Some(second), Some(third)] = operands.map(Integer::to_i128) {
            return self.of_words([first, second, third]).map(Integer::from);
        }
        let [first, second, third] = operands;
        let may_be_prime = || *first > 0 && first.is_odd() && passes_base_two(first);
        match self {
            Self::IsPrime => (!may_be_prime()).then_some(Integer::ZERO),
            Self::MayBePrime => Some(may_be_prime().into()),
            Self::PowMod if *second >= 0 && *third > 0 => first.pow_mod_ref(second, third).map(Integer::from),
            Self::FibonacciModulo if *first >= 0 && *second > 0 => Some(fibonacci_modulo(first, second)),
            _ => None,
        }
    }
}

/// `n` is odd and above 1.
fn passes_base_two(n: &Integer) -> bool {
    let minus_one = Integer::from(n - 1_u32);
    let twos = minus_one.find_one(0).unwrap_or(0);
    let power = Integer::from(2).pow_mod(&Integer::from(&minus_one >> twos), n).ok();
    let squares = std::iter::successors(power, |power| Some(power.clone().square() % n));
    (0..twos).zip(squares).any(|(index, square)| square == minus_one || (index == 0 && square == 1))
}

/// Doubles the index by F(2k - 1) = F(k)^2 + F(k - 1)^2 and F(2k + 1) = 4 F(k)^2 - F(k - 1)^2 + 2 (-1)^k.
fn fibonacci_modulo(n: &Integer, modulus: &Integer) -> Integer {
    let mut current = Integer::ZERO;
    let mut previous = Integer::from(1);
    let mut square = Integer::new();
    let mut previous_square = Integer::new();
    for bit in (0..n.significant_bits()).rev() {
        square.assign(current.square_ref());
        previous_square.assign(previous.square_ref());
        previous.assign(&square + &previous_square);
        current.assign(&square << 2_u32);
        current -= &previous_square;
        current += if n.get_bit(bit + 1) { -2 } else { 2 };
        square.assign(&current - &previous);
        std::mem::swap(if n.get_bit(bit) { &mut previous } else { &mut current }, &mut square);
        current %= modulus;
        previous %= modulus;
    }
    current.modulo(modulus)
}

impl Routine {
    /// Returns whether it has a [`WideOperation`].
    #[must_use]
    pub fn is_wide(&self) -> bool {
        self.wide_weight(&self.code) > 0
    }

    /// Returns whether its wide operations would make a kernel too long.
    #[must_use]
    pub fn is_too_wide(&self) -> bool {
        self.wide_weight(&self.code) > KERNEL_WEIGHT_MAX
    }

    /// Returns about how many products of 32-bit limbs the code of the wide operations has, in pairs.
    fn wide_weight(&self, code: &[Instruction]) -> u32 {
        let weight = |instruction: &Instruction| match instruction {
            Instruction::Compute { operation: Operation::Wide(operation), operands, .. } => {
                let modulus_bits = operands.last().map_or(0, |modulus| self.bounds(modulus).bits());
                let product = (modulus_bits / u32::BITS + 1).max(3).pow(2);
                match operation {
                    WideOperation::PowMod => 3 * product,
                    WideOperation::FibonacciModulo => 4 * product,
                    _ => product + WORD_TEST_WEIGHT,
                }
            }
            Instruction::If { then: first, otherwise: second, .. }
            | Instruction::Loop { test: first, body: second, .. } => {
                self.wide_weight(first) + self.wide_weight(second)
            }
            _ => 0,
        };
        code.iter().map(weight).sum()
    }
}
