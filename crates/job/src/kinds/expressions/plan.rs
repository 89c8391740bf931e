//! Builds the tasks of an `expressions` job and writes one line of the result per expression.

use std::{collections::BTreeMap, io, sync::Arc};

use wire::limits::EXPRESSION_FILE_BYTES_MAX;

use super::{
    super::{Assembly, Outcome, Task, Tasks},
    Answer, Batch, ExpressionSource, Expressions, RangeAnswer, RangePiece,
    batch::{answers_bytes_max, batch_bytes},
    cut::{Cut, Shape, Unit, cut},
    fault::ExpressionsFault,
    range::JoinedRange,
    reading::{RangeReading, Reading},
    source::Source,
};
use crate::{
    answers::Version,
    file::{Faults, JobFileErrors, quoted},
    value::{Class, Value},
};

#[derive(Debug)]
pub(super) struct CutExpressions {
    agree_digits: u32,
    answers: Version,
    source: Source,
    units: Vec<Unit>,
    /// The parsed long ranges, keyed by the index of their first task.
    kept: BTreeMap<u32, RangeReading>,
    has_kernel: bool,
}

/// The unit that contains a task and, for a range, the task's index within it.
enum Part<'p> {
    Batch(&'p Unit),
    Range { unit: &'p Unit, range: RangeReading, number: u64 },
}

impl CutExpressions {
    pub(super) fn new(
        asked: &Expressions,
        file: Option<Arc<str>>,
        answers: Version,
    ) -> Result<Self, JobFileErrors> {
        let mut faults = Faults::default();
        let (source, text, path) = match (&asked.source, file) {
            (ExpressionSource::Inline(checks), _) => (Source::Inline(checks.clone()), Arc::from(""), None),
            (ExpressionSource::File(path), Some(text)) => {
                (Source::File(Arc::clone(&text)), text, Some(path.as_str()))
            }
            (ExpressionSource::File(path), None) => {
                faults.push(0, ExpressionsFault::FileNotGiven { file: path.clone() });
                return Err(faults.into_errors("", None));
            }
        };
        if text.len() as u64 > EXPRESSION_FILE_BYTES_MAX {
            faults.push(0, ExpressionsFault::FileTooLong { bytes: text.len() });
            return Err(faults.into_errors(&text, path));
        }
        let Cut { units, kept, has_kernel } = cut(&source, asked.batch, &mut faults);
        if !faults.is_empty() {
            return Err(faults.into_errors(&text, path));
        }
        Ok(Self { agree_digits: asked.agree_digits, answers, source, units, kept, has_kernel })
    }

    fn part(&self, index: u64) -> Option<Part<'_>> {
        let index = u32::try_from(index).ok().filter(|index| u64::from(*index) < self.count())?;
        let unit = &self.units[self.units.partition_point(|unit| unit.first_task <= index).checked_sub(1)?];
        match unit.shape {
            Shape::Batch(_) => Some(Part::Batch(unit)),
            Shape::Range(_) => {
                let range = if let Some(kept) = self.kept.get(&unit.first_task) {
                    kept.clone()
                } else {
                    // Cannot fail: the text parsed as a range during splitting, and parsing is deterministic.
                    let found = self.source.find(unit.cursor)?;
                    let Ok(Reading::Ranged(range)) = self.source.reading(&found) else { return None };
                    range
                };
                let number = u64::from(index - unit.first_task);
                Some(Part::Range { unit, range, number })
            }
        }
    }
}

impl Tasks for CutExpressions {
    fn count(&self) -> u64 {
        self.units.last().map_or(0, |last| u64::from(last.first_task) + u64::from(last.tasks()))
    }

    fn task(&self, index: u64) -> Option<Task> {
        let Self { agree_digits, answers, .. } = *self;
        Some(match self.part(index)? {
            Part::Batch(unit) => {
                let expressions = self.source.texts(unit).collect();
                Task::Expressions(Batch { agree_digits, expressions, answers })
            }
            Part::Range { range, number, .. } => {
                let (first, last) = range.piece(number);
                Task::Range(RangePiece { agree_digits, body: range.body, first, last, answers })
            }
        })
    }

    fn task_bytes(&self, index: u64) -> Option<Vec<u8>> {
        match self.part(index)? {
            Part::Batch(unit) => Some(batch_bytes(&self.source, unit, (self.agree_digits, self.answers))),
            Part::Range { .. } => self.task(index).map(|task| task.to_bytes()),
        }
    }

    fn outcome_bytes_max(&self, index: u64) -> u64 {
        match self.part(index) {
            Some(Part::Batch(unit)) => answers_bytes_max(u64::from(unit.expressions())),
            _ => self.task(index).map_or(0, |task| task.outcome_bytes_max()),
        }
    }

    fn summary(&self, index: u64) -> Option<String> {
        Some(match self.part(index)? {
            Part::Batch(unit) => {
                let first = unit.first_expression + 1;
                match unit.expressions() {
                    1 => format!(
                        "expression {first}: `{}`",
                        quoted(self.source.texts(unit).next().unwrap_or(""))
                    ),
                    count => format!("expressions {first} to {}", first + count - 1),
                }
            }
            Part::Range { range, number, .. } => {
                let (first, last) = range.piece(number);
                let (variable, body) = (quoted(range.body.variable()), quoted(range.body.text()));
                format!("{variable} = {first} to {last} of `{body}`")
            }
        })
    }

    fn difference(&self, index: u64, accepted: &Outcome, other: &Outcome) -> Option<String> {
        match (self.part(index)?, accepted, other) {
            (Part::Batch(unit), Outcome::Answers(accepted), Outcome::Answers(other)) => {
                Some(self.different_answer(unit, accepted, other))
            }
            (Part::Range { unit, range, .. }, Outcome::Range(accepted), Outcome::Range(other)) => {
                let body = quoted(range.body.text());
                let places = [accepted.value(), other.value()];
                let are_alike = std::mem::discriminant(accepted) == std::mem::discriminant(other);
                Some(match places.into_iter().flatten().min() {
                    Some(value) if places[0] != places[1] || !are_alike => {
                        format!("{} = {value} of `{body}`", quoted(range.body.variable()))
                    }
                    _ => format!("the values of expression {}: `{body}`", unit.first_expression + 1),
                })
            }
            _ => None,
        }
    }

    fn expressions(&self) -> Option<u64> {
        let end = |last: &Unit| u64::from(last.first_expression) + u64::from(last.expressions());
        Some(self.units.last().map_or(0, end))
    }

    fn has_kernel(&self) -> bool {
        self.has_kernel
    }

    fn assembly(&self) -> Box<dyn Assembly + Send + '_> {
        Box::new(Lines { plan: self, unit: 0, pieces: 0, range: JoinedRange::default() })
    }
}

impl CutExpressions {
    fn different_answer(&self, unit: &Unit, accepted: &[Answer], other: &[Answer]) -> String {
        let same = accepted.iter().zip(other).take_while(|(accepted, other)| accepted == other).count();
        match self.source.texts(unit).nth(same) {
            Some(text) if same < accepted.len().min(other.len()) => {
                format!("expression {}: `{}`", unit.first_expression as usize + same + 1, quoted(text))
            }
            _ => format!("{} answers instead of {}", other.len(), accepted.len()),
        }
    }
}

impl RangeAnswer {
    /// The value of the variable that the answer refers to.
    fn value(&self) -> Option<i128> {
        match self {
            Self::AllTrue { .. } => None,
            Self::Counterexample { value, .. }
            | Self::Unsettled { value, .. }
            | Self::ProbablePrime { value, .. }
            | Self::Refused { value, .. } => Some(*value),
        }
    }
}

/// Writes one line per expression. A range's line is written after the outcome of its last task.
#[derive(Debug)]
struct Lines<'p> {
    plan: &'p CutExpressions,
    /// The index of the unit that the next outcome belongs to.
    unit: usize,
    /// The number of outcomes received for that unit.
    pieces: u32,
    range: JoinedRange,
}

impl Assembly for Lines<'_> {
    fn push(&mut self, outcome: Option<&Outcome>, value: &mut Value<'_>) -> io::Result<()> {
        let CutExpressions { source, units, .. } = self.plan;
        let Some(unit) = units.get(self.unit) else { return Ok(()) };
        match unit.shape {
            Shape::Batch(_) => {
                let answers = match outcome {
                    Some(Outcome::Answers(answers)) => answers.as_slice(),
                    _ => &[],
                };
                for (number, text) in source.texts(unit).enumerate() {
                    value.line(answers.get(number).map(|answer| (class_of(answer), answer as _)), text)?;
                }
                self.unit += 1;
            }
            Shape::Range(pieces) => {
                self.range.join(outcome);
                self.pieces += 1;
                if self.pieces == pieces {
                    let range = std::mem::take(&mut self.range);
                    value
                        .line(Some((range.class(), &range)), source.texts(unit).next().unwrap_or_default())?;
                    self.pieces = 0;
                    self.unit += 1;
                }
            }
        }
        Ok(())
    }

    fn pass(&mut self, absent: u64) -> u64 {
        match self.plan.units.get(self.unit).map(|unit| unit.shape) {
            // One missing subrange has the same effect on the range as many.
            Some(Shape::Range(pieces)) => {
                let together = u32::try_from(absent).unwrap_or(u32::MAX).min(pieces - self.pieces);
                self.pieces += together - 1;
                together.into()
            }
            Some(Shape::Batch(_)) | None => 1,
        }
    }
}

fn class_of(answer: &Answer) -> Class {
    match answer {
        Answer::True { .. } => Class::True,
        Answer::False { .. } => Class::False,
        Answer::Agrees { .. } => Class::Agrees,
        Answer::Value { .. } => Class::Value,
        Answer::Refused(_) => Class::Refused,
        Answer::ProbablePrime { .. } => Class::ProbablePrime,
    }
}
