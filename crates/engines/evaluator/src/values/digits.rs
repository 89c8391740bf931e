//! Computes the truncated, proven decimal digits of a value, for display and for checksums.
//!
//! Both ends of an enclosure must yield the same digits. They never do if the value lies on the boundary
//! between two digit strings (`exp(ln(2))` is 2.000… or 1.999…). In that case the result is the boundary,
//! marked as such: an answer shows it as `≈2.000`.

use analysis::{Interval, IntervalSign};
use job::expressions::{Message, Words};
use rug::{Float, Integer, Rational, float::Round, ops::Pow};
use wire::limits::VALUE_DIGITS_MAX;

use super::{relation::enclose_value, value::TermValue};
use crate::{
    budget::{
        rules::AnswerRules,
        work::{EvalStop, WorkBudget, bits, integer_bits, linear_units, product_units},
    },
    choices::Choices,
    reals::enclosed::{EnclosureResult, PrecisionLimits, precisions, unsettled},
};

/// Stands before a number that is rounded, and whose digits may therefore not be the value's own.
const ROUNDED: &str = "≈";
/// A shared value counts as lying on a boundary only if this many further digits match the boundary.
const BOUNDARY_DIGITS: u32 = 10;

/// The leading digits of a value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum LeadingDigits {
    /// Proven digits, truncated to the requested count.
    Truncated(Decimal),
    /// The value is indistinguishable from this number, which has exactly the requested digit count.
    Boundary(Decimal),
    /// The value is indistinguishable from zero.
    Zero,
}

/// A number with a fixed count of digits: `0.DIGITS` times ten to the power `exponent`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Decimal {
    pub(crate) is_negative: bool,
    pub(crate) digits: String,
    pub(crate) exponent: i64,
}

impl Decimal {
    fn of_end(end: &Float, count: u32) -> Self {
        let (is_negative, mut digits, exponent) =
            end.to_sign_string_exp_round(10, Some(count as usize), Round::Zero);
        while digits.len() < count as usize {
            digits.push('0');
        }
        Self { is_negative, digits, exponent: i64::from(exponent.unwrap_or(0)) }
    }

    /// Returns whether `self` is one unit in the last place above `below` in magnitude.
    fn follows(&self, below: &Self) -> bool {
        let next = Integer::from_str_radix(&below.digits, 10).unwrap_or_default() + 1_u32;
        let next = next.to_string();
        let carried = i64::from(next.len() > below.digits.len());
        self.exponent == below.exponent + carried && next[..self.digits.len().min(next.len())] == self.digits
    }

    /// Formats the number, in scientific notation if the decimal point is far from the digits. `end` follows
    /// the last digit, before any exponent.
    pub(crate) fn text(&self, end: &str) -> String {
        let sign = if self.is_negative { "-" } else { "" };
        let count = i64::try_from(self.digits.len()).unwrap_or(i64::MAX);
        let digits = &self.digits;
        if (-5..=0).contains(&self.exponent) {
            let zeros = "0".repeat(usize::try_from(-self.exponent).unwrap_or(0));
            return format!("{sign}0.{zeros}{digits}{end}");
        }
        if self.exponent > 0 && self.exponent <= count {
            let (whole, fraction) = digits.split_at(usize::try_from(self.exponent).unwrap_or(0));
            return format!("{sign}{whole}.{fraction}{end}");
        }
        let (whole, fraction) = digits.split_at(1);
        format!("{sign}{whole}.{fraction}{end}e{}", self.exponent - 1)
    }
}

/// Returns the first `count` digits of `value`, raising the precision until they are proven.
pub(crate) fn leading_digits(
    work: &mut WorkBudget<'_>,
    value: &TermValue,
    count: u32,
    precision_bits_max: u32,
) -> Result<LeadingDigits, EvalStop> {
    let last_bits = precision_bits_max.max(4 * count + 128);
    try_leading_digits(work, value, count, last_bits)?.map_err(|reason| unsettled(reason, last_bits))
}

/// Like [`leading_digits`], but returns the reason if `last_bits` do not settle the digits.
pub(crate) fn try_leading_digits(
    work: &mut WorkBudget<'_>,
    value: &TermValue,
    count: u32,
    last_bits: u32,
) -> Result<Result<LeadingDigits, Words>, EvalStop> {
    let mut reason = Words::DigitsOpen;
    for (bits, is_last) in precisions(last_bits) {
        let interval = match enclose_value(work, value, bits)? {
            EnclosureResult::Within(interval) => interval,
            EnclosureResult::Unclear(cause) => {
                reason = cause;
                continue;
            }
        };
        work.charge(4 * product_units(u64::from(bits)) + 20 * u64::from(count))?;
        // A fixed interval may be wide at the last precision, and then it may hold a boundary by chance.
        let accepts_boundary =
            is_last && (!value.is_shared() || leading_of(&interval, count + BOUNDARY_DIGITS, true).is_some());
        if let Some(found) = leading_of(&interval, count, accepts_boundary) {
            return Ok(Ok(found));
        }
    }
    Ok(Err(reason))
}

/// Returns the leading digits if both ends of the interval share them. At the last precision, also accepts a
/// truncation boundary that lies between the ends.
fn leading_of(interval: &Interval, count: u32, is_last: bool) -> Option<LeadingDigits> {
    let (inner, outer) = match interval.sign() {
        IntervalSign::Positive => (&interval.low, &interval.high),
        IntervalSign::Negative => (&interval.high, &interval.low),
        // At the last precision, an interval that contains zero counts as zero only if it is narrow.
        IntervalSign::AroundZero => {
            let is_tiny = |end: &Float| end.get_exp().is_none_or(|exponent| exponent < -256);
            return (is_last && is_tiny(&interval.low) && is_tiny(&interval.high))
                .then_some(LeadingDigits::Zero);
        }
    };
    let inner = Decimal::of_end(inner, count);
    let outer = Decimal::of_end(outer, count);
    if inner == outer {
        return Some(LeadingDigits::Truncated(inner));
    }
    (is_last && outer.follows(&inner)).then_some(LeadingDigits::Boundary(outer))
}

/// A value as an answer shows it.
pub(crate) struct ValueText {
    pub(crate) text: String,
    pub(crate) is_exact: bool,
    /// The number of digits, if a wide enclosure has given fewer than were asked for.
    pub(crate) few_digits: Option<u32>,
}

/// Formats a value for an answer.
pub(crate) fn value_text(
    work: &mut WorkBudget<'_>,
    value: &TermValue,
    rules: AnswerRules,
    limits: PrecisionLimits,
) -> Result<ValueText, EvalStop> {
    if let TermValue::Complex(parts) = value {
        let re = value_text(work, &parts.re, rules, limits)?;
        let im = value_text(work, &parts.im, rules, limits)?;
        let (mark, number) =
            im.text.strip_prefix(ROUNDED).map_or(("", im.text.as_str()), |rest| (ROUNDED, rest));
        let (sign, size) = number.strip_prefix('-').map_or(('+', number), |size| ('-', size));
        return Ok(ValueText {
            text: format!("{} {sign} {mark}{size}*i", re.text),
            is_exact: re.is_exact && im.is_exact,
            few_digits: re.few_digits.into_iter().chain(im.few_digits).min(),
        });
    }
    if let TermValue::Exact(exact) = value
        && let Some(text) = exact_text(work, exact)?
    {
        return Ok(ValueText { text, is_exact: true, few_digits: None });
    }
    let count = rules.digits().clamp(1, VALUE_DIGITS_MAX);
    // Start at the full precision for integrals and series, because a lower one would not give the digits.
    if value.has_limit() {
        enclose_value(work, value, limits.limit_bits())?;
    }
    if work.shortfalls.has_wide_value()
        && value.is_shared()
        && let EnclosureResult::Within(interval) = enclose_value(work, value, limits.fixed_bits)?
    {
        work.charge(u64::from(count) * product_units(interval.bits().into()))?;
        return wide_text(&interval, count, rules.choices);
    }
    // Many integrals are short decimals, and no precision would move them off that boundary.
    if value.has_limit()
        && let Ok(LeadingDigits::Boundary(decimal)) =
            try_leading_digits(work, value, count, limits.limit_bits())?
    {
        return Ok(ValueText {
            text: boundary_text(&decimal, rules.choices),
            is_exact: false,
            few_digits: None,
        });
    }
    let leading = leading_digits(work, value, count, limits.last_bits);
    if work.shortfalls.has_run_out && !is_settled(work, value, &leading, count)? {
        return Err(work.deny(0));
    }
    let text = match (leading?, value) {
        (LeadingDigits::Boundary(decimal), TermValue::Exact(exact)) => {
            truncate_near_boundary(work, decimal, exact)?.text("…")
        }
        (LeadingDigits::Boundary(decimal), _) => boundary_text(&decimal, rules.choices),
        (LeadingDigits::Truncated(decimal), _) => decimal.text("…"),
        (LeadingDigits::Zero, _) => "0…".to_owned(),
    };
    Ok(ValueText { text, is_exact: false, few_digits: None })
}

/// Formats the digits that a wide enclosure proves, up to `count`.
fn wide_text(interval: &Interval, count: u32, choices: &Choices) -> Result<ValueText, EvalStop> {
    /// Truncated digits are preferred to a rounded number unless they are shorter by more than this.
    const LOST_DIGITS_MAX: usize = 1;
    let rounded = |end: &Float, shown: u32| end.to_sign_string_exp(10, Some(shown as usize));
    let digits_at = |shown: u32| match leading_of(interval, shown, true)? {
        // The value must round to the boundary.
        LeadingDigits::Boundary(_) if rounded(&interval.low, shown) != rounded(&interval.high, shown) => None,
        digits => Some((shown, digits)),
    };
    let mut candidates = (1..=count).rev().filter_map(digits_at).peekable();
    let longest = candidates.peek().cloned();
    let truncated = candidates
        .take(LOST_DIGITS_MAX + 1)
        .find(|(_, digits)| matches!(digits, LeadingDigits::Truncated(_)));
    let (shown, text) = match truncated.or(longest) {
        Some((shown, LeadingDigits::Truncated(decimal))) => (shown, decimal.text("…")),
        Some((shown, LeadingDigits::Boundary(decimal))) => (shown, boundary_text(&decimal, choices)),
        _ => {
            let end = |end: &Float, round| Message::Text(end.to_string_radix_round(10, Some(3), round));
            let ends = [end(&interval.low, Round::Down), end(&interval.high, Round::Up)];
            return Err(unsettled(Words::NoDigit.of(ends), interval.bits()));
        }
    };
    Ok(ValueText { text, is_exact: false, few_digits: (shown < count).then_some(shown) })
}

/// Formats a round number that the value cannot be told from. The value may lie on either side of it.
fn boundary_text(boundary: &Decimal, choices: &Choices) -> String {
    if choices.marks_rounded_values {
        format!("{ROUNDED}{}", boundary.text(""))
    } else {
        boundary.text("…")
    }
}

/// Returns whether more work would leave the printed value as it is. A zero must be proven to `count` places.
fn is_settled(
    work: &mut WorkBudget<'_>,
    value: &TermValue,
    leading: &Result<LeadingDigits, EvalStop>,
    count: u32,
) -> Result<bool, EvalStop> {
    let Ok(LeadingDigits::Zero) = leading else {
        return Ok(
            !matches!(leading, Err(EvalStop::Refused(refusal)) if matches!(refusal.message, Message::Words(Words::Unsettled, _))),
        );
    };
    let places = count * 10 / 3 + 1;
    let EnclosureResult::Within(interval) = enclose_value(work, value, 4 * places + 128)? else {
        return Ok(false);
    };
    Ok((interval.absolute().high << places) < 1)
}

/// Truncates an exact value that is indistinguishable from `boundary`, by comparing the two exactly.
fn truncate_near_boundary(
    work: &mut WorkBudget<'_>,
    boundary: Decimal,
    value: &Rational,
) -> Result<Decimal, EvalStop> {
    let count = i64::try_from(boundary.digits.len()).unwrap_or(i64::MAX);
    let shift = boundary.exponent - count;
    let size = bits(value) + (boundary.exponent.unsigned_abs() + count.unsigned_abs()) * 10 / 3;
    work.charge(3 * product_units(size))?;
    let power = Integer::from(10).pow(u32::try_from(shift.unsigned_abs()).unwrap_or(u32::MAX));
    let digits = Integer::from_str_radix(&boundary.digits, 10).unwrap_or_default();
    let exact =
        if shift < 0 { Rational::from((digits.clone(), power)) } else { Rational::from(&digits * &power) };
    if value.cmp_abs(&exact).is_ge() {
        return Ok(boundary);
    }
    let below = (digits - 1_u32).to_string();
    Ok(if below.len() < boundary.digits.len() {
        Decimal { digits: "9".repeat(boundary.digits.len()), exponent: boundary.exponent - 1, ..boundary }
    } else {
        Decimal { digits: below, ..boundary }
    })
}

/// Formats an exact value as an integer, a terminating decimal or a fraction. Returns `None` if it has more
/// than [`VALUE_DIGITS_MAX`] digits.
fn exact_text(work: &mut WorkBudget<'_>, value: &Rational) -> Result<Option<String>, EvalStop> {
    // A terminating decimal with more places than this is shown as a fraction. The size checks below assume
    // at most four bits per digit.
    const DECIMALS_SHOWN: u32 = 60;
    let limit = u64::from(VALUE_DIGITS_MAX);
    if bits(value) > 4 * limit {
        return Ok(None);
    }
    work.charge(linear_units(bits(value)) + 100 * limit)?;
    let text = value.to_string();
    let digits = text.bytes().filter(u8::is_ascii_digit).count() as u64;
    if digits > limit {
        return Ok(None);
    }
    if *value.denom() == 1 || integer_bits(value.denom()) > u64::from(DECIMALS_SHOWN) * 4 {
        return Ok(Some(text));
    }
    for decimals in 1..=DECIMALS_SHOWN {
        let shifted = Rational::from(value * Integer::from(10).pow(decimals));
        if *shifted.denom() == 1 {
            let numerator = shifted.numer();
            let sign = if *numerator < 0 { "-" } else { "" };
            let digits = Integer::from(numerator.abs_ref()).to_string();
            let width = decimals as usize + 1;
            let padded = format!("{digits:0>width$}");
            let (whole, fraction) = padded.split_at(padded.len() - decimals as usize);
            return Ok(Some(format!("{sign}{whole}.{fraction}")));
        }
    }
    Ok(Some(text))
}
