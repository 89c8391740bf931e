//! Expressions as people type and paste them.
//!
//! What is recorded keeps the meaning that it had when it was taken, so nothing here changes what [`parse`] accepts. Whoever
//! takes a text from a person makes its blanks plain with [`plain`], asks [`question`] whether it can be read in two ways, and
//! passes on the [`notes`].

use std::{borrow::Cow, fmt, ops::Range};

use super::{
    ErrorKind, Function, NamedConstant, ParseError, Statement, Step, grammar::token::shortened, parse,
};

/// At so many places a text is tried as a line of a table.
const COLUMNS_MAX: usize = 4;

/// The text with blanks that only look like ours as blanks, every line break as one, and without signs that nobody sees.
#[must_use]
pub fn plain(text: &str) -> Cow<'_, str> {
    if text.is_ascii() && !text.bytes().any(|byte| matches!(byte, 0x0b | 0x0c)) {
        return Cow::Borrowed(text);
    }
    let plain = text.chars().filter_map(|character| match character {
        // A page break ends a line, too.
        '\u{b}' | '\u{c}' | '\u{85}' | '\u{2028}' | '\u{2029}' => Some('\n'),
        '\t' | '\n' | '\r' => Some(character),
        _ if character.is_whitespace() => Some(' '),
        // Soft hyphens, marks of direction and of byte order, and other signs without a width.
        '\u{ad}'
        | '\u{200b}'..='\u{200f}'
        | '\u{202a}'..='\u{202e}'
        | '\u{2060}'..='\u{2069}'
        | '\u{feff}' => None,
        _ => Some(character),
    });
    Cow::Owned(plain.collect())
}

/// Whether there is nothing to ask or to say about a text: it has none of the signs with which that begins. Files have
/// millions of lines, and almost all are such.
fn is_harmless(text: &str) -> bool {
    let is_harmless = |byte: u8| !matches!(byte, b'!' | b'\t' | b',' | b'g');
    text.bytes().all(is_harmless) && !text.starts_with(['-', '#']) && !text.contains("  ")
}

/// The question to ask where a text is an expression, or nearly one, and can be read in two ways.
#[must_use]
pub fn question(text: &str) -> Option<ParseError> {
    if is_harmless(text) {
        return None;
    }
    let (span, message) = factorials(text).or_else(|| columns(text))?;
    Some(ParseError { kind: ErrorKind::Syntax, span, message })
}

/// `7!!` and `5!=121`.
fn factorials(text: &str) -> Option<(Range<usize>, String)> {
    text.match_indices('!').find_map(|(place, _)| {
        let (before, after) = (text[..place].trim_end(), &text[place + 1..]);
        let start = before.strip_suffix(')').unwrap_or(before.trim_end_matches(is_word)).len();
        let operand = if before.ends_with(')') { "(…)" } else { &before[start..] };
        if operand.is_empty() {
            return None;
        }
        let shown = shortened(operand);
        if after.starts_with('!') {
            let message = format!(
                "`{shown}!!` can be read in two ways: write `({shown}!)!`, or the double factorial as a product, as \
                 in `7*5*3`"
            );
            return Some((start..place + 2, message));
        }
        // In `5 != 121` a blank says what is meant, and only whole numbers have a factorial.
        let is_doubtful = after.starts_with("==")
            || (after.starts_with('=') && before.len() == place && may_be_whole(operand));
        if !is_doubtful {
            return None;
        }
        let right = after.trim_start_matches('=').trim_start();
        let end = text.len() - right.trim_start_matches(is_word).len();
        let right = match &text[text.len() - right.len()..end] {
            "" => "…".to_owned(),
            word => shortened(word),
        };
        let message = format!(
            "`{}` can be read in two ways: write `{shown}! == {right}` or `{shown} != {right}`",
            shortened(&text[start..end])
        );
        Some((start..end, message))
    })
}

fn is_word(character: char) -> bool {
    character.is_ascii_alphanumeric() || matches!(character, '_' | '.')
}

/// Whether an operand may be a whole number, as far as it shows.
fn may_be_whole(operand: &str) -> bool {
    !operand.contains('.') && !NamedConstant::ALL.iter().any(|constant| constant.name() == operand)
}

/// Two columns, of which the second may seem to be a part of the first, as in a table of values and negative numbers.
fn columns(text: &str) -> Option<(Range<usize>, String)> {
    let is_expression = |text: &str| parse(text.trim()).is_ok();
    let gaps = text.match_indices(['\t', ' ']).filter_map(|(at, gap)| {
        let (left, right) = (text[..at].trim_end(), text[at..].trim_start());
        let is_tab = gap == "\t";
        let is_negative = right.starts_with('-') && !right[1..].starts_with([' ', '\t']);
        let begins = right.starts_with(|first: char| first.is_ascii_alphanumeric() || first == '(');
        let is_wide = is_tab || text[at + 1..].starts_with([' ', '\t']);
        let may_part = is_wide && !left.is_empty() && (is_negative || (is_tab && begins));
        may_part.then_some((at, left, right, is_tab))
    });
    // A text is read again for each gap, and where the first few part nothing, no other does.
    gaps.take(COLUMNS_MAX).find_map(|(at, left, right, is_tab)| {
        let are_two = match (is_expression(left), is_expression(right)) {
            (true, true) => true,
            (true, false) | (false, true) => is_tab && !is_expression(text),
            (false, false) => false,
        };
        let what = if is_tab { "a tab" } else { "blanks" };
        let message = format!(
            "{what} before `{}` can part two columns: keep the one with the expressions, or write a single blank",
            shortened(right)
        );
        are_two.then_some((at..at + 1, message))
    })
}

/// What an expression means here, and may not mean to whoever wrote it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Note {
    /// It begins with `- `, like an item of a list.
    LeadingMinus,
    /// It has a logarithm to base 10.
    CommonLogarithm,
    /// It has arguments that look like a number in groups of three digits.
    GroupedArguments,
    /// It is none: a spreadsheet could not compute what stood there.
    SpreadsheetError,
    /// It is a number, a blank and a negative number, like a row of a table.
    NegativeColumn,
}

impl fmt::Display for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::LeadingMinus => "the `- ` at its beginning is a minus; remove it where it is the sign of a list",
            Self::NegativeColumn => "a row like `1 -1` is read as the difference `1 - 1`; of a table, keep only the column with the expressions",
            Self::CommonLogarithm => "`log(x)` is to base 10; the natural logarithm is `ln(x)`",
            Self::GroupedArguments => {
                "a comma parts arguments; a number has none, or `_` between its digits, as in `12_345`"
            }
            Self::SpreadsheetError => {
                "this is what a spreadsheet writes where it cannot compute a cell; it is left out, like every line that \
                 begins with `#`"
            }
        })
    }
}

/// What is worth to be told of an expression, or of a line that is a comment.
pub fn notes(text: &str) -> impl Iterator<Item = Note> {
    let found = if is_harmless(text) {
        [None; 3]
    } else if text.starts_with('#') {
        [is_spreadsheet_error(text).then_some(Note::SpreadsheetError), None, None]
    } else {
        [
            text.starts_with("- ").then_some(Note::LeadingMinus),
            has_common_logarithm(text).then_some(Note::CommonLogarithm),
            has_grouped_arguments(text).then_some(Note::GroupedArguments),
        ]
    };
    found.into_iter().flatten().chain(has_negative_column(text).then_some(Note::NegativeColumn))
}

fn has_negative_column(text: &str) -> bool {
    let is_of_number =
        |character: char| character.is_ascii_digit() || matches!(character, '.' | '-' | '+' | 'e' | 'E');
    let rest = text.trim_start_matches(is_of_number);
    let is_number = |column: &str| {
        column.starts_with(|first: char| first.is_ascii_digit()) && column.chars().all(is_of_number)
    };
    text[..text.len() - rest.len()].ends_with(|last: char| last.is_ascii_digit())
        && rest.strip_prefix(" -").is_some_and(|columns| columns.split(" -").all(is_number))
}

/// `#NAME?`, `#DIV/0!`, `#N/A`, and the same in other languages.
fn is_spreadsheet_error(line: &str) -> bool {
    let is_part = |character: char| character.is_uppercase() || matches!(character, '0' | '/' | '_');
    let word = line.trim_start_matches('#').trim_end_matches(['!', '?']);
    let is_marked = line.ends_with(['!', '?']) || ["N/A", "NV", "N/D"].contains(&word);
    is_marked && !word.is_empty() && word.chars().all(is_part)
}

fn has_common_logarithm(text: &str) -> bool {
    let has_one = |steps: &[Step]| steps.contains(&Step::Call(Function::Log10));
    text.contains("log")
        && match parse(text) {
            Ok(Statement::Plain(expression)) => has_one(expression.steps()),
            Ok(Statement::Range(range)) => has_one(range.body.steps()),
            Err(_) => false,
        }
}

/// Whether three digits follow a comma at once where another comma has a blank behind it, or where they begin with a zero: in
/// `gcd(12,345, 5)` and `lcm(1,000, 2)`.
fn has_grouped_arguments(text: &str) -> bool {
    let is_spaced = text.contains(", ");
    text.match_indices(',').any(|(comma, _)| {
        let (before, after) = (&text[..comma], &text[comma + 1..]);
        let digits = after.bytes().take_while(u8::is_ascii_digit).count();
        let leading = before.bytes().rev().take_while(u8::is_ascii_digit).count();
        (1..=3).contains(&leading) && digits == 3 && (is_spaced || after.starts_with('0'))
    })
}
