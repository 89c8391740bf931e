//! Benchmarks the modular kernels on each engine: residues of integer expressions, and of the terms of pi's
//! series.

use std::time::Instant;

use compute::{
    control::Control,
    residues::{
        HypergeometricSeries, ResidueOp, ResidueProgram, SeriesResiduesError, random_primes, residues,
        series_residues,
    },
};
use gpu::{GpuEngine, GpuError, multiplications_per_product};
use serde_json::{Value, json};

use crate::survey::{RUN_TIME_MIN, RUNS, format_si};

/// The number of 61-bit moduli in a series measurement, the same as in an audit.
const SERIES_PRIMES: usize = 4;
/// The number of modular products per term of pi's series.
const PRODUCTS_PER_TERM: u32 = 4;
/// The number of 61-bit moduli in an expression measurement.
const EXPRESSION_PRIMES: usize = 64;
/// The maximum number of expressions in one measurement.
const EXPRESSIONS_MAX: u64 = 1 << 18;
/// The maximum number of terms in one measurement.
const TERMS_MAX: u64 = 1 << 34;

/// The rates of both kernels on one engine.
#[derive(Debug, Clone)]
pub(crate) struct ResidueRates {
    engine: String,
    variant: String,
    /// The rate for expressions.
    residues_per_s: f64,
    /// The rate for series. Each term counts once per modulus.
    terms_per_s: f64,
    /// The fraction of the adapter's peak multiplication rate that the series kernel reaches.
    share_of_peak: Option<f64>,
}

/// Measures the CPU, using the caller's thread pool.
pub(crate) fn on_cpu(engine: String, variant: String) -> Result<ResidueRates, SeriesResiduesError> {
    let control = Control::default();
    let primes = random_primes(b"worker bench", EXPRESSION_PRIMES);
    let residues_per_s = rate(EXPRESSIONS_MAX, |count| {
        residues(&expressions(count), &primes, &control).map(|rows| rows.len() * primes.len())
    })?;
    let series = HypergeometricSeries::chudnovsky();
    let primes = &primes[..SERIES_PRIMES];
    let terms_per_s = rate(TERMS_MAX, |terms| {
        series_residues(&series, 1..terms + 1, primes, &control).map(|_| term_evaluations(terms))
    })?;
    Ok(ResidueRates { engine, variant, residues_per_s, terms_per_s, share_of_peak: None })
}

/// Measures a GPU. `peak_operations_per_s` is its peak rate of 32-bit operations.
pub(crate) fn on_gpu(engine: &GpuEngine, peak_operations_per_s: f64) -> Result<ResidueRates, GpuError> {
    let control = Control::default();
    let primes = random_primes(b"worker bench", EXPRESSION_PRIMES);
    let residues_per_s = rate(EXPRESSIONS_MAX, |count| {
        engine.residues(&expressions(count), &primes, &control).map(|rows| rows.len() * primes.len())
    })?;
    let series = HypergeometricSeries::chudnovsky();
    let primes = &primes[..SERIES_PRIMES];
    let terms_per_s = rate(TERMS_MAX, |terms| {
        engine.series_residues(&series, 1..terms + 1, primes, &control).map(|_| term_evaluations(terms))
    })?;
    let multiplications = PRODUCTS_PER_TERM * multiplications_per_product(engine.variant());
    Ok(ResidueRates {
        engine: engine.device_name().to_owned(),
        variant: engine.variant().to_string(),
        residues_per_s,
        terms_per_s,
        // Half of the peak's operations are multiplications.
        share_of_peak: Some(terms_per_s * f64::from(multiplications) / (peak_operations_per_s / 2.0)),
    })
}

fn term_evaluations(terms: u64) -> usize {
    usize::try_from(terms).unwrap_or(usize::MAX).saturating_mul(SERIES_PRIMES)
}

/// Returns `k^(10^15) + 1` for `count` values of k.
fn expressions(count: u64) -> Vec<ResidueProgram> {
    let steps = |base: u64| {
        vec![
            ResidueOp::Constant(base.into()),
            ResidueOp::Power(1_000_000_000_000_000_u64.into()),
            ResidueOp::Constant(1.into()),
            ResidueOp::Add,
        ]
    };
    (2..count + 2).filter_map(|base| ResidueProgram::new(steps(base)).ok()).collect()
}

/// Returns the best rate in items per second. The size doubles until a run is long enough to measure or
/// reaches `size_max`.
fn rate<E>(size_max: u64, run: impl Fn(u64) -> Result<usize, E>) -> Result<f64, E> {
    let mut size = 1 << 6;
    let mut best = 0.0_f64;
    let mut runs = 0;
    while runs < RUNS {
        let start = Instant::now();
        let items = run(size)?;
        let elapsed = start.elapsed();
        if elapsed >= RUN_TIME_MIN || size >= size_max {
            #[expect(clippy::cast_precision_loss, reason = "the rate is only displayed")]
            let measured = items as f64 / elapsed.as_secs_f64();
            best = best.max(measured);
            runs += 1;
        } else {
            size *= 2;
        }
    }
    Ok(best)
}

/// Prints the tables. Ratios are relative to the first two rows: the CPU on one thread and on all threads.
pub(crate) fn print(rows: &[ResidueRates]) {
    println!("residues: k^(10^15) + 1 modulo {EXPRESSION_PRIMES} primes of 61 bits");
    print_column(rows, "residues/s", |row| row.residues_per_s, |_| None);
    println!("series_residues: terms of pi's Chudnovsky series modulo {SERIES_PRIMES} primes of 61 bits");
    print_column(rows, "terms/s", |row| row.terms_per_s, |row| row.share_of_peak);
}

fn print_column(
    rows: &[ResidueRates],
    unit: &str,
    rate: impl Fn(&ResidueRates) -> f64,
    share: impl Fn(&ResidueRates) -> Option<f64>,
) {
    println!("{:<44}{:<12}{unit:>12}{:>12}{:>12}{:>8}", "engine", "variant", "/1 thread", "/all", "peak");
    let one = rows.first().map_or(1.0, &rate);
    let all = rows.get(1).map_or(1.0, &rate);
    for row in rows {
        let share = share(row).map_or_else(String::new, |share| format!("{:.1} %", share * 100.0));
        let engine = &row.engine;
        let variant = &row.variant;
        let rate = rate(row);
        println!(
            "{engine:<44}{variant:<12}{:>12}{:>12.2}{:>12.2}{share:>8}",
            format_si(rate),
            rate / one,
            rate / all
        );
    }
}

pub(crate) fn to_json(rows: &[ResidueRates]) -> Vec<Value> {
    let one = rows.first();
    let all = rows.get(1);
    let ratio = |row: &ResidueRates, to: Option<&ResidueRates>, rate: fn(&ResidueRates) -> f64| {
        to.map(|to| rate(row) / rate(to))
    };
    let of_expressions: fn(&ResidueRates) -> f64 = |row| row.residues_per_s;
    let of_terms: fn(&ResidueRates) -> f64 = |row| row.terms_per_s;
    let values = rows.iter().flat_map(|row| {
        [
            json!({
                "kernel": "residues",
                "engine": row.engine,
                "variant": row.variant,
                "residues_per_s": row.residues_per_s,
                "ratio_to_one_thread": ratio(row, one, of_expressions),
                "ratio_to_all_threads": ratio(row, all, of_expressions),
            }),
            json!({
                "kernel": "series_residues",
                "engine": row.engine,
                "variant": row.variant,
                "terms_per_s": row.terms_per_s,
                "ratio_to_one_thread": ratio(row, one, of_terms),
                "ratio_to_all_threads": ratio(row, all, of_terms),
                "share_of_integer_peak": row.share_of_peak,
            }),
        ]
    });
    values.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cpu_has_a_rate_for_both_kernels() {
        let rates = on_cpu("here".to_owned(), "1 thread".to_owned()).expect("in bounds");
        assert!(rates.residues_per_s > 0.0 && rates.terms_per_s > 0.0);
        let rows = to_json(&[rates.clone(), rates]);
        let kernels: Vec<_> = rows.iter().map(|row| row["kernel"].clone()).collect();
        assert_eq!(kernels, ["residues", "series_residues", "residues", "series_residues"]);
        assert!(rows.iter().all(|row| row["ratio_to_one_thread"] == json!(1.0)));
    }
}
