//! Writes the final value of a job, in one of a few forms, and counts its answers.

use std::{
    borrow::Cow,
    fmt::{self, Write as _},
    io::{self, Write},
};

pub use wire::conclusion::AnswerCounts;

/// Written in place of an answer whose task was not accepted.
const UNDECIDED: &str = "undecided";

/// The form of a job's value, which determines how it is stored, shown and judged.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ValueForm {
    /// The text in the outcome of the only task, byte for byte, and encoded as digits are. It may take gigabytes, so
    /// the certificate omits it, and the conclusion depends only on whether it exists.
    Outcome,
    /// A text that is derived from the outcomes.
    Text,
    /// A line for each item, in job order: the answer, a tab, the item, and perhaps a tab and a note. Summaries count
    /// the answers, and list the first that are false or refused.
    Answers {
        /// What summaries call an item, such as "expression".
        item: &'static str,
    },
    /// What the user's own code wrote. A part that was refused makes the job incomplete, and the report names it.
    Output,
    /// The sentences of an [`Assessment`](crate::Assessment). A verifier holds all outcomes in memory.
    Assessment,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AnswerClass {
    True,
    False,
    Agrees,
    ProbablePrime,
    Value,
    Refused,
    Undecided,
}

/// One line of a value of the form [`ValueForm::Answers`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AnsweredLine<'l> {
    /// With the definitions that it uses.
    pub question: Cow<'l, str>,
    pub answer: &'l str,
    pub note: Option<&'l str>,
    /// Present if the answer is neither proof nor disproof.
    pub open: Option<OpenAnswer>,
}

impl AnsweredLine<'_> {
    /// Returns the answer in words that do not mislead.
    #[must_use]
    pub fn shown_answer(&self) -> Cow<'_, str> {
        match &self.open {
            Some(OpenAnswer { lead, finding, .. }) if lead != finding => format!("{lead}: {finding}").into(),
            _ => self.answer.into(),
        }
    }
}

/// What an answer that is neither proof nor disproof means for its statement.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OpenAnswer {
    /// The words to lead with: the answer itself, or `undecided`.
    pub lead: String,
    /// What the workers have found. Only the sides of equations are said to agree.
    pub finding: String,
    /// Whether the statement counts as true.
    pub is_presumed: bool,
}

/// Writes a job's value to `out` and updates `counts`.
pub(crate) struct ValueWriter<'o> {
    pub(crate) out: &'o mut dyn Write,
    pub(crate) counts: &'o mut AnswerCounts,
}

impl ValueWriter<'_> {
    fn count(&mut self, class: AnswerClass) {
        *match class {
            AnswerClass::True => &mut self.counts.true_count,
            AnswerClass::False => &mut self.counts.false_count,
            AnswerClass::Agrees => &mut self.counts.agrees,
            AnswerClass::ProbablePrime => &mut self.counts.probable_primes,
            AnswerClass::Value => &mut self.counts.values,
            AnswerClass::Refused => &mut self.counts.refused,
            AnswerClass::Undecided => &mut self.counts.undecided,
        } += 1;
    }

    pub(crate) fn bytes(&mut self, class: AnswerClass, bytes: &[u8]) -> io::Result<()> {
        self.count(class);
        self.out.write_all(bytes)
    }

    /// Writes an accepted refusal in place of the value.
    pub(crate) fn refused(&mut self, reason: &dyn fmt::Display) -> io::Result<()> {
        self.count(AnswerClass::Refused);
        writeln!(self.out, "refused: {reason}")
    }

    /// Writes that the job has no value, with the reason if known.
    pub(crate) fn undecided(&mut self, reason: Option<&dyn fmt::Display>) -> io::Result<()> {
        self.count(AnswerClass::Undecided);
        match reason {
            Some(reason) => writeln!(self.out, "{UNDECIDED}: {reason}"),
            None => writeln!(self.out, "{UNDECIDED}"),
        }
    }

    /// Writes the line of one expression. A missing answer counts as undecided.
    pub(crate) fn line(
        &mut self,
        answer: Option<(AnswerClass, &dyn fmt::Display)>,
        expression: &str,
        note: Option<&str>,
    ) -> io::Result<()> {
        let (class, answer) = answer.unwrap_or((AnswerClass::Undecided, &UNDECIDED));
        self.count(class);
        let mut line = OneLine { out: self.out, result: Ok(()) };
        // Any I/O error is stored in `result`.
        let _ = write!(line, "{answer}");
        line.result?;
        for column in [expression].into_iter().chain(note) {
            self.out.write_all(b"\t")?;
            OneLine { out: self.out, result: Ok(()) }.write(column)?;
        }
        self.out.write_all(b"\n")
    }
}

/// Replaces control characters with spaces, so that a string cannot break lines or columns.
struct OneLine<'o> {
    out: &'o mut dyn Write,
    result: io::Result<()>,
}

impl OneLine<'_> {
    fn write(&mut self, text: &str) -> io::Result<()> {
        let is_harmless = |byte: &u8| matches!(byte, b' '..=b'~');
        if text.as_bytes().iter().all(is_harmless) {
            return self.out.write_all(text.as_bytes());
        }
        let shown = |character: char| if character.is_control() { ' ' } else { character };
        let text: String = text.chars().map(shown).collect();
        self.out.write_all(text.as_bytes())
    }
}

impl fmt::Write for OneLine<'_> {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        self.result = self.write(text);
        if self.result.is_ok() { Ok(()) } else { Err(fmt::Error) }
    }
}
