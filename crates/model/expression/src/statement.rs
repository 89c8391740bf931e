//! Parses a whole statement: its leading `let`s, and then a `for`, a `find` or an expression.

use std::ops::Range;

use winnow::stream::Location;

use crate::{
    BinaryOperator, Dialect, ErrorKind, Expression, Feature, Form, LogicFormula, PostfixStep, Term, Values,
    folding::{ConstantBounds, FoldFault, Folded, fold, fold_constants},
    grammar::binding::binding,
    grammar::complete_expression,
    grammar::header::{LocatedHeader, header},
    grammar::token::{Parsed, ParserInput, at_keyword, fail, rest, take_token},
    inlining::inline_definitions,
    parts::with_inner,
    scan::{Goal, Scan, box_sides},
};

/// A parsed input.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Statement {
    Plain(Expression),
    /// A `for` whose text the [basic grammar](crate::parse_basic) accepts.
    Range(RangeStatement),
    /// Any other `for`, or a `find`.
    Scan(Box<Scan>),
}

/// `for VARIABLE in FIRST..=LAST: BODY`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RangeStatement {
    pub variable: String,
    pub first: i128,
    /// Inclusive, and at least `first`.
    pub last: i128,
    /// The byte range of the body in the source.
    pub body_span: Range<usize>,
    /// Always boolean.
    pub body: Expression,
}

impl RangeStatement {
    pub(crate) fn scan(self, dialect: Dialect) -> Scan {
        Scan { dialect, ..Scan::of_range(&self.variable, self.first..=self.last, self.body) }
    }
}

impl Statement {
    /// Returns all expressions in the statement, at any depth. The body of a function comes once, however often it is
    /// called.
    #[must_use]
    pub fn expressions(&self) -> Vec<&Expression> {
        with_inner(match self {
            Self::Plain(expression) => vec![expression],
            Self::Range(range) => vec![&range.body],
            Self::Scan(scan) => scan.parts(),
        })
    }
}

/// A statement whose leading `let`s still stand apart from a plain expression.
#[derive(Debug)]
pub(crate) struct StatementParts {
    /// The values of the leading `let`s. Empty unless `rest` is plain.
    pub(crate) constants: Vec<Expression>,
    /// The offset after the leading `let`s.
    pub(crate) rest_start: usize,
    pub(crate) rest: Statement,
}

impl StatementParts {
    pub(crate) fn joined(self) -> Statement {
        let Statement::Plain(innermost) = self.rest else { return self.rest };
        let wrap = |body: Expression, value: Expression| {
            let root = (!body.is_value()).then_some(LogicFormula::Form(Term { first: 0, end: 1 }));
            let steps = vec![PostfixStep::Form(Box::new(Form::Let { value, body }))];
            Expression { steps, formulas: root.into_iter().collect() }
        };
        Statement::Plain(self.constants.into_iter().rev().fold(innermost, wrap))
    }
}

pub(crate) fn statement(input: &mut ParserInput<'_>) -> Parsed<StatementParts> {
    let mut parts = written_statement(input)?;
    match &mut parts.rest {
        Statement::Plain(expression) if input.state.dialect.has_feature(Feature::INLINING) => {
            inline_definitions(&mut parts.constants, None, expression);
        }
        Statement::Scan(scan) => scan.inline_definitions(),
        _ => {}
    }
    Ok(parts)
}

/// Like [`statement`], but leaves all calls as they are.
pub(crate) fn written_statement(input: &mut ParserInput<'_>) -> Parsed<StatementParts> {
    let mut constants = Vec::new();
    while at_keyword(input, "let") {
        constants.extend(binding(input)?);
    }
    let rest_start = input.current_token_start();
    let rest = if at_keyword(input, "for") {
        take_token(input, "for".len());
        search(input, Goal::Holds, std::mem::take(&mut constants))?
    } else if at_keyword(input, "find") {
        input.state.note_extension(rest_start, "find".len());
        take_token(input, "find".len());
        search(input, Goal::Find, std::mem::take(&mut constants))?
    } else {
        complete_expression(input)?;
        Statement::Plain(input.state.take_expression())
    };
    Ok(StatementParts { constants, rest_start, rest })
}

/// Parses what follows `for` or `find`.
fn search(input: &mut ParserInput<'_>, goal: Goal, constants: Vec<Expression>) -> Parsed<Statement> {
    let located = header(input, true)?;
    let known = fold_constants(&constants);
    check_bounds(input, &located, &known)?;
    // The operand's own span would omit a leading `not`, sign or parenthesis, which is part of the body.
    let start = input.current_token_start();
    let body_span = start..start + rest(input).trim_end().len();
    complete_expression(input)?.boolean()?;
    let body = input.state.take_expression();
    let header = located.header;
    let box_sides = box_sides(&header, &known);
    if let (None, [variable], [values]) = (&input.state.extension, &header.variables[..], &box_sides[..]) {
        let variable = variable.name.clone();
        let first = *values.start();
        let last = *values.end();
        return Ok(Statement::Range(RangeStatement { variable, first, last, body_span, body }));
    }
    Ok(Statement::Scan(Box::new(Scan::new(input.state.dialect, constants, header, box_sides, goal, body))))
}

/// Fails if a constant bound is too large, or if a constant range is empty.
fn check_bounds(input: &mut ParserInput<'_>, located: &LocatedHeader, known: &[Folded]) -> Parsed<()> {
    for (variable, spans) in located.header.variables.iter().zip(&located.spans) {
        if !matches!(variable.values, Values::Range { .. } | Values::Open { .. }) {
            continue;
        }
        for (bound, span) in variable.values.parts().into_iter().zip([&spans.first, &spans.end]) {
            let value = fold(bound, known);
            let may_be_far = *span == spans.end && input.state.dialect.has_feature(Feature::FAR_ENDS);
            if value == Err(FoldFault::Overflow) && !may_be_far {
                let message = "the bound of a range must lie between -2^127 and 2^127 - 1, and so must every step \
                               on the way to it";
                return fail(ErrorKind::Syntax, span.clone(), message.to_owned());
            }
            if value.is_err() || !bound.steps().iter().all(is_basic_in_bound) {
                input.state.note_extension(span.start, span.len());
            }
        }
        if let Some(bounds) = ConstantBounds::of(variable, known)
            && bounds.values().is_none()
        {
            let ConstantBounds { first, end, .. } = bounds;
            let message = format!("the range from {first} to {end} holds no value; swap or widen its bounds");
            return fail(ErrorKind::Syntax, spans.first.start..spans.end.end, message);
        }
    }
    Ok(())
}

/// In the basic grammar, a bound has only integers and `+ - * ^`.
fn is_basic_in_bound(step: &PostfixStep) -> bool {
    use BinaryOperator as B;
    matches!(
        step,
        PostfixStep::Integer(_)
            | PostfixStep::Number(_)
            | PostfixStep::Negate
            | PostfixStep::Binary(B::Add | B::Subtract | B::Multiply | B::Power)
    )
}
