//! Benchmarks range checks on each engine of this machine, in values per second. It measures both the normal
//! task path and the kernel's CPU reference implementation, which the output labels `twin`.
//!
//! The benchmark's power is taken modulo a constant, so its values fit in 64 bits. This is the cheapest
//! useful check for the kernel.

use std::{
    convert::Infallible,
    time::{Duration, Instant},
};

use compute::{
    control::Control,
    engine,
    range_check::{RangeProgram, Width, range_check},
};
use expression::parse_body;
use gpu::{GpuEngine, GpuError};
use job::{
    answers::Version,
    expressions::{RangeBody, RangeTask},
    task::Task,
};
use rayon::prelude::*;
use serde_json::{Value, json};
use wire::formula::Formula;

use crate::survey::{SurveyError, format_si};

/// The expression that is checked for n = 1, 2, 3 and so on.
const BODY: &str = "n^5 % 30 == n % 30";
/// Shorter runs do not count as measurements.
const RUN_TIME_MIN: Duration = Duration::from_millis(400);
/// The best of this many runs is reported, because other load can only slow a run down.
const RUNS: u32 = 3;
/// The number of values in one parallel chunk of the CPU reference.
const CHUNK_VALUES: i128 = 1 << 12;
/// The number of values in the first and shortest run.
const FIRST_VALUES: i128 = 1 << 14;
/// The maximum number of values in a run. It keeps counts within 64 bits, and ends the loop if the clock is
/// broken.
const VALUES_MAX: i128 = 1 << 50;

/// The result of one engine.
pub(crate) struct RangeRow {
    engine: String,
    variant: String,
    values_per_s: f64,
}

/// Measures the CPU's normal task path and the CPU reference, on `threads` threads.
pub(crate) fn on_cpu(threads: usize) -> Result<Vec<RangeRow>, SurveyError> {
    let mut rows = Vec::new();
    let pool = rayon::ThreadPoolBuilder::new().num_threads(threads).build()?;
    let run = |task: &Task| {
        pool.install(|| engine::run_on_cpu(task, Formula::Direct, &Control::default())).map(|_| ())
    };
    let values_per_s = rate(|last| run(&task(last)))?;
    rows.push(row(engine::cpu_name(), variant_name("", threads), values_per_s));
    if let Some(program) = parse_body(BODY, "n").ok().and_then(|body| RangeProgram::compile(&body)) {
        let Ok(values_per_s) = rate(|last| {
            pool.install(|| run_reference(&program, last));
            Ok::<(), Infallible>(())
        });
        rows.push(row(engine::cpu_name(), variant_name("twin, ", threads), values_per_s));
    }
    Ok(rows)
}

pub(crate) fn on_gpu(engine: &GpuEngine) -> Result<RangeRow, GpuError> {
    let values_per_s = rate(|last| engine.run(&task(last), &Control::default()).map(|_| ()))?;
    Ok(row(engine.device_name().to_owned(), engine.variant().to_string(), values_per_s))
}

fn row(engine: String, variant: String, values_per_s: f64) -> RangeRow {
    RangeRow { engine, variant, values_per_s }
}

pub(crate) fn variant_name(prefix: &str, threads: usize) -> String {
    let plural = if threads == 1 { "" } else { "s" };
    format!("{prefix}{threads} thread{plural}")
}

fn task(last: i128) -> Task {
    let body = RangeBody::new("n", BODY);
    Task::Range(RangeTask { agree_digits: 100, body, first: 1, last, answers: Version::NEWEST })
}

fn run_reference(program: &RangeProgram, last: i128) {
    let chunks = u64::try_from(last / CHUNK_VALUES).unwrap_or(0);
    let sum = (0..=chunks).into_par_iter().map(|chunk| {
        let first = 1 + i128::from(chunk) * CHUNK_VALUES;
        let values = first..=last.min(first + CHUNK_VALUES - 1);
        let terms = values.filter_map(|value| range_check(program, Width::One, value));
        terms.fold(0_u128, |sum, (_, term)| sum.wrapping_add(term))
    });
    // Keeps the compiler from optimising the computation away.
    std::hint::black_box(sum.reduce(|| 0, u128::wrapping_add));
}

/// Returns the values per second. The range doubles until a run is long enough to measure.
fn rate<E>(run: impl Fn(i128) -> Result<(), E>) -> Result<f64, E> {
    let mut last = FIRST_VALUES;
    let mut best = 0.0_f64;
    let mut runs = 0;
    while runs < RUNS && last < VALUES_MAX {
        let start = Instant::now();
        run(last)?;
        let elapsed = start.elapsed();
        if elapsed >= RUN_TIME_MIN {
            #[expect(clippy::cast_precision_loss, reason = "the rate is only displayed")]
            let measured = last as f64 / elapsed.as_secs_f64();
            best = best.max(measured);
            runs += 1;
        } else {
            last *= 2;
        }
    }
    Ok(best)
}

/// Returns the row's rate relative to the CPU reference on one thread and on all threads.
fn ratios(rows: &[RangeRow], row: &RangeRow) -> [f64; 2] {
    let mut references = rows.iter().filter(|row| row.variant.starts_with("twin"));
    let one = references.next().map_or(f64::NAN, |reference| reference.values_per_s);
    let all = references.next_back().map_or(one, |reference| reference.values_per_s);
    [row.values_per_s / one, row.values_per_s / all]
}

pub(crate) fn print(rows: &[RangeRow]) {
    println!("range_check: `{BODY}` from 1 on; ratios are to the kernel's CPU twin");
    println!("{:<44}{:<18}{:>12}{:>12}{:>12}", "engine", "variant", "n/s", "/1 thread", "/all");
    for row in rows {
        let [one, all] = ratios(rows, row);
        println!(
            "{:<44}{:<18}{:>12}{one:>12.2}{all:>12.2}",
            row.engine,
            row.variant,
            format_si(row.values_per_s)
        );
    }
}

pub(crate) fn json(rows: &[RangeRow]) -> Vec<Value> {
    let row = |row: &RangeRow| {
        let [one, all] = ratios(rows, row);
        json!({
            "kernel": "range_check",
            "body": BODY,
            "engine": row.engine,
            "variant": row.variant,
            "values_per_s": row.values_per_s,
            "ratio_to_one_thread_of_the_twin": one,
            "ratio_to_all_threads_of_the_twin": all,
        })
    };
    rows.iter().map(row).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_grow_until_a_run_is_long_and_ratios_are_to_the_cpu_reference() {
        let tried = std::cell::RefCell::new(Vec::new());
        let failed = rate(|last| {
            tried.borrow_mut().push(last);
            if last > 4 * FIRST_VALUES { Err("enough") } else { Ok(()) }
        });
        assert_eq!(failed, Err("enough"));
        assert_eq!(*tried.borrow(), [1, 2, 4, 8].map(|times| times * FIRST_VALUES));
        let rates =
            [("1 thread", 8.0), ("twin, 1 thread", 2.0), ("2 threads", 16.0), ("twin, 2 threads", 4.0)];
        let rows: Vec<RangeRow> =
            rates.iter().map(|(variant, rate)| row("cpu".to_owned(), (*variant).to_owned(), *rate)).collect();
        assert_eq!(ratios(&rows, &rows[2]).map(f64::to_bits), [8.0, 4.0].map(f64::to_bits));
    }
}
