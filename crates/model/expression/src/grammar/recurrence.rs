//! Parses the end of a header that carries variables from point to point: `with (a, b) = (0, 1) then (b, a + b)`.

use winnow::{error::ErrMode, stream::Location};

use crate::{
    Expression, Recurrence,
    error::ErrorCause,
    grammar::{
        binding::equals_sign,
        distinct_name, enter, leave, numeric_part, numeric_parts,
        scope::ScopeMark,
        token::{
            Parsed, ParserFailure, ParserInput, at_keyword, expected_because, fail_because, require_because,
            rest, take_token,
        },
    },
    limits::BOUND_NAMES_MAX,
};

/// Parses from `with` on, and leaves the variables in scope. `outside` is the scope around the header.
pub(crate) fn recurrence(input: &mut ParserInput<'_>, outside: ScopeMark) -> Parsed<Recurrence> {
    input.state.note_extension(input.current_token_start(), "with".len());
    enter(input)?;
    take_token(input, "with".len());
    let count = names(input, outside)?;
    equals_sign(input)?;
    let starts = starts(input, outside, count)?;
    if !at_keyword(input, "then") {
        let what = "an operator or `then`, as in `with s = 0 then s + n`";
        return expected_because(input, ErrorCause::InHeader, what);
    }
    take_token(input, "then".len());
    let nexts = tuple(input, count)?;
    leave(input);
    if at_keyword(input, "if") || rest(input).starts_with(',') {
        let what = "`:`, because `with` ends a header; several variables are written `with (a, b) = (0, 1) then \
                    (b, a + b)`";
        return expected_because(input, ErrorCause::Explained, what);
    }
    Ok(Recurrence { starts, nexts })
}

/// Parses and binds `a` or `(a, b)`, and returns the number of names.
fn names(input: &mut ParserInput<'_>, outside: ScopeMark) -> Parsed<usize> {
    if !rest(input).starts_with('(') {
        let name = distinct_name(input, outside)?;
        input.state.scope.bind_variable(name);
        return Ok(1);
    }
    let mut count = 0;
    while count == 0 || rest(input).starts_with(',') {
        if count == BOUND_NAMES_MAX {
            let comma = input.current_token_start();
            let message = format!("`with` has more than the limit of {BOUND_NAMES_MAX} variables; use fewer");
            return fail_because(ErrorCause::Explained, comma..comma + 1, message);
        }
        take_token(input, 1);
        let name = distinct_name(input, outside)?;
        input.state.scope.bind_variable(name);
        count += 1;
    }
    require_because(input, ")", ErrorCause::Explained, "`,` or `)`")?;
    Ok(count)
}

/// Parses the values before the first point, which see no name of the header.
fn starts(input: &mut ParserInput<'_>, outside: ScopeMark, count: usize) -> Parsed<Vec<Expression>> {
    let offset = input.current_token_start();
    let text = rest(input);
    let hidden = input.state.scope.hide_since(outside);
    let starts = tuple(input, count);
    if let Err(ErrMode::Cut(ParserFailure(Some(error)))) = &starts
        && error.cause == ErrorCause::UnknownName
        && let Some(name) = text.get(error.span.start - offset..error.span.end - offset)
        && hidden.contains(&name)
    {
        let message = format!("`{name}` has no value before the first point; use it after `then`");
        return fail_because(ErrorCause::Explained, error.span.clone(), message);
    }
    let starts = starts?;
    for name in hidden {
        input.state.scope.bind_variable(name);
    }
    Ok(starts)
}

/// Parses one value for each of `count` variables. Several stand in parentheses.
fn tuple(input: &mut ParserInput<'_>, count: usize) -> Parsed<Vec<Expression>> {
    if count == 1 {
        return Ok(vec![numeric_part(input)?.expression]);
    }
    let start = input.current_token_start();
    require_because(input, "(", ErrorCause::Explained, &format!("`(` and {count} values"))?;
    let values = numeric_parts(input)?;
    require_because(input, ")", ErrorCause::InHeader, "an operator, `,` or `)`")?;
    if values.len() != count {
        let message = format!("expected a value for each of the {count} variables, found {}", values.len());
        return fail_because(ErrorCause::Explained, start..input.state.token_end, message);
    }
    Ok(values)
}
