//! Defines the conclusion of a job: the answer to what its submitter asked. That workers agreed on it is a
//! separate matter, which the job's state and its report cover.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::limits::{CONCLUSION_CHARS_MAX, CONCLUSION_REMARKS_MAX};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub enum ConclusionKind {
    /// Every statement is proven true, or the file is right.
    Holds,
    /// A statement is proven false, or the file is wrong.
    DoesNotHold,
    /// The job asked for a value, and has all of it.
    Value,
    /// A run failed, an expression was refused, or no worker could compute a task.
    PartlyFailed,
    /// None of the above is known. A kind from a later version is read as this one.
    #[serde(other)]
    Undecided,
}

/// The name shown in tables.
impl fmt::Display for ConclusionKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Holds => "holds",
            Self::DoesNotHold => "does not hold",
            Self::Value => "value",
            Self::PartlyFailed => "partly failed",
            Self::Undecided => "undecided",
        })
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct Conclusion {
    pub kind: ConclusionKind,
    /// Begins with the answer, as in `false: …`.
    pub sentence: String,
    /// A sentence on each thing that was skipped, cut off or not checked.
    pub remarks: Vec<String>,
    /// Present for a list of expressions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub answers: Option<AnswerCounts>,
    /// Present for a program.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed_runs: Option<u64>,
    /// Present for a single `find` that is settled at every value: the number of all hits, listed or not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hits: Option<u64>,
    /// Present for a program.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub program: Option<ProgramFacts>,
    /// Present if searches are unfinished: what the first few of them have settled.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub bounds: Vec<SearchBound>,
    /// Present if every expression has an accepted answer, and the kind is `undecided`: the words to lead with. They are
    /// what is known, such as `agrees to 100 digits`, or `undecided` where that would mislead.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lead: Option<String>,
    /// Present with `lead`: whether every unproven statement counts as true. Such a statement asserts only equations that
    /// agree to all the digits that were asked for, and probable primes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub presumed: Option<bool>,
}

/// The [lead](Conclusion::lead) of an answer whose own words would mislead.
pub const UNDECIDED_LEAD: &str = "undecided";

/// The part of its range that an unfinished search has settled without a gap. It says nothing about the rest.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct SearchBound {
    /// The number of the statement among the job's expressions, from 1.
    pub expression: u32,
    /// `for`, `find`, `count`, `first`, `exists` or `all`.
    pub form: String,
    /// Null if the search is the whole statement. Otherwise its number among the statement's shared ranges, in the order
    /// of their evaluation, from 1.
    pub part: Option<u32>,
    /// The first settled point, such as `n = 1`.
    pub from: String,
    /// The last settled point, such as `n = 5000`.
    pub up_to: String,
    /// The number of hits or counterexamples between these points. Only a `find` or a `count` has any.
    pub count: u64,
    /// The first hits of a `find`, such as `1093` or `(3, 4)`.
    pub hits: Vec<String>,
    /// The bound in words, such as `no hit up to n = 5000`.
    pub finding: String,
    /// The finding with its statement and its hits.
    pub sentence: String,
    /// A statement that searches the rest. Null if it is long, or if the search can only begin again.
    pub continuation: Option<String>,
}

/// What a client needs to know to fetch and save the results of a program's runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct ProgramFacts {
    /// Whether the program is a Python function, whose value lists what the calls returned.
    pub is_function: bool,
    /// Whether the outputs of several runs are folded into one.
    pub is_fold: bool,
    /// The number of files that the runs left among their `outputs`.
    pub output_files: u64,
    /// The number of a function's runs that did what a local call may do otherwise.
    pub runs_with_effects: u64,
}

impl Conclusion {
    #[must_use]
    pub fn new(kind: ConclusionKind, sentence: String) -> Self {
        Self {
            kind,
            sentence,
            remarks: Vec::new(),
            answers: None,
            failed_runs: None,
            hits: None,
            program: None,
            bounds: Vec::new(),
            lead: None,
            presumed: None,
        }
    }

    /// Returns the conclusion with its texts as single lines, and within its limits. The texts quote users'
    /// files and programs' output.
    #[must_use]
    pub fn bounded(mut self) -> Self {
        if self.remarks.len() > CONCLUSION_REMARKS_MAX {
            let dropped = self.remarks.split_off(CONCLUSION_REMARKS_MAX - 1);
            self.remarks.push(format!("and {} more remarks", dropped.len()));
        }
        let of_bounds = self.bounds.iter_mut().map(|bound| &mut bound.sentence);
        for text in self.remarks.iter_mut().chain([&mut self.sentence]).chain(of_bounds).chain(&mut self.lead)
        {
            let mut characters = text.chars().map(|sign| if sign.is_control() { ' ' } else { sign });
            let mut line: String = characters.by_ref().take(CONCLUSION_CHARS_MAX).collect();
            line.extend(characters.next().map(|_| '…'));
            *text = line;
        }
        self
    }
}

/// The number of answers in each class.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "ConclusionAnswers"))]
pub struct AnswerCounts {
    #[serde(rename = "true")]
    pub true_count: u64,
    #[serde(rename = "false")]
    pub false_count: u64,
    /// The sides could not be told apart: they agree to some digits, or both are near zero.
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

impl AnswerCounts {
    #[must_use]
    pub fn total(&self) -> u64 {
        let unproven = self.agrees + self.probable_primes;
        self.true_count + self.false_count + unproven + self.values + self.refused + self.undecided
    }
}

/// Lists the nonzero counts.
impl fmt::Display for AnswerCounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let values = if self.values == 1 { "value" } else { "values" };
        let named = [
            (self.true_count, "true"),
            (self.false_count, "false"),
            (self.agrees, "with sides that cannot be told apart"),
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
