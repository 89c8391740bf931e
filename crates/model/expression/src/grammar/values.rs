//! Parses the values of a variable in a header: a range, `divisors(n)` and its relatives, or a list.

use std::ops::Range;

use winnow::stream::Location;

use crate::{
    Expression, Feature, Values,
    error::ErrorCause,
    grammar::{
        call::{ANOTHER_ARGUMENT, open},
        enter, leave, numeric_part, numeric_parts,
        token::{
            Parsed, ParserInput, expected_because, fail_because, require, require_because, rest,
            starts_with_keyword, take_token, word_ahead,
        },
    },
};

/// The words that name the values of a variable.
pub(crate) const LIST_WORDS: [&str; 3] = ["divisors", "prime_factors", "digits"];

pub(super) const END_IS_MISSING: &str =
    "`..=` needs an end; an open range is written without `=`, as in `1..`";

/// Where the bounds of a range stand in the source. Both are the whole of any other values.
#[derive(Debug)]
pub(crate) struct BoundSpans {
    pub(crate) first: Range<usize>,
    pub(crate) end: Range<usize>,
}

/// Parses what follows `in`.
pub(crate) fn values(input: &mut ParserInput<'_>, may_be_open: bool) -> Parsed<(Values, BoundSpans)> {
    let start = input.current_token_start();
    let word = word_ahead(input);
    let has_lists = input.state.dialect.has_feature(Feature::LISTS);
    let values = if has_lists && rest(input).starts_with('[') {
        list(input)?
    } else if has_lists && LIST_WORDS.contains(&word) && input.state.scope.resolve(word).is_none() {
        named_list(input, word)?
    } else if has_lists && rest(input).starts_with('{') {
        return expected_because(input, ErrorCause::Explained, "a range, or a list as in `[1, 2, 3]`");
    } else {
        return range(input, may_be_open);
    };
    input.state.note_extension(start, 1);
    let span = start..input.state.token_end;
    Ok((values, BoundSpans { first: span.clone(), end: span }))
}

fn range(input: &mut ParserInput<'_>, may_be_open: bool) -> Parsed<(Values, BoundSpans)> {
    let start = input.current_token_start();
    if input.state.dialect.has_feature(Feature::ANALYSIS) && rest(input).starts_with("..") {
        let message = "this range needs a start; only the one variable of `integral`, `sum` and `product` may go without";
        return fail_because(ErrorCause::Explained, start..start + "..".len(), message.to_owned());
    }
    let first = numeric_part(input)?;
    let includes_end = rest(input).starts_with("..=");
    let dots = if includes_end { "..=" } else { ".." };
    let dots_start = input.current_token_start();
    require_because(input, dots, ErrorCause::InHeader, "an operator, `..` or `..=`")?;
    if input.state.dialect.has_feature(Feature::OPEN_RANGES) && is_open_end(input, rest(input)) {
        let span = dots_start..dots_start + dots.len();
        if includes_end {
            return fail_because(ErrorCause::Explained, span, END_IS_MISSING.to_owned());
        }
        if !may_be_open {
            let message = if input.state.dialect.has_feature(Feature::ANALYSIS) {
                "this range needs an end; only the first variable of `for`, `find`, `first`, `exists` and `all`, and \
                 the one variable of `integral`, `sum` and `product`, may go without"
            } else {
                "this range needs an end; only the first variable of `for`, `find`, `first`, `exists` and `all` may \
                 go without"
            };
            return fail_because(ErrorCause::Explained, span, message.to_owned());
        }
        input.state.note_extension(dots_start, dots.len());
        return Ok((Values::Open { first: first.expression }, BoundSpans { first: first.span, end: span }));
    }
    let end = numeric_part(input)?;
    if !includes_end {
        input.state.note_left_out_end(start, &end);
    }
    let values = Values::Range { first: first.expression, end: end.expression, includes_end };
    Ok((values, BoundSpans { first: first.span, end: end.span }))
}

/// Returns whether `text`, which follows the dots of a range, has no bound. `if` and `with` may also begin one.
pub(super) fn is_open_end(input: &mut ParserInput<'_>, text: &str) -> bool {
    if let Some(word) = ["if", "with"].into_iter().find(|word| starts_with_keyword(text, word)) {
        let is_form = word == "if" && has_several_arguments(text[word.len()..].trim_ascii_start());
        return !is_form && input.state.scope.resolve(word).is_none();
    }
    text.starts_with([':', ','])
}

/// Returns whether `text` begins with a parenthesis that directly holds a comma.
pub(crate) fn has_several_arguments(text: &str) -> bool {
    let Some(inner) = text.strip_prefix('(') else { return false };
    let mut depth = 0_usize;
    for byte in inner.bytes() {
        match (byte, depth) {
            (b',', 0) => return true,
            (b')', 0) => return false,
            (b'(', _) => depth += 1,
            (b')', _) => depth -= 1,
            _ => {}
        }
    }
    false
}

fn list(input: &mut ParserInput<'_>) -> Parsed<Values> {
    enter(input)?;
    take_token(input, 1);
    if rest(input).starts_with(']') {
        return expected_because(input, ErrorCause::Explained, "at least one value in the list");
    }
    let items = numeric_parts(input)?;
    if rest(input).starts_with("..") {
        return expected_because(input, ErrorCause::Explained, "`,` or `]`, because a range has no brackets");
    }
    require_because(input, "]", ErrorCause::InHeader, "an operator, `,` or `]`")?;
    leave(input);
    Ok(Values::List(items))
}

/// Parses a call of one of [`LIST_WORDS`].
fn named_list(input: &mut ParserInput<'_>, word: &str) -> Parsed<Values> {
    let start = input.current_token_start();
    take_token(input, word.len());
    open(input, word)?;
    let arguments = numeric_parts(input)?;
    require(input, ")", ANOTHER_ARGUMENT)?;
    leave(input);
    let count = arguments.len();
    let mut arguments = arguments.into_iter();
    match (word, arguments.next(), count) {
        ("divisors", Some(number), 1) => Ok(Values::Divisors(number)),
        ("prime_factors", Some(number), 1) => Ok(Values::PrimeFactors(number)),
        ("digits", Some(number), 1 | 2) => Ok(Values::Digits {
            number,
            base: arguments.next().unwrap_or_else(|| Expression::of_integer(10)),
        }),
        _ => {
            let takes = if word == "digits" { "one argument or two" } else { "one argument" };
            let message = format!("`{word}` takes {takes}, found {count}");
            fail_because(ErrorCause::SurplusArgument, start..input.state.token_end, message)
        }
    }
}
