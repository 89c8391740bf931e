//! Gives a scan with [running sums that kernels add up](expression::Scan::has_kernel_sums) to an accelerator.
//!
//! Terms that no point of the task reads, as in the first pass, are an ordinary sum. Points go in a [`SummedBatch`], and the
//! CPU computes a returned run from the sums before it. A batch has a fixed cost, so it reaches into the task's later blocks.

use std::{collections::VecDeque, ops::RangeInclusive, sync::Arc};

use arithmetic::{control::Cancelled, parallel::note_helpers};
use rayon::prelude::*;
use rug::Rational;

use super::{OrderedScanner, OrderedState};
use crate::{
    comparison::StretchSums,
    points::point::{Carried, Untested},
    routine::{PointRun, Routine},
    scan::{
        accelerator::{
            Accelerator, BatchShape, BatchSum, PointRunReport, SummedBatch, SummedOnCpu, SummedReports,
            SumsAccelerator,
        },
        chunk::ChunkScanner,
        lazy_sums::LazySums,
        offload::{Offload, report_of, too_many_deferred, with_listed_hits},
        part::ScanPart,
        running::SumTerms,
        split::SplitRuns,
        stage::Stage,
        tiers::RoutineTiers,
        walk::PointWalk,
    },
    values::fixed::FixedValue,
};

/// The CPU adds up fewer terms than this before the points of a task.
const LEAD_IN_TERMS_MIN: i128 = 1 << 12;
/// The CPU takes this many points at a time while a sum has no term yet.
const EARLY_POINTS_MAX: u32 = 1 << 16;
/// The tasks whose values reach this share the routines for all values of 32 bits, so that a search compiles few kernels.
const SHARED_ROUTINES_VALUE_MIN: i128 = 1 << 20;

/// What an accelerator has computed in advance, and which routines it gets.
#[derive(Debug, Default)]
pub(in crate::scan) struct SumsAhead {
    /// The last position of the current block, and of each later one.
    pub(in crate::scan) block_ends: Vec<u128>,
    /// The index of the routine for the points, and of that for the terms of each sum.
    point_tier: usize,
    term_tiers: Vec<usize>,
    /// For each sum, the next runs of terms with their totals.
    terms: Vec<VecDeque<(PointRun, Carried)>>,
    points: VecDeque<SummedRun>,
}

#[derive(Debug)]
struct SummedRun {
    run: PointRun,
    before: Vec<i128>,
    after: Vec<i128>,
    report: PointRunReport,
}

/// The routines of the points, and of the terms of each sum.
struct SummedTiers {
    points: Arc<RoutineTiers>,
    terms: Vec<Arc<RoutineTiers>>,
}

/// The CPU's side of a batch.
struct BatchOnCpu<'b, 's> {
    scanner: &'b OrderedScanner<'s>,
    tiers: &'b SummedTiers,
}

impl OrderedScanner<'_> {
    /// Returns `None` if the CPU must compute the task.
    pub(in crate::scan) fn sums_ahead(&self, accelerator: &impl Accelerator) -> Option<SumsAhead> {
        let is_accelerated =
            accelerator.for_sums().is_some() && self.scan.box_sides.len() == 1 && self.scan.has_kernel_sums();
        (is_accelerated && !self.scan.has_fractions).then(|| SumsAhead {
            term_tiers: vec![0; self.sums.len()],
            terms: self.sums.iter().map(|_| VecDeque::new()).collect(),
            ..SumsAhead::default()
        })
    }

    fn value_at(&self, position: u128) -> i128 {
        self.scan.point_at(position)[0]
    }

    /// Returns the value of the variable at the end of each block that is left.
    fn block_values(&self, ahead: &SumsAhead) -> Vec<i128> {
        ahead.block_ends.iter().map(|position| self.value_at(*position)).collect()
    }

    /// Adds the terms up to `position`.
    pub(super) fn add_terms_on<A: Accelerator>(
        &self,
        position: u128,
        ahead: &mut SumsAhead,
        accelerator: &A,
        state: &mut OrderedState<'_>,
    ) -> Result<(), A::Error> {
        let value = self.value_at(position);
        let ends = if self.task.sums_terms() { self.block_values(ahead) } else { vec![value] };
        self.add_terms_up_to(value, &ends, ahead, accelerator, state)
    }

    /// Adds the terms up to `value` of the variable. The accelerator may go on to the last of `ends`.
    fn add_terms_up_to<A: Accelerator>(
        &self,
        value: i128,
        ends: &[i128],
        ahead: &mut SumsAhead,
        accelerator: &A,
        state: &mut OrderedState<'_>,
    ) -> Result<(), A::Error> {
        if !self.task.sums_terms() && state.sums.lag(self.sources(), &[], value) < LEAD_IN_TERMS_MIN {
            return Ok(());
        }
        state.sums.advance_with(value, |index, sum, reached| {
            let terms = &self.sums[index];
            let term_at = |value: i128| value.saturating_add(terms.sum.offset.into());
            let ends: Vec<i128> = ends.iter().copied().map(term_at).collect();
            let mut next = term_at(reached + 1).max(terms.sum.first.into());
            let totals = &mut ahead.terms[index];
            while sum.is_ok() && next <= term_at(value) {
                if totals.front().is_none_or(|(run, _)| run.first != next) {
                    *totals = terms.totals_on(next, &ends, &mut ahead.term_tiers[index], accelerator)?;
                }
                let (run, total) = totals.pop_front().expect("a batch has a run");
                terms.add(sum, total);
                let Some(after) = run.last().checked_add(1) else { break };
                next = after;
            }
            Ok(())
        })
    }

    /// Adds the next points of `walk`, which has some left.
    pub(super) fn add_points_on<'w, A: Accelerator>(
        &'w self,
        walk: &mut PointWalk<'w>,
        ahead: &mut SumsAhead,
        accelerator: &A,
        state: &mut OrderedState<'_>,
    ) -> Result<(), A::Error> {
        let position = walk.position().expect("the walk has a row");
        let first = self.value_at(position);
        if ahead.points.front().is_none_or(|next| next.run.first != first) {
            let before = first.saturating_sub(1);
            self.add_terms_up_to(before, &[before], ahead, accelerator, state)?;
            let sums = state.sums.values_at(self.sources(), &[], before)?;
            let words = sums.iter().map(word_of).collect::<Option<Vec<i128>>>();
            let Some(words) = words else { return Err(for_sums(accelerator).refusal()) };
            ahead.points = self.next_batch(position, &words, ahead, accelerator)?;
        }
        let last = self.value_at(walk.last_position());
        let count = ahead.points.partition_point(|next| next.run.first <= last);
        let runs: Vec<SummedRun> = ahead.points.drain(..count).collect();
        self.add_runs(&runs, state)?;
        let SummedRun { run, after, .. } = runs.last().expect("a batch has a run");
        state.sums = sums_at(after, run.last());
        *walk = self.walk(&(position + run.last().abs_diff(first) + 1..=walk.last_position()));
        Ok(())
    }

    /// Has the accelerator compute a batch from `position` on, where the sums are `before`.
    fn next_batch<A: Accelerator>(
        &self,
        position: u128,
        before: &[i128],
        ahead: &mut SumsAhead,
        accelerator: &A,
    ) -> Result<VecDeque<SummedRun>, A::Error> {
        let mut walk = self.walk(&(position..=*ahead.block_ends.last().expect("a block is being scanned")));
        let values = walk.row()?.and_then(|row| row.sides().next()).expect("the position has a point");
        let mut ends = self.block_values(ahead);
        ends.retain(|end| end < values.end());
        ends.push(*values.end());
        let start = self.sums.iter().map(SumTerms::start).max().unwrap_or(i128::MIN);
        if *values.start() < start {
            let end = ends[0].min(start - 1);
            let shape = BatchShape { run_length: EARLY_POINTS_MAX, runs: 1, points: EARLY_POINTS_MAX.into() };
            return self.early_run(runs_from(*values.start(), &[end], shape).remove(0), before, accelerator);
        }

        let tiers = self.summed_tiers(&values);
        let batch =
            summed_batch(self, &tiers, before, ahead).ok_or_else(|| for_sums(accelerator).refusal())?;
        let shape = for_sums(accelerator).summed_shape(&batch, values.end().abs_diff(*values.start()) + 1)?;
        let mut runs = runs_from(*values.start(), &ends, shape);
        for routine in batch.sums.iter().map(|sum| sum.terms).chain([batch.points]) {
            runs = routine.in_stretches(runs);
        }
        let subject = self.stage.whole.evaluator.subject();
        let stretch = subject.as_ref().and_then(|subject| subject.draw_stretch(&runs, usize::MAX));
        let split = stretch.as_ref().map(|stretch| SplitRuns::new(&runs, stretch, None));
        let runs = split.as_ref().map_or(runs, |split| split.runs.clone());

        let reports = self.widest_needed(&runs, &tiers, before, ahead, accelerator)?;
        for_sums(accelerator).count_reports(&runs, &reports.points)?;
        let sums_before = |index: usize| reports.sums.iter().map(|values| values[index]).collect();
        let summed =
            runs.into_iter().zip(reports.points.iter().cloned()).enumerate().map(|(index, (run, report))| {
                SummedRun { run, before: sums_before(index), after: sums_before(index + 1), report }
            });
        let summed: VecDeque<SummedRun> = summed.collect();

        if let (Some(subject), Some(stretch), Some(split)) = (subject, stretch, split)
            && let SummedRun { run, before, after, report: PointRunReport::Settled(totals) } =
                &summed[split.stretch]
            && let Some(difference) = subject.compare_totals(
                &stretch,
                std::slice::from_ref(run),
                totals,
                StretchSums { before, after },
            )
        {
            // If the CPU differs from the reference too, its difference is reported instead.
            subject.compare_many_of(|| self.part_on_cpu(run, before, 0))?;
            return Err(subject.stop_for(difference).into());
        }
        Ok(summed)
    }

    /// Leaves a run to the CPU, since a sum has no term at its points.
    fn early_run<A: Accelerator>(
        &self,
        run: PointRun,
        before: &[i128],
        accelerator: &A,
    ) -> Result<VecDeque<SummedRun>, A::Error> {
        let report = PointRunReport::Deferred;
        for_sums(accelerator).count_reports(std::slice::from_ref(&run), std::slice::from_ref(&report))?;
        let after = sums_at(before, run.first - 1).values_at(self.sources(), &[], run.last())?;
        let after = after
            .iter()
            .map(word_of)
            .collect::<Option<_>>()
            .ok_or_else(|| for_sums(accelerator).refusal())?;
        Ok([SummedRun { run, before: before.to_vec(), after, report }].into())
    }

    /// Returns the accelerator's reports. Where it defers many runs, it gets the next routine, and the batch again.
    fn widest_needed<A: Accelerator>(
        &self,
        runs: &[PointRun],
        tiers: &SummedTiers,
        before: &[i128],
        ahead: &mut SumsAhead,
        accelerator: &A,
    ) -> Result<SummedReports, A::Error> {
        loop {
            let batch =
                summed_batch(self, tiers, before, ahead).ok_or_else(|| for_sums(accelerator).refusal())?;
            let reports =
                for_sums(accelerator).run_summed(&batch, runs, &BatchOnCpu { scanner: self, tiers })?;
            let widen = |tier: &mut usize, tiers: &RoutineTiers, reports: &[PointRunReport]| {
                let has_next = tiers.accelerated().get(*tier + 1).is_some_and(|next| !next.has_balls());
                let widens = has_next && too_many_deferred(reports).is_some();
                *tier += usize::from(widens);
                widens
            };
            let mut has_widened = false;
            for ((tier, tiers), reports) in ahead.term_tiers.iter_mut().zip(&tiers.terms).zip(&reports.terms)
            {
                has_widened |= widen(tier, tiers, reports);
            }
            if !has_widened && !widen(&mut ahead.point_tier, &tiers.points, &reports.points) {
                return Ok(reports);
            }
        }
    }

    fn summed_tiers(&self, values: &RangeInclusive<i128>) -> SummedTiers {
        let of_terms = |terms: &SumTerms<'_>| {
            let [first, last] =
                [values.start(), values.end()].map(|end| end.saturating_add(terms.sum.offset.into()));
            shared_tiers(&terms.stage.whole, first, last)
        };
        SummedTiers {
            points: shared_tiers(&self.stage.whole, *values.start(), *values.end()),
            terms: self.sums.iter().map(of_terms).collect(),
        }
    }

    /// Adds what the accelerator has settled. The CPU computes the other runs, and finds the hits that must be listed.
    fn add_runs(&self, runs: &[SummedRun], state: &mut OrderedState<'_>) -> Result<(), Cancelled> {
        let listed_max = state.listed_max.saturating_sub(state.part.listed.len());
        let returned = |summed: &SummedRun| self.part_on_cpu(&summed.run, &summed.before, listed_max);
        let end = runs.iter().position(|summed| summed.report == PointRunReport::Ends).unwrap_or(runs.len());
        let deferred: Vec<_> =
            runs[..end].iter().filter(|summed| summed.report == PointRunReport::Deferred).collect();
        let deferred: Vec<ScanPart> =
            deferred.into_par_iter().inspect(note_helpers()).map(returned).collect::<Result<_, _>>()?;
        let mut deferred = deferred.into_iter();
        for summed in runs {
            let wanted = state.listed_max.saturating_sub(state.part.listed.len()) as u64;
            let part = match summed.report.clone() {
                _ if state.part.end.is_some() => break,
                PointRunReport::Settled(totals) if totals.hits == 0 || wanted == 0 => {
                    ScanPart { totals, ..ScanPart::default() }
                }
                PointRunReport::Settled(totals) => {
                    let wanted = wanted.min(totals.hits);
                    let scan = |run: &PointRun| self.part_on_cpu(run, &summed.before, listed_max);
                    with_listed_hits(&summed.run, totals, wanted, scan)?
                }
                _ => deferred.next().map_or_else(|| returned(summed), Ok)?,
            };
            state.part.append(self.scan.goal, part, state.listed_max);
        }
        Ok(())
    }

    /// Computes a run on the CPU, from the sums before it.
    fn part_on_cpu(&self, run: &PointRun, before: &[i128], listed_max: usize) -> Result<ScanPart, Cancelled> {
        let mut part = ScanPart::default();
        let mut state = OrderedState {
            part: &mut part,
            listed_max,
            carried: Vec::new(),
            sums: sums_at(before, run.first.saturating_sub(1)),
            are_plain_sums_refused: false,
        };
        self.batch(vec![run.clone()], Untested::Filter, self.chunk_points_max(), &mut state)?;
        Ok(part)
    }
}

impl SumTerms<'_> {
    /// Returns the totals of a batch of terms from `first` on. Each of `ends` ends a run, and the last ends the batch.
    fn totals_on<A: Accelerator>(
        &self,
        first: i128,
        ends: &[i128],
        tier: &mut usize,
        accelerator: &A,
    ) -> Result<VecDeque<(PointRun, Carried)>, A::Error> {
        let last = ends.last().copied().unwrap_or(first);
        let tiers = shared_tiers(&self.stage.whole, first, last);
        let routine = routine_of(&tiers, tier).ok_or_else(|| for_sums(accelerator).refusal())?;
        let shape = accelerator.batch_shape(routine, last.abs_diff(first) + 1)?;
        let runs = routine.in_stretches(runs_from(
            first,
            ends,
            shape.ok_or_else(|| for_sums(accelerator).refusal())?,
        ));
        let reports = self.offload(&tiers).compared_reports(&runs, usize::MAX, tier, accelerator)?;
        let total = |(run, report)| {
            let total = match report {
                PointRunReport::Settled(totals) => {
                    Ok(Rational::from(totals.value.unwrap_or_default() + totals.hits).into())
                }
                PointRunReport::Ends | PointRunReport::Deferred => self.total_on_cpu(&run)?,
            };
            Ok::<_, Cancelled>((run, total))
        };
        Ok(runs.into_iter().zip(reports).map(total).collect::<Result<_, _>>()?)
    }

    fn total_on_cpu(&self, run: &PointRun) -> Result<Carried, Cancelled> {
        let offset = i128::from(self.sum.offset);
        let mut total = Ok(FixedValue::Word(0));
        self.advance(&mut total, &[], &(run.first - offset..=run.last() - offset))?;
        Ok(total)
    }

    fn offload<'t>(&'t self, tiers: &'t RoutineTiers) -> Offload<'t> {
        let Stage { scan, evaluator, rules, .. } = &self.stage.whole;
        let chunks = ChunkScanner {
            goal: scan.goal,
            evaluator,
            tiers,
            inputs: &[],
            listed_max: 0,
            control: rules.control,
        };
        Offload { chunks, wrapped: None }
    }
}

impl SummedOnCpu for BatchOnCpu<'_, '_> {
    fn terms(&self, sum: usize, run: &PointRun) -> Result<PointRunReport, Cancelled> {
        self.scanner.sums[sum].offload(&self.tiers.terms[sum]).scan(run).map(report_of)
    }

    fn total(&self, sum: usize, run: &PointRun) -> Result<Option<i128>, Cancelled> {
        Ok(word_of(&self.scanner.sums[sum].total_on_cpu(run)?))
    }

    fn points(&self, run: &PointRun, before: &[i128]) -> Result<PointRunReport, Cancelled> {
        self.scanner.part_on_cpu(run, before, 0).map(report_of)
    }
}

/// Returns `None` if the points or some terms have no routine.
fn summed_batch<'b>(
    scanner: &OrderedScanner<'_>,
    tiers: &'b SummedTiers,
    before: &[i128],
    ahead: &mut SumsAhead,
) -> Option<SummedBatch<'b>> {
    let mut sums = Vec::new();
    for (index, terms) in scanner.sums.iter().enumerate() {
        let routine = routine_of(&tiers.terms[index], &mut ahead.term_tiers[index])?;
        sums.push(BatchSum { terms: routine, offset: terms.sum.offset, before: before[index] });
    }
    Some(SummedBatch { points: routine_of(&tiers.points, &mut ahead.point_tier)?, sums })
}

/// Returns the routine with the index `tier`, which it lowers if there are fewer.
fn routine_of<'t>(tiers: &'t RoutineTiers, tier: &mut usize) -> Option<&'t Routine> {
    *tier = tiers.accelerated().len().checked_sub(1)?.min(*tier);
    tiers.accelerated().get(*tier)
}

/// Returns routines for the values from `first` to `last`.
fn shared_tiers(stage: &Stage<'_>, first: i128, last: i128) -> Arc<RoutineTiers> {
    let last = if last >= SHARED_ROUTINES_VALUE_MIN { last.max(u32::MAX.into()) } else { last };
    stage.tiers(&[first, last].map(|first| PointRun { outer: Vec::new(), first, length: 1 }))
}

/// Returns the runs of a batch from `first` on. Each of `ends` ends a run, and the last ends the batch.
fn runs_from(mut first: i128, ends: &[i128], shape: BatchShape) -> Vec<PointRun> {
    let mut runs = Vec::new();
    let mut room = shape.points.max(1);
    for end in ends {
        while first <= *end && room > 0 && runs.len() < shape.runs.max(1) {
            let left = u64::try_from(end.abs_diff(first)).unwrap_or(u64::MAX).saturating_add(1);
            let length = u32::try_from(left.min(room)).unwrap_or(u32::MAX).min(shape.run_length.max(1));
            runs.push(PointRun { outer: Vec::new(), first, length });
            room -= u64::from(length);
            let Some(next) = first.checked_add(length.into()) else { return runs };
            first = next;
        }
    }
    runs
}

fn for_sums<A: Accelerator>(accelerator: &A) -> &dyn SumsAccelerator<Error = A::Error> {
    accelerator.for_sums().expect("only such an accelerator gets running sums")
}

fn sums_at(sums: &[i128], value: i128) -> LazySums {
    LazySums::at(&[], sums.iter().map(|sum| Ok(FixedValue::Word(*sum))), value)
}

fn word_of(sum: &Carried) -> Option<i128> {
    if let Ok(FixedValue::Word(word)) = sum { Some(*word) } else { None }
}
