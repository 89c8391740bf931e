//! Runs two jobs on a simulated fleet of 2,000 unequal machines that come and go:
//! `cargo bench -p quorate-benches --bench fleet`.
//!
//! The leader is the real driver, and the time is virtual, so a seed gives the same figures on every machine.
//! `--rounds N` is the number of seeds, and `--only TEXT` chooses among the jobs.

use std::process::ExitCode;

use quorate_benches::{arguments::measure_rows_with, timing::median};
use simulator::fleet::{FleetPlan, FleetReport, run_fleet};

const HOUR_MS: f64 = 3_600_000.0;

type Planner = fn(u64) -> FleetPlan;

const JOBS: [(&str, Planner); 2] = [
    ("100,000 tasks of ten minutes", FleetPlan::many_tasks),
    ("300 tasks of thirty hours", FleetPlan::long_tasks),
];

#[expect(clippy::cast_precision_loss, reason = "the figure is only shown")]
fn ended_ms(report: &FleetReport) -> f64 {
    report.ended_ms as f64
}

/// Formats the median of a figure over the seeds, and its largest value.
fn summary(reports: &[&FleetReport], figure: impl Fn(&FleetReport) -> f64) -> String {
    let values: Vec<f64> = reports.iter().map(|report| figure(report)).collect();
    let worst = values.iter().copied().fold(0.0, f64::max);
    median(values).map_or_else(|| "-".to_owned(), |median| format!("{median:.2} ({worst:.2})"))
}

fn main() -> ExitCode {
    measure_rows_with("fleet", 0, |seeds, _, only| {
        println!("Medians over the seeds whose job was accepted, with the worst in brackets.\n");
        println!(
            "| job | seeds | not accepted | computations for a verdict | hours | time against the ideal |"
        );
        println!("|---|---:|---:|---:|---:|---:|");
        for (name, plan) in JOBS {
            if !only.is_empty() && !only.iter().any(|text| name.contains(text)) {
                continue;
            }
            let reports: Vec<FleetReport> = (1..=seeds as u64).map(|seed| run_fleet(&plan(seed))).collect();
            for (seed, report) in (1..).zip(&reports) {
                if let Some(violation) = &report.violation {
                    eprintln!("seed {seed}: {violation}");
                }
            }
            let accepted: Vec<&FleetReport> =
                reports.iter().filter(|report| report.violation.is_none()).collect();
            println!(
                "| {name} | {seeds} | {} | {} | {} | {} |",
                seeds - accepted.len(),
                summary(&accepted, |report| report.computations),
                summary(&accepted, |report| ended_ms(report) / HOUR_MS),
                summary(&accepted, |report| ended_ms(report) / report.ideal_ms),
            );
        }
        Ok(())
    })
}
