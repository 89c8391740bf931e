//! Chooses whether the outcomes of a scan carry its running sums. The choice affects only the time.
//!
//! Carried sums are added up to the end of the range, and each term only once for the whole cluster. That pays if points
//! near the end read them. Otherwise each task adds up just the terms that its own points read. So the planner tries some
//! points, within a budget of work, to see which sums they read.

use std::ops::{ControlFlow, RangeInclusive};

use arithmetic::control::{Cancelled, Control};
use expression::{Goal, OPEN_SIDE_SPAN, Passes, RunningSums, Scan};
use job::expressions::ScanValue;
use wire::limits::RANGE_VALUE_WORK_UNITS_MAX;

use super::sides::SHARED_LEAD_IN_MIN;
use crate::{
    budget::{rules::AnswerRules, work::unless_refused},
    points::point::{PointEvaluator, PointSetup, SumsRead, UNREAD_TERM_UNITS_MAX, VariableValues},
};

/// The budget for all points of a probe.
const PROBE_UNITS: u64 = 1 << 26;
/// A value of a variable counts as this much work, besides its evaluation.
const VALUE_UNITS: u64 = 1 << 10;
/// A point is near the end if it lies in the last `1 / LATER_TERMS_SHARE` of the range's terms.
const LATER_TERMS_SHARE: i128 = 4;
/// A range with a far end, or with none, is tried as if it had this many values.
const OPEN_VALUES: i128 = 1 << 20;
/// A `for` may be false early, so a first pass adds up its terms in advance only if each costs at most this.
const FIRST_PASS_TERM_UNITS_MAX: u64 = 1 << 20;

/// Returns `scan`, which has no sides, with carried or uncarried sums.
pub(super) fn with_chosen_sums(
    scan: Scan,
    captured: &[Option<ScanValue>],
    rules: AnswerRules,
    control: &Control,
) -> Result<Scan, Cancelled> {
    let Some(running) = &scan.running else {
        return Ok(scan);
    };
    let setup = PointSetup { rules, point_units: RANGE_VALUE_WORK_UNITS_MAX, captured, control };
    let is_carried = match unless_refused(PointEvaluator::new(&scan, setup))? {
        Some(evaluator) => {
            let terms = running.sums.iter().map(|sum| evaluator.for_part(&sum.terms)).collect();
            Prober { scan: &scan, running, evaluator, terms }.is_worth_carrying()?
        }
        None => false,
    };
    Ok(if is_carried { scan } else { scan.with_uncarried_sums() })
}

struct Prober<'s> {
    scan: &'s Scan,
    running: &'s RunningSums,
    evaluator: PointEvaluator<'s>,
    /// The evaluator of each sum's terms.
    terms: Vec<PointEvaluator<'s>>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Direction {
    /// From the first point on, as long as no point ends the scan.
    Forward,
    /// From the last point back, as long as the points are near the end.
    Backward,
}

/// A search for a point that reads all sums. A point that reads only some counts too, if all sums have quick terms.
struct Probe {
    direction: Direction,
    units_left: u64,
    /// The values of the first variables so far, and in the end the point that was found.
    point: Vec<i128>,
}

impl Prober<'_> {
    fn is_worth_carrying(&self) -> Result<bool, Cancelled> {
        let Some(late_point) = self.reading_point(Direction::Backward)? else { return Ok(false) };
        if self.scan.goal != Goal::Holds || self.scan.passes() != Passes::RunningSums {
            return Ok(true);
        }
        let has_long_lead_in = match self.values(&[])? {
            Some(VariableValues::Range(side)) => {
                side.start().saturating_sub(self.running.start()) >= SHARED_LEAD_IN_MIN.cast_signed()
            }
            _ => false,
        };
        let may_end_before_lead_in = has_long_lead_in && self.reading_point(Direction::Forward)?.is_none();
        Ok(!may_end_before_lead_in && self.has_quick_terms(&late_point, FIRST_PASS_TERM_UNITS_MAX)?)
    }

    /// Returns whether each term that the sums gain at `point` takes at most `units`.
    fn has_quick_terms(&self, point: &[i128], units: u64) -> Result<bool, Cancelled> {
        for (sum, terms) in self.running.sums.iter().zip(&self.terms) {
            if !terms.has_quick_term(sum, point, units)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn reading_point(&self, direction: Direction) -> Result<Option<Vec<i128>>, Cancelled> {
        let mut probe = Probe { direction, units_left: PROBE_UNITS, point: Vec::new() };
        let is_found = self.descend(&mut probe)? == ControlFlow::Break(true);
        Ok(is_found.then_some(probe.point))
    }

    /// Tries the points that begin with `probe.point`. `Break` says whether such a point was found.
    fn descend(&self, probe: &mut Probe) -> Result<ControlFlow<bool>, Cancelled> {
        if probe.point.len() == self.scan.header.variables.len() {
            let (read, units) = self.evaluator.sums_read(&probe.point, RANGE_VALUE_WORK_UNITS_MAX)?;
            probe.units_left = probe.units_left.saturating_sub(units);
            return Ok(match read {
                SumsRead::All => ControlFlow::Break(true),
                SumsRead::Part if self.has_quick_terms(&probe.point, UNREAD_TERM_UNITS_MAX)? => {
                    ControlFlow::Break(true)
                }
                SumsRead::Part => {
                    probe.units_left = probe.units_left.saturating_sub(UNREAD_TERM_UNITS_MAX);
                    ControlFlow::Continue(())
                }
                SumsRead::NoneAtEnd if probe.direction == Direction::Forward => ControlFlow::Break(false),
                SumsRead::NoneAtEnd | SumsRead::None => ControlFlow::Continue(()),
            });
        }
        let values: Box<dyn Iterator<Item = i128>> = match (self.values(&probe.point)?, probe.direction) {
            (None, _) => return Ok(ControlFlow::Continue(())),
            (Some(values), Direction::Forward) => Box::new(values),
            (Some(VariableValues::Listed(values)), Direction::Backward) => Box::new(values.rev()),
            (Some(VariableValues::Range(values)), Direction::Backward) => {
                Box::new(self.late_values(probe.point.len(), values).rev())
            }
        };
        for value in values {
            let Some(units_left) = probe.units_left.checked_sub(VALUE_UNITS) else {
                return Ok(ControlFlow::Break(false));
            };
            probe.units_left = units_left;
            probe.point.push(value);
            if let end @ ControlFlow::Break(_) = self.descend(probe)? {
                return Ok(end);
            }
            probe.point.pop();
        }
        Ok(ControlFlow::Continue(()))
    }

    /// Returns the values of the variable after `outer`, unless they are refused or its guard is false.
    fn values(&self, outer: &[i128]) -> Result<Option<VariableValues>, Cancelled> {
        if self.evaluator.settled_guard(outer)? == Some(false) {
            return Ok(None);
        }
        unless_refused(self.evaluator.next_values(outer))
    }

    /// Returns the values of the variable `index` that are near the end.
    fn late_values(&self, index: usize, values: RangeInclusive<i128>) -> RangeInclusive<i128> {
        let (first, mut last) = values.into_inner();
        let span = last.abs_diff(first);
        if last > first && (span > u128::from(OPEN_SIDE_SPAN) || self.scan.is_far_with(span)) {
            last = first + OPEN_VALUES;
        }
        if index != self.running.variable {
            return first..=last;
        }
        let later_terms = last.saturating_sub(self.running.start()) / LATER_TERMS_SHARE;
        first.max(last.saturating_sub(later_terms))..=last
    }
}
