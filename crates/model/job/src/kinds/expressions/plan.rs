//! Builds the tasks of an `expressions` job that follow from its text alone.

use std::{borrow::Cow, ops::Range, sync::Arc};

use wire::{job_work::JobSubject, limits::ATTACHED_FILE_BYTES_MAX, load::WorkAmount};

use super::{
    Answer, Batch, ExpressionSource, Expressions,
    amount::{expressions_amount, values_amount},
    batch::{answers_bytes_max, batch_bytes},
    fault::ExpressionsFault,
    growth::RequestRule,
    line_assembler::LineAssembler,
    open_answer,
    packed_strings::PackedStrings,
    shared_line::{PlanRules, SharedLine, WrittenLine},
    source::{ExpressionStore, SourceExpression},
    split::{ExpressionSplit, SplitUnit, UnitKind},
};
use crate::{
    answers::Version,
    card_limit::CardTrial,
    file::{JobFaults, JobFileErrors, quoted},
    kinds::{
        Outcome, Task,
        excerpts::around_first_difference,
        traits::{Assembler, GrowthRule, TaskList},
    },
    value::AnsweredLine,
};

const STATEMENTS_SHOWN_MAX: usize = 5;
const STATEMENT_SHOWN_CHARS_MAX: usize = 1000;

/// The tasks of a job of expressions, before any stage.
#[derive(Debug)]
pub struct ExpressionPlan {
    work: Expressions,
    pub(super) split: Arc<ExpressionSplit>,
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
        Ok(Self { work: work.clone(), split: Arc::new(split) })
    }

    /// Returns each expression with the definitions that it uses.
    pub fn statements(&self) -> impl Iterator<Item = Cow<'_, str>> {
        self.split.units.iter().flat_map(|unit| self.split.completed(unit)).map(|line| line.statement)
    }

    fn locate(&self, index: u64) -> Option<TaskLocation<'_>> {
        let unit = self.split.unit_of_task(index)?;
        Some(match unit.kind {
            UnitKind::Batch(_) => TaskLocation::Batch(unit),
            UnitKind::Shared(_) => {
                let number = index - u64::from(unit.first_task);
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
        self.split.tasks()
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

    fn own_growth_rule(&self) -> Option<Arc<dyn GrowthRule>> {
        self.split.may_grow().then(|| Arc::new(RequestRule(Arc::clone(&self.split))) as _)
    }

    fn needs_later_version(&self) -> bool {
        self.split.needs_later_version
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

    fn subject(&self) -> JobSubject {
        let shown = |text: &str| match text.char_indices().nth(STATEMENT_SHOWN_CHARS_MAX) {
            Some((end, _)) => format!("{}…", &text[..end]),
            None => text.to_owned(),
        };
        JobSubject {
            statements: self
                .statements()
                .take(STATEMENTS_SHOWN_MAX)
                .map(|statement| shown(&statement))
                .collect(),
            statement_count: self.split.expressions().into(),
            decimals: None,
        }
    }

    fn answered_lines<'l>(&'l self, value: &'l str) -> Box<dyn Iterator<Item = AnsweredLine<'l>> + 'l> {
        Box::new(value.lines().zip(self.statements()).map(|(line, question)| {
            let mut columns = line.split('\t');
            let answer = columns.next().unwrap_or_default();
            let open = open_answer::interpret(answer, &question, self.split.rules);
            AnsweredLine { question, answer, note: columns.nth(1), open }
        }))
    }

    fn amount(&self, index: u64) -> Option<WorkAmount> {
        match self.locate(index)? {
            TaskLocation::Batch(unit) => Some(expressions_amount(unit.expressions())),
            TaskLocation::Shared { line, number, .. } => values_amount(&line.task(number)),
        }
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
        // The request for a scan is no answer that a user could compare.
        if [one, other].iter().any(|answer| matches!(answer, Answer::Needs(_))) {
            return None;
        }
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

    fn kernel_obstacle(&self) -> Option<String> {
        self.first_kernel_obstacle()
    }

    fn tried_obstacle(&self, trial: CardTrial) -> Option<String> {
        self.first_tried_obstacle(trial)
    }

    fn assembler(&self) -> Box<dyn Assembler + Send + '_> {
        Box::new(LineAssembler::new(&self.split, Vec::new()))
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
