//! Runs the routines of a scan on the CPU. Each in turn settles what it can of the points that are still open.

use std::{
    ops::RangeInclusive,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use arithmetic::control::Cancelled;

use crate::{
    comparison::Subject,
    lanes::{LaneCode, LaneRequest, LaneResult},
    points::point::PointEvaluator,
    routine::{BoundForm, Expectation, PointRun, Routine, RoutineSource},
};

/// A routine is skipped for good once the next, wider one settles more than one in this many points of a chunk.
const WIDE_SHARE_MAX: u64 = 4;
/// A routine that expects whole quotients has this stricter limit, since the routine for fractions is hardly slower.
const FRACTION_SHARE_MAX: u64 = 256;

/// The routines for some bounds of the variables, the narrow one first.
#[derive(Debug, Default)]
pub(super) struct RoutineTiers {
    /// The routines that read no table. Empty if no routine can express the body.
    pub(super) routines: Vec<Routine>,
    /// The same without balls, if the scan has real bounds.
    bounded: Vec<Routine>,
    /// The routines for the CPU. If none can express the body, these evaluate only the filter.
    lanes: Vec<LaneCode>,
    /// How many of the first `lanes` expect whole quotients.
    whole_tiers: usize,
    /// The index of the routine that the CPU tries first.
    first: AtomicUsize,
    subject: Option<Arc<Subject>>,
}

impl RoutineTiers {
    pub(super) fn of(source: RoutineSource<'_>, subject: Option<Arc<Subject>>) -> Self {
        let routines = source.routines();
        let filters = if routines.is_empty() { source.filter_routines() } else { Vec::new() };
        let all = || routines.iter().chain(&filters);
        let lanes = all().map(|(_, routine)| LaneCode::new(routine).for_source(source)).collect();
        let whole_tiers = all().filter(|(expectation, _)| *expectation == Expectation::Whole).count();
        let routines = if source.reads.is_empty() {
            routines
        } else {
            RoutineSource { reads: &[], ..source }.routines()
        };
        let routines = routines.into_iter().map(|(_, routine)| routine).collect();
        let has_bounds = source.variables.len() == 1 && source.scan.without_real_bounds().is_some();
        let bounded = if has_bounds {
            RoutineSource { reads: &[], bound_form: BoundForm::Integers, ..source }.routines()
        } else {
            Vec::new()
        };
        let bounded = bounded.into_iter().map(|(_, routine)| routine).collect();
        Self { routines, bounded, lanes, whole_tiers, first: AtomicUsize::new(0), subject }
    }

    /// Returns the routines for an accelerator.
    pub(super) fn accelerated(&self) -> &[Routine] {
        if self.bounded.is_empty() { &self.routines } else { &self.bounded }
    }

    /// See [`LaneCode::may_fork`].
    pub(super) fn allow_forks(&mut self) {
        for code in &mut self.lanes {
            code.may_fork = true;
        }
    }

    /// See [`LaneCode::sieved_points`].
    pub(super) fn sieved_points(&self) -> Option<RangeInclusive<u32>> {
        self.lanes.first()?.sieved_points()
    }

    /// Runs each routine on the points that are still open. `inputs` has a column for each input, with a value per point.
    pub(super) fn settle(
        &self,
        runs: &[PointRun],
        inputs: &[&[i128]],
        hits_wanted: usize,
        evaluator: &PointEvaluator<'_>,
    ) -> Result<LaneResult, Cancelled> {
        self.run(runs, LaneRequest { inputs, hits_wanted, ..LaneRequest::default() }, evaluator)
    }

    /// Like [`RoutineTiers::settle`] for a sum or a count, and writes the term of each point to `terms`. A point that is
    /// filtered or set aside gets 0.
    pub(super) fn terms(
        &self,
        runs: &[PointRun],
        terms: &mut Vec<i128>,
        evaluator: &PointEvaluator<'_>,
    ) -> Result<LaneResult, Cancelled> {
        terms.clear();
        terms.resize(point_count(runs) as usize, 0);
        self.overwrite_terms(runs, terms, evaluator)
    }

    /// Like [`RoutineTiers::terms`], but does not overwrite the entry of a point that has no term.
    pub(super) fn overwrite_terms(
        &self,
        runs: &[PointRun],
        terms: &mut [i128],
        evaluator: &PointEvaluator<'_>,
    ) -> Result<LaneResult, Cancelled> {
        self.run(runs, LaneRequest { terms: Some(terms), ..LaneRequest::default() }, evaluator)
    }

    /// Runs each routine on all of `run`, only to compare it with the reference.
    pub(super) fn run_each(&self, run: &PointRun, evaluator: &PointEvaluator<'_>) -> Result<(), Cancelled> {
        let runs = std::slice::from_ref(run);
        self.lanes
            .iter()
            .try_for_each(|code| self.run_lanes(code, runs, LaneRequest::default(), evaluator).map(drop))
    }

    fn run_lanes(
        &self,
        code: &LaneCode,
        runs: &[PointRun],
        request: LaneRequest<'_>,
        evaluator: &PointEvaluator<'_>,
    ) -> Result<LaneResult, Cancelled> {
        match &self.subject {
            Some(subject) => subject.run_lanes(code, runs, request, evaluator.tables()),
            None => code.run_reading(runs, request, evaluator.tables(), evaluator.control()),
        }
    }

    fn run(
        &self,
        runs: &[PointRun],
        mut request: LaneRequest<'_>,
        evaluator: &PointEvaluator<'_>,
    ) -> Result<LaneResult, Cancelled> {
        let points = point_count(runs);
        let mut tiers = self.lanes.iter().enumerate().skip(self.first.load(Ordering::Relaxed));
        let Some((_, first)) = tiers.next() else {
            return Ok(LaneResult { set_aside: (0..points).collect(), ..LaneResult::default() });
        };
        let terms = request.terms.as_deref_mut();
        let mut result = self.run_lanes(first, runs, LaneRequest { terms, ..request }, evaluator)?;
        for (tier, code) in tiers {
            let open = std::mem::take(&mut result.set_aside);
            if open.is_empty() {
                break;
            }
            let inputs: Vec<Vec<i128>> = (request.inputs.iter())
                .map(|column| open.iter().map(|index| column[*index as usize]).collect())
                .collect();
            let mut terms = request
                .terms
                .as_ref()
                .map(|all| open.iter().map(|index| all[*index as usize]).collect::<Vec<_>>());
            let again = LaneRequest {
                inputs: &inputs.iter().map(Vec::as_slice).collect::<Vec<_>>(),
                hits_wanted: request.hits_wanted,
                terms: terms.as_deref_mut(),
                watched: &[],
            };
            let wide = self.run_lanes(code, &selected(runs, &open), again, evaluator)?;
            let share_max = if tier == self.whole_tiers { FRACTION_SHARE_MAX } else { WIDE_SHARE_MAX };
            if (open.len() - wide.set_aside.len()) as u64 * share_max > u64::from(result.evaluated) {
                self.first.store(tier, Ordering::Relaxed);
            }
            if let (Some(all), Some(terms)) = (&mut request.terms, terms) {
                open.iter().zip(terms).for_each(|(index, term)| all[*index as usize] = term);
            }
            result.totals.add(code.goal(), wide.totals);
            result.first_hits.extend(wide.first_hits.iter().map(|index| open[*index as usize]));
            result.first_hits.sort_unstable();
            result.first_hits.truncate(request.hits_wanted);
            result.contenders.extend(wide.contenders.iter().map(|index| open[*index as usize]));
            result.set_aside = wide.set_aside.iter().map(|index| open[*index as usize]).collect();
        }
        Ok(result)
    }
}

fn point_count(runs: &[PointRun]) -> u32 {
    runs.iter().map(|run| run.length).sum()
}

/// Returns the points with these ascending indices.
fn selected(runs: &[PointRun], indices: &[u32]) -> Vec<PointRun> {
    let mut selected = Vec::new();
    let mut indices = indices.iter().peekable();
    let mut start = 0;
    for run in runs {
        let end = start + run.length;
        while let Some(index) = indices.next_if(|index| **index < end) {
            let mut length = 1;
            while indices.next_if(|next| **next == index + length && **next < end).is_some() {
                length += 1;
            }
            selected.push(PointRun {
                outer: run.outer.clone(),
                first: run.first + i128::from(index - start),
                length,
            });
        }
        start = end;
    }
    selected
}
