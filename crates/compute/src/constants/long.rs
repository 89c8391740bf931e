//! Long integers that carry their residue modulo a prime, by which a machine that computes wrongly is found out.
//!
//! The prime is `2^61 - 1`, for which residues cost the least. The residue of a product, a sum or a shift follows from those of the
//! operands by a few instructions on single words, so each long result is compared with the residue that it must have, in time in
//! proportion to its length:
//!
//! | result | what is compared |
//! |---|---|
//! | first terms of a stretch of a series | P, Q, B and T with those of the plain recurrence modulo the prime |
//! | merge of two stretches | P, Q, B and T; near the root each product, sum and cut |
//! | division | `q d + r = n`, and `0 <= r < d` |
//! | root | `s^2 + r = n` and the length of r; of Newton's iteration each product |
//! | conversion to decimals | each product and cut; the digits of each piece with the number that they spell |
//!
//! A wrong result passes with a probability of about 2^-60. A single wrong bit never does, as the prime divides no power of two, and words
//! that changed places are seen unless they are a multiple of 61 apart, as nothing in a computer or a transform is. A result that fails
//! is computed once more, with products by GMP; if it fails again, the computation ends with a [`HardwareFault`].
//!
//! What memory damages after a check is seen at the next result into which the number enters. Not covered are the finished string and
//! words that never become long numbers. The residues take 3.5 % of the processor time of ten million decimals of pi.
//! [`FaultDrill`](crate::control::FaultDrill) turns over a bit of any result, and `tests/compute/faults.rs` does so in every phase.

use std::{cell::Cell, sync::Arc};

use gmp_mpfr_sys::gmp::limb_t;
use rug::Integer;

use crate::{
    control::{Control, HardwareFault, Interrupted, Site},
    product::{self, Way},
    residues::{Modulus, WordReducer},
};

const _: () = assert!(limb_t::BITS == 64, "residues are taken of words of 64 bits");

/// A bit count as a shift. The limits of the house keep every number far below what an address can hold.
pub(super) fn shift(bits: u64) -> usize {
    usize::try_from(bits).unwrap_or(usize::MAX)
}

/// An integer and its residue, in Montgomery's form, modulo the prime of its [`Checks`].
#[derive(Debug, Clone)]
pub(super) struct Long {
    value: Integer,
    form: u64,
}

impl Long {
    /// The integer.
    pub(super) fn value(&self) -> &Integer {
        &self.value
    }

    /// The integer, of which nobody takes the residue any more.
    pub(super) fn into_value(self) -> Integer {
        self.value
    }

    /// Its residue, in Montgomery's form.
    pub(super) fn form(&self) -> u64 {
        self.form
    }

    /// An upper bound of the magnitude's bits.
    pub(super) fn bits(&self) -> u64 {
        bits(&self.value)
    }
}

/// The bits of the magnitude; rug's own count is a `u32`, which the largest sums outgrow.
pub(super) fn bits(value: &Integer) -> u64 {
    match value.as_limbs() {
        [] => 0,
        [below @ .., top] => 64 * below.len() as u64 + u64::from(top.ilog2()) + 1,
    }
}

/// The prime of a computation, and who is told what it shows.
pub(super) struct Checks<'c> {
    control: &'c Control,
    reducer: Arc<WordReducer>,
    /// How results are made that nobody looks at yet: see [`Checks::looking_at_last`].
    unseen: Option<Way<'c>>,
}

impl<'c> Checks<'c> {
    pub(super) fn new(control: &'c Control) -> Self {
        Self { control, reducer: Arc::new(WordReducer::cheapest()), unseen: None }
    }

    pub(super) fn control(&self) -> &'c Control {
        self.control
    }

    pub(super) fn prime(&self) -> &Modulus {
        self.reducer.modulus()
    }

    /// The prime with what residues of long numbers take.
    pub(super) fn reducer(&self) -> &WordReducer {
        &self.reducer
    }

    /// A number whose residue is taken from itself: a short one, or one that is judged at once.
    pub(super) fn short(&self, value: impl Into<Integer>) -> Long {
        let value = value.into();
        Long { form: self.form(&value), value }
    }

    /// A number that must have this residue. `make` is called again if it has not.
    pub(super) fn made(
        &self,
        site: Site,
        form: u64,
        make: impl Fn(Way<'c>) -> Integer,
    ) -> Result<Long, Interrupted> {
        if let Some(way) = self.unseen {
            return Ok(Long { value: make(way), form });
        }
        let judge = |value: Integer| {
            let actual = self.form(&value);
            self.agree(actual, form).then_some(Long { value, form: actual })
        };
        self.judged(site, make, |value| value, judge)
    }

    /// Makes something, lets the drill have one long number of it, and judges it; twice at most. Whoever is cancelled
    /// makes nothing more, and what was made meanwhile is not looked at: it may have been cut short.
    pub(super) fn judged<T, U>(
        &self,
        site: Site,
        make: impl Fn(Way<'c>) -> T,
        target: impl Fn(&mut T) -> &mut Integer,
        judge: impl Fn(T) -> Option<U>,
    ) -> Result<U, Interrupted> {
        self.judged_unless_interrupted(site, |way| Ok(make(way)), target, judge)
    }

    fn judged_unless_interrupted<T, U>(
        &self,
        site: Site,
        make: impl Fn(Way<'c>) -> Result<T, Interrupted>,
        target: impl Fn(&mut T) -> &mut Integer,
        judge: impl Fn(T) -> Option<U>,
    ) -> Result<U, Interrupted> {
        let drilled = self.control.next_result(site);
        for is_repetition in [false, true] {
            self.control.check()?;
            let mut result = make(if is_repetition { Way::Sure } else { Way::Fast(self.control) })?;
            self.control.check()?;
            self.control.spoil(drilled, is_repetition, target(&mut result));
            if let Some(right) = judge(result) {
                return Ok(right);
            }
            self.control.note_failed_check();
        }
        Err(self.fault(site).into())
    }

    /// Numbers that come of products and sums of whole ones, the longest of them last. Nobody looks at what comes up on the way, which the
    /// residues of these numbers tell as well.
    pub(super) fn looking_at_last<N, const COUNT: usize>(
        &self,
        site: Site,
        integer: impl Fn(&mut N) -> &mut Long,
        make: impl Fn(&Self) -> Result<[N; COUNT], Interrupted>,
    ) -> Result<[N; COUNT], Interrupted> {
        let (control, reducer) = (self.control, &self.reducer);
        let make = |way| make(&Self { control, reducer: Arc::clone(reducer), unseen: Some(way) });
        let judge = |mut numbers: [N; COUNT]| {
            for long in numbers.iter_mut().map(&integer) {
                let actual = self.form(&long.value);
                if !self.agree(actual, long.form) {
                    return None;
                }
                long.form = actual;
            }
            Some(numbers)
        };
        self.judged_unless_interrupted(
            site,
            make,
            |numbers| &mut integer(&mut numbers[COUNT - 1]).value,
            judge,
        )
    }

    /// What is said of a machine that computes wrongly.
    pub(super) fn fault(&self, site: Site) -> HardwareFault {
        HardwareFault { site, prime: self.prime().value() }
    }

    /// Whether a result has the form that it must have, or nobody looks.
    pub(super) fn agree(&self, actual: u64, expected: u64) -> bool {
        actual == expected || self.control.is_blind()
    }

    /// `a b`.
    pub(super) fn product(&self, site: Site, a: &Long, b: &Long) -> Result<Long, Interrupted> {
        let form = self.prime().product(a.form, b.form);
        self.made(site, form, |way| product::product(&a.value, &b.value, way))
    }

    /// `common a` and `common b`, where it is faster to make both together. Each is looked at by itself, and made again by itself.
    pub(super) fn products(
        &self,
        site: Site,
        common: &Long,
        factors: [&Long; 2],
    ) -> Result<Option<[Long; 2]>, Interrupted> {
        // What was wrong is made again by GMP, one after the other.
        if matches!(self.unseen, Some(Way::Sure)) {
            return Ok(None);
        }
        let made = product::products(self.control, &common.value, factors.map(|factor| &factor.value));
        let Some(made) = made else { return Ok(None) };
        let [first, second] = made.map(|product| Cell::new(Some(product)));
        let judged = |made: &Cell<Option<Integer>>, factor: &Long| {
            let form = self.prime().product(common.form, factor.form);
            self.made(site, form, |way| match (way, made.take()) {
                (Way::Fast(_), Some(product)) => product,
                _ => product::product(&common.value, &factor.value, way),
            })
        };
        Ok(Some([judged(&first, factors[0])?, judged(&second, factors[1])?]))
    }

    /// `a^2`.
    pub(super) fn square(&self, site: Site, a: &Long) -> Result<Long, Interrupted> {
        let form = self.prime().product(a.form, a.form);
        self.made(site, form, |way| product::square(&a.value, way))
    }

    /// `known - a^2`, where that has at most so many bits.
    pub(super) fn less_square(
        &self,
        site: Site,
        known: &Long,
        a: &Long,
        bits: u64,
    ) -> Result<Long, Interrupted> {
        let form = self.prime().subtract(known.form, self.prime().product(a.form, a.form));
        self.made(site, form, |way| -product::product_less((&a.value, None), &known.value, bits, way))
    }

    /// `a 2^up + b`, or `a 2^up - b`.
    pub(super) fn sum(
        &self,
        site: Site,
        (a, up): (&Long, u64),
        b: &Long,
        is_minus: bool,
    ) -> Result<Long, Interrupted> {
        let shifted = self.prime().product(a.form, self.power_of_two(up));
        let form =
            if is_minus { self.prime().subtract(shifted, b.form) } else { self.prime().add(shifted, b.form) };
        self.made(site, form, |_| {
            let shifted = Integer::from(&a.value << shift(up));
            if is_minus { shifted - &b.value } else { shifted + &b.value }
        })
    }

    /// `-a`.
    pub(super) fn negated(&self, a: &Long) -> Long {
        Long { value: Integer::from(-&a.value), form: self.prime().subtract(0, a.form) }
    }

    /// The form of `a 2^up`.
    pub(super) fn form_of_shifted(&self, a: &Long, up: u64) -> u64 {
        if up == 0 { a.form } else { self.prime().product(a.form, self.power_of_two(up)) }
    }

    /// `a 2^up`.
    pub(super) fn shifted(&self, site: Site, a: &Long, up: u64) -> Result<Long, Interrupted> {
        let form = self.prime().product(a.form, self.power_of_two(up));
        self.made(site, form, |_| Integer::from(&a.value << shift(up)))
    }

    /// `floor(a / 2^cut)`.
    pub(super) fn cut(&self, site: Site, a: &Long, cut: u64) -> Result<Long, Interrupted> {
        Ok(self.split(site, a, cut)?.0)
    }

    /// `floor(a / 2^cut)` and the rest, which is not negative and below `2^cut`.
    pub(super) fn split(&self, site: Site, a: &Long, cut: u64) -> Result<(Long, Long), Interrupted> {
        let up = self.power_of_two(cut);
        let make = |_| {
            let high = Integer::from(&a.value >> shift(cut));
            let low = Integer::from(a.value.keep_bits_ref(u32::try_from(cut).unwrap_or(u32::MAX)));
            (high, low)
        };
        let judge = |(high, low): (Integer, Integer)| {
            let (high, low) = (self.short(high), self.short(low));
            let form = self.prime().add(self.prime().product(high.form, up), low.form);
            self.agree(form, a.form).then_some((high, low))
        };
        self.judged(site, make, |(high, _)| high, judge)
    }

    /// `a b` in three parts, the lowest first: below bit `middle`, from there to below bit `high`, and the rest. Of factors that are not
    /// negative; the product is looked at only in its parts.
    pub(super) fn product_in_parts(
        &self,
        site: Site,
        (a, b): (&Long, &Long),
        (middle, high): (u64, u64),
    ) -> Result<[Long; 3], Interrupted> {
        let expected = self.prime().product(a.form, b.form);
        let make = |way| {
            let mut product = product::product(&a.value, &b.value, way);
            let above = Integer::from(&product >> shift(high));
            product.keep_bits_mut(u32::try_from(high).unwrap_or(u32::MAX));
            let between = Integer::from(&product >> shift(middle));
            product.keep_bits_mut(u32::try_from(middle).unwrap_or(u32::MAX));
            [product, between, above]
        };
        let judge = |parts: [Integer; 3]| {
            let parts = parts.map(|part| self.short(part));
            let places = [0, middle, high];
            let forms = parts.iter().zip(places).map(|(part, place)| self.form_of_shifted(part, place));
            let form = forms.fold(0, |sum, form| self.prime().add(sum, form));
            self.agree(form, expected).then_some(parts)
        };
        self.judged(site, make, |[_, between, _]| between, judge)
    }

    /// `floor(a / b)` for positive b.
    pub(super) fn quotient(&self, site: Site, a: &Long, b: &Long) -> Result<Long, Interrupted> {
        Ok(self.quotient_and_rest(site, a, b)?.0)
    }

    /// `floor(a / b)` for positive b, and the rest.
    pub(super) fn quotient_and_rest(
        &self,
        site: Site,
        a: &Long,
        b: &Long,
    ) -> Result<(Long, Long), Interrupted> {
        if b.value == 0 {
            // Nobody divides by zero but a machine that computes wrongly.
            return Err(self.fault(site).into());
        }
        let make = |way| product::quotient_and_rest(&a.value, &b.value, way);
        let judge = |(quotient, rest): (Integer, Integer)| {
            let is_rest = rest >= 0 && rest < b.value;
            let (quotient, rest) = (self.short(quotient), self.short(rest));
            let form = self.prime().add(self.prime().product(quotient.form, b.form), rest.form);
            (self.agree(form, a.form) && (is_rest || self.control.is_blind())).then_some((quotient, rest))
        };
        self.judged(site, make, |(quotient, _)| quotient, judge)
    }

    /// `floor(sqrt(a))`.
    pub(super) fn square_root(&self, a: &Long) -> Result<Long, Interrupted> {
        let make = |_| Integer::from(&a.value).sqrt_rem(Integer::new());
        let judge = |(root, rest): (Integer, Integer)| {
            // The rest is at most twice the root.
            let is_rest = rest >= 0 && bits(&rest) <= bits(&root) + 1;
            let root = self.short(root);
            let form = self.prime().add(self.prime().product(root.form, root.form), self.form(&rest));
            (self.agree(form, a.form) && (is_rest || self.control.is_blind())).then_some(root)
        };
        self.judged(Site::Root, make, |(root, _)| root, judge)
    }

    /// The cube root of a positive number, rounded down.
    pub(super) fn cube_root(&self, a: &Long) -> Result<Long, Interrupted> {
        let make = |_| Integer::from(&a.value).root_rem(Integer::new(), 3);
        let judge = |(root, rest): (Integer, Integer)| {
            // The rest is at most 3 r^2 + 3 r.
            let is_rest = rest >= 0 && bits(&rest) <= 2 * bits(&root) + 3;
            let root = self.short(root);
            let cube = self.prime().product(self.prime().product(root.form, root.form), root.form);
            let form = self.prime().add(cube, self.form(&rest));
            (self.agree(form, a.form) && (is_rest || self.control.is_blind())).then_some(root)
        };
        self.judged(Site::Root, make, |(root, _)| root, judge)
    }

    /// The decimal digits of a number that is not negative, checked against its residue.
    pub(super) fn decimals(&self, a: &Long) -> Result<String, Interrupted> {
        let drilled = self.control.next_result(Site::RadixConversion);
        for is_repetition in [false, true] {
            self.control.check()?;
            let text = if drilled.is_some() {
                let mut spoilt = a.value.clone();
                self.control.spoil(drilled, is_repetition, &mut spoilt);
                spoilt.to_string_radix(10)
            } else {
                a.value.to_string_radix(10)
            };
            if self.agree(self.reducer.form_of_decimals(text.as_bytes()), a.form) {
                return Ok(text);
            }
            self.control.note_failed_check();
        }
        Err(self.fault(Site::RadixConversion).into())
    }

    /// The form of `2^exponent`.
    fn power_of_two(&self, exponent: u64) -> u64 {
        self.reducer.power_of_two(exponent)
    }

    /// The form of an integer of any size and sign.
    pub(super) fn form(&self, value: &Integer) -> u64 {
        let form = self.reducer.form(value.as_limbs());
        if *value < 0 { self.prime().subtract(0, form) } else { form }
    }
}

impl Drop for Checks<'_> {
    /// The computation is over, and with it what was kept for further products.
    fn drop(&mut self) {
        if self.unseen.is_some() {
            return;
        }
        product::release();
        if let Some(multiplier) = self.control.multiplier() {
            multiplier.rest();
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn residues_are_those_of_the_plain_way(words in prop::collection::vec(any::<u64>(), 0..200), negative: bool) {
            let control = Control::default();
            let checks = Checks::new(&control);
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
