//! Evaluates the guard and the values of a scan's variable, given the variables before it.

use std::ops::RangeInclusive;

use arithmetic::control::Cancelled;
use expression::{OPEN_SIDE_SPAN, RangeVariable, Values};
use job::expressions::{RefusalKind, Words};
use rug::Integer;

use super::PointEvaluator;
use crate::{
    budget::work::{EvalStop, malformed, refuse, shown, unless_refused},
    interpreter::{
        code::{CodeAddress, CodeBuilder},
        evidence::Evidence,
        lists::ListKind,
        loops::bound,
    },
    values::{
        quick::{QuickTerm, WordFraction},
        truth::Truth,
        value::StackValue,
    },
};

#[derive(Debug)]
pub(super) struct VariableCode {
    guard: Option<CodeAddress>,
    /// The code for the bounds of a range, or for the operands of a list.
    parts: Vec<CodeAddress>,
    /// The bounds of a range with an end, if both are quick terms.
    quick_bounds: Option<[QuickTerm; 2]>,
}

#[derive(Debug)]
pub(crate) enum VariableValues {
    /// The range may be empty.
    Range(RangeInclusive<i128>),
    Listed(std::vec::IntoIter<i128>),
}

impl Iterator for VariableValues {
    type Item = i128;

    #[inline]
    fn next(&mut self) -> Option<i128> {
        match self {
            Self::Range(values) => values.next(),
            Self::Listed(values) => values.next(),
        }
    }
}

impl VariableValues {
    /// Returns the value at `offset`, counted from 0.
    pub(crate) fn at(&self, offset: u64) -> Option<i128> {
        match self {
            Self::Range(values) => {
                values.start().checked_add(offset.into()).filter(|value| values.contains(value))
            }
            Self::Listed(values) => values.as_slice().get(usize::try_from(offset).ok()?).copied(),
        }
    }

    /// Returns the number of values that are left, or `u64::MAX` if there are more.
    #[inline]
    pub(crate) fn remaining(&self) -> u64 {
        match self {
            Self::Range(values) if values.is_empty() => 0,
            Self::Range(values) => {
                u64::try_from(values.end().abs_diff(*values.start())).unwrap_or(u64::MAX).saturating_add(1)
            }
            Self::Listed(values) => values.len() as u64,
        }
    }
}

impl VariableCode {
    pub(super) fn new<'e>(variable: &'e RangeVariable, seen: usize, builder: &mut CodeBuilder<'e>) -> Self {
        let guard = variable.guard.as_ref().map(|guard| builder.add(guard, seen));
        let parts = match ListKind::of(&variable.values) {
            None => variable.values.parts().into_iter().map(|part| builder.add(part, seen)).collect(),
            Some(_) => vec![builder.add_list(&variable.values, seen)],
        };
        Self { guard, parts, quick_bounds: None }
    }

    pub(super) fn prepare(&mut self, variable: &RangeVariable, constants: &[StackValue]) {
        self.quick_bounds = (variable.values.range()).and_then(|(first, end, _)| {
            Some([QuickTerm::new(first, constants)?, QuickTerm::new(end, constants)?])
        });
    }
}

impl PointEvaluator<'_> {
    /// Returns the guard of the variable that follows those in `outer`, or `None` if it is unsettled or refused. Such a
    /// guard is evaluated again at each point below it, and affects only those points.
    #[inline]
    pub(crate) fn settled_guard(&self, outer: &[i128]) -> Result<Option<bool>, Cancelled> {
        if self.variables.get(outer.len()).is_none_or(|code| code.guard.is_none()) {
            return Ok(Some(true));
        }
        match unless_refused(self.guard(outer, false))? {
            Some(Truth::Unknown(_)) | None => Ok(None),
            Some(truth) => Ok(Some(truth == Truth::True)),
        }
    }

    pub(super) fn guard(&self, outer: &[i128], trusts_probable_primes: bool) -> Result<Truth, EvalStop> {
        let Some(guard) = self.variables.get(outer.len()).and_then(|code| code.guard) else {
            return Ok(Truth::True);
        };
        let mut evaluator = self.evaluator(outer, self.point_units, Evidence::Ignored);
        evaluator.trust_probable_primes(trusts_probable_primes);
        evaluator.truth(guard)
    }

    /// Returns the values of the variable that follows those in `outer`. A range without an end ends at 2^127 - 1.
    /// A search's range with a larger end is cut there too, if no plan can reach that value.
    #[inline]
    pub(crate) fn next_values(&self, outer: &[i128]) -> Result<VariableValues, EvalStop> {
        let code = self.variables.get(outer.len()).ok_or_else(malformed)?;
        let variable = &self.scan.header.variables[outer.len()];
        if let (Some([first, end]), Values::Range { includes_end, .. }) =
            (&code.quick_bounds, &variable.values)
            && let Some(first) = first.value(outer).and_then(WordFraction::integer)
            && let Some(end) = end.value(outer).and_then(WordFraction::integer)
            && let Some(last) = end.checked_sub((!includes_end).into())
        {
            return Ok(VariableValues::Range(first..=last));
        }
        self.exact_values(code, variable, outer)
    }

    fn exact_values(
        &self,
        code: &VariableCode,
        variable: &RangeVariable,
        outer: &[i128],
    ) -> Result<VariableValues, EvalStop> {
        let mut evaluator = self.evaluator(outer, self.point_units, Evidence::Ignored);
        let word = |value: Integer| {
            value.to_i128().ok_or_else(|| {
                let message =
                    Words::TooLargeVariable.of([variable.name.as_str().into(), shown(&value.into())]);
                refuse(RefusalKind::Size, message)
            })
        };
        match (&variable.values, &code.parts[..]) {
            (Values::Range { includes_end, .. }, [first, end]) => {
                let first = evaluator.value(*first)?;
                let end = evaluator.value(*end)?;
                let first = bound(&first)?;
                let last = bound(&end)? - u32::from(!includes_end);
                let is_empty = last < first;
                Ok(VariableValues::Range(if is_empty {
                    RangeInclusive::new(1, 0)
                } else {
                    let first = word(first)?;
                    let is_beyond_reach =
                        self.scan.may_be_far() && first.abs_diff(i128::MAX) > u128::from(OPEN_SIDE_SPAN);
                    first..=if is_beyond_reach { last.to_i128().unwrap_or(i128::MAX) } else { word(last)? }
                }))
            }
            (Values::Open { .. }, [first]) => {
                Ok(VariableValues::Range(word(bound(&evaluator.value(*first)?)?)?..=i128::MAX))
            }
            (values, [start]) => {
                let listed =
                    evaluator.list(*start, ListKind::of(values).ok_or_else(malformed)?)?.map(|item| {
                        if let StackValue::Word(item) = item {
                            return Ok(item);
                        }
                        let fault = || {
                            refuse(
                                RefusalKind::Type,
                                Words::ListedNoInteger.of([variable.name.as_str().into()]),
                            )
                        };
                        word(item.integer().ok_or_else(fault)?.into_owned())
                    });
                Ok(VariableValues::Listed(listed.collect::<Result<Vec<_>, _>>()?.into_iter()))
            }
            _ => Err(malformed()),
        }
    }
}
