//! Drives the `range_check` kernel over a range. The CPU evaluates the values that the kernel defers, so the
//! answer is exact for every body.
//!
//! Results are processed in range order, one workgroup at a time. If the body is true for all of a
//! workgroup's values, the workgroup's sum is added. The CPU evaluates the few deferred values that a
//! workgroup lists, or the workgroup's whole segment if there are too many to list. A false value ends the
//! scan, and its workgroup is dispatched again up to the smallest false value to get the partial sum. If much
//! of a dispatch was deferred, the engine gives up on the task, because the kernel would only add overhead.
//!
//! The CPU evaluates the false value itself, and all values of some random workgroups. If it disagrees, the
//! device is out of service.

use std::{
    collections::VecDeque,
    ops::Range,
    time::{Duration, Instant},
};

use compute::{
    control::Control,
    expression::{AnswerRules, RangeScanner, ScanEnd, SegmentResult},
    range_check::{LISTED_MAX, RangeCode, Width},
};
use job::expressions::{RangeAnswer, RangeTask};

use super::{
    GpuEngine,
    device::{Device, PendingDispatch},
    fault::GpuError,
    kernel::{Constants, KernelKey, RangeConstants},
    pace::Pace,
    shader::{Shader, WORKGROUP_INVOCATIONS},
};

/// The maximum number of dispatches in flight: one runs while the next is queued and the previous one is read
/// back.
const IN_FLIGHT_MAX: usize = 3;
/// The number of workgroups to fill before an invocation takes more values. Enough for the largest GPU.
const WORKGROUPS_TARGET: u32 = 8192;
/// The minimum number of values per invocation, unless their loops are too long. Large enough that the reduction
/// within a workgroup is negligible.
const VALUES_PER_INVOCATION_MIN: u32 = 16;
/// The engine gives up on a task if the CPU evaluates more than `1 / DEFERRED_RATIO_MAX` of a dispatch.
const DEFERRED_RATIO_MAX: u64 = 4;
/// The size of the input header that precedes the code, in 32-bit words.
pub(super) const HEADER_WORDS: usize = 8;
/// The size of one workgroup's output, in 32-bit words.
pub(super) const OUTPUT_WORDS: usize = 6 + LISTED_MAX;

/// The values that one dispatch evaluates.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Dispatch {
    first: i128,
    values: u32,
    values_per_invocation: u32,
    width: Width,
}

impl Dispatch {
    /// Plans a dispatch of as many of the values as the bound on an invocation's loops allows.
    ///
    /// # Errors
    /// Returns [`GpuError::NoKernel`] if a single value may exceed that bound.
    fn new(
        device: &Device,
        code: &RangeCode,
        width: Width,
        first: i128,
        values: u32,
    ) -> Result<Self, GpuError> {
        let values_per_invocation_max = device.items_per_invocation_max(code.loop_turns_max(width));
        if values_per_invocation_max == 0 {
            return Err(GpuError::NoKernel);
        }
        let invocations = WORKGROUP_INVOCATIONS * WORKGROUPS_TARGET.min(device.workgroups_max());
        let values_per_invocation =
            values.div_ceil(invocations).max(VALUES_PER_INVOCATION_MIN).min(values_per_invocation_max);
        let values = values.min(invocations.saturating_mul(values_per_invocation));
        Ok(Self { first, values, values_per_invocation, width })
    }

    fn values_per_workgroup(self) -> u32 {
        WORKGROUP_INVOCATIONS * self.values_per_invocation
    }

    fn workgroups(self) -> u32 {
        self.values.div_ceil(self.values_per_workgroup()).max(1)
    }

    /// Returns the offsets of a workgroup's values.
    fn offsets_of(self, workgroup: usize) -> Range<u32> {
        let first = u32::try_from(workgroup).unwrap_or(u32::MAX).saturating_mul(self.values_per_workgroup());
        first..first.saturating_add(self.values_per_workgroup()).min(self.values)
    }

    /// Returns the value at an offset from `first`.
    fn value(self, offset: u32) -> i128 {
        self.first + i128::from(offset)
    }
}

/// The output of one workgroup.
#[derive(Debug, Clone, PartialEq, Eq)]
struct WorkgroupOutput {
    sum: u128,
    /// The offset of the smallest false value within the dispatch. The entries of `listed` are such offsets
    /// too.
    first_false: Option<u32>,
    left: u32,
    listed: Vec<u32>,
}

impl WorkgroupOutput {
    fn read(words: &[u32]) -> Self {
        let at = |offset: usize| words.get(offset).copied().unwrap_or_default();
        let sum = (0..4).rev().fold(0_u128, |sum, offset| sum << 32 | u128::from(at(offset)));
        let left = at(5);
        let count = usize::try_from(left).unwrap_or(LISTED_MAX).min(LISTED_MAX);
        let mut listed: Vec<u32> = (0..count).map(|offset| at(6 + offset)).collect();
        listed.sort_unstable();
        Self { sum, first_false: Some(at(4)).filter(|offset| *offset != u32::MAX), left, listed }
    }

    /// Returns whether the output names only values of its own workgroup, and each at most once.
    fn is_within(&self, offsets: &Range<u32>) -> bool {
        self.first_false.iter().chain(&self.listed).all(|offset| offsets.contains(offset))
            && self.listed.windows(2).all(|pair| pair[0] != pair[1])
    }
}

/// The state of scanning one range on the GPU.
struct GpuRangeScan<'a> {
    engine: &'a GpuEngine,
    code: &'a RangeCode,
    encoded: Vec<u32>,
    scanner: RangeScanner<'a>,
    control: &'a Control,
    /// The number of values of the last dispatch that the CPU evaluated.
    deferred: u64,
}

/// Answers a range task.
///
/// # Errors
/// Returns [`GpuError::NoKernel`] if the kernel does not support the body or defers too many values, and
/// another [`GpuError`] if the device fails.
pub(super) fn answer(
    engine: &GpuEngine,
    task: &RangeTask,
    control: &Control,
) -> Result<RangeAnswer, GpuError> {
    let RangeTask { agree_digits, body, first, last, answers } = task;
    let rules = AnswerRules { agree_digits: *agree_digits, answers: *answers, work: 1 };
    let expression = body.expression().map_err(|_| GpuError::NoKernel)?;
    let code = RangeCode::compile(expression).ok_or(GpuError::NoKernel)?;
    let scanner = RangeScanner::new(expression, rules, control);
    let encoded = code.to_words();
    let mut run = GpuRangeScan { engine, code: &code, encoded, scanner, control, deferred: 0 };
    let mut total = run.scan(*first, *last)?;
    if engine.bit_flip {
        // The fault drill: flip one bit of the kernel's result.
        total.sum ^= 1 << 40;
    }
    control.set_permille(1000);
    Ok(total.answer(rules))
}

impl GpuRangeScan<'_> {
    fn scan(&mut self, first: i128, last: i128) -> Result<SegmentResult, GpuError> {
        let mut total = SegmentResult::default();
        let mut in_flight: VecDeque<(Dispatch, PendingDispatch)> = VecDeque::new();
        let mut pace = Pace::default();
        let mut next = Some(first).filter(|first| *first <= last);
        let mut last_completion = Instant::now();
        loop {
            self.control.check()?;
            if let Some(start) = next
                && in_flight.len() < IN_FLIGHT_MAX
            {
                if in_flight.is_empty() {
                    last_completion = Instant::now();
                }
                let remaining = u64::try_from(last.abs_diff(start)).unwrap_or(u64::MAX);
                let values = u32::try_from(remaining).unwrap_or(u32::MAX).saturating_add(1).min(pace.items());
                let width = self.code.width(start, start + i128::from(values - 1));
                let dispatch = Dispatch::new(&self.engine.device, self.code, width, start, values)?;
                in_flight.push_back((dispatch, self.launch(dispatch)?));
                next = Some(dispatch.value(dispatch.values - 1))
                    .filter(|done| *done < last)
                    .map(|done| done + 1);
                continue;
            }
            let Some((dispatch, pending)) = in_flight.pop_front() else { break };
            let words = self.engine.device.read_output(pending)?;
            let elapsed = last_completion.elapsed();
            pace.record(dispatch.values, elapsed);
            last_completion = Instant::now();
            self.deferred = 0;
            total.append(self.merge_dispatch(dispatch, &words, elapsed)?);
            if total.end.is_some() {
                break;
            }
            self.report_progress(first, dispatch.value(dispatch.values - 1), last);
            // The following values would probably be deferred too, and a ballot must not name an engine that
            // did only part of the work.
            if self.deferred * DEFERRED_RATIO_MAX > u64::from(dispatch.values) {
                return Err(GpuError::NoKernel);
            }
        }
        Ok(total)
    }

    fn report_progress(&self, first: i128, done: i128, last: i128) {
        let part = done.abs_diff(first).saturating_mul(1000).checked_div(last.abs_diff(first).max(1));
        let permille = part.and_then(|part| u16::try_from(part).ok()).unwrap_or(999);
        self.control.set_permille(permille.min(999));
    }

    fn launch(&self, dispatch: Dispatch) -> Result<PendingDispatch, GpuError> {
        launch(self.engine, self.code, &self.encoded, dispatch)
    }

    /// Merges the output of a dispatch that took `elapsed`, evaluating its deferred values on the CPU.
    fn merge_dispatch(
        &mut self,
        dispatch: Dispatch,
        words: &[u32],
        elapsed: Duration,
    ) -> Result<SegmentResult, GpuError> {
        let mut total = SegmentResult::default();
        // The sums of the workgroups that precede the end of the scan.
        let mut sums = Vec::new();
        for (workgroup, output) in words.chunks_exact(OUTPUT_WORDS).map(WorkgroupOutput::read).enumerate() {
            let merged = self.merge_workgroup(dispatch, dispatch.offsets_of(workgroup), &output)?;
            let sum = merged.sum;
            total.append(merged);
            if total.end.is_some() {
                break;
            }
            sums.push(sum);
        }
        self.engine.sampler.check(elapsed, sums.len(), |workgroup| {
            let offsets = dispatch.offsets_of(workgroup);
            self.check_sum(dispatch.value(offsets.start), dispatch.value(offsets.end - 1), sums[workgroup])
        })?;
        Ok(total)
    }

    /// Checks on the CPU that no value of `first..=last` ends the scan, and that the values have this sum.
    fn check_sum(&self, first: i128, last: i128, sum: u128) -> Result<(), GpuError> {
        let expected = self.scanner.chunk(first, last)?;
        if let Some((value, _)) = expected.end {
            return Err(
                self.mismatch(format!("it passed the value {value}, at which the CPU ends the range"))
            );
        }
        if sum != expected.sum {
            let expected = expected.sum;
            return Err(self.mismatch(format!(
                "the values {first} to {last} gave the sum {sum:x}, and the CPU gives {expected:x}"
            )));
        }
        Ok(())
    }

    /// Checks on the CPU that the body is false at `value`.
    fn check_counterexample(&self, value: i128) -> Result<(), GpuError> {
        match self.scanner.chunk(value, value)?.end {
            Some((_, ScanEnd::False)) => Ok(()),
            _ => {
                Err(self
                    .mismatch(format!("it gave {value} as a counterexample, and the CPU finds none there")))
            }
        }
    }

    fn mismatch(&self, difference: String) -> GpuError {
        self.engine.device.mismatch(Shader::RangeCheck, difference)
    }

    fn merge_workgroup(
        &mut self,
        dispatch: Dispatch,
        offsets: Range<u32>,
        output: &WorkgroupOutput,
    ) -> Result<SegmentResult, GpuError> {
        if !output.is_within(&offsets) {
            return Err(
                self.mismatch(format!("the workgroup of the offsets {offsets:?} reported {output:?}"))
            );
        }
        let start = dispatch.value(offsets.start);
        if output.left == 0 && output.first_false.is_none() {
            return Ok(SegmentResult { sum: output.sum, ..SegmentResult::default() });
        }
        if output.listed.len() < usize::try_from(output.left).unwrap_or(usize::MAX) {
            self.deferred += u64::from(offsets.end - offsets.start);
            return Ok(self.scanner.scan(start, dispatch.value(offsets.end - 1))?);
        }
        let false_at = output.first_false.map(|offset| dispatch.value(offset));
        let mut left = SegmentResult::default();
        for value in output.listed.iter().map(|offset| dispatch.value(*offset)) {
            if false_at.is_some_and(|false_at| false_at < value) || left.end.is_some() {
                break;
            }
            self.deferred += 1;
            left.append(self.scanner.chunk(value, value)?);
        }
        match (left.end.take(), false_at) {
            (None, None) => Ok(SegmentResult { sum: left.sum.wrapping_add(output.sum), ..left }),
            // The kernel's sum includes values after the end of the scan, so the partial sum must be
            // recomputed.
            (Some((value, end)), _) => {
                let before = self.sum_of(dispatch, start, value.abs_diff(start))?;
                Ok(SegmentResult {
                    sum: left.sum.wrapping_add(before),
                    first_unknown: left.first_unknown,
                    end: Some((value, end)),
                })
            }
            (None, Some(value)) => {
                self.check_counterexample(value)?;
                let before = self.sum_of(dispatch, start, value.abs_diff(start) + 1)?;
                let end = Some((value, ScanEnd::False));
                Ok(SegmentResult {
                    sum: left.sum.wrapping_add(before),
                    first_unknown: left.first_unknown,
                    end,
                })
            }
        }
    }

    /// Returns the kernel's sum over the first `values` values of the workgroup that begins at `start`.
    fn sum_of(&self, dispatch: Dispatch, start: i128, values: u128) -> Result<u128, GpuError> {
        let values = u32::try_from(values).unwrap_or(u32::MAX).min(dispatch.values_per_workgroup());
        if values == 0 {
            return Ok(0);
        }
        let partial = Dispatch { first: start, values, ..dispatch };
        let words = self.engine.device.read_output(self.launch(partial)?)?;
        Ok(WorkgroupOutput::read(&words).sum)
    }
}

fn launch(
    engine: &GpuEngine,
    code: &RangeCode,
    encoded: &[u32],
    dispatch: Dispatch,
) -> Result<PendingDispatch, GpuError> {
    let constants = Constants::Ranges(dispatch.width, RangeConstants::of(code));
    let kernel = KernelKey { shader: Shader::RangeCheck, constants };
    let mut input = Vec::with_capacity(4 * (HEADER_WORDS + encoded.len()));
    input.extend(dispatch.first.to_le_bytes());
    let head = [dispatch.values, dispatch.values_per_invocation, code.instruction_count(), 0];
    input.extend(head.iter().chain(encoded).flat_map(|word| word.to_le_bytes()));
    let workgroups = dispatch.workgroups();
    let output_bytes = u64::from(workgroups) * OUTPUT_WORDS as u64 * 4;
    engine.device.launch(kernel, &input, output_bytes, workgroups)
}

/// The combined raw output of one dispatch, before deferred values are evaluated. Used by tests.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DispatchOutput {
    /// The sum of the contributions of the values that the kernel evaluated.
    pub sum: u128,
    /// The smallest value at which the body is false.
    pub first_false: Option<i128>,
    /// The number of values deferred to the CPU.
    pub left: u64,
    /// The first few deferred values that each workgroup encountered, in ascending order.
    pub listed: Vec<i128>,
}

/// Runs the code on `values` values starting at `first`, in a single dispatch. Used by the known-answer
/// tests and to test unusual sizes and every width. `width` must be at least [`RangeCode::least_width`] for the
/// values.
///
/// # Errors
/// Returns [`GpuError::NoKernel`] if one dispatch cannot take the values, and another [`GpuError`] if the device
/// fails.
pub fn check_in_one_dispatch(
    engine: &GpuEngine,
    code: &RangeCode,
    width: Width,
    first: i128,
    values: u32,
) -> Result<DispatchOutput, GpuError> {
    let dispatch = Dispatch::new(&engine.device, code, width, first, values)?;
    if dispatch.values < values {
        return Err(GpuError::NoKernel);
    }
    let pending = launch(engine, code, &code.to_words(), dispatch)?;
    let words = engine.device.read_output(pending)?;
    let mut all = DispatchOutput { sum: 0, first_false: None, left: 0, listed: Vec::new() };
    for output in words.chunks_exact(OUTPUT_WORDS).map(WorkgroupOutput::read) {
        all.sum = all.sum.wrapping_add(output.sum);
        all.first_false = all.first_false.or(output.first_false.map(|offset| dispatch.value(offset)));
        all.left += u64::from(output.left);
        all.listed.extend(output.listed.iter().map(|offset| dispatch.value(*offset)));
    }
    Ok(all)
}
