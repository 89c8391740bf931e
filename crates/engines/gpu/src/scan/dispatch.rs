//! Cuts runs into pieces, has a kernel evaluate them, and merges the reports on the pieces of each run.
//!
//! A batch usually takes one dispatch. A piece whose workgroup uses up its budget returns in a dispatch with fewer
//! workgroups and larger budgets. If no budget suffices, or its turns pass their bound, the piece is cut. It is deferred
//! only once each invocation has a single point.
//!
//! The host describes a *stretch* of adjacent pieces to a queued kernel only once, and the kernel derives each piece.

use std::collections::VecDeque;

use arithmetic::control::Control;
use evaluator::{
    routine::{PointRun, PointTotals},
    scan::PointRunReport,
};
use expression::Goal;

use super::{
    KERNEL_NAME,
    budget::{StepBudget, WORKGROUP_STEPS_MAX},
    cache::ScanKernel,
    columns::ColumnPlaces,
    generate::LaneSchedule,
    layout::{CUT_SHORT, NO_STOP, PieceReport, PieceValue},
    sizing::{BatchCosts, DispatchSize},
};
use crate::{
    device::{Device, DeviceDrill, DispatchSetup, SENTINEL},
    fault::GpuError,
    gentle::Stopwatch,
    receipt::WORK_TURNS_MAX,
    shader::WORKGROUP_INVOCATIONS,
};

/// The most pieces of one dispatch, which bounds its buffers.
const PIECES_MAX: u32 = 1 << 17;
/// A piece returns with this many times the budget, or in this many parts.
const RETRY_FACTOR: u32 = 8;
/// A later dispatch of a batch allows a workgroup this many times the mean steps of the dispatch before it.
const HEADROOM: u64 = 3;

/// A workgroup counts fewer steps than this beyond its budget: each invocation pays for each block once more at most.
const SKIPPED_STEPS_MAX: u32 = 1 << 26;

/// Consecutive points of the run with the index `run`.
#[derive(Debug, Clone, Copy)]
struct RunPiece {
    run: usize,
    offset: u32,
    length: u32,
    /// The budget that the piece asks for after it has used up a smaller one.
    wanted_steps: u32,
}

impl RunPiece {
    /// Returns whether both can belong to one stretch. With an even length, their values have the same parities.
    fn is_continued_by(&self, next: &Self) -> bool {
        let is_adjacent = next.run == self.run && next.offset == self.offset + self.length;
        is_adjacent && next.length == self.length && self.length.is_multiple_of(2)
    }

    fn parts(self, points: u32) -> impl Iterator<Item = Self> {
        (0..self.length).step_by(points as usize).map(move |skipped| Self {
            offset: self.offset + skipped,
            length: points.min(self.length - skipped),
            ..self
        })
    }
}

/// The kernel's results, which the CPU has not checked.
#[derive(Debug)]
pub(super) struct DispatchedRuns {
    pub(super) reports: Vec<PointRunReport>,
    pub(super) costs: BatchCosts,
}

/// A batch whose pieces are being evaluated.
struct OpenBatch<'a> {
    device: &'a Device,
    kernel: &'a ScanKernel,
    runs: &'a [PointRun],
    columns: Option<ColumnPlaces<'a>>,
    /// For each run, the limbs of the ends of its bounds.
    bound_limbs: Vec<Vec<u32>>,
    size: DispatchSize,
    /// In the order of their points.
    waiting: VecDeque<RunPiece>,
    /// The least budget of a workgroup in the next dispatch.
    wanted_steps: u32,
    reports: Vec<PointRunReport>,
    /// For each run, the offset of the first piece that is known to be unsettled. That piece decides the report.
    stops: Vec<u32>,
    costs: BatchCosts,
}

/// Records that the CPU contradicts a scan's kernel. Returns the device's first failure.
pub(super) fn mismatch(device: &Device, difference: String) -> GpuError {
    device.fail(GpuError::Mismatch { device: device.name().to_owned(), kernel: KERNEL_NAME, difference })
}

/// Evaluates `runs`. One that is outside the bounds of the kernel's variables is deferred. If the runs belong to a
/// `task`, so may be those after a counterexample.
///
/// # Errors
/// Returns a [`GpuError`] if the device fails, a report is impossible, or the task is cancelled.
pub(super) fn dispatch(
    device: &Device,
    kernel: &ScanKernel,
    runs: &[PointRun],
    columns: Option<ColumnPlaces<'_>>,
    size: DispatchSize,
    task: Option<&Control>,
) -> Result<DispatchedRuns, GpuError> {
    let mut batch = OpenBatch::new(device, kernel, runs, columns, size);
    while !batch.waiting.is_empty() {
        batch.dispatch_next()?;
        if let Some(control) = task {
            control.check()?;
            batch.end_at_counterexample();
        }
    }
    Ok(DispatchedRuns { reports: batch.reports, costs: batch.costs })
}

impl<'a> OpenBatch<'a> {
    fn new(
        device: &'a Device,
        kernel: &'a ScanKernel,
        runs: &'a [PointRun],
        columns: Option<ColumnPlaces<'a>>,
        size: DispatchSize,
    ) -> Self {
        let mut reports = vec![PointRunReport::Deferred; runs.len()];
        let mut waiting = VecDeque::with_capacity(runs.len());
        for (index, run) in runs.iter().enumerate().filter(|(_, run)| kernel.shader.layout.holds(run)) {
            reports[index] = PointRunReport::Settled(PointTotals::default());
            let mut points = size.team * size.invocation_points;
            let mut edges = Vec::new();
            if kernel.shader.schedule() == LaneSchedule::Queued {
                points = points.min(kernel.shader.sieve.segment_points(run));
                edges = kernel.shader.sieve.edges(run);
            }
            let mut offset = 0;
            for end in edges.into_iter().chain([run.length]) {
                waiting.extend(
                    RunPiece { run: index, offset, length: end - offset, wanted_steps: 0 }.parts(points),
                );
                offset = end;
            }
        }
        let longest = waiting.iter().map(|piece| piece.length).max().unwrap_or(1);
        Self {
            device,
            kernel,
            runs,
            columns,
            bound_limbs: runs
                .iter()
                .map(|run| kernel.shader.layout.bound_limbs(&kernel.routine, run))
                .collect(),
            size,
            waiting,
            wanted_steps: size.wanted_steps,
            reports,
            stops: vec![NO_STOP; runs.len()],
            costs: BatchCosts { invocation_points: longest.div_ceil(size.team), ..BatchCosts::default() },
        }
    }

    /// The first waiting piece always gets the budget that it asks for, so the batch ends.
    fn dispatch_next(&mut self) -> Result<(), GpuError> {
        let budget = match self.device.drill {
            Some(DeviceDrill::DispatchSteps(steps)) => StepBudget { steps },
            _ => self.kernel.sizing().budget,
        };
        let teams = WORKGROUP_INVOCATIONS / self.size.team;
        let wanted_steps = self.wanted_steps.max(self.waiting[0].wanted_steps);
        let workgroups_max = budget.workgroups(wanted_steps).min(self.device.workgroups_max());
        let pieces_max = workgroups_max.saturating_mul(teams).min(PIECES_MAX);
        let count = u32::try_from(self.waiting.len()).unwrap_or(u32::MAX).min(pieces_max);
        let workgroups = count.div_ceil(teams);
        let steps_max = budget.share(workgroups, wanted_steps);
        let pieces: Vec<RunPiece> = self.waiting.drain(..count as usize).collect();

        let layout = &self.kernel.shader.layout;
        let input = self.input(&pieces, count, steps_max);
        let output_bytes = 4 * (pieces.len() * layout.report_words()) as u64;
        let start = Stopwatch::start();
        let memory = self.kernel.primes.as_ref().map(|primes| (&primes.layout, &primes.buffer));
        let columns = self.kernel.column_layout.as_ref().zip(self.columns.map(|places| places.buffer));
        let pending = self.device.launch_with(
            DispatchSetup { blank: SENTINEL, memory, columns },
            &self.kernel.pipeline,
            KERNEL_NAME,
            &input,
            output_bytes,
            workgroups,
        )?;
        let words = self.device.read_output(pending)?;
        let elapsed = start.elapsed();

        let has_long_piece = teams > 1 && pieces.iter().any(|piece| piece.length > self.size.team);
        let mut steps = 0;
        let mut returned = Vec::new();
        for (index, (piece, words)) in
            pieces.iter().zip(words.chunks_exact(layout.report_words())).enumerate()
        {
            let report = layout.read_report(words);
            if !is_possible(&report, piece.length, steps_max) {
                let difference = format!("a piece of {} points gave {report:?}", piece.length);
                return Err(mismatch(self.device, difference));
            }
            if index.is_multiple_of(teams as usize) {
                // Steps beyond the budget are counted but skipped.
                steps += u64::from(report.steps.min(steps_max));
            }
            // The turns of a longer piece in the same vector register may have cut this one short.
            if report.turns == CUT_SHORT && piece.length <= self.size.team && has_long_piece {
                returned.push(*piece);
            } else {
                self.take_report(*piece, report, steps_max, &mut returned);
            }
        }
        self.kernel.sizing().budget.record(steps, elapsed);
        self.costs.steps += steps;
        self.costs.workgroups += u64::from(workgroups);
        self.costs.returned_pieces += returned.len() as u64;
        let expected_steps = u32::try_from(HEADROOM * steps / u64::from(workgroups)).unwrap_or(u32::MAX);
        self.wanted_steps = self.size.wanted_steps.max(expected_steps);
        for piece in returned.into_iter().rev() {
            self.waiting.push_front(piece);
        }
        self.waiting.retain(|piece| piece.offset < self.stops[piece.run]);
        Ok(())
    }

    /// Returns the shader's `Work`.
    fn input(&self, pieces: &[RunPiece], count: u32, steps_max: u32) -> Vec<u8> {
        let is_queued = self.kernel.shader.schedule() == LaneSchedule::Queued;
        let mut descriptions = Vec::new();
        let mut starts = Vec::new();
        let mut described = 0;
        let mut describe = |stretch: &[RunPiece]| {
            self.describe(stretch, &mut descriptions)?;
            starts.extend(is_queued.then_some(described));
            described += u32::try_from(stretch.len()).ok()?;
            Some(())
        };
        for stretch in pieces.chunk_by(|piece, next| is_queued && piece.is_continued_by(next)) {
            let written = describe(stretch).or_else(|| stretch.chunks(1).try_for_each(&mut describe));
            written.expect("a single piece can be described");
        }
        let stretches = u32::try_from(starts.len()).unwrap_or(count);
        let header = [
            count,
            self.size.team.ilog2(),
            steps_max,
            self.size.slice_turns,
            self.size.screens.into(),
            stretches,
        ];
        [bytemuck::cast_slice(&header), &descriptions[..], bytemuck::cast_slice(&starts)].concat()
    }

    /// Appends the first piece of a stretch with its lines, unless the kernel cannot derive the others.
    fn describe(&self, stretch: &[RunPiece], input: &mut Vec<u8>) -> Option<()> {
        let shader = &self.kernel.shader;
        let points = |piece: &RunPiece| shader.layout.part(&self.runs[piece.run], piece.offset, piece.length);
        let first = points(&stretch[0])?;
        let lines = match stretch {
            [start, .., end] => shader.sieve.lines(&first, &points(end)?, end.offset - start.offset)?,
            _ => shader.sieve.lines(&first, &first, 0)?,
        };
        shader.layout.write_piece(&first, input);
        input.extend_from_slice(bytemuck::cast_slice(&self.bound_limbs[stretch[0].run]));
        input.extend(self.columns.iter().flat_map(|places| places.of(&first)).flat_map(u32::to_le_bytes));
        input.extend_from_slice(bytemuck::cast_slice(lines.as_flattened()));
        Some(())
    }

    fn take_report(
        &mut self,
        piece: RunPiece,
        report: PieceReport,
        steps_max: u32,
        returned: &mut Vec<RunPiece>,
    ) {
        self.costs.turns = self.costs.turns.max(report.turns);
        self.costs.workgroup_steps = self.costs.workgroup_steps.max(report.steps);
        self.costs.screen_gain += i64::from(report.screen_gain);
        let is_over_budget = report.steps > steps_max;
        let is_void = is_over_budget || report.turns == CUT_SHORT;
        let invocation_points = piece.length.div_ceil(self.size.team);
        if is_over_budget && steps_max < WORKGROUP_STEPS_MAX {
            returned
                .push(RunPiece { wanted_steps: piece.wanted_steps.max(RETRY_FACTOR * steps_max), ..piece });
        } else if (is_void || report.turns > WORK_TURNS_MAX) && invocation_points > 1 {
            returned.extend(piece.parts(self.size.team * invocation_points.div_ceil(RETRY_FACTOR)));
        } else if is_void || report.stop != NO_STOP {
            let is_counterexample = !is_void && report.stop.is_multiple_of(2);
            self.stop(piece, if is_counterexample { PointRunReport::Ends } else { PointRunReport::Deferred });
        } else if let PointRunReport::Settled(totals) = &mut self.reports[piece.run] {
            add_totals(self.kernel.shader.layout.goal, totals, report);
        }
    }

    fn stop(&mut self, piece: RunPiece, report: PointRunReport) {
        if piece.offset < self.stops[piece.run] {
            self.stops[piece.run] = piece.offset;
            self.reports[piece.run] = report;
        }
    }

    /// Defers the waiting pieces if a finished run before them has a counterexample.
    fn end_at_counterexample(&mut self) {
        if self.waiting.front().is_some_and(|next| self.reports[..next.run].contains(&PointRunReport::Ends)) {
            for piece in std::mem::take(&mut self.waiting) {
                self.stop(piece, PointRunReport::Deferred);
            }
        }
    }
}

/// Code that has skipped a block may give any totals.
fn is_possible(report: &PieceReport, length: u32, steps_max: u32) -> bool {
    if report.steps > steps_max {
        return report.steps - steps_max <= SKIPPED_STEPS_MAX;
    }
    let has_possible_stop = report.stop == NO_STOP || report.stop / 2 < length;
    report.turns == CUT_SHORT || (report.count <= length && has_possible_stop)
}

/// Adds a settled piece. The order of the pieces does not matter.
fn add_totals(goal: Goal, totals: &mut PointTotals, piece: PieceReport) {
    totals.checksum = totals.checksum.wrapping_add(piece.checksum);
    totals.coverage |= piece.coverage;
    if let Goal::Holds | Goal::Find | Goal::Count = goal {
        totals.hits += u64::from(piece.count);
    } else if piece.count > 0 {
        totals.value = Some(match (totals.value.take(), goal, piece.value) {
            (None, _, value) => value.into(),
            (Some(earlier), Goal::Min, value) => earlier.min(value.into()),
            (Some(earlier), Goal::Max, value) => earlier.max(value.into()),
            (Some(earlier), _, PieceValue::Short(value)) => earlier + value,
            (Some(earlier), _, PieceValue::Long(value)) => earlier + value,
        });
    }
}
