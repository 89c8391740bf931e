//! Computes with *wide* integers, which have at most [`WIDE_BITS_MAX`] bits. Each operation has the same flat cost.
//!
//! Each function returns `None` unless its operands are wide integers and its result is an integer of at most twice
//! that size. The general rules then apply.

use std::borrow::Cow;

use expression::{BinaryOperator, Function};
use rug::{
    Integer,
    ops::{DivRounding, Pow, RemRounding},
};

use super::value::StackValue;
use crate::words::WIDE_BITS_MAX;

fn operand(value: &StackValue) -> Option<Cow<'_, Integer>> {
    value.is_wide().then(|| value.integer())?
}

pub(crate) fn binary(operator: BinaryOperator, left: &StackValue, right: &StackValue) -> Option<Integer> {
    let left = &*operand(left)?;
    let right = &*operand(right)?;
    Some(match operator {
        BinaryOperator::Add => Integer::from(left + right),
        BinaryOperator::Subtract => Integer::from(left - right),
        BinaryOperator::Multiply => Integer::from(left * right),
        BinaryOperator::Power => power(left, right)?,
        _ if right.is_zero() => return None,
        BinaryOperator::Divide => left.is_divisible(right).then(|| left.div_exact_ref(right))?.into(),
        BinaryOperator::FloorDivide => left.div_floor(right).into(),
        BinaryOperator::Modulo => left.rem_floor(right).into(),
    })
}

/// Leaves the bases 0, 1 and -1 to the general rules, which charge nothing for them.
fn power(base: &Integer, exponent: &Integer) -> Option<Integer> {
    let logarithm = base.significant_bits().checked_sub(1).filter(|logarithm| *logarithm > 0)?;
    let exponent = exponent.to_u32()?;
    (logarithm.checked_mul(exponent)? <= WIDE_BITS_MAX).then(|| base.pow(exponent).into())
}

pub(crate) fn call(function: Function, arguments: &[StackValue]) -> Option<Integer> {
    match (function, arguments) {
        (Function::Abs, [value]) => Some(operand(value)?.into_owned().abs()),
        (Function::Min, [left, right]) => Some(operand(left)?.min(operand(right)?).into_owned()),
        (Function::Max, [left, right]) => Some(operand(left)?.max(operand(right)?).into_owned()),
        _ => None,
    }
}
