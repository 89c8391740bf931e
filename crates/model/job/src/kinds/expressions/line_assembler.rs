//! Writes the value of a list of expressions: one line for each, in the order of the job.
//!
//! A line that has requested a scan gets its answer from later stages. The answers from that line on are therefore
//! held until the end, without their expressions and checksums.

use std::{
    collections::{BTreeMap, VecDeque},
    io, mem,
    ops::Range,
    sync::Arc,
};

use wire::conclusion::{AnswerCounts, Conclusion};

use super::{
    answer::Answer,
    conclusion::LineGroups,
    coverage::note_column,
    packed_strings::PackedStrings,
    shared_line::{LineAnswer, LineJoin},
    split::{ExpressionSplit, SplitUnit, UnitKind},
    unfinished_lines::UnfinishedLines,
    waiting_lines::WaitingLines,
};
use crate::{
    kinds::{
        Outcome, Stage,
        traits::{Assembler, Remainder, StageDeriver},
    },
    value::{AnswerClass, ValueWriter},
};

#[derive(Debug)]
pub(super) struct LineAssembler<'p> {
    split: &'p ExpressionSplit,
    /// The number of the task that the next outcome belongs to.
    index: u64,
    /// The index of that task's unit. It is past the last unit in a stage.
    unit: usize,
    /// Combines the outcomes of that unit, if it is a shared line.
    join: Option<Box<dyn LineJoin>>,
    /// The number of the job's tasks up to the end of the current stage.
    stage_end: u64,
    /// The stages of the plan that have not begun.
    stages: VecDeque<Stage>,
    waiting: WaitingLines,
    held: HeldAnswers,
    groups: LineGroups<'p>,
    unfinished: UnfinishedLines,
}

/// The answers to the last lines so far.
#[derive(Debug, Default)]
struct HeldAnswers {
    /// `None` for a line that gets its answer from later stages.
    classes: Vec<Option<AnswerClass>>,
    texts: PackedStrings,
    /// The notes, by the position in `classes`.
    notes: BTreeMap<usize, String>,
}

impl<'p> LineAssembler<'p> {
    pub(super) fn new(split: &'p Arc<ExpressionSplit>, stages: Vec<Stage>) -> Self {
        Self {
            split,
            index: 0,
            unit: 0,
            join: None,
            stage_end: split.tasks(),
            stages: stages.into(),
            waiting: WaitingLines::new(Arc::clone(split)),
            held: HeldAnswers::default(),
            groups: LineGroups::new(split),
            unfinished: UnfinishedLines::default(),
        }
    }

    /// Returns an assembler that writes nothing.
    pub(super) fn of_no_lines(split: &'p Arc<ExpressionSplit>) -> Self {
        Self { unit: split.units.len(), ..Self::new(split, Vec::new()) }
    }

    fn push_batch(
        &mut self,
        unit: &SplitUnit,
        answers: &[Answer],
        value: &mut ValueWriter<'_>,
    ) -> io::Result<()> {
        for (number, text) in self.split.written(unit).enumerate() {
            let answer = answers.get(number);
            let note = answer.and_then(|answer| note_column(None, answer.notes()));
            match answer {
                Some(Answer::Needs(_)) => self.held.push(None, "", None),
                Some(answer) if !self.held.is_empty() => {
                    self.held.push(Some(answer.class()), &answer.to_string(), note);
                }
                None if !self.held.is_empty() => self.held.push_answer(LineAnswer::undecided()),
                answer => {
                    let answer = answer.map(|answer| (answer.class(), answer as _));
                    self.groups.add(answer, text, note.as_deref());
                    value.line(answer, text, note.as_deref())?;
                }
            }
        }
        self.unit += 1;
        Ok(())
    }

    /// Writes a shared line after the outcome of its last task.
    fn push_shared(
        &mut self,
        unit: &SplitUnit,
        outcome: Option<&Outcome>,
        value: &mut ValueWriter<'_>,
    ) -> io::Result<()> {
        let begin = || self.split.shared_line(unit).expect("the line was shared during splitting").join();
        let mut join = self.join.take().unwrap_or_else(begin);
        join.add(self.index - u64::from(unit.first_task), outcome);
        if self.index + 1 < unit.end_task() {
            self.join = Some(join);
            return Ok(());
        }
        self.unit += 1;
        self.unfinished.add(unit.first_expression, join.unfinished_search());
        if self.waiting.has_line(unit.first_expression) {
            self.held.push(None, "", None);
            return Ok(());
        }
        if self.held.is_empty() {
            return self.write(&join.answer(), self.split.written(unit).next().unwrap_or_default(), value);
        }
        self.held.push_answer(join.answer());
        Ok(())
    }

    fn write(&mut self, answer: &LineAnswer, text: &str, value: &mut ValueWriter<'_>) -> io::Result<()> {
        self.groups.add_shared(answer, text);
        value.line(Some((answer.class, &answer.text)), text, answer.note.as_deref())
    }

    fn begin(&mut self, stage: &Stage) {
        let tasks = if let Stage::Lines(stage) = stage { stage.tasks() } else { 0 };
        let start = self.stage_end;
        self.stage_end += tasks;
        self.waiting.begin(stage, start..self.stage_end);
    }

    /// Begins the plan's next stage if the next task is its first.
    fn enter_stage(&mut self) {
        if self.index == self.stage_end
            && let Some(stage) = self.stages.pop_front()
        {
            self.begin(&stage);
        }
    }
}

impl Assembler for LineAssembler<'_> {
    fn push(&mut self, outcome: Option<&Outcome>, value: &mut ValueWriter<'_>) -> io::Result<()> {
        self.enter_stage();
        if let Some(outcome) = outcome {
            self.waiting.add(self.index, outcome);
        }
        match (self.split.units.get(self.unit), outcome) {
            (Some(unit @ SplitUnit { kind: UnitKind::Shared(_), .. }), _) => {
                self.push_shared(unit, outcome, value)?;
            }
            (Some(unit), Some(Outcome::Answers(answers))) => self.push_batch(unit, answers, value)?,
            (Some(unit), _) => self.push_batch(unit, &[], value)?,
            (None, _) => {}
        }
        self.index += 1;
        Ok(())
    }

    /// One missing task of a line changes its answer as much as several do.
    fn skip_missing(&mut self, absent: u64) -> u64 {
        self.enter_stage();
        let end = self.split.units.get(self.unit).map_or(self.stage_end, SplitUnit::end_task);
        let covered = absent.min(end.saturating_sub(self.index)).max(1);
        self.index += covered - 1;
        covered
    }

    fn grow(&mut self) -> Option<Stage> {
        let stage = self.waiting.next_stage()?;
        self.begin(&stage);
        Some(stage)
    }

    fn flush(&mut self, value: &mut ValueWriter<'_>) -> io::Result<()> {
        let HeldAnswers { classes, texts, mut notes } = mem::take(&mut self.held);
        if classes.is_empty() {
            return Ok(());
        }
        // It refuses the lines that are beyond the limits of a job.
        self.waiting.next_stage();
        let first = self.split.expressions() - u32::try_from(classes.len()).unwrap_or(0);
        let lines = (first..).zip(self.split.written_from(first));
        for (position, ((number, written), (class, text))) in
            lines.zip(classes.into_iter().zip(texts.iter())).enumerate()
        {
            let answer = match class {
                Some(class) => {
                    LineAnswer { note: notes.remove(&position), ..LineAnswer::new(class, text.to_owned()) }
                }
                None => self.waiting.take_answer(number),
            };
            self.unfinished.add(number, self.waiting.unfinished_search(number));
            self.write(&answer, written, value)?;
        }
        Ok(())
    }

    fn conclusion(&self, counts: &AnswerCounts) -> Conclusion {
        let mut conclusion = self.groups.conclusion(counts);
        self.unfinished.add_bounds_to(&mut conclusion, self.split);
        conclusion
    }

    fn presumed_lines(&self) -> Vec<Range<u64>> {
        self.groups.presumed.clone()
    }

    fn remainder(&self) -> Option<Remainder> {
        self.unfinished.remainder(&self.groups.unanswered, self.split)
    }
}

impl HeldAnswers {
    fn is_empty(&self) -> bool {
        self.classes.is_empty()
    }

    fn push(&mut self, class: Option<AnswerClass>, text: &str, note: Option<String>) {
        self.notes.extend(note.map(|note| (self.classes.len(), note)));
        self.classes.push(class);
        self.texts.push(text);
    }

    fn push_answer(&mut self, answer: LineAnswer) {
        self.push(Some(answer.class), &answer.text, answer.note);
    }
}
