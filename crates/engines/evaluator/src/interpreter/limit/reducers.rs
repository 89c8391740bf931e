//! Evaluates a finite sum or product within the body of an integral or an infinite range.

use analysis::Builder;
use expression::{BinaryOperator, Expression, Header, Reducer};

use super::{Body, Operand, Scope, nested, not_in_body};
use crate::{
    budget::work::{EvalStop, malformed},
    interpreter::{
        accumulator::{Accumulator, Combination},
        loops::{bound, count_values},
    },
    values::value::StackValue,
};

impl Body<'_, '_> {
    #[inline(never)]
    pub(super) fn reducer(
        &mut self,
        reducer: Reducer,
        header: &Header,
        body: &Expression,
        scope: &Scope<'_>,
    ) -> Result<Operand, EvalStop> {
        let refusal = || not_in_body(reducer.name());
        let (combination, operator) = match reducer {
            Reducer::Sum => (Combination::Sum, BinaryOperator::Add),
            Reducer::Product => (Combination::Product, BinaryOperator::Multiply),
            _ => return Err(refusal()),
        };
        let ([variable], None) = (&header.variables[..], &header.recurrence) else { return Err(refusal()) };
        let (first, end, includes_end) = variable.values.range().ok_or_else(refusal)?;
        let first = self.expression(first, scope)?;
        let end = self.expression(end, scope)?;
        let end =
            self.binary(BinaryOperator::Add, end, Operand::Known(StackValue::Word(includes_end.into())))?;
        let bounds = match self.known_or_terms(vec![first, end])? {
            Ok(bounds) => bounds,
            Err(bounds) => {
                let index = self.lifting.builder.variable(true);
                let term = self.with_values(&[Operand::Varying(index)], body, scope)?;
                let term = self.term(term)?;
                let rule =
                    if reducer == Reducer::Sum { Builder::closed_sum } else { Builder::closed_product };
                let closed = rule(&mut self.lifting.builder, index, bounds[0], bounds[1], term);
                return closed
                    .filter(|_| header.filter.is_none())
                    .map(Operand::Varying)
                    .ok_or_else(|| nested(reducer.name()));
            }
        };
        let first = bound(&bounds[0])?;
        let mut known = Accumulator::new(combination, self.arithmetic);
        let mut varying = None;
        for offset in 0..count_values(&bounds[0], &bounds[1], false)? {
            self.arithmetic.work.charge(bounds[0].copy_units())?;
            let index = [Operand::Known((first.clone() + offset).into())];
            match header.filter.as_ref().map(|filter| self.with_values(&index, filter, scope)).transpose()? {
                Some(Operand::Known(StackValue::Word(0))) => continue,
                Some(Operand::Varying(_)) => return Err(nested(reducer.name())),
                _ => {}
            }
            match (self.with_values(&index, body, scope)?, varying.clone()) {
                (Operand::Known(term), _) => known.add(self.arithmetic, term)?,
                (term, None) => varying = Some(term),
                (term, Some(total)) => varying = Some(self.binary(operator, total, term)?),
            }
        }
        let known = Operand::Known(known.finish(self.arithmetic)?.ok_or_else(malformed)?);
        varying.into_iter().try_fold(known, |known, varying| self.binary(operator, known, varying))
    }
}
