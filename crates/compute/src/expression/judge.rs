//! Evaluates the comparisons of any expression, exactly or with enclosures. This is the general evaluator,
//! with which every fast path must agree.

use std::collections::BTreeMap;

use expression::{Comparison, Expression, Formula, Step};
use job::{
    answers::Version,
    expressions::{RefusalKind, Words},
};
use wire::limits::SETTLED_BITS_MAX;

use super::{
    Rules,
    circuit::{Circuit, Open, Question, Truth},
    enclosed::precision_bits_max,
    evidence::Evidence,
    prime::{self, Primality},
    relation::{Relation, exact_parts_after, relate, tell_apart},
    term::{Value, evaluate},
    work::{Stop, Work, refuse},
};

/// Evaluates one expression, at one value of its variable if it has one.
pub(super) struct Judge<'e, 'c, E> {
    expression: &'e Expression,
    variable: Option<i128>,
    rules: Rules,
    precision_bits_max: u32,
    work: Work<'c>,
    evidence: E,
    /// If enabled, maps the index of a comparison to the number of digits after which its sides differ.
    parts_after: Option<BTreeMap<u32, u32>>,
}

impl<'e, 'c, E: Evidence> Judge<'e, 'c, E> {
    pub(super) fn new(
        expression: &'e Expression,
        variable: Option<i128>,
        rules: Rules,
        work: Work<'c>,
        evidence: E,
    ) -> Self {
        let precision_bits_max = precision_bits_max(rules.digits());
        Self { expression, variable, rules, precision_bits_max, work, evidence, parts_after: None }
    }

    /// Enables counting the digits after which the sides of a false comparison differ.
    pub(super) fn with_parts(mut self) -> Self {
        self.parts_after = Some(BTreeMap::new());
        self
    }

    pub(super) fn run(&mut self, circuit: &Circuit, stack: &mut Vec<Truth>) -> Result<Truth, Stop> {
        circuit.run(stack, |formula, question| self.judge(formula, question))
    }

    /// Formats the value of a numeric expression. Also returns whether the string is exact.
    pub(super) fn value(&mut self) -> Result<(String, bool), Stop> {
        let value = self.evaluate(self.expression.steps())?;
        super::digits::value_text(&mut self.work, &value, self.rules.digits(), self.precision_bits_max)
    }

    pub(super) fn evidence(&self) -> &E {
        &self.evidence
    }

    /// Returns the number of digits after which the sides of comparison `formula` differ, if that was
    /// recorded.
    pub(super) fn parts_after(&self, formula: u32) -> Option<u32> {
        self.parts_after.as_ref()?.get(&formula).copied()
    }

    fn judge(&mut self, formula: u32, question: &Question) -> Result<Truth, Stop> {
        match *question {
            Question::Compare { operator, left, right } => {
                let left = self.side(left)?;
                let right = self.side(right)?;
                let relation = self.relate(operator, &left, &right)?;
                let (Relation::Exact(ordering) | Relation::Apart { ordering, .. }) = relation else {
                    return Ok(Truth::Open(Open::Alike));
                };
                let is_true = operator.accepts(ordering);
                self.note_parts(formula, is_true, relation, &left, &right)?;
                Ok(if is_true { Truth::True } else { Truth::False(Some(formula)) })
            }
            Question::IsPrime(term) => {
                let value = self.side(term)?;
                let integer = match &value {
                    Value::Exact(value) if *value.denom() == 1 => value.numer(),
                    _ => {
                        return Err(refuse(RefusalKind::Type, Words::PrimeOfInteger));
                    }
                };
                let primality = if self.rules.answers.is_first() {
                    prime::first_primality(&mut self.work, integer)?.into()
                } else {
                    prime::primality(&mut self.work, integer)?
                };
                self.evidence.verdict(primality);
                Ok(match primality {
                    Primality::Prime => Truth::True,
                    Primality::Composite => Truth::False(None),
                    Primality::Probable => Truth::Open(Open::ProbablePrime),
                })
            }
        }
    }

    fn relate(&mut self, operator: Comparison, left: &Value, right: &Value) -> Result<Relation, Stop> {
        let (work, bits_max) = (&mut self.work, self.precision_bits_max);
        match relate(work, left, right, self.rules.digits(), bits_max)? {
            Relation::Agree if self.rules.answers > Version::First => {
                // Most sides that are claimed to be equal are equal, so more precision would be wasted on an
                // equation.
                let is_equation = operator == Comparison::Equal;
                tell_apart(work, left, right, if is_equation { bits_max } else { SETTLED_BITS_MAX })
            }
            relation => Ok(relation),
        }
    }

    fn evaluate(&mut self, steps: &[Step]) -> Result<Value, Stop> {
        let settled_bits_max =
            if self.rules.answers.is_first() { self.precision_bits_max } else { SETTLED_BITS_MAX };
        evaluate(&mut self.work, steps, self.variable, (self.precision_bits_max, settled_bits_max))
    }

    /// Evaluates a side and adds it to the evidence.
    fn side(&mut self, term: expression::Term) -> Result<Value, Stop> {
        let value = self.evaluate(self.expression.term(term))?;
        self.evidence.side(&mut self.work, &value, self.precision_bits_max)?;
        Ok(value)
    }

    /// Records the number of digits to which two unequal sides agree, if this comparison can make the answer
    /// false.
    fn note_parts(
        &mut self,
        formula: u32,
        is_true: bool,
        relation: Relation,
        left: &Value,
        right: &Value,
    ) -> Result<(), Stop> {
        let is_negated = self.expression.formulas().get(formula as usize + 1) == Some(&Formula::Not(formula));
        if is_true && !is_negated {
            return Ok(());
        }
        let Some(parts) = &mut self.parts_after else { return Ok(()) };
        let count = match (relation, left, right) {
            (Relation::Apart { parts_after, .. }, ..) => parts_after,
            (Relation::Exact(ordering), Value::Exact(left), Value::Exact(right)) if ordering.is_ne() => {
                exact_parts_after(&mut self.work, left, right)?
            }
            _ => return Ok(()),
        };
        parts.insert(formula, count);
        Ok(())
    }
}
