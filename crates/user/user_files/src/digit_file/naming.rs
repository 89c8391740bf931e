//! Names the constant of a file that comes without one, by the beginning of the file. A list of expressions has none.

use std::cmp::Reverse;

use job::{
    claims::{ClaimedConstant, Radix},
    digits::Constant,
};

use super::{
    characters::{LONG_RUN_DIGITS, groups, leading_digits},
    likeness::{Likeness, NumberLead, SAMPLE_DIGITS, constant_of_spot},
    lines::{DigitLine, TextCursor},
    literals::NumberLiteral,
    opening::{self, BareDigits, NumberOpening},
    simple_forms,
};

fn lines<'c>(cursor: &'c TextCursor<'_>) -> impl Iterator<Item = DigitLine<'c>> {
    cursor.lines().take_while(|line| !is_statement(line.text))
}

/// Prefers a named constant to a closed form.
pub(super) fn any_constant(cursor: &TextCursor<'_>) -> Option<ClaimedConstant> {
    named_constant(cursor, 0).or_else(|| in_column(cursor)).map(Into::into).or_else(|| by_values(cursor))
}

/// Names the closed form of the longest known number, unless that and all others may be failed attempts at a named constant.
fn by_values(cursor: &TextCursor<'_>) -> Option<ClaimedConstant> {
    let known = || {
        let literals = lines(cursor).flat_map(|line| NumberLiteral::all(line.text));
        literals.filter_map(|literal| Some((constant_of(&literal)?, literal)))
    };
    let (constant, longest) = known().min_by_key(|(_, literal)| Reverse(literal.value.digits.len()))?;
    let is_common = |named: &Constant| known().all(|(_, literal)| is_attempt_at(*named, &literal));
    let attempted = simple_forms::named_constants().find(|named| is_attempt_at(*named, &longest));
    Some(attempted.filter(is_common).map_or(constant, Into::into))
}

/// Whether a number has the name of a constant, or its decimals behind any sign and integer part.
fn is_attempt_at(constant: Constant, literal: &NumberLiteral) -> bool {
    literal.label.named == Some(constant) || literal.value.has_decimals_of(constant)
}

fn constant_of(literal: &NumberLiteral) -> Option<ClaimedConstant> {
    simple_forms::find(&literal.value)
        .filter(|found| found.spare_digits.is_none())
        .map(|found| found.constant)
}

/// Names the constant of the first among the longest numbers.
pub(super) fn named_constant(cursor: &TextCursor<'_>, digits_min: usize) -> Option<Constant> {
    let likeness = Likeness::unclaimed();
    let mut best: Option<(usize, Constant)> = None;
    for line in lines(cursor) {
        // A row is better evidence than a place that spells a constant.
        if let [place, digits] = groups(line.text).take(3).collect::<Vec<_>>()[..]
            && digits.len() >= digits_min
        {
            best = best.or(constant_of_spot(place, digits).map(|constant| (LONG_RUN_DIGITS, constant)));
        }
        let mut from = 0;
        while let Some(opening) = opening::find(&line, from, &likeness, BareDigits::All) {
            let is_longer = opening.digits >= best.map_or(digits_min, |(digits, _)| digits + 1);
            if is_longer && let Some(constant) = constant_at(&line, &opening) {
                best = Some((opening.digits, constant));
            }
            from = opening.at.max(opening.begins + 1);
        }
        if best.is_some_and(|(digits, _)| digits >= SAMPLE_DIGITS) {
            break;
        }
    }
    best.map(|(_, constant)| constant)
}

/// Returns the constant that a number spells, unless it has the value of another: 0.7071… is no misplaced sqrt(50).
fn constant_at(line: &DigitLine<'_>, opening: &NumberOpening) -> Option<Constant> {
    let recognised = opening.recognised?;
    let has_value = opening.radix == Radix::Decimal
        && !recognised.is_doubled
        && matches!(&opening.lead, NumberLead::Point(integer) if !integer.is_empty());
    let literal = has_value.then(|| NumberLiteral::at(line.text, opening.at - 1)).flatten();
    let is_as_spelled = |it: &NumberLiteral| {
        recognised.has_integer_part && !it.value.is_negative && it.suffix.exponent.unwrap_or(0) == 0
    };
    match literal.filter(|it| !is_as_spelled(it)).as_ref().and_then(constant_of) {
        Some(constant) => constant.named(),
        None => recognised.constant,
    }
}

/// Recognises digits that stand one in each line behind their index, as in a b-file of the OEIS.
fn in_column(cursor: &TextCursor<'_>) -> Option<Constant> {
    let digit_of = |line: DigitLine<'_>| match groups(line.text).take(3).collect::<Vec<_>>()[..] {
        [_, [digit]] => Some(*digit),
        _ => None,
    };
    let rows = lines(cursor).filter(|line| !line.is_filler()).map(digit_of).skip_while(Option::is_none);
    let digits: Vec<u8> = rows.map_while(|digit| digit).take(SAMPLE_DIGITS).collect();
    Likeness::unclaimed().recognise(None, &digits, Radix::Decimal)?.constant
}

/// Whether a line is an expression that compares, or that passes a number with a point to a function.
fn is_statement(line: &[u8]) -> bool {
    let has_argument = |text: &str| {
        text.split('(')
            .skip(1)
            .any(|argument| argument[leading_digits(argument.as_bytes())..].starts_with('.'))
    };
    let compares = |text: &str| ["<", ">", "==", "!="].iter().any(|sign| text.contains(sign));
    // The basic grammar has no `gamma`, so a heading such as `gamma(0.25)` is not taken for a statement.
    str::from_utf8(line).is_ok_and(|text| {
        (compares(text) && expression::parse(text).is_ok())
            || (has_argument(text) && expression::parse_basic(text).is_ok())
    })
}
