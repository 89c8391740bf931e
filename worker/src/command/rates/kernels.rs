//! The table of the kernels that `worker bench` measures, and the work that each is measured on.

use std::{
    ops::RangeInclusive,
    time::{Duration, Instant},
};

use arithmetic::{
    control::Control,
    product,
    residues::{
        self, HypergeometricSeries, Modulus, ResidueExpression, ResidueOp, SeriesResiduesError, random_primes,
    },
};
use compute::engine::run_on_cpu;
use evaluator::{lanes::LaneCode, routine::PointRun, scan};
use gpu::{Variant, multiplications_per_long_product, multiplications_per_product, multiplications_per_term};
use job::{
    answers::Version,
    digits::{Constant, Digits},
    expressions::{ScanTask, WORK_DEFAULT},
    hex_digits::{HexConstant, HexTerms},
    task::Task,
};
use rayon::prelude::*;
use wire::formula::Formula;

use super::measure::{MeasureError, MeasuredEngine, RUNS, best_prepared_rate, best_rate};

pub(crate) const FRACTION_BITS: u32 = 128;
/// The number of 61-bit moduli in an expression measurement.
const EXPRESSION_PRIMES: usize = 64;
/// The number of 61-bit moduli in a series measurement, the same as in an audit.
const SERIES_PRIMES: usize = 4;
/// The number of modular products per term of pi's series.
const PRODUCTS_PER_TERM: u32 = 4;
/// The expression that is checked for n = 1, 2, 3 and so on. It is about the cheapest useful check.
pub(crate) const RANGE_BODY: &str = "n^5 % 30 == n % 30";
/// The number of values in one parallel chunk of the range kernel's CPU twin.
const CHUNK_VALUES: u32 = 1 << 16;
/// The most values of a range, which one task takes.
const RANGE_VALUES_MAX: u64 = 1 << 39;
/// The lengths of the factors of long products, from 1 million to 67 million bits.
pub(crate) const FACTOR_BITS: [usize; 3] = [1 << 20, 1 << 23, 1 << 26];
/// Once a product takes longer than this, longer factors are skipped.
const PRODUCT_TIME_MAX: Duration = Duration::from_secs(1);

/// The lengths of pi that are measured.
const PI_DECIMALS: RangeInclusive<u64> = 78_125..=10_000_000;

/// The functions take the digit position of `--after`.
pub(crate) struct BenchKernel {
    pub(crate) name: &'static str,
    pub(crate) title: fn(u64) -> String,
    pub(crate) measure: fn(MeasuredEngine<'_>, u64) -> Result<Vec<KernelRate>, MeasureError>,
    pub(crate) form: RateForm,
    /// The work that the kernel's first measurement stands for, if the closing table has a row for it.
    pub(crate) summary: Option<&'static str>,
}

/// How the measurements of a kernel are reported.
#[derive(Clone, Copy)]
pub(crate) enum RateForm {
    /// `items` per second, relative to the CPU. `has_share` says whether a GPU's multiplications are counted.
    AgainstCpu { items: &'static str, has_share: bool },
    /// Values per second, relative to the kernel's CPU twin.
    AgainstTwin,
    /// The time of one product, for each of [`FACTOR_BITS`] that was measured.
    ByFactorLength,
}

/// The index of `digit_extraction` in [`KERNELS`].
pub(crate) const DIGIT_EXTRACTION: usize = 0;

/// The kernels, in the order in which each engine runs them.
pub(crate) static KERNELS: [BenchKernel; 6] = [
    BenchKernel {
        name: "digit_extraction",
        title: |after| {
            format!(
                "digit_extraction: pi after {after} hexadecimal digits, fractions of {FRACTION_BITS} bits"
            )
        },
        measure: |engine, after| Ok(vec![digit_extraction(engine, after)?]),
        form: RateForm::AgainstCpu { items: "terms", has_share: true },
        summary: Some("hexadecimal digits"),
    },
    BenchKernel {
        name: "residues",
        title: |_| format!("residues: k^(10^15) + 1 modulo {EXPRESSION_PRIMES} primes of 61 bits"),
        measure: |engine, _| Ok(vec![expression_residues(engine)?]),
        form: RateForm::AgainstCpu { items: "residues", has_share: false },
        summary: None,
    },
    BenchKernel {
        name: "series_residues",
        title: |_| {
            format!(
                "series_residues: terms of pi's Chudnovsky series modulo {SERIES_PRIMES} primes of 61 bits"
            )
        },
        measure: |engine, _| Ok(vec![series_residues(engine)?]),
        form: RateForm::AgainstCpu { items: "terms", has_share: true },
        summary: None,
    },
    BenchKernel {
        name: "range_check",
        title: |_| format!("range_check: `{RANGE_BODY}` from 1 on; ratios are to the kernel's CPU twin"),
        measure: |engine, _| ranges(engine),
        form: RateForm::AgainstTwin,
        summary: Some("ranges"),
    },
    BenchKernel {
        name: "long_products",
        title: |_| {
            "long products: milliseconds and share of the peak, by factor size in millions of bits".to_owned()
        },
        measure: |engine, _| long_products(engine),
        form: RateForm::ByFactorLength,
        summary: None,
    },
    BenchKernel {
        name: "decimals",
        title: |_| {
            format!(
                "decimals: pi by Chudnovsky's series, at a length that the engine computes in about a second, up to {} decimals",
                PI_DECIMALS.end()
            )
        },
        measure: |engine, _| decimals(engine),
        form: RateForm::AgainstCpu { items: "decimals", has_share: false },
        summary: Some("decimals"),
    },
];

#[derive(Debug, Clone, Copy, Default, serde::Serialize, serde::Deserialize)]
pub(crate) struct KernelRate {
    pub(crate) items_per_s: f64,
    /// The 32-bit multiplications of one item. `None` for the CPU, and where they are not counted.
    pub(crate) multiplications: Option<f64>,
    /// Whether the kernel's CPU twin was measured, and not the engine's own way to compute the task.
    pub(crate) is_twin: bool,
}

impl KernelRate {
    fn new(items_per_s: f64, multiplications: Option<f64>) -> Self {
        Self { items_per_s, multiplications, is_twin: false }
    }
}

fn variant_of(engine: MeasuredEngine<'_>) -> Option<Variant> {
    if let MeasuredEngine::Gpu(gpu) = engine { Some(gpu.engine.variant()) } else { None }
}

fn digit_extraction(engine: MeasuredEngine<'_>, after: u64) -> Result<KernelRate, MeasureError> {
    let sample_of = |terms| sample(after, terms).ok_or(MeasureError::OutOfReach(after));
    let middle = sample_of(1)?;
    let rate = best_rate(1 << 12..=middle.series.terms(after, FRACTION_BITS), |terms| {
        let sampled = sample_of(terms)?;
        let evaluations = sampled.evaluations();
        engine.run(&Task::HexTerms(sampled)).map(|()| evaluations)
    })?;
    let multiplications =
        variant_of(engine).and_then(|variant| multiplications_of_first_term(&middle, variant));
    Ok(KernelRate::new(rate, multiplications.map(f64::from)))
}

/// Returns a typical task at position `after`: up to `terms` terms from the middle of pi's fastest series.
fn sample(after: u64, terms: u64) -> Option<HexTerms> {
    let series = HexConstant::Pi.fastest_series();
    let all = series.terms(after, FRACTION_BITS);
    let terms = terms.clamp(1, all);
    let first_term = (all - terms) / 2;
    let task =
        HexTerms { series, after, first_term, end_term: first_term + terms, fraction_bits: FRACTION_BITS };
    task.check().is_ok().then_some(task)
}

/// Counts them for the term's largest modulus and its largest exponent of two.
fn multiplications_of_first_term(task: &HexTerms, variant: Variant) -> Option<u32> {
    let components = || task.series.components.iter();
    let modulus = components().filter_map(|component| component.denominator(task.first_term)).max()?;
    let exponent = components().map(|component| task.exponent(component, task.first_term)).max()?;
    let exponent_bits = u64::try_from(exponent).unwrap_or(0).bit_width();
    Some(multiplications_per_term(variant, modulus, exponent_bits, FRACTION_BITS / u64::BITS))
}

fn primes() -> Vec<Modulus> {
    random_primes(b"worker bench", EXPRESSION_PRIMES)
}

fn expression_residues(engine: MeasuredEngine<'_>) -> Result<KernelRate, MeasureError> {
    let control = Control::default();
    let primes = primes();
    let power_plus_one = |base: u64| {
        let power = ResidueOp::Power(1_000_000_000_000_000_u64.into());
        ResidueExpression::new(vec![
            ResidueOp::Constant(base.into()),
            power,
            ResidueOp::Constant(1.into()),
            ResidueOp::Add,
        ])
    };
    if let MeasuredEngine::Gpu(gpu) = engine {
        gpu.engine.check_expression_residues()?;
    }
    let rate = best_rate(1 << 6..=1 << 18, |count| {
        let expressions: Vec<_> = (2..count + 2).filter_map(|base| power_plus_one(base).ok()).collect();
        let rows = match engine {
            MeasuredEngine::Cpu(pool) => pool
                .install(|| residues::residues(&expressions, &primes, &control))
                .map_err(SeriesResiduesError::from)?,
            MeasuredEngine::Gpu(gpu) => gpu.engine.residues(&expressions, &primes, &control)?,
        };
        Ok((rows.len() * primes.len()) as u64)
    })?;
    Ok(KernelRate::new(rate, None))
}

/// Each term counts once per modulus.
fn series_residues(engine: MeasuredEngine<'_>) -> Result<KernelRate, MeasureError> {
    let control = Control::default();
    let series = HypergeometricSeries::chudnovsky();
    let primes = &primes()[..SERIES_PRIMES];
    let rate = best_rate(1 << 6..=1 << 34, |terms| {
        match engine {
            MeasuredEngine::Cpu(pool) => {
                pool.install(|| residues::series_residues(&series, 1..terms + 1, primes, &control))?
            }
            MeasuredEngine::Gpu(gpu) => {
                gpu.engine.series_residues(&series, 1..terms + 1, primes, &control)?
            }
        };
        Ok(terms * SERIES_PRIMES as u64)
    })?;
    let multiplications =
        variant_of(engine).map(|variant| PRODUCTS_PER_TERM * multiplications_per_product(variant));
    Ok(KernelRate::new(rate, multiplications.map(f64::from)))
}

/// Measures whole tasks, and on the CPU also the kernel's twin, which is its routine without a driver.
fn ranges(engine: MeasuredEngine<'_>) -> Result<Vec<KernelRate>, MeasureError> {
    let sizes = 1 << 14..=RANGE_VALUES_MAX;
    // The last value alone has the shader of the whole range.
    let compile = |last| engine.run(&Task::Scan(range_task(last, last)));
    let rate = best_prepared_rate(sizes.clone(), compile, |last| {
        engine.run(&Task::Scan(range_task(1, last))).map(|()| last)
    })?;
    let mut measurements = vec![KernelRate::new(rate, None)];
    if let MeasuredEngine::Cpu(pool) = engine {
        let items_per_s = best_rate(sizes, |last| Ok(pool.install(|| run_twin(last))))?;
        measurements.push(KernelRate { items_per_s, multiplications: None, is_twin: true });
    }
    Ok(measurements)
}

fn range_task(first: u64, last: u64) -> ScanTask {
    ScanTask {
        agree_digits: 100,
        statement: format!("for n in 1..={RANGE_VALUES_MAX}: {RANGE_BODY}").into(),
        first: (first - 1).into(),
        last: (last - 1).into(),
        work: WORK_DEFAULT,
        hits: 1,
        answers: Version::NEWEST,
        requested: None,
        looks_on: false,
    }
}

/// Returns the number of values up to `last` that the twin settles.
fn run_twin(last: u64) -> u64 {
    let task = range_task(1, last);
    let Some(code) = scan::routines(&task, task.first..=task.last).first().map(LaneCode::new) else {
        return 0;
    };
    let control = Control::default();
    let settled = (0..last.div_ceil(CHUNK_VALUES.into())).into_par_iter().map(|chunk| {
        let before = chunk * u64::from(CHUNK_VALUES);
        let length = u32::try_from(last - before).unwrap_or(u32::MAX).min(CHUNK_VALUES);
        let run = PointRun { outer: Vec::new(), first: i128::from(before) + 1, length };
        code.run(&[run], 0, &control).map_or(0, |result| u64::from(length) - result.set_aside.len() as u64)
    });
    settled.sum()
}

/// Measures each factor length, until the factors do not fit the engine or take too long.
fn long_products(engine: MeasuredEngine<'_>) -> Result<Vec<KernelRate>, MeasureError> {
    let mut measurements = Vec::new();
    for words in FACTOR_BITS.map(|bits| bits / 64) {
        let [a, b] = [1 << 40, 1 << 41].map(|seed| product::sample(words, seed));
        let timed_product = || {
            let start = Instant::now();
            let fits = match engine {
                MeasuredEngine::Cpu(pool) => {
                    pool.install(|| std::hint::black_box(product::multiply_on_cpu(&a, &b)));
                    true
                }
                MeasuredEngine::Gpu(gpu) => gpu.engine.long_product(&a, &b)?.is_some(),
            };
            Ok::<_, MeasureError>(fits.then(|| start.elapsed()))
        };
        // This warm-up run creates the buffers and kernels.
        if timed_product()?.is_none() {
            break;
        }
        let mut best = Duration::MAX;
        for _ in 0..RUNS {
            best = best.min(timed_product()?.unwrap_or(best));
        }
        let multiplications =
            variant_of(engine).map(|variant| multiplications_per_long_product(variant, 2 * words));
        measurements.push(KernelRate::new(best.as_secs_f64().recip(), multiplications));
        if best > PRODUCT_TIME_MAX {
            break;
        }
    }
    Ok(measurements)
}

/// Returns no measurement for a card that cannot hold the numbers.
fn decimals(engine: MeasuredEngine<'_>) -> Result<Vec<KernelRate>, MeasureError> {
    let compute = |decimals| match engine {
        MeasuredEngine::Cpu(pool) => {
            let task = Task::Digits(Digits { constant: Constant::Pi, decimals });
            pool.install(|| run_on_cpu(&task, Formula::Chudnovsky, &Control::default()))?;
            Ok(decimals)
        }
        MeasuredEngine::Gpu(gpu) => Ok(if gpu.compute_pi(decimals)? { decimals } else { 0 }),
    };
    // This run compiles the kernels.
    compute(*PI_DECIMALS.start())?;
    let rate = best_rate(PI_DECIMALS, compute)?;
    Ok(Vec::from_iter((rate > 0.0).then(|| KernelRate::new(rate, None))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn samples_stay_within_the_series_and_the_bounds() {
        let whole = sample(0, 1 << 20).map(|task| (task.first_term, task.end_term));
        assert_eq!(whole, Some((0, HexConstant::Pi.fastest_series().terms(0, FRACTION_BITS))));
        assert_eq!(sample(100_000_000, 1 << 10).map(|task| task.evaluations()), Some(7 << 10));
        assert!(sample(u64::MAX, 1).is_none());
    }

    #[test]
    fn the_cpu_has_a_rate_for_both_kernels_of_residues() {
        let pool = rayon::ThreadPoolBuilder::new().num_threads(1).build().expect("a thread");
        for measure in [expression_residues, series_residues] {
            assert!(measure(MeasuredEngine::Cpu(&pool)).expect("in bounds").items_per_s > 0.0);
        }
    }
}
