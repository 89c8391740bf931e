//! Audits the radix conversion: proves that the claimed digits, and no neighbouring digit string, belong to
//! the binary value.
//!
//! Multiplying a fraction `F / 2^B` by `10^h` moves its next h decimals before the point, and
//! `F 10^h / 2^B = F 5^h / 2^(B - h)`. Step j = 0, 1, … extracts `h_j` decimals. The steps follow the blocks
//! of the engine's divide and conquer that hold the last digits. Let `q_j` be the integer formed by the
//! decimals of step j (`q_0` includes the digits before the point), `B_0` the fractional bits of `F_0`, and
//! `B_(j+1) = B_j - h_j - cut_j`:
//!
//! ```text
//! (7)   F_j 5^(h_j) = q_j 2^(B_j - h_j) + F_(j+1) 2^(cut_j) + o_j          0 <= o_j < 2^(cut_j)
//! (8)   F_k 5^m     = q_k 2^(B_k - m) + rho                                0 <= rho < 2^(B_k - m)
//! ```
//!
//! The last step extracts the remaining m decimals. The witness contains `h_j`, `cut_j`, `o_j` and `rho`, and
//! the residues of `q_j` come from the outcome's digit string. Relation (7) defines each F from its
//! predecessor. Relation (8) is checked, and depends on all earlier relations.
//!
//! Truncation only decreases a value. If `F_j <= X 2^(B_j) <= F_j + W_j`, then the remainder
//! `X 10^(h_j) - q_j`, in units of `2^-B_(j+1)`, lies between `F_(j+1)` and `F_(j+1) + W_(j+1)`, where
//! `W_(j+1) = W_j 10^(h_j) 2^(B_(j+1) - B_j) + 1` and `W_0 = 3`. So `x 10^D` lies between N, the integer
//! formed by all digits, and `N + (rho + W_k 5^m) / 2^(B_k - m)`. If also
//!
//! ```text
//! (9)   rho + W_k 5^m < 2^(B_k - m)
//! ```
//!
//! then `N <= x 10^D < N + 1`, so the digits are the truncated digits of x. An engine adds guard bits until
//! its witness satisfies (9).

use arithmetic::{
    decimal_digits::{LOG2_10, digits_to_bits, margin_bits},
    parallel::join,
};

use super::{
    AuditFault,
    claims::Claims,
    field::{PrimePair, ResiduePair},
    witness::WitnessInt,
};

/// The error may grow by at most this many bits in one step of the conversion.
const GROWTH_BITS_MAX: u32 = 40;

/// The digits of an outcome, split at the decimal point.
pub(super) struct DigitString<'t> {
    integer_part: &'t [u8],
    fraction_part: &'t [u8],
}

impl<'t> DigitString<'t> {
    /// Validates `text`. One thread scans at most `part_digits` digits at a time.
    pub(super) fn read(text: &'t str, decimals: u64, part_digits: usize) -> Result<Self, AuditFault> {
        let (integer_part, fraction_part) = match text.split_once('.') {
            Some((integer_part, fraction_part)) if !fraction_part.is_empty() => {
                (integer_part.as_bytes(), fraction_part.as_bytes())
            }
            None => (text.as_bytes(), &b""[..]),
            Some(_) => return Err(malformed("no digit follows the point")),
        };
        if fraction_part.len() as u64 != decimals {
            return Err(malformed("it has the wrong number of decimals"));
        }
        if !are_digits(integer_part, part_digits) || !are_digits(fraction_part, part_digits) {
            return Err(malformed("it contains characters other than digits and a point"));
        }
        match integer_part {
            [] => Err(malformed("no digit precedes the point")),
            [b'0', _, ..] => Err(malformed("it has an extra leading zero")),
            _ => Ok(Self { integer_part, fraction_part }),
        }
    }
}

impl DigitString<'_> {
    /// The number of digits before the point.
    pub(super) fn integer_digits(&self) -> usize {
        self.integer_part.len()
    }

    /// Returns a `k` such that every number with these digits is below `2^k`.
    pub(super) fn log2_at_most(&self) -> i64 {
        match self.integer_part {
            b"0" => {
                let zeros = self.fraction_part.iter().take_while(|digit| **digit == b'0').count();
                -signed(u64::try_from((zeros as u128 * (LOG2_10 - 1)) >> 40).unwrap_or(0))
            }
            integer_part => signed(digits_to_bits(integer_part.len() as u64, LOG2_10)),
        }
    }
}

fn are_digits(bytes: &[u8], part_digits: usize) -> bool {
    if bytes.len() <= part_digits {
        // The loop has no early exit, so that the compiler can vectorize it.
        return bytes.iter().fold(0, |others, byte| others | u8::from(byte.wrapping_sub(b'0') > 9)) == 0;
    }
    let (first, second) = bytes.split_at(bytes.len() / 2);
    let (first, second) = join(|| are_digits(first, part_digits), || are_digits(second, part_digits));
    first && second
}

fn malformed(reason: &str) -> AuditFault {
    AuditFault::Outcome { reason: reason.to_owned() }
}

/// Checks that a number between `low` and `low + 3`, in units of `2^-(bits - guard)`, has the digits in
/// `text`.
pub(super) fn check_conversion(
    claims: &Claims<'_>,
    low: ResiduePair,
    text: &DigitString<'_>,
    field: &PrimePair,
) -> Result<(), AuditFault> {
    let mut fraction = low;
    let mut bits = claims.bits - claims.guard;
    // The number exceeds `fraction` by at most `width` ulps.
    let mut width: u64 = 3;
    let mut places = text.fraction_part;
    let mut leading = field.decimals(text.integer_part);
    for step in &claims.steps {
        let step_fault = AuditFault::Witness { name: "step from bits to decimals" };
        let count = usize::try_from(step.digits).map_err(|_| step_fault.clone())?;
        let (taken, remaining) = places.split_at_checked(count).ok_or(step_fault.clone())?;
        let point = bits.checked_sub(step.digits).ok_or(step_fault.clone())?;
        let next_bits = point.checked_sub(step.cut).ok_or(step_fault.clone())?;
        if taken.is_empty() || remaining.is_empty() || step.low.bits() > signed(step.cut) {
            return Err(step_fault);
        }
        let digits = field.sum(field.product(leading, field.power(10, step.digits)), field.decimals(taken));
        let theta = remainder_after(field, fraction, step.digits, digits, point);
        fraction = field.shifted(field.difference(theta, field.witness_int(step.low)), -signed(step.cut));
        // The error grows by 10^digits, and is then counted in the larger ulps of the next step.
        let growth = signed(digits_to_bits(step.digits, LOG2_10)) - (signed(bits) - signed(next_bits));
        let grown = u32::try_from(growth.max(0))
            .ok()
            .and_then(|places| width.checked_mul(1 << places.min(GROWTH_BITS_MAX)));
        width = grown
            .filter(|_| growth <= i64::from(GROWTH_BITS_MAX))
            .and_then(|width| width.checked_add(1))
            .ok_or(step_fault)?;
        bits = next_bits;
        places = remaining;
        leading = field.word(0);
    }
    let digits = places.len() as u64;
    let point = bits.checked_sub(digits).ok_or(AuditFault::Witness { name: "last step to decimals" })?;
    let scale = field.power(10, digits);
    let last = field.sum(field.product(leading, scale), field.decimals(places));
    let remainder = remainder_after(field, fraction, digits, last, point);
    field.check_equal("radix conversion equation", remainder, field.witness_int(claims.remainder))?;
    if cannot_carry(claims.remainder, point, digits, width) { Ok(()) } else { Err(AuditFault::NotProven) }
}

/// `fraction 5^count - digits 2^point`.
fn remainder_after(
    field: &PrimePair,
    fraction: ResiduePair,
    count: u64,
    digits: ResiduePair,
    point: u64,
) -> ResiduePair {
    let scaled = field.product(fraction, field.power(5, count));
    field.difference(scaled, field.shifted(digits, signed(point)))
}

/// Returns true only if `remainder + width 5^digits < 2^point`, so that no carry reaches the digits. The test is
/// nearly sharp.
fn cannot_carry(remainder: WitnessInt<'_>, point: u64, digits: u64, width: u64) -> bool {
    // width 5^digits <= 2^from.
    let from = margin_bits(digits, width);
    let has_zero = (from..point).any(|bit_index| !remainder.bit(bit_index));
    remainder.bits() <= signed(point) && has_zero
}

fn signed(bits: u64) -> i64 {
    i64::try_from(bits).unwrap_or(i64::MAX / 64)
}
