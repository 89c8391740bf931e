//! Implements the full grammar with winnow's Pratt parser, which emits postfix steps as it folds.
//!
//! The parser folds operands before operators, which is postfix order, so it builds an expression by pushing
//! onto two lists. Only nesting recurses (parentheses, prefix operators and the right-associative `^`), and
//! each level counts towards [`EXPRESSION_DEPTH_MAX`]. Left-associative chains are parsed in a loop.

mod call;
mod operator;
pub(crate) mod token;

use std::ops::Range;

use winnow::{Parser, combinator::expression, stream::Location};

use self::{
    call::{Callee, call},
    operator::{infix, postfix, prefix},
    token::{
        Parsed, ParserInput, at_keyword, expected, fail, no_match, number, require, rest, shortened,
        take_token, word,
    },
};
use super::{ErrorKind, Expression, LogicFormula, NamedConstant, PostfixStep, Term};
use crate::limits::EXPRESSION_DEPTH_MAX;

/// The tokens that can start an operand, for error messages.
pub(super) const OPERAND: &str = "a number, a name, `(` or `-`";

/// The parser state, which accumulates the expression.
#[derive(Debug)]
pub(super) struct ExpressionBuilder<'t> {
    /// The range variable in scope, if any.
    pub(super) variable: Option<&'t str>,
    depth: usize,
    /// The end offset of the last token, excluding trailing white space.
    pub(super) token_end: usize,
    pub(super) steps: Vec<PostfixStep>,
    formulas: Vec<LogicFormula>,
}

impl<'t> ExpressionBuilder<'t> {
    pub(super) fn new(variable: Option<&'t str>) -> Self {
        Self { variable, depth: 0, token_end: 0, steps: Vec::new(), formulas: Vec::new() }
    }

    /// Returns the expression built so far and starts a new one with `variable` in scope.
    pub(super) fn restart(&mut self, variable: Option<&'t str>) -> Expression {
        let built = std::mem::replace(self, Self::new(variable));
        Expression { steps: built.steps, formulas: built.formulas }
    }

    pub(super) fn steps_len(&self) -> u32 {
        index(self.steps.len())
    }

    pub(super) fn push_formula(&mut self, formula: LogicFormula) -> u32 {
        self.formulas.push(formula);
        index(self.formulas.len() - 1)
    }
}

/// Converts a list length to `u32`. Never saturates: each list entry takes at least one byte of input, and
/// the input is far shorter than 2^32 bytes.
fn index(length: usize) -> u32 {
    u32::try_from(length).unwrap_or(u32::MAX)
}

/// An operand of the Pratt parser: its steps or formula, and its byte range in the source.
#[derive(Debug, Clone)]
pub(super) struct PrattOperand {
    pub(super) kind: OperandKind,
    pub(super) start: usize,
    pub(super) end: usize,
}

#[derive(Debug, Clone, Copy)]
pub(super) enum OperandKind {
    Number(Term),
    /// A boolean operand. `tail` is the right operand of the last comparison, as long as a chain can continue
    /// from it.
    Boolean {
        formula: u32,
        tail: Option<Term>,
    },
}

impl PrattOperand {
    pub(super) fn span(&self) -> Range<usize> {
        self.start..self.end
    }

    pub(super) fn number(&self) -> Parsed<Term> {
        match self.kind {
            OperandKind::Number(term) => Ok(term),
            OperandKind::Boolean { .. } => {
                let message = "expected a number, found something that is true or false".to_owned();
                fail(ErrorKind::Type, self.span(), message)
            }
        }
    }

    pub(super) fn boolean(&self) -> Parsed<u32> {
        match self.kind {
            OperandKind::Boolean { formula, .. } => Ok(formula),
            OperandKind::Number(_) => {
                let message =
                    "expected a comparison, found a number (compare it with something, as in `x != 0`)"
                        .to_owned();
                fail(ErrorKind::Type, self.span(), message)
            }
        }
    }
}

/// Parses the longest prefix of the input that is an expression.
pub(super) fn any_expression(input: &mut ParserInput<'_>) -> Parsed<PrattOperand> {
    expression(operand).prefix(prefix).postfix(postfix).infix(infix).parse_next(input)
}

/// Parses a numeric expression and returns its span.
pub(super) fn value(input: &mut ParserInput<'_>) -> Parsed<Range<usize>> {
    let operand = any_expression(input)?;
    operand.number()?;
    Ok(operand.span())
}

/// Fails with a type error unless the operand is boolean.
pub(super) fn require_boolean(operand: &PrattOperand) -> Parsed<()> {
    operand.boolean().map(|_| ())
}

pub(super) fn enter(input: &mut ParserInput<'_>) -> Parsed<()> {
    input.state.depth += 1;
    if input.state.depth > EXPRESSION_DEPTH_MAX {
        let start = input.current_token_start();
        let message = format!("nested deeper than the limit of {EXPRESSION_DEPTH_MAX}; split the expression");
        return fail(ErrorKind::Depth, start..start + 1, message);
    }
    Ok(())
}

pub(super) fn leave(input: &mut ParserInput<'_>) {
    input.state.depth -= 1;
}

fn operand(input: &mut ParserInput<'_>) -> Parsed<PrattOperand> {
    let start = input.current_token_start();
    match rest(input).bytes().next() {
        Some(b'0'..=b'9') => {
            let step = number(input)?;
            Ok(push_value(input, step, start))
        }
        Some(b'(') => parenthesised(input, start),
        Some(first) if (first.is_ascii_alphabetic() || first == b'_') && !at_keyword(input, "not") => {
            named(input, start)
        }
        _ => no_match(),
    }
}

/// Pushes a step that has no operands.
fn push_value(input: &mut ParserInput<'_>, step: PostfixStep, start: usize) -> PrattOperand {
    let first = input.state.steps_len();
    input.state.steps.push(step);
    let term = Term { first, end: first + 1 };
    PrattOperand { kind: OperandKind::Number(term), start, end: input.state.token_end }
}

fn parenthesised(input: &mut ParserInput<'_>, start: usize) -> Parsed<PrattOperand> {
    enter(input)?;
    take_token(input, 1);
    let mut inner = any_expression(input)?;
    require(input, ")", "an operator or `)`")?;
    leave(input);
    if let OperandKind::Boolean { tail, .. } = &mut inner.kind {
        *tail = None;
    }
    Ok(PrattOperand { kind: inner.kind, start, end: input.state.token_end })
}

fn named(input: &mut ParserInput<'_>, start: usize) -> Parsed<PrattOperand> {
    if at_keyword(input, "for") {
        let message = "a range `for … in …:` may only stand at the very start".to_owned();
        return fail(ErrorKind::Syntax, start..start + 3, message);
    }
    if ["and", "or", "in"].iter().any(|keyword| at_keyword(input, keyword)) {
        return expected(input, OPERAND);
    }
    let (name, span) = word(input)?;
    if Some(name) == input.state.variable {
        return Ok(push_value(input, PostfixStep::Variable(crate::Slot(0)), start));
    }
    if let Some(constant) = NamedConstant::ALL.into_iter().find(|constant| constant.name() == name) {
        return Ok(push_value(input, PostfixStep::Constant(constant), start));
    }
    if let Some(callee) = Callee::named(name) {
        return call(input, &callee, start);
    }
    let hint = if rest(input).starts_with('(') { "function" } else { "constant or variable" };
    let message = format!("`{}` is no known {hint}", shortened(name));
    fail(ErrorKind::Syntax, span, message)
}

/// Returns whether `name` is a keyword, a constant or a function.
pub(super) fn is_reserved(name: &str) -> bool {
    ["and", "or", "not", "for", "in"].contains(&name)
        || NamedConstant::ALL.iter().any(|constant| constant.name() == name)
        || Callee::named(name).is_some()
}
