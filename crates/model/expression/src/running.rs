//! Runs a parser over a text: checks the length first, and turns a failure into an error with a hint.

use winnow::{
    LocatingSlice,
    error::ErrMode,
    stream::{Location, Stateful},
};

use crate::{
    Dialect, ErrorKind, Feature, ParseError,
    grammar::ExpressionBuilder,
    grammar::scope::NameScope,
    grammar::token::{Parsed, ParserFailure, ParserInput, shortened, skip_space},
    hints,
    limits::EXPRESSION_BYTES_MAX,
};

/// In the basic dialect, the first construct that it lacks is a syntax error.
pub(crate) fn run_in<'t, T>(
    text: &'t str,
    dialect: Dialect,
    scope: NameScope<'t>,
    parser: impl FnOnce(&mut ParserInput<'t>) -> Parsed<T>,
) -> Result<T, ParseError> {
    check_length(text)?;
    let (outcome, state) = run_without_hints(text, dialect, scope, parser);
    if let Some(span) = state.extension.filter(|_| !dialect.has_feature(Feature::FORMS)) {
        let message = format!("`{}` is not available here", shortened(&text[span.clone()]));
        return Err(ParseError::new(ErrorKind::Syntax, span, message));
    }
    outcome.map_err(|error| hints::add_hint(text, dialect, &state.scope.names(), error))
}

/// Runs `parser` on `text`. Also returns the state in which the parser stopped.
pub(crate) fn run_without_hints<'t, T>(
    text: &'t str,
    dialect: Dialect,
    scope: NameScope<'t>,
    parser: impl FnOnce(&mut ParserInput<'t>) -> Parsed<T>,
) -> (Result<T, ParseError>, ExpressionBuilder<'t>) {
    let mut input =
        Stateful { input: LocatingSlice::new(text), state: ExpressionBuilder::new(dialect, scope) };
    skip_space(&mut input);
    let parsed = parser(&mut input);
    (to_parse_result(parsed, input.current_token_start()), input.state)
}

pub(crate) fn to_parse_result<T>(parsed: Parsed<T>, offset: usize) -> Result<T, ParseError> {
    parsed.map_err(|error| match error {
        ErrMode::Backtrack(ParserFailure(Some(found))) | ErrMode::Cut(ParserFailure(Some(found))) => *found,
        // The parser failed without a more specific error.
        _ => ParseError::new(ErrorKind::Syntax, offset..offset, "expected an expression".to_owned()),
    })
}

fn check_length(text: &str) -> Result<(), ParseError> {
    if text.len() <= EXPRESSION_BYTES_MAX {
        return Ok(());
    }
    let message = format!(
        "the expression has {} bytes, more than the limit of {EXPRESSION_BYTES_MAX}; split it",
        text.len()
    );
    Err(ParseError::new(ErrorKind::Length, 0..0, message))
}
