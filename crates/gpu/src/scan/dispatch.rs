//! Cuts runs into pieces, has a kernel evaluate them, and merges the reports on the pieces of each run.

use compute::{
    routine::{PointRun, PointTotals},
    scan::PointRunReport,
};
use expression::Goal;

use super::{
    cache::{KERNEL_NAME, ScanKernel},
    layout::{CUT_SHORT, NO_STOP, PieceReport},
    sizing::DispatchSize,
};
use crate::{device::Device, fault::GpuError, shader::WORKGROUP_INVOCATIONS};

/// The most pieces of one dispatch, which bounds its buffers.
const PIECES_MAX: u32 = 1 << 17;

/// Consecutive points of the run with the index `run`.
#[derive(Debug, Clone, Copy)]
struct RunPiece {
    run: usize,
    offset: u32,
    length: u32,
}

/// The kernel's results, which the CPU has not checked.
#[derive(Debug)]
pub(super) struct DispatchedRuns {
    pub(super) reports: Vec<PointRunReport>,
    /// The most turns of an invocation, or [`CUT_SHORT`].
    pub(super) turns: u32,
    /// The most points of an invocation.
    pub(super) invocation_points: u32,
}

/// Records that the CPU contradicts a scan's kernel. Returns the device's first failure.
pub(super) fn mismatch(device: &Device, difference: String) -> GpuError {
    device.fail(GpuError::Mismatch { device: device.name().to_owned(), kernel: KERNEL_NAME, difference })
}

/// Evaluates `runs`. One that is outside the bounds of the kernel's variables is deferred.
///
/// # Errors
/// Returns a [`GpuError`] if the device fails, or a report is impossible.
pub(super) fn dispatch(
    device: &Device,
    kernel: &ScanKernel,
    runs: &[PointRun],
    size: DispatchSize,
) -> Result<DispatchedRuns, GpuError> {
    let layout = &kernel.shader.layout;
    let piece_points = size.team * size.invocation_points;
    let mut reports = Vec::with_capacity(runs.len());
    let mut pieces = Vec::with_capacity(runs.len());
    for (index, run) in runs.iter().enumerate() {
        if !layout.holds(run) {
            reports.push(PointRunReport::Deferred);
            continue;
        }
        reports.push(PointRunReport::Settled(PointTotals::default()));
        for offset in (0..run.length).step_by(piece_points as usize) {
            pieces.push(RunPiece { run: index, offset, length: piece_points.min(run.length - offset) });
        }
    }
    let longest = pieces.iter().map(|piece| piece.length).max().unwrap_or(1);
    let teams = WORKGROUP_INVOCATIONS / size.team;
    let mut turns = 0;
    for pieces in pieces.chunks(device.workgroups_max().saturating_mul(teams).min(PIECES_MAX) as usize) {
        let count = u32::try_from(pieces.len()).unwrap_or(PIECES_MAX);
        let mut input = [count, size.team.ilog2()].map(u32::to_le_bytes).concat();
        for piece in pieces {
            layout.write_piece(&runs[piece.run], piece.offset, piece.length, &mut input);
        }
        let output_bytes = 4 * (pieces.len() * layout.report_words()) as u64;
        let pending = device.launch_pipeline(
            &kernel.pipeline,
            KERNEL_NAME,
            &input,
            output_bytes,
            count.div_ceil(teams),
        )?;
        let words = device.read_output(pending)?;
        for (piece, words) in pieces.iter().zip(words.chunks_exact(layout.report_words())) {
            let report = layout.read_report(words);
            if !is_possible(&report, piece.length) {
                return Err(mismatch(device, format!("a piece of {} points gave {report:?}", piece.length)));
            }
            turns = turns.max(report.turns);
            append(layout.goal, &mut reports[piece.run], report);
        }
    }
    Ok(DispatchedRuns { reports, turns, invocation_points: longest.div_ceil(size.team) })
}

fn is_possible(report: &PieceReport, length: u32) -> bool {
    report.turns == CUT_SHORT
        || (report.count <= length && (report.stop == NO_STOP || report.stop / 2 < length))
}

/// Adds the next piece of a run. The first that is not settled decides the report.
fn append(goal: Goal, report: &mut PointRunReport, piece: PieceReport) {
    let PointRunReport::Settled(totals) = report else { return };
    if piece.turns == CUT_SHORT || piece.stop != NO_STOP {
        let is_counterexample = piece.turns != CUT_SHORT && piece.stop.is_multiple_of(2);
        *report = if is_counterexample { PointRunReport::Ends } else { PointRunReport::Deferred };
        return;
    }
    totals.checksum = totals.checksum.wrapping_add(piece.checksum);
    if let Goal::Holds | Goal::Find | Goal::Count = goal {
        totals.hits += u64::from(piece.count);
    } else if piece.count > 0 {
        totals.value = Some(match (totals.value.take(), goal) {
            (None, _) => piece.value,
            (Some(earlier), Goal::Min) => earlier.min(piece.value),
            (Some(earlier), Goal::Max) => earlier.max(piece.value),
            (Some(earlier), _) => earlier + piece.value,
        });
    }
}
