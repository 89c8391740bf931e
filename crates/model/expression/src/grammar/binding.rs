//! Parses `let NAME = value` and `let NAME(a, b) = body`.
//!
//! A name is not in scope in its own definition, so no function can call itself.

use std::sync::Arc;

use winnow::stream::Location;

use super::token::{expected_because, fail_because, require_because};
use crate::{
    ErrorKind, Expression,
    error::ErrorCause,
    grammar::{
        any_part, distinct_name, enter, new_name, numeric_part,
        scope::{DeclaredFunction, NameMeaning},
        token::{Parsed, ParserInput, fail, rest, take_token},
    },
    limits::BOUND_NAMES_MAX,
};

/// Words that `let` cannot bind, because the statement after it may need them.
const STATEMENT_WORDS: [&str; 3] = ["let", "if", "find"];

#[derive(Debug)]
pub(crate) enum Defined {
    Value(Expression),
    Function(DeclaredFunction),
}

/// Parses a definition, from `let` to the end of its value. Binds nothing.
pub(crate) fn definition<'t>(input: &mut ParserInput<'t>) -> Parsed<(&'t str, Defined)> {
    input.state.note_extension(input.current_token_start(), "let".len());
    enter(input)?;
    take_token(input, "let".len());
    let (name, span) = new_name(input)?;
    if STATEMENT_WORDS.contains(&name) {
        return fail(ErrorKind::Syntax, span, format!("`{name}` already has a meaning; choose another name"));
    }
    if rest(input).starts_with('(') {
        return Ok((name, Defined::Function(function(input, name)?)));
    }
    equals_sign(input)?;
    Ok((name, Defined::Value(numeric_part(input)?.expression)))
}

/// Parses a definition with its `:`, and leaves the name in scope as a level of nesting. Returns the value, unless it
/// defines a function.
pub(crate) fn binding(input: &mut ParserInput<'_>) -> Parsed<Option<Expression>> {
    let (name, defined) = definition(input)?;
    if rest(input).is_empty() {
        return expected_because(
            input,
            ErrorCause::Explained,
            "`:` and what uses the name, as in `let x = 3: x^2`",
        );
    }
    require_because(input, ":", ErrorCause::InHeader, "an operator or `:`")?;
    Ok(match defined {
        Defined::Value(value) => {
            input.state.scope.bind_variable(name);
            Some(value)
        }
        Defined::Function(function) => {
            input.state.scope.bind(name, function);
            None
        }
    })
}

impl Defined {
    /// Returns a meaning with which later lines can be parsed, but not evaluated.
    pub(crate) fn outline(self) -> NameMeaning {
        match self {
            Self::Value(_) => NameMeaning::Variable(crate::Slot(u32::MAX)),
            Self::Function(function) => {
                let formulas = function.body.formulas().last().copied().into_iter().collect();
                let body = Arc::new(Expression { steps: Vec::new(), formulas });
                NameMeaning::Function(DeclaredFunction { body, ..function })
            }
        }
    }
}

/// Parses `(a, b) = body`.
fn function<'t>(input: &mut ParserInput<'t>, name: &'t str) -> Parsed<DeclaredFunction> {
    let mark = input.state.scope.mark();
    let mut parameters = 0;
    while parameters == 0 || rest(input).starts_with(',') {
        if parameters == BOUND_NAMES_MAX {
            let comma = input.current_token_start();
            let message =
                format!("`{name}` has more than the limit of {BOUND_NAMES_MAX} parameters; use fewer");
            return fail_because(ErrorCause::Explained, comma..comma + 1, message);
        }
        take_token(input, 1);
        let parameter = distinct_name(input, mark)?;
        input.state.scope.bind_variable(parameter);
        parameters += 1;
    }
    require_because(input, ")", ErrorCause::Explained, "`,` or `)`")?;
    equals_sign(input)?;
    let outer_deepest = std::mem::replace(&mut input.state.deepest, input.state.depth);
    let outer_function = input.state.defining.replace(name);
    let body_start = input.current_token_start();
    let body = any_part(input)?;
    let remainder_depth = input.state.remainders.take_since(body_start);
    let depth = input.state.deepest - input.state.depth;
    input.state.deepest = outer_deepest;
    input.state.defining = outer_function;
    input.state.scope.return_to(mark);
    Ok(DeclaredFunction {
        captured: mark.variables,
        parameters,
        depth,
        remainder_depth,
        body: Arc::new(body),
    })
}

pub(crate) fn equals_sign(input: &mut ParserInput<'_>) -> Parsed<()> {
    if rest(input).starts_with("==") {
        return expected_because(input, ErrorCause::Explained, "`=` only once");
    }
    require_because(input, "=", ErrorCause::Explained, "`=`")
}
