//! Implements `coordinator simulate --peer-worlds`, which runs the policy that chooses coordinators in worlds with
//! faults, and prints how often each scenario occurred.

use std::process::ExitCode;

use serde_json::{Map, Value, json};
use simulator::peers::{PeerCampaign, PeerEvent};
use wire::thousands::with_commas;

use super::{
    simulate::progress_bar,
    simulation_report::{failures_json, failures_text},
};
use crate::{
    arguments::Simulate,
    exit::{CommandError, DONE, FALSE},
};

/// The maximum number of worlds for `--show`.
const SHOWN_WORLDS_MAX: u64 = 100;

pub(super) fn run(arguments: &Simulate, worlds: u64) -> Result<ExitCode, CommandError> {
    if arguments.show && worlds > SHOWN_WORLDS_MAX {
        return Err(CommandError::Input(format!(
            "{worlds} worlds cannot be shown one by one; name at most {SHOWN_WORLDS_MAX}, or leave out --show"
        )));
    }
    let mut campaign = PeerCampaign::new(arguments.seed);
    let shows_lines = arguments.show && !arguments.json;
    let bar = progress_bar(worlds, "worlds", arguments);
    for _ in 0..worlds {
        let seed = campaign.next_seed();
        let report = campaign.run_next(shows_lines);
        if shows_lines {
            println!("world of seed {seed}:\n{}\n", report.chronicle.lines().join("\n"));
        }
        if let Some(bar) = &bar {
            bar.inc(1);
        }
    }
    if let Some(bar) = bar {
        bar.finish_and_clear();
    }
    if arguments.json {
        println!("{}", to_json(&campaign));
    } else {
        print_table(&campaign);
    }
    Ok(ExitCode::from(if campaign.violated == 0 { DONE } else { FALSE }))
}

fn print_table(campaign: &PeerCampaign) {
    let line = |label: &str, count: u64| println!("{label:<40}{:>10}", with_commas(count));
    line("worlds of peers", campaign.worlds);
    for (event, _, label) in PeerEvent::ALL {
        line(label, campaign.chronicle.count(event));
    }
    line("most seconds from last fault to rest", campaign.rested_after_ms_max.div_ceil(1000));
    line("worlds that violated an invariant", campaign.violated);
    print!("{}", failures_text(&campaign.failures, "world"));
}

fn to_json(campaign: &PeerCampaign) -> Value {
    let mut counts = Map::new();
    for (event, key, _) in PeerEvent::ALL {
        counts.insert(key.to_owned(), campaign.chronicle.count(event).into());
    }
    json!({
        "worlds": campaign.worlds,
        "counts": counts,
        "rested_after_ms_max": campaign.rested_after_ms_max,
        "worlds_violated": campaign.violated,
        "failures": failures_json(&campaign.failures),
    })
}
