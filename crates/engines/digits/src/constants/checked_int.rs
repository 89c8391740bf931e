//! Implements big-integer arithmetic that detects hardware faults. Every integer carries its residue modulo a
//! prime, and every result is checked against its expected residue.
//!
//! The prime is `2^61 - 1`, for which reduction is cheapest. The expected residue of a product, sum or shift
//! follows from the operands' residues in a few word operations, so each check takes linear time. In names, a
//! *form* is a residue in Montgomery form.
//!
//! | result | check |
//! |---|---|
//! | leaf of a binary splitting | P, Q, B and T against the term-by-term recurrence modulo the prime |
//! | merge of two nodes | P, Q, B and T; near the root, each product, sum and truncation |
//! | block of a power series | P, Q and T against the term-by-term recurrence |
//! | division of a node by a common factor | `q d = n` |
//! | division | `q d + r = n` and `0 <= r < d` |
//! | root | `s^2 + r = n` and `0 <= r <= 2 s`; for the root of a word and other roots of long numbers, each product |
//! | radix conversion | each product and truncation; the digits of each block against the number that they represent |
//!
//! A wrong result passes with a probability of about 2^-60. A single flipped bit never passes, because the
//! prime divides no power of two. Swapped limbs are detected unless their distance is a multiple of 61, a
//! stride that occurs neither in hardware nor in a transform. A result that fails is recomputed once, by GMP
//! alone. A second failure ends the computation with a [`HardwareFault`].
//!
//! Memory corruption after a check is detected by the next operation that uses the number. The finished
//! string and words that never become big integers are not covered. Long residues are computed on all
//! threads. [`FaultDrill`](arithmetic::control::FaultDrill) can flip a bit in any result, and
//! `tests/compute/faults.rs` does so in every phase.
//!
//! With a card, long results stay in its memory and the prime is a random one (`on_card.rs`). The formulas above this
//! module do not know where a number lives.

mod chain;
mod on_card;

use std::{borrow::Cow, cell::Cell, ops::Range, sync::Arc};

use gmp_mpfr_sys::gmp::limb_t;
use rug::{Integer, integer::Order};

pub(super) use self::chain::{ChainArithmetic, OperationChain};
use arithmetic::{
    capacity::check_bits,
    card::words_for_bits,
    control::{Control, HardwareFault, Interrupted, Site},
    decimal_digits::eight_decimals,
    product::{
        self, Addend, ExactDivisor, MulBackend, Reciprocal, TransformedFactor,
        limbs::{bits, is_multiple, multiply_by_word, shift, view},
        low_bits, shifted_down, sum,
    },
    residues::{Modulus, WordReducer, random_primes},
};

use self::on_card::CardInt;

const _: () = assert!(limb_t::BITS == 64, "residues are taken of words of 64 bits");

/// A bound on the guard bits of a first attempt, in the words of a card.
const GUARD_WORDS: u64 = 64;
/// A card gets room for subtrees of four times the precision, which saves the host time, up to this many words.
const SUBTREE_WORDS_MAX: u64 = 1 << 22;

/// An integer with its residue modulo the prime of its [`ResidueChecks`], in Montgomery form. Clones share the limbs.
#[derive(Debug, Clone)]
pub(super) struct CheckedInt {
    place: IntPlace,
    form: u64,
}

#[derive(Debug, Clone)]
enum IntPlace {
    Host(Arc<Integer>),
    Card(Arc<CardInt>),
}

const NOT_ON_HOST: &str = "a number on a card must be fetched with `ResidueChecks::on_host`";

impl CheckedInt {
    fn new(value: Integer, form: u64) -> Self {
        Self { place: IntPlace::Host(Arc::new(value)), form }
    }

    /// The number must be in the host's memory.
    pub(super) fn value(&self) -> &Integer {
        let IntPlace::Host(value) = &self.place else { panic!("{NOT_ON_HOST}") };
        value
    }

    fn value_mut(&mut self) -> &mut Integer {
        let IntPlace::Host(value) = &mut self.place else { panic!("{NOT_ON_HOST}") };
        Arc::make_mut(value)
    }

    pub(super) fn into_value(mut self) -> Integer {
        std::mem::take(self.value_mut())
    }

    pub(super) fn is_on_card(&self) -> bool {
        matches!(self.place, IntPlace::Card(_))
    }

    pub(super) fn is_negative(&self) -> bool {
        match &self.place {
            IntPlace::Host(value) => value.is_negative(),
            IntPlace::Card(number) => number.summary.is_negative,
        }
    }

    pub(super) fn is_zero(&self) -> bool {
        self.bits() == 0
    }

    /// The residue in Montgomery form.
    pub(super) fn form(&self) -> u64 {
        self.form
    }

    /// The bit length of the magnitude.
    pub(super) fn bits(&self) -> u64 {
        match &self.place {
            IntPlace::Host(value) => bits(value),
            IntPlace::Card(number) => number.summary.bits,
        }
    }
}

/// Performs checked arithmetic for one computation, and reports failed checks to its [`Control`].
pub(super) struct ResidueChecks<'c> {
    control: &'c Control,
    reducer: Arc<WordReducer>,
    /// `Some` while checks are deferred. Holds the multiplication backend for the unchecked results. See
    /// [`ResidueChecks::check_at_end`].
    deferred: Option<MulBackend<'c>>,
    /// Whether long results stay on the computation's card.
    keeps_on_card: bool,
    /// Whether these checks serve only a step of the computation, whose buffers outlive them.
    is_nested: bool,
}

impl<'c> ResidueChecks<'c> {
    /// All results are in the host's memory. A card may compute subtrees and single products.
    pub(super) fn new(control: &'c Control) -> Self {
        let reducer = match control.card() {
            Some(card) => WordReducer::new(random_primes(&card.seed, 1)[0]),
            None => WordReducer::mersenne(),
        };
        Self { control, reducer: Arc::new(reducer), deferred: None, keeps_on_card: false, is_nested: false }
    }

    /// Long results stay on the card, if there is one and it can multiply two values of `value_bits`.
    pub(super) fn for_value(control: &'c Control, value_bits: u64) -> Self {
        let mut checks = Self::new(control);
        checks.keeps_on_card = fits_card(control, value_bits);
        checks
    }

    /// Returns checks that keep the numbers of one step on the card, if it is at work and can multiply two values of
    /// `value_bits`.
    pub(super) fn for_step_on_card(&self, value_bits: u64) -> Option<Self> {
        (self.has_card_for(value_bits) && fits_card(self.control, value_bits)).then(|| Self {
            control: self.control,
            reducer: Arc::clone(&self.reducer),
            deferred: None,
            keeps_on_card: true,
            is_nested: true,
        })
    }

    /// Returns whether numbers of this length go to a card, whole or in parts.
    pub(super) fn has_card_for(&self, bits: u64) -> bool {
        let bits_min = self.control.thresholds().card_bits;
        bits >= bits_min && self.control.card().is_some_and(|card| !card.workspace.refuses(bits_min / 8))
    }

    pub(super) fn keeps_on_card(&self) -> bool {
        self.keeps_on_card
    }

    /// Like [`ResidueChecks::on_host`], but borrows a number that is there already.
    #[inline]
    fn operand<'n>(&self, number: &'n CheckedInt) -> Result<Cow<'n, CheckedInt>, Interrupted> {
        Ok(if number.is_on_card() { Cow::Owned(self.on_host(number)?) } else { Cow::Borrowed(number) })
    }

    pub(super) fn control(&self) -> &'c Control {
        self.control
    }

    /// Returns whether numbers of this length are multiplied one product at a time.
    pub(super) fn is_long(&self, bits: u64) -> bool {
        bits >= self.control.thresholds().long_bits
    }

    /// Returns whether numbers of this length save memory even where that costs a little time.
    pub(super) fn is_huge(&self, bits: u64) -> bool {
        !self.keeps_on_card && bits >= self.control.thresholds().huge_bits
    }

    /// Frees the cached buffers between two steps, if their numbers are huge.
    pub(super) fn release_if_huge(&self, bits: u64) {
        if self.is_huge(bits) {
            product::release();
        }
    }

    pub(super) fn prime(&self) -> &Modulus {
        self.reducer.modulus()
    }

    /// Wraps a value and computes its residue from the value itself. Only for small values, or values that
    /// are checked immediately.
    pub(super) fn wrap(&self, value: impl Into<Integer>) -> CheckedInt {
        let value = value.into();
        let form = self.form(&value);
        CheckedInt::new(value, form)
    }

    /// Computes an integer with `make` and checks it against the residue `form`. Retries once on a mismatch.
    pub(super) fn compute_checked(
        &self,
        site: Site,
        form: u64,
        make: impl Fn(MulBackend<'c>) -> Integer,
    ) -> Result<CheckedInt, Interrupted> {
        if let Some(method) = self.deferred {
            return Ok(CheckedInt::new(make(method), form));
        }
        let verify = |value: Integer| {
            let actual = self.form(&value);
            self.agree(actual, form).then(|| CheckedInt::new(value, actual))
        };
        self.verified(site, make, |value| value, verify)
    }

    /// Runs `make`, lets the drill corrupt the integer that `target` selects, and verifies the result with
    /// `verify`. Retries once. After a cancellation nothing more is computed, and a pending result is not
    /// checked because it may be incomplete.
    pub(super) fn verified<T, U>(
        &self,
        site: Site,
        make: impl Fn(MulBackend<'c>) -> T,
        target: impl Fn(&mut T) -> &mut Integer,
        verify: impl Fn(T) -> Option<U>,
    ) -> Result<U, Interrupted> {
        self.try_verified(site, |method| Ok(make(method)), target, verify)
    }

    fn try_verified<T, U>(
        &self,
        site: Site,
        make: impl Fn(MulBackend<'c>) -> Result<T, Interrupted>,
        target: impl Fn(&mut T) -> &mut Integer,
        verify: impl Fn(T) -> Option<U>,
    ) -> Result<U, Interrupted> {
        let drill_bit = self.control.next_drill_bit(site);
        for is_retry in [false, true] {
            self.control.check()?;
            let mut result = make(if is_retry { MulBackend::Gmp } else { MulBackend::Fast(self.control) })?;
            self.control.check()?;
            self.control.inject_fault(drill_bit, is_retry, target(&mut result));
            if let Some(checked) = verify(result) {
                return Ok(checked);
            }
            self.control.count_failed_check();
        }
        Err(self.fault(site).into())
    }

    /// Runs `make` with checks deferred, then checks only the final numbers. An error in an intermediate
    /// value propagates to the final residues. `make` may use only exact products and sums, and must return
    /// the longest number last. All its numbers must be in the host's memory.
    pub(super) fn check_at_end<N, const COUNT: usize>(
        &self,
        site: Site,
        integer: impl Fn(&mut N) -> &mut CheckedInt,
        make: impl Fn(&Self) -> Result<[N; COUNT], Interrupted>,
    ) -> Result<[N; COUNT], Interrupted> {
        let control = self.control;
        let reducer = &self.reducer;
        let make = |method| {
            make(&Self {
                control,
                reducer: Arc::clone(reducer),
                deferred: Some(method),
                keeps_on_card: false,
                is_nested: true,
            })
        };
        let verify = |mut numbers: [N; COUNT]| {
            for number in numbers.iter_mut().map(&integer) {
                let actual = self.form(number.value());
                if !self.agree(actual, number.form) {
                    return None;
                }
                number.form = actual;
            }
            Some(numbers)
        };
        self.try_verified(site, make, |numbers| integer(&mut numbers[COUNT - 1]).value_mut(), verify)
    }

    pub(super) fn fault(&self, site: Site) -> HardwareFault {
        HardwareFault { site, prime: Some(self.prime().value()) }
    }

    /// Returns whether the residues are equal, or true if a drill disables the checks.
    pub(super) fn agree(&self, actual: u64, expected: u64) -> bool {
        actual == expected || self.control.checks_disabled()
    }

    pub(super) fn product(
        &self,
        site: Site,
        a: &CheckedInt,
        b: &CheckedInt,
    ) -> Result<CheckedInt, Interrupted> {
        self.product_with_transformed(site, a, b, None)
    }

    /// `a b`, where `transform` may hold the transform of `b`.
    pub(super) fn product_with_transformed(
        &self,
        site: Site,
        a: &CheckedInt,
        b: &CheckedInt,
        transform: Option<&TransformedFactor>,
    ) -> Result<CheckedInt, Interrupted> {
        check_bits(a.bits() + b.bits())?;
        if let Some([product]) = self.products_on_card(a, [b]) {
            return Ok(product);
        }
        let a = &*self.operand(a)?;
        let b = &*self.operand(b)?;
        if let Some([product]) = self.products_by_card(a, [b]) {
            return Ok(product);
        }
        let form = self.prime().product(a.form, b.form);
        self.compute_checked(site, form, |method| {
            product::product_with_transformed(a.value(), b.value(), transform, method)
        })
    }

    /// Computes the products of `common` with both `factors`. Returns `None` unless computing them together
    /// is faster. Each product is checked and retried separately.
    pub(super) fn products(
        &self,
        site: Site,
        common: &CheckedInt,
        factors: [&CheckedInt; 2],
    ) -> Result<Option<[CheckedInt; 2]>, Interrupted> {
        check_bits(common.bits() + factors[0].bits().max(factors[1].bits()))?;
        if common.is_on_card() || factors.iter().any(|factor| factor.is_on_card()) {
            return Ok(self.products_on_card(common, factors));
        }
        if let Some(products) = self.products_by_card(common, factors) {
            return Ok(Some(products));
        }
        // A retry uses GMP, one product at a time.
        if matches!(self.deferred, Some(MulBackend::Gmp)) {
            return Ok(None);
        }
        let batched = product::products(self.control, common.value(), factors.map(CheckedInt::value));
        let Some(batched) = batched else { return Ok(None) };
        let [first, second] = batched.map(|product| Cell::new(Some(product)));
        let verified = |batched: &Cell<Option<Integer>>, factor: &CheckedInt| {
            let form = self.prime().product(common.form, factor.form);
            self.compute_checked(site, form, |method| match (method, batched.take()) {
                (MulBackend::Fast(_), Some(product)) => product,
                _ => product::product(common.value(), factor.value(), method),
            })
        };
        Ok(Some([verified(&first, factors[0])?, verified(&second, factors[1])?]))
    }

    pub(super) fn square(&self, site: Site, a: &CheckedInt) -> Result<CheckedInt, Interrupted> {
        check_bits(2 * a.bits())?;
        if let Some([square]) = self.products_on_card(a, [a]) {
            return Ok(square);
        }
        let a = &*self.operand(a)?;
        if let Some([square]) = self.products_by_card(a, [a]) {
            return Ok(square);
        }
        let form = self.prime().product(a.form, a.form);
        self.compute_checked(site, form, |method| product::square(a.value(), method))
    }

    /// Computes `known 2^up - times a^2`, which must have at most `bits` bits.
    pub(super) fn minus_square(
        &self,
        site: Site,
        known: &CheckedInt,
        up: u64,
        times: u64,
        a: &CheckedInt,
        bits: u64,
    ) -> Result<CheckedInt, Interrupted> {
        check_bits(2 * a.bits())?;
        if self.keeps_on_card {
            let subtracted = self.product(site, &self.square(site, a)?, &self.wrap(times))?;
            return self.shifted_difference(site, known, up, &subtracted);
        }
        let prime = self.prime();
        let subtracted = prime.product(prime.montgomery_form(times), prime.product(a.form, a.form));
        let form = prime.subtract(self.form_of_shifted(known, up), subtracted);
        self.compute_checked(site, form, |method| {
            product::minus_product(&[Addend::of(known.value()).up(up)], a.value(), None, times, bits, method)
        })
    }

    pub(super) fn sum(&self, site: Site, a: &CheckedInt, b: &CheckedInt) -> Result<CheckedInt, Interrupted> {
        self.shifted_sum(site, a, 0, b)
    }

    pub(super) fn difference(
        &self,
        site: Site,
        a: &CheckedInt,
        b: &CheckedInt,
    ) -> Result<CheckedInt, Interrupted> {
        self.shifted_difference(site, a, 0, b)
    }

    /// `a 2^up + b`.
    pub(super) fn shifted_sum(
        &self,
        site: Site,
        a: &CheckedInt,
        up: u64,
        b: &CheckedInt,
    ) -> Result<CheckedInt, Interrupted> {
        self.add_or_subtract(site, a, up, b, false)
    }

    /// `a 2^up - b`.
    pub(super) fn shifted_difference(
        &self,
        site: Site,
        a: &CheckedInt,
        up: u64,
        b: &CheckedInt,
    ) -> Result<CheckedInt, Interrupted> {
        self.add_or_subtract(site, a, up, b, true)
    }

    fn add_or_subtract(
        &self,
        site: Site,
        a: &CheckedInt,
        up: u64,
        b: &CheckedInt,
        is_minus: bool,
    ) -> Result<CheckedInt, Interrupted> {
        check_bits(a.bits() + up)?;
        let form = self.form_of_sum(a.form, up, b.form, is_minus);
        if let Some(sum) = self.sum_on_card(a, up, b, is_minus, form) {
            return Ok(sum);
        }
        let a = &*self.operand(a)?;
        let b = &*self.operand(b)?;
        let addends = [Addend::of(a.value()).up(up), Addend::of(b.value()).negated_if(is_minus)];
        self.compute_checked(site, form, |method| sum(&addends, method))
    }

    fn form_of_sum(&self, a: u64, up: u64, b: u64, is_minus: bool) -> u64 {
        let shifted = self.prime().product(a, self.power_of_two(up));
        if is_minus { self.prime().subtract(shifted, b) } else { self.prime().add(shifted, b) }
    }

    pub(super) fn negated(&self, a: CheckedInt) -> Result<CheckedInt, Interrupted> {
        if a.is_on_card() {
            return self.difference(Site::Arithmetic, &self.wrap(0), &a);
        }
        let form = self.prime().subtract(0, a.form);
        Ok(CheckedInt::new(-a.into_value(), form))
    }

    /// Moves a long number to the card, if long numbers are kept there.
    pub(super) fn to_card(&self, a: CheckedInt) -> CheckedInt {
        if a.is_on_card() { a } else { self.shifted_on_card(&a, 0).unwrap_or(a) }
    }

    /// The residue of `a 2^up`, in Montgomery form.
    pub(super) fn form_of_shifted(&self, a: &CheckedInt, up: u64) -> u64 {
        if up == 0 { a.form } else { self.prime().product(a.form, self.power_of_two(up)) }
    }

    /// `a 2^up`.
    pub(super) fn shifted(&self, site: Site, a: &CheckedInt, up: u64) -> Result<CheckedInt, Interrupted> {
        check_bits(a.bits() + up)?;
        if let Some(shifted) = self.shifted_on_card(a, up) {
            return Ok(shifted);
        }
        let a = &*self.operand(a)?;
        let form = self.prime().product(a.form, self.power_of_two(up));
        self.compute_checked(site, form, |method| sum(&[Addend::of(a.value()).up(up)], method))
    }

    /// `floor(a / 2^cut)`.
    pub(super) fn truncate(&self, site: Site, a: &CheckedInt, cut: u64) -> Result<CheckedInt, Interrupted> {
        if let Some((high, _)) = self.split_on_card(a, cut) {
            return Ok(high);
        }
        self.truncate_plus(site, a, cut, &Integer::new())
    }

    /// `floor(a / 2^cut) + small`.
    pub(super) fn truncate_plus(
        &self,
        site: Site,
        a: &CheckedInt,
        cut: u64,
        small: &Integer,
    ) -> Result<CheckedInt, Interrupted> {
        let a = &*self.operand(a)?;
        let prime = self.prime();
        let up = self.power_of_two(cut);
        let verify = |value: Integer| {
            let result = self.wrap(value);
            let mut dropped = self.form_below(a.value(), cut);
            if *a.value() < 0 && !is_multiple(a.value(), cut) {
                dropped = prime.subtract(up, dropped);
            }
            let kept = prime.product(prime.subtract(result.form, self.form(small)), up);
            self.agree(prime.add(kept, dropped), a.form).then_some(result)
        };
        self.verified(site, |method| shifted_down(a.value(), cut, method) + small, |value| value, verify)
    }

    /// Returns `floor(a / 2^cut)` and the remainder, which lies in `[0, 2^cut)`.
    pub(super) fn split(
        &self,
        site: Site,
        a: &CheckedInt,
        cut: u64,
    ) -> Result<(CheckedInt, CheckedInt), Interrupted> {
        if let Some(parts) = self.split_on_card(a, cut) {
            return Ok(parts);
        }
        let a = &*self.operand(a)?;
        let up = self.power_of_two(cut);
        let make = |method| (shifted_down(a.value(), cut, method), low_bits(a.value(), cut, method));
        let verify = |(high, low): (Integer, Integer)| {
            let (high, low) = (self.wrap(high), self.wrap(low));
            let form = self.prime().add(self.prime().product(high.form, up), low.form);
            self.agree(form, a.form).then_some((high, low))
        };
        self.verified(site, make, |(high, _)| high, verify)
    }

    /// Returns the bits of `a b` in `range`, for factors that are not negative. `transform` may hold the transform of
    /// `b`. The limbs of `a` above the range cannot reach it, and are left out of the product.
    pub(super) fn bits_of_product(
        &self,
        site: Site,
        a: &CheckedInt,
        b: &CheckedInt,
        transform: Option<&TransformedFactor>,
        range: Range<u64>,
    ) -> Result<CheckedInt, Interrupted> {
        check_bits(a.bits() + b.bits())?;
        let prime = self.prime();
        let limbs = a.value().as_limbs();
        let words = shift(range.end.div_ceil(64)).min(limbs.len());
        let factor = view(&limbs[..words]);
        let make = |method| {
            let product = product::product_with_transformed(&factor, b.value(), transform, method);
            let wanted = sum(&[Addend::of(&product).below(range.end).down(range.start)], method);
            (wanted, product)
        };
        let verify = |(wanted, product): (Integer, Integer)| {
            let wanted = self.wrap(wanted);
            let others =
                prime.add(self.form_below(&product, range.start), self.form_from(&product, range.end));
            let factor = prime.subtract(a.form, self.form_from(a.value(), 64 * words as u64));
            let actual = prime.add(self.form_of_shifted(&wanted, range.start), others);
            self.agree(actual, prime.product(factor, b.form)).then_some(wanted)
        };
        self.verified(site, make, |(wanted, _)| wanted, verify)
    }

    /// `a / b` for a multiple of b, where `divisor` is b prepared for exact divisions.
    pub(super) fn exact_quotient(
        &self,
        site: Site,
        a: &CheckedInt,
        b: &CheckedInt,
        divisor: &ExactDivisor,
    ) -> Result<CheckedInt, Interrupted> {
        let make = |method| match method {
            MulBackend::Fast(_) => divisor.quotient(a.value(), method),
            MulBackend::Gmp => Integer::from(a.value() / b.value()),
        };
        let verify = |quotient: Integer| {
            let quotient = self.wrap(quotient);
            self.agree(self.prime().product(quotient.form, b.form), a.form).then_some(quotient)
        };
        self.verified(site, make, |quotient| quotient, verify)
    }

    /// `floor(a 2^up / b)` for positive b.
    pub(super) fn quotient(
        &self,
        site: Site,
        a: &CheckedInt,
        up: u64,
        b: &CheckedInt,
    ) -> Result<CheckedInt, Interrupted> {
        Ok(self.div_rem(site, a, up, b, None)?.0)
    }

    /// Returns `floor(a 2^up / b)` and the remainder, for positive b. `reciprocal` may hold that of b.
    pub(super) fn div_rem(
        &self,
        site: Site,
        a: &CheckedInt,
        up: u64,
        b: &CheckedInt,
        reciprocal: Option<&Reciprocal>,
    ) -> Result<(CheckedInt, CheckedInt), Interrupted> {
        check_bits(a.bits() + up)?;
        if b.is_zero() {
            // The divisor can be zero only after a hardware fault.
            return Err(self.fault(site).into());
        }
        if let Some(result) = self.div_rem_on_card(a, up, b) {
            return Ok(result);
        }
        let a = &*self.operand(a)?;
        let b = &*self.operand(b)?;
        let make = |method| product::div_rem(a.value(), up, b.value(), reciprocal, method);
        let verify = |(quotient, remainder): (Integer, Integer)| {
            let is_in_range = remainder >= 0 && remainder < *b.value();
            let (quotient, remainder) = (self.wrap(quotient), self.wrap(remainder));
            let form = self.prime().add(self.prime().product(quotient.form, b.form), remainder.form);
            (self.agree(form, self.form_of_shifted(a, up)) && (is_in_range || self.control.checks_disabled()))
                .then_some((quotient, remainder))
        };
        self.verified(site, make, |(quotient, _)| quotient, verify)
    }

    /// `floor(sqrt(a 2^up))`.
    pub(super) fn square_root(&self, a: &CheckedInt, up: u64) -> Result<CheckedInt, Interrupted> {
        check_bits(a.bits() + up)?;
        if let Some(root) = self.square_root_on_card(a, up) {
            return Ok(root);
        }
        let a = &*self.operand(a)?;
        let make = |method| product::sqrt_rem(a.value(), up, method);
        let verify = |(root, remainder): (Integer, Integer)| {
            let is_in_range = product::is_root_remainder(&root, &remainder, MulBackend::Fast(self.control));
            let root = self.wrap(root);
            let form = self.prime().add(self.prime().product(root.form, root.form), self.form(&remainder));
            (self.agree(form, self.form_of_shifted(a, up)) && (is_in_range || self.control.checks_disabled()))
                .then_some(root)
        };
        self.verified(Site::Root, make, |(root, _)| root, verify)
    }

    /// Computes `5^exponent` by binary exponentiation.
    pub(super) fn power_of_five(&self, exponent: u64) -> Result<CheckedInt, Interrupted> {
        if let Some(power) = self.power_of_five_on_card(exponent) {
            return Ok(power);
        }
        let mut power = self.wrap(1);
        for bit in (0..exponent.bit_width()).rev() {
            power = self.square(Site::RadixConversion, &power)?;
            if exponent >> bit & 1 == 1 {
                power = self.product(Site::RadixConversion, &power, &self.wrap(5))?;
            }
        }
        Ok(power)
    }

    /// Converts a non-negative number to decimal, and checks the digits against its residue.
    pub(super) fn decimals(&self, a: &CheckedInt) -> Result<String, Interrupted> {
        let drill_bit = self.control.next_drill_bit(Site::RadixConversion);
        for is_retry in [false, true] {
            self.control.check()?;
            let text = if drill_bit.is_some() {
                let mut corrupted = a.value().clone();
                self.control.inject_fault(drill_bit, is_retry, &mut corrupted);
                corrupted.to_string_radix(10)
            } else {
                a.value().to_string_radix(10)
            };
            if self.agree(self.reducer.form_of_decimals(text.as_bytes()), a.form) {
                return Ok(text);
            }
            self.control.count_failed_check();
        }
        Err(self.fault(Site::RadixConversion).into())
    }

    /// Fills `places` with the first decimals of `a / 2^point`, which lies in `[0, 1)`. With N their value and m
    /// their count, checks `a 10^m = N 2^point + rest`. Takes quadratic time.
    pub(super) fn fraction_decimals(
        &self,
        a: &CheckedInt,
        point: u64,
        places: &mut [u8],
    ) -> Result<(), Interrupted> {
        let prime = self.prime();
        // Move the point to the end of a limb.
        let whole_point = point.next_multiple_of(64);
        let power = prime.power(prime.montgomery_form(10), places.len() as u64);
        let expected = prime.product(self.form_of_shifted(a, whole_point - point), power);
        let drill_bit = self.control.next_drill_bit(Site::RadixConversion);
        for is_retry in [false, true] {
            self.control.check()?;
            let mut fraction = Integer::from(a.value() << shift(whole_point - point));
            self.control.inject_fault(drill_bit, is_retry, &mut fraction);
            let mut rest: Vec<u64> = fraction.to_digits(Order::Lsf);
            rest.resize(shift(whole_point / 64), 0);
            take_decimals(&mut rest, places);
            let taken = prime.product(self.reducer.form_of_decimals(places), self.power_of_two(whole_point));
            if self.agree(prime.add(taken, self.reducer.form(&rest)), expected) {
                return Ok(());
            }
            self.control.count_failed_check();
        }
        Err(self.fault(Site::RadixConversion).into())
    }

    /// The residue of `2^exponent`, in Montgomery form.
    fn power_of_two(&self, exponent: u64) -> u64 {
        self.reducer.power_of_two(exponent)
    }

    /// The residue of any integer, in Montgomery form.
    pub(super) fn form(&self, value: &Integer) -> u64 {
        let form = self.form_of_limbs(value.as_limbs());
        if *value < 0 { self.prime().subtract(0, form) } else { form }
    }

    fn form_of_limbs(&self, limbs: &[u64]) -> u64 {
        self.reducer.form_in_chunks(limbs, self.control.thresholds().chunk_words)
    }

    /// The residue of the magnitude's bits below `position`.
    fn form_below(&self, value: &Integer, position: u64) -> u64 {
        let Some((whole, [cut, ..])) = value.as_limbs().split_at_checked(shift(position / 64)) else {
            return self.form_of_limbs(value.as_limbs());
        };
        let cut = self.prime().montgomery_form(cut & ((1 << (position % 64)) - 1));
        let cut = self.prime().product(cut, self.power_of_two(position / 64 * 64));
        self.prime().add(self.form_of_limbs(whole), cut)
    }

    /// The residue of the magnitude without its bits below `position`.
    fn form_from(&self, value: &Integer, position: u64) -> u64 {
        let limbs = value.as_limbs().get(shift(position / 64)..).unwrap_or_default();
        let dropped = limbs.first().map_or(0, |cut| cut & ((1 << (position % 64)) - 1));
        let form = self.prime().subtract(self.form_of_limbs(limbs), self.prime().montgomery_form(dropped));
        self.prime().product(form, self.power_of_two(position / 64 * 64))
    }
}

/// Reserves room on the card for a value of `value_bits`, and returns whether it can multiply two of them.
fn fits_card(control: &Control, value_bits: u64) -> bool {
    // The conversion by fractions rounds its digits up to whole blocks.
    let product_words = 2 * (words_for_bits(value_bits + value_bits / 192) + GUARD_WORDS);
    control.card().is_some_and(|card| {
        let room = card.workspace.reserve(product_words.max(SUBTREE_WORDS_MAX.min(2 * product_words)));
        u64::from(room.product_words) >= product_words
    })
}

/// Multiplies a fraction, whose point is above its last limb, by ten for each place. Writes the integer part to
/// `places` and leaves the fractional part.
fn take_decimals(mut fraction: &mut [u64], places: &mut [u8]) {
    /// The number of decimals that fit in a word.
    const WORD_DECIMALS: usize = 19;
    const POWERS: [u64; WORD_DECIMALS + 1] = {
        let mut powers = [1; WORD_DECIMALS + 1];
        let mut count = 1;
        while count <= WORD_DECIMALS {
            powers[count] = 10 * powers[count - 1];
            count += 1;
        }
        powers
    };
    for places in places.chunks_mut(WORD_DECIMALS) {
        // Each factor of ten clears one more of the lowest bits.
        if fraction.first() == Some(&0) {
            fraction = &mut fraction[1..];
        }
        let carry = multiply_by_word(fraction, POWERS[places.len()]);
        let [high, middle, low] = [carry / 10_u64.pow(16), carry / 10_u64.pow(8), carry];
        let text = [eight_decimals(high), eight_decimals(middle), eight_decimals(low)];
        let text = text.as_flattened();
        places.copy_from_slice(&text[text.len() - places.len()..]);
    }
}

impl Drop for ResidueChecks<'_> {
    /// Frees the buffers cached for further products when the computation ends.
    fn drop(&mut self) {
        if self.is_nested {
            return;
        }
        product::release();
        if let Some(card) = self.control.card() {
            card.workspace.release();
        }
    }
}

#[cfg(test)]
mod tests {
    use arithmetic::control::FaultDrill;
    use proptest::prelude::*;

    use super::*;

    fn drilled(site: Site, bit: u64) -> Control {
        Control::with_drill(FaultDrill { site, result_index: 0, bit, repeats: false, checks_enabled: true })
    }

    #[test]
    fn every_group_of_four_decimals_is_written_right_in_both_halves() {
        for word in (0..10_000).map(|four| 10_000 * four + 9_999 - four) {
            assert_eq!(eight_decimals(7 * 10_u64.pow(8) + word), format!("{word:08}").as_bytes());
        }
    }

    #[test]
    fn a_flipped_bit_in_an_exact_quotient_is_detected_and_the_retry_succeeds() {
        let control = drilled(Site::Merge, 5);
        let checks = ResidueChecks::new(&control);
        let multiple = checks.wrap(-1_001 * 12_345);
        let factor = checks.wrap(1_001);
        let divisor = ExactDivisor::new(factor.value(), 64, MulBackend::Fast(&control));
        let quotient = checks.exact_quotient(Site::Merge, &multiple, &factor, &divisor).unwrap();
        assert_eq!((quotient.into_value(), control.failed_checks()), (Integer::from(-12_345), 1));
    }

    #[test]
    fn a_flipped_bit_anywhere_in_a_fraction_is_detected_and_its_decimals_are_right() {
        for bit in 0..256 {
            let control = drilled(Site::RadixConversion, bit);
            let checks = ResidueChecks::new(&control);
            let mut places = [0; 42];
            checks.fraction_decimals(&checks.wrap((Integer::from(1) << 200) / 7), 200, &mut places).unwrap();
            assert_eq!((&places[..], control.failed_checks()), ("142857".repeat(7).as_bytes(), 1));
        }
    }

    proptest! {
        #![proptest_config(test_scale::property(256))]

        #[test]
        fn residues_match_the_reference(words in prop::collection::vec(any::<u64>(), 0..200), negative: bool) {
            let control = Control::default();
            let checks = ResidueChecks::new(&control);
            let mut value = Integer::from_digits(&words, rug::integer::Order::Lsf);
            if negative {
                value = -value;
            }
            prop_assert_eq!(checks.form(&value), checks.prime().form_of(&value));
            let decimals = Integer::from(value.abs_ref()).to_string_radix(10);
            let positive = Integer::from(value.abs_ref());
            prop_assert_eq!(checks.reducer.form_of_decimals(decimals.as_bytes()), checks.form(&positive));
        }
    }
}
