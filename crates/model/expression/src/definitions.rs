//! Lets a line of a list define a name for the later lines.
//!
//! A definition is a line that is only `let N = …` or `let f(n) = …`. A later line becomes a statement of its own when
//! the definitions that it uses, directly or through others, stand before it in their order, each followed by `: `.
//! Tasks hold these statements, so this rule must never change.

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
};

use crate::{
    Dialect, ErrorKind, ParseError,
    grammar::binding::definition,
    grammar::scope::{NameMeaning, NameScope, OuterNames},
    grammar::token::{expected, rest, starts_with_keyword},
    left_out_ends,
    limits::{EXPRESSION_BYTES_MAX, EXPRESSION_DEPTH_MAX},
    running::{run_in, run_without_hints},
    value_table::table_or_statement,
};

const SEPARATOR: &str = ": ";

/// The definitions of a list, in the order of their lines.
#[derive(Debug, Clone, Default)]
pub struct Definitions {
    dialect: Dialect,
    lines: Vec<DefinitionLine>,
    /// The indices in `lines` that define each name, ascending.
    by_name: BTreeMap<Box<str>, Vec<usize>>,
}

#[derive(Debug, Clone)]
struct DefinitionLine {
    text: Box<str>,
    meaning: NameMeaning,
    /// The indices of the definitions that it uses directly.
    uses: Box<[usize]>,
}

/// A line with the definitions that it uses in front of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CompletedLine<'l> {
    pub statement: Cow<'l, str>,
    /// The offset of the line in `statement`.
    pub line_start: usize,
}

impl CompletedLine<'_> {
    /// Converts an offset in the statement to one in the line. An offset within a definition becomes 0.
    #[must_use]
    pub fn offset_in_line(&self, offset: usize) -> usize {
        offset.saturating_sub(self.line_start)
    }
}

/// Ignores the meanings, which follow from the texts.
impl PartialEq for Definitions {
    fn eq(&self, other: &Self) -> bool {
        self.lines.iter().map(|line| &line.text).eq(other.lines.iter().map(|line| &line.text))
    }
}

impl Eq for Definitions {}

/// The first `count` definitions.
#[derive(Debug)]
struct EarlierDefinitions<'d> {
    all: &'d Definitions,
    count: usize,
}

impl OuterNames for EarlierDefinitions<'_> {
    fn look_up(&self, name: &str) -> Option<(usize, NameMeaning)> {
        let indices = self.all.by_name.get(name)?;
        let index = *indices[..indices.partition_point(|index| *index < self.count)].last()?;
        Some((index, self.all.lines[index].meaning.clone()))
    }
}

impl Definitions {
    /// Returns no definitions yet, for a list in `dialect`.
    #[must_use]
    pub fn new(dialect: Dialect) -> Self {
        Self { dialect, ..Self::default() }
    }

    /// Returns the number of definitions that were taken.
    #[must_use]
    pub fn count(&self) -> usize {
        self.lines.len()
    }

    /// Takes `line` if it is a definition, and returns whether it is.
    ///
    /// # Errors
    /// Returns a [`ParseError`] of any kind if the line begins with a faulty definition. Nothing is taken then.
    pub fn take(&mut self, line: &str) -> Result<bool, ParseError> {
        if !starts_with_keyword(line.trim_ascii_start(), "let") || line.len() > EXPRESSION_BYTES_MAX {
            return Ok(false);
        }
        let earlier = EarlierDefinitions { all: self, count: self.count() };
        let parsed = run_in(line, self.dialect, NameScope::within(&earlier), |input| {
            let (name, defined) = definition(input)?;
            if rest(input).starts_with(':') {
                return Ok(None);
            }
            if !rest(input).is_empty() {
                return expected(input, "an operator or the end");
            }
            let uses: BTreeSet<usize> = input.state.scope.used_outer.iter().copied().collect();
            let text = line.trim_ascii().into();
            let defined =
                DefinitionLine { text, meaning: defined.outline(), uses: uses.into_iter().collect() };
            Ok(Some((Box::from(name), defined)))
        })?;
        let Some((name, defined)) = parsed else { return Ok(false) };
        self.by_name.entry(name).or_default().push(self.lines.len());
        self.lines.push(defined);
        Ok(true)
    }

    /// Turns `line`, which follows the first `count` definitions, into a statement of its own. If the line has an
    /// error, the statement has it too.
    ///
    /// # Errors
    /// Returns a [`ParseError`] if the definitions that it uses are too many or too long for one statement.
    pub fn complete<'l>(&self, line: &'l str, count: usize) -> Result<CompletedLine<'l>, ParseError> {
        let used = self.used_by(line, count)?;
        if used.is_empty() {
            return Ok(CompletedLine { statement: Cow::Borrowed(line), line_start: 0 });
        }
        let mut statement: String =
            used.iter().flat_map(|index| [&*self.lines[*index].text, SEPARATOR]).collect();
        let line_start = statement.len();
        statement.push_str(line);
        Ok(CompletedLine { statement: Cow::Owned(statement), line_start })
    }

    /// Returns the [notes on ranges](left_out_ends) for a line that follows the first `count` definitions.
    #[must_use]
    pub fn left_out_ends(&self, line: &str, count: usize) -> Vec<String> {
        let earlier = EarlierDefinitions { all: self, count };
        left_out_ends::notes_in(line, self.dialect, NameScope::within(&earlier))
    }

    /// Returns the name that the last definition has defined.
    #[must_use]
    pub fn last_name(&self) -> Option<&str> {
        let last = self.lines.len().checked_sub(1)?;
        self.by_name.iter().find(|(_, indices)| indices.last() == Some(&last)).map(|(name, _)| &**name)
    }

    fn used_by(&self, line: &str, count: usize) -> Result<BTreeSet<usize>, ParseError> {
        let mut used = BTreeSet::new();
        let has_name = || line.bytes().any(|byte| byte.is_ascii_alphabetic() || byte == b'_');
        if count == 0 || line.len() > EXPRESSION_BYTES_MAX || !has_name() {
            return Ok(used);
        }
        let earlier = EarlierDefinitions { all: self, count };
        let (_, state) =
            run_without_hints(line, self.dialect, NameScope::within(&earlier), table_or_statement);
        let mut pending = state.scope.used_outer;
        let mut bytes = line.len();
        while let Some(index) = pending.pop() {
            if !used.insert(index) {
                continue;
            }
            pending.extend(&self.lines[index].uses);
            bytes += self.lines[index].text.len() + SEPARATOR.len();
            let limit = if used.len() > EXPRESSION_DEPTH_MAX {
                format!("{EXPRESSION_DEPTH_MAX} definitions")
            } else if bytes > EXPRESSION_BYTES_MAX {
                format!("{EXPRESSION_BYTES_MAX} bytes")
            } else {
                continue;
            };
            let message = format!(
                "with the definitions that it uses, the line has more than the limit of {limit}; use fewer"
            );
            return Err(ParseError::new(ErrorKind::Syntax, 0..line.len(), message));
        }
        Ok(used)
    }
}

/// Returns whether `line` is a definition that needs no other.
#[must_use]
pub fn is_definition(line: &str) -> bool {
    Definitions::default().take(line) == Ok(true)
}
