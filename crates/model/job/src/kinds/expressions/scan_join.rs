//! Combines the blocks of a statement's tasks into its answer.
//!
//! One point decides a `for`, an `exists` or an `all`, whatever else is missing. Every other answer needs every point,
//! or every point up to its last hit: a task without an outcome, a refusal or an unsettled point leaves a *gap*, and the
//! answer then names the worst gap. If the only gaps are hits that rest on probable primes, it gives them as such.

use std::{cmp::Ordering, ops::RangeInclusive};

use expression::{Comparison, Goal, Scan, Search};
use num_bigint::BigInt;
use wire::thousands::{counted, with_commas};

use super::{
    answer::Checksum,
    coverage::{AnswerNote, Coverage, note_column},
    point_names,
    refusal::{Message, Refusal, Words},
    scan_task::{ScanTask, may_look_on},
    scanned::{BlockEnd, Point, ProbableHits, ScannedBlock, UnsettledPoints},
    shared_line::{LineAnswer, PlanRules},
    total::{RunningTotal, integer, integer_text, noun},
    uncertainty::Uncertainty,
};
use crate::value::AnswerClass;

#[derive(Debug)]
pub(super) struct ScanJoin {
    scan: Scan,
    rules: PlanRules,
    /// Whether the statement is an open `find`, which ends once it has as many hits as the job lists.
    ends_at_last_hit: bool,
    may_look_on: bool,
    /// What looking on after a refusal adds to the answer.
    later_note: Option<String>,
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
    probable: ProbableHits,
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
    /// `is_open` says whether the statement's range has no end within reach.
    pub(super) fn new(scan: Scan, rules: PlanRules, is_open: bool) -> Self {
        Self {
            total: RunningTotal::new(scan.goal),
            ends_at_last_hit: is_open && scan.goal == Goal::Find,
            may_look_on: may_look_on(&scan, rules.answers),
            later_note: None,
            scan,
            rules,
            gaps: ScanGaps::default(),
            rounding_gaps: ScanGaps::default(),
            coverage: Coverage::default(),
            rounding_notes: Vec::new(),
            counterexample: None,
            hits: 0,
            listed: Vec::new(),
            probable: ProbableHits::default(),
            floor: None,
            ceiling: None,
        }
    }

    /// Returns whether no later point can change the answer. Up to version 6 a counterexample after a refusal does.
    pub(super) fn has_ended(&self) -> bool {
        self.counterexample.is_some()
            || (self.rules.answers.has_searches() && self.gaps.first_refusal.is_some())
            || self.has_last_hit()
    }

    fn has_last_hit(&self) -> bool {
        self.ends_at_last_hit && self.hits.saturating_add(self.probable.count) >= self.rules.hits.into()
    }

    /// Notes that a task has no outcome.
    pub(super) fn add_missing(&mut self) {
        self.gaps.has_missing_outcome = true;
    }

    /// Adds the next block of the statement's points.
    pub(super) fn add_block(&mut self, block: &ScannedBlock) {
        if self.has_ended() {
            return;
        }
        self.gaps.add(block);
        self.coverage |= block.coverage;
        if let Some(BlockEnd::Counterexample(point)) = &block.end {
            self.counterexample = Some(point.clone());
        }
        match self.hits.checked_add(block.hits) {
            Some(hits) => self.hits = hits,
            // No cluster has evaluated 2^64 points.
            None => self.add_missing(),
        }
        let probable = &block.extras.probable;
        self.probable.count = self.probable.count.saturating_add(probable.count);
        for (listed, more) in
            [(&mut self.listed, &block.listed), (&mut self.probable.listed, &probable.listed)]
        {
            let room = (self.rules.hits as usize).saturating_sub(listed.len());
            listed.extend(more.iter().take(room).cloned());
        }
        if let Some(value) = &block.value {
            self.total.add(integer(value));
        }
        if self.has_last_hit() {
            self.forget_after_last_hit();
        }
    }

    /// Returns the positions at which a `for` that is refused at a point looks on for a counterexample.
    pub(super) fn positions_to_look_at(&self) -> Option<RangeInclusive<u128>> {
        let (point, _) =
            self.gaps.first_refusal.as_ref().filter(|(point, _)| self.may_look_on && !point.is_empty())?;
        Some(self.scan.first_position_with(point)?..=self.scan.positions()? - 1)
    }

    /// Adds the end of the task that has looked on.
    pub(super) fn add_later_end(&mut self, end: &BlockEnd) {
        self.later_note = match end {
            BlockEnd::Counterexample(point) => {
                self.counterexample = Some(point.clone());
                self.gap_answer().map(|refused| refused.text)
            }
            BlockEnd::Refused(_, refusal) => Some(refusal.message.to_string()),
        };
    }

    /// Removes what the last block of an open `find` has met after the last hit that the job asks for.
    fn forget_after_last_hit(&mut self) {
        let is_only_probable = self.is_only_probable();
        while self.listed.len() + self.probable.listed.len() > self.rules.hits as usize {
            let is_proven_last = self.listed.last() > self.probable.listed.last();
            if is_proven_last { &mut self.listed } else { &mut self.probable.listed }.pop();
        }
        self.hits = self.listed.len() as u64;
        self.probable.count = self.probable.listed.len() as u64;
        self.gaps.first_refusal = None;
        if is_only_probable {
            let count = self.probable.count;
            let unsettled = |first: &Point| UnsettledPoints {
                count,
                first: first.clone(),
                reason: Uncertainty::ProbablePrime,
            };
            self.gaps.unsettled = self.probable.listed.first().map(unsettled);
        }
    }

    /// Adds the block of the task that rounds the compared value down.
    pub(super) fn add_floor(&mut self, task: &ScanTask, block: &ScannedBlock) {
        self.floor = self.rounding(task, block);
    }

    /// Adds the block of the task that rounds the compared value up.
    pub(super) fn add_ceiling(&mut self, task: &ScanTask, block: &ScannedBlock) {
        self.ceiling = self.rounding(task, block);
    }

    fn rounding(&mut self, task: &ScanTask, block: &ScannedBlock) -> Option<BigInt> {
        self.rounding_gaps.add(block);
        if block.end.is_none()
            && let Some(scan) = task.scan()
        {
            self.rounding_notes = block.coverage.notes(&scan.headers());
        }
        block.value.as_ref().map(integer)
    }

    pub(super) fn answer(self) -> LineAnswer {
        let notes = self.notes();
        let answer = match (self.scan.goal, self.scan.search) {
            (Goal::Holds, None) => LineAnswer { note: self.later_note.clone(), ..self.truth() },
            (Goal::Holds, Some(search)) => self.searched(search),
            (Goal::Find, _) => self.found(),
            (Goal::Count | Goal::Sum | Goal::Product | Goal::Min | Goal::Max | Goal::Last, _) => {
                self.reduced()
            }
        };
        LineAnswer { note: note_column(answer.note, &notes), ..answer }
    }

    /// Returns whether every unsettled point is a probable hit, and there is one.
    fn is_only_probable(&self) -> bool {
        self.gaps.unsettled.as_ref().is_some_and(|unsettled| unsettled.count == self.probable.count)
    }

    /// Returns whether the answer lacks nothing but the proofs of some primes.
    fn lacks_only_proofs(&self) -> bool {
        self.is_only_probable() && self.gaps.first_refusal.is_none() && !self.gaps.has_missing_outcome
    }

    /// Returns the answer that names the worst gap in the statement's points, if there is one.
    fn gap_answer(&self) -> Option<LineAnswer> {
        self.worst_gap(&self.gaps, &|point| match point {
            [] => String::new(),
            point => format!(" (at {})", point_names::in_answer(&self.scan, point)),
        })
    }

    /// `at` names the place of a gap.
    fn worst_gap(&self, gaps: &ScanGaps, at: &dyn Fn(&[i128]) -> String) -> Option<LineAnswer> {
        let (class, text) = match gaps {
            ScanGaps { first_refusal: Some((point, refusal)), .. } => {
                (AnswerClass::Refused, format!("refused{}: {}", at(point), refusal.message))
            }
            ScanGaps { has_missing_outcome: true, .. } => return Some(LineAnswer::undecided()),
            ScanGaps { unsettled: Some(UnsettledPoints { first, reason, .. }), .. } => {
                let answer = reason.answer(self.rules.agree_digits, Checksum([0; 16]));
                (answer.class(), format!("{answer}{}", at(first)))
            }
            ScanGaps { unsettled: None, .. } => return None,
        };
        Some(LineAnswer::new(class, text))
    }

    fn notes(&self) -> Vec<AnswerNote> {
        // A header may have values at the points that were not evaluated.
        let is_partial = self.gaps.first_refusal.is_some() || self.gaps.has_missing_outcome;
        let headers = if is_partial { Vec::new() } else { self.scan.headers() };
        let mut notes = self.coverage.notes(&headers);
        notes.retain(|note| !self.rounding_notes.contains(note));
        notes.extend_from_slice(&self.rounding_notes);
        notes
    }

    /// Says how much a `find` or a `count` with gaps has proven.
    fn partial_count(&self) -> String {
        let probable = match self.probable.count {
            0 => String::new(),
            count => format!(", {} probable", with_commas(count)),
        };
        let proven = format!("{} proven{probable}, and there may be more", counted(self.hits, "hit"));
        match &self.gaps.unsettled {
            None => proven,
            Some(unsettled) => format!("{proven}; {} not settled", counted(unsettled.count, "value")),
        }
    }

    /// Says how many of the hits are proven.
    fn proven_and_probable(&self) -> String {
        format!("{} proven, {} probable", with_commas(self.hits), with_commas(self.probable.count))
    }

    /// Answers a `first`, an `exists` or an `all`. The deciding point of each is the scan's counterexample.
    fn searched(&self, search: Search) -> LineAnswer {
        let truth = |is_true: bool| {
            LineAnswer::new(if is_true { AnswerClass::True } else { AnswerClass::False }, is_true.to_string())
        };
        let Some(point) = &self.counterexample else {
            return self.gap_answer().unwrap_or_else(|| match search {
                Search::First => LineAnswer::refused(&Message::from(Words::NoHit)),
                Search::Exists => truth(false),
                Search::All => truth(true),
            });
        };
        match (search, self.gap_answer()) {
            (Search::First, None) => LineAnswer::new(AnswerClass::Value, point_names::bare(&point[..1])),
            (Search::First, Some(gap)) => {
                let hit = point_names::in_answer(&self.scan, point);
                LineAnswer { note: Some(format!("the first proven hit is {hit}")), ..gap }
            }
            (Search::Exists, _) => truth(true),
            (Search::All, gap) => {
                let names: Vec<String> = point_names::names(&self.scan).collect();
                let note = point_names::counterexample_of_all(&names, point, gap.is_none());
                LineAnswer { note: Some(note), ..truth(false) }
            }
        }
    }

    fn truth(&self) -> LineAnswer {
        let Some(point) = &self.counterexample else {
            return self
                .gap_answer()
                .unwrap_or_else(|| LineAnswer::new(AnswerClass::True, "true".to_owned()));
        };
        let point = point_names::in_answer(&self.scan, point);
        let text = match self.gap_answer() {
            None => format!("false (smallest counterexample {point})"),
            Some(_) => format!("false (counterexample {point}; not every smaller value is settled)"),
        };
        LineAnswer::new(AnswerClass::False, text)
    }

    fn found(&self) -> LineAnswer {
        let list = |points: &[Point]| {
            points.iter().map(|point| point_names::bare(point)).collect::<Vec<_>>().join(", ")
        };
        let proven = list(&self.listed);
        let probable = list(&self.probable.listed);
        if let Some(mut answer) = self.gap_answer().filter(|_| !self.lacks_only_proofs()) {
            for (kind, list) in [("proven", proven), ("probable", probable)] {
                if !list.is_empty() {
                    answer.text = format!("{}; {kind} hits: {list}, …", answer.text);
                }
            }
            return LineAnswer { note: Some(self.partial_count()), ..answer };
        }
        let is_cut = |listed: &[Point], count: u64| self.ends_at_last_hit || (listed.len() as u64) < count;
        let dots = |listed: &[Point], count: u64| if is_cut(listed, count) { ", …" } else { "" };
        let proven = format!("{proven}{}", dots(&self.listed, self.hits));
        let probable = format!("{probable}{}", dots(&self.probable.listed, self.probable.count));
        let (class, text) = match (self.hits, self.probable.count) {
            (0, 0) => (AnswerClass::Value, "none".to_owned()),
            (_, 0) => (AnswerClass::Value, proven),
            (0, _) => (AnswerClass::ProbablePrime, format!("probably {probable}")),
            _ => (AnswerClass::ProbablePrime, format!("{proven}; probably also {probable}")),
        };
        let is_complete = class == AnswerClass::Value && !self.ends_at_last_hit;
        LineAnswer { class, text, note: Some(self.count_note()), hits: is_complete.then_some(self.hits) }
    }

    /// Says how many hits a `find` without gaps has, and whether its answer lists them all.
    fn count_note(&self) -> String {
        let count = self.hits.saturating_add(self.probable.count);
        let listed = (self.listed.len() + self.probable.listed.len()) as u64;
        let hits = counted(count, "hit");
        let parts = if self.probable.count > 0 {
            format!(" ({})", self.proven_and_probable())
        } else {
            String::new()
        };
        if self.ends_at_last_hit {
            format!("the search has ended after {hits}{parts}, and the key `hits` allows more")
        } else if listed < count {
            format!(
                "{hits} in all{parts}; the answer lists {}, and the key `hits` allows more",
                with_commas(listed)
            )
        } else {
            format!("{hits} in all{parts}")
        }
    }

    fn reduced(mut self) -> LineAnswer {
        let goal = self.scan.goal;
        if self.lacks_only_proofs() && self.scan.compared.is_none() {
            let count = self.hits.saturating_add(self.probable.count);
            let text = format!("probably {count} ({})", self.proven_and_probable());
            return LineAnswer::new(AnswerClass::ProbablePrime, text);
        }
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
            Err(fault) => return LineAnswer::refused(&fault),
        };
        let text = || integer_text(&value, self.rules.agree_digits);
        let Some(operator) = self.scan.compared.as_ref().map(|compared| compared.operator) else {
            return LineAnswer::new(AnswerClass::Value, text());
        };
        let told = || format!("the {} is {}", noun(goal), text());
        let roundings = self.floor.as_ref().zip(self.ceiling.as_ref());
        match (rounding_gap, compare(&value, operator, roundings)) {
            (None, Some(true)) => LineAnswer::new(AnswerClass::True, "true".to_owned()),
            (None, Some(false)) => LineAnswer::new(AnswerClass::False, format!("false ({})", told())),
            (gap, _) => LineAnswer { note: Some(told()), ..gap.unwrap_or_else(LineAnswer::undecided) },
        }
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
