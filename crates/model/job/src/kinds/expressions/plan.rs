//! Builds the tasks of an `expressions` job and writes one line of the result per expression.

use std::{io, ops::Range, sync::Arc};

use wire::{
    conclusion::{AnswerCounts, Conclusion},
    limits::ATTACHED_FILE_BYTES_MAX,
};

use super::{
    Answer, Batch, ExpressionSource, Expressions,
    batch::{answers_bytes_max, batch_bytes},
    conclusion::LineGroups,
    coverage::note_column,
    fault::ExpressionsFault,
    packed_strings::PackedStrings,
    shared_line::{LineJoin, PlanRules, SharedLine, WrittenLine},
    source::{ExpressionStore, SourceExpression},
    split::{ExpressionSplit, SplitUnit, UnitKind},
};
use crate::{
    answers::Version,
    file::{JobFaults, JobFileErrors, quoted},
    kinds::{
        Outcome, Task,
        excerpts::around_first_difference,
        traits::{Assembler, TaskList},
    },
    value::ValueWriter,
};

#[derive(Debug)]
pub(super) struct ExpressionPlan {
    work: Expressions,
    pub(super) split: ExpressionSplit,
}

/// The unit that contains a task and, for a shared line, the task's index within it.
enum TaskLocation<'p> {
    Batch(&'p SplitUnit),
    Shared { unit: &'p SplitUnit, line: Arc<dyn SharedLine>, number: u64 },
}

impl ExpressionPlan {
    pub(super) fn new(
        work: &Expressions,
        file: Option<Arc<str>>,
        answers: Version,
    ) -> Result<Self, JobFileErrors> {
        let mut faults = JobFaults::default();
        if !answers.has_scans() && work.work.or(work.hits).or(work.tasks).is_some() {
            faults.push(0, ExpressionsFault::NewerKeys { answers: answers.number() });
            return Err(faults.into_errors("", None));
        }
        let (source, text, path) = match (&work.source, file) {
            (ExpressionSource::Inline(checks), _) => (checks.store(), Arc::from(""), None),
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
        // The text of the job file is not at hand, so an error in `check` has no position.
        let offset_of = |found: &SourceExpression<'_>, at: usize| (found.offset + at).min(text.len());
        let split = ExpressionSplit::new(&source, work.rules(answers), &offset_of, &mut faults);
        if split.units.is_empty() && faults.is_empty() {
            faults.push(0, ExpressionsFault::NoExpressions);
        }
        if !faults.is_empty() {
            return Err(faults.into_errors(&text, path));
        }
        Ok(Self { work: work.clone(), split })
    }

    fn locate(&self, index: u64) -> Option<TaskLocation<'_>> {
        let units = &self.split.units;
        let index = u32::try_from(index).ok().filter(|index| u64::from(*index) < self.count())?;
        let unit = &units[units.partition_point(|unit| unit.first_task <= index).checked_sub(1)?];
        Some(match unit.kind {
            UnitKind::Batch(_) => TaskLocation::Batch(unit),
            UnitKind::Shared(_) => {
                let number = u64::from(index - unit.first_task);
                TaskLocation::Shared { unit, line: self.split.shared_line(unit)?, number }
            }
        })
    }

    /// Returns the first expression of a unit as the user wrote it.
    fn first_line(&self, unit: &SplitUnit) -> WrittenLine<'_> {
        WrittenLine {
            number: unit.first_expression + 1,
            text: self.split.written(unit).next().unwrap_or_default(),
        }
    }
}

impl TaskList for ExpressionPlan {
    fn count(&self) -> u64 {
        self.split.units.last().map_or(0, |last| u64::from(last.first_task) + u64::from(last.tasks()))
    }

    fn task(&self, index: u64) -> Option<Task> {
        let PlanRules { agree_digits, answers, work, .. } = self.split.rules;
        Some(match self.locate(index)? {
            TaskLocation::Batch(unit) => {
                let mut expressions = PackedStrings::default();
                for line in self.split.completed(unit) {
                    expressions.push(&line.statement);
                }
                Task::Expressions(Batch { agree_digits, expressions, answers, work, known: Vec::new() })
            }
            TaskLocation::Shared { line, number, .. } => line.task(number),
        })
    }

    fn task_bytes(&self, index: u64) -> Option<Vec<u8>> {
        Some(match self.locate(index)? {
            TaskLocation::Batch(unit) => batch_bytes(&self.split, unit),
            TaskLocation::Shared { line, number, .. } => line.task(number).to_bytes(),
        })
    }

    fn with_version(&self, answers: Version) -> Option<Result<Arc<dyn TaskList>, JobFileErrors>> {
        let file = match &self.split.source {
            ExpressionStore::Inline(_) => None,
            ExpressionStore::File(text) => Some(Arc::clone(text)),
        };
        Some(Self::new(&self.work, file, answers).map(|plan| Arc::new(plan) as _))
    }

    fn outcome_bytes_max(&self, index: u64) -> u64 {
        match self.locate(index) {
            Some(TaskLocation::Batch(unit)) => answers_bytes_max(u64::from(unit.expressions())),
            Some(TaskLocation::Shared { line, number, .. }) => line.task(number).outcome_bytes_max(),
            None => 0,
        }
    }

    fn summary(&self, index: u64) -> Option<String> {
        Some(match self.locate(index)? {
            TaskLocation::Batch(unit) => {
                let WrittenLine { number: first, text } = self.first_line(unit);
                match unit.expressions() {
                    1 => format!("expression {first}: `{}`", quoted(text)),
                    count => format!("expressions {first} to {}", first + count - 1),
                }
            }
            TaskLocation::Shared { unit, line, number } => line.summary(number, self.first_line(unit).text),
        })
    }

    fn difference(&self, index: u64, accepted: &Outcome, other: &Outcome) -> Option<String> {
        match (self.locate(index)?, accepted, other) {
            (TaskLocation::Batch(unit), Outcome::Answers(accepted), Outcome::Answers(other)) => {
                Some(self.different_answer(unit, accepted, other))
            }
            (TaskLocation::Batch(_), ..) => None,
            (TaskLocation::Shared { unit, line, number }, ..) => {
                line.difference(number, [accepted, other], self.first_line(unit))
            }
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

    fn search_tasks(&self, index: u64) -> Option<Range<u64>> {
        let TaskLocation::Shared { unit, line, .. } = self.locate(index)? else { return None };
        let first = u64::from(unit.first_task);
        let tasks = first..first + line.search_tasks();
        (self.split.rules.answers.has_searches() && tasks.contains(&index)).then_some(tasks)
    }

    fn has_searches(&self) -> bool {
        self.split.rules.answers.has_searches() && self.split.units.iter().any(|unit| unit.tasks() > 1)
    }

    fn has_kernel(&self) -> bool {
        self.split.has_kernel
    }

    fn assembler(&self) -> Box<dyn Assembler + Send + '_> {
        Box::new(LineAssembler {
            plan: self,
            unit: 0,
            received: 0,
            join: None,
            groups: LineGroups::default(),
        })
    }
}

impl ExpressionPlan {
    fn different_answer(&self, unit: &SplitUnit, accepted: &[Answer], other: &[Answer]) -> String {
        let same = accepted.iter().zip(other).take_while(|(accepted, other)| accepted == other).count();
        match self.split.written(unit).nth(same) {
            Some(text) if same < accepted.len().min(other.len()) => {
                format!("expression {}: `{}`", unit.first_expression as usize + same + 1, quoted(text))
            }
            _ => format!("{} answers instead of {}", other.len(), accepted.len()),
        }
    }
}

/// Writes one line per expression. A shared line is written after the outcome of its last task.
#[derive(Debug)]
struct LineAssembler<'p> {
    plan: &'p ExpressionPlan,
    /// The index of the unit that the next outcome belongs to.
    unit: usize,
    /// The number of outcomes received for that unit.
    received: u32,
    /// Combines those outcomes, if the unit is a shared line.
    join: Option<Box<dyn LineJoin>>,
    groups: LineGroups,
}

impl Assembler for LineAssembler<'_> {
    fn push(&mut self, outcome: Option<&Outcome>, value: &mut ValueWriter<'_>) -> io::Result<()> {
        let split = &self.plan.split;
        let Some(unit) = split.units.get(self.unit) else { return Ok(()) };
        match unit.kind {
            UnitKind::Batch(_) => {
                let answers = match outcome {
                    Some(Outcome::Answers(answers)) => answers.as_slice(),
                    _ => &[],
                };
                for (number, text) in split.written(unit).enumerate() {
                    let answer = answers.get(number);
                    let note = answer.and_then(|answer| note_column(None, answer.notes()));
                    let answer = answer.map(|answer| (answer.class(), answer as _));
                    self.groups.add(answer, text, note.as_deref());
                    value.line(answer, text, note.as_deref())?;
                }
            }
            UnitKind::Shared(tasks) => {
                let begin = || split.shared_line(unit).expect("the line was shared during splitting").join();
                let mut join = self.join.take().unwrap_or_else(begin);
                join.add(self.received.into(), outcome);
                self.received += 1;
                if self.received < tasks {
                    self.join = Some(join);
                    return Ok(());
                }
                let answer = join.answer();
                let text = self.plan.first_line(unit).text;
                self.groups.add_shared(&answer, text);
                value.line(Some((answer.class, &answer.text)), text, answer.note.as_deref())?;
                self.received = 0;
            }
        }
        self.unit += 1;
        Ok(())
    }

    fn skip_missing(&mut self, absent: u64) -> u64 {
        match self.plan.split.units.get(self.unit).map(|unit| unit.kind) {
            // One missing task of a line changes its answer as much as several do.
            Some(UnitKind::Shared(tasks)) => {
                let covered = u32::try_from(absent).unwrap_or(u32::MAX).min(tasks - self.received);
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
