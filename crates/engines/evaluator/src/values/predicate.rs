//! Decides the atoms of a formula: comparisons, `is_prime`, `is_square` and `is_power`.

use expression::Comparison;
use job::expressions::{RefusalKind, Uncertainty, Words};
use wire::limits::SEPARATION_BITS_MAX;

use super::{
    exact_function, history,
    relation::{Relation, evident_order, exact_equal_digits, relate, sharpen, try_separate},
    term::Arithmetic,
    truth::Truth,
    value::{StackValue, TermValue, word_bits},
};
use crate::{
    budget::work::{EvalStop, needs_real, non_integer, refuse},
    choices::Agreement,
    number_theory::{
        elementary,
        prime::{self, Primality},
    },
    reals::enclosed::unsettled,
    words,
};

#[derive(Debug, Clone, Copy)]
pub(crate) struct OrderQuestion {
    pub(crate) operator: Comparison,
    /// Whether a `not` stands in front of the comparison.
    pub(crate) is_negated: bool,
    /// Whether a false result must say after how many digits the sides differ.
    pub(crate) counts_digits: bool,
}

pub(crate) fn compare(
    arithmetic: &mut Arithmetic<'_>,
    question: OrderQuestion,
    left: &TermValue,
    right: &TermValue,
) -> Result<Truth, EvalStop> {
    let OrderQuestion { operator, is_negated, counts_digits } = question;
    let is_complex = left.is_complex() || right.is_complex();
    if is_complex && !matches!(operator, Comparison::Equal | Comparison::NotEqual) {
        return Err(refuse(RefusalKind::Type, Words::ComplexOrder));
    }
    let choices = arithmetic.rules.choices;
    if choices.tries_evident_order
        && !is_complex
        && !counts_digits
        && let Some(ordering) = evident_order(&mut arithmetic.work, left, right)?
    {
        return Ok((operator.accepts(ordering) != is_negated).into());
    }
    let relation = relation(arithmetic, operator, left, right)?;
    let digits = arithmetic.rules.digits();
    // Zero has no significant digit that another value could share.
    let has_zero = (left.is_zero() || right.is_zero()) && choices.agreement == Agreement::SignificantDigits;
    let ordering = match relation {
        Relation::Exact(ordering) | Relation::Apart { ordering, .. } => ordering,
        Relation::Agree if has_zero => {
            return Ok(Truth::Unknown(Uncertainty::NearZero(-digits.cast_signed())));
        }
        Relation::Agree => return Ok(Truth::Unknown(Uncertainty::SidesAgree)),
        Relation::Blurred(closeness, _) if arithmetic.work.shortfalls.has_wide_value() => {
            let Some(ordering) = closeness.ordering else {
                let refusal = || unsettled(Words::SidesOverlap, arithmetic.limits.last_bits);
                return closeness.wide_uncertainty(digits).map(Truth::Unknown).ok_or_else(refusal);
            };
            // The order is proven, but the number of equal digits is not.
            return Ok((operator.accepts(ordering) != is_negated).into());
        }
        Relation::Blurred(closeness, _)
            if arithmetic.work.shortfalls.has_run_out && !closeness.shows_closeness(digits) =>
        {
            return Err(arithmetic.work.deny(0));
        }
        Relation::Blurred(closeness, reason) => {
            let refusal = || unsettled(reason, arithmetic.limits.last_bits);
            return closeness.uncertainty(digits).map(Truth::Unknown).ok_or_else(refusal);
        }
    };
    let is_accepted = operator.accepts(ordering);
    let equal_digits = match (relation, left, right) {
        _ if !counts_digits || (is_accepted && !is_negated) => None,
        _ if has_zero && ordering.is_ne() => Some(0),
        (Relation::Apart { equal_digits, .. }, ..) => Some(equal_digits),
        (_, TermValue::Exact(left), TermValue::Exact(right)) if ordering.is_ne() => {
            Some(exact_equal_digits(&mut arithmetic.work, left, right)?)
        }
        _ if is_complex && ordering.is_ne() => {
            match try_separate(&mut arithmetic.work, left, right, arithmetic.limits.last_bits)? {
                Relation::Apart { equal_digits, .. } => Some(equal_digits),
                _ => None,
            }
        }
        _ => None,
    };
    Ok(if is_accepted == is_negated { Truth::False(equal_digits) } else { Truth::True })
}

fn relation(
    arithmetic: &mut Arithmetic<'_>,
    operator: Comparison,
    left: &TermValue,
    right: &TermValue,
) -> Result<Relation, EvalStop> {
    let Arithmetic { work, rules, limits, .. } = arithmetic;
    let digits = rules.digits();
    // Most sides that are claimed to be equal are equal, so more precision would be wasted on an equation.
    let is_equation = operator == Comparison::Equal;
    let relation = relate(work, left, right, digits, limits.last_bits)?;
    match history::count_leading_zeros(rules.choices.agreement, relation, digits, limits.last_bits)? {
        Relation::Blurred(closeness, reason) => {
            let closeness = sharpen(work, [left, right], closeness, limits.last_bits, digits, is_equation)?;
            Ok(closeness
                .apart()
                .filter(|_| !work.shortfalls.has_wide_value())
                .unwrap_or(Relation::Blurred(closeness, reason)))
        }
        Relation::Agree if rules.choices.separates_close_sides => {
            let equation_bits =
                if left.has_limit() || right.has_limit() { limits.limit_bits() } else { limits.last_bits };
            try_separate(work, left, right, if is_equation { equation_bits } else { SEPARATION_BITS_MAX })
        }
        relation => Ok(relation),
    }
}

pub(crate) fn primality(arithmetic: &mut Arithmetic<'_>, value: &StackValue) -> Result<Primality, EvalStop> {
    if let StackValue::Word(word) = *value
        && arithmetic.costs.are_flat
        && let Some(is_prime) = words::is_prime(word)
    {
        arithmetic.work.charge(words::is_prime_units(word_bits(word)))?;
        return Ok(is_prime.into());
    }
    arithmetic.charge_logic()?;
    let integer = value.integer().ok_or_else(|| refuse(RefusalKind::Type, Words::PrimeOfInteger))?;
    prime::primality_by(arithmetic.rules.choices.primality_test, &mut arithmetic.work, &integer)
}

pub(crate) fn is_square(arithmetic: &mut Arithmetic<'_>, value: &StackValue) -> Result<bool, EvalStop> {
    arithmetic.work.charge(words::IS_SQUARE_UNITS)?;
    match value {
        StackValue::Word(word) => Ok(words::is_square(*word)),
        StackValue::General(TermValue::Exact(value)) => {
            exact_function::is_square(&mut arithmetic.work, value)
        }
        StackValue::General(TermValue::Complex(_)) => Err(needs_real("is_square")),
        StackValue::General(TermValue::Enclosed(_)) => Err(non_integer("is_square", None)),
    }
}

pub(crate) fn is_power(
    arithmetic: &mut Arithmetic<'_>,
    value: StackValue,
    degree: StackValue,
) -> Result<bool, EvalStop> {
    const NAME: &str = "is_power";
    if let (StackValue::Word(value), StackValue::Word(degree)) = (&value, &degree)
        && let Some(is_power) = words::is_power(*value, *degree)
    {
        arithmetic.work.charge(words::is_power_units(word_bits(*value).max(word_bits(*degree))))?;
        return Ok(is_power);
    }
    arithmetic.work.charge(words::STEP_UNITS + value.copy_units())?;
    let (TermValue::Exact(value), TermValue::Exact(degree)) = (value.into_term(), degree.into_term()) else {
        return Err(non_integer(NAME, None));
    };
    elementary::is_power(&mut arithmetic.work, &value, exact_function::positive(NAME, &degree)?)
}
