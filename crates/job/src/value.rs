//! Writes the final value of a job and counts its answers.
//!
//! Digits and program output are written verbatim, without a trailing newline. Each expression gets one line,
//! in job order: the answer, a tab, the expression.

use std::{
    fmt::{self, Write as _},
    io::{self, Write},
};

/// Written in place of an answer whose task was not accepted.
const UNDECIDED: &str = "undecided";

/// The number of answers in each class.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct AnswerCounts {
    pub true_count: u64,
    pub false_count: u64,
    /// The sides agree to the requested number of digits.
    pub agrees: u64,
    /// The answer depends on a number that is only probably prime.
    pub probable_primes: u64,
    /// Expressions without a comparison, and digit strings.
    pub values: u64,
    /// The accepted outcome is a refusal.
    pub refused: u64,
    /// No outcome was accepted.
    pub undecided: u64,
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

impl AnswerCounts {
    #[must_use]
    pub fn total(&self) -> u64 {
        let unproven = self.agrees + self.probable_primes;
        self.true_count + self.false_count + unproven + self.values + self.refused + self.undecided
    }

    fn add(&mut self, class: AnswerClass) {
        *match class {
            AnswerClass::True => &mut self.true_count,
            AnswerClass::False => &mut self.false_count,
            AnswerClass::Agrees => &mut self.agrees,
            AnswerClass::ProbablePrime => &mut self.probable_primes,
            AnswerClass::Value => &mut self.values,
            AnswerClass::Refused => &mut self.refused,
            AnswerClass::Undecided => &mut self.undecided,
        } += 1;
    }
}

/// Lists the nonzero counts.
impl fmt::Display for AnswerCounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let values = if self.values == 1 { "value" } else { "values" };
        let named = [
            (self.true_count, "true"),
            (self.false_count, "false"),
            (self.agrees, "equal in every digit asked for"),
            (self.probable_primes, "probably prime"),
            (self.values, values),
            (self.refused, "refused"),
            (self.undecided, "undecided"),
        ];
        let nonzero = named.iter().filter(|(count, _)| *count > 0);
        let parts: Vec<String> = nonzero.map(|(count, name)| format!("{count} {name}")).collect();
        f.write_str(&parts.join(", "))
    }
}

/// Writes a job's value to `out` and updates `counts`.
pub(crate) struct ValueWriter<'o> {
    pub(crate) out: &'o mut dyn Write,
    pub(crate) counts: &'o mut AnswerCounts,
}

impl ValueWriter<'_> {
    pub(crate) fn bytes(&mut self, class: AnswerClass, bytes: &[u8]) -> io::Result<()> {
        self.counts.add(class);
        self.out.write_all(bytes)
    }

    /// Writes an accepted refusal in place of the value.
    pub(crate) fn refused(&mut self, reason: &dyn fmt::Display) -> io::Result<()> {
        self.counts.add(AnswerClass::Refused);
        writeln!(self.out, "refused: {reason}")
    }

    /// Writes that the job has no value, with the reason if known.
    pub(crate) fn undecided(&mut self, reason: Option<&dyn fmt::Display>) -> io::Result<()> {
        self.counts.add(AnswerClass::Undecided);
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
    ) -> io::Result<()> {
        let (class, answer) = answer.unwrap_or((AnswerClass::Undecided, &UNDECIDED));
        self.counts.add(class);
        let mut line = OneLine { out: self.out, result: Ok(()) };
        // Any I/O error is stored in `result`.
        let _ = write!(line, "{answer}");
        line.result?;
        self.out.write_all(b"\t")?;
        let mut line = OneLine { out: self.out, result: Ok(()) };
        let _ = line.write_str(expression);
        line.result?;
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
