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
//! | division of a node by a common factor | `q d = n` |
//! | division | `q d + r = n` and `0 <= r < d` |
//! | root | `s^2 + r = n` and the length of r; in a Newton iteration, each product |
//! | radix conversion | each product and truncation; the digits of each block against the number that they represent |
//!
//! A wrong result passes with a probability of about 2^-60. A single flipped bit never passes, because the
//! prime divides no power of two. Swapped limbs are detected unless their distance is a multiple of 61, a
//! stride that occurs neither in hardware nor in a transform. A result that fails is recomputed once, using
//! GMP for products. A second failure ends the computation with a [`HardwareFault`].
//!
//! Memory corruption after a check is detected by the next operation that uses the number. The finished
//! string and words that never become big integers are not covered. The checks take 3.5 % of the CPU time for
//! ten million decimals of pi. [`FaultDrill`](crate::control::FaultDrill) can flip a bit in any result, and
//! `tests/compute/faults.rs` does so in every phase.

use std::{cell::Cell, sync::Arc};

use gmp_mpfr_sys::gmp::limb_t;
use rug::{Assign, Integer, integer::Order};

use crate::{
    control::{Control, HardwareFault, Interrupted, Site},
    product::{
        self, ExactDivisor, MulBackend, TransformedFactor,
        limbs::{low_bits, shifted_down, shifted_up, with_room},
    },
    residues::{Modulus, WordReducer},
};

const _: () = assert!(limb_t::BITS == 64, "residues are taken of words of 64 bits");

/// Converts a bit count to a shift amount. The project's limits keep every count far below `usize::MAX`.
pub(super) fn shift(bits: u64) -> usize {
    usize::try_from(bits).unwrap_or(usize::MAX)
}

/// An integer with its residue modulo the prime of its [`ResidueChecks`], in Montgomery form.
#[derive(Debug, Clone)]
pub(super) struct CheckedInt {
    value: Integer,
    form: u64,
}

impl CheckedInt {
    pub(super) fn value(&self) -> &Integer {
        &self.value
    }

    pub(super) fn into_value(self) -> Integer {
        self.value
    }

    /// The residue in Montgomery form.
    pub(super) fn form(&self) -> u64 {
        self.form
    }

    /// The bit length of the magnitude.
    pub(super) fn bits(&self) -> u64 {
        bits(&self.value)
    }
}

/// The bit length of the magnitude. rug returns a `u32`, which the largest sums overflow.
pub(super) fn bits(value: &Integer) -> u64 {
    match value.as_limbs() {
        [] => 0,
        [below @ .., top] => 64 * below.len() as u64 + u64::from(top.ilog2()) + 1,
    }
}

/// Performs checked arithmetic for one computation, and reports failed checks to its [`Control`].
pub(super) struct ResidueChecks<'c> {
    control: &'c Control,
    reducer: Arc<WordReducer>,
    /// `Some` while checks are deferred. Holds the multiplication backend for the unchecked results. See
    /// [`ResidueChecks::check_at_end`].
    deferred: Option<MulBackend<'c>>,
}

impl<'c> ResidueChecks<'c> {
    pub(super) fn new(control: &'c Control) -> Self {
        Self { control, reducer: Arc::new(WordReducer::mersenne()), deferred: None }
    }

    pub(super) fn control(&self) -> &'c Control {
        self.control
    }

    pub(super) fn prime(&self) -> &Modulus {
        self.reducer.modulus()
    }

    pub(super) fn reducer(&self) -> &WordReducer {
        &self.reducer
    }

    /// Wraps a value and computes its residue from the value itself. Only for small values, or values that
    /// are checked immediately.
    pub(super) fn wrap(&self, value: impl Into<Integer>) -> CheckedInt {
        let value = value.into();
        CheckedInt { form: self.form(&value), value }
    }

    /// Computes an integer with `make` and checks it against the residue `form`. Retries once on a mismatch.
    pub(super) fn compute_checked(
        &self,
        site: Site,
        form: u64,
        make: impl Fn(MulBackend<'c>) -> Integer,
    ) -> Result<CheckedInt, Interrupted> {
        if let Some(method) = self.deferred {
            return Ok(CheckedInt { value: make(method), form });
        }
        let verify = |value: Integer| {
            let actual = self.form(&value);
            self.agree(actual, form).then_some(CheckedInt { value, form: actual })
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
    /// the longest number last.
    pub(super) fn check_at_end<N, const COUNT: usize>(
        &self,
        site: Site,
        integer: impl Fn(&mut N) -> &mut CheckedInt,
        make: impl Fn(&Self) -> Result<[N; COUNT], Interrupted>,
    ) -> Result<[N; COUNT], Interrupted> {
        let control = self.control;
        let reducer = &self.reducer;
        let make = |method| make(&Self { control, reducer: Arc::clone(reducer), deferred: Some(method) });
        let verify = |mut numbers: [N; COUNT]| {
            for number in numbers.iter_mut().map(&integer) {
                let actual = self.form(&number.value);
                if !self.agree(actual, number.form) {
                    return None;
                }
                number.form = actual;
            }
            Some(numbers)
        };
        self.try_verified(site, make, |numbers| &mut integer(&mut numbers[COUNT - 1]).value, verify)
    }

    pub(super) fn fault(&self, site: Site) -> HardwareFault {
        HardwareFault { site, prime: self.prime().value() }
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
        let form = self.prime().product(a.form, b.form);
        self.compute_checked(site, form, |method| product::product(&a.value, &b.value, method))
    }

    /// Computes the products of `common` with both `factors`. Returns `None` unless computing them together
    /// is faster. Each product is checked and retried separately.
    pub(super) fn products(
        &self,
        site: Site,
        common: &CheckedInt,
        factors: [&CheckedInt; 2],
    ) -> Result<Option<[CheckedInt; 2]>, Interrupted> {
        // A retry uses GMP, one product at a time.
        if matches!(self.deferred, Some(MulBackend::Gmp)) {
            return Ok(None);
        }
        let batched = product::products(self.control, &common.value, factors.map(|factor| &factor.value));
        let Some(batched) = batched else { return Ok(None) };
        let [first, second] = batched.map(|product| Cell::new(Some(product)));
        let verified = |batched: &Cell<Option<Integer>>, factor: &CheckedInt| {
            let form = self.prime().product(common.form, factor.form);
            self.compute_checked(site, form, |method| match (method, batched.take()) {
                (MulBackend::Fast(_), Some(product)) => product,
                _ => product::product(&common.value, &factor.value, method),
            })
        };
        Ok(Some([verified(&first, factors[0])?, verified(&second, factors[1])?]))
    }

    pub(super) fn square(&self, site: Site, a: &CheckedInt) -> Result<CheckedInt, Interrupted> {
        let form = self.prime().product(a.form, a.form);
        self.compute_checked(site, form, |method| product::square(&a.value, method))
    }

    /// Computes `known - a^2`, which must have at most `bits` bits.
    pub(super) fn minus_square(
        &self,
        site: Site,
        known: &CheckedInt,
        a: &CheckedInt,
        bits: u64,
    ) -> Result<CheckedInt, Interrupted> {
        let form = self.prime().subtract(known.form, self.prime().product(a.form, a.form));
        self.compute_checked(site, form, |method| {
            -product::product_minus(&a.value, None, &known.value, bits, method)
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
        let shifted = self.prime().product(a.form, self.power_of_two(up));
        let form =
            if is_minus { self.prime().subtract(shifted, b.form) } else { self.prime().add(shifted, b.form) };
        self.compute_checked(site, form, |_| {
            let a = &a.value;
            let b = &b.value;
            let mut sum = with_room((a.as_limbs().len() + shift(up) / 64 + 1).max(b.as_limbs().len()) + 1);
            if up > 0 {
                sum.assign(a << shift(up));
                return if is_minus { sum - b } else { sum + b };
            }
            if is_minus {
                sum.assign(a - b);
            } else {
                sum.assign(a + b);
            }
            sum
        })
    }

    pub(super) fn negated(&self, a: &CheckedInt) -> CheckedInt {
        CheckedInt { value: Integer::from(-&a.value), form: self.prime().subtract(0, a.form) }
    }

    /// The residue of `a 2^up`, in Montgomery form.
    pub(super) fn form_of_shifted(&self, a: &CheckedInt, up: u64) -> u64 {
        if up == 0 { a.form } else { self.prime().product(a.form, self.power_of_two(up)) }
    }

    /// `a 2^up`.
    pub(super) fn shifted(&self, site: Site, a: &CheckedInt, up: u64) -> Result<CheckedInt, Interrupted> {
        let form = self.prime().product(a.form, self.power_of_two(up));
        self.compute_checked(site, form, |_| shifted_up(&a.value, shift(up)))
    }

    /// `floor(a / 2^cut)`.
    pub(super) fn truncate(&self, site: Site, a: &CheckedInt, cut: u64) -> Result<CheckedInt, Interrupted> {
        Ok(self.split(site, a, cut)?.0)
    }

    /// Returns `floor(a / 2^cut)` and the remainder, which lies in `[0, 2^cut)`.
    pub(super) fn split(
        &self,
        site: Site,
        a: &CheckedInt,
        cut: u64,
    ) -> Result<(CheckedInt, CheckedInt), Interrupted> {
        let up = self.power_of_two(cut);
        let make = |_| {
            let high = shifted_down(&a.value, shift(cut));
            let low = low_bits(&a.value, u32::try_from(cut).unwrap_or(u32::MAX));
            (high, low)
        };
        let verify = |(high, low): (Integer, Integer)| {
            let (high, low) = (self.wrap(high), self.wrap(low));
            let form = self.prime().add(self.prime().product(high.form, up), low.form);
            self.agree(form, a.form).then_some((high, low))
        };
        self.verified(site, make, |(high, _)| high, verify)
    }

    /// Computes `a b` for non-negative factors, split at bits `middle` and `high` into three parts, least
    /// significant first. The check is applied to the parts, not to the unsplit product. `transform` may hold
    /// the transform of `b`.
    pub(super) fn product_in_parts(
        &self,
        site: Site,
        a: &CheckedInt,
        b: &CheckedInt,
        transform: Option<&TransformedFactor>,
        middle: u64,
        high: u64,
    ) -> Result<[CheckedInt; 3], Interrupted> {
        let expected = self.prime().product(a.form, b.form);
        let make = |method| {
            let mut product = product::product_with_transformed(&a.value, &b.value, transform, method);
            let above = shifted_down(&product, shift(high));
            product.keep_bits_mut(u32::try_from(high).unwrap_or(u32::MAX));
            let between = shifted_down(&product, shift(middle));
            product.keep_bits_mut(u32::try_from(middle).unwrap_or(u32::MAX));
            [product, between, above]
        };
        let verify = |parts: [Integer; 3]| {
            let parts = parts.map(|part| self.wrap(part));
            let offsets = [0, middle, high];
            let forms = parts.iter().zip(offsets).map(|(part, offset)| self.form_of_shifted(part, offset));
            let form = forms.fold(0, |sum, form| self.prime().add(sum, form));
            self.agree(form, expected).then_some(parts)
        };
        self.verified(site, make, |[_, between, _]| between, verify)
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
            MulBackend::Fast(_) => divisor.quotient(&a.value, method),
            MulBackend::Gmp => Integer::from(&a.value / &b.value),
        };
        let verify = |quotient: Integer| {
            let quotient = self.wrap(quotient);
            self.agree(self.prime().product(quotient.form, b.form), a.form).then_some(quotient)
        };
        self.verified(site, make, |quotient| quotient, verify)
    }

    /// `floor(a / b)` for positive b.
    pub(super) fn quotient(
        &self,
        site: Site,
        a: &CheckedInt,
        b: &CheckedInt,
    ) -> Result<CheckedInt, Interrupted> {
        Ok(self.div_rem(site, a, b)?.0)
    }

    /// Returns `floor(a / b)` and the remainder, for positive b.
    pub(super) fn div_rem(
        &self,
        site: Site,
        a: &CheckedInt,
        b: &CheckedInt,
    ) -> Result<(CheckedInt, CheckedInt), Interrupted> {
        if b.value == 0 {
            // The divisor can be zero only after a hardware fault.
            return Err(self.fault(site).into());
        }
        let make = |method| product::div_rem(&a.value, &b.value, method);
        let verify = |(quotient, remainder): (Integer, Integer)| {
            let is_in_range = remainder >= 0 && remainder < b.value;
            let (quotient, remainder) = (self.wrap(quotient), self.wrap(remainder));
            let form = self.prime().add(self.prime().product(quotient.form, b.form), remainder.form);
            (self.agree(form, a.form) && (is_in_range || self.control.checks_disabled()))
                .then_some((quotient, remainder))
        };
        self.verified(site, make, |(quotient, _)| quotient, verify)
    }

    /// `floor(sqrt(a))`.
    pub(super) fn square_root(&self, a: &CheckedInt) -> Result<CheckedInt, Interrupted> {
        let make = |_| Integer::from(&a.value).sqrt_rem(Integer::new());
        let verify = |(root, remainder): (Integer, Integer)| {
            // The remainder is at most twice the root.
            let is_in_range = remainder >= 0 && bits(&remainder) <= bits(&root) + 1;
            let root = self.wrap(root);
            let form = self.prime().add(self.prime().product(root.form, root.form), self.form(&remainder));
            (self.agree(form, a.form) && (is_in_range || self.control.checks_disabled())).then_some(root)
        };
        self.verified(Site::Root, make, |(root, _)| root, verify)
    }

    /// The cube root of a positive number, rounded down.
    pub(super) fn cube_root(&self, a: &CheckedInt) -> Result<CheckedInt, Interrupted> {
        let make = |_| Integer::from(&a.value).root_rem(Integer::new(), 3);
        let verify = |(root, remainder): (Integer, Integer)| {
            // The remainder is at most 3 r^2 + 3 r, where r is the root.
            let is_in_range = remainder >= 0 && bits(&remainder) <= 2 * bits(&root) + 3;
            let root = self.wrap(root);
            let cube = self.prime().product(self.prime().product(root.form, root.form), root.form);
            let form = self.prime().add(cube, self.form(&remainder));
            (self.agree(form, a.form) && (is_in_range || self.control.checks_disabled())).then_some(root)
        };
        self.verified(Site::Root, make, |(root, _)| root, verify)
    }

    /// Converts a non-negative number to decimal, and checks the digits against its residue.
    pub(super) fn decimals(&self, a: &CheckedInt) -> Result<String, Interrupted> {
        let drill_bit = self.control.next_drill_bit(Site::RadixConversion);
        for is_retry in [false, true] {
            self.control.check()?;
            let text = if drill_bit.is_some() {
                let mut corrupted = a.value.clone();
                self.control.inject_fault(drill_bit, is_retry, &mut corrupted);
                corrupted.to_string_radix(10)
            } else {
                a.value.to_string_radix(10)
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
            let mut fraction = shifted_up(&a.value, shift(whole_point - point));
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
        let form = self.reducer.form(value.as_limbs());
        if *value < 0 { self.prime().subtract(0, form) } else { form }
    }
}

/// Multiplies a fraction, whose point is above its last limb, by ten for each place. Writes the integer part to
/// `places` and leaves the fractional part.
#[expect(
    clippy::cast_possible_truncation,
    reason = "a product is cut into its words, and a digit is below ten"
)]
fn take_decimals(fraction: &mut [u64], places: &mut [u8]) {
    /// The number of decimals that fit in a word.
    const WORD_DECIMALS: usize = 19;
    for places in places.chunks_mut(WORD_DECIMALS) {
        let power = u128::from(10_u64.pow(places.len() as u32));
        let mut carry = 0;
        for limb in &mut *fraction {
            let product = u128::from(*limb) * power + u128::from(carry);
            (*limb, carry) = (product as u64, (product >> 64) as u64);
        }
        for place in places.iter_mut().rev() {
            *place = b'0' + (carry % 10) as u8;
            carry /= 10;
        }
    }
}

impl Drop for ResidueChecks<'_> {
    /// Frees the buffers cached for further products when the computation ends.
    fn drop(&mut self) {
        if self.deferred.is_some() {
            return;
        }
        product::release();
        if let Some(multiplier) = self.control.multiplier() {
            multiplier.release();
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::control::FaultDrill;

    fn drilled(site: Site, bit: u64) -> Control {
        Control::with_drill(FaultDrill { site, result_index: 0, bit, repeats: false, checks_enabled: true })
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
