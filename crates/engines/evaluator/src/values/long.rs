//! Multiplies and divides a long integer by a word, in linear time. Most steps of a recurrence are of this kind.

use expression::BinaryOperator;
use rug::{
    Complete, Integer,
    ops::{DivRounding, RemRounding},
};
use wire::limits::EXACT_BITS_MAX;

use super::value::{StackValue, TermValue};
use crate::{
    budget::work::{EvalStop, WorkBudget, integer_bits, linear_units},
    words::WIDE_STEP_UNITS,
};

/// A division costs this many times as much as a product.
const DIVISION_PASSES: u64 = 4;

/// Returns `None` for other operators and operands, and if `/` leaves a remainder.
pub(crate) fn binary(
    work: &mut WorkBudget<'_>,
    operator: BinaryOperator,
    left: &StackValue,
    right: &StackValue,
) -> Result<Option<Integer>, EvalStop> {
    use BinaryOperator as B;
    let (long, short) = match (operator, left, right) {
        (
            B::Multiply | B::Divide | B::FloorDivide | B::Modulo,
            StackValue::General(TermValue::Exact(long)),
            StackValue::Word(short),
        )
        | (B::Multiply, StackValue::Word(short), StackValue::General(TermValue::Exact(long))) => {
            (long, *short)
        }
        _ => return Ok(None),
    };
    let size = integer_bits(long.numer());
    if !long.is_integer() || short == 0 || size + u64::from(u128::BITS) >= EXACT_BITS_MAX {
        return Ok(None);
    }
    let long = long.numer();
    let short = &Integer::from(short);
    let passes = if operator == B::Multiply { 1 } else { DIVISION_PASSES };
    work.charge(WIDE_STEP_UNITS + passes * short.significant_digits::<u64>() as u64 * linear_units(size))?;
    Ok(match operator {
        B::Multiply => Some((long * short).complete()),
        B::FloorDivide => Some(long.div_floor(short).complete()),
        B::Modulo => Some(long.rem_floor(short).complete()),
        _ => {
            let (quotient, remainder) = long.div_rem_ref(short).complete();
            remainder.is_zero().then_some(quotient)
        }
    })
}
