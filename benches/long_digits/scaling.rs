//! Measures what bounds the gain of many cores, in ways that hold on a busy machine with few.
//!
//! Pi is computed on one thread, and its strands are timed by that thread's processor time. The traffic is counted, for a
//! cache that is to 10^8 decimals what 32 MB are to 10^9.

use std::error::Error;

use arithmetic::{
    control::Control,
    parallel::{Parallelism, Probe, Probed, ThreadUse, probe},
};
use nix::{
    sys::resource::{UsageWho, getrusage},
    time::{ClockId, clock_gettime},
};
use quorate_benches::timing::median;

use crate::print_figures;

pub(crate) const NAME: &str = "scaling";
const CACHE_BYTES: u64 = 3_200_000;
/// The prediction assumes this bandwidth of the memory, which is that of a desktop with two channels of DDR5.
const BYTES_PER_SECOND: f64 = 60e9;

/// Only one thread of this process computes, so the process's page faults are that thread's.
fn read_thread() -> ThreadUse {
    let time = clock_gettime(ClockId::CLOCK_THREAD_CPUTIME_ID).expect("the thread has a clock").into();
    let usage = getrusage(UsageWho::RUSAGE_SELF).expect("the process has its figures");
    ThreadUse { time, page_faults: usage.minor_page_faults().unsigned_abs() }
}

#[expect(clippy::cast_precision_loss, reason = "a figure")]
fn traffic_bytes(probed: &Probed) -> f64 {
    probed.traffic_bytes as f64
}

/// Brent's bound, for the span without page faults.
fn gain(probed: &Probed, cores: u32) -> f64 {
    Parallelism { span: probed.span_without_faults, ..probed.parallelism }.gain(cores)
}

/// Like [`gain`], if the cores and the memory take turns.
fn gain_with_memory(probed: &Probed, cores: u32) -> f64 {
    let work_s = probed.parallelism.work.as_secs_f64();
    work_s / (work_s / gain(probed, cores) + traffic_bytes(probed) / BYTES_PER_SECOND)
}

pub(crate) fn measure(decimals: u32, rounds: usize) -> Result<(), Box<dyn Error>> {
    let pool = rayon::ThreadPoolBuilder::new().num_threads(1).build()?;
    let mut runs = Vec::new();
    for _ in 0..rounds {
        let compute = || digits::constants::sample(decimals.into(), &Control::default());
        let (computed, probed) =
            pool.install(|| probe(Probe { read_thread, cache_bytes: CACHE_BYTES }, compute));
        computed?;
        runs.push(probed.ok_or("the computation has forks that the meter does not see")?);
    }
    let figure = |of: &dyn Fn(&Probed) -> f64| median(runs.iter().map(of).collect());
    let work_over = |run: &Probed, span| run.parallelism.work.div_duration_f64(span);
    println!("{NAME}, {decimals} decimals on one thread, medians of {rounds} rounds");
    print_figures([
        ("seconds of work", figure(&|run| run.parallelism.work.as_secs_f64())),
        (
            "milliseconds of span, without the strands that wait for fresh pages",
            figure(&|run| 1e3 * run.span_without_faults.as_secs_f64()),
        ),
        ("work over that span", figure(&|run| work_over(run, run.span_without_faults))),
        ("work over the span with those strands", figure(&|run| work_over(run, run.parallelism.span))),
        (
            "bytes of traffic for each decimal, with a cache of 3.2 MB",
            figure(&|run| traffic_bytes(run) / f64::from(decimals)),
        ),
        ("predicted gain of 16 cores, by work and span alone", figure(&|run| gain(run, 16))),
        ("predicted gain of 64 cores, likewise", figure(&|run| gain(run, 64))),
        (
            "predicted gain of 16 cores, with that traffic at 60 GB/s",
            figure(&|run| gain_with_memory(run, 16)),
        ),
        ("predicted gain of 64 cores, likewise", figure(&|run| gain_with_memory(run, 64))),
    ]);
    Ok(())
}
