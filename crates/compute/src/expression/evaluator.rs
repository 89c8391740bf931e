//! Evaluates the comparisons of any expression, exactly or with enclosures. This is the general evaluator,
//! with which every fast path must agree.

use std::collections::BTreeMap;

use expression::{Comparison, Expression, LogicFormula, PostfixStep};
use job::expressions::{RefusalKind, Words};
use wire::limits::SEPARATION_BITS_MAX;

use super::{
    AnswerRules,
    circuit::{Atom, Circuit, Truth, Uncertainty},
    digits::{ValueText, value_text},
    enclosed::precision_bits_max,
    evidence::EvidenceSink,
    history,
    prime::{self, Primality},
    relation::{Relation, exact_parts_after, relate, try_separate},
    term::{TermValue, evaluate},
    work::{EvalStop, WorkBudget, refuse},
};

/// Evaluates one expression, at one value of its variable if it has one.
pub(super) struct Evaluator<'e, 'c, E> {
    expression: &'e Expression,
    variable: Option<i128>,
    rules: AnswerRules,
    precision_bits_max: u32,
    work: WorkBudget<'c>,
    evidence: E,
    /// If enabled, maps the index of a comparison to the number of digits after which its sides differ.
    parts_after: Option<BTreeMap<u32, u32>>,
}

impl<'e, 'c, E: EvidenceSink> Evaluator<'e, 'c, E> {
    pub(super) fn new(
        expression: &'e Expression,
        variable: Option<i128>,
        rules: AnswerRules,
        work: WorkBudget<'c>,
        evidence: E,
    ) -> Self {
        let precision_bits_max = precision_bits_max(rules.digits());
        Self { expression, variable, rules, precision_bits_max, work, evidence, parts_after: None }
    }

    /// Enables counting the digits after which the sides of a false comparison differ.
    pub(super) fn with_digit_counts(mut self) -> Self {
        self.parts_after = Some(BTreeMap::new());
        self
    }

    pub(super) fn run(&mut self, circuit: &Circuit, stack: &mut Vec<Truth>) -> Result<Truth, EvalStop> {
        circuit.run(stack, |formula, atom| self.evaluate_atom(formula, atom))
    }

    /// Formats the value of a numeric expression.
    pub(super) fn value(&mut self) -> Result<ValueText, EvalStop> {
        let value = self.evaluate(self.expression.steps())?;
        value_text(&mut self.work, &value, self.rules.digits(), self.precision_bits_max)
    }

    pub(super) fn evidence(&self) -> &E {
        &self.evidence
    }

    /// Returns the number of digits after which the sides of comparison `formula` differ, if that was
    /// recorded.
    pub(super) fn parts_after(&self, formula: u32) -> Option<u32> {
        self.parts_after.as_ref()?.get(&formula).copied()
    }

    fn evaluate_atom(&mut self, formula: u32, atom: &Atom) -> Result<Truth, EvalStop> {
        match *atom {
            Atom::Compare { operator, left, right } => {
                let left = self.side(left)?;
                let right = self.side(right)?;
                let relation = self.relate(operator, &left, &right)?;
                let (Relation::Exact(ordering) | Relation::Apart { ordering, .. }) = relation else {
                    return Ok(Truth::Unknown(Uncertainty::SidesAgree));
                };
                let is_true = operator.accepts(ordering);
                self.record_digit_count(formula, is_true, relation, &left, &right)?;
                Ok(if is_true { Truth::True } else { Truth::False(Some(formula)) })
            }
            Atom::IsPrime(term) => {
                let value = self.side(term)?;
                let integer = match &value {
                    TermValue::Exact(value) if *value.denom() == 1 => value.numer(),
                    _ => {
                        return Err(refuse(RefusalKind::Type, Words::PrimeOfInteger));
                    }
                };
                let test = history::primality_test(self.rules.answers).unwrap_or(prime::primality);
                let primality = test(&mut self.work, integer)?;
                self.evidence.primality(primality);
                Ok(match primality {
                    Primality::Prime => Truth::True,
                    Primality::Composite => Truth::False(None),
                    Primality::Probable => Truth::Unknown(Uncertainty::ProbablePrime),
                })
            }
        }
    }

    fn relate(
        &mut self,
        operator: Comparison,
        left: &TermValue,
        right: &TermValue,
    ) -> Result<Relation, EvalStop> {
        let work = &mut self.work;
        let bits_max = self.precision_bits_max;
        match relate(work, left, right, self.rules.digits(), bits_max)? {
            Relation::Agree if !history::stops_at_agreement(self.rules.answers) => {
                // Most sides that are claimed to be equal are equal, so more precision would be wasted on an
                // equation.
                let is_equation = operator == Comparison::Equal;
                try_separate(work, left, right, if is_equation { bits_max } else { SEPARATION_BITS_MAX })
            }
            relation => Ok(relation),
        }
    }

    fn evaluate(&mut self, steps: &[PostfixStep]) -> Result<TermValue, EvalStop> {
        let settled_bits_max = history::settled_bits_max(self.rules.answers, self.precision_bits_max)
            .unwrap_or(SEPARATION_BITS_MAX);
        evaluate(&mut self.work, steps, self.variable, self.precision_bits_max, settled_bits_max)
    }

    /// Evaluates a side and adds it to the evidence.
    fn side(&mut self, term: expression::Term) -> Result<TermValue, EvalStop> {
        let value = self.evaluate(self.expression.term(term))?;
        self.evidence.side(&mut self.work, &value, self.precision_bits_max)?;
        Ok(value)
    }

    /// Records the number of digits to which two unequal sides agree, if this comparison can make the answer
    /// false.
    fn record_digit_count(
        &mut self,
        formula: u32,
        is_true: bool,
        relation: Relation,
        left: &TermValue,
        right: &TermValue,
    ) -> Result<(), EvalStop> {
        let is_negated =
            self.expression.formulas().get(formula as usize + 1) == Some(&LogicFormula::Not(formula));
        if is_true && !is_negated {
            return Ok(());
        }
        let Some(parts) = &mut self.parts_after else { return Ok(()) };
        let count = match (relation, left, right) {
            (Relation::Apart { parts_after, .. }, ..) => parts_after,
            (Relation::Exact(ordering), TermValue::Exact(left), TermValue::Exact(right))
                if ordering.is_ne() =>
            {
                exact_parts_after(&mut self.work, left, right)?
            }
            _ => return Ok(()),
        };
        parts.insert(formula, count);
        Ok(())
    }
}
