//! Measures the work for one position of a requested scan, by which the plan cuts it into tasks. Workers vote on the
//! result, so it follows from counted work alone.
//!
//! The planner evaluates a sample of points with exact arithmetic, and scales their work to the [`Pace`] of the scan. Costs
//! may grow along a range, so the costliest quarter of the sample counts. A search without an end within reach is measured
//! where its work reaches [`HORIZON_UNITS`].

use std::{ops::Range, sync::Arc};

use arithmetic::control::{Cancelled, Control};
use expression::{Goal, Passes, Reducer, Scan, Table, TableKind};
use job::expressions::{Coverage, RefusalKind, ScanRequest};
use wire::limits::WORK_UNITS_MAX;

use super::pace::Pace;
use crate::{
    budget::{rules::AnswerRules, work::unless_refused},
    interpreter::tables::{Page, TableSource, TaskTables},
    points::point::{
        Carried, EXACT_POINT_UNITS, GUESSED_SUM, PointEvaluator, PointSetup, PointValue, VariableValues,
        sampled_offset,
    },
    values::fixed::FixedValue,
};

/// The budget for all points of a probe.
const PROBE_UNITS_MAX: u64 = 1 << 28;
/// A sample may take this much work however short the scan is, so that it meets the few points that pass a filter.
const SAMPLE_UNITS_MIN: u64 = 1 << 21;
/// Beyond that, it takes at most the work of its positions divided by this.
const SAMPLE_SHARES: u128 = 32;
/// The budget for one point. It is too small to come with free work for counting primes, which could take seconds.
const POINT_UNITS_MAX: u64 = 1 << 24;
/// A point that exceeds it counts as this much work, times the job's factor of work.
const COSTLY_POINT_UNITS: u64 = WORK_UNITS_MAX / 8;
/// The budget for a guard, or for the values of a variable.
const HEADER_UNITS_MAX: u64 = 1 << 18;
/// The cost of beginning the values of a variable that is no side of the box.
const ROW_UNITS: u128 = 64;
/// The most points of a sample. Like the next two constants, it is a power of two.
const SAMPLE_POINTS_MAX: u64 = 2048;
/// The same for each of the growing spans of an endless search.
const SPAN_POINTS_MAX: u64 = 128;
const QUARTERS: u64 = 4;
/// The number of positions of the first such span.
const FIRST_SPAN_POSITIONS: u64 = 64;
/// About a quarter of an hour.
const HORIZON_UNITS: u128 = 1 << 40;

/// Returns the units for a request whose other fields are final. Its own units are the guess from the text.
pub(super) fn measured(
    scan: &Scan,
    request: &ScanRequest,
    rules: AnswerRules,
    control: &Control,
) -> Result<u64, Cancelled> {
    let guess = request.position_units;
    let positions = scan.positions().and_then(|count| u64::try_from(count).ok()).unwrap_or(u64::MAX);
    let first = u64::try_from(request.lead_in).unwrap_or(u64::MAX);
    if positions == 1 || first >= positions {
        return Ok(guess);
    }
    let setup = PointSetup { rules, point_units: HEADER_UNITS_MAX, captured: &request.captured, control };
    let Some(evaluator) = unless_refused(PointEvaluator::new(scan, setup))? else { return Ok(guess) };
    let mut probe = Probe::new(scan, &evaluator, guess)?;
    let units = if request.is_open || scan.is_far() {
        probe.at_horizon(first..positions)?
    } else {
        probe.sample(first..positions, SAMPLE_POINTS_MAX)?
    };
    // A sample does not show how carried values grow, and fewer tasks could make the product of a block too large.
    let is_guess_needed = scan.passes() == Passes::InOrder || scan.goal == Goal::Product;
    Ok(u64::try_from(units).unwrap_or(u64::MAX).max(if is_guess_needed { guess } else { 1 }))
}

/// The points of the scan, or the terms of one of its running sums.
struct SampledPart<'s> {
    evaluator: PointEvaluator<'s>,
    pace: Pace,
}

impl<'s> SampledPart<'s> {
    /// `whole` has the constants.
    fn new(scan: &'s Scan, whole: &PointEvaluator<'s>) -> Self {
        let tables = scan.table_reads(None).into_iter().map(|read| read.table).filter(saves_whole_loop);
        let sources = tables.map(|table| Arc::new(GuessedTable(table)) as _).collect();
        let evaluator = whole.for_table(scan, TaskTables { sources, ..TaskTables::default() });
        Self { evaluator, pace: Pace::of(scan) }
    }
}

struct Probe<'s> {
    scan: &'s Scan,
    points: SampledPart<'s>,
    /// The terms of each carried sum, and the offset of a point's last term.
    terms: Vec<(SampledPart<'s>, i64)>,
    /// Each point begins with the first values of a `with`, or with guessed running sums.
    carried: Vec<Carried>,
    /// The units of a position whose points the probe cannot reach.
    guess: u64,
    spent_units: u64,
    /// Whether a sampled point ends the scan.
    has_met_end: bool,
}

impl<'s> Probe<'s> {
    fn new(scan: &'s Scan, whole: &PointEvaluator<'s>, guess: u64) -> Result<Self, Cancelled> {
        let carried = match &scan.running {
            Some(running) => vec![Ok(FixedValue::Word(GUESSED_SUM)); running.sums.len()],
            None => unless_refused(whole.starts())?.map_or_default(|(starts, _)| starts),
        };
        let sums = scan.running.iter().filter(|running| running.is_carried).flat_map(|running| &running.sums);
        Ok(Self {
            scan,
            points: SampledPart::new(scan, whole),
            terms: sums.map(|sum| (SampledPart::new(&sum.terms, whole), sum.offset)).collect(),
            carried,
            guess,
            spent_units: 0,
            has_met_end: false,
        })
    }

    /// Samples ever longer spans, and returns the units of the last that the search is likely to reach soon.
    fn at_horizon(&mut self, positions: Range<u64>) -> Result<u128, Cancelled> {
        let mut first = positions.start;
        let mut length = FIRST_SPAN_POSITIONS;
        loop {
            let end = first.saturating_add(length).min(positions.end);
            let units = self.sample(first..end, SPAN_POINTS_MAX)?;
            let is_last = self.has_met_end || self.spent_units >= PROBE_UNITS_MAX || end == positions.end;
            if is_last || units.saturating_mul(length.into()) >= HORIZON_UNITS {
                return Ok(units);
            }
            first = end;
            length = length.saturating_mul(4);
        }
    }

    /// Returns the mean units of a position in the costliest quarter of `positions`.
    fn sample(&mut self, positions: Range<u64>, points_max: u64) -> Result<u128, Cancelled> {
        let length = positions.end - positions.start;
        let points = length.clamp(QUARTERS, points_max).next_power_of_two();
        let spent_before = self.spent_units;
        let mut totals = [0_u128; 4];
        let mut units = 0;
        for round in 0..points / QUARTERS {
            for (quarter, total) in (0..).zip(&mut totals) {
                // Reversed bits spread even the first few rounds over a quarter.
                let within = (round * QUARTERS).reverse_bits() >> (u64::BITS - points.ilog2());
                let number = quarter * (points / QUARTERS) + within;
                let position = positions.start + sampled_offset(number, points, length);
                *total = total.saturating_add(self.position_units(position)?);
            }
            units = totals.into_iter().max().unwrap_or(0).div_ceil(u128::from(round) + 1);
            let allowed = (units.saturating_mul(length.into()) / SAMPLE_SHARES).max(SAMPLE_UNITS_MIN.into());
            if self.spent_units >= PROBE_UNITS_MAX || u128::from(self.spent_units - spent_before) >= allowed {
                break;
            }
        }
        Ok(units)
    }

    /// Estimates the work of a position from one of its points, which stands for all values of the later variables.
    fn position_units(&mut self, position: u64) -> Result<u128, Cancelled> {
        let in_box = self.scan.point_at(position.into());
        let first_hull = in_box.len() - self.scan.hulls;
        let running_variable = self.scan.running.as_ref().map(|running| running.variable);
        let mut point = Vec::new();
        let mut weight = 1_u128;
        let mut units = 0_u128;
        for variable in 0..self.scan.header.variables.len() {
            let evaluator = &self.points.evaluator;
            match evaluator.settled_guard(&point)? {
                Some(true) => {}
                Some(false) => return Ok(units),
                None => return Ok(self.unreached()),
            }
            let side_value = in_box.get(variable).copied();
            // The first side is a hull only for its lead-in, which is not sampled.
            if let Some(value) = side_value.filter(|_| variable < first_hull.max(1)) {
                point.push(value);
            } else {
                let Some(values) = unless_refused(evaluator.next_values(&point))? else {
                    return Ok(self.unreached());
                };
                let count = values.remaining();
                let value = match (side_value, values) {
                    (Some(value), VariableValues::Range(row)) => row.contains(&value).then_some(value),
                    (_, values) => {
                        units = units.saturating_add(weight.saturating_mul(ROW_UNITS));
                        weight = weight.saturating_mul(count.into());
                        values.at(scattered(position, variable) % count.max(1))
                    }
                };
                let Some(value) = value else { return Ok(units) };
                point.push(value);
            }
            if running_variable == Some(variable) {
                units = units.saturating_add(weight.saturating_mul(self.term_units(&point)?.into()));
            }
        }
        Ok(units.saturating_add(weight.saturating_mul(self.point_units(&point)?.into())))
    }

    fn unreached(&mut self) -> u128 {
        self.spent_units += HEADER_UNITS_MAX;
        self.guess.into()
    }

    fn point_units(&mut self, point: &[i128]) -> Result<u64, Cancelled> {
        let cost = self.points.cost(point, &mut self.carried.clone())?;
        self.spent_units += cost.spent_units;
        self.has_met_end |= cost.is_false && self.scan.goal == Goal::Holds && self.carried.is_empty();
        Ok(cost.units)
    }

    /// Returns the work for the terms that the sums gain at the last value of `point`.
    fn term_units(&mut self, point: &[i128]) -> Result<u64, Cancelled> {
        let mut units = 0_u64;
        for (terms, offset) in &self.terms {
            let mut term = point.to_vec();
            if let Some(last) = term.last_mut() {
                *last = last.saturating_add((*offset).into());
            }
            let cost = terms.cost(&term, &mut Vec::new())?;
            self.spent_units += cost.spent_units;
            units = units.saturating_add(cost.units);
        }
        Ok(units)
    }
}

struct PointCost {
    /// The work in a task.
    units: u64,
    /// The work of the trial.
    spent_units: u64,
    is_false: bool,
}

impl SampledPart<'_> {
    fn cost(&self, point: &[i128], carried: &mut Vec<Carried>) -> Result<PointCost, Cancelled> {
        let trial = self.evaluator.presuming_trial(point, carried, POINT_UNITS_MAX)?;
        // A trial counts the primes from the beginning, and a task does not.
        if trial.is_refused(RefusalKind::Work) && self.pace != Pace::Ranks {
            let units = COSTLY_POINT_UNITS * u64::from(self.evaluator.answer_rules().work_factor());
            return Ok(PointCost {
                units: units.max(trial.long_units),
                spent_units: POINT_UNITS_MAX,
                is_false: false,
            });
        }
        Ok(PointCost {
            units: self.pace.units(&trial).saturating_add(trial.long_units),
            spent_units: trial.spent_units + EXACT_POINT_UNITS,
            is_false: trial.value == Ok(PointValue::Boolean(false)) && trial.long_units == 0,
        })
    }
}

/// Returns a number that follows no period in its arguments.
fn scattered(position: u64, variable: usize) -> u64 {
    const ODD: u64 = 0x9e37_79b9_7f4a_7c15;
    let mixed = position.wrapping_mul(ODD).rotate_left(32).wrapping_add(variable as u64).wrapping_mul(ODD);
    mixed ^ (mixed >> 32)
}

/// Returns whether a task reads the value of a whole loop from `table`, at almost no cost. The prefixes of a product of
/// integers do not count, since their length decides what a point costs.
fn saves_whole_loop(table: &Table) -> bool {
    match table.kind {
        TableKind::Prefixes(Reducer::Product) => table.may_have_fractions(),
        TableKind::Prefixes(_) => true,
        TableKind::Constant => table.is_of_loop(),
        TableKind::Function => false,
    }
}

/// Has a guessed value at every index.
#[derive(Debug)]
struct GuessedTable(Table);

impl TableSource for GuessedTable {
    fn table(&self) -> &Table {
        &self.0
    }

    fn page(&self, _key: &[i128], index: u64, _scale: u64) -> Result<Arc<Page>, Cancelled> {
        let value = Some(FixedValue::Word(GUESSED_SUM));
        Ok(Arc::new(Page::uniform(index..index + 1, value, Coverage::default(), 1)))
    }
}
