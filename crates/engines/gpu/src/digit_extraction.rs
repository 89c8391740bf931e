//! Drives the `digit_extraction` kernel: dispatches segments of a series and adds up the partial sums.
//!
//! The kernel computes the terms with a large power of two. The CPU computes the last few, where the exponent
//! becomes small or negative. Sums wrap, so the result does not depend on how the terms are split or in which
//! order dispatches finish. The CPU also computes the sums of some random workgroups, and compares them.

use std::{collections::VecDeque, ops::Range};

use arithmetic::control::Control;
use digits::digit_extraction::{partial_sum, reference_sum};
use job::hex_digits::{DigitSeries, Fraction, HexTerms, SeriesComponent};
use wire::domain::Engine;

use super::{
    GpuEngine,
    device::{Device, PendingDispatch},
    fault::GpuError,
    gentle::Stopwatch,
    kernel::{Constants, DigitConstants, KernelKey},
    pace::{Pace, in_flight_max},
    receipt::WORK_TURNS_MAX,
    shader::{Shader, WORKGROUP_INVOCATIONS},
};

/// The number of workgroups that keeps the largest GPU busy. A dispatch has no more.
const WORKGROUPS_TARGET: u32 = 8192;
/// The number of terms that amortizes an invocation's part in the reduction and the receipt.
const TERMS_PER_INVOCATION_MIN: u32 = 4;
/// A short dispatch fills this many workgroups before an invocation takes a second term.
const WORKGROUPS_FIRST: u32 = 1024;
/// The smallest exponent of two that the kernel accepts. The kernel subtracts the denominator's number of
/// trailing zero bits from the exponent, and denominators are below 2^63.
const EXPONENT_MIN: i128 = 63;
/// An upper bound on the turns of loops for one term: 71 doublings, 61 squarings, and the loops' exits.
const TERM_TURNS: u32 = 140;
/// The number of 32-bit words in a partial sum.
pub(super) const SUM_WORDS: usize = 8;

/// The terms that one dispatch computes. The fields from `base` on mirror the shader's input struct.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct TermSegment {
    /// The index of the first term. Only the host uses it.
    first: u64,
    base: u64,
    exponent: u64,
    step: u32,
    bits_per_term: u32,
    power: u32,
    alternates: bool,
    parity: u32,
    terms: u32,
    terms_per_invocation: u32,
    /// Selects the compiled kernel.
    constants: DigitConstants,
}

/// The size of a [`TermSegment`] in the shader's layout, in 32-bit words.
pub(super) const SEGMENT_WORDS: usize = 12;

impl TermSegment {
    /// Describes `terms` terms starting at `first`. Returns `None` on an overflow, which cannot happen for a
    /// validated task.
    fn new(
        task: &HexTerms,
        component: &SeriesComponent,
        first: u64,
        terms: u32,
        device: &Device,
    ) -> Option<Self> {
        let last = component.denominator(first.checked_add(terms.saturating_sub(1).into())?)?;
        let narrow = u32::try_from(last).is_ok();
        let radix_bits = if narrow { u32::BITS } else { u64::BITS };
        let exponent = task.exponent(component, first) - i128::from(radix_bits);
        Some(Self {
            first,
            base: u64::from(component.step).checked_mul(first)?.checked_add(component.start.into())?,
            exponent: u64::try_from(exponent).ok()?,
            step: component.step,
            bits_per_term: task.series.bits_per_term,
            power: component.power,
            alternates: component.alternates,
            parity: u32::from(first % 2 == 1),
            terms,
            terms_per_invocation: terms_per_invocation(terms, device),
            constants: DigitConstants { limbs: u8::try_from(task.limbs()).ok()?, narrow },
        })
    }

    fn workgroups(&self) -> u32 {
        self.terms.div_ceil(self.terms_per_invocation).div_ceil(WORKGROUP_INVOCATIONS).max(1)
    }

    /// Returns the terms that one workgroup sums.
    fn terms_of(&self, workgroup: usize) -> Range<u64> {
        let terms = u64::from(self.terms_per_invocation) * u64::from(WORKGROUP_INVOCATIONS);
        let first = self.first + workgroup as u64 * terms;
        first..(first + terms).min(self.first + u64::from(self.terms))
    }

    fn to_bytes(self) -> Vec<u8> {
        // The kernel starts from the first three bits, and must square at least once.
        let exponent_bits = self.exponent.bit_width().max(4);
        let mut bytes = Vec::with_capacity(SEGMENT_WORDS * 4);
        bytes.extend(self.base.to_le_bytes());
        bytes.extend(self.exponent.to_le_bytes());
        let words = [
            self.step,
            self.bits_per_term,
            self.power,
            u32::from(self.alternates),
            self.parity,
            self.terms,
            self.terms_per_invocation,
            exponent_bits,
        ];
        bytes.extend(words.iter().flat_map(|word| word.to_le_bytes()));
        bytes
    }
}

fn invocations_target(device: &Device) -> u32 {
    WORKGROUP_INVOCATIONS * WORKGROUPS_TARGET.min(device.workgroups_max())
}

fn terms_per_invocation(terms: u32, device: &Device) -> u32 {
    let amortizing =
        terms.div_ceil(WORKGROUP_INVOCATIONS * WORKGROUPS_FIRST).clamp(1, TERMS_PER_INVOCATION_MIN);
    terms.div_ceil(invocations_target(device)).max(amortizing)
}

/// Returns the most terms that one dispatch may have.
pub(super) fn terms_max(device: &Device) -> u32 {
    invocations_target(device).saturating_mul(WORK_TURNS_MAX / TERM_TURNS)
}

/// Validates a task and sums its terms.
///
/// # Errors
/// Returns [`GpuError::NoKernel`] if the task is out of bounds, and another [`GpuError`] if the device fails.
pub(super) fn sum(engine: &GpuEngine, task: &HexTerms, control: &Control) -> Result<Fraction, GpuError> {
    task.check().map_err(|_| GpuError::NoKernel)?;
    let mut total = vec![0_u64; task.limbs()];
    let mut progress = TermProgress { control, done: 0, total: task.evaluations().max(1) };
    for component in &task.series.components {
        let end = first_cpu_term(task, component);
        let first = task.first_term.min(end);
        let mut part = sum_of_component(engine, task, component, first..end, &mut progress)?;
        multiply(&mut part, component.coefficient);
        add(&mut total, &part);
        if end < task.end_term {
            add(&mut total, &tail(task, component, end)?);
        }
    }
    // Work is counted only here, because nothing of a failed attempt reaches the ballot.
    control.count_work(Engine::Gpu, progress.done);
    control.count_work(Engine::Cpu, task.evaluations().saturating_sub(progress.done));
    control.set_permille(1000);
    Ok(Fraction::from_limbs(&total))
}

/// Returns the first term of the task that the CPU computes.
fn first_cpu_term(task: &HexTerms, component: &SeriesComponent) -> u64 {
    let at_zero = task.exponent(component, 0) - i128::from(task.fraction_bits);
    let headroom = at_zero - EXPONENT_MIN;
    if headroom < 0 {
        return task.first_term;
    }
    let terms = headroom / i128::from(task.series.bits_per_term.max(1)) + 1;
    u64::try_from(terms).unwrap_or(u64::MAX).clamp(task.first_term, task.end_term)
}

/// Returns the part of a task that has only these terms of one component.
fn terms_of_component(task: &HexTerms, component: SeriesComponent, terms: Range<u64>) -> HexTerms {
    HexTerms {
        series: DigitSeries { bits_per_term: task.series.bits_per_term, components: vec![component] },
        after: task.after,
        first_term: terms.start,
        end_term: terms.end,
        fraction_bits: task.fraction_bits,
    }
}

fn tail(task: &HexTerms, component: &SeriesComponent, first_term: u64) -> Result<Vec<u64>, GpuError> {
    let rest = terms_of_component(task, *component, first_term..task.end_term);
    Ok(reference_sum(&rest).map_err(|_| GpuError::NoKernel)?.limbs())
}

struct TermProgress<'a> {
    control: &'a Control,
    done: u64,
    total: u64,
}

impl TermProgress<'_> {
    fn add(&mut self, terms: u32) {
        self.done += u64::from(terms);
        let permille = u128::from(self.done) * 1000 / u128::from(self.total);
        self.control.set_permille(u16::try_from(permille).unwrap_or(999).min(999));
    }
}

fn sum_of_component(
    engine: &GpuEngine,
    task: &HexTerms,
    component: &SeriesComponent,
    terms: Range<u64>,
    progress: &mut TermProgress<'_>,
) -> Result<Vec<u64>, GpuError> {
    let mut total = vec![0_u64; task.limbs()];
    let mut in_flight: VecDeque<(TermSegment, PendingDispatch)> = VecDeque::new();
    let mut next = terms.start;
    let mut last_completion = Stopwatch::start();
    while next < terms.end || !in_flight.is_empty() {
        progress.control.check()?;
        if next < terms.end && in_flight.len() < in_flight_max() {
            if in_flight.is_empty() {
                last_completion = Stopwatch::start();
            }
            let count = terms.end - next;
            let count = u32::try_from(count)
                .unwrap_or(u32::MAX)
                .min(engine.pace().items())
                .min(terms_max(&engine.device));
            let segment =
                TermSegment::new(task, component, next, count, &engine.device).ok_or(GpuError::NoKernel)?;
            in_flight.push_back((segment, launch(engine, segment)?));
            next += u64::from(count);
        } else if let Some((segment, pending)) = in_flight.pop_front() {
            let words = engine.device.read_output(pending)?;
            let elapsed = last_completion.elapsed();
            engine.record_dispatch(segment.terms, elapsed);
            last_completion = Stopwatch::start();
            let (sums, _) = words.as_chunks::<SUM_WORDS>();
            engine.sampler.check(elapsed, sums.len(), |workgroup| {
                check_sum(engine, task, component, segment.terms_of(workgroup), &sums[workgroup])
            })?;
            for sum in sums {
                add(&mut total, &limbs_of(sum));
            }
            progress.add(segment.terms);
        }
    }
    if engine.bit_flip
        && let Some(highest) = total.last_mut()
    {
        // The fault drill: flip one bit of the kernel's result.
        *highest ^= 1 << 40;
    }
    Ok(total)
}

fn launch(engine: &GpuEngine, segment: TermSegment) -> Result<PendingDispatch, GpuError> {
    let constants = Constants::Digits(segment.constants);
    let kernel = KernelKey { shader: Shader::DigitExtraction, constants };
    let workgroups = segment.workgroups();
    let output_bytes = u64::from(workgroups) * SUM_WORDS as u64 * 4;
    engine.device.launch(kernel, &segment.to_bytes(), output_bytes, workgroups)
}

/// Compares the sum of one workgroup with the CPU's sum of the same terms.
fn check_sum(
    engine: &GpuEngine,
    task: &HexTerms,
    component: &SeriesComponent,
    terms: Range<u64>,
    sum: &[u32; SUM_WORDS],
) -> Result<(), GpuError> {
    // The kernel leaves the coefficient to the host.
    let part = terms_of_component(task, SeriesComponent { coefficient: 1, ..*component }, terms);
    let expected = partial_sum(&part, &Control::default()).map_err(|_| GpuError::NoKernel)?;
    let found = Fraction::from_limbs(&limbs_of(sum)[..task.limbs()]);
    if found == expected {
        return Ok(());
    }
    let difference = format!(
        "terms {} to {} after {} digits gave {found}, and the CPU gives {expected}",
        part.first_term,
        part.end_term - 1,
        task.after
    );
    Err(engine.device.mismatch(Shader::DigitExtraction, difference))
}

/// Converts the sum of a workgroup to 64-bit limbs.
pub(super) fn limbs_of(sum: &[u32; SUM_WORDS]) -> [u64; SUM_WORDS / 2] {
    std::array::from_fn(|limb| u64::from(sum[2 * limb]) | u64::from(sum[2 * limb + 1]) << 32)
}

/// Adds modulo 2^(64 n), where n is the length of `total`.
fn add(total: &mut [u64], other: &[u64]) {
    let mut carry = false;
    for (limb, addend) in total.iter_mut().zip(other) {
        let (sum, overflowed) = limb.overflowing_add(*addend);
        let (sum, carry_overflowed) = sum.overflowing_add(u64::from(carry));
        *limb = sum;
        carry = overflowed || carry_overflowed;
    }
}

/// Multiplies modulo 2^(64 n), where n is the length of `limbs`.
fn multiply(limbs: &mut [u64], by: i32) {
    let mut carry = 0_u64;
    for limb in limbs.iter_mut() {
        let (low, high) = limb.carrying_mul(by.unsigned_abs().into(), carry);
        *limb = low;
        carry = high;
    }
    if by < 0 {
        for limb in limbs.iter_mut() {
            *limb = !*limb;
        }
        let mut one = vec![0; limbs.len()];
        if let Some(lowest) = one.first_mut() {
            *lowest = 1;
        }
        add(limbs, &one);
    }
}

/// Sums `terms` terms of one component in a single dispatch, without pacing or progress. Used to test unusual
/// sizes.
///
/// # Errors
/// Returns [`GpuError::NoKernel`] if a term is out of the kernel's bounds, and another [`GpuError`] if the
/// device fails.
pub fn sum_in_one_dispatch(
    engine: &GpuEngine,
    task: &HexTerms,
    component: &SeriesComponent,
    terms: u32,
) -> Result<Vec<u32>, GpuError> {
    let segment = TermSegment::new(task, component, task.first_term, terms, &engine.device)
        .ok_or(GpuError::NoKernel)?;
    engine.device.read_output(launch(engine, segment)?)
}

/// The dispatch size and the measured rate of digit extraction.
#[derive(Debug, Default)]
pub(super) struct ExtractionPacing {
    pub(super) pace: Pace,
    /// The total terms and seconds since the engine was opened.
    pub(super) measured: (u64, f64),
}
