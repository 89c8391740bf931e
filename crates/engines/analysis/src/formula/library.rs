//! Writes out the functions of the [library](expression::library).

use std::iter::once;

use expression::{
    Comparison, Dialect, Function, PostfixStep, StatementTree, TreeRoot,
    library::{Meaning, Primitive, Row},
};
use job::expressions::{Message, RefusalKind, Words};

use super::{Builder, Term};
use crate::{
    host::{Failure, Result, refused, undefined},
    numbers::IntervalError,
    special::{
        Special,
        confluent::{Confluent, Cut, Kind, ShortFraction},
    },
};

/// Names the function whose formula has no value. The user has not written that formula, and the function may have a value
/// where the formula has none.
pub(crate) fn failure_of_call(function: Function, failure: Failure) -> Failure {
    let Failure::Value(IntervalError::Undefined(reason)) = failure else { return failure };
    let needs_natural = matches!(function, Function::Library(function) if function.row().needs_natural_x);
    let words = match reason {
        Words::LogarithmNegative if needs_natural => Words::OnlyNaturalOrders,
        Words::DivisionByZero | Words::AtPole => Words::CallAtPole,
        Words::LogarithmNegative | Words::RootNegative | Words::AboveOne => Words::CallNotReal,
        _ => Words::CallNotComputed,
    };
    let reason = (words == Words::CallNotComputed).then(|| reason.into());
    refused(
        RefusalKind::Undefined,
        Message::Words(words, once(function.name().into()).chain(reason).collect()),
    )
}

impl Builder {
    pub(super) fn library_call(&mut self, row: &Row, arguments: &[Term]) -> Result<Term> {
        let x = arguments[0];
        let exact = self.exact_value(x);
        if row.needs_natural_x && (!self.is_real(x) || exact.is_some_and(|x| !x.is_integer() || *x < 0)) {
            return Err(refused(
                RefusalKind::Undefined,
                Words::OnlyNaturalOrders.of([row.function.name.into()]),
            ));
        }
        let is_zero = exact.map(|x| *x == 0);
        let general = match row.meaning {
            Meaning::Formula(text) => self.written(text, arguments)?,
            Meaning::Primitive(primitive) => self.primitive(primitive, arguments),
        };
        let Some(text) = row.at_zero.filter(|_| is_zero != Some(false)) else { return Ok(general) };
        let at_zero = self.written(text, arguments)?;
        if is_zero == Some(true) {
            return Ok(at_zero);
        }
        let zero = self.exact(0);
        let condition = self.compare(Comparison::Equal, x, zero)?;
        Ok(self.select(condition, at_zero, general))
    }

    /// Builds a formula of the library.
    fn written(&mut self, text: &str, arguments: &[Term]) -> Result<Term> {
        let malformed = || undefined(Words::Malformed);
        self.steps += text.len();
        let tree = StatementTree::parse(&format!("let x = 0: let y = 0: {text}"), Dialect::default());
        let Ok(TreeRoot::Expression(body)) = tree.map(|tree| tree.root) else { return Err(malformed()) };
        let mut stack = Vec::new();
        for step in body.steps() {
            let operands = stack.split_off(stack.len() - step.operands());
            stack.push(match step {
                PostfixStep::Integer(value) => self.exact(*value),
                PostfixStep::Constant(constant) => self.constant(*constant),
                PostfixStep::Variable(slot) => arguments[slot.0 as usize],
                PostfixStep::Negate => self.negate(operands[0]),
                PostfixStep::Binary(operator) => self.binary(*operator, operands[0], operands[1])?,
                PostfixStep::Call(function) => self.call(*function, &operands)?,
                PostfixStep::Number(_) | PostfixStep::Form(_) => return Err(malformed()),
            });
        }
        stack.pop().ok_or_else(malformed)
    }

    fn primitive(&mut self, primitive: Primitive, arguments: &[Term]) -> Term {
        let kind = match primitive {
            Primitive::Sinc => return self.special(Special::Sinc, arguments),
            Primitive::Polylog => return self.special(Special::Polylog, arguments),
            Primitive::Erfc => Kind::Erfc,
            Primitive::Si => Kind::Si,
            Primitive::Ci => Kind::Ci,
            Primitive::Ei => Kind::Ei,
            Primitive::BesselI => Kind::BesselI,
            Primitive::BesselK => Kind::BesselK,
            Primitive::BesselY => Kind::BesselY,
            Primitive::StruveH => Kind::StruveH,
        };
        self.confluent(kind, arguments)
    }

    /// An order comes before the argument, as in the language.
    pub(super) fn confluent(&mut self, kind: Kind, arguments: &[Term]) -> Term {
        let is_real = arguments.iter().all(|argument| self.is_real(*argument));
        let mut function =
            Confluent { kind, order: None, cut: if is_real { Cut::Real } else { Cut::Principal } };
        let [order, z] = *arguments else { return self.special(Special::Confluent(function), arguments) };
        if self.nodes[order.0].is_integer && !matches!(kind, Kind::BesselK | Kind::BesselY) {
            function.cut = Cut::Absent;
        }
        let reflected = self.reflected_order(order).filter(|_| kind != Kind::StruveH);
        let order = reflected.map_or(order, |(_, size)| size);
        function.order = self.exact_value(order).and_then(ShortFraction::of);
        let value = self.special(Special::Confluent(function), &[z, order]);
        match (kind, reflected) {
            (Kind::BesselJ | Kind::BesselY, Some((sign, _))) => self.multiply(sign, value),
            _ => value,
        }
    }
}
