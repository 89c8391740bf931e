//! Parses the expression language that users type, as in `coordinator ask "2 * 2 * 2 * 2 == 16"`.
//!
//! ```text
//! statement  = expression | "for" name "in" bound (".." | "..=") bound ":" expression
//! expression, from the loosest to the tightest:
//!              or    and    not    == != < <= > >=    + -    * / // %    unary -    ^    !
//! operand    = number | constant | variable | function "(" expression { "," expression } ")" | "(" expression ")"
//! number     = 12 | 1_000_000 | 1.5 | 2.5e-9          decimals are exact rationals: 0.1 is one tenth
//! constant   = pi | e | phi | ln2 | catalan | euler_gamma
//! function   = sqrt(x) root(x, n) exp ln log(x) log(x, base) sin cos tan asin acos atan sinh cosh tanh
//!              abs floor ceil gcd(a, b, …) lcm(a, b, …) factorial(n) binomial(n, k) powmod(a, b, m) fib(n) zeta(n)
//!              is_prime(n), which is true or false
//! ```
//!
//! `^` is right-associative and binds tighter than a preceding minus: `-2^2` is `-4`, `2^-1` is one half,
//! `2^3^2` is `2^9`. `//` rounds down and `%` has the sign of its right operand. `log(x)` is to base 10.
//! Comparisons chain: `1 < 2 < 3` is `1 < 2 and 2 < 3`. In a range, `..` excludes the end and `..=` includes
//! it. The bounds are constant integers built with `+ - * ^`, and the variable must not be a reserved name.
//!
//! An expression without a comparison is a value. Arithmetic on booleans is a type error
//! ([`ErrorKind::Type`]). Length and nesting are bounded ([`EXPRESSION_BYTES_MAX`],
//! [`EXPRESSION_DEPTH_MAX`](crate::limits::EXPRESSION_DEPTH_MAX)), so parsing or dropping any input uses a
//! bounded amount of stack.
#![forbid(unsafe_code)]

mod error;
mod grammar;
pub mod hints;
mod integers;
mod kernel;
pub mod limits;
mod range;
mod scan;
pub mod spelling;
mod syntax;
pub mod typed;

use winnow::{
    LocatingSlice,
    error::ErrMode,
    stream::{Location, Stateful},
};

pub use self::{
    error::{ErrorKind, ParseError},
    integers::{Connective, IntegerAlgebra, IntegerReading, is_integer_expression, read_integers},
    scan::{ComparedValue, Goal, Scan, parse_scan},
    syntax::{
        BinaryOperator, Comparison, Expression, Form, Function, Header, IterationResult, LogicFormula,
        NamedConstant, Number, PostfixStep, RangeStatement, RangeVariable, Reducer, Slot, Statement, Term,
    },
};
use self::{
    grammar::token::{Parsed, ParserFailure, ParserInput, at_keyword, expected, rest, skip_space},
    grammar::{ExpressionBuilder, PrattOperand, any_expression, require_boolean},
};
use crate::limits::EXPRESSION_BYTES_MAX;

/// Parses a statement.
///
/// # Errors
/// Returns a [`ParseError`] for the first error in `text`.
pub fn parse(text: &str) -> Result<Statement, ParseError> {
    run(text, None, statement)
}

/// Returns whether [`parse`] would report no syntax error. Several times faster than [`parse`], because it
/// skips the hints.
#[must_use]
pub fn is_expression(text: &str) -> bool {
    let skips_grammar = text.len() > EXPRESSION_BYTES_MAX || is_integer_expression(text);
    skips_grammar
        || !matches!(run_without_hints(text, None, statement).0, Err(error) if error.kind == ErrorKind::Syntax)
}

/// Parses the body of a range: a boolean expression that may use `variable`.
///
/// # Errors
/// Returns a [`ParseError`] for the first error in `text`, or if `variable` is not a valid variable name.
pub fn parse_body(text: &str, variable: &str) -> Result<Expression, ParseError> {
    to_parse_result(range::check_variable(variable, 0..0), 0)?;
    run(text, Some(variable), |input| {
        let operand = complete_expression(input)?;
        require_boolean(&operand)?;
        Ok(input.state.restart(None))
    })
}

/// Parses an expression that has no comparison and may use `variable`.
///
/// # Errors
/// Returns a [`ParseError`] for the first error in `text`, if `text` is boolean, or if `variable` is not a
/// valid variable name.
pub fn parse_value(text: &str, variable: &str) -> Result<Expression, ParseError> {
    to_parse_result(range::check_variable(variable, 0..0), 0)?;
    let expression = run(text, Some(variable), |input| {
        complete_expression(input)?;
        Ok(input.state.restart(None))
    })?;
    if expression.is_value() {
        return Ok(expression);
    }
    let message = "expected a value, found a comparison".to_owned();
    Err(ParseError { kind: ErrorKind::Type, span: 0..text.len(), message })
}

fn run<'t, T>(
    text: &'t str,
    variable: Option<&'t str>,
    parser: impl FnOnce(&mut ParserInput<'t>) -> Parsed<T>,
) -> Result<T, ParseError> {
    if text.len() > EXPRESSION_BYTES_MAX {
        return Err(ParseError {
            kind: ErrorKind::Length,
            span: 0..0,
            message: format!(
                "the expression has {} bytes, more than the limit of {EXPRESSION_BYTES_MAX}; split it",
                text.len()
            ),
        });
    }
    let (outcome, variable) = run_without_hints(text, variable, parser);
    outcome.map_err(|error| hints::add_hint(text, variable, error))
}

/// Runs `parser` on `text`. Also returns the variable that was in scope when the parser stopped.
fn run_without_hints<'t, T>(
    text: &'t str,
    variable: Option<&'t str>,
    parser: impl FnOnce(&mut ParserInput<'t>) -> Parsed<T>,
) -> (Result<T, ParseError>, Option<&'t str>) {
    let mut input = Stateful { input: LocatingSlice::new(text), state: ExpressionBuilder::new(variable) };
    skip_space(&mut input);
    let parsed = parser(&mut input);
    (to_parse_result(parsed, input.current_token_start()), input.state.variable)
}

fn to_parse_result<T>(parsed: Parsed<T>, offset: usize) -> Result<T, ParseError> {
    parsed.map_err(|error| match error {
        ErrMode::Backtrack(ParserFailure(Some(found))) | ErrMode::Cut(ParserFailure(Some(found))) => *found,
        // The parser failed without a more specific error.
        _ => ParseError {
            kind: ErrorKind::Syntax,
            span: offset..offset,
            message: "expected an expression".to_owned(),
        },
    })
}

fn statement(input: &mut ParserInput<'_>) -> Parsed<Statement> {
    if !at_keyword(input, "for") {
        complete_expression(input)?;
        return Ok(Statement::Plain(input.state.restart(None)));
    }
    let header = range::header(input)?;
    // The operand's own span would omit a leading `not`, sign or parenthesis, which is part of the body.
    let start = input.current_token_start();
    let remaining = rest(input);
    let body_span = start..start + remaining.trim_end().len();
    let operand = complete_expression(input)?;
    require_boolean(&operand)?;
    let body = input.state.restart(None);
    Ok(Statement::Range(RangeStatement {
        variable: header.variable,
        first: header.first,
        last: header.last,
        body_span,
        body,
    }))
}

/// Parses an expression that must extend to the end of the input.
fn complete_expression(input: &mut ParserInput<'_>) -> Parsed<PrattOperand> {
    let operand = any_expression(input)?;
    if rest(input).is_empty() { Ok(operand) } else { expected(input, "an operator or the end") }
}
