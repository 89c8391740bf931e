//! Parses the header of a `for`, a `find` or a reducer: `a in 1..=100, b in a..=100 if gcd(a, b) == 1:`.

use std::sync::Arc;

use winnow::stream::Location;

use super::token::{expected_because, fail_because, require_because};
use crate::{
    Expression, Feature, Form, Header, LogicFormula, PostfixStep, RangeVariable, Term,
    error::ErrorCause,
    grammar::{
        boolean_part, distinct_name, enter, index, leave,
        recurrence::recurrence,
        token::{Parsed, ParserInput, at_keyword, is_at_range, rest, take_token},
        values::{BoundSpans, values},
    },
    limits::BOUND_NAMES_MAX,
};

/// A header, and where its bounds stand in the source.
#[derive(Debug)]
pub(crate) struct LocatedHeader {
    pub(crate) header: Header,
    /// One for each variable.
    pub(crate) spans: Vec<BoundSpans>,
}

/// A filter, and the number of variables that it sees.
struct HeaderFilter {
    captured: u32,
    condition: Expression,
}

/// Parses a header with its `:`, and leaves its variables in scope. Each variable after the first is a level of
/// nesting. With `may_stop_early`, the first range needs no end.
pub(crate) fn header(input: &mut ParserInput<'_>, may_stop_early: bool) -> Parsed<LocatedHeader> {
    let mark = input.state.scope.mark();
    let mut variables = Vec::new();
    let mut spans = Vec::new();
    let mut filters: Vec<HeaderFilter> = Vec::new();
    let dialect = input.state.dialect;
    loop {
        let name = distinct_name(input, mark)?;
        if !at_keyword(input, "in") {
            return expected_because(input, ErrorCause::Explained, "`in`");
        }
        take_token(input, "in".len());
        let (values, bounds) = values(input, may_stop_early && variables.is_empty())?;
        let guard = filters.pop_if(|_| dialect.has_feature(Feature::GUARDS)).map(|filter| filter.condition);
        variables.push(RangeVariable { name: name.to_owned(), values, guard });
        spans.push(bounds);
        input.state.scope.bind_variable(name);
        if at_keyword(input, "if") {
            filters.push(filter(input)?);
        }
        if !rest(input).starts_with(',') {
            break;
        }
        next_variable(input, variables.len())?;
    }
    let filter = conjunction(filters, input.state.scope.mark().variables);
    let has_recurrence = dialect.has_feature(Feature::RECURRENCES) && at_keyword(input, "with");
    let recurrence = if has_recurrence { Some(recurrence(input, mark)?) } else { None };
    colon(input)?;
    Ok(LocatedHeader { header: Header { variables, filter, recurrence }, spans })
}

/// Consumes the `:` that ends a header.
pub(super) fn colon(input: &mut ParserInput<'_>) -> Parsed<()> {
    if at_keyword(input, "where") {
        return expected_because(input, ErrorCause::Explained, "`if` before a filter");
    }
    if rest(input).is_empty() || rest(input).starts_with(')') {
        return expected_because(input, ErrorCause::Explained, "`:` and a body");
    }
    require_because(input, ":", ErrorCause::InHeader, "an operator or `:`")
}

fn filter(input: &mut ParserInput<'_>) -> Parsed<HeaderFilter> {
    input.state.note_extension(input.current_token_start(), "if".len());
    enter(input)?;
    take_token(input, "if".len());
    let condition = boolean_part(input)?;
    leave(input);
    Ok(HeaderFilter { captured: input.state.scope.mark().variables, condition })
}

/// Consumes the comma that follows `earlier` variables.
fn next_variable(input: &mut ParserInput<'_>, earlier: usize) -> Parsed<()> {
    let comma = input.current_token_start();
    input.state.note_extension(comma, 1);
    enter(input)?;
    take_token(input, 1);
    if !is_at_range(input) {
        let message = "a comma begins another variable, as in `, b in 1..=9`; write `:` before the body";
        return fail_because(ErrorCause::InHeader, comma..comma + 1, message.to_owned());
    }
    if earlier == BOUND_NAMES_MAX {
        let message = format!("the header has more than the limit of {BOUND_NAMES_MAX} variables; use fewer");
        return fail_because(ErrorCause::Explained, comma..comma + 1, message);
    }
    Ok(())
}

/// Joins the filters that are no guards with `and`, for evaluation with `variables` in scope.
///
/// The forms in an early filter have taken the slots that later variables take too. So each filter becomes a call
/// without arguments, which sees only the variables before it.
fn conjunction(mut filters: Vec<HeaderFilter>, variables: u32) -> Option<Expression> {
    if filters.iter().all(|filter| filter.captured == variables) {
        return filters.pop().map(|filter| filter.condition);
    }
    let mut steps = Vec::new();
    let mut formulas = Vec::new();
    for (first, HeaderFilter { captured, condition }) in (0..).zip(filters) {
        let call = Form::Apply { captured, arguments: Vec::new(), body: Arc::new(condition) };
        steps.push(PostfixStep::Form(Box::new(call)));
        let own = index(formulas.len());
        formulas.push(LogicFormula::Form(Term { first, end: first + 1 }));
        if own > 0 {
            formulas.push(LogicFormula::And(own - 1, own));
        }
    }
    Some(Expression { steps, formulas })
}
