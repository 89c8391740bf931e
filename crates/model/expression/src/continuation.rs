//! Rewrites a statement so that one of its searches begins at a later point.
//!
//! The syntax tree has no positions, so the places to change are guessed from the text. A guess counts only if the
//! changed text parses to exactly the header that is wanted.

use std::ops::Range;

use crate::{
    Dialect, Expression, Goal, Header, RangeVariable, Scan, ScanSource, StatementTree, TreeRoot, Values,
};

/// Where a search stands in its statement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SearchPlace {
    /// The statement is a `for` or a `find`.
    Statement,
    /// The reducer with this number is the whole statement, after its leading `let`s.
    WholeReducer(usize),
    /// The reducer with this number is a part of the statement.
    Part(usize),
    /// The search is a part that may be evaluated with several values of the variables around it.
    Dependent,
}

impl SearchPlace {
    /// Finds `scan` in the statement `text`. `number` is that of its reducer, if a request names it.
    #[must_use]
    pub fn of(text: &str, scan: &Scan, number: Option<usize>) -> Self {
        if matches!(scan.form(), "for" | "find") {
            return Self::Statement;
        }
        let Ok(source) = ScanSource::parse(text) else { return Self::Dependent };
        if let Some(whole) = source.whole_reducer().filter(|site| number.is_none_or(|it| it == site.number)) {
            return if source.is_negated() {
                Self::Part(whole.number)
            } else {
                Self::WholeReducer(whole.number)
            };
        }
        let mut sites = source.sites();
        sites.retain(|site| number.map_or_else(|| source.is_compared(site), |it| it == site.number));
        match sites[..] {
            [site] if site.used_slots().iter().all(|slot| *slot < site.leading) => Self::Part(site.number),
            _ => Self::Dependent,
        }
    }

    #[must_use]
    pub fn is_whole(self) -> bool {
        matches!(self, Self::Statement | Self::WholeReducer(_))
    }

    /// Returns the header and the body at this place of `text`.
    fn parse(self, text: &str) -> Option<(Header, Expression)> {
        match self {
            Self::Statement => match StatementTree::parse(text, Dialect::default()).ok()?.root {
                TreeRoot::For { header, body } | TreeRoot::Find { header, body } => Some((header, body)),
                TreeRoot::Expression(_) => None,
            },
            Self::WholeReducer(number) | Self::Part(number) => {
                let source = ScanSource::parse(text).ok()?;
                let site = source.sites().into_iter().find(|site| site.number == number)?;
                Some((site.header.clone(), site.body.clone()))
            }
            Self::Dependent => None,
        }
    }
}

/// The positions of a search from one on. No earlier point has decided the search.
#[derive(Debug)]
pub struct SearchRest<'s> {
    pub scan: &'s Scan,
    pub place: SearchPlace,
    pub position: u128,
    /// The number of hits before that position.
    pub hits: u64,
    /// The values that the variables of a `with` have before that position, as expressions.
    pub carried: Vec<String>,
}

impl SearchRest<'_> {
    /// Returns the statement `text` with only these positions in its search, or `None` if it cannot be written.
    ///
    /// A `find` or a `count` that is the whole statement then has only the later hits. Any other statement keeps its
    /// answer.
    #[must_use]
    pub fn statement(&self, text: &str) -> Option<String> {
        let point = self.scan.point_at(self.position);
        let first = *point.first().filter(|_| Some(self.position) < self.scan.positions())?;
        let is_within_row = self.scan.first_position_with(&[first])? < self.position;
        let (mut header, body) = self.place.parse(text)?;
        let (Values::Range { first: start, .. } | Values::Open { first: start }) =
            &mut header.variables[0].values
        else {
            return None;
        };
        *start = value(&first.to_string())?;
        if let Some(recurrence) = &mut header.recurrence {
            if is_within_row {
                return None;
            }
            recurrence.starts = self.carried.iter().map(|text| value(text)).collect::<Option<_>>()?;
        }
        let wanted = (header, body);
        let (at, mut rest) = words(text, "in").find_map(|at| {
            let changed = self.with_starts(text, at, first)?;
            // The search may have the wanted start already, so another start must show that this is its range.
            let other = self.with_starts(text, at, first ^ 1)?;
            let is_own_range = self.place.parse(&other)?.0 != wanted.0;
            (is_own_range && self.place.parse(&changed)? == wanted).then_some((at, changed))
        })?;
        // The rest begins with a whole row. That does no harm to a search without hits so far.
        if is_within_row && self.hits > 0 {
            rest = self.without_earlier_hits(&rest, at, &wanted.0, &point)?;
        }
        if self.scan.goal == Goal::Count && !self.place.is_whole() {
            let opening = rest[..at].rfind('(')?;
            let reducer = rest[..opening].rfind("count")?..closing(&rest, at) + 1;
            rest = replaced(&rest, reducer.clone(), &format!("({} + {})", self.hits, rest.get(reducer)?));
        }
        crate::parse(&rest).is_ok().then_some(rest)
    }

    /// Replaces the start of the range whose `in` stands at `at`, and the first values of its `with`.
    fn with_starts(&self, text: &str, at: usize, first: i128) -> Option<String> {
        let dots = outside_brackets(text, at).find(|at| text[*at..].starts_with(".."))?;
        let text = replaced(text, at..dots, &format!("in {first}"));
        if self.scan.header.recurrence.is_none() {
            return Some(text);
        }
        let word_after = |from, word| outside_brackets(&text, from).find(|at| is_word_at(&text, *at, word));
        let with = word_after(at, "with")?;
        let equals = with + text[with..].find('=')?;
        let starts = match &self.carried[..] {
            [only] => format!("= {only} "),
            several => format!("= ({}) ", several.join(", ")),
        };
        Some(replaced(&text, equals..word_after(equals, "then")?, &starts))
    }

    /// Makes the body false at the points of the first row that precede `point`.
    fn without_earlier_hits(&self, text: &str, at: usize, header: &Header, point: &[i128]) -> Option<String> {
        // The later values of a list need not be greater.
        let is_unordered =
            |variable: &RangeVariable| matches!(variable.values, Values::Digits { .. } | Values::List(_));
        if header.variables.iter().take(point.len()).any(is_unordered) {
            return None;
        }
        let mut pairs = header.variables.iter().map(|variable| &variable.name).zip(point).rev();
        let last = pairs.next().map(|(name, value)| format!("{name} >= {value}"))?;
        let is_later = pairs.fold(last, |inner, (name, value)| {
            format!("({name} > {value} or {name} == {value} and {inner})")
        });
        let end = closing(text, at);
        outside_brackets(text, at).filter(|at| text[*at..].starts_with(':')).find_map(|colon| {
            let body = text[colon + 1..end].trim();
            let changed = replaced(text, colon..end, &format!(": {is_later} and ({body})"));
            (self.place.parse(&changed)?.0 == *header).then_some(changed)
        })
    }
}

fn value(text: &str) -> Option<Expression> {
    match StatementTree::parse(text, Dialect::default()).ok()?.root {
        TreeRoot::Expression(expression) => Some(expression),
        TreeRoot::For { .. } | TreeRoot::Find { .. } => None,
    }
}

fn replaced(text: &str, span: Range<usize>, new: &str) -> String {
    format!("{}{new}{}", &text[..span.start], &text[span.end..])
}

fn is_word_at(text: &str, at: usize, word: &str) -> bool {
    let is_in_name = |sign: char| sign.is_ascii_alphanumeric() || sign == '_';
    !text[..at].ends_with(is_in_name)
        && text[at..].strip_prefix(word).is_some_and(|rest| !rest.starts_with(is_in_name))
}

fn words(text: &str, word: &str) -> impl Iterator<Item = usize> {
    text.match_indices(word).map(|(at, _)| at).filter(move |at| is_word_at(text, *at, word))
}

/// Returns each offset from `from` on, with the number of brackets that have opened since then and are open after it.
fn depths(text: &str, from: usize) -> impl Iterator<Item = (usize, i32)> {
    text[from..].char_indices().scan(0, move |depth, (at, sign)| {
        *depth += i32::from(matches!(sign, '(' | '[')) - i32::from(matches!(sign, ')' | ']'));
        Some((from + at, *depth))
    })
}

/// Returns the offsets from `from` to [`closing`] that lie in no further bracket.
fn outside_brackets(text: &str, from: usize) -> impl Iterator<Item = usize> {
    depths(text, from).take_while(|(_, depth)| *depth >= 0).filter(|(_, depth)| *depth == 0).map(|(at, _)| at)
}

/// Returns the offset at which the bracket around `from` closes, or else the end of the text.
fn closing(text: &str, from: usize) -> usize {
    depths(text, from).find(|(_, depth)| *depth < 0).map_or(text.len(), |(at, _)| at)
}
