//! Decides which scans a line requests, and hands the known ones to its evaluation.
//!
//! A `for` or a `find` is requested once its leading `let`s have their values. A reducer runs in place, and is requested
//! only if it would not fit the budget:
//!
//! - when the budget runs out in it, or its length alone shows that it will;
//! - when the budget runs out after it, and it was the costliest of the outermost reducers;
//! - when a sample clearly shows that the budget will run out, for a reducer of at least 2^20 points. For a `count`
//!   without `with`, 2^14 points are enough, since its scan neither rounds nor limits the result;
//! - after a short try, for a `first`, `exists` or `all` of at least 2^14 points without `with`, and for a reducer with
//!   running sums of integers, unless its own terms may be fractions or it is a product;
//! - with the same exceptions, when most of its work is [long](crate::budget::long), and seconds of that are to come.
//!
//! Of nested reducers the outermost is requested, unless it has only a few points and inner ones do the work. All
//! of this depends on counted work alone, so every worker makes the same request.

mod captures;
mod known;

use std::collections::BTreeMap;

use arithmetic::control::Control;
use expression::{Goal, Passes, Reducer, ReducerSite, Scan, ScanSource, Statement};
use job::expressions::{
    Answer, AnswerNote, Checksum, KnownScan, Message, Refusal, ScanRequest, ScanValue, Words,
};
use wire::{
    codec,
    limits::{LINE_REQUESTS_MAX, OUTCOME_OVERHEAD_BYTES_MAX, TASK_BYTES_MAX, WORK_UNITS_MAX},
};

use self::captures::Captures;
use super::{
    code::{CodeAddress, EvalCode},
    loops::{LoopResult, OpenLoops, ReducerProgress},
    variables::Variables,
};
use crate::{
    budget::{
        rules::AnswerRules,
        work::{EvalStop, WorkBudget, linear_units, malformed},
    },
    values::value::StackValue,
};

/// If a reducer has at most this many points, the reducers within it may be requested instead.
const FEW_POINTS_MAX: u64 = 16;
/// The cost of a reducer is estimated from a sample only if it has at least this many points.
const SAMPLED_POINTS_MIN: u64 = 1 << 20;
/// The same threshold for a reducer that stops early, and for a `count`.
const TRIED_POINTS_MIN: u64 = 1 << 14;
/// The sample of such a `count` has at least this many points, since the first few may be the costliest.
const SHORT_SAMPLE_POINTS_MIN: u64 = 256;
/// When the budget runs out, a reducer is requested only if it needs at least the budget divided by this.
const REQUESTED_SHARES: u64 = 16;
/// The cost of finding the known scan of a reducer.
const KNOWN_UNITS: u64 = 10_000;

/// Chooses the box of a scan. That needs a separate evaluator, so the later room `points` implements it.
pub(crate) trait ScanPlanner {
    /// Plans the scan of a reducer. `scan` was built from `header` and `captured`, and its box has no sides yet.
    fn reducer(
        &self,
        scan: Scan,
        header: Option<u32>,
        captured: Vec<Option<ScanValue>>,
        rules: AnswerRules,
        control: &Control,
    ) -> Result<PlannedScan, EvalStop>;

    /// Plans the `for` or the `find` of `source`.
    fn statement(
        &self,
        source: &ScanSource,
        captured: Vec<Option<ScanValue>>,
        rules: AnswerRules,
        control: &Control,
    ) -> Result<ScanRequest, EvalStop>;
}

pub(crate) struct PlannedScan {
    pub(crate) request: ScanRequest,
    /// Whether the scan can give a reducer its result.
    pub(crate) is_feasible: bool,
}

/// The requests of one evaluation of a line.
pub(crate) struct LineRequests<'a> {
    source: &'a ScanSource,
    known: &'a [KnownScan],
    planner: &'a dyn ScanPlanner,
    rules: AnswerRules,
    control: &'a Control,
    /// The reducers by the address at which they begin.
    reducers: BTreeMap<CodeAddress, PlacedReducer<'a>>,
    /// The running reducers, from the outermost. Entries after those are stale.
    begun: Vec<BegunReducer>,
    /// Whether each known scan has been used.
    used: Vec<bool>,
    early: Option<ScanRequest>,
    /// The request for the costliest outermost reducer that has ended, and its work.
    costliest: Option<(ScanRequest, u64)>,
    /// The answer to a comparison of a `count` whose known scan has unsettled points.
    unsettled: Option<Answer>,
}

struct PlacedReducer<'a> {
    site: ReducerSite<'a>,
    end: CodeAddress,
    has_known_scan: bool,
}

#[derive(Clone, Copy)]
struct BegunReducer {
    address: CodeAddress,
    bindings: usize,
    /// The work of both kinds before it began, and the long work alone.
    spent_before: u64,
    long_before: u64,
}

/// The parts of an evaluation that its requests read.
pub(crate) struct LineState<'e> {
    pub(crate) loops: &'e OpenLoops,
    pub(crate) variables: &'e Variables<'e>,
    pub(crate) work: &'e WorkBudget<'e>,
}

impl LineState<'_> {
    /// Returns the least work for which a reducer is requested when the budget runs out.
    fn requested_units_min(&self) -> u64 {
        self.work.spent().saturating_add(self.work.remaining()) / REQUESTED_SHARES
    }
}

/// Why an evaluation has stopped.
#[derive(Clone, Copy)]
pub(crate) enum Interruption<'r> {
    OutOfWork,
    Refused(&'r Refusal),
}

/// The result of a known scan, which replaces the evaluation of its reducer.
pub(crate) struct KnownReducer {
    pub(crate) result: LoopResult,
    pub(crate) checksum: u64,
    pub(crate) units: u64,
    pub(crate) end: CodeAddress,
}

/// A running reducer that may be requested.
struct Candidate<'a> {
    site: ReducerSite<'a>,
    begun: BegunReducer,
    progress: ReducerProgress,
    /// Its total work, extrapolated from the points so far.
    estimated_units: u64,
}

impl<'a> LineRequests<'a> {
    /// The work after which an evaluation first considers an early request. It does so again whenever the work doubles.
    pub(super) const LOOK_UNITS: u64 = 30_000_000;

    /// `code` must be compiled from `source`.
    pub(crate) fn new(
        source: &'a ScanSource,
        code: &EvalCode,
        known: &'a [KnownScan],
        planner: &'a dyn ScanPlanner,
        rules: AnswerRules,
        control: &'a Control,
    ) -> Self {
        let sites = if code.reducers().is_empty() { Vec::new() } else { source.sites() };
        let sites: BTreeMap<usize, _> =
            sites.into_iter().map(|site| (std::ptr::from_ref(site.header).addr(), site)).collect();
        let placed = code.reducers().iter().filter_map(|span| {
            let site = *sites.get(&span.header)?;
            let has_known_scan = known.iter().any(|known| is_of_site(known, &site));
            Some((span.begin, PlacedReducer { site, end: span.end, has_known_scan }))
        });
        let used = vec![false; known.len()];
        Self {
            source,
            known,
            planner,
            rules,
            control,
            reducers: placed.collect(),
            begun: Vec::new(),
            used,
            early: None,
            costliest: None,
            unsettled: None,
        }
    }

    fn captures(&self) -> Captures<'a> {
        Captures { source: self.source, rules: self.rules, control: self.control }
    }

    /// Notes that the reducer at `address` begins, and returns its result if that is known.
    pub(super) fn begin_reducer(
        &mut self,
        state: &LineState<'_>,
        address: CodeAddress,
    ) -> Result<Option<KnownReducer>, EvalStop> {
        let bindings = state.variables.bindings();
        self.begun.truncate(state.loops.reducer_count());
        self.begun.push(BegunReducer {
            address,
            bindings,
            spent_before: state.work.spent_in_all(),
            long_before: state.work.spent_long(),
        });
        if self.known.is_empty() {
            return Ok(None);
        }
        let Some(placed) = self.reducers.get(&address).filter(|placed| placed.has_known_scan) else {
            return Ok(None);
        };
        let values = state.variables.values_at(bindings, placed.site.scope);
        for (known, used) in self.known.iter().zip(&mut self.used) {
            let captures = Captures { source: self.source, rules: self.rules, control: self.control };
            if is_of_site(known, &placed.site)
                && captures.covers(&known.request.captured, &placed.site, &values)?
            {
                *used = true;
                if let Some(points) = known.unsettled.as_ref().filter(|_| known.end.is_none())
                    && is_compared_count(self.source, &placed.site)
                {
                    let checksum = Checksum(u128::from(known.checksum).to_le_bytes());
                    self.unsettled = Some(points.reason.answer(self.rules.digits(), checksum));
                }
                let result = known::result(known, placed.site.reducer, self.rules)?;
                let units = KNOWN_UNITS
                    + linear_units(8 * known.value.as_ref().map_or(0, |value| value.bytes() as u64));
                return Ok(Some(KnownReducer { result, checksum: known.checksum, units, end: placed.end }));
            }
        }
        Ok(None)
    }

    /// Notes that the innermost reducer has taken its last point.
    pub(super) fn end_reducer(&mut self, state: &LineState<'_>) -> Result<(), EvalStop> {
        let Some(begun) =
            self.begun.first().filter(|_| state.loops.reducer_count() == 1 && !state.loops.has_iteration())
        else {
            return Ok(());
        };
        let spent = state.work.spent_in_all() - begun.spent_before;
        let least = self.costliest.as_ref().map_or(state.requested_units_min(), |(_, units)| *units);
        if spent > least
            && self.has_room()
            && state.loops.reducer_progress().iter().any(|progress| progress.turns > 1)
            && let Some(placed) = self.reducers.get(&begun.address)
            && let Some(request) = self.reducer_request(state, &placed.site, *begun, &|_| true)?
        {
            self.costliest = Some((request, spent));
        }
        Ok(())
    }

    /// Returns whether the line may request a further scan.
    fn has_room(&self) -> bool {
        let known_bytes: usize =
            self.known.iter().filter_map(|known| known.value.as_ref()).map(ScanValue::bytes).sum();
        self.known.len() < LINE_REQUESTS_MAX && known_bytes <= TASK_BYTES_MAX / 2
    }

    /// Adds the notes of the known scans that the evaluation has used.
    pub(crate) fn add_notes(&self, notes: &mut Vec<AnswerNote>) {
        for (known, _) in self.known.iter().zip(&self.used).filter(|(_, used)| **used) {
            for note in known.coverage.chosen_notes(known.request.summary.notes.iter().cloned()) {
                if !notes.contains(&note) {
                    notes.push(note);
                }
            }
        }
    }

    /// Returns the running reducer that a scan should replace.
    fn candidate(&self, state: &LineState<'_>) -> Option<Candidate<'a>> {
        if !self.has_room() {
            return None;
        }
        let running = state.loops.reducer_progress();
        let mut outer_points = 1_u64;
        for (depth, (progress, begun)) in running.iter().zip(&self.begun).enumerate() {
            outer_points = outer_points.saturating_mul(progress.points);
            let is_within = progress.turns <= 1 || state.loops.cannot_finish() || !self.known.is_empty();
            if outer_points <= FEW_POINTS_MAX && is_within && depth + 1 < running.len() {
                continue;
            }
            let spent = u128::from(state.work.spent_in_all() - begun.spent_before);
            let estimate = spent * u128::from(progress.points) / u128::from(progress.passed.max(1));
            let site = self.reducers.get(&begun.address)?.site;
            let estimated_units = u64::try_from(estimate).unwrap_or(u64::MAX);
            return (progress.passed > 1 || progress.turns > 1).then_some(Candidate {
                site,
                begun: *begun,
                progress: *progress,
                estimated_units,
            });
        }
        None
    }

    /// Returns whether the evaluation should stop for a request, although its budget is not spent.
    pub(super) fn prepare_early_request(&mut self, state: &LineState<'_>) -> Result<bool, EvalStop> {
        let Some(candidate) = self.candidate(state).filter(|_| !state.loops.has_iteration()) else {
            return Ok(false);
        };
        let spent = state.work.spent_in_all() - candidate.begun.spent_before;
        let exceeds = |factor: u64| {
            candidate.estimated_units - spent.min(candidate.estimated_units)
                > factor.saturating_mul(state.work.remaining())
        };
        let is_long = if candidate.site.reducer.stops_early() {
            exceeds(1) && candidate.progress.points >= TRIED_POINTS_MIN
        } else {
            exceeds(2) && candidate.progress.points >= SAMPLED_POINTS_MIN
        };
        let is_long_count = self.rules.choices.requests_counts_early
            && candidate.site.reducer == Reducer::Count
            && candidate.site.header.recurrence.is_none()
            && exceeds(1)
            && candidate.progress.points >= TRIED_POINTS_MIN
            && candidate.progress.passed >= SHORT_SAMPLE_POINTS_MIN;
        let has_long_work = state.work.spent_long() - candidate.begun.long_before > spent / 2
            && candidate.estimated_units.saturating_sub(spent) > WORK_UNITS_MAX;
        if spent >= Self::LOOK_UNITS / 2 {
            let is_wanted = |scan: &Scan| {
                // A scan rounds fractions, and limits a product more tightly.
                let is_lossless = !scan.has_fractions && scan.goal != Goal::Product;
                (scan.passes() == Passes::RunningSums
                    && (is_lossless || !self.rules.choices.keeps_lossy_sums_in_place))
                    || is_long_count
                    || (has_long_work && is_lossless && scan.header.recurrence.is_none())
                    || (is_long
                        && (scan.header.recurrence.is_none() || !candidate.site.reducer.stops_early()))
            };
            self.early = self
                .reducer_request(state, &candidate.site, candidate.begun, &is_wanted)?
                .filter(keeps_precision);
        }
        Ok(self.early.is_some())
    }

    /// Returns the answer that takes the place of a refusal, if there is one.
    pub(crate) fn answer_instead(
        &mut self,
        state: &LineState<'_>,
        interruption: Interruption<'_>,
    ) -> Result<Option<Answer>, EvalStop> {
        let request = match interruption {
            _ if self.unsettled.is_some() => return Ok(self.unsettled.take()),
            _ if self.early.is_some() => self.early.take(),
            Interruption::OutOfWork => {
                let running = match self
                    .candidate(state)
                    .filter(|candidate| candidate.estimated_units >= state.requested_units_min())
                {
                    Some(candidate) => {
                        self.reducer_request(state, &candidate.site, candidate.begun, &|_| true)?
                    }
                    None => None,
                };
                // More budget would not help a range that cannot finish.
                running.or(self
                    .costliest
                    .take()
                    .filter(|_| !state.loops.cannot_finish())
                    .map(|(request, _)| request))
            }
            // If a `count` is the whole statement or a whole side, its scan can report the unsettled points.
            Interruption::Refused(refusal)
                if is_unsettled_count(refusal) && state.loops.reducer_count() == 1 && self.has_room() =>
            {
                let outermost = self
                    .begun
                    .first()
                    .and_then(|begun| Some((*begun, self.reducers.get(&begun.address)?.site)));
                match outermost
                    .filter(|(_, site)| self.is_whole_count(site) || is_compared_count(self.source, site))
                {
                    Some((begun, site)) => self.reducer_request(state, &site, begun, &|_| true)?,
                    None => None,
                }
            }
            Interruption::Refused(_) => None,
        };
        Ok(request.map(|request| Answer::Needs(Box::new(request))))
    }

    fn is_whole_count(&self, site: &ReducerSite<'_>) -> bool {
        site.reducer == Reducer::Count
            && self.source.whole_reducer().is_some_and(|whole| whole.number == site.number)
    }

    fn reducer_request(
        &self,
        state: &LineState<'_>,
        site: &ReducerSite<'_>,
        begun: BegunReducer,
        is_wanted: &dyn Fn(&Scan) -> bool,
    ) -> Result<Option<ScanRequest>, EvalStop> {
        let values = state.variables.values_at(begun.bindings, site.scope);
        let Some(captured) = self.captures().of(site.used_slots(), site.leading, &values)? else {
            return Ok(None);
        };
        let header = u32::try_from(site.number).ok().filter(|_| !self.is_whole_count(site));
        let Some(scan) = ScanRequest::scan_without_sides(self.source, header, &captured).filter(is_wanted)
        else {
            return Ok(None);
        };
        let planned = self.planner.reducer(scan, header, captured, self.rules, self.control)?;
        Ok(Some(planned.request).filter(|request| planned.is_feasible && fits_answer(request)))
    }

    /// Returns the request for a `for` or a `find`, whose leading `let`s have these values.
    pub(crate) fn whole_request(&self, constants: &[StackValue]) -> Result<ScanRequest, EvalStop> {
        let Statement::Scan(_) = self.source.statement() else { return Err(malformed()) };
        let mut captured = vec![None; constants.len()];
        if !self.known.is_empty() {
            let values: Vec<_> = constants.iter().map(Some).collect();
            captured = self
                .captures()
                .of((0..constants.len()).collect(), constants.len(), &values)?
                .unwrap_or(captured);
        }
        let request = self.planner.statement(self.source, captured, self.rules, self.control)?;
        if fits_answer(&request) { Ok(request) } else { Err(captures::too_many()) }
    }
}

/// Returns whether the reducer is a `count` that is a whole side of the statement's only comparison.
fn is_compared_count(source: &ScanSource, site: &ReducerSite<'_>) -> bool {
    site.reducer == Reducer::Count && source.is_compared(site)
}

fn is_of_site(known: &KnownScan, site: &ReducerSite<'_>) -> bool {
    known.request.header.is_some_and(|header| header as usize == site.number)
}

/// Returns whether the scan gets each value as precisely as the interpreter has it.
fn keeps_precision(request: &ScanRequest) -> bool {
    request.captured.iter().flatten().all(ScanValue::is_exact)
}

fn fits_answer(request: &ScanRequest) -> bool {
    const FRAME_BYTES: u64 = 64;
    codec::encode(request).len() as u64 + FRAME_BYTES <= OUTCOME_OVERHEAD_BYTES_MAX
}

fn is_unsettled_count(refusal: &Refusal) -> bool {
    matches!(
        &refusal.message,
        Message::Words(Words::ConditionAgrees | Words::ConditionProbablePrime, name) if *name == [Reducer::Count.name().into()]
    )
}
