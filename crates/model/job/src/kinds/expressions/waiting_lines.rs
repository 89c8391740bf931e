//! Follows the lines that have requested a scan, from the outcome of their batch to their answer, and derives the
//! stages that they need. Plans depend on this rule, so it must never change. A `for` that is refused at a point
//! waits in the same way, while it looks on for a counterexample.
//!
//! Each such line has one next step. A stage takes the steps of the first lines, as many as it has room for, and the
//! other lines wait for a later one. No outcome is kept.

use std::{collections::BTreeMap, mem, ops::Range, sync::Arc};

use wire::{
    codec,
    limits::{
        LINE_REQUESTS_MAX, LINE_STAGES_MAX, STAGE_BYTES_MAX, STAGE_TASKS_MAX, STEP_BYTES_MAX, TASKS_MAX,
    },
    thousands::with_commas,
};

use super::{
    answer::Answer,
    classify::has_header,
    coverage::note_column,
    known_scan::KnownScan,
    line_stage::{LineAction, LineStage, LineStep},
    look_on::{LookingOn, Sequel},
    point_names,
    requested_scan::{RequestedScan, ScanState},
    scan_join::ScanJoin,
    scan_task::ScanText,
    scanned::BlockEnd,
    settled_prefix::{SettledPrefix, SettledSearch},
    shared_line::LineAnswer,
    split::ExpressionSplit,
};
use crate::kinds::{Outcome, Stage, Task, traits::StageDeriver};

#[derive(Debug)]
pub(super) struct WaitingLines {
    split: Arc<ExpressionSplit>,
    /// By their number among the job's expressions.
    waiting: BTreeMap<u32, WaitingLine>,
    answered: BTreeMap<u32, LineAnswer>,
    /// For each line that is unfinished so far, what its last scan has settled, and the number of its earlier scans.
    prefixes: BTreeMap<u32, (SettledPrefix, usize)>,
    /// The tasks and the line of each step of the current stage that is the line's next one, in order.
    running: Vec<(Range<u64>, u32)>,
    /// The last line that is cut from its text, and whose scan has met its end.
    ended_line: Option<u32>,
    stages: usize,
    /// The number of the job's tasks so far.
    tasks: u64,
}

#[derive(Debug)]
struct WaitingLine {
    statement: ScanText,
    /// The results of the line's finished scans.
    known: Vec<KnownScan>,
    phase: LinePhase,
}

#[derive(Debug)]
enum LinePhase {
    Scanning(Box<RequestedScan>),
    /// Has the answer of the task that evaluates the line again, once that is added.
    Resuming(Option<Answer>),
    LookingOn(Box<LookingOn>),
}

impl WaitingLines {
    pub(super) fn new(split: Arc<ExpressionSplit>) -> Self {
        Self {
            tasks: split.tasks(),
            split,
            waiting: BTreeMap::new(),
            answered: BTreeMap::new(),
            prefixes: BTreeMap::new(),
            running: Vec::new(),
            ended_line: None,
            stages: 0,
        }
    }

    /// Removes the answer to a line that has requested a scan. Call it after the job's last task.
    pub(super) fn take_answer(&mut self, number: u32) -> LineAnswer {
        self.end_stage();
        match self.waiting.remove(&number) {
            Some(WaitingLine { phase: LinePhase::Scanning(scan), .. }) => scan.interrupted(),
            Some(WaitingLine { phase: LinePhase::LookingOn(looking), .. }) => looking.answer(),
            _ => self.answered.remove(&number).unwrap_or_else(LineAnswer::undecided),
        }
    }

    /// Returns what a line has settled, if it is unfinished. Call it after [`WaitingLines::take_answer`].
    pub(super) fn unfinished_search(&self, number: u32) -> Option<SettledSearch> {
        let (prefix, earlier_scans) = self.prefixes.get(&number)?;
        prefix.search(*earlier_scans)
    }

    /// Returns whether a line that is cut from its text gets its answer from [`WaitingLines::take_answer`].
    pub(super) fn has_line(&self, number: u32) -> bool {
        self.waiting.contains_key(&number)
    }

    /// Takes an outcome with an end. Only the first of each line counts.
    fn add_end(&mut self, index: u64, outcome: &Outcome) -> Option<()> {
        let split = Arc::clone(&self.split);
        let unit = split.looking_unit(index)?;
        let number = unit.first_expression;
        let is_first = self.ended_line.replace(number) != Some(number);
        let Outcome::Scan(blocks) = outcome else { return None };
        if !is_first || !matches!(blocks.0.last()?.end, Some(BlockEnd::Refused(..))) {
            return None;
        }
        let line = split.shared_line(unit)?;
        let Task::Scan(task) = line.task(index - u64::from(unit.first_task)) else { return None };
        task.check_shape(blocks).ok()?;
        let mut join = ScanJoin::new(line.scan_that_looks_on()?.clone(), split.rules, false);
        for block in &blocks.0 {
            join.add_block(block);
        }
        if let Sequel::LookOn(looking) = Sequel::of(join, None) {
            self.settle(number, task.statement, Vec::new(), ScanState::LookingOn(looking));
        }
        Some(())
    }

    fn add_batch(&mut self, index: u64, answers: &[Answer]) {
        if !answers.iter().any(|answer| matches!(answer, Answer::Needs(_))) {
            return;
        }
        let split = Arc::clone(&self.split);
        let Some(unit) = split.unit_of_task(index) else { return };
        for ((number, line), answer) in (unit.first_expression..).zip(split.completed(unit)).zip(answers) {
            if matches!(answer, Answer::Needs(_)) && has_header(&line.statement) {
                self.take_batched(number, line.statement.into_owned().into(), Vec::new(), answer);
            }
        }
    }

    /// Takes what a batch has answered to a line whose finished scans are `known`.
    fn take_batched(&mut self, number: u32, statement: ScanText, known: Vec<KnownScan>, answer: &Answer) {
        let state = match answer {
            Answer::Needs(request) if known.len() < LINE_REQUESTS_MAX => {
                RequestedScan::begin(request, statement.clone(), self.split.rules)
            }
            Answer::Needs(_) => ScanState::Answered(LineAnswer::undecided()),
            answer => {
                let note = note_column(known.iter().find_map(counterexample_note), answer.notes());
                ScanState::Answered(LineAnswer {
                    note,
                    ..LineAnswer::new(answer.class(), answer.to_string())
                })
            }
        };
        self.settle(number, statement, known, state);
    }

    fn settle(&mut self, number: u32, statement: ScanText, mut known: Vec<KnownScan>, state: ScanState) {
        let phase = match state {
            ScanState::Running(scan) => LinePhase::Scanning(scan),
            ScanState::LookingOn(looking) => LinePhase::LookingOn(looking),
            ScanState::Known(result) => {
                known.push(*result);
                LinePhase::Resuming(None)
            }
            ScanState::Answered(answer) => {
                self.answered.insert(number, answer);
                return;
            }
        };
        let line = WaitingLine { statement, known, phase };
        if codec::encode(&line.step(number)).len() <= STEP_BYTES_MAX {
            self.waiting.insert(number, line);
        } else {
            let limit = with_commas(STEP_BYTES_MAX as u64);
            let reason =
                format!("the results of its scans need more than the limit of {limit} bytes; split it");
            self.answered.insert(number, LineAnswer::refused(&reason));
        }
    }

    /// Gives each line of the current stage its next step or its answer.
    fn end_stage(&mut self) {
        for (_, number) in mem::take(&mut self.running) {
            let Some(WaitingLine { statement, known, phase }) = self.waiting.remove(&number) else {
                continue;
            };
            match phase {
                LinePhase::Scanning(scan) => {
                    let lacks_task = scan.lacks_task();
                    self.prefixes.insert(number, (scan.prefix().clone(), known.len()));
                    let state = scan.end_step();
                    if !lacks_task && matches!(state, ScanState::Answered(_) | ScanState::LookingOn(_)) {
                        self.prefixes.remove(&number);
                    }
                    self.settle(number, statement, known, state);
                }
                LinePhase::Resuming(Some(answer)) => {
                    self.prefixes.remove(&number);
                    self.take_batched(number, statement, known, &answer);
                }
                LinePhase::Resuming(None) => {}
                LinePhase::LookingOn(looking) => {
                    self.answered.insert(number, looking.answer());
                }
            }
        }
    }

    /// Returns the line that task `index` of the current stage is for, and the task's number in the line's step.
    fn locate(&self, index: u64) -> Option<(u32, u64)> {
        let (tasks, number) =
            self.running.get(self.running.partition_point(|(tasks, _)| tasks.end <= index))?;
        Some((*number, index.checked_sub(tasks.start)?))
    }

    fn refuse_all(&mut self) {
        let stages = with_commas(LINE_STAGES_MAX as u64);
        let tasks = with_commas(TASKS_MAX);
        let reason =
            format!("the job's scans need more than {stages} stages or {tasks} tasks; split the job");
        let refusals =
            mem::take(&mut self.waiting).into_keys().map(|number| (number, LineAnswer::refused(&reason)));
        self.answered.extend(refusals);
    }
}

impl WaitingLine {
    fn step(&self, line: u32) -> LineStep {
        let action = match &self.phase {
            LinePhase::Scanning(scan) => scan.action().clone(),
            LinePhase::Resuming(_) => LineAction::Resume(self.known.clone()),
            LinePhase::LookingOn(looking) => looking.action(),
        };
        LineStep { line, action }
    }
}

impl StageDeriver for WaitingLines {
    fn reads(&self, index: u64) -> bool {
        if self.stages == 0 {
            return self.split.may_request(index) || self.split.looking_unit(index).is_some();
        }
        let line = self.locate(index).and_then(|(number, _)| self.waiting.get(&number));
        line.is_some_and(|line| !matches!(&line.phase, LinePhase::Scanning(scan) if scan.has_ended()))
    }

    fn add(&mut self, index: u64, outcome: &Outcome) {
        if self.stages == 0 {
            if let Outcome::Answers(answers) = outcome
                && self.split.may_request(index)
            {
                self.add_batch(index, answers);
            } else if outcome.ends_search() {
                self.add_end(index, outcome);
            }
            return;
        }
        let Some((number, task)) = self.locate(index) else { return };
        let Some(line) = self.waiting.get_mut(&number) else { return };
        match (&mut line.phase, outcome) {
            (LinePhase::Scanning(scan), _) => scan.add(task, outcome),
            (LinePhase::LookingOn(looking), _) => looking.add(outcome, &line.statement, self.split.rules),
            (LinePhase::Resuming(answer), Outcome::Answers(answers)) => *answer = answers.first().cloned(),
            (LinePhase::Resuming(_), _) => {}
        }
    }

    fn next_stage(&mut self) -> Option<Stage> {
        self.end_stage();
        if self.stages >= LINE_STAGES_MAX || self.tasks > TASKS_MAX - STAGE_TASKS_MAX {
            self.refuse_all();
        }
        let mut steps = Vec::new();
        let mut bytes = 0;
        let mut tasks = 0;
        for (number, line) in &self.waiting {
            let step = line.step(*number);
            bytes += codec::encode(&step).len();
            tasks += step.action.tasks();
            if !steps.is_empty() && (bytes > STAGE_BYTES_MAX || tasks > STAGE_TASKS_MAX) {
                break;
            }
            steps.push(step);
        }
        (!steps.is_empty()).then(|| Stage::Lines(LineStage(steps.into())))
    }

    /// A line whose step in `stage` is not its next one takes nothing from that step's outcomes.
    fn begin(&mut self, stage: &Stage, indices: Range<u64>) {
        self.end_stage();
        self.stages += 1;
        self.tasks = indices.end;
        let Stage::Lines(stage) = stage else { return };
        let mut start = indices.start;
        for step in stage.0.iter() {
            let tasks = start..start + step.action.tasks();
            start = tasks.end;
            if self.waiting.get(&step.line).is_some_and(|line| line.step(step.line) == *step) {
                self.running.push((tasks, step.line));
            }
        }
    }
}

/// Names the counterexample of an `all`, which its truth alone does not show.
fn counterexample_note(known: &KnownScan) -> Option<String> {
    let summary = &known.request.summary;
    let Some(BlockEnd::Counterexample(point)) = known.end.as_ref().filter(|_| summary.form == "all") else {
        return None;
    };
    Some(point_names::counterexample_of_all(&summary.variables, point, known.unsettled.is_none()))
}
