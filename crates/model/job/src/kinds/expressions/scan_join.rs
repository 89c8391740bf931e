//! Combines the blocks of a statement's tasks into its answer.
//!
//! A counterexample makes a `for` false, whatever else is missing. Every other answer needs every point: a task
//! without an outcome, a refusal or an unsettled point leaves a *gap*, and the answer then names the worst gap. An
//! outcome that does not fit its task counts as missing.

use std::cmp::Ordering;

use expression::{Comparison, Goal};
use num_bigint::BigInt;
use wire::thousands::{counted, with_commas};

use super::{
    answer::Checksum,
    coverage::{AnswerNote, Coverage, note_column},
    point_names,
    refusal::Refusal,
    scan_cut::{ScanCut, StatementPart},
    scanned::{BlockEnd, Point, ScannedBlock, UnsettledPoints},
    shared_line::{LineAnswer, LineJoin},
    total::{RunningTotal, integer, integer_text},
};
use crate::{kinds::Outcome, value::AnswerClass};

#[derive(Debug)]
pub(super) struct ScanJoin {
    cut: ScanCut,
    gaps: ScanGaps,
    /// The gaps in the value that the reducer is compared with.
    rounding_gaps: ScanGaps,
    coverage: Coverage,
    /// The notes on the value that the reducer is compared with.
    rounding_notes: Vec<AnswerNote>,
    counterexample: Option<Point>,
    hits: u64,
    /// The first hits of a `find`.
    listed: Vec<Point>,
    total: RunningTotal,
    /// The floor and the ceiling of the value that the reducer is compared with.
    floor: Option<BigInt>,
    ceiling: Option<BigInt>,
}

/// What is not known of the points so far. A point is empty if the gap is in a `let`.
#[derive(Debug, Default)]
struct ScanGaps {
    first_refusal: Option<(Point, Refusal)>,
    has_missing_outcome: bool,
    unsettled: Option<UnsettledPoints>,
}

impl ScanJoin {
    pub(super) fn new(cut: ScanCut) -> Self {
        Self {
            total: RunningTotal::new(cut.scan().goal),
            cut,
            gaps: ScanGaps::default(),
            rounding_gaps: ScanGaps::default(),
            coverage: Coverage::default(),
            rounding_notes: Vec::new(),
            counterexample: None,
            hits: 0,
            listed: Vec::new(),
            floor: None,
            ceiling: None,
        }
    }

    fn add_block(&mut self, block: &ScannedBlock) {
        self.gaps.add(block);
        self.coverage |= block.coverage;
        if let Some(BlockEnd::Counterexample(point)) = &block.end {
            self.counterexample = Some(point.clone());
        }
        match self.hits.checked_add(block.hits) {
            Some(hits) => self.hits = hits,
            // No cluster has evaluated 2^64 points.
            None => self.gaps.has_missing_outcome = true,
        }
        let room = (self.cut.rules.hits as usize).saturating_sub(self.listed.len());
        self.listed.extend(block.listed.iter().take(room).cloned());
        if let Some(value) = &block.value {
            self.total.add(integer(value));
        }
    }

    /// Returns the value of a task that rounds the compared value.
    fn rounding(&mut self, number: u64, block: &ScannedBlock) -> Option<BigInt> {
        self.rounding_gaps.add(block);
        if block.end.is_none()
            && let Some(scan) = self.cut.scan_task(number).scan()
        {
            self.rounding_notes = block.coverage.notes(&scan.headers());
        }
        block.value.as_ref().map(integer)
    }

    /// Returns the answer that names the worst gap in the statement's points, if there is one.
    fn gap_answer(&self) -> Option<LineAnswer> {
        self.worst_gap(&self.gaps, &|point| match point {
            [] => String::new(),
            point => format!(" (at {})", point_names::in_answer(self.cut.scan(), point)),
        })
    }

    /// `at` names the place of a gap.
    fn worst_gap(&self, gaps: &ScanGaps, at: &dyn Fn(&[i128]) -> String) -> Option<LineAnswer> {
        let (class, text) = match gaps {
            ScanGaps { first_refusal: Some((point, refusal)), .. } => {
                (AnswerClass::Refused, format!("refused{}: {}", at(point), refusal.message))
            }
            ScanGaps { has_missing_outcome: true, .. } => return Some(undecided()),
            ScanGaps { unsettled: Some(UnsettledPoints { first, reason, .. }), .. } => {
                let answer = reason.answer(self.cut.rules.agree_digits, Checksum([0; 16]));
                (answer.class(), format!("{answer}{}", at(first)))
            }
            ScanGaps { unsettled: None, .. } => return None,
        };
        Some(LineAnswer::new(class, text))
    }

    fn notes(&self) -> Vec<AnswerNote> {
        // A header may have values at the points that were not evaluated.
        let is_partial = self.gaps.first_refusal.is_some() || self.gaps.has_missing_outcome;
        let headers = if is_partial { Vec::new() } else { self.cut.scan().headers() };
        let mut notes = self.coverage.notes(&headers);
        notes.retain(|note| !self.rounding_notes.contains(note));
        notes.extend_from_slice(&self.rounding_notes);
        notes
    }

    /// Says how much a `find` or a `count` with gaps has proven.
    fn partial_count(&self) -> String {
        let proven = format!("{} proven, and there may be more", counted(self.hits, "hit"));
        match &self.gaps.unsettled {
            None => proven,
            Some(unsettled) => format!("{proven}; {} not settled", counted(unsettled.count, "value")),
        }
    }

    fn truth(&self) -> LineAnswer {
        let Some(point) = &self.counterexample else {
            return self
                .gap_answer()
                .unwrap_or_else(|| LineAnswer::new(AnswerClass::True, "true".to_owned()));
        };
        let point = point_names::in_answer(self.cut.scan(), point);
        let text = match self.gap_answer() {
            None => format!("false (smallest counterexample {point})"),
            Some(_) => format!("false (counterexample {point}; not every smaller value is settled)"),
        };
        LineAnswer::new(AnswerClass::False, text)
    }

    fn found(&self) -> LineAnswer {
        let list = self.listed.iter().map(|point| point_names::bare(point)).collect::<Vec<_>>().join(", ");
        if let Some(mut answer) = self.gap_answer() {
            if !list.is_empty() {
                answer.text = format!("{}; proven hits: {list}, …", answer.text);
            }
            return LineAnswer { note: Some(self.partial_count()), ..answer };
        }
        let all = format!("{} in all", counted(self.hits, "hit"));
        let (text, note) = match self.listed.len() as u64 {
            0 => ("none".to_owned(), all),
            listed if listed == self.hits => (list, all),
            listed => (
                format!("{list}, …"),
                format!("{all}; the answer lists {}, and the key `hits` allows more", with_commas(listed)),
            ),
        };
        LineAnswer { class: AnswerClass::Value, text, note: Some(note), hits: Some(self.hits) }
    }

    fn reduced(mut self) -> LineAnswer {
        let goal = self.cut.scan().goal;
        if let Some(answer) = self.gap_answer() {
            return LineAnswer { note: (goal == Goal::Count).then(|| self.partial_count()), ..answer };
        }
        if goal == Goal::Count {
            self.total.add(self.hits.into());
        }
        // The point of a rounding task means nothing to the user.
        let rounding_gap = self.worst_gap(&self.rounding_gaps, &|_| String::new());
        let value = match self.total.value() {
            Ok(value) => value,
            Err(fault) => return LineAnswer::new(AnswerClass::Refused, format!("refused: {fault}")),
        };
        let text = || integer_text(&value, self.cut.rules.agree_digits);
        let Some(operator) = self.cut.scan().compared.as_ref().map(|compared| compared.operator) else {
            return LineAnswer::new(AnswerClass::Value, text());
        };
        let told = || format!("the {} is {}", noun(goal), text());
        let roundings = self.floor.as_ref().zip(self.ceiling.as_ref());
        match (rounding_gap, compare(&value, operator, roundings)) {
            (None, Some(true)) => LineAnswer::new(AnswerClass::True, "true".to_owned()),
            (None, Some(false)) => LineAnswer::new(AnswerClass::False, format!("false ({})", told())),
            (gap, _) => LineAnswer { note: Some(told()), ..gap.unwrap_or_else(undecided) },
        }
    }
}

impl LineJoin for ScanJoin {
    fn add(&mut self, number: u64, outcome: Option<&Outcome>) {
        let is_superfluous = self.cut.rules.answers.has_searches()
            && self.gaps.first_refusal.is_some()
            && number < self.cut.scanning_tasks;
        if self.counterexample.is_some() || is_superfluous {
            return;
        }
        let part = self.cut.part(number);
        let blocks = match outcome {
            Some(Outcome::Scan(blocks)) if self.cut.scan_task(number).check_shape(blocks).is_ok() => {
                &blocks.0
            }
            _ => {
                self.gaps.has_missing_outcome = true;
                return;
            }
        };
        for block in blocks {
            match part {
                StatementPart::Positions(_) => self.add_block(block),
                StatementPart::Floor => self.floor = self.rounding(number, block),
                StatementPart::Ceiling => self.ceiling = self.rounding(number, block),
            }
        }
    }

    fn answer(self: Box<Self>) -> LineAnswer {
        let notes = self.notes();
        let answer = match self.cut.scan().goal {
            Goal::Holds => self.truth(),
            Goal::Find => self.found(),
            Goal::Count | Goal::Sum | Goal::Product | Goal::Min | Goal::Max | Goal::Last => self.reduced(),
        };
        LineAnswer { note: note_column(answer.note, &notes), ..answer }
    }
}

impl ScanGaps {
    fn add(&mut self, block: &ScannedBlock) {
        if let Some(BlockEnd::Refused(point, refusal)) = &block.end {
            self.first_refusal.get_or_insert_with(|| (point.clone(), refusal.clone()));
        }
        if let Some(more) = &block.unsettled {
            more.clone().append_to(&mut self.unsettled);
        }
    }
}

/// Compares an integer with a real number, of which `roundings` are the floor and the ceiling. Returns `None` if they
/// are missing, or cannot be those of one number.
fn compare(value: &BigInt, operator: Comparison, roundings: Option<(&BigInt, &BigInt)>) -> Option<bool> {
    let (floor, ceiling) = roundings?;
    if ceiling != floor && *ceiling != floor + 1_u8 {
        return None;
    }
    let order = if value > floor { Ordering::Greater } else { value.cmp(ceiling) };
    Some(operator.accepts(order))
}

fn undecided() -> LineAnswer {
    LineAnswer::new(AnswerClass::Undecided, "undecided".to_owned())
}

/// Names the value of a reducer.
fn noun(goal: Goal) -> &'static str {
    match goal {
        Goal::Sum => "sum",
        Goal::Product => "product",
        Goal::Min => "minimum",
        Goal::Max => "maximum",
        Goal::Last => "last value",
        Goal::Holds | Goal::Find | Goal::Count => "count",
    }
}
