//! Supplies the part of a list of expressions to the job's conclusion. The worst class of answers leads, and
//! every other class that is neither true nor a value gets a remark.

use std::{collections::BTreeMap, fmt, ops::Range};

use wire::{
    conclusion::{AnswerCounts, Conclusion, ConclusionKind, UNDECIDED_LEAD},
    thousands::{counted, with_commas},
};

use super::{open_answer, shared_line::LineAnswer, split::ExpressionSplit};
use crate::{
    file::quoted,
    value::{AnswerClass, OpenAnswer},
};

/// The conclusion repeats the notes of this many lines. The value has them all.
const NOTES_REMARKED_MAX: usize = 10;

/// The classes of a line, the worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum LineClass {
    False,
    Refused,
    /// No outcome was accepted.
    Unanswered,
    /// The sides of an inequality agree, so that neither is known to be the greater.
    OpenOrder,
    /// The sides agree, and the expression has both an equation and an inequality.
    OpenComparison,
    /// The sides of an equation agree.
    OpenEquality,
    ProbablePrime,
    Value,
    True,
}

impl LineClass {
    fn of(class: AnswerClass, expression: &str) -> Self {
        match class {
            AnswerClass::True => Self::True,
            AnswerClass::False => Self::False,
            AnswerClass::Agrees => Self::of_agreeing(expression),
            AnswerClass::ProbablePrime => Self::ProbablePrime,
            AnswerClass::Value => Self::Value,
            AnswerClass::Refused => Self::Refused,
            AnswerClass::Undecided => Self::Unanswered,
        }
    }

    fn of_agreeing(text: &str) -> Self {
        if !text.contains(['<', '>']) {
            return Self::OpenEquality;
        }
        if text.contains("==") || text.contains("!=") { Self::OpenComparison } else { Self::OpenOrder }
    }

    fn kind(self) -> ConclusionKind {
        match self {
            Self::False => ConclusionKind::DoesNotHold,
            Self::Refused => ConclusionKind::PartlyFailed,
            Self::Value => ConclusionKind::Value,
            Self::True => ConclusionKind::Holds,
            _ => ConclusionKind::Undecided,
        }
    }

    /// What is said of the expressions of this class, before their number.
    fn finding(self) -> &'static str {
        match self {
            Self::False => "the statement is false in",
            Self::Refused => "the evaluation is refused in",
            Self::Unanswered => "there is no answer to",
            Self::OpenOrder => "the order is undecided in",
            Self::OpenComparison => "an equality or an order is undecided in",
            Self::OpenEquality => "equality is neither proven nor disproven in",
            Self::ProbablePrime => "a prime is not proven in",
            Self::Value => "there is a value of",
            Self::True => "the statement is true in",
        }
    }
}

/// The first line of a class, and the number of its lines.
#[derive(Debug)]
struct LineGroup {
    count: u64,
    /// Counted from 1.
    number: u64,
    expression: String,
    answer: String,
    /// Present if the answer is neither proof nor disproof.
    open: Option<OpenAnswer>,
}

/// The lines of a value, by class.
#[derive(Debug)]
pub(super) struct LineGroups<'s> {
    split: &'s ExpressionSplit,
    lines: u64,
    groups: BTreeMap<LineClass, LineGroup>,
    /// The first few notes.
    notes: Vec<LineNote>,
    noted_lines: u64,
    /// The runs of lines without an answer, counted from 0.
    pub(super) unanswered: Vec<Range<u64>>,
    /// The runs of lines that are not proven and count as true, counted from 0.
    pub(super) presumed: Vec<Range<u64>>,
    /// The number of hits of the last line that the cluster shared.
    hits: Option<u64>,
}

/// What stands beside the answer to a line.
#[derive(Debug)]
struct LineNote {
    /// Counted from 1.
    number: u64,
    expression: String,
    note: String,
}

impl<'s> LineGroups<'s> {
    pub(super) fn new(split: &'s ExpressionSplit) -> Self {
        Self {
            split,
            lines: 0,
            groups: BTreeMap::new(),
            notes: Vec::new(),
            noted_lines: 0,
            unanswered: Vec::new(),
            presumed: Vec::new(),
            hits: None,
        }
    }

    /// Adds the next line. A missing answer counts as undecided.
    pub(super) fn add(
        &mut self,
        answer: Option<(AnswerClass, &dyn fmt::Display)>,
        expression: &str,
        note: Option<&str>,
    ) {
        let index = self.lines;
        self.lines += 1;
        let (class, answer) = answer.unwrap_or((AnswerClass::Undecided, &"undecided"));
        let open = matches!(class, AnswerClass::Agrees | AnswerClass::ProbablePrime).then(|| {
            open_answer::interpret(
                &answer.to_string(),
                &self.split.statement(index, expression),
                self.split.rules,
            )
        });
        let open = open.flatten();
        if open.as_ref().is_some_and(|open| open.is_presumed) {
            extend_runs(&mut self.presumed, index);
        }
        let group = self.groups.entry(LineClass::of(class, expression)).or_insert_with(|| LineGroup {
            count: 0,
            number: self.lines,
            expression: quoted(expression),
            answer: answer.to_string(),
            open,
        });
        group.count += 1;
        if class == AnswerClass::Undecided {
            extend_runs(&mut self.unanswered, index);
        }
        if let Some(note) = note {
            self.add_note(note, expression);
        }
    }

    /// Adds the next line, which the cluster has shared.
    pub(super) fn add_shared(&mut self, answer: &LineAnswer, expression: &str) {
        self.add(Some((answer.class, &answer.text)), expression, answer.note.as_deref());
        self.hits = answer.hits;
    }

    fn add_note(&mut self, note: &str, expression: &str) {
        self.noted_lines += 1;
        if self.notes.len() < NOTES_REMARKED_MAX {
            self.notes.push(LineNote {
                number: self.lines,
                expression: quoted(expression),
                note: note.to_owned(),
            });
        }
    }

    fn note_remarks(&self) -> impl Iterator<Item = String> {
        let remarks = self.notes.iter().map(|LineNote { number, expression, note }| match self.lines {
            1 => note.clone(),
            _ => format!("expression {number}, `{expression}`: {note}"),
        });
        let more = self.noted_lines - self.notes.len() as u64;
        remarks
            .chain((more > 0).then(|| format!("the value has notes on {}", counted(more, "more expression"))))
    }

    pub(super) fn conclusion(&self, counts: &AnswerCounts) -> Conclusion {
        let Some((class, worst)) = self.groups.first_key_value() else {
            return Conclusion::new(
                ConclusionKind::Undecided,
                "undecided: there is no expression".to_owned(),
            );
        };
        let LineGroup { expression, answer, .. } = worst;
        let all = with_commas(self.lines);
        let sentence = match class {
            LineClass::True | LineClass::False if self.lines == 1 => format!("{answer}: `{expression}`"),
            LineClass::True => format!("true: all {all} statements are proven"),
            LineClass::Value if self.lines == 1 => format!("computed: `{expression}` is {}", quoted(answer)),
            LineClass::Value if counts.true_count == 0 => {
                format!("computed: the values of {all} expressions")
            }
            LineClass::Value => format!(
                "computed: a value for {} of {all} expressions, and the rest is proven true",
                with_commas(worst.count)
            ),
            LineClass::False => format!("false: {}", self.describe(*class, worst)),
            LineClass::Refused if worst.count == self.lines => {
                format!("failed: {}", self.describe(*class, worst))
            }
            LineClass::Refused => format!("partly failed: {}", self.describe(*class, worst)),
            _ => format!("undecided: {}", self.describe(*class, worst)),
        };
        // The sentence on unanswered lines is replaced by their cause, so a remark tells which they are.
        let is_remarkable = |other: LineClass| match other {
            LineClass::True | LineClass::Value => false,
            LineClass::Unanswered => self.groups.len() > 1,
            _ => other != *class,
        };
        let remarkable = self.groups.iter().filter(|(other, _)| is_remarkable(**other));
        let has_lead = class.kind() == ConclusionKind::Undecided && *class != LineClass::Unanswered;
        let presumed: u64 = self.presumed.iter().map(|run| run.end - run.start).sum();
        let is_presumed = presumed == counts.agrees + counts.probable_primes;
        Conclusion {
            lead: has_lead.then(|| self.lead(worst, counts, is_presumed)),
            presumed: has_lead.then_some(is_presumed),
            remarks: remarkable
                .map(|(class, group)| self.describe(*class, group))
                .chain(self.note_remarks())
                .chain(self.split.left_out_ends())
                .collect(),
            hits: self.hits.filter(|_| self.lines == 1),
            answers: Some(*counts),
            ..Conclusion::new(class.kind(), sentence)
        }
    }

    /// Returns the words to lead with, if the `worst` answers are neither proofs nor disproofs.
    fn lead(&self, worst: &LineGroup, counts: &AnswerCounts, is_presumed: bool) -> String {
        let agrees = || format!("agrees to {} digits", self.split.rules.agree_digits);
        match &worst.open {
            Some(open) if self.lines == 1 => open.lead.clone(),
            _ if !is_presumed => UNDECIDED_LEAD.to_owned(),
            _ if counts.probable_primes == 0 => agrees(),
            _ if counts.agrees == 0 => "probably prime".to_owned(),
            _ => format!("{}, and probably prime", agrees()),
        }
    }

    fn describe(&self, class: LineClass, group: &LineGroup) -> String {
        let LineGroup { count, number, expression, answer, open } = group;
        let finding = class.finding();
        let detail = match open.as_ref().map_or(answer, |open| &open.finding).as_str() {
            "false" | "undecided" => String::new(),
            answer => format!(": {answer}"),
        };
        match (self.lines, count) {
            (1, _) => format!("{finding} `{expression}`{detail}"),
            (lines, 1) => {
                format!("{finding} expression {number} of {}, `{expression}`{detail}", with_commas(lines))
            }
            (lines, _) => format!(
                "{finding} {} of {} expressions; the first is number {number}, `{expression}`{detail}",
                with_commas(*count),
                with_commas(lines)
            ),
        }
    }
}

/// Adds a line that follows all lines in `runs`.
fn extend_runs(runs: &mut Vec<Range<u64>>, index: u64) {
    match runs.last_mut().filter(|run| run.end == index) {
        Some(run) => run.end += 1,
        None => runs.push(index..index + 1),
    }
}
