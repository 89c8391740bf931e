//! `worker bench`: measures each kernel of the table in [`KERNELS`] on each engine.
//!
//! Rates are measured on whole tasks, including the overhead around the kernel. They are compared with the
//! adapter's peak integer rate, to show how well a kernel uses it.
//!
//! A measurement may take long, so the measurements run on a second thread. The first thread
//! collects the results until a deadline, prints them, and lists the unfinished measurements.

pub(crate) mod report;

use std::{
    process::ExitCode,
    sync::mpsc::{self, RecvTimeoutError},
    thread,
    time::{Duration, Instant},
};

use cli::worker_args::GpuDrivingArgs;
use compute::engine::cpu_name;
use gpu::{GpuChoice, KernelFamily, Variant};
use worker::config;

use self::report::{EngineRates, KernelRates};
use crate::{
    arguments::WorkerBenchArguments,
    gpus::{
        census,
        failure::{CardFailure, FailureCause},
        listing::ListedAdapter,
        protocol::{CardReply, CardRequest},
        single_use,
    },
    rates::{
        kernels::{KERNELS, KernelRate},
        measure::{MeasureError, MeasuredEngine},
    },
};

/// The time after which `worker bench` stops measuring. It promises to end within eight minutes.
const BENCH_TIME_MAX: Duration = Duration::from_secs(450);

/// A message from the measuring thread. Results belong to the first engine that has kernels left.
enum BenchEvent {
    /// These engines follow the CPU, in this order.
    GpusListed(Vec<EngineRates>),
    /// The engine's 32-bit operations per second.
    Peak(f64),
    /// The engine's next kernel has finished.
    Measured(Vec<KernelRate>),
    Ended(Result<(), MeasureError>),
}

pub(crate) fn run(arguments: &WorkerBenchArguments) -> Result<ExitCode, MeasureError> {
    let threads = arguments.threads.unwrap_or_else(config::threads_available).get();
    let after = arguments.after;
    let choices = arguments.gpu.clone();
    let (sender, events) = mpsc::sync_channel(1);
    let measuring = thread::Builder::new().spawn(move || {
        // The receiver is gone after the deadline.
        let send = |event| drop(sender.send(event));
        send(BenchEvent::Ended(measure_all(threads, after, &choices, &send)));
    });
    measuring.map_err(MeasureError::Spawn)?;
    let report = collect(threads, &events, BENCH_TIME_MAX)?;
    println!("{}", if arguments.json { report.json(after).to_string() } else { report.text(after) });
    Ok(ExitCode::SUCCESS)
}

/// Runs every kernel on the CPU with one thread and with all, and then on each variant of each adapter.
fn measure_all(
    threads: usize,
    after: u64,
    choices: &[GpuChoice],
    send: &impl Fn(BenchEvent),
) -> Result<(), MeasureError> {
    let run_kernels = |engine: MeasuredEngine<'_>| {
        KERNELS
            .iter()
            .try_for_each(|kernel| (kernel.measure)(engine, after).map(BenchEvent::Measured).map(send))
    };
    for threads in [1, threads] {
        run_kernels(MeasuredEngine::Cpu(&rayon::ThreadPoolBuilder::new().num_threads(threads).build()?))?;
    }
    let adapters = select_adapters(choices)?;
    let engines = || {
        adapters.iter().flat_map(|adapter| adapter.variants.iter().map(move |variant| (adapter, *variant)))
    };
    let listed = engines()
        .map(|(adapter, variant)| EngineRates::new(adapter.device_name.clone(), variant.to_string()));
    send(BenchEvent::GpusListed(listed.collect()));
    Ok(engines().try_for_each(|(adapter, variant)| measure_card(adapter, variant, after, send))?)
}

fn measure_card(
    adapter: &ListedAdapter,
    variant: Variant,
    after: u64,
    send: &impl Fn(BenchEvent),
) -> Result<(), CardFailure> {
    let card = single_use::open(adapter, GpuDrivingArgs::default())?;
    // Decimals check themselves, and a card whose limits are too low for them has its other rates.
    for family in [KernelFamily::HexDigits, KernelFamily::Ranges, KernelFamily::Audits] {
        card.ask(&CardRequest::Admit(family, variant))?;
    }
    let kernels = (0..KERNELS.len()).map(|kernel| CardRequest::MeasureKernel { variant, kernel, after });
    for request in [CardRequest::MeasurePeak(variant)].into_iter().chain(kernels) {
        send(match card.ask(&request)? {
            CardReply::Peak(peak) => BenchEvent::Peak(peak),
            CardReply::Rates(rates) => BenchEvent::Measured(rates),
            _ => return Err(card.unexpected()),
        });
    }
    Ok(())
}

/// Returns the adapters to measure. Having none is an error only if a GPU was named, because the CPU can
/// still be measured.
fn select_adapters(choices: &[GpuChoice]) -> Result<Vec<ListedAdapter>, CardFailure> {
    let listing = census::list(
        if choices.is_empty() { &[GpuChoice::Best] } else { choices },
        GpuDrivingArgs::default(),
    );
    listing.warn_of_failed_drivers();
    listing.warn_of_withheld();
    if choices.is_empty() && listing.failure.is_none() {
        return Ok(listing.chosen.unwrap_or_default());
    }
    listing.chosen
}

impl From<CardFailure> for MeasureError {
    fn from(failure: CardFailure) -> Self {
        let is_timeout = matches!(failure.cause, FailureCause::Hung | FailureCause::SlowCompiler);
        Self::Card { message: failure.message, is_timeout }
    }
}

/// Receives events until the measuring thread ends, an adapter times out, or `limit` has passed.
fn collect(
    threads: usize,
    events: &mpsc::Receiver<BenchEvent>,
    limit: Duration,
) -> Result<KernelRates, MeasureError> {
    let deadline = Instant::now() + limit;
    let cpu = |threads| {
        EngineRates::new(cpu_name(), format!("{threads} thread{}", if threads == 1 { "" } else { "s" }))
    };
    let unlisted = EngineRates::new("every GPU".to_owned(), "every variant".to_owned());
    let mut engines = vec![cpu(1), cpu(threads), unlisted];
    let stopped = loop {
        let current = engines.iter().take_while(|engine| engine.left_out().is_empty()).count();
        match events.recv_timeout(deadline.saturating_duration_since(Instant::now())) {
            Ok(BenchEvent::GpusListed(gpus)) => {
                engines.pop();
                engines.extend(gpus);
            }
            Ok(BenchEvent::Peak(peak)) => engines[current].peak = Some(peak),
            Ok(BenchEvent::Measured(measurements)) => engines[current].kernels.push(measurements),
            Ok(BenchEvent::Ended(Ok(()))) => break None,
            // The card may still be busy, which would distort every later measurement.
            Ok(BenchEvent::Ended(Err(MeasureError::Card { message, is_timeout: true }))) => {
                break Some(message);
            }
            Ok(BenchEvent::Ended(Err(error))) => return Err(error),
            Err(RecvTimeoutError::Timeout) => {
                let limit = humantime::format_duration(limit);
                break Some(format!("the benchmark stops after {limit}; measure one GPU with --gpu NAME"));
            }
            Err(RecvTimeoutError::Disconnected) => return Err(MeasureError::Panicked),
        }
    };
    Ok(KernelRates { engines, stopped })
}

#[cfg(test)]
mod tests {
    use gpu::GpuError;
    use serde_json::{Value, json};

    use super::*;

    /// Returns the JSON after `events`, from a measuring thread that then never answers again.
    fn report_after(events: Vec<BenchEvent>) -> Result<Value, MeasureError> {
        let (sender, receiver) = mpsc::sync_channel(events.len());
        for event in events {
            assert!(sender.send(event).is_ok());
        }
        Ok(collect(2, &receiver, Duration::from_millis(1))?.json(7))
    }

    /// Returns the events of `count` finished kernels.
    fn measured(count: usize) -> impl Iterator<Item = BenchEvent> {
        (0..count)
            .map(|_| BenchEvent::Measured(vec![KernelRate { items_per_s: 5.0, ..KernelRate::default() }]))
    }

    /// Returns the events up to the end of `count` kernels on the GPUs, of which there are two.
    fn measured_on_gpus(count: usize) -> Vec<BenchEvent> {
        let gpus = ["first", "second"].map(|name| EngineRates::new(name.to_owned(), "32-bit".to_owned()));
        measured(2 * KERNELS.len())
            .chain([BenchEvent::GpusListed(gpus.into())])
            .chain(measured(count))
            .collect()
    }

    #[test]
    fn a_gpu_that_never_answers_ends_the_benchmark_with_what_was_measured_and_what_was_not() {
        let report = report_after(measured_on_gpus(3)).expect("a report");
        let rates = report["rates"].as_array().expect("a list");
        assert_eq!(rates.iter().filter(|row| row["engine"] == "first").count(), 3);
        let reason = "the benchmark stops after 1ms; measure one GPU with --gpu NAME";
        let all = KERNELS.each_ref().map(|kernel| kernel.name);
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
        assert_eq!(report["rates"][0]["ratio_to_one_thread"], 1.0);
        assert_eq!(report["rates"][0]["ratio_to_all_threads"], Value::Null);
    }

    #[test]
    fn a_whole_benchmark_leaves_nothing_out_a_stalled_gpu_is_the_reason_and_a_lost_one_an_error() {
        let ended = |count, result: Result<(), GpuError>| {
            let mut events = measured_on_gpus(count);
            events.push(BenchEvent::Ended(result.map_err(|error| CardFailure::from(error).into())));
            report_after(events)
        };
        assert_eq!(ended(2 * KERNELS.len(), Ok(())).expect("a report")["left_out"], json!([]));
        let stalled = GpuError::Stalled { device: "second".to_owned(), waited_s: 120 };
        let report = ended(KERNELS.len(), Err(stalled.clone())).expect("a report");
        assert_eq!(report["left_out"][0]["reason"], stalled.to_string());
        assert!(
            ended(KERNELS.len(), Err(GpuError::Lost { device: String::new(), reason: String::new() }))
                .is_err()
        );
    }
}
