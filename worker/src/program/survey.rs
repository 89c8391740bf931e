//! Implements `worker gpus` and `worker bench`, which list this machine's GPUs and measure each kernel on
//! each engine.
//!
//! Rates are measured on whole tasks, including the overhead around the kernel. They are compared with the
//! adapter's peak integer rate, to show how well a kernel uses it.

use std::{
    process::ExitCode,
    time::{Duration, Instant},
};

use compute::{control::Control, engine, residues::SeriesResiduesError};
use gpu::{GpuAdapter, GpuChoice, GpuEngine, GpuError, multiplications_per_term};
use job::{
    hex_digits::{HexConstant, HexTerms},
    task::Task,
};
use serde_json::{Value, json};
use wire::formula::Formula;
use worker::config;

use crate::{
    arguments::{ListGpus, WorkerBenchArguments},
    product_rates, range_rates,
    residue_rates::{self, ResidueRates},
};

/// Shorter runs do not count as measurements.
pub(crate) const RUN_TIME_MIN: Duration = Duration::from_millis(400);
/// The best of this many runs is reported, because other load can only slow a run down.
pub(crate) const RUNS: u32 = 3;
/// The digit position at which `worker gpus` measures.
const LISTED_AFTER: u64 = 100_000_000;
const FRACTION_BITS: u32 = 128;

#[derive(Debug, thiserror::Error)]
pub(crate) enum SurveyError {
    #[error("{0}")]
    Gpu(#[from] GpuError),
    #[error("the CPU benchmark failed: {0}")]
    Cpu(#[from] engine::EngineError),
    #[error("the CPU benchmark of residues failed: {0}")]
    Residues(#[from] SeriesResiduesError),
    #[error("cannot start the computing threads: {0}; try fewer with --threads")]
    Threads(#[from] rayon::ThreadPoolBuildError),
    /// No valid task exists at this digit position.
    #[error("no series of pi reaches the position after {0} digits; give a smaller --after")]
    OutOfReach(u64),
}

pub(crate) fn list_gpus(arguments: &ListGpus) -> Result<ExitCode, SurveyError> {
    let adapters = GpuAdapter::all();
    if adapters.is_empty() {
        return Err(GpuError::NoAdapter.into());
    }
    let mut listed = Vec::new();
    for adapter in &adapters {
        let rate = GpuEngine::open(adapter).and_then(|engine| gpu_rate(&engine, LISTED_AFTER));
        if arguments.json {
            listed.push(adapter_json(adapter, &rate));
        } else {
            print_adapter(adapter, &rate);
        }
    }
    if arguments.json {
        println!("{}", json!({ "after": LISTED_AFTER, "adapters": listed }));
    }
    Ok(ExitCode::SUCCESS)
}

fn print_adapter(adapter: &GpuAdapter, rate: &Result<f64, GpuError>) {
    println!("{}  {} ({})", adapter.index(), adapter.name(), adapter.kind());
    println!("   driver    {}", adapter.driver());
    println!("   kernels   {}", variants(adapter).join(", "));
    for (name, value) in adapter.limits() {
        println!("   {name} {value}");
    }
    match rate {
        Ok(rate) => println!(
            "   digit_extraction {} terms/s (pi after {LISTED_AFTER} digits); known-answer tests passed",
            format_si(*rate)
        ),
        Err(error) => println!("   out of service: {error}"),
    }
}

fn adapter_json(adapter: &GpuAdapter, rate: &Result<f64, GpuError>) -> Value {
    let limits: serde_json::Map<String, Value> =
        adapter.limits().into_iter().map(|(name, value)| (name.to_owned(), value.into())).collect();
    json!({
        "index": adapter.index(),
        "name": adapter.name(),
        "device": adapter.device_name(),
        "type": adapter.kind(),
        "driver": adapter.driver(),
        "variants": variants(adapter),
        "limits": limits,
        "digit_extraction_terms_per_s": rate.as_ref().ok(),
        "error": rate.as_ref().err().map(ToString::to_string),
    })
}

fn variants(adapter: &GpuAdapter) -> Vec<String> {
    adapter.variants().iter().map(ToString::to_string).collect()
}

/// The rate of the digit extraction kernel on one engine.
struct DigitRateRow {
    engine: String,
    variant: String,
    terms_per_s: f64,
    /// The fraction of the adapter's peak multiplication rate. `None` for the CPU.
    share_of_peak: Option<f64>,
}

pub(crate) fn bench(arguments: &WorkerBenchArguments) -> Result<ExitCode, SurveyError> {
    let threads = arguments.threads.unwrap_or_else(config::threads_available).get();
    let one = cpu_rate(1, arguments.after)?;
    let all = cpu_rate(threads, arguments.after)?;
    let cpu_name = engine::cpu_name();
    let mut rows = vec![
        DigitRateRow {
            engine: cpu_name.clone(),
            variant: "1 thread".to_owned(),
            terms_per_s: one,
            share_of_peak: None,
        },
        DigitRateRow {
            engine: cpu_name,
            variant: format!("{threads} threads"),
            terms_per_s: all,
            share_of_peak: None,
        },
    ];
    let mut residue_rows = vec![residue_rates_of(1)?, residue_rates_of(threads)?];
    let mut ranges = range_rates::on_cpu(threads)?;
    let mut products = vec![product_rates::on_cpu(1)?, product_rates::on_cpu(threads)?];
    let mut peaks = Vec::new();
    for adapter in select_adapters(&arguments.gpu)? {
        for variant in adapter.variants() {
            let engine = GpuEngine::open_variant(&adapter, *variant)?;
            let peak = engine.measure_integer_peak()?.operations_per_s;
            let terms_per_s = gpu_rate(&engine, arguments.after)?;
            let limbs = FRACTION_BITS / u64::BITS;
            let (modulus, bits) =
                typical_operands(arguments.after).ok_or(SurveyError::OutOfReach(arguments.after))?;
            let multiplications = multiplications_per_term(*variant, modulus, bits, limbs);
            // Half of the peak's operations are multiplications.
            let share = terms_per_s * f64::from(multiplications) / (peak / 2.0);
            rows.push(DigitRateRow {
                engine: engine.device_name().to_owned(),
                variant: variant.to_string(),
                terms_per_s,
                share_of_peak: Some(share),
            });
            residue_rows.push(residue_rates::on_gpu(&engine, peak)?);
            ranges.push(range_rates::on_gpu(&engine)?);
            products.push(product_rates::on_gpu(&engine, peak)?);
            peaks.push((engine.device_name().to_owned(), variant.to_string(), peak));
        }
    }
    if arguments.json {
        let mut report = bench_json(arguments.after, one, all, &rows, &peaks);
        if let Some(rates) = report["rates"].as_array_mut() {
            rates.extend(residue_rates::to_json(&residue_rows));
        }
        report["range_rates"] = range_rates::json(&ranges).into();
        report["long_products"] = product_rates::json(&products).into();
        println!("{report}");
    } else {
        print_bench(arguments.after, one, all, &rows, &peaks);
        residue_rates::print(&residue_rows);
        range_rates::print(&ranges);
        product_rates::print(&products);
    }
    Ok(ExitCode::SUCCESS)
}

fn residue_rates_of(threads: usize) -> Result<ResidueRates, SurveyError> {
    let pool = rayon::ThreadPoolBuilder::new().num_threads(threads).build()?;
    let variant = if threads == 1 { "1 thread".to_owned() } else { format!("{threads} threads") };
    Ok(pool.install(|| residue_rates::on_cpu(engine::cpu_name(), variant))?)
}

/// Returns the adapters to measure. Having none is an error only if a GPU was named, because the CPU can
/// still be measured.
fn select_adapters(choices: &[GpuChoice]) -> Result<Vec<GpuAdapter>, GpuError> {
    if !choices.is_empty() {
        return GpuAdapter::choose(choices);
    }
    match GpuAdapter::choose(&[GpuChoice::Best]) {
        Err(GpuError::NoAdapter) => Ok(Vec::new()),
        other => other,
    }
}

fn print_bench(after: u64, one: f64, all: f64, rows: &[DigitRateRow], peaks: &[(String, String, f64)]) {
    println!("digit_extraction: pi after {after} hexadecimal digits, fractions of {FRACTION_BITS} bits");
    println!(
        "{:<44}{:<12}{:>12}{:>12}{:>12}{:>8}",
        "engine", "variant", "terms/s", "/1 thread", "/all", "peak"
    );
    for row in rows {
        let share = row.share_of_peak.map_or_else(String::new, |share| format!("{:.1} %", share * 100.0));
        println!(
            "{:<44}{:<12}{:>12}{:>12.2}{:>12.2}{share:>8}",
            row.engine,
            row.variant,
            format_si(row.terms_per_s),
            row.terms_per_s / one,
            row.terms_per_s / all
        );
    }
    for (engine, variant, peak) in peaks {
        println!("integer peak: {engine} ({variant}): {} 32-bit operations/s", format_si(*peak));
    }
}

fn bench_json(
    after: u64,
    one: f64,
    all: f64,
    rows: &[DigitRateRow],
    peaks: &[(String, String, f64)],
) -> Value {
    let rows: Vec<Value> = rows
        .iter()
        .map(|row| {
            json!({
                "kernel": "digit_extraction",
                "engine": row.engine,
                "variant": row.variant,
                "terms_per_s": row.terms_per_s,
                "ratio_to_one_thread": row.terms_per_s / one,
                "ratio_to_all_threads": row.terms_per_s / all,
                "share_of_integer_peak": row.share_of_peak,
            })
        })
        .collect();
    let peaks: Vec<Value> = peaks
        .iter()
        .map(|(engine, variant, peak)| json!({ "engine": engine, "variant": variant, "operations_per_s": peak }))
        .collect();
    json!({ "after": after, "fraction_bits": FRACTION_BITS, "rates": rows, "integer_peaks": peaks })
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

/// Returns the largest modulus and the bit length of the largest exponent of two, in the middle of the series
/// at position `after`.
fn typical_operands(after: u64) -> Option<(u64, u32)> {
    let task = sample(after, 1)?;
    let first = task.first_term;
    let moduli = task.series.components.iter().filter_map(|component| component.denominator(first));
    let exponents = task.series.components.iter().map(|component| task.exponent(component, first));
    let longest = u64::try_from(exponents.max()?).unwrap_or(0);
    Some((moduli.max()?, u64::BITS - longest.leading_zeros()))
}

fn gpu_rate(engine: &GpuEngine, after: u64) -> Result<f64, GpuError> {
    rate(after, |task| engine.run(task, &Control::default()).map(|_| ())).unwrap_or(Err(GpuError::NoKernel))
}

fn cpu_rate(threads: usize, after: u64) -> Result<f64, SurveyError> {
    let pool = rayon::ThreadPoolBuilder::new().num_threads(threads).build()?;
    let run = |task: &Task| {
        pool.install(|| engine::run_on_cpu(task, Formula::Direct, &Control::default())).map(|_| ())
    };
    Ok(rate(after, run).ok_or(SurveyError::OutOfReach(after))??)
}

/// Returns the terms per second. The task doubles until a run is long enough to measure or covers the whole
/// series.
fn rate<E>(after: u64, run: impl Fn(&Task) -> Result<(), E>) -> Option<Result<f64, E>> {
    let mut terms = 1 << 12;
    let mut best = 0.0_f64;
    let mut runs = 0;
    while runs < RUNS {
        let sampled = sample(after, terms)?;
        let evaluations = sampled.evaluations();
        let is_whole = sampled.end_term - sampled.first_term < terms;
        let task = Task::HexTerms(sampled);
        let start = Instant::now();
        if let Err(error) = run(&task) {
            return Some(Err(error));
        }
        let elapsed = start.elapsed();
        if elapsed >= RUN_TIME_MIN || is_whole {
            #[expect(clippy::cast_precision_loss, reason = "the rate is only displayed")]
            let measured = evaluations as f64 / elapsed.as_secs_f64();
            best = best.max(measured);
            runs += 1;
        } else {
            terms *= 2;
        }
    }
    Some(Ok(best))
}

/// Formats a value with two decimals and an SI prefix.
pub(crate) fn format_si(value: f64) -> String {
    let (scaled, unit) = match value {
        _ if value >= 1e12 => (value / 1e12, "T"),
        _ if value >= 1e9 => (value / 1e9, "G"),
        _ if value >= 1e6 => (value / 1e6, "M"),
        _ if value >= 1e3 => (value / 1e3, "k"),
        _ => (value, ""),
    };
    format!("{scaled:.2} {unit}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_are_formatted_with_si_prefixes() {
        let texts = [999.0, 1_500.0, 2e6, 25e9, 16.7e12].map(format_si);
        assert_eq!(texts, ["999.00 ", "1.50 k", "2.00 M", "25.00 G", "16.70 T"]);
    }

    #[test]
    fn samples_stay_within_the_series_and_the_bounds() {
        let whole = sample(0, 1 << 20).map(|task| (task.first_term, task.end_term));
        assert_eq!(whole, Some((0, HexConstant::Pi.fastest_series().terms(0, FRACTION_BITS))));
        assert_eq!(sample(100_000_000, 1 << 10).map(|task| task.evaluations()), Some(7 << 10));
        assert!(sample(u64::MAX, 1).is_none());
    }
}
