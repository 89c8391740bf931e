//! Evaluates a scan at single points with exact arithmetic. These results define what the scan means.

mod history;
mod raised_budgets;
mod trials;
mod values;

use std::{borrow::Cow, cell::Cell};

use arithmetic::control::Control;
use expression::{Goal, Scan, Search};
use job::expressions::{Coverage, HeaderCoverage, Message, RefusalKind, ScanValue, Uncertainty, Words};
use rug::Integer;
use wire::limits::{CARRIED_BITS_MAX, LONG_WORK_UNITS_MAX, RANGE_VALUE_WORK_UNITS_MAX, WORK_UNITS_MAX};

use self::{raised_budgets::KnownSamples, values::VariableCode};
pub(crate) use self::{
    raised_budgets::sampled_offset,
    trials::{EXACT_POINT_UNITS, GUESSED_SUM, PointTrial, ROUTINE_SPEEDUP, SumsRead, UNREAD_TERM_UNITS_MAX},
    values::VariableValues,
};
use crate::{
    budget::{
        history::canonical_refusal,
        rules::AnswerRules,
        work::{EvalStop, WorkBudget, malformed, refuse},
    },
    checksum::{RealBounds, SideRule},
    choices::{Costs, PointBudget},
    interpreter::{
        code::{CodeAddress, CodeBuilder, EvalCode},
        evaluator::Evaluator,
        evidence::Evidence,
        tables::{ScanTables, TaskTables},
        variables::Variables,
    },
    ranks::RankAccount,
    reals::enclosed::PrecisionLimits,
    values::{
        closed::ClosedValue,
        fixed::FixedValue,
        quick::{QuickTerm, WordFraction},
        term::Arithmetic,
        truth::{Truth, unsettled_first},
        value::StackValue,
    },
};

/// The value of a running sum, or of a variable of a `with`. A running sum may be refused or missing instead.
pub(crate) type Carried = Result<FixedValue, EvalStop>;

/// A point that reads a running sum of more terms is refused.
pub(crate) const SUM_TERMS_MAX: u128 = 1 << 44;

/// If an enclosed entry of a table leaves a point unsettled, the point is evaluated again without tables. This requires
/// that either the entry's turns or the statement's positions are within this limit.
const REPEATED_TURNS_MAX: u64 = 1 << 12;

/// What all points of a task have in common.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PointSetup<'s> {
    pub(crate) rules: AnswerRules,
    /// The budget of each point, already multiplied by the job's factor of work.
    pub(crate) point_units: u64,
    /// Values that replace the scan's constants.
    pub(crate) captured: &'s [Option<ScanValue>],
    pub(crate) control: &'s Control,
}

/// A compiled scan, which threads may share. The result at a point does not depend on which others were evaluated.
#[derive(Debug)]
pub(crate) struct PointEvaluator<'s> {
    scan: &'s Scan,
    rules: AnswerRules,
    point_units: u64,
    control: &'s Control,
    code: EvalCode,
    constants: Vec<StackValue>,
    variables: Vec<VariableCode>,
    filter: Option<CodeAddress>,
    starts: Vec<CodeAddress>,
    nexts: Vec<CodeAddress>,
    body: CodeAddress,
    quick_body: Option<QuickTerm>,
    /// The coverage events of the scan's own header.
    events: HeaderCoverage,
    initial_coverage: Coverage,
    has_gate: bool,
    sides: SideRule,
    tables: ScanTables<'s>,
    /// `None` if no point gets a raised budget.
    samples: Option<KnownSamples>,
}

/// Which conditions of the header are still to be evaluated at a point.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Untested {
    /// A guard of the point is unsettled or refused.
    GuardsAndFilter,
    Filter,
    Nothing,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PointResult {
    pub(crate) value: PointValue,
    /// See [`ChecksumKind`](crate::choices::ChecksumKind).
    pub(crate) checksum: u128,
    pub(crate) coverage: Coverage,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum PointValue {
    /// The filter is false. An unsettled filter also counts if it cannot matter: the body is true in a `for`, or false
    /// in a `find` or a `count`.
    Filtered,
    Boolean(bool),
    Term(Integer),
    /// A term of a scan that [has fractions](Scan::has_fractions).
    Number(FixedValue),
    /// Occurs only with a boolean body. If the body is a term, an unsettled filter refuses the point.
    Unsettled(Uncertainty),
    /// An unsettled point of a `find` or a `count` that is a hit if every probable prime is prime.
    ProbableHit,
}

impl<'s> PointEvaluator<'s> {
    /// Evaluates the constants of `scan`, with the budget of a whole expression.
    pub(crate) fn new(scan: &'s Scan, setup: PointSetup<'s>) -> Result<Self, EvalStop> {
        let (mut compiled, starts) = Self::compiled(scan, setup, TaskTables::default());
        let given = |value: &Option<ScanValue>| {
            value.as_ref().map(|value| FixedValue::decoded(value, compiled.precision_bits()).to_stack())
        };
        let given: Vec<_> = setup.captured.iter().map(given).collect();
        let mut evaluator =
            compiled.evaluator(&[], setup.rules.budget_units(WORK_UNITS_MAX), Evidence::Ignored);
        let constants = evaluator.constants(&starts, &given)?;
        evaluator.cover(compiled.events.reached);
        compiled.initial_coverage = evaluator.coverage();
        Ok(compiled.with_constants(constants))
    }

    /// Returns the evaluator of another scan with the same constants.
    pub(crate) fn for_part(&self, scan: &'s Scan) -> Self {
        self.for_table(scan, self.tables.task.clone())
    }

    /// Returns the evaluator of a scan that reads `tables`, and whose constants are a prefix of this scan's.
    pub(crate) fn for_table(&self, scan: &'s Scan, tables: TaskTables<'s>) -> Self {
        let Self { rules, point_units, control, .. } = *self;
        Self::compiled(scan, PointSetup { rules, point_units, captured: &[], control }, tables)
            .0
            .with_constants(self.constants[..scan.constants.len()].to_vec())
    }

    /// Lets the points read these tables, and lets a costly point get a raised budget.
    pub(crate) fn share(&mut self, tables: TaskTables<'s>) {
        if !tables.sources.is_empty() {
            *self = Self { initial_coverage: self.initial_coverage, ..self.for_table(self.scan, tables) };
        }
        self.samples = (self.rules.choices.point_budget == PointBudget::Raised).then(KnownSamples::default);
    }

    pub(crate) fn tables(&self) -> &ScanTables<'s> {
        &self.tables
    }

    pub(crate) fn control(&self) -> &'s Control {
        self.control
    }

    /// Returns an evaluator whose constants are not evaluated yet, and the addresses of their code.
    fn compiled(scan: &'s Scan, setup: PointSetup<'s>, tables: TaskTables<'s>) -> (Self, Vec<CodeAddress>) {
        let headers = scan.headers();
        let tables = ScanTables::new(scan, tables);
        let mut builder = CodeBuilder::new(setup.rules.choices, &headers)
            .with_reads(&tables.reads)
            .with_real_bounds(RealBounds::of(scan));
        let constants: Vec<CodeAddress> =
            scan.constants.iter().enumerate().map(|(seen, constant)| builder.add(constant, seen)).collect();
        let variables = (constants.len()..).zip(&scan.header.variables);
        let variables: Vec<_> =
            variables.map(|(seen, variable)| VariableCode::new(variable, seen, &mut builder)).collect();
        let sums = scan.running.as_ref().map_or(0, |running| running.sums.len());
        let mut seen = constants.len() + variables.len() + sums;
        let filter = scan.header.filter.as_ref().map(|filter| builder.add(filter, seen));
        let mut starts = Vec::new();
        let mut nexts = Vec::new();
        if let Some(recurrence) = &scan.header.recurrence {
            seen += recurrence.starts.len();
            starts.extend(recurrence.starts.iter().map(|start| builder.add(start, constants.len())));
            nexts.extend(recurrence.nexts.iter().map(|next| builder.add(next, seen)));
        }
        let body = builder.add(&scan.body, seen);
        let evaluator = Self {
            scan,
            rules: setup.rules,
            point_units: setup.point_units,
            control: setup.control,
            code: builder.finish(),
            constants: Vec::new(),
            variables,
            filter,
            starts,
            nexts,
            body,
            quick_body: None,
            events: HeaderCoverage::of(&scan.header, &headers),
            initial_coverage: Coverage::default(),
            has_gate: scan.gate().is_some(),
            sides: SideRule::of(scan),
            tables,
            samples: None,
        };
        (evaluator, constants)
    }

    fn with_constants(mut self, constants: Vec<StackValue>) -> Self {
        if self.rules.choices.costs == Costs::Flat {
            self.quick_body = QuickTerm::new(&self.scan.body, &constants);
            for (code, variable) in self.variables.iter_mut().zip(&self.scan.header.variables) {
                code.prepare(variable, &constants);
            }
        }
        Self { constants, ..self }
    }

    pub(crate) fn set_point_units(&mut self, point_units: u64) {
        self.point_units = point_units;
    }

    /// Returns the coverage before the first point: that of the constants, and that the header is reached.
    pub(crate) fn initial_coverage(&self) -> Coverage {
        self.initial_coverage
    }

    /// Returns the event that the header is reached.
    pub(crate) fn header_coverage(&self) -> Coverage {
        self.events.reached
    }

    /// Returns the event that the body is evaluated.
    pub(crate) fn body_coverage(&self) -> Coverage {
        self.events.evaluated
    }

    /// Returns the precision of an enclosed [`FixedValue`].
    pub(crate) fn precision_bits(&self) -> u32 {
        PrecisionLimits::for_digits(self.rules.digits()).fixed_bits
    }

    /// Returns the value of each constant that is an exact integer.
    pub(crate) fn integer_constants(&self) -> Vec<Option<Integer>> {
        self.constants.iter().map(|constant| constant.integer().map(Cow::into_owned)).collect()
    }

    pub(crate) fn closed_constants(&self) -> Vec<ClosedValue> {
        self.constants.iter().cloned().map(ClosedValue).collect()
    }

    pub(crate) fn sides(&self) -> SideRule {
        self.sides
    }

    pub(crate) fn answer_rules(&self) -> AnswerRules {
        self.rules
    }

    /// Returns the variables of a `with` before the first point, and the coverage of their expressions.
    pub(crate) fn starts(&self) -> Result<(Vec<Carried>, Coverage), EvalStop> {
        let mut evaluator = self.evaluator(&[], self.point_units, Evidence::Ignored);
        Ok((fixed_values(&mut evaluator, &self.starts)?, evaluator.coverage()))
    }

    /// Returns the term at a point, if the body is a [`QuickTerm`] and its value is a fraction of words.
    #[inline]
    pub(crate) fn quick_term(&self, point: &[i128]) -> Option<WordFraction> {
        self.quick_body.as_ref()?.value(point)
    }

    /// Evaluates a point. `carried` has either the running sums at the point, or the variables of a `with` before it. The
    /// variables are updated if the point passes the filter. A refusal has the form that workers vote on.
    pub(crate) fn evaluate(
        &self,
        point: &[i128],
        untested: Untested,
        carried: &mut Vec<Carried>,
    ) -> Result<PointResult, EvalStop> {
        let probable_primes = Cell::default();
        let attempt = |units, trusts_probable_primes| {
            self.attempt(
                &PointAttempt { point, untested, carried, units, trusts_probable_primes },
                &probable_primes,
            )
        };
        let mut units = self.point_units;
        let mut outcome = attempt(units, false);
        // A larger budget may also settle a condition, so that the point skips a missing sum.
        if let Err(stop) = &outcome
            && (stop.is_refusal(RefusalKind::Work) || matches!(stop, EvalStop::MissingSum(_)))
            && let Some(raised_units) = self.raised_units(point)?
        {
            units = raised_units;
            outcome = attempt(units, false);
        }
        let (mut result, nexts) = match outcome {
            Err(EvalStop::Refused(_)) if history::is_free(self, point) => attempt(u64::MAX, false)?,
            Err(EvalStop::Refused(refusal)) => {
                return Err(EvalStop::Refused(Box::new(canonical_refusal(
                    self.rules.choices.refusal_form,
                    *refusal,
                ))));
            }
            other => other?,
        };
        if let PointValue::Unsettled(uncertainty) = result.value
            && self.scan.goal == Goal::Holds
            && self.scan.search == Some(Search::First)
        {
            return Err(unsettled_first(Message::shown(point[0]), uncertainty));
        }
        if result.value == PointValue::Unsettled(Uncertainty::ProbablePrime)
            && self.scan.goal != Goal::Holds
            && self.rules.choices.lists_probable_hits
        {
            match attempt(units, true) {
                Ok((PointResult { value: PointValue::Boolean(true), .. }, _)) => {
                    result.value = PointValue::ProbableHit;
                }
                Ok(_) | Err(EvalStop::Refused(_)) => {}
                Err(stop) => return Err(stop),
            }
        }
        if !nexts.is_empty() {
            *carried = nexts;
        }
        Ok(result)
    }

    /// Returns the result, and the variables of a `with` if they have changed. The attempts at one point share their
    /// `probable_primes`, since each may have taken minutes.
    fn attempt(
        &self,
        attempt: &PointAttempt<'_>,
        probable_primes: &Cell<Vec<Integer>>,
    ) -> Result<(PointResult, Vec<Carried>), EvalStop> {
        let mut evaluator = self.attempting_evaluator(attempt);
        evaluator.read_tables(&self.tables, attempt.point);
        if let Some(account) = &mut evaluator.work().long {
            account.probable_primes = probable_primes.take();
        }
        let outcome = self.run(&mut evaluator, attempt);
        if let Some(account) = &mut evaluator.work().long {
            probable_primes.set(std::mem::take(&mut account.probable_primes));
        }
        let Some(turns) = evaluator.enclosed_entry_turns() else { return outcome };
        // An entry of a table has a fixed precision. Evaluating its term anew may reach a higher one.
        let may_gain = match &outcome {
            Ok((result, _)) => {
                matches!(result.value, PointValue::Unsettled(_))
                    && turns.min(self.tables.task.positions) <= REPEATED_TURNS_MAX
            }
            Err(stop) => matches!(stop, EvalStop::Refused(_)),
        };
        if !may_gain {
            return outcome;
        }
        // No sample can justify a raised budget here, since sampled points read the tables.
        let raised_units = if self.has_few_points() { self.raised_units(attempt.point)? } else { None };
        let written = &PointAttempt { units: raised_units.unwrap_or(attempt.units), ..*attempt };
        match self.run(&mut self.attempting_evaluator(written), written) {
            Err(EvalStop::Refused(_)) => outcome,
            written => written,
        }
    }

    #[inline]
    fn attempting_evaluator(&self, attempt: &PointAttempt<'_>) -> Evaluator<'_> {
        let has_gate = self.has_gate && attempt.untested != Untested::Nothing;
        let evidence = Evidence::of_point(self.rules.choices, attempt.point, has_gate);
        let mut evaluator = self.evaluator(attempt.point, attempt.units, evidence);
        evaluator.carry(self.constants.len() + attempt.point.len(), attempt.carried);
        evaluator.trust_probable_primes(attempt.trusts_probable_primes);
        evaluator
    }

    fn run(
        &self,
        evaluator: &mut Evaluator<'_>,
        attempt: &PointAttempt<'_>,
    ) -> Result<(PointResult, Vec<Carried>), EvalStop> {
        let filter = self.filter(evaluator, attempt)?;
        let mut nexts = Vec::new();
        let value = if filter.is_false() {
            PointValue::Filtered
        } else {
            if !self.nexts.is_empty() {
                filter.settled("with")?;
                nexts = fixed_values(evaluator, &self.nexts)?;
                evaluator.carry(self.constants.len() + attempt.point.len(), &nexts);
            }
            self.value(evaluator, filter)?
        };
        let checksum = evaluator.evidence().point_checksum();
        Ok((PointResult { value, checksum, coverage: evaluator.coverage() }, nexts))
    }

    fn evaluator(&self, point: &[i128], units: u64, evidence: Evidence) -> Evaluator<'_> {
        let mut arithmetic = Arithmetic::new(self.rules, WorkBudget::new(units, self.control));
        // Only a full budget comes with free work for counting primes and with long work, so that a short trial stays short.
        if units >= RANGE_VALUE_WORK_UNITS_MAX {
            if let Some(account) = &mut arithmetic.work.ranks {
                *account = RankAccount::of_point();
            }
            arithmetic.work.allow_long(self.rules.budget_units(LONG_WORK_UNITS_MAX));
        }
        Evaluator::new(&self.code, arithmetic, Variables::new(&self.constants, point), evidence)
            .with_sides(self.sides, point)
    }

    /// Evaluates the untested conditions. Each guard has its own budget, and adds no checksum or coverage.
    fn filter(&self, evaluator: &mut Evaluator<'_>, attempt: &PointAttempt<'_>) -> Result<Truth, EvalStop> {
        let mut truth = Truth::True;
        if attempt.untested == Untested::GuardsAndFilter {
            for seen in 1..attempt.point.len() {
                truth = truth.and(self.guard(&attempt.point[..seen], attempt.trusts_probable_primes)?);
            }
        }
        match self.filter.filter(|_| attempt.untested != Untested::Nothing) {
            Some(filter) => Ok(truth.and(evaluator.truth(filter)?)),
            None => Ok(truth),
        }
    }

    fn value(&self, evaluator: &mut Evaluator<'_>, filter: Truth) -> Result<PointValue, EvalStop> {
        evaluator.cover(self.events.evaluated);
        if !self.scan.body.is_value() {
            return Ok(self.boolean(filter, evaluator.truth(self.body)?));
        }
        filter.settled(self.scan.goal.name())?;
        let term = evaluator.value(self.body)?;
        if self.scan.has_fractions {
            let term = evaluator.fixed(term)?;
            if self.scan.seeks_real_record() {
                evaluator.absorb_contender(&term);
            } else if self.scan.goal != Goal::Sum {
                evaluator.absorb(&StackValue::Word(term.checksum_word().cast_signed()))?;
            }
            return Ok(PointValue::Number(term));
        }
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

struct PointAttempt<'p> {
    point: &'p [i128],
    untested: Untested,
    carried: &'p [Carried],
    units: u64,
    trusts_probable_primes: bool,
}

/// Evaluates the variables of a `with`.
fn fixed_values(evaluator: &mut Evaluator<'_>, addresses: &[CodeAddress]) -> Result<Vec<Carried>, EvalStop> {
    /// Covers the rounding of an encoded value to bytes.
    const SPARE_BITS: u64 = 32;
    let mut values = Vec::with_capacity(addresses.len());
    let mut bits = 0;
    for address in addresses {
        let value = evaluator.value(*address)?;
        let value = evaluator.fixed(value)?;
        bits += value.bits() + SPARE_BITS;
        values.push(Ok(value));
    }
    if bits > CARRIED_BITS_MAX {
        return Err(refuse(RefusalKind::Size, Words::TooLargeState.of([Message::shown(CARRIED_BITS_MAX)])));
    }
    Ok(values)
}
