//! Records what an evaluation has met, and derives from that the notes beside its answer.
//!
//! A header gets a note if it was reached, and its body was never evaluated in the whole statement. So an inner range
//! that is empty only at some points gets none.

use std::{fmt, ops::BitOrAssign};

use expression::{Header, NamedHeader};
use serde::{Deserialize, Serialize};

/// The number of headers that have bits. With the other bits they fit one word of a shader.
const HEADERS_MAX: usize = 15;

/// A set of events. Bit 2i says that header i was reached, and bit 2i + 1 that its body was evaluated.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Coverage(pub u32);

/// The two events of one header. Both are empty for a header that has no bits.
#[derive(Debug, Clone, Copy, Default)]
pub struct HeaderCoverage {
    pub reached: Coverage,
    pub evaluated: Coverage,
}

/// A reason why an answer may not mean what it seems to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum AnswerNote {
    /// The form of this name has evaluated its condition at no point.
    NothingChecked(String),
    /// The reducer of this name has evaluated no term.
    NoTerm(String),
    FractionRemainder,
    /// A wide enclosure has given only so many significant digits. From version 9 on.
    FewDigits(u32),
}

impl Coverage {
    /// An operand of `%` was an exact value, and no integer.
    pub const FRACTION_REMAINDER: Self = Self(1 << (2 * HEADERS_MAX));

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0 == 0
    }

    #[must_use]
    pub fn has(self, event: Self) -> bool {
        self.0 & event.0 != 0
    }

    /// Returns the notes on a statement with these headers, each once.
    #[must_use]
    pub fn notes(self, headers: &[NamedHeader<'_>]) -> Vec<AnswerNote> {
        self.chosen_notes(headers.iter().map(AnswerNote::of_empty))
    }

    /// Like [`Coverage::notes`], given the note that each header would get.
    #[must_use]
    pub fn chosen_notes(self, candidates: impl Iterator<Item = AnswerNote>) -> Vec<AnswerNote> {
        let mut notes = Vec::new();
        for (note, events) in candidates.zip(HeaderCoverage::all()) {
            if self.has(events.reached) && !self.has(events.evaluated) && !notes.contains(&note) {
                notes.push(note);
            }
        }
        notes.extend(self.has(Self::FRACTION_REMAINDER).then_some(AnswerNote::FractionRemainder));
        notes
    }
}

impl BitOrAssign for Coverage {
    fn bitor_assign(&mut self, other: Self) {
        self.0 |= other.0;
    }
}

impl HeaderCoverage {
    /// Returns the events of each header that has bits, in order.
    pub fn all() -> impl Iterator<Item = Self> {
        (0..HEADERS_MAX)
            .map(|index| Self { reached: Coverage(1 << (2 * index)), evaluated: Coverage(2 << (2 * index)) })
    }

    /// Returns the events of `header`, which is found among `headers` by its address.
    #[must_use]
    pub fn of(header: &Header, headers: &[NamedHeader<'_>]) -> Self {
        let found = headers.iter().zip(Self::all()).find(|(named, _)| std::ptr::eq(named.header, header));
        found.map_or_default(|(_, events)| events)
    }
}

impl AnswerNote {
    /// Returns the note on a header whose body is never evaluated.
    pub(super) fn of_empty(named: &NamedHeader<'_>) -> Self {
        let form = named.form.to_owned();
        if named.body.is_value() { Self::NoTerm(form) } else { Self::NothingChecked(form) }
    }
}

impl fmt::Display for AnswerNote {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const CAUSE: &str = "its range is empty, or nothing passes its filter";
        match self {
            Self::NothingChecked(form) => write!(f, "`{form}` checked no value: {CAUSE}"),
            Self::NoTerm(form) => write!(f, "`{form}` had no term: {CAUSE}"),
            Self::FewDigits(digits) => write!(f, "proven to only {digits} of the digits asked for, because the bound on a tail falls too slowly"),
            Self::FractionRemainder => f.write_str(
                "`%` of a fraction is the real remainder, so `(1/2) % 7` is 1/2; for a congruence modulo m, write \
                 `a/b` as `a * powmod(b, -1, m)`",
            ),
        }
    }
}

/// Returns the text that stands beside an answer: `first`, and then the notes.
pub(super) fn note_column(first: Option<String>, notes: &[AnswerNote]) -> Option<String> {
    let parts: Vec<String> = first.into_iter().chain(notes.iter().map(ToString::to_string)).collect();
    (!parts.is_empty()).then(|| parts.join("; "))
}
