//! Implements `coordinator simulate`, which prints the rounds of one simulated cluster, or a summary table
//! for a campaign of many worlds.
//!
//! The simulator has no real clock, so this module measures the votes per second.

use std::{
    io::IsTerminal,
    num::NonZeroU32,
    process::ExitCode,
    time::{Duration, Instant},
};

use indicatif::{ProgressBar, ProgressStyle};
use serde_json::json;
use simulator::{
    Campaign, Options, Scenario, World, WorldReport,
    options::{FaultLevel, Tactic, tolerated_with_coordinator, tolerated_without_coordinator},
    transcript::SimTranscript,
};

use super::simulation_report;
use crate::{
    arguments::{Simulate, SimulatedFaults, SimulatedTactic},
    exit::{CommandError, DONE, FALSE},
};

/// The maximum number of referendums for `--show`.
const SHOWN_MAX: u64 = 1000;
/// The refresh interval of the progress bar.
const BAR_INTERVAL: Duration = Duration::from_millis(200);

pub(super) fn run(arguments: &Simulate) -> Result<ExitCode, CommandError> {
    let options = options(arguments);
    options.check().map_err(|fault| CommandError::Input(fault.to_string()))?;
    let holds = match arguments.referendums {
        None => rounds(arguments, &options),
        Some(referendums) if arguments.show && referendums.get() > SHOWN_MAX => {
            return Err(CommandError::Input(format!(
                "{referendums} referendums cannot be shown one by one; name at most {SHOWN_MAX}, or leave out --show"
            )));
        }
        Some(referendums) => campaign(arguments, options, referendums.get()),
    };
    Ok(ExitCode::from(if holds { DONE } else { FALSE }))
}

/// Applies the defaults. Rounds are meant to be read, so they use a small fixed cluster in which every worker
/// votes and only workers are faulty.
fn options(arguments: &Simulate) -> Options {
    let rounds = arguments.referendums.is_none();
    let faults = match (arguments.faults, rounds) {
        (Some(SimulatedFaults::None), _) | (None, true) => FaultLevel::None,
        (Some(SimulatedFaults::Network), _) => FaultLevel::Network,
        (Some(SimulatedFaults::All), _) | (None, false) => FaultLevel::All,
    };
    Options {
        nodes: arguments.nodes.or_else(|| rounds.then(|| arguments.faulty.unwrap_or(0).max(7))),
        faulty: arguments.faulty.or_else(|| (rounds && arguments.collude.is_none()).then_some(2)),
        tolerate: arguments.tolerate,
        collude: arguments.collude,
        replicas: arguments.replicas,
        everybody: arguments.everybody || (rounds && arguments.replicas.is_none()),
        quarantine: arguments.quarantine,
        tactic: arguments.tactic.map(|tactic| match tactic {
            SimulatedTactic::AtOnce => Tactic::AtOnce,
            SimulatedTactic::Stall => Tactic::Stall,
            SimulatedTactic::Return => Tactic::Return,
        }),
        coordinators: arguments.coordinators,
        faults,
    }
}

/// Runs and prints the rounds. Returns whether all invariants held.
fn rounds(arguments: &Simulate, options: &Options) -> bool {
    let scenario = Scenario::draw(options, arguments.seed, NonZeroU32::get(arguments.rounds)).in_rounds();
    let (report, trace) = World::new(scenario.clone()).with_transcript().run();
    let Some(trace) = trace else { return report.violation.is_none() };
    if arguments.json {
        let output = simulation_report::to_json(&scenario, &trace);
        let violation = report.violation.as_ref().map(ToString::to_string);
        println!(
            "{}",
            json!({
                "seed": arguments.seed,
                "bounds": bounds_json(&scenario),
                "quorum": simulation_report::quorum(&scenario),
                "nodes": output.nodes,
                "elections": output.elections,
                "rounds": output.rounds,
                "violation": violation,
            })
        );
    } else {
        println!("{}", simulation_report::describe_scenario(&scenario));
        println!("{}", bounds(&scenario));
        print!("{}", simulation_report::rounds(&trace));
        println!("\n{}", conclusion(&report, &trace));
    }
    report.violation.is_none()
}

fn bounds(scenario: &Scenario) -> String {
    let nodes = scenario.nodes();
    let faulty = scenario.faulty();
    let with = tolerated_with_coordinator(nodes);
    let without = tolerated_without_coordinator(nodes);
    let bound_status = |tolerated: u32| if faulty <= tolerated { "kept" } else { "broken" };
    format!(
        "bounds: {nodes} nodes survive {with} faulty ones if a coordinator counts signed ballots (2f + 1 nodes): \
         {}\n        and {without} if no coordinator orders their ballots (3f + 1 nodes): {}",
        bound_status(with),
        bound_status(without)
    )
}

fn bounds_json(scenario: &Scenario) -> serde_json::Value {
    let nodes = scenario.nodes();
    let faulty = scenario.faulty();
    let with = tolerated_with_coordinator(nodes);
    let without = tolerated_without_coordinator(nodes);
    json!({
        "nodes": nodes,
        "faulty": faulty,
        "with_coordinator": { "rule": "2f + 1", "tolerated": with, "kept": faulty <= with },
        "without_coordinator": { "rule": "3f + 1", "tolerated": without, "kept": faulty <= without },
    })
}

fn conclusion(report: &WorldReport, trace: &SimTranscript) -> String {
    let counts = &report.counts;
    let rounds = trace.rounds().count();
    let violated = report.violation.as_ref().map(|violation| format!("\nviolated: {violation}"));
    format!(
        "{rounds} round{}: {} accepted, {} of them wrong; {} undecided; faulty nodes found: {}{}",
        if rounds == 1 { "" } else { "s" },
        counts.accepted,
        counts.wrong,
        counts.undecided + counts.unfinished,
        simulation_report::convicted_workers(trace),
        violated.unwrap_or_default()
    )
}

/// Runs the campaign and prints its table. Returns whether all invariants held.
fn campaign(arguments: &Simulate, options: Options, referendums: u64) -> bool {
    let mut campaign = Campaign::new(options, arguments.seed, referendums);
    let bar = progress_bar(referendums, "referendums", arguments);
    let started = Instant::now();
    if arguments.show {
        while let Some((scenario, trace)) = campaign.run_next_with_transcript() {
            if !arguments.json {
                println!(
                    "world of seed {}: {}",
                    scenario.seed,
                    simulation_report::describe_scenario(&scenario)
                );
                println!("{}\n", simulation_report::rounds(&trace));
            }
        }
    } else {
        while campaign.run_next() {
            if let Some(bar) = &bar {
                bar.set_position(campaign.totals().referendums);
            }
        }
    }
    let elapsed = started.elapsed();
    if let Some(bar) = bar {
        bar.finish_and_clear();
    }
    if arguments.json {
        println!("{}", simulation_report::campaign_json(&campaign, elapsed));
    } else {
        print!("{}", simulation_report::campaign(&campaign, elapsed));
    }
    campaign.totals().violated == 0
}

pub(super) fn progress_bar(total: u64, unit: &str, arguments: &Simulate) -> Option<ProgressBar> {
    if arguments.json || arguments.show || !std::io::stderr().is_terminal() {
        return None;
    }
    let bar = ProgressBar::new(total).with_message(unit.to_owned());
    let style = "{bar:30} {percent:>3}%  {pos} {msg}, {per_sec}  [{elapsed_precise}, {eta} left]";
    if let Ok(style) = ProgressStyle::with_template(style) {
        bar.set_style(style.progress_chars("=> "));
    }
    bar.enable_steady_tick(BAR_INTERVAL);
    Some(bar)
}
