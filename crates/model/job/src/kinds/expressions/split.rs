//! Splits a job's lines into tasks: consecutive expressions into batches, and each shared line into its own.
//!
//! A unit is one batch or one shared line. It stores only the position of its first expression and its number of
//! tasks. The tasks are built on demand. A definition belongs to no unit: the expressions that use it get a copy.

use std::{borrow::Cow, collections::BTreeMap, sync::Arc};

use expression::{CompletedLine, Definitions, is_expression, left_out_ends};
use wire::limits::{
    DEFINITIONS_MAX, EXPRESSIONS_MAX, QUICK_PER_EXPRESSION, TASK_EXPRESSIONS_MAX, TASK_TEXT_BYTES_MAX,
    TASKS_MAX,
};

use super::{
    classify::{ExpressionClass, LineFault, classify, is_endless, is_quick, syntax_fault},
    fault::ExpressionsFault,
    scan_cut::LinePlace,
    shared_line::{PlanRules, SharedLine},
    source::{ExpressionStore, SourceExpression},
};
use crate::file::JobFaults;

/// One batch or one shared line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct SplitUnit {
    /// The index of the unit's first task in the job.
    pub(super) first_task: u32,
    /// The index of the unit's first expression in the job.
    pub(super) first_expression: u32,
    /// The position of the first expression in the [`ExpressionStore`].
    pub(super) cursor: u32,
    pub(super) kind: UnitKind,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum UnitKind {
    /// One task with this number of expressions.
    Batch(u16),
    /// One expression, split into this number of tasks.
    Shared(u32),
}

const _: () = assert!(TASKS_MAX <= u32::MAX as u64);
const _: () =
    assert!(TASK_EXPRESSIONS_MAX <= u16::MAX / QUICK_PER_EXPRESSION, "a batch is counted in 16 bits");

impl SplitUnit {
    pub(super) fn tasks(&self) -> u32 {
        match self.kind {
            UnitKind::Batch(_) => 1,
            UnitKind::Shared(tasks) => tasks,
        }
    }

    /// The index of the first task after the unit.
    pub(super) fn end_task(&self) -> u64 {
        u64::from(self.first_task) + u64::from(self.tasks())
    }

    pub(super) fn expressions(&self) -> u32 {
        match self.kind {
            UnitKind::Batch(count) => u32::from(count),
            UnitKind::Shared(_) => 1,
        }
    }
}

/// Lines with at least this number of tasks are cached instead of being parsed for each task. A job may have
/// millions of shorter ranges, which cost more to cache than to parse again.
pub(super) const CACHED_LINE_TASKS_MIN: u32 = 16;

/// The lines of a job, and their units.
#[derive(Debug)]
pub(super) struct ExpressionSplit {
    pub(super) source: ExpressionStore,
    pub(super) rules: PlanRules,
    pub(super) units: Vec<SplitUnit>,
    /// Whether a GPU kernel can compute any task, or may compute one of a requested scan.
    pub(super) has_kernel: bool,
    /// Whether a line is refused only because the version of answers is not the newest.
    pub(super) needs_later_version: bool,
    /// Whether a line searches a range without an end.
    pub(super) has_endless_search: bool,
    /// The batches with a line that may request a scan, by their tasks, ascending.
    requesting_tasks: Vec<u32>,
    /// The expressions that are long scans, ascending.
    measured_lines: Vec<u32>,
    /// The first task of each shared line that looks on if it is refused, ascending.
    looking_lines: Vec<u32>,
    definitions: Definitions,
    /// The cursor of each definition, ascending.
    definition_cursors: Vec<u32>,
    /// The parsed lines with many tasks, keyed by the index of their first task.
    cached_lines: BTreeMap<u32, Arc<dyn SharedLine>>,
}

impl ExpressionSplit {
    /// Splits `source` into tasks, and adds any errors to `faults`. `offset_of` converts an offset in a line to one in
    /// the file that holds it.
    pub(super) fn new(
        source: &ExpressionStore,
        rules: PlanRules,
        offset_of: &dyn Fn(&SourceExpression<'_>, usize) -> usize,
        faults: &mut JobFaults,
    ) -> Self {
        let split = Self {
            source: source.clone(),
            rules,
            units: Vec::new(),
            has_kernel: false,
            needs_later_version: false,
            has_endless_search: false,
            requesting_tasks: Vec::new(),
            measured_lines: Vec::new(),
            looking_lines: Vec::new(),
            definitions: Definitions::new(rules.answers.dialect()),
            definition_cursors: Vec::new(),
            cached_lines: BTreeMap::new(),
        };
        let mut splitter =
            ExpressionSplitter { split, tasks: 0, expressions: 0, copied_bytes: 0, open: None };
        for (number, found) in source.iter_from(0).enumerate() {
            if let Err((at, fault)) = splitter.push(&found, faults) {
                faults.push(offset_of(&found, at), fault);
            }
            if let Some(fault) = splitter.exceeded_limit(number + 1) {
                faults.push(offset_of(&found, 0), fault);
                break;
            }
        }
        splitter.split
    }

    /// The number of tasks before any stage.
    pub(super) fn tasks(&self) -> u64 {
        self.units.last().map_or(0, SplitUnit::end_task)
    }

    pub(super) fn expressions(&self) -> u32 {
        self.units.last().map_or(0, |last| last.first_expression + last.expressions())
    }

    /// Returns whether some line may request a scan, or look on after a refusal.
    pub(super) fn may_grow(&self) -> bool {
        self.has_requesting_line() || !self.looking_lines.is_empty()
    }

    pub(super) fn has_requesting_line(&self) -> bool {
        !self.requesting_tasks.is_empty()
    }

    /// Returns whether expression `number`, from 0, is a long scan that its batch requests.
    pub(super) fn is_measured(&self, number: u32) -> bool {
        self.measured_lines.binary_search(&number).is_ok()
    }

    /// Returns the unit of task `index`, if that is a line that looks on after a refusal.
    pub(super) fn looking_unit(&self, index: u64) -> Option<&SplitUnit> {
        self.unit_of_task(index).filter(|unit| self.looking_lines.binary_search(&unit.first_task).is_ok())
    }

    /// Returns whether task `index` has a line that may request a scan.
    pub(super) fn may_request(&self, index: u64) -> bool {
        u32::try_from(index).is_ok_and(|index| self.requesting_tasks.binary_search(&index).is_ok())
    }

    pub(super) fn unit_of_task(&self, index: u64) -> Option<&SplitUnit> {
        // Without shared lines, each unit is one task.
        let guess = usize::try_from(index).ok().and_then(|index| self.units.get(index));
        guess
            .filter(|unit| (unit.first_task.into()..unit.end_task()).contains(&index))
            .or_else(|| self.units.get(self.units.partition_point(|unit| unit.end_task() <= index)))
    }

    /// Returns the units from the one with expression `number` on, and the number of its expressions before that one.
    fn units_from(&self, number: u32) -> (&[SplitUnit], usize) {
        let ended = self.units.partition_point(|unit| unit.first_expression + unit.expressions() <= number);
        let units = &self.units[ended..];
        (units, units.first().map_or(0, |unit| (number - unit.first_expression) as usize))
    }

    /// Returns the expressions from `number` on as the user wrote them.
    pub(super) fn written_from(&self, number: u32) -> impl Iterator<Item = &str> {
        let (units, before) = self.units_from(number);
        units.iter().flat_map(|unit| self.written(unit)).skip(before)
    }

    /// Returns expression `number` as the user wrote it, and with the definitions that it uses.
    pub(super) fn line(&self, number: u32) -> Option<(&str, Cow<'_, str>)> {
        let (units, before) = self.units_from(number);
        let (text, earlier) = self.lines(units.first()?).nth(before)?;
        Some((text, self.complete(text, earlier).statement))
    }

    /// Returns expression `number`, which the user wrote as `written`, with the definitions that it uses.
    pub(super) fn statement<'s>(&'s self, number: u64, written: &'s str) -> Cow<'s, str> {
        let number = u32::try_from(number).ok().filter(|_| !self.definition_cursors.is_empty());
        number.and_then(|number| self.line(number)).map_or(written.into(), |(_, statement)| statement)
    }

    /// Returns the notes on the first different ranges that leave their ends out, in definitions and expressions.
    pub(super) fn left_out_ends(&self) -> Vec<String> {
        let mut notes = Vec::new();
        let with_dots = self.source.iter_from(0).filter(|found| found.text.contains(".."));
        for found in with_dots {
            let earlier = self.definition_cursors.partition_point(|cursor| *cursor < found.cursor);
            for note in self.definitions.left_out_ends(found.text, earlier) {
                if !left_out_ends::add(&mut notes, note) {
                    return notes;
                }
            }
        }
        notes
    }

    /// Returns the expressions of a unit as the user wrote them.
    pub(super) fn written<'s>(&'s self, unit: &SplitUnit) -> impl Iterator<Item = &'s str> {
        self.lines(unit).map(|(text, _)| text)
    }

    /// Returns the expressions of a unit, each with the definitions that it uses.
    pub(super) fn completed<'s>(&'s self, unit: &SplitUnit) -> impl Iterator<Item = CompletedLine<'s>> {
        self.lines(unit).map(|(text, earlier)| self.complete(text, earlier))
    }

    /// `earlier` is the number of definitions before the line.
    fn complete<'s>(&'s self, text: &'s str, earlier: usize) -> CompletedLine<'s> {
        let alone = CompletedLine { statement: Cow::Borrowed(text), line_start: 0 };
        // Each line was completed during splitting, so this does not fail.
        if earlier == 0 { alone } else { self.definitions.complete(text, earlier).unwrap_or(alone) }
    }

    /// Returns the line of a unit, if the cluster shares it.
    pub(super) fn shared_line(&self, unit: &SplitUnit) -> Option<Arc<dyn SharedLine>> {
        if let Some(cached) = self.cached_lines.get(&unit.first_task) {
            return Some(Arc::clone(cached));
        }
        let place = LinePlace { earlier_tasks: unit.first_task, earlier_expressions: unit.first_expression };
        match classify(&self.completed(unit).next()?, self.rules, place) {
            Ok(ExpressionClass::Shared(line)) => Some(line),
            Ok(_) | Err(_) => None,
        }
    }

    /// Returns the expressions of a unit, each with the number of definitions before it.
    fn lines<'s>(&'s self, unit: &SplitUnit) -> impl Iterator<Item = (&'s str, usize)> {
        let mut earlier = self.definition_cursors.partition_point(|cursor| *cursor < unit.cursor);
        let expressions = self.source.iter_from(unit.cursor).filter_map(move |found| {
            let is_definition = self.definition_cursors.get(earlier) == Some(&found.cursor);
            earlier += usize::from(is_definition);
            (!is_definition).then_some((found.text, earlier))
        });
        expressions.take(unit.expressions() as usize)
    }
}

#[derive(Debug)]
struct ExpressionSplitter {
    split: ExpressionSplit,
    tasks: u32,
    expressions: u32,
    /// The total length of the definitions that expressions have received.
    copied_bytes: u64,
    /// The free capacity of the open batch. `None` if the next expression starts a new batch.
    open: Option<BatchCapacity>,
}

/// The free capacity of a batch, counted in parts. A quick expression costs one part of `expressions`, and
/// one part of `bytes` per byte of text. A normal expression costs [`QUICK_PER_EXPRESSION`] times as much.
#[derive(Debug, Clone, Copy)]
struct BatchCapacity {
    expressions: usize,
    bytes: usize,
}

impl BatchCapacity {
    fn full(max_expressions: u16) -> Self {
        let whole = usize::from(QUICK_PER_EXPRESSION);
        Self { expressions: whole * usize::from(max_expressions), bytes: whole * TASK_TEXT_BYTES_MAX }
    }

    /// Subtracts an expression that costs `parts` for itself and for each of its bytes. Returns `None` if it
    /// does not fit.
    fn minus(self, bytes: usize, parts: u16) -> Option<Self> {
        let parts = usize::from(parts);
        Some(Self {
            expressions: self.expressions.checked_sub(parts)?,
            bytes: self.bytes.checked_sub(bytes * parts)?,
        })
    }
}

impl ExpressionSplitter {
    /// Adds a line. Once `faults` is full, a line is only counted there if it has an error.
    fn push(&mut self, found: &SourceExpression<'_>, faults: &mut JobFaults) -> Result<(), LineFault> {
        let in_line = |error| syntax_fault(error, found.text);
        let ExpressionSplit { definitions, definition_cursors, rules, .. } = &mut self.split;
        if rules.answers.has_scans() && definitions.take(found.text).map_err(in_line)? {
            definition_cursors.push(found.cursor);
            return Ok(());
        }
        let line = definitions.complete(found.text, definitions.count()).map_err(in_line)?;
        self.copied_bytes += line.line_start as u64;
        // A file of the wrong type may have millions of invalid lines, and their messages would take long.
        if faults.is_full() {
            if !is_expression(&line.statement) {
                faults.count();
            }
            return Ok(());
        }
        let place = LinePlace { earlier_tasks: self.tasks, earlier_expressions: self.expressions };
        match classify(&line, *rules, place)? {
            ExpressionClass::Batched => self.push_batched(found.cursor, &line.statement),
            ExpressionClass::Requesting => {
                self.push_batched(found.cursor, &line.statement);
                self.note_requesting_task();
                self.split.has_kernel = true;
                self.split.has_endless_search = self.split.has_endless_search || is_endless(&line.statement);
            }
            ExpressionClass::Measured { has_kernel } => {
                self.push_batched(found.cursor, &line.statement);
                self.note_requesting_task();
                self.split.has_kernel |= has_kernel;
                self.split.measured_lines.push(self.expressions);
            }
            ExpressionClass::OfLaterVersion => {
                self.push_batched(found.cursor, &line.statement);
                self.split.needs_later_version = true;
            }
            ExpressionClass::Shared(shared) => self.push_shared(found.cursor, shared),
        }
        self.expressions += 1;
        Ok(())
    }

    /// Returns the limit that the first `lines` lines exceed, if any.
    fn exceeded_limit(&self, lines: usize) -> Option<ExpressionsFault> {
        if lines > EXPRESSIONS_MAX {
            Some(ExpressionsFault::TooManyExpressions)
        } else if u64::from(self.tasks) > TASKS_MAX {
            Some(ExpressionsFault::TooManyTasks)
        } else if self.split.definitions.count() > DEFINITIONS_MAX {
            Some(ExpressionsFault::TooManyDefinitions)
        } else {
            // The copies then take no longer to parse than the longest such file does.
            let bytes_max = self.split.source.bytes_max();
            (self.copied_bytes > bytes_max).then_some(ExpressionsFault::DefinitionCopiesTooLong { bytes_max })
        }
    }

    /// Notes that the last batch has a line that may request a scan.
    fn note_requesting_task(&mut self) {
        let task = self.tasks - 1;
        if self.split.requesting_tasks.last() != Some(&task) {
            self.split.requesting_tasks.push(task);
        }
    }

    fn push_shared(&mut self, cursor: u32, line: Arc<dyn SharedLine>) {
        let tasks = u32::try_from(line.tasks()).unwrap_or(u32::MAX);
        self.open = None;
        self.split.has_kernel = self.split.has_kernel || line.has_kernel();
        self.split.looking_lines.extend(line.scan_that_looks_on().map(|_| self.tasks));
        if tasks >= CACHED_LINE_TASKS_MIN {
            self.split.cached_lines.insert(self.tasks, line);
        }
        self.start_unit(cursor, UnitKind::Shared(tasks));
    }

    /// Adds an expression to the open batch if it fits, otherwise starts a new batch. Unless the job sets `batch`, a
    /// quick expression counts as a fraction of a normal one, because a task of only a thousand quick expressions
    /// would take less time than its protocol overhead.
    fn push_batched(&mut self, cursor: u32, statement: &str) {
        let batch = self.split.rules.batch;
        let counts_as_quick = batch.is_none() && is_quick(statement);
        let parts = if counts_as_quick { 1 } else { QUICK_PER_EXPRESSION };
        let bytes = statement.len();
        let left = self.open.and_then(|capacity| capacity.minus(bytes, parts));
        if let (Some(left), Some(SplitUnit { kind: UnitKind::Batch(count), .. })) =
            (left, self.split.units.last_mut())
        {
            *count += 1;
            self.open = Some(left);
            return;
        }
        // An expression too long for any batch gets a task of its own.
        self.open = BatchCapacity::full(batch.unwrap_or(TASK_EXPRESSIONS_MAX)).minus(bytes, parts);
        self.start_unit(cursor, UnitKind::Batch(1));
    }

    fn start_unit(&mut self, cursor: u32, kind: UnitKind) {
        let unit = SplitUnit { first_task: self.tasks, first_expression: self.expressions, cursor, kind };
        self.tasks = self.tasks.saturating_add(unit.tasks());
        self.split.units.push(unit);
    }
}
