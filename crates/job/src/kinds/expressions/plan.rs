//! Builds the tasks of an `expressions` job and writes one line of the result per expression.

use std::{collections::BTreeMap, io, sync::Arc};

use wire::{
    conclusion::{AnswerCounts, Conclusion},
    limits::ATTACHED_FILE_BYTES_MAX,
};

use super::{
    Answer, Batch, ExpressionSource, Expressions, RangeAnswer, RangeTask,
    batch::{answers_bytes_max, batch_bytes},
    classify::{ExpressionClass, ParsedRange},
    conclusion::LineGroups,
    fault::ExpressionsFault,
    range::JoinedRange,
    source::ExpressionStore,
    split::{ExpressionSplit, Unit, UnitKind, split},
};
use crate::{
    answers::Version,
    file::{JobFaults, JobFileErrors, quoted},
    kinds::{
        Outcome, Task,
        excerpts::around_first_difference,
        traits::{Assembler, TaskList},
    },
    value::{AnswerClass, ValueWriter},
};

#[derive(Debug)]
pub(super) struct ExpressionPlan {
    agree_digits: u32,
    answers: Version,
    source: ExpressionStore,
    units: Vec<Unit>,
    /// The parsed long ranges, keyed by the index of their first task.
    cached_ranges: BTreeMap<u32, ParsedRange>,
    has_kernel: bool,
}

/// The unit that contains a task and, for a range, the task's index within it.
enum TaskLocation<'p> {
    Batch(&'p Unit),
    Range { unit: &'p Unit, range: ParsedRange, number: u64 },
}

impl ExpressionPlan {
    pub(super) fn new(
        work: &Expressions,
        file: Option<Arc<str>>,
        answers: Version,
    ) -> Result<Self, JobFileErrors> {
        let mut faults = JobFaults::default();
        let (source, text, path) = match (&work.source, file) {
            (ExpressionSource::Inline(checks), _) => {
                (ExpressionStore::Inline(checks.clone()), Arc::from(""), None)
            }
            (ExpressionSource::File(path), Some(text)) => {
                (ExpressionStore::File(Arc::clone(&text)), text, Some(path.as_str()))
            }
            (ExpressionSource::File(path), None) => {
                faults.push(0, ExpressionsFault::FileNotGiven { file: path.clone() });
                return Err(faults.into_errors("", None));
            }
        };
        if text.len() as u64 > ATTACHED_FILE_BYTES_MAX {
            faults.push(0, ExpressionsFault::FileTooLong { bytes: text.len() });
            return Err(faults.into_errors(&text, path));
        }
        let ExpressionSplit { units, cached_ranges, has_kernel } = split(&source, work.batch, &mut faults);
        if !faults.is_empty() {
            return Err(faults.into_errors(&text, path));
        }
        Ok(Self { agree_digits: work.agree_digits, answers, source, units, cached_ranges, has_kernel })
    }

    fn locate(&self, index: u64) -> Option<TaskLocation<'_>> {
        let index = u32::try_from(index).ok().filter(|index| u64::from(*index) < self.count())?;
        let unit = &self.units[self.units.partition_point(|unit| unit.first_task <= index).checked_sub(1)?];
        match unit.kind {
            UnitKind::Batch(_) => Some(TaskLocation::Batch(unit)),
            UnitKind::Range(_) => {
                let range = if let Some(cached) = self.cached_ranges.get(&unit.first_task) {
                    cached.clone()
                } else {
                    // Cannot fail: the text parsed as a range during splitting, and parsing is deterministic.
                    let found = self.source.find(unit.cursor)?;
                    let Ok(ExpressionClass::Ranged(range)) = self.source.classify(&found) else {
                        return None;
                    };
                    range
                };
                let number = u64::from(index - unit.first_task);
                Some(TaskLocation::Range { unit, range, number })
            }
        }
    }
}

impl TaskList for ExpressionPlan {
    fn count(&self) -> u64 {
        self.units.last().map_or(0, |last| u64::from(last.first_task) + u64::from(last.tasks()))
    }

    fn task(&self, index: u64) -> Option<Task> {
        let Self { agree_digits, answers, .. } = *self;
        Some(match self.locate(index)? {
            TaskLocation::Batch(unit) => {
                let expressions = self.source.texts(unit).collect();
                Task::Expressions(Batch { agree_digits, expressions, answers, work: 1 })
            }
            TaskLocation::Range { range, number, .. } => {
                let (first, last) = range.subrange(number);
                Task::Range(RangeTask { agree_digits, body: range.body, first, last, answers })
            }
        })
    }

    fn task_bytes(&self, index: u64) -> Option<Vec<u8>> {
        match self.locate(index)? {
            TaskLocation::Batch(unit) => {
                Some(batch_bytes(&self.source, unit, self.agree_digits, self.answers))
            }
            TaskLocation::Range { .. } => self.task(index).map(|task| task.to_bytes()),
        }
    }

    fn outcome_bytes_max(&self, index: u64) -> u64 {
        match self.locate(index) {
            Some(TaskLocation::Batch(unit)) => answers_bytes_max(u64::from(unit.expressions())),
            _ => self.task(index).map_or(0, |task| task.outcome_bytes_max()),
        }
    }

    fn summary(&self, index: u64) -> Option<String> {
        Some(match self.locate(index)? {
            TaskLocation::Batch(unit) => {
                let first = unit.first_expression + 1;
                match unit.expressions() {
                    1 => format!(
                        "expression {first}: `{}`",
                        quoted(self.source.texts(unit).next().unwrap_or(""))
                    ),
                    count => format!("expressions {first} to {}", first + count - 1),
                }
            }
            TaskLocation::Range { range, number, .. } => {
                let (first, last) = range.subrange(number);
                let variable = quoted(range.body.variable());
                let body = quoted(range.body.text());
                format!("{variable} = {first} to {last} of `{body}`")
            }
        })
    }

    fn difference(&self, index: u64, accepted: &Outcome, other: &Outcome) -> Option<String> {
        match (self.locate(index)?, accepted, other) {
            (TaskLocation::Batch(unit), Outcome::Answers(accepted), Outcome::Answers(other)) => {
                Some(self.different_answer(unit, accepted, other))
            }
            (TaskLocation::Range { unit, range, .. }, Outcome::Range(accepted), Outcome::Range(other)) => {
                let body = quoted(range.body.text());
                let values = [accepted.value(), other.value()];
                let same_variant = std::mem::discriminant(accepted) == std::mem::discriminant(other);
                Some(match values.into_iter().flatten().min() {
                    Some(value) if values[0] != values[1] || !same_variant => {
                        format!("{} = {value} of `{body}`", quoted(range.body.variable()))
                    }
                    _ => format!("the values of expression {}: `{body}`", unit.first_expression + 1),
                })
            }
            _ => None,
        }
    }

    fn excerpts(&self, one: &Outcome, other: &Outcome) -> Option<[String; 2]> {
        let (Outcome::Answers(one), Outcome::Answers(other)) = (one, other) else { return None };
        let (one, other) = one.iter().zip(other).find(|(one, other)| one != other)?;
        let one = one.to_string();
        let other = other.to_string();
        // Answers may differ in a detail that is not printed.
        (one != other).then(|| around_first_difference(&one, &other))
    }

    fn has_kernel(&self) -> bool {
        self.has_kernel
    }

    fn assembler(&self) -> Box<dyn Assembler + Send + '_> {
        Box::new(LineAssembler {
            plan: self,
            unit: 0,
            received: 0,
            range: JoinedRange::default(),
            groups: LineGroups::default(),
        })
    }
}

impl ExpressionPlan {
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
struct LineAssembler<'p> {
    plan: &'p ExpressionPlan,
    /// The index of the unit that the next outcome belongs to.
    unit: usize,
    /// The number of outcomes received for that unit.
    received: u32,
    range: JoinedRange,
    groups: LineGroups,
}

impl Assembler for LineAssembler<'_> {
    fn push(&mut self, outcome: Option<&Outcome>, value: &mut ValueWriter<'_>) -> io::Result<()> {
        let ExpressionPlan { source, units, .. } = self.plan;
        let Some(unit) = units.get(self.unit) else { return Ok(()) };
        match unit.kind {
            UnitKind::Batch(_) => {
                let answers = match outcome {
                    Some(Outcome::Answers(answers)) => answers.as_slice(),
                    _ => &[],
                };
                for (number, text) in source.texts(unit).enumerate() {
                    let answer = answers.get(number).map(|answer| (class_of(answer), answer as _));
                    self.groups.add(answer, text);
                    value.line(answer, text)?;
                }
                self.unit += 1;
            }
            UnitKind::Range(subranges) => {
                self.range.join(outcome);
                self.received += 1;
                if self.received == subranges {
                    let range = std::mem::take(&mut self.range);
                    let text = source.texts(unit).next().unwrap_or_default();
                    self.groups.add(Some((range.class(), &range)), text);
                    value.line(Some((range.class(), &range)), text)?;
                    self.received = 0;
                    self.unit += 1;
                }
            }
        }
        Ok(())
    }

    fn skip_missing(&mut self, absent: u64) -> u64 {
        match self.plan.units.get(self.unit).map(|unit| unit.kind) {
            // Missing subranges can be skipped together: after the first, they do not change the range's
            // answer.
            Some(UnitKind::Range(subranges)) => {
                let covered = u32::try_from(absent).unwrap_or(u32::MAX).min(subranges - self.received);
                self.received += covered - 1;
                covered.into()
            }
            Some(UnitKind::Batch(_)) | None => 1,
        }
    }

    fn conclusion(&self, counts: &AnswerCounts) -> Conclusion {
        self.groups.conclusion(counts)
    }
}

fn class_of(answer: &Answer) -> AnswerClass {
    match answer {
        Answer::True { .. } => AnswerClass::True,
        Answer::False { .. } => AnswerClass::False,
        Answer::Agrees { .. } => AnswerClass::Agrees,
        Answer::Value { .. } => AnswerClass::Value,
        Answer::Refused(_) => AnswerClass::Refused,
        Answer::ProbablePrime { .. } => AnswerClass::ProbablePrime,
    }
}
