//! Implements `worker gpus` and `worker bench`, which list this machine's GPUs and measure each kernel on
//! each engine.
//!
//! Rates are measured on whole tasks, including the overhead around the kernel. They are compared with the
//! adapter's peak integer rate, to show how well a kernel uses it.
//!
//! A call into a driver cannot be interrupted, so `worker bench` measures on a second thread. The first thread
//! collects the results until a deadline, prints them, and lists the unfinished measurements.

use std::{
    collections::VecDeque,
    process::ExitCode,
    sync::mpsc,
    thread,
    time::{Duration, Instant},
};

use compute::{control::Control, engine, residues::SeriesResiduesError};
use gpu::{DriverlessCard, GpuAdapter, GpuChoice, GpuEngine, GpuError, Variant, multiplications_per_term};
use job::{
    hex_digits::{HexConstant, HexTerms},
    task::Task,
};
use serde_json::{Value, json};
use wire::formula::Formula;
use worker::config;

use crate::{
    arguments::{ListGpus, WorkerBenchArguments},
    product_rates::{self, ProductRow},
    range_rates::{self, RangeRow},
    residue_rates::{self, ResidueRates},
};

/// Shorter runs do not count as measurements.
pub(crate) const RUN_TIME_MIN: Duration = Duration::from_millis(400);
/// The best of this many runs is reported, because other load can only slow a run down.
pub(crate) const RUNS: u32 = 3;
/// The digit position at which `worker gpus` measures.
const LISTED_AFTER: u64 = 100_000_000;
const FRACTION_BITS: u32 = 128;
/// The time after which `worker bench` stops measuring. It promises to end within eight minutes.
const BENCH_TIME_MAX: Duration = Duration::from_secs(450);
/// The stack size of the measuring thread. Equal to that of a typical main thread, because it calls drivers.
const STACK_BYTES: usize = 8 * 1024 * 1024;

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
    #[error("cannot start the measuring thread: {0}; stop other programs, or raise the limit on threads")]
    Spawn(std::io::Error),
    #[error("the benchmark stopped at a panic; please report the message above")]
    Panicked,
    /// No valid task exists at this digit position.
    #[error("no series of pi reaches the position after {0} digits; give a smaller --after")]
    OutOfReach(u64),
}

pub(crate) fn list_gpus(arguments: &ListGpus) -> Result<ExitCode, SurveyError> {
    let adapters = GpuAdapter::all();
    for card in DriverlessCard::all(&adapters) {
        tracing::warn!("{card}");
    }
    if adapters.is_empty() {
        return Err(GpuError::NoAdapter.into());
    }
    let mut listed = Vec::new();
    for adapter in &adapters {
        let rate = GpuEngine::open(adapter)
            .and_then(|engine| Ok((engine.variant(), gpu_rate(&engine, LISTED_AFTER)?)));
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

fn print_adapter(adapter: &GpuAdapter, rate: &Result<(Variant, f64), GpuError>) {
    println!("{}  {} ({})", adapter.index(), adapter.name(), adapter.kind());
    println!("   driver    {}", adapter.driver());
    println!("   kernels   {}", variants(adapter).join(", "));
    for (name, value) in adapter.limits() {
        println!("   {name} {value}");
    }
    match rate {
        Ok((variant, rate)) => println!(
            "   digit_extraction {} terms/s (pi after {LISTED_AFTER} digits, {variant} kernels); known-answer tests passed",
            format_si(*rate)
        ),
        Err(error) => println!("   out of service: {error}"),
    }
}

fn adapter_json(adapter: &GpuAdapter, rate: &Result<(Variant, f64), GpuError>) -> Value {
    let limits: serde_json::Map<String, Value> =
        adapter.limits().into_iter().map(|(name, value)| (name.to_owned(), value.into())).collect();
    json!({
        "index": adapter.index(),
        "name": adapter.name(),
        "device": adapter.device_name(),
        "type": adapter.kind(),
        "driver": adapter.driver(),
        "variants": variants(adapter),
        "chosen_variant": rate.as_ref().ok().map(|(variant, _)| variant.to_string()),
        "limits": limits,
        "digit_extraction_terms_per_s": rate.as_ref().ok().map(|(_, rate)| rate),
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

/// What `worker bench` measures on each engine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Workload {
    Digits,
    Residues,
    Ranges,
    Products,
}

impl Workload {
    const ALL: [Self; 4] = [Self::Digits, Self::Residues, Self::Ranges, Self::Products];

    fn kernels(self) -> &'static [&'static str] {
        match self {
            Self::Digits => &["digit_extraction"],
            Self::Residues => &["residues", "series_residues"],
            Self::Ranges => &["range_check"],
            Self::Products => &["long_products"],
        }
    }
}

/// An engine and the workloads that it has yet to run.
struct PendingEngine {
    engine: String,
    variant: String,
    workloads: VecDeque<Workload>,
}

impl PendingEngine {
    fn new(engine: String, variant: String) -> Self {
        Self { engine, variant, workloads: Workload::ALL.into() }
    }

    fn kernels(&self) -> Vec<&'static str> {
        self.workloads.iter().flat_map(|workload| workload.kernels()).copied().collect()
    }
}

/// The result of one workload on one engine.
enum WorkloadRates {
    Digits(DigitRateRow),
    Residues(ResidueRates),
    Ranges(Vec<RangeRow>),
    Products(ProductRow),
}

/// A message from the measuring thread.
enum BenchEvent {
    /// These engines follow the CPU, in this order.
    GpusListed(Vec<PendingEngine>),
    /// The engine, its variant and its 32-bit operations per second.
    Peak(String, String, f64),
    /// The next pending workload has finished.
    Measured(WorkloadRates),
    Ended(Result<(), SurveyError>),
}

/// The results of `worker bench` so far.
#[derive(Default)]
struct EngineRates {
    digits: Vec<DigitRateRow>,
    residues: Vec<ResidueRates>,
    ranges: Vec<RangeRow>,
    products: Vec<ProductRow>,
    peaks: Vec<(String, String, f64)>,
    pending: VecDeque<PendingEngine>,
    /// Why the pending workloads were left out. `None` if the measuring thread has finished them all.
    stopped: Option<String>,
}

pub(crate) fn bench(arguments: &WorkerBenchArguments) -> Result<ExitCode, SurveyError> {
    let threads = arguments.threads.unwrap_or_else(config::threads_available).get();
    let after = arguments.after;
    let choices = arguments.gpu.clone();
    let (sender, events) = mpsc::sync_channel(1);
    let measuring = thread::Builder::new().stack_size(STACK_BYTES).spawn(move || {
        // The receiver is gone after the deadline.
        let send = |event| drop(sender.send(event));
        send(BenchEvent::Ended(measure(threads, after, &choices, &send)));
    });
    measuring.map_err(SurveyError::Spawn)?;
    let report = EngineRates::collect(threads, &events, BENCH_TIME_MAX)?;
    if arguments.json {
        println!("{}", report.json(after));
    } else {
        report.print(after);
    }
    if report.stopped.is_some() {
        gpu::exit_without_drivers(0);
    }
    Ok(ExitCode::SUCCESS)
}

/// Runs every workload on the CPU with one thread and with all, and then on each variant of each adapter.
fn measure(
    threads: usize,
    after: u64,
    choices: &[GpuChoice],
    send: &impl Fn(BenchEvent),
) -> Result<(), SurveyError> {
    for threads in [1, threads] {
        for workload in Workload::ALL {
            send(BenchEvent::Measured(measure_cpu(workload, threads, after)?));
        }
    }
    let adapters = select_adapters(choices)?;
    let engines = || {
        adapters.iter().flat_map(|adapter| adapter.variants().iter().map(move |variant| (adapter, *variant)))
    };
    let pending =
        engines().map(|(adapter, variant)| PendingEngine::new(adapter.device_name(), variant.to_string()));
    send(BenchEvent::GpusListed(pending.collect()));
    for (adapter, variant) in engines() {
        let engine = GpuEngine::open_variant(adapter, variant)?;
        let peak = engine.measure_integer_peak()?.operations_per_s;
        send(BenchEvent::Peak(adapter.device_name(), variant.to_string(), peak));
        for workload in Workload::ALL {
            send(BenchEvent::Measured(measure_gpu(workload, &engine, peak, after)?));
        }
    }
    Ok(())
}

fn measure_cpu(workload: Workload, threads: usize, after: u64) -> Result<WorkloadRates, SurveyError> {
    let engine = engine::cpu_name();
    let variant = range_rates::variant_name("", threads);
    Ok(match workload {
        Workload::Digits => {
            let terms_per_s = cpu_rate(threads, after)?;
            WorkloadRates::Digits(DigitRateRow { engine, variant, terms_per_s, share_of_peak: None })
        }
        Workload::Residues => {
            let pool = rayon::ThreadPoolBuilder::new().num_threads(threads).build()?;
            WorkloadRates::Residues(pool.install(|| residue_rates::on_cpu(engine, variant))?)
        }
        Workload::Ranges => WorkloadRates::Ranges(range_rates::on_cpu(threads)?),
        Workload::Products => WorkloadRates::Products(product_rates::on_cpu(threads)?),
    })
}

fn measure_gpu(
    workload: Workload,
    engine: &GpuEngine,
    peak: f64,
    after: u64,
) -> Result<WorkloadRates, SurveyError> {
    Ok(match workload {
        Workload::Digits => {
            let terms_per_s = gpu_rate(engine, after)?;
            let (modulus, bits) = typical_operands(after).ok_or(SurveyError::OutOfReach(after))?;
            let multiplications =
                multiplications_per_term(engine.variant(), modulus, bits, FRACTION_BITS / u64::BITS);
            WorkloadRates::Digits(DigitRateRow {
                engine: engine.device_name().to_owned(),
                variant: engine.variant().to_string(),
                terms_per_s,
                // Half of the peak's operations are multiplications.
                share_of_peak: Some(terms_per_s * f64::from(multiplications) / (peak / 2.0)),
            })
        }
        Workload::Residues => WorkloadRates::Residues(residue_rates::on_gpu(engine, peak)?),
        Workload::Ranges => WorkloadRates::Ranges(vec![range_rates::on_gpu(engine)?]),
        Workload::Products => WorkloadRates::Products(product_rates::on_gpu(engine, peak)?),
    })
}

impl EngineRates {
    /// Receives events until the measuring thread ends, an adapter times out, or `limit` has passed.
    fn collect(
        threads: usize,
        events: &mpsc::Receiver<BenchEvent>,
        limit: Duration,
    ) -> Result<Self, SurveyError> {
        let deadline = Instant::now() + limit;
        let cpu = |threads| PendingEngine::new(engine::cpu_name(), range_rates::variant_name("", threads));
        let unlisted = PendingEngine::new("every GPU".to_owned(), "every variant".to_owned());
        let mut report = Self { pending: [cpu(1), cpu(threads), unlisted].into(), ..Self::default() };
        report.stopped = loop {
            match events.recv_timeout(deadline.saturating_duration_since(Instant::now())) {
                Ok(BenchEvent::GpusListed(engines)) => {
                    report.pending.pop_back();
                    report.pending.extend(engines);
                }
                Ok(BenchEvent::Peak(engine, variant, peak)) => report.peaks.push((engine, variant, peak)),
                Ok(BenchEvent::Measured(rates)) => report.add(rates),
                Ok(BenchEvent::Ended(Ok(()))) => break None,
                // The driver is still busy, which would distort every later measurement.
                Ok(BenchEvent::Ended(Err(SurveyError::Gpu(
                    error @ (GpuError::SlowCompiler { .. } | GpuError::Stalled { .. }),
                )))) => break Some(error.to_string()),
                Ok(BenchEvent::Ended(Err(error))) => return Err(error),
                Err(mpsc::RecvTimeoutError::Timeout) => {
                    let limit = humantime::format_duration(limit);
                    break Some(format!(
                        "the benchmark stops after {limit}; measure one GPU with --gpu NAME"
                    ));
                }
                Err(mpsc::RecvTimeoutError::Disconnected) => return Err(SurveyError::Panicked),
            }
        };
        Ok(report)
    }

    fn add(&mut self, rates: WorkloadRates) {
        match rates {
            WorkloadRates::Digits(row) => self.digits.push(row),
            WorkloadRates::Residues(row) => self.residues.push(row),
            WorkloadRates::Ranges(rows) => self.ranges.extend(rows),
            WorkloadRates::Products(row) => self.products.push(row),
        }
        if let Some(engine) = self.pending.front_mut() {
            engine.workloads.pop_front();
        }
        self.pending.retain(|engine| !engine.workloads.is_empty());
    }

    /// Returns the CPU's rate of digit extraction on one thread and on all. A missing rate is NaN, which makes
    /// its ratios `null` in JSON.
    fn cpu_rates(&self) -> [f64; 2] {
        [0, 1].map(|index| self.digits.get(index).map_or(f64::NAN, |row| row.terms_per_s))
    }

    fn print(&self, after: u64) {
        let [one, all] = self.cpu_rates();
        print_digit_rates(after, one, all, &self.digits, &self.peaks);
        residue_rates::print(&self.residues);
        range_rates::print(&self.ranges);
        product_rates::print(&self.products);
        for pending in &self.pending {
            println!("left out: {} ({}): {}", pending.engine, pending.variant, pending.kernels().join(", "));
        }
        if let Some(reason) = &self.stopped {
            println!("stopped early: {reason}");
        }
    }

    fn json(&self, after: u64) -> Value {
        let [one, all] = self.cpu_rates();
        let mut report = digit_rates_json(after, one, all, &self.digits, &self.peaks);
        if let Some(rates) = report["rates"].as_array_mut() {
            rates.extend(residue_rates::to_json(&self.residues));
        }
        report["range_rates"] = range_rates::json(&self.ranges).into();
        report["long_products"] = product_rates::json(&self.products).into();
        let left_out = |pending: &PendingEngine| {
            json!({
                "engine": pending.engine,
                "variant": pending.variant,
                "kernels": pending.kernels(),
                "reason": self.stopped,
            })
        };
        report["left_out"] = self.pending.iter().map(left_out).collect();
        report
    }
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

fn print_digit_rates(after: u64, one: f64, all: f64, rows: &[DigitRateRow], peaks: &[(String, String, f64)]) {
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

fn digit_rates_json(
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

    /// Returns the JSON after `events`, from a measuring thread that then never answers again.
    fn report_after(events: Vec<BenchEvent>) -> Result<Value, SurveyError> {
        let (sender, receiver) = mpsc::sync_channel(events.len());
        for event in events {
            assert!(sender.send(event).is_ok());
        }
        Ok(EngineRates::collect(2, &receiver, Duration::from_millis(1))?.json(7))
    }

    /// Returns the events of `count` finished workloads.
    fn measured(count: usize) -> impl Iterator<Item = BenchEvent> {
        (0..count).map(|_| {
            let engine = String::new();
            let variant = String::new();
            let row = DigitRateRow { engine, variant, terms_per_s: 5.0, share_of_peak: None };
            BenchEvent::Measured(WorkloadRates::Digits(row))
        })
    }

    /// Returns the events up to the end of `count` workloads on the GPUs, of which there are two.
    fn measured_on_gpus(count: usize) -> Vec<BenchEvent> {
        let gpus = ["first", "second"].map(|name| PendingEngine::new(name.to_owned(), "32-bit".to_owned()));
        measured(8).chain([BenchEvent::GpusListed(gpus.into())]).chain(measured(count)).collect()
    }

    #[test]
    fn a_gpu_that_never_answers_ends_the_benchmark_with_what_was_measured_and_what_was_not() {
        let report = report_after(measured_on_gpus(2)).expect("a report");
        assert_eq!(report["rates"].as_array().map(Vec::len), Some(10));
        let reason = "the benchmark stops after 1ms; measure one GPU with --gpu NAME";
        let all = ["digit_extraction", "residues", "series_residues", "range_check", "long_products"];
        let left_out = json!([
            { "engine": "first", "variant": "32-bit", "kernels": all[3..], "reason": reason },
            { "engine": "second", "variant": "32-bit", "kernels": all, "reason": reason },
        ]);
        assert_eq!(report["left_out"], left_out);
    }

    #[test]
    fn a_deadline_before_the_gpus_are_listed_names_them_as_left_out() {
        let report = report_after(measured(1).collect()).expect("a report");
        let variants = [0, 1, 2].map(|index| report["left_out"][index]["variant"].clone());
        assert_eq!(variants, ["1 thread", "2 threads", "every variant"]);
        assert_eq!(report["rates"][0]["ratio_to_all_threads"], Value::Null);
    }

    #[test]
    fn a_whole_benchmark_leaves_nothing_out_a_stalled_gpu_is_the_reason_and_a_lost_one_an_error() {
        let ended = |count, result: Result<(), GpuError>| {
            let mut events = measured_on_gpus(count);
            events.push(BenchEvent::Ended(result.map_err(SurveyError::Gpu)));
            report_after(events)
        };
        assert_eq!(ended(8, Ok(())).expect("a report")["left_out"], json!([]));
        let stalled = GpuError::Stalled { device: "second".to_owned(), waited_s: 120 };
        let report = ended(4, Err(stalled.clone())).expect("a report");
        assert_eq!(report["left_out"][0]["reason"], stalled.to_string());
        assert!(ended(4, Err(GpuError::Lost { device: String::new(), reason: String::new() })).is_err());
    }

    #[test]
    fn samples_stay_within_the_series_and_the_bounds() {
        let whole = sample(0, 1 << 20).map(|task| (task.first_term, task.end_term));
        assert_eq!(whole, Some((0, HexConstant::Pi.fastest_series().terms(0, FRACTION_BITS))));
        assert_eq!(sample(100_000_000, 1 << 10).map(|task| task.evaluations()), Some(7 << 10));
        assert!(sample(u64::MAX, 1).is_none());
    }
}
