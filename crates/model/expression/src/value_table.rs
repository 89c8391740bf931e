//! Turns a table of values, such as `table(n in 1..=1000: sigma(n))`, into a list with an expression for each row.
//!
//! No task holds a table, so it is no part of a [`Dialect`].

use std::ops::Range;

use winnow::stream::Location;

use crate::{
    Dialect, ErrorKind, ParseError, Slot, Values,
    error::ErrorCause,
    folding::{ConstantBounds, Folded, fold, fold_constants},
    grammar::{
        TABLE, WHOLE_QUESTION, any_expression,
        binding::binding,
        header::{LocatedHeader, header},
        scope::NameScope,
        token::{
            Parsed, ParserInput, at_keyword, fail, fail_because, range_values, require, rest, take_token,
        },
    },
    limits::{EXPRESSION_BYTES_MAX, TABLE_ROWS_MAX},
    running::{run_in, run_without_hints},
    statement::written_statement,
};

/// A question that is a table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ValueTable {
    pub variable: String,
    /// The body, as it is written.
    pub term: String,
    pub rows: TableRows,
    /// The leading `let`s, each with its `:`.
    definitions: String,
    /// Where `term` reads the variable, ascending.
    uses: Vec<Range<usize>>,
}

/// The values that the variable of a table takes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TableRows {
    /// They follow from the text. Each is an integer, or an item of a list as it is written. Never empty.
    Listed(Vec<String>),
    /// They are the hits of this `find`.
    Found(String),
}

impl ValueTable {
    /// Returns `None` if the text does not begin as a table, or if the user has defined that name.
    #[must_use]
    pub fn parse(text: &str) -> Option<Result<Self, ParseError>> {
        let begins_as_table = || {
            let begin = |input: &mut ParserInput<'_>| leading_lets(input).map(|_| is_at_table(input));
            run_without_hints(text, Dialect::default(), NameScope::default(), begin).0.unwrap_or(false)
        };
        if !text.contains(TABLE) || text.len() > EXPRESSION_BYTES_MAX || !begins_as_table() {
            return None;
        }
        // Each row is one line.
        let line = text.replace(|sign: char| sign.is_ascii_whitespace(), " ");
        Some(run_in(&line, Dialect::default(), NameScope::default(), table))
    }

    /// Returns the expression of each row, one a line. Returns `None` if they are longer than `bytes_max`.
    #[must_use]
    pub fn list(&self, rows: &[String], bytes_max: usize) -> Option<String> {
        let mut list = String::new();
        for value in rows {
            let is_natural = value.bytes().all(|byte| byte.is_ascii_digit());
            list.push_str(&self.definitions);
            let mut copied = 0;
            for span in &self.uses {
                list.push_str(&self.term[copied..span.start]);
                if is_natural {
                    list.push_str(value);
                } else {
                    list.extend(["(", value, ")"]);
                }
                copied = span.end;
            }
            list.extend([&self.term[copied..], "\n"]);
            if list.len() > bytes_max {
                return None;
            }
        }
        Some(list)
    }
}

/// Parses either, for the sake of what the parser's state records.
pub(crate) fn table_or_statement(input: &mut ParserInput<'_>) -> Parsed<()> {
    leading_lets(input)?;
    if is_at_table(input) { header_and_term(input).map(drop) } else { written_statement(input).map(drop) }
}

/// Returns their values.
pub(crate) fn leading_lets(input: &mut ParserInput<'_>) -> Parsed<Vec<Folded>> {
    let mut constants = Vec::new();
    while at_keyword(input, "let") {
        constants.extend(binding(input)?);
    }
    Ok(fold_constants(&constants))
}

fn is_at_table(input: &mut ParserInput<'_>) -> bool {
    let after = rest(input).strip_prefix(TABLE).and_then(|after| after.trim_ascii_start().strip_prefix('('));
    after.and_then(range_values).is_some() && input.state.scope.resolve(TABLE).is_none()
}

/// A table from its name on.
struct TableParts {
    header: LocatedHeader,
    /// With its `:`.
    header_span: Range<usize>,
    term_span: Range<usize>,
}

fn header_and_term(input: &mut ParserInput<'_>) -> Parsed<TableParts> {
    take_token(input, TABLE.len());
    take_token(input, "(".len());
    let slot = Slot(input.state.scope.mark().variables);
    let header_start = input.current_token_start();
    let header = header(input, true)?;
    let header_span = header_start..input.state.token_end;
    input.state.watched = Some(slot);
    let term_start = input.current_token_start();
    any_expression(input)?;
    let term_span = term_start..input.state.token_end;
    require(input, ")", "an operator or `)`")?;
    Ok(TableParts { header, header_span, term_span })
}

fn table(input: &mut ParserInput<'_>) -> Parsed<ValueTable> {
    let offset = input.current_token_start();
    let text = rest(input);
    let written = |span: &Range<usize>| &text[span.start - offset..span.end - offset];
    let known = leading_lets(input)?;
    let definitions = written(&(offset..input.current_token_start())).to_owned();
    let TableParts { header: LocatedHeader { header, spans }, header_span, term_span } =
        header_and_term(input)?;
    if !rest(input).is_empty() {
        let start = input.current_token_start();
        return fail(ErrorKind::Syntax, start..start + rest(input).len(), WHOLE_QUESTION.to_owned());
    }
    let refuse = |message: &str| fail_because(ErrorCause::Explained, header_span.clone(), message.to_owned());
    let [variable] = &header.variables[..] else {
        return refuse("a table has one variable; `find` lists the points of several");
    };
    if header.recurrence.is_some() {
        return refuse(
            "the rows of a table cannot carry a value; write `last(k in 1..=n with …: …)` in its body",
        );
    }
    let rows = match (&variable.values, ConstantBounds::of(variable, &known)) {
        (Values::Open { .. }, _) => return refuse("the range of a table needs an end, as in `1..=100`"),
        (_, Some(bounds)) if header.filter.is_none() => {
            let Some(values) = bounds.values() else {
                return refuse("the range of the table holds no value; swap or widen its bounds");
            };
            if values.end().abs_diff(*values.start()) >= TABLE_ROWS_MAX as u128 {
                let limit = TABLE_ROWS_MAX;
                return refuse(&format!(
                    "the table has more than the limit of {limit} rows; split its range"
                ));
            }
            TableRows::Listed(values.map(|value| value.to_string()).collect())
        }
        (Values::List(items), _) if header.filter.is_none() => {
            let texts = items_of(written(&spans[0].first));
            let shown =
                |(item, text): (_, &str)| fold(item, &known).map_or(text.to_owned(), |it| it.to_string());
            TableRows::Listed(items.iter().zip(texts).map(shown).collect())
        }
        _ => TableRows::Found(format!("{definitions}find {} 0 == 0", written(&header_span))),
    };
    let in_term = |span: &Range<usize>| span.start - term_span.start..span.end - term_span.start;
    Ok(ValueTable {
        variable: variable.name.clone(),
        term: written(&term_span).to_owned(),
        rows,
        definitions,
        uses: input.state.watched_uses.iter().map(in_term).collect(),
    })
}

/// Splits a valid list with its brackets into its items.
fn items_of(list: &str) -> impl Iterator<Item = &str> {
    let mut depth = 0_usize;
    let is_separator = move |sign: char| {
        depth += usize::from(matches!(sign, '(' | '['));
        depth -= usize::from(matches!(sign, ')' | ']'));
        sign == ',' && depth == 0
    };
    list["[".len()..list.len() - "]".len()].split(is_separator).map(str::trim)
}
