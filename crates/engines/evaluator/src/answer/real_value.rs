//! Encloses the value of a closed expression, for those parts of a constant that have no method for many digits.

use analysis::{Interval, IntervalSign};
use arithmetic::control::{Cancelled, Control};
use expression::Expression;
use job::expressions::{Refusal, RefusalKind};
use rug::{Float, Rational, float::Round};
use wire::limits::WORK_UNITS_MAX;

use crate::{
    budget::{
        rules::AnswerRules,
        work::{EvalStop, WorkBudget, malformed},
    },
    interpreter::{code::CodeBuilder, evaluator::Evaluator, evidence::Evidence, variables::Variables},
    reals::{
        enclosed::{EnclosureResult, PRECISION_BITS_FIRST, PrecisionLimits, precisions_from},
        sharing::Sharing,
    },
    values::{
        relation::enclose_value,
        term::Arithmetic,
        value::{ComplexValue, TermValue},
    },
};

/// The highest precision that an enclosure aims at.
const BITS_MAX: u32 = 1 << 20;
/// Extra precision that absorbs rounding errors.
const GUARD_BITS: u32 = 64;
/// The budget is that of an ordinary expression, plus this for each bit.
const UNITS_PER_BIT: u64 = 12_000_000;
/// Above this precision, a job was accepted on a forecast of its work, and the forecast may be too low.
const FORECAST_BITS_MIN: u32 = 256;
/// Multiplies the budget above [`FORECAST_BITS_MIN`].
const FORECAST_MARGIN: u64 = 4;
/// Narrowing an enclosure may use the remaining budget divided by this.
const NARROWING_SHARES: u64 = 2;
/// Narrowing may cost at most this many times the first enclosure, because no precision is enough if the value is zero.
const NARROWING_FACTOR_MAX: u64 = 8;
/// The limit from [`NARROWING_FACTOR_MAX`] is at least this.
const NARROWING_UNITS_MIN: u64 = 20_000_000;

/// The value of a real expression.
#[derive(Debug, Clone, PartialEq)]
pub enum RealValue {
    Exact(Rational),
    /// The value lies between these finite numbers, or is one of them.
    Between {
        low: Float,
        high: Float,
    },
}

/// The reason that an expression has no [`RealValue`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ValueRefusal {
    /// The value is undefined or too large.
    #[error("{}", .0.message)]
    Refused(Refusal),
    #[error("it takes too much work; ask for fewer decimals, or make its numbers smaller")]
    TooMuchWork,
    #[error("the value is complex; take `re(…)`, `im(…)` or `abs(…)` of it")]
    Complex,
    #[error(
        "the value may be complex, because its imaginary part is not proven to be zero; take `re(…)` of it"
    )]
    NotProvenReal,
}

/// Encloses a numeric expression without free variables.
///
/// It aims at a relative width of `2^-bits`. The enclosure is wider if too many bits cancel. The work is bounded by a
/// count that grows with `bits`, no scan is requested, and every machine gets the same result.
///
/// # Errors
/// If the computation is cancelled.
pub fn enclose(
    expression: &Expression,
    bits: u32,
    control: &Control,
) -> Result<Result<RealValue, ValueRefusal>, Cancelled> {
    let margin = if bits > FORECAST_BITS_MIN { FORECAST_MARGIN } else { 1 };
    Ok(enclose_within(expression, bits, margin * budget_units(bits), control)?.value)
}

/// Returns the work that an enclosure may be expected to take.
pub(crate) fn budget_units(bits: u32) -> u64 {
    WORK_UNITS_MAX + UNITS_PER_BIT * u64::from(bits.min(BITS_MAX))
}

/// The result of an evaluation, and its cost.
pub(crate) struct CountedValue {
    pub(crate) value: Result<RealValue, ValueRefusal>,
    pub(crate) units: u64,
}

/// Like [`enclose`], with a budget of `units`.
pub(super) fn enclose_within(
    expression: &Expression,
    bits: u32,
    units: u64,
    control: &Control,
) -> Result<CountedValue, Cancelled> {
    let aim = PrecisionAim { bits: bits.clamp(PRECISION_BITS_FIRST, BITS_MAX) };
    let mut builder = CodeBuilder::new(aim.rules().choices, &[]);
    let start = builder.add(expression, 0);
    let code = builder.finish();
    let mut work = WorkBudget::new(units, control);
    work.methods.allows_long_values = true;
    let arithmetic = Arithmetic::with_limits(aim.rules(), work, aim.limits());
    let mut evaluator = Evaluator::new(&code, arithmetic, Variables::new(&[], &[]), Evidence::Ignored);
    let value = if expression.is_value() { evaluator.value(start) } else { Err(malformed()) };
    let work = evaluator.work();
    let value = value.and_then(|value| aim.real_value(work, value.into_term().into_parts()));
    let value = match value {
        Ok(value) => value,
        Err(stop) if stop.is_refusal(RefusalKind::Work) => Err(ValueRefusal::TooMuchWork),
        Err(stop) => Err(ValueRefusal::Refused(stop.into_refusal()?)),
    };
    Ok(CountedValue { value, units: work.spent() })
}

/// The number of significant bits that an enclosure aims at.
#[derive(Clone, Copy)]
struct PrecisionAim {
    bits: u32,
}

impl PrecisionAim {
    /// Returns the digits that [`PrecisionLimits`] takes for these bits.
    fn digits(self) -> u32 {
        (self.bits * 3).div_ceil(10)
    }

    fn rules(self) -> AnswerRules {
        AnswerRules::newest(self.digits().max(100))
    }

    fn limits(self) -> PrecisionLimits {
        PrecisionLimits::for_digits(self.digits())
    }

    fn real_value(
        self,
        work: &mut WorkBudget<'_>,
        ComplexValue { re, im }: ComplexValue,
    ) -> Result<Result<RealValue, ValueRefusal>, EvalStop> {
        let imaginary = self.first_interval(work, &im)?;
        if imaginary.sign() != IntervalSign::AroundZero {
            return Ok(Err(ValueRefusal::Complex));
        }
        if !imaginary.is_zero() {
            return Ok(Err(ValueRefusal::NotProvenReal));
        }
        if let TermValue::Exact(exact) = re {
            return Ok(Ok(RealValue::Exact(exact)));
        }
        let Interval { low, high } = self.narrow_interval(work, &re)?;
        Ok(Ok(RealValue::Between { low, high }))
    }

    /// Encloses `value` at the first precision that shows it to be defined.
    fn first_interval(self, work: &mut WorkBudget<'_>, value: &TermValue) -> Result<Interval, EvalStop> {
        let bits = self.bits + GUARD_BITS;
        match value {
            TermValue::Exact(exact) => Ok(Interval::of_rational(bits, exact)),
            TermValue::Enclosed(term) => Sharing::new(self.limits()).first_interval(work, term, bits),
            TermValue::Complex(_) => Err(malformed()),
        }
    }

    /// Encloses `value`, and raises the precision to recover cancelled bits, as far as the limits allow.
    fn narrow_interval(self, work: &mut WorkBudget<'_>, value: &TermValue) -> Result<Interval, EvalStop> {
        let mut interval = self.first_interval(work, value)?;
        let allowance = (NARROWING_FACTOR_MAX * work.spent()).max(NARROWING_UNITS_MIN);
        let next_bits = interval.bits() + self.missing_bits(&interval) + GUARD_BITS;
        for (bits, _) in precisions_from(next_bits, self.limits().last_bits) {
            if self.missing_bits(&interval) == 0 {
                break;
            }
            let shares = (work.remaining() / allowance).max(NARROWING_SHARES);
            match work.attempt(shares, |work| enclose_value(work, value, bits))? {
                Some(EnclosureResult::Within(narrower)) => interval = narrower,
                _ => break,
            }
        }
        Ok(interval)
    }

    fn missing_bits(self, interval: &Interval) -> u32 {
        let width = Float::with_val_round(GUARD_BITS, &interval.high - &interval.low, Round::Up).0;
        match (width.get_exp(), interval.clone().absolute().low.get_exp()) {
            (None, _) => 0,
            (_, None) => self.bits,
            (Some(width), Some(size)) => {
                self.bits.saturating_sub(size.saturating_sub(width + 1).max(0).unsigned_abs())
            }
        }
    }
}
