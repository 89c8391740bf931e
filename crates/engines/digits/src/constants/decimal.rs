//! Converts a binary enclosure to proven decimal digits, by either of two independent methods.
//!
//! The fast method is a division-free divide and conquer. It multiplies a fraction by `10^h`: the fractional
//! part of the product yields the lower half of the digits, and the original fraction, truncated to half its
//! length, yields the upper half. The halves are converted independently, in parallel if threads are
//! available. The other method multiplies by `10^decimals` once, and converts that integer by division
//! (`decimal_division.rs`). Both write each block of digits to its place in the text as soon as it is known.
//!
//! A card has one method for all formulas. The digits are proven as for the second method, and the card's text must have
//! the residue of that integer. Of a value that is too long for it, the card takes the blocks of the first method.

use arithmetic::{
    control::{Interrupted, Site},
    decimal_digits::margin_bits,
    parallel::join,
    product::{
        self, TransformedFactor,
        limbs::{bits, return_freed_memory, shift, zero_bytes},
    },
};
use rug::Integer;

use super::{
    DigitsError,
    checked_int::{CheckedInt, ResidueChecks},
    decimal_division,
    enclosure::{Enclosure, WIDTH_MAX},
    progress::PhaseProgress,
};

/// An upper bound on `log2(10)` = 3.32192809488736…, in units of `10^-9`.
const BITS_PER_DIGIT_E9: u64 = 3_321_928_095;
/// With these guard bits, an error of one ulp is 2^-64 units of the last digit.
const GUARD_BITS: u64 = 64;
/// The initial number of guard digits, which decide whether the requested digits are proven.
const GUARD_DIGITS: u64 = 16;
/// The maximum number of digits in a block of the lowest level. It determines the precision, which is part of
/// the name of a stored checkpoint.
const LEAF_DIGITS_MAX: u64 = 384;
/// Blocks up to this level are converted directly.
const DIRECT_LEVEL_MAX: usize = 2;
/// The highest levels have few splits, which would gain too little from a kept transform.
const UNSHARED_LEVELS: usize = 3;
/// Blocks with fewer digits are converted on one thread.
const PARALLEL_DIGITS: u64 = 20_000;
/// The trace for a witness ends at the first block with fewer digits; that block's remainder is computed in
/// one step.
const TRACED_DIGITS_MIN: u64 = 20_000;

/// The maximum number of guard digits. If they are all nines or all zeros, more guard digits are unlikely to
/// help.
const GUARD_DIGITS_MAX: u64 = 2_048;

/// Further guard digits, for a value in which a long run of zeros or nines may follow the last decimal.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct GuardDigits {
    /// Those of the first attempt.
    pub(super) first: u64,
    /// The most that an attempt gets.
    pub(super) last: u64,
}

/// The trace of a conversion for a witness: one step per level on the path to the last digits, and the final
/// remainder.
pub(super) struct RadixTrace {
    pub(super) steps: Vec<RadixStep>,
    /// `F 5^m` modulo `2^(bits - m)`, where F is the last block and m counts its digits up to the last
    /// requested one.
    pub(super) remainder: CheckedInt,
}

/// One step of the trace. Removing the upper `digits` digits from a block `F` of `bits` bits leaves
/// `F 5^digits` modulo `2^(bits - digits)`. Dropping the `cut` lowest bits of that value, which are `low`,
/// gives the next block.
pub(super) struct RadixStep {
    pub(super) digits: u64,
    pub(super) cut: u64,
    pub(super) low: CheckedInt,
}

/// Returns whether adding at most `width 5^digits` to `rest` cannot carry out of `point` bits.
fn cannot_carry(
    rest: &CheckedInt,
    point: u64,
    digits: u64,
    width: u64,
    checks: &ResidueChecks<'_>,
) -> Result<bool, Interrupted> {
    let from = margin_bits(digits, width);
    let high = if rest.is_on_card() {
        checks.on_host(&checks.truncate(Site::RadixConversion, rest, from)?)?.into_value()
    } else {
        Integer::from(rest.value() >> shift(from))
    };
    Ok(from < point && bits(&(high + 1_u32)) <= point - from)
}

/// Whether the conversion also records its trace for a witness.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RadixOutput {
    Text,
    TextAndTrace,
}

pub(super) struct ConvertedDigits {
    pub(super) text: String,
    /// Present if it was requested.
    pub(super) trace: Option<RadixTrace>,
}

/// Computes an enclosure and converts it with [`FractionConverter`], doubling the guard digits until the result is
/// proven.
pub(super) fn prove_by_fractions<P>(
    decimals: u64,
    extra: GuardDigits,
    output: RadixOutput,
    checks: &ResidueChecks<'_>,
    mut enclose: impl FnMut(u64) -> Result<(Enclosure, P), DigitsError>,
) -> Result<(ConvertedDigits, P), DigitsError> {
    let control = checks.control();
    let mut tail = GUARD_DIGITS + extra.first;
    while tail <= GUARD_DIGITS_MAX + extra.last {
        control.check().map_err(Interrupted::from)?;
        let converter = FractionConverter::new(decimals + tail, checks);
        let (enclosure, parts) = enclose(converter.bits())?;
        let proven = control.phase("decimal string", || {
            if checks.keeps_on_card() {
                convert_by_scaling(enclosure, converter.bits(), decimals, output, checks)
            } else {
                converter.convert(enclosure, decimals, output)
            }
        })?;
        if let Some(text) = proven {
            return Ok((text, parts));
        }
        tail *= 2;
    }
    Err(DigitsError::Unsettled)
}

/// Computes an enclosure and converts it by division, doubling the guard bits until both ends agree.
pub(super) fn prove_by_division<P>(
    decimals: u64,
    extra: GuardDigits,
    output: RadixOutput,
    checks: &ResidueChecks<'_>,
    mut enclose: impl FnMut(u64) -> Result<(Enclosure, P), DigitsError>,
) -> Result<(ConvertedDigits, P), DigitsError> {
    let control = checks.control();
    let mut guard = GUARD_BITS + digit_bits(extra.first);
    while guard <= digit_bits(GUARD_DIGITS_MAX + extra.last) {
        control.check().map_err(Interrupted::from)?;
        let bits = digit_bits(decimals) + guard;
        let (enclosure, parts) = enclose(bits)?;
        let read = || convert_by_scaling(enclosure, bits, decimals, output, checks);
        let proven = control.phase("decimal string", read)?;
        if let Some(text) = proven {
            return Ok((text, parts));
        }
        guard *= 2;
    }
    Err(DigitsError::Unsettled)
}

/// Converts an enclosure through its product by `10^decimals`. Returns `None` if its ends may have different digits.
///
/// The ends are `low / 2^bits` and `(low + width) / 2^bits`, and the digits of an end are
/// `floor(end * 10^decimals)`. Since `floor` is monotone, equal digits at both ends prove the digits of every
/// number between them.
fn convert_by_scaling(
    enclosure: Enclosure,
    bits: u64,
    decimals: u64,
    output: RadixOutput,
    checks: &ResidueChecks<'_>,
) -> Result<Option<ConvertedDigits>, Interrupted> {
    const SITE: Site = Site::RadixConversion;
    let width = u64::from(enclosure.width);
    let (whole, fraction) = checks.split(SITE, &enclosure.low, bits)?;
    drop(enclosure);
    // 10^decimals / 2^bits = 5^decimals / 2^(bits - decimals), and bits > 3 decimals.
    let point = bits - decimals;
    let scaled = checks.product(SITE, &fraction, &checks.power_of_five(decimals)?)?;
    let fraction = checks.keeps_on_card().then_some(fraction);
    checks.release_if_huge(bits);
    let (integer, remainder) = checks.split(SITE, &scaled, point)?;
    drop(scaled);
    if !cannot_carry(&remainder, point, decimals, width, checks)? {
        return Ok(None);
    }
    let has_small_rest = remainder.bits() < point;
    let trace = (output == RadixOutput::TextAndTrace).then_some(RadixTrace { steps: Vec::new(), remainder });
    let mut text = DecimalText::new(&checks.on_host(&whole)?, decimals, checks)?;
    if let Some(fraction) = fraction {
        let control = checks.control();
        let progress = |permille: u64| {
            control.set_permille(900 + u16::try_from(permille / 10).unwrap_or(0));
            control.check().is_ok()
        };
        if checks
            .decimals_on_card(&fraction, bits, has_small_rest, integer.form(), text.places(), &progress)
            .is_none()
        {
            decimal_division::write(checks.on_host(&integer)?, text.places(), &ResidueChecks::new(control))?;
        }
    } else {
        decimal_division::write(integer, text.places(), checks)?;
    }
    Ok(Some(ConvertedDigits { text: text.finish(decimals), trace }))
}

/// An integer part, a point, and room for decimals.
struct DecimalText {
    bytes: Vec<u8>,
    point: usize,
}

impl DecimalText {
    fn new(whole: &CheckedInt, places: u64, checks: &ResidueChecks<'_>) -> Result<Self, Interrupted> {
        // Like any word, a short integer part has no check.
        let head = if whole.bits() > 64 { checks.decimals(whole)? } else { whole.value().to_string() } + ".";
        let mut bytes = zero_bytes(head.len() + shift(places));
        bytes[..head.len()].copy_from_slice(head.as_bytes());
        Ok(Self { bytes, point: head.len() - 1 })
    }

    fn places(&mut self) -> &mut [u8] {
        &mut self.bytes[self.point + 1..]
    }

    /// Keeps the first `decimals` decimals, and the point only if there are any.
    fn finish(mut self, decimals: u64) -> String {
        self.bytes.truncate(self.point + if decimals > 0 { 1 + shift(decimals) } else { 0 });
        String::from_utf8(self.bytes).expect("digits and a point are ASCII")
    }
}

/// The division-free conversion. At each level, a block has `leaf_digits * 2^level` digits.
///
/// A block of `m` digits is a fraction `F / 2^b`, where `b` is the entry of `bits` for its level. It
/// represents the `m`-digit integer `N` with `F / 2^b = (N + rho) / 10^m`. The *offset* `rho` measures how
/// far the fraction is from a neighbouring digit string. Every block except the very last has `rho` in
/// `[1/4, 3/4]`, so no rounding error can change its digits.
struct FractionConverter<'l, 'c> {
    checks: &'l ResidueChecks<'c>,
    leaf_digits: u64,
    /// The number of fractional bits of a block at each level, from the leaves up.
    bits: Vec<u64>,
    /// `5^h` for each split of a block of `2 h` digits into two of `h` digits.
    powers: Vec<CheckedInt>,
    /// The transforms of the `powers` that several splits use.
    transforms: Vec<Option<TransformedFactor>>,
    /// `floor(2^bits / 10^h)` for each split: one unit of the last digit, accurate to a factor of
    /// `1 - 2^-60`.
    units: Vec<i128>,
}

impl<'l, 'c> FractionConverter<'l, 'c> {
    /// Plans the levels for at least `digits` digits.
    fn new(digits: u64, checks: &'l ResidueChecks<'c>) -> Self {
        let mut levels = 0;
        while digits.div_ceil(1 << levels) > LEAF_DIGITS_MAX {
            levels += 1;
        }
        let leaf_digits = digits.div_ceil(1 << levels);
        let mut bits = vec![digit_bits(leaf_digits) + GUARD_BITS];
        for level in 0..levels {
            let next = bits[level] + digit_bits(leaf_digits << level);
            bits.push(next);
        }
        Self { checks, leaf_digits, bits, powers: Vec::new(), transforms: Vec::new(), units: Vec::new() }
    }

    /// The number of fractional bits that the enclosure must have.
    fn bits(&self) -> u64 {
        self.bits.last().copied().unwrap_or(GUARD_BITS)
    }

    /// The number of decimals produced, including the guard digits.
    fn digits(&self) -> u64 {
        self.leaf_digits << (self.bits.len() - 1)
    }

    /// Computes `powers`, `transforms` and `units` from the leaf level up, by repeated squaring.
    fn compute_powers(&mut self) -> Result<(), Interrupted> {
        for level in 0..self.bits.len() - 1 {
            self.checks.control().check()?;
            let power = match self.powers.last() {
                Some(last) => self.checks.square(Site::RadixConversion, last)?,
                None => self.checks.power_of_five(self.leaf_digits)?,
            };
            // 2^b / 10^h = 2^(b - h) / 5^h. This quotient has 64 to 64 + 2 + level bits, and the top 200 bits
            // of 5^h determine it to 2^-100.
            let point = self.bits[level] - (self.leaf_digits << level);
            let cut = power.bits().saturating_sub(200);
            let leading = Integer::from(power.value() >> shift(cut));
            if leading == 0 {
                // A power of five can be zero only after a hardware fault.
                return Err(self.checks.fault(Site::RadixConversion).into());
            }
            let unit = (Integer::from(1) << shift(point - cut)) / leading;
            self.units.push(unit.to_i128_wrapping());
            let is_shared = level >= DIRECT_LEVEL_MAX && level + 1 + UNSHARED_LEVELS < self.bits.len();
            let words_max = shift((self.bits[level + 1] - (self.leaf_digits << level)).div_ceil(64));
            let transform = || product::transformed(self.checks.control(), power.value(), words_max);
            self.transforms.push(is_shared.then(transform).flatten());
            self.powers.push(power);
        }
        Ok(())
    }

    /// Converts an enclosure with [`FractionConverter::bits`] fractional bits. Returns `None` if the digits are not
    /// proven.
    ///
    /// Let `D` be the number of digits produced and `S` the integer that they represent. The conversion only
    /// rounds down: by less than one ulp per level (see [`FractionConverter::split`]), and by less than one unit of the
    /// last digit at the end. One ulp is at most `2^-64` units of the last digit. So with at most 30 levels
    /// and a width of at most 8, the constant `x` satisfies `S <= x * 10^D < S + 1 + 38 * 2^-64 < S + 2`. The
    /// leading digits are therefore those of `x` unless adding 2 carries out of the guard digits.
    fn convert(
        mut self,
        enclosure: Enclosure,
        decimals: u64,
        output: RadixOutput,
    ) -> Result<Option<ConvertedDigits>, Interrupted> {
        assert!(enclosure.width <= WIDTH_MAX);
        let units = u64::from(enclosure.width);
        self.compute_powers()?;
        let (whole, fraction) = self.checks.split(Site::RadixConversion, &enclosure.low, self.bits())?;
        drop(enclosure);
        let mut text = DecimalText::new(&whole, self.digits(), self.checks)?;
        let places = text.places();
        let progress = PhaseProgress::tree(self.checks.control(), 1 << (self.bits.len() - 1), 880, 1000);
        let mut trace = RadixTracer { guard_digits: self.digits() - decimals, steps: Vec::new(), last: None };
        let for_witness = output == RadixOutput::TextAndTrace;
        let tracer = for_witness.then_some(&mut trace);
        self.write(self.bits.len() - 1, fraction, places, &progress, tracer)?;
        if !guard_digits_absorb_error(&places[shift(decimals)..]) {
            return Ok(None);
        }
        let RadixTracer { steps, last, .. } = trace;
        let mut radix_trace = None;
        if let Some(FinalRemainder { remainder, point, digits }) = last {
            let width = units + steps.len() as u64;
            if !cannot_carry(&remainder, point, digits, width, self.checks)? {
                return Ok(None);
            }
            radix_trace = Some(RadixTrace { steps, remainder });
        }
        Ok(Some(ConvertedDigits { text: text.finish(decimals), trace: radix_trace }))
    }

    /// Writes the digits of a block at `level`. For the block that holds the last digits, `tracer` may
    /// record the trace.
    fn write(
        &self,
        level: usize,
        fraction: CheckedInt,
        places: &mut [u8],
        progress: &PhaseProgress<'_>,
        mut tracer: Option<&mut RadixTracer>,
    ) -> Result<(), Interrupted> {
        let digits = self.leaf_digits << level;
        // End the trace at a small block, or earlier if the lower half might contain no requested digits.
        if let Some(trace) = tracer.take_if(|trace| {
            trace.last.is_none() && (digits < TRACED_DIGITS_MIN || digits / 2 < 2 * trace.guard_digits)
        }) {
            trace.last = Some(self.final_remainder(level, &fraction, digits - trace.guard_digits)?);
        }
        if level <= DIRECT_LEVEL_MAX {
            self.checks.fraction_decimals(&fraction, self.bits[level], places)?;
            return Ok(progress.skipped(1 << level)?);
        }
        if tracer.is_none() && self.write_on_card(level, &fraction, places)? {
            return Ok(progress.skipped(1 << level)?);
        }
        let below = level - 1;
        let BlockHalves { upper, lower, low } = self.split(below, &fraction, tracer.is_some())?;
        drop(fraction);
        if let Some((trace, low)) = tracer.as_mut().zip(low) {
            let point = self.bits[level] - digits / 2;
            let cut = point - self.bits[below];
            trace.steps.push(RadixStep { digits: digits / 2, cut, low });
        }
        if level + UNSHARED_LEVELS >= self.bits.len() && self.checks.is_huge(self.bits()) {
            return_freed_memory();
        }
        progress.merged(1 << level)?;
        let (upper_places, lower_places) = places.split_at_mut(places.len() / 2);
        let write_upper = || self.write(below, upper, upper_places, progress, None);
        // A card takes one block at a time.
        if digits < PARALLEL_DIGITS || self.checks.has_card_for(self.bits[below]) {
            write_upper()?;
            return self.write(below, lower, lower_places, progress, tracer);
        }
        let write_lower = || self.write(below, lower, lower_places, progress, tracer);
        let (upper, lower) = join(write_upper, write_lower);
        upper.and(lower)
    }

    /// Lets the card write the digits of a block at `level`. Returns `false` if there is no card with room for it, or if that
    /// has failed.
    fn write_on_card(
        &self,
        level: usize,
        fraction: &CheckedInt,
        places: &mut [u8],
    ) -> Result<bool, Interrupted> {
        const SITE: Site = Site::RadixConversion;
        let bits = self.bits[level];
        let Some(checks) = self.checks.for_step_on_card(bits) else { return Ok(false) };
        let digits = self.leaf_digits << level;
        let point = bits - digits;
        let fraction = checks.to_card(fraction.clone());
        let scaled =
            || checks.split(SITE, &checks.product(SITE, &fraction, &checks.power_of_five(digits)?)?, point);
        let (form, has_small_rest) = match scaled() {
            Ok((integer, remainder)) => (integer.form(), remainder.bits() < point),
            // The host still has the block.
            Err(Interrupted::CardLost) => return Ok(false),
            Err(interruption) => return Err(interruption),
        };
        let goes_on = |_| checks.control().check().is_ok();
        Ok(checks.decimals_on_card(&fraction, bits, has_small_rest, form, places, &goes_on).is_some())
    }

    /// Computes the remainder of a block after its first `digits` digits are extracted.
    fn final_remainder(
        &self,
        level: usize,
        fraction: &CheckedInt,
        digits: u64,
    ) -> Result<FinalRemainder, Interrupted> {
        const SITE: Site = Site::RadixConversion;
        let power = self.checks.power_of_five(digits)?;
        let point = self.bits[level] - digits;
        let product = self.checks.product(SITE, fraction, &power)?;
        let (_, remainder) = self.checks.split(SITE, &product, point)?;
        Ok(FinalRemainder { remainder, point, digits })
    }

    /// Splits a block of `2 h` digits into its upper and lower `h` digits.
    ///
    /// With `F / 2^B = (N + rho) / 10^(2h)` and `N = q * 10^h + r`, let `theta = (r + rho) / 10^h`, the
    /// fractional part of `F * 10^h / 2^B`. Then `theta` is the lower block, with the same offset `rho`. The
    /// upper block is `(q + theta) / 10^h = F / 2^B`, truncated to `b` bits, plus `(1/2 - theta) / 10^h` to
    /// move its offset to 1/2.
    ///
    /// *Error of the lower block.* `F * 5^h` is exact, and truncating it to `b` bits loses less than one ulp.
    /// The error already in `F` does not grow in ulps, because the precisions are chosen so that
    /// `10^h * 2^(b - B) <= 1`.
    ///
    /// *Error of the upper block.* Truncation loses less than one ulp, or `2^-64` units of the last digit.
    /// `theta` is known to `2^-16` and the unit to `2^-60`. So the offset is within `2^-15` of 1/2. The at
    /// most 30 levels below subtract at most `30 * 2^-64`, which leaves the offset in `[1/4, 3/4]`.
    fn split(
        &self,
        below: usize,
        fraction: &CheckedInt,
        is_traced: bool,
    ) -> Result<BlockHalves, Interrupted> {
        const SITE: Site = Site::RadixConversion;
        let half_digits = self.leaf_digits << below;
        let whole_bits = self.bits[below + 1];
        let half_bits = self.bits[below];

        // F * 10^h / 2^B = F * 5^h / 2^(B - h), so the bits above B - h are the integer part.
        let point = whole_bits - half_digits;
        let cut = point - half_bits;
        let transform = self.transforms[below].as_ref();
        let bits_from =
            |start| self.checks.bits_of_product(SITE, fraction, &self.powers[below], transform, start..point);
        let (lower, low) = if is_traced {
            let (lower, low) = self.checks.split(SITE, &bits_from(0)?, cut)?;
            (lower, Some(low))
        } else {
            (bits_from(cut)?, None)
        };

        let theta = Integer::from(lower.value() >> shift(half_bits - 16));
        let change = ((Integer::from(1 << 15) - theta) * self.units[below]) >> 16_u32;
        let upper = self.checks.truncate_plus(SITE, fraction, whole_bits - half_bits, &change)?;
        Ok(BlockHalves { upper, lower, low })
    }
}

/// The result of [`FractionConverter::split`].
struct BlockHalves {
    upper: CheckedInt,
    lower: CheckedInt,
    /// The bits that were truncated from the lower block, if the split is traced.
    low: Option<CheckedInt>,
}

/// Records the trace along the blocks that hold the last digits.
struct RadixTracer {
    guard_digits: u64,
    steps: Vec<RadixStep>,
    last: Option<FinalRemainder>,
}

/// See [`RadixTrace::remainder`].
struct FinalRemainder {
    remainder: CheckedInt,
    point: u64,
    digits: u64,
}

/// Returns whether 2 can be added to the digit string `tail` without a carry out.
fn guard_digits_absorb_error(tail: &[u8]) -> bool {
    match tail {
        [nines @ .., last] => nines.iter().any(|&digit| digit != b'9') || *last < b'8',
        [] => false,
    }
}

/// Returns `n = ceil(digits * log2(10))` or one more, so that `2^n >= 10^digits`.
fn digit_bits(digits: u64) -> u64 {
    u64::try_from((u128::from(digits) * u128::from(BITS_PER_DIGIT_E9)).div_ceil(1_000_000_000))
        .unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use arithmetic::control::Control;
    use proptest::prelude::*;

    use super::*;

    /// The tightest enclosure of `numerator / denominator` at `bits` bits.
    fn enclose(
        numerator: &Integer,
        denominator: &Integer,
        bits: u64,
        checks: &ResidueChecks<'_>,
    ) -> Enclosure {
        Enclosure { low: checks.wrap(Integer::from(numerator << shift(bits)) / denominator), width: 1 }
    }

    #[test]
    fn digits_that_the_enclosure_does_not_prove_are_computed_again_with_more_bits() {
        let control = Control::default();
        let checks = ResidueChecks::new(&control);
        let denominator = Integer::from(1) << 200_u32;
        for (off, expected) in [(1, "0.5"), (-1, "0.4")] {
            let numerator = (Integer::from(1) << 199_u32) + off;
            let calls = Cell::new(0);
            let wide = |bits| {
                calls.set(calls.get() + 1);
                let Enclosure { low, .. } = enclose(&numerator, &denominator, bits, &checks);
                Ok((Enclosure { low: checks.wrap(low.value() - Integer::from(1)), width: 3 }, ()))
            };
            assert_eq!(
                prove_by_fractions(1, GuardDigits::default(), RadixOutput::Text, &checks, wide)
                    .unwrap()
                    .0
                    .text,
                expected
            );
            assert!(calls.replace(0) > 1);
            assert_eq!(
                prove_by_division(1, GuardDigits::default(), RadixOutput::Text, &checks, wide)
                    .unwrap()
                    .0
                    .text,
                expected
            );
            assert!(calls.get() > 1);
        }
    }

    #[test]
    fn unprovable_digits_fail_as_unsettled() {
        let control = Control::default();
        let checks = ResidueChecks::new(&control);
        // An enclosure that straddles 1/2 at every precision.
        let around = |bits: u64| {
            let half = Integer::from(1) << shift(bits - 1);
            Ok((Enclosure { low: checks.wrap(half - 1), width: 2 }, ()))
        };
        assert_eq!(
            prove_by_fractions(1, GuardDigits::default(), RadixOutput::Text, &checks, around).err(),
            Some(DigitsError::Unsettled)
        );
        assert_eq!(
            prove_by_division(1, GuardDigits::default(), RadixOutput::Text, &checks, around).err(),
            Some(DigitsError::Unsettled)
        );
    }

    #[test]
    fn an_exact_fraction_ends_in_zeros() {
        let control = Control::default();
        let checks = ResidueChecks::new(&control);
        let exact = |bits: u64| {
            Ok((Enclosure { low: checks.wrap(Integer::from(3) << shift(bits - 1)), width: 0 }, ()))
        };
        for decimals in [0, 1, 2, 500, 2_000] {
            let text =
                prove_by_fractions(decimals, GuardDigits::default(), RadixOutput::Text, &checks, exact)
                    .unwrap()
                    .0
                    .text;
            assert_eq!(
                text,
                prove_by_division(decimals, GuardDigits::default(), RadixOutput::Text, &checks, exact)
                    .unwrap()
                    .0
                    .text
            );
            let expected =
                if decimals == 0 { "1".to_owned() } else { format!("1.{:0<1$}", 5, shift(decimals)) };
            assert_eq!(text, expected);
        }
    }

    /// Generates runs of equal digits, mostly nines and zeros, so that carries propagate far.
    fn runs() -> impl Strategy<Value = String> {
        let run = (
            prop_oneof![Just('9'), Just('0'), Just('9'), Just('0'), prop::char::range('0', '9')],
            1_usize..400,
        );
        prop::collection::vec(run, 1..30)
            .prop_map(|runs| runs.into_iter().map(|(digit, count)| digit.to_string().repeat(count)).collect())
    }

    proptest! {
        #![proptest_config(test_scale::property(200))]

        #[test]
        fn both_conversions_recover_the_original_decimals(places in runs(), whole in 0_u32..70_000) {
            let text = format!("{whole}.{places}");
            let decimals = u32::try_from(places.len()).unwrap();
            // Append half a unit, so that both ends of the enclosure have the same digits.
            let numerator: Integer = format!("{whole}{places}5").parse().unwrap();
            let denominator = Integer::from(Integer::u_pow_u(10, decimals + 1));
            let control = Control::default();
            if whole % 2 == 0 {
                control.lower_thresholds();
            }
            let checks = ResidueChecks::new(&control);
            let enclose = |bits| Ok((enclose(&numerator, &denominator, bits, &checks), ()));
            prop_assert_eq!(&prove_by_fractions(decimals.into(), GuardDigits::default(), RadixOutput::Text, &checks, enclose).unwrap().0.text, &text);
            prop_assert_eq!(&prove_by_division(decimals.into(), GuardDigits::default(), RadixOutput::Text, &checks, enclose).unwrap().0.text, &text);
        }
    }
}
