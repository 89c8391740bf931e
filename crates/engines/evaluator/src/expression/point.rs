//! Evaluates a scan at single points with exact arithmetic, which defines what it means.

mod history;

use std::{borrow::Cow, ops::RangeInclusive};

use arithmetic::control::Control;
use expression::{Goal, Reducer, Scan};
use job::expressions::{Coverage, HeaderCoverage, RefusalKind, Uncertainty, Words};
use rug::Integer;
use wire::limits::WORK_UNITS_MAX;

use super::{
    code::{CodeAddress, CodeBuilder, EvalCode},
    evaluator::Evaluator,
    evidence::Evidence,
    history::{canonical_refusal, has_flat_costs},
    loops::bound,
    rules::AnswerRules,
    term::Arithmetic,
    truth::Truth,
    value::StackValue,
    variables::Variables,
    work::{EvalStop, WorkBudget, malformed, refuse, shown},
};

/// Threads may share it. The result at a point does not depend on which others were evaluated.
#[derive(Debug)]
pub(crate) struct PointEvaluator<'s> {
    scan: &'s Scan,
    rules: AnswerRules,
    point_units: u64,
    control: &'s Control,
    code: EvalCode,
    constants: Vec<StackValue>,
    bounds: Vec<BoundAddresses>,
    filters: Vec<CodeAddress>,
    body: CodeAddress,
    /// The events of the scan's own header.
    events: HeaderCoverage,
    initial_coverage: Coverage,
    has_gate: bool,
}

#[derive(Debug)]
struct BoundAddresses {
    first: CodeAddress,
    end: CodeAddress,
    includes_end: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PointResult {
    pub(crate) value: PointValue,
    /// See [`ChecksumKind`](crate::routine::ChecksumKind).
    pub(crate) checksum: u128,
    pub(crate) coverage: Coverage,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum PointValue {
    /// The filter is false. Or it is unsettled, and the body makes that irrelevant: it is true in a `for`, or false in
    /// a `find` or a `count`.
    Filtered,
    Boolean(bool),
    Term(Integer),
    /// Only for a boolean body. An unsettled filter of a term is refused.
    Unsettled(Uncertainty),
}

impl<'s> PointEvaluator<'s> {
    /// Evaluates the constants of `scan`, with the budget of a whole expression. Each point gets `point_units`, which
    /// include the factor of work.
    pub(crate) fn new(
        scan: &'s Scan,
        rules: AnswerRules,
        point_units: u64,
        control: &'s Control,
    ) -> Result<Self, EvalStop> {
        let headers = scan.headers();
        let mut builder = CodeBuilder::new(rules.answers, &headers);
        let starts: Vec<CodeAddress> =
            scan.constants.iter().enumerate().map(|(seen, constant)| builder.add(constant, seen)).collect();
        let mut bounds = Vec::new();
        let mut filters = Vec::new();
        for (seen, variable) in (starts.len()..).zip(&scan.header.variables) {
            let (first, end, includes_end) =
                variable.values.range().filter(|_| scan.header.recurrence.is_none()).ok_or_else(malformed)?;
            filters.extend(variable.guard.as_ref().map(|guard| builder.add(guard, seen)));
            let first = builder.add(first, seen);
            bounds.push(BoundAddresses { first, end: builder.add(end, seen), includes_end });
        }
        let seen = starts.len() + bounds.len();
        filters.extend(scan.header.filter.as_ref().map(|filter| builder.add(filter, seen)));
        let body = builder.add(&scan.body, seen);
        let code = builder.finish();

        let arithmetic = Arithmetic::new(rules, WorkBudget::new(rules.budget_units(WORK_UNITS_MAX), control));
        let mut evaluator = Evaluator::new(&code, arithmetic, Variables::new(&[], &[]), Evidence::Ignored);
        let constants = evaluator.constants(&starts)?;
        let events = HeaderCoverage::of(&scan.header, &headers);
        evaluator.cover(events.reached);
        let initial_coverage = evaluator.coverage();
        Ok(Self {
            scan,
            rules,
            point_units,
            control,
            code,
            constants,
            bounds,
            filters,
            body,
            events,
            initial_coverage,
            has_gate: scan.gate().is_some(),
        })
    }

    /// Returns what the scan has met before its first point.
    pub(crate) fn initial_coverage(&self) -> Coverage {
        self.initial_coverage
    }

    /// Returns the value of each constant that is an exact integer.
    pub(crate) fn integer_constants(&self) -> Vec<Option<Integer>> {
        self.constants.iter().map(|constant| constant.integer().map(Cow::into_owned)).collect()
    }

    /// Returns the values of the variable that follows those in `outer`. The range may be empty.
    pub(crate) fn next_values(&self, outer: &[i128]) -> Result<RangeInclusive<i128>, EvalStop> {
        let addresses = self.bounds.get(outer.len()).ok_or_else(malformed)?;
        let variable = &self.scan.header.variables[outer.len()];
        let mut evaluator = self.evaluator(outer, self.point_units, Evidence::Ignored);
        let first = evaluator.value(addresses.first)?;
        let end = evaluator.value(addresses.end)?;
        let first = bound(&first)?;
        let last = bound(&end)? - u32::from(!addresses.includes_end);
        if last < first {
            return Ok(RangeInclusive::new(1, 0));
        }
        let word = |value: Integer| {
            value.to_i128().ok_or_else(|| {
                let message =
                    Words::TooLargeVariable.of([variable.name.as_str().into(), shown(&value.into())]);
                refuse(RefusalKind::Size, message)
            })
        };
        Ok(word(first)?..=word(last)?)
    }

    /// A refusal has the form that workers vote on.
    pub(crate) fn evaluate(&self, point: &[i128]) -> Result<PointResult, EvalStop> {
        match self.evaluate_within(point, self.point_units) {
            Err(EvalStop::Refused(_)) if self.is_free(point) => self.evaluate_within(point, u64::MAX),
            Err(EvalStop::Refused(refusal)) => {
                Err(EvalStop::Refused(Box::new(canonical_refusal(self.rules.answers, *refusal))))
            }
            other => other,
        }
    }

    fn is_free(&self, point: &[i128]) -> bool {
        !has_flat_costs(self.rules.answers) && history::is_free(&self.scan.body, &self.code, self.body, point)
    }

    fn evaluate_within(&self, point: &[i128], units: u64) -> Result<PointResult, EvalStop> {
        let mut evaluator =
            self.evaluator(point, units, Evidence::of_point(self.rules.answers, point, self.has_gate));
        let value = self.value(&mut evaluator)?;
        Ok(PointResult {
            value,
            checksum: evaluator.evidence().point_checksum(),
            coverage: evaluator.coverage(),
        })
    }

    fn evaluator(&self, point: &[i128], units: u64, evidence: Evidence) -> Evaluator<'_> {
        let arithmetic = Arithmetic::new(self.rules, WorkBudget::new(units, self.control));
        Evaluator::new(&self.code, arithmetic, Variables::new(&self.constants, point), evidence)
    }

    fn value(&self, evaluator: &mut Evaluator<'_>) -> Result<PointValue, EvalStop> {
        let mut filter = Truth::True;
        for address in &self.filters {
            filter = filter.and(evaluator.truth(*address)?);
            if filter.is_false() {
                return Ok(PointValue::Filtered);
            }
        }
        evaluator.cover(self.events.evaluated);
        let reducer = match self.scan.goal {
            Goal::Holds | Goal::Find | Goal::Count => {
                return Ok(self.boolean(filter, evaluator.truth(self.body)?));
            }
            Goal::Sum => Reducer::Sum,
            Goal::Product => Reducer::Product,
            Goal::Min => Reducer::Min,
            Goal::Max | Goal::Last => Reducer::Max,
        };
        filter.settled(reducer.name())?;
        let term = evaluator.value(self.body)?;
        // The parser shares only reducers whose terms are integers.
        let integer = term.integer().ok_or_else(malformed)?.into_owned();
        evaluator.absorb(&term)?;
        Ok(PointValue::Term(integer))
    }

    fn boolean(&self, filter: Truth, body: Truth) -> PointValue {
        let is_irrelevant = if self.scan.goal == Goal::Holds { body == Truth::True } else { body.is_false() };
        match (filter, body) {
            (Truth::Unknown(_), _) if is_irrelevant => PointValue::Filtered,
            (Truth::Unknown(first), Truth::Unknown(second)) if second.is_weaker_than(first) => {
                PointValue::Unsettled(second)
            }
            (Truth::Unknown(reason), _) | (_, Truth::Unknown(reason)) => PointValue::Unsettled(reason),
            _ => PointValue::Boolean(body == Truth::True),
        }
    }
}
