//! Implements `coordinator simulate --fleets`, which runs jobs of long and uneven tasks on machines that come and go.

use std::process::ExitCode;

use serde_json::{Map, Value};
use simulator::fleet::FleetCampaign;
use wire::thousands::with_commas;

use super::{
    simulate::progress_bar,
    simulation_report::{failures_json, failures_text},
};
use crate::{
    arguments::Simulate,
    exit::{DONE, FALSE},
};

pub(super) fn run(arguments: &Simulate, fleets: u64) -> ExitCode {
    let mut campaign = FleetCampaign::new(arguments.seed);
    let bar = progress_bar(fleets, "fleets", arguments);
    for _ in 0..fleets {
        campaign.run_next();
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
    ExitCode::from(if campaign.violated == 0 { DONE } else { FALSE })
}

/// Each count with its key in JSON and its label in the table.
fn rows(campaign: &FleetCampaign) -> [(&'static str, &'static str, u64); 9] {
    let counts = &campaign.counts;
    [
        ("fleets", "fleets", campaign.fleets),
        ("accepted", "tasks accepted", counts.accepted),
        ("unaccepted", "tasks failed or undecided", counts.unaccepted),
        ("leases", "leases", counts.leases),
        ("continued", "leases that continued earlier work", counts.continued),
        ("failed_replicas", "replicas that broken workers failed", counts.failures),
        ("departures", "departures of workers", counts.departures),
        ("elections", "changes of the leader", counts.elections),
        ("violated", "fleets that violated an invariant", campaign.violated),
    ]
}

fn print_table(campaign: &FleetCampaign) {
    for (_, label, count) in rows(campaign) {
        println!("{label:<40}{:>10}", with_commas(count));
    }
    print!("{}", failures_text(&campaign.failures, "fleet"));
}

fn to_json(campaign: &FleetCampaign) -> Value {
    let mut object: Map<String, Value> =
        rows(campaign).into_iter().map(|(key, _, count)| (key.to_owned(), count.into())).collect();
    object.insert("failures".to_owned(), failures_json(&campaign.failures));
    object.into()
}
