//! Audits decimal digits by expressing the whole computation as integer equations and checking them modulo
//! random primes, two in each round.
//!
//! The audit performs no multiplication or division of two big integers. The auditor uses only the bit
//! length, the sign and two residues of each integer in the witness.
//!
//! # The number and its witness
//!
//! The digits are those of
//!
//! ```text
//! x = t sqrt(n) (sum over i of c_i S_i)^(+-1)
//! S_i = plus_i + sum over k >= first_i of a_i(k) / b_i(k) * product over j <= k of p_i(j) / q_i(j)
//! ```
//!
//! where t and `c_i` are rationals, n is a positive integer, and the polynomials have integer coefficients.
//! Let b be the number of fractional bits, g the number of guard bits truncated before the radix conversion,
//! and D the number of decimals. The witness contains the following integers, with powers of two factored out
//! where that shortens them:
//!
//! | symbol | meaning |
//! |---|---|
//! | `m_i` | the number of terms of `S_i` that were summed |
//! | `d_i` | the divisor: the denominator of the sum, or its numerator if a single series is inverted |
//! | `e_i` | the low bits of the dividend, truncated before the division |
//! | `r_i` | the remainder of dividing the truncated dividend by the truncated divisor |
//! | `z_i` | the quotient, if there are several series |
//! | `z'`, `r'` | the reciprocal of a sum of several series, and the remainder of that division |
//! | `w`, `y`, `f`, `l` | for the root: a precision, `1 / sqrt(n)` to w bits, and the residual and truncated bits of the last Newton step |
//! | `u`, `u'` | the bits truncated from the product with the root: its low b bits, and the g guard bits above them |
//!
//! `decimals.rs` covers the radix conversion, with relations (7) to (9).
//!
//! # Hostile witnesses
//!
//! The computation produces nearly all of the witness's integers anyway. The auditor reads them in place, on
//! all threads, so an audit takes linear time. The only long number that it creates is the sum of several quotients
//! (`total.rs`). A hostile witness can make an audit fail. It cannot make wrong digits pass, except with the
//! stated probability, and its cost is bounded:
//!
//! - Its size is bounded before it is fetched by [`witness_bytes_max`], which depends only on the series and
//!   the decimals.
//! - Its length fields are only compared with the available bytes, and big integers are read in place.
//! - It may claim at most four times as many terms as the series needs.
//! - Its exponents of two are bounded by the same size limit, and are included in the error probability.
//!
//! A faulty machine may fail the audit even if its digits are correct.
//!
//! Only the summation modulo the primes takes work that grows with the number of terms. Another engine can
//! perform it ([`SeriesSums`]); everything else runs on the CPU.
//!
//! # The relations
//!
//! A number that is not in the witness is *defined* by the relation in which it appears. A division by a
//! number whose residue is zero fails the audit.
//!
//! Let P, Q, B and T be the binary splitting integers of the first m terms, whose sum is `T / (B Q)`:
//!
//! ```text
//! (1)   dividend = divisor S        S = (T + plus B Q) / (B Q)
//!       dividend = divisor / S      for a single series that is inverted
//! ```
//!
//! The residues of P, Q, B and T follow from the term-by-term recurrence. [`Convergence::of`] proves from the
//! coefficients that `B Q` is not zero. Common factors removed from the divisor do not matter, because the
//! dividend is defined relative to the divisor.
//!
//! For relation (2) only, let n denote the dividend without its low bits, so that `dividend = n 2^c + e`, and
//! let d be the divisor without its low bits. Both are then multiplied by the small integers of the rational
//! factors. With `up` equal to b plus the binary exponent of n minus that of d,
//!
//! ```text
//! (2)   n 2^up = z d + r          (up < 0: n = z d 2^-up + r)
//! ```
//!
//! defines z for a single series, and is checked if the witness contains z. The sum of several `z_i` and the
//! product with t are computed on the integers themselves. The relations for the reciprocal of such a sum Z,
//! and for the root with `s0 = n y`, are
//!
//! ```text
//! (3)   4^b = abs(Z) z' + r'
//! (4)   s0^2 + f = n 4^w
//! (5)   s = s0 2^(b - w) + (f y - l) / 2^(3 w + 1 - b)
//! ```
//!
//! With z the value so far and s the root, the next relation defines `F_0`, the number with b - g fractional
//! bits that is converted to decimal:
//!
//! ```text
//! (6)   z s = ((F_0 + 1) 2^g + u') 2^b + u          0 <= u < 2^b,  0 <= u' < 2^g
//! ```
//!
//! Without a root, the relation is `z = (F_0 + 1) 2^g + u'` for a single series. A sum of several series is
//! known exactly.
//!
//! # The bounds
//!
//! Errors are in units of `2^-b`. Only their exponents are tracked, so sums are rounded up to a power of two.
//! No bound relies on the engine's claims about its own rounding. `|x|` denotes the bit length of x.
//!
//! - *Omitted terms* add at most `2^tau` (`tail.rs`).
//! - *Size.* If z is not in the witness, its length follows from the digits. By (7) to (9),
//!   `F_0 < (N + 1) 2^(b - g) / 10^D`, where N is the integer formed by all digits. By (6),
//!   `z <= (F_0 + 2) 2^g`, since the root exceeds `2^b`.
//! - *Quotient.* The remainder changes the quotient by at most `2^(|r| - |d| + 1)`, and the low bits of the
//!   dividend change it by at most `2^(up - |d| + 1)`. Truncating d to L >= 4 bits changes it by at most
//!   `2^(|z| + 2 - L)`. The tail adds `2^(tau + b)` times the rational factor. For a single inverted series,
//!   the tail instead adds `2^(sigma + 2)` times the quotient, where `2^sigma >= 2^tau / abs(S)` must be
//!   below 1/4; the size of the quotient bounds `1 / abs(S)`.
//! - *Reciprocal.* If Z has an error of `2^e` with `e <= |Z| - 3`, the error of the reciprocal is at most
//!   `2^(e + 2 b + 1 - 2 (|Z| - 1))` plus `r' / Z`.
//! - *Root.* Write `s0 = sqrt(n) 2^w (1 + E)`. By (4), `f = -n 4^w (2 E + E^2)`. Since y > 0,
//!   `abs(E) <= abs(f) / (n 4^w)`, which must be below 1/4. The Newton step gives
//!   `sqrt(n) 2^b (1 - 3 E^2 / 2 - E^3 / 2)`, with an error of at most `2 E^2 sqrt(n) 2^b`. By (5), s differs
//!   from that value by `l / 2^(3 w + 1 - b)`.
//! - *Product.* The error is `E(z) s / 2^b + E(s) (z + E(z)) / 2^b`, with `s / 2^b < 2^17`.
//! - *Guard bits.* The total error must be at most `2^(g - 1)`. Then by (6), `F_0 <= x 2^(b - g) <= F_0 + 3`.
//!
//! Given this enclosure, (7) to (9) prove that the digits are the truncated digits of x. The bounds are
//! checked deterministically. The only probabilistic risk is that a false equation goes undetected.
//!
//! # The probability
//!
//! A round checks all relations modulo two primes. The auditor draws distinct primes for all rounds from the
//! more than 2^54 primes between 2^60 and 2^61 ([`arithmetic::residues`]).
//!
//! After substituting all definitions and clearing all denominators, a false equation is an integer equation
//! whose sides have a nonzero difference. If each side is below `2^L`, at most `(L + 1) / 60` primes of this
//! size divide the difference. The difference was fixed before the primes were drawn, so the primes of R rounds
//! all divide it with a probability of at most
//!
//! ```text
//! ((L / 60 + 1) / 2^54)^(2 R)
//! ```
//!
//! Wrong digits imply at least one false equation, and detecting one is enough, so no union bound is needed.
//! The upper bound on L is the sum of three parts: twice the bits of the whole witness and of all powers of
//! two that it names; 16 b; and the maximum bit length of `B Q` and T from the recurrence. For ten million
//! decimals of pi the probability of one round is 2^-58.
//!
//! The witness determines L, and through it R: the auditor takes the fewest rounds that keep both the bound of
//! [`job::digits::audit_error_log2`] and 2^-36 (`probability.rs`). So the bound holds for every witness and
//! every number of decimals. One round gives 2^-36 up to L = 4.1 * 10^12. At 10^10 decimals, an honest witness
//! of the Chudnovsky series stays below that, and no witness of a built-in formula needs more than two rounds.

mod bounds;
mod claims;
mod decimals;
mod field;
mod probability;
mod tail;
mod total;
mod witness;

use arithmetic::{
    control::Control,
    residues::{HypergeometricSeries, SeriesResiduesError, random_primes},
};
use job::series::{Convergence, SeriesFormula};
use rug::Integer;

use self::{
    claims::{Claims, ReciprocalClaim, RootClaim, SeriesClaim},
    decimals::{DigitString, check_conversion},
    field::{PRIMES, PrimePair, ResiduePair},
    probability::{AuditRounds, RelationLengths},
    total::QuotientSum,
    witness::WitnessInt,
};
use crate::kinds::{AuditAbort, AuditFault, Challenge, SeriesSums, Strength};

pub(crate) use bounds::witness_bytes_max;

/// A long pass is halved until its parts have at most this many limbs, digits or terms.
const PART_LENGTH: usize = 1 << 17;

/// The thresholds of an audit.
#[derive(Clone, Copy)]
struct AuditTuning {
    /// See [`PART_LENGTH`]. At least 1.
    part_length: usize,
    /// Wrong digits may pass with a probability of at most `2^error_log2_max`.
    error_log2_max: i64,
}

/// A fixed-point number in units of `2^-bits`, known by its residues, with bounds on its size and error.
struct AuditedValue {
    form: ResiduePair,
    /// The magnitude is below `2^length`.
    length: i64,
    /// The error is at most `2^error` units.
    error: i64,
    /// The residues of `floor(value / 2^guard)`, if the exact integer is known.
    above_guard: Option<ResiduePair>,
}

/// The residues of the denominator and numerator of a summed series.
struct SeriesFraction {
    /// `B Q`.
    denominator: ResiduePair,
    /// `T + plus B Q`.
    numerator: ResiduePair,
}

/// Audits decimals that were computed with a sum of series.
///
/// The method is due to Freivalds ("Probabilistic machines can use less running time", 1977), with random
/// primes as in Rabin-Karp fingerprinting.
pub(crate) fn audit(
    formula: &SeriesFormula,
    decimals: u64,
    text: &str,
    challenge: &Challenge<'_>,
) -> Result<Strength, AuditAbort> {
    let tuning =
        AuditTuning { part_length: PART_LENGTH, error_log2_max: probability::stated_error_log2(decimals) };
    audit_tuned(formula, decimals, text, challenge, tuning)
}

fn audit_tuned(
    formula: &SeriesFormula,
    decimals: u64,
    text: &str,
    challenge: &Challenge<'_>,
    AuditTuning { part_length, error_log2_max }: AuditTuning,
) -> Result<Strength, AuditAbort> {
    let Challenge { witness, seed, sums, control, .. } = *challenge;
    let witness = witness.ok_or(AuditFault::NoWitness)?;
    let limit = witness_bytes_max(formula, decimals);
    let witness_bytes: u64 = witness.iter().map(|slice| slice.len() as u64).sum();
    if witness_bytes > limit {
        return Err(AuditFault::WitnessTooLong { bytes: witness_bytes, limit }.into());
    }
    formula.check(decimals).map_err(AuditFault::Series)?;
    let text = DigitString::read(text, decimals, part_length)?;
    let claims = Claims::read(formula, witness, limit.saturating_mul(8))?;
    if claims.bits > bounds::bits_max(decimals) || claims.guard == 0 || claims.guard >= claims.bits {
        return Err(AuditFault::Witness { name: "bits" }.into());
    }
    let lengths = RelationLengths::of(formula, &claims, witness_bytes, text.integer_digits() as u64);
    let rounds = AuditRounds::for_relations(lengths.bits(), error_log2_max)?;
    let primes = random_primes(seed, PRIMES * rounds.count);
    let (pairs, _) = primes.as_chunks::<PRIMES>();
    assert_eq!(pairs.len(), rounds.count, "each round has its primes");
    for pair in pairs {
        let field = PrimePair::new(*pair, part_length);
        AuditRound { formula, claims: &claims, field: &field, sums, control, part_length }.check(&text)?;
    }
    Ok(Strength::ErrorBelow { log2: rounds.error_log2 })
}

/// One check of all relations and bounds, modulo one pair of primes.
struct AuditRound<'a, 'w> {
    formula: &'a SeriesFormula,
    claims: &'a Claims<'w>,
    field: &'a PrimePair,
    sums: &'a dyn SeriesSums,
    control: &'a Control,
    part_length: usize,
}

impl AuditRound<'_, '_> {
    fn check(&self, text: &DigitString<'_>) -> Result<(), AuditAbort> {
        let field = self.field;
        let value = self.value(&self.sums()?, text.log2_at_most())?;
        let value = match &self.claims.root {
            Some(root) => self.times_root(root, &value)?,
            None => value,
        };
        self.check_error(value.error)?;
        let above_guard = match value.above_guard {
            Some(known) => known,
            None => self.strip_guard_bits(value.form)?,
        };
        // floor(value / 2^guard) - 1 is at most three units below the number.
        let low = field.difference(above_guard, field.word(1));
        self.control.check()?;
        Ok(check_conversion(self.claims, low, text, field)?)
    }

    /// Checks that the guard bits absorb an error of `2^error` units.
    fn check_error(&self, error: i64) -> Result<(), AuditFault> {
        if error >= signed(self.claims.guard) {
            return Err(AuditFault::TooCoarse { name: "error of the value" });
        }
        Ok(())
    }

    /// Sums each series modulo the primes.
    fn sums(&self) -> Result<Vec<SeriesFraction>, AuditAbort> {
        let mut sums = Vec::new();
        for (number, (summand, claim)) in (1..).zip(self.formula.summands.iter().zip(&self.claims.series)) {
            let terms = claim.terms;
            let series = &summand.series;
            let wrong_terms = AuditFault::Terms { series: number, terms };
            let (Ok(expected_terms), true) = (series.terms(self.claims.bits + 64), terms > 0) else {
                return Err(wrong_terms.into());
            };
            if terms / 4 > expected_terms {
                return Err(wrong_terms.into());
            }
            let primes = self.field.primes();
            let range = series.first..series.first + terms;
            let residues = self
                .sums
                .series_residues(&HypergeometricSeries::from(series), range, &primes, self.control)
                .map_err(|error| series_abort(&error, wrong_terms))?;
            let (denominator, numerator) = self.field.sum_of_series(&residues, series.plus);
            sums.push(SeriesFraction { denominator, numerator });
        }
        Ok(sums)
    }

    /// Derives the sum or its reciprocal, times the rational factor. Every number with the claimed digits is
    /// below `2^number_log2`.
    fn value(&self, sums: &[SeriesFraction], number_log2: i64) -> Result<AuditedValue, AuditAbort> {
        let ([first, others @ ..], [sum, ..]) = (&self.claims.series[..], sums) else {
            return Err(AuditFault::NotAuditable.into());
        };
        // If all relations hold, the digits bound the value: it is below (F_0 + 2) 2^guard.
        let length = (signed(self.claims.bits) + number_log2 + 2).max(signed(self.claims.guard) + 3);
        if others.is_empty() {
            let (form, error) = self.quotient(1, first, sum, length)?;
            return Ok(AuditedValue { form, length, error, above_guard: None });
        }
        let mut error = i64::MIN;
        for (number, (claim, sum)) in (1..).zip(self.claims.series.iter().zip(sums)) {
            let (_, quotient_error) = self.quotient(number, claim, sum, length)?;
            error = add_errors(error, quotient_error);
        }
        if self.claims.reciprocal.is_none() {
            // The error only grows from here. A small error also bounds the quotients, and so the memory of their sum.
            self.check_error(error)?;
        }
        let quotients: Vec<_> = self.claims.series.iter().filter_map(|claim| claim.quotient).collect();
        let mut total = QuotientSum::of(&quotients, self.part_length);
        if let Some(division) = &self.claims.reciprocal {
            error = self.reciprocal(total.integer(), error, division)?;
            drop(total);
            total = QuotientSum::of(&[division.quotient], self.part_length);
        }
        let times = self.formula.times;
        let total = total.times(times)?;
        error = add_errors(error + self::length(&times.numerator.into()), 0);
        let parts = self.field.split(total.integer(), self.claims.guard);
        Ok(AuditedValue {
            form: parts.whole,
            length: total.integer().bits(),
            error,
            above_guard: Some(parts.high),
        })
    }

    /// Removes from a value the guard bits that the witness claims.
    fn strip_guard_bits(&self, value: ResiduePair) -> Result<ResiduePair, AuditFault> {
        let guard = signed(self.claims.guard);
        let below = self.claims.guard_value.filter(|below| below.bits() <= guard);
        let below = below.ok_or(AuditFault::Witness { name: "guards of the value" })?;
        Ok(self.field.shifted(self.field.difference(value, self.field.witness_int(below)), -guard))
    }

    /// Returns the quotient of a series and log2 of its error bound. With several series, the witness
    /// supplies the quotient and thus its length. For a single series, the quotient includes the formula's
    /// rational factor and inversion, and is shorter than `length_max`.
    fn quotient(
        &self,
        number: usize,
        claim: &SeriesClaim<'_>,
        sum: &SeriesFraction,
        length_max: i64,
    ) -> Result<(ResiduePair, i64), AuditAbort> {
        let formula = self.formula;
        let field = self.field;
        let summand = &formula.summands[number - 1];
        let is_single = claim.quotient.is_none();
        let inverts = is_single && formula.inverts;
        let mut above = Integer::from(summand.times.numerator);
        let mut below = Integer::from(summand.times.denominator);
        let mut sum_numerator = sum.numerator;
        let mut sum_denominator = sum.denominator;
        if inverts {
            std::mem::swap(&mut above, &mut below);
            std::mem::swap(&mut sum_numerator, &mut sum_denominator);
        }
        if is_single {
            above *= formula.times.numerator;
            below *= formula.times.denominator;
        }
        let too_coarse = || AuditAbort::from(AuditFault::TooCoarse { name: "cut before a division" });
        let cut = signed(claim.dividend_cut);
        let divisor = claim.divisor;
        let d_bits = divisor.mantissa.bits() - signed(claim.divisor_cut);
        if d_bits < 1 || (claim.divisor_cut > 0 && d_bits < 4) {
            return Err(too_coarse());
        }
        if claim.low.bits() > cut {
            return Err(AuditFault::Witness { name: "low end of the dividend" }.into());
        }
        // Derive the dividend, (n 2^cut + low) 2^twos, from the divisor and the sum.
        let ratio = field.quotient("denominator of a sum", sum_numerator, sum_denominator)?;
        let twos = signed(divisor.twos) - signed(claim.dividend_twos);
        let parts = field.split(divisor.mantissa, claim.divisor_cut);
        let mantissa = field.signed(parts.whole, divisor.mantissa.is_negative);
        let dividend = field.product(field.shifted(mantissa, twos), ratio);
        let n = field.shifted(field.difference(dividend, field.witness_int(claim.low)), -cut);
        let d = field.signed(parts.high, divisor.mantissa.is_negative);
        // Relation (2). n is multiplied by the rational factor's numerator `above`, and d by its denominator
        // `below`.
        let up = signed(self.claims.bits) + cut - signed(claim.divisor_cut) - twos;
        let left = field.shifted(field.product(n, field.integer(&above)), up.max(0));
        let divisor = field.shifted(field.product(d, field.integer(&below)), (-up).max(0));
        let whole = field.difference(left, field.witness_int(claim.remainder));
        let (form, quotient_length) = match claim.quotient {
            Some(quotient) => {
                let form = field.witness_int(quotient);
                field.check_equal("quotient", whole, field.product(form, divisor))?;
                (form, quotient.bits())
            }
            None => (field.quotient("divisor", whole, divisor)?, length_max),
        };
        // The divisor, as it appears in the relation, has magnitude at least 2^d_least.
        let d_least = d_bits - 1 + length(&below) - 1 + (-up).max(0);
        let remainder_error =
            if claim.remainder.is_zero() { i64::MIN } else { claim.remainder.bits() - d_least };
        // Truncation removed less than one ulp from the dividend.
        let low_bits_error = if cut == 0 { i64::MIN } else { length(&above) + up.max(0) - d_least };
        let size = add_errors(quotient_length, add_errors(remainder_error, low_bits_error));
        // The truncated divisor has a relative error of 2^(1 - d_bits), which is doubled for the quotient.
        let truncation_error = if claim.divisor_cut == 0 { i64::MIN } else { size + 2 - d_bits };
        let tail_error =
            self.tail_error(number, claim.terms, inverts, size, length(&above), length(&below))?;
        Ok((
            form,
            add_errors(add_errors(remainder_error, tail_error), add_errors(low_bits_error, truncation_error)),
        ))
    }

    /// Returns log2 of the error that the omitted terms cause in a quotient of about `size` bits. `above` and
    /// `below` are the bit lengths of the rational factor's numerator and denominator.
    fn tail_error(
        &self,
        number: usize,
        terms: u64,
        inverts: bool,
        size: i64,
        above: i64,
        below: i64,
    ) -> Result<i64, AuditAbort> {
        let series = &self.formula.summands[number - 1].series;
        let convergence = Convergence::of(series).map_err(AuditFault::Series)?;
        let last = series.first + terms - 1;
        // The omitted terms must lie in the range where the convergence proof holds.
        if (last + 1) >> convergence.settled_log2 == 0 {
            return Err(AuditFault::Terms { series: number, terms }.into());
        }
        let tail_log2 = tail::tail_log2(series, &convergence, last, self.part_length, self.control)?;
        let Some(tail_log2) = tail_log2 else { return Ok(i64::MIN) };
        let bits = signed(self.claims.bits);
        if !inverts {
            return Ok(tail_log2 + bits + above - below + 1);
        }
        // The tail relative to the sum. The sum's reciprocal times the rational factor is below
        // `2^(size + 1 - bits)`.
        let relative = tail_log2 + size + 1 - bits + below - above + 1;
        if relative > -2 {
            return Err(AuditFault::Terms { series: number, terms }.into());
        }
        // Allow 50 % more for the effect of the truncations on the quotient.
        Ok(size + relative + 2)
    }

    /// Checks `4^bits = |total| quotient + remainder`, and returns log2 of the reciprocal's error bound.
    fn reciprocal(
        &self,
        total: WitnessInt<'_>,
        error: i64,
        division: &ReciprocalClaim<'_>,
    ) -> Result<i64, AuditAbort> {
        let field = self.field;
        let bits = signed(self.claims.bits);
        let ReciprocalClaim { quotient, remainder } = division;
        let size = total.bits();
        if error > size - 3 {
            return Err(AuditFault::TooCoarse { name: "error of the sum whose reciprocal is taken" }.into());
        }
        if !quotient.is_zero() && quotient.is_negative != total.is_negative {
            return Err(AuditFault::Witness { name: "sign of the reciprocal" }.into());
        }
        let product = field.product(field.magnitude(total), field.magnitude(*quotient));
        field.check_equal(
            "reciprocal",
            field.power_of_two(2 * bits),
            field.sum(product, field.witness_int(*remainder)),
        )?;
        let remainder_error = if remainder.is_zero() { i64::MIN } else { remainder.bits() - (size - 1) };
        Ok(add_errors(remainder_error, error.saturating_add(2 * bits + 1 - 2 * (size - 1))))
    }

    /// Checks the root, and returns the product of `value` with it.
    fn times_root(&self, claim: &RootClaim<'_>, value: &AuditedValue) -> Result<AuditedValue, AuditAbort> {
        let field = self.field;
        let bits = signed(self.claims.bits);
        let width = signed(claim.width);
        let n = Integer::from(self.formula.root);
        let truncated_bits = 3 * width + 1 - bits;
        if width > bits || truncated_bits < 0 || claim.inverse.is_zero() {
            return Err(AuditFault::Witness { name: "width of the root" }.into());
        }
        let inverse = field.magnitude(claim.inverse);
        let residual = field.witness_int(claim.residual);
        let start = field.product(field.integer(&n), inverse);
        let square = field.sum(field.product(start, start), residual);
        field.check_equal("root", square, field.shifted(field.integer(&n), 2 * width))?;
        let step = field.product(residual, inverse);
        let correction =
            field.shifted(field.difference(step, field.witness_int(claim.truncated)), -truncated_bits);
        let root = field.sum(field.shifted(start, bits - width), correction);
        // s0 = sqrt(n) 2^width (1 + e) with |e| <= |residual| / (n 4^width).
        let relative = claim.residual.bits() - 2 * width - (length(&n) - 1);
        if relative > -2 {
            return Err(AuditFault::TooCoarse { name: "error of the root" }.into());
        }
        // The error is 2 e^2 sqrt(n) 2^bits plus the loss from the last truncation.
        let root_error = add_errors(2 * relative + 1 + 16 + bits, claim.truncated.bits() - truncated_bits);
        // z s = cut 2^bits + low.
        if claim.low.bits() > bits {
            return Err(AuditFault::Witness { name: "low part of the product" }.into());
        }
        let product = field.product(value.form, root);
        let cut = field.shifted(field.difference(product, field.witness_int(claim.low)), -bits);
        // |s| < 2^(bits + 17), and the product of the two errors is smaller than either error.
        let size = add_errors(value.length, value.error) - bits;
        let error =
            add_errors(add_errors(value.error, 0) + 17, add_errors(root_error, 0) + add_errors(size, 0));
        Ok(AuditedValue { form: cut, length: value.length, error: error + 1, above_guard: None })
    }
}

/// Converts a summation error. A series that is out of bounds is blamed on the witness, which chose the
/// number of terms.
fn series_abort(error: &SeriesResiduesError, otherwise: AuditFault) -> AuditAbort {
    match error {
        SeriesResiduesError::Cancelled(cancelled) => (*cancelled).into(),
        SeriesResiduesError::Series(_) => otherwise.into(),
    }
}

/// Bounds the sum of two errors, given as base-2 logarithms: `2^a + 2^b <= 2^(max + 1)`.
fn add_errors(a: i64, b: i64) -> i64 {
    if a == i64::MIN || b == i64::MIN { a.max(b) } else { a.max(b) + 1 }
}

fn length(value: &Integer) -> i64 {
    match value.as_limbs() {
        [] => 0,
        [below @ .., top] => {
            64 * i64::try_from(below.len()).unwrap_or(i64::MAX / 64)
                + i64::from(u64::BITS - top.leading_zeros())
        }
    }
}

/// Converts a witness field, which is always far below 2^63.
fn signed(field: u64) -> i64 {
    i64::try_from(field).unwrap_or(i64::MAX / 64)
}

#[cfg(test)]
mod tests;
