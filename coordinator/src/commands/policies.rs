//! Implements `coordinator simulate --policies`, which compares the cost and error rate of the policies in a
//! table and a plot.

use std::{fs::File, ops::RangeInclusive, process::ExitCode};

use serde_json::json;
use simulator::costs::{Costs, Experiment, Lying, Replication};

use crate::{
    arguments::Simulate,
    exit::{CommandError, DONE},
};

/// The shares of colluding nodes, in percent.
const SHARES: [u32; 3] = [1, 10, 35];
const POLICIES: [(&str, Replication); 3] = [
    ("replicated, f = 1", Replication::Replicated(1)),
    ("replicated, f = 2", Replication::Replicated(2)),
    ("audited", Replication::Audited),
];
const NODES: RangeInclusive<u32> = 20..=10_000;

/// The results of one policy at one share of colluding nodes.
struct PolicyRow {
    policy: &'static str,
    colluding: u32,
    strategies: [(Lying, Costs); 4],
}

pub(super) fn run(arguments: &Simulate) -> Result<ExitCode, CommandError> {
    let Simulate { tasks, seed, .. } = *arguments;
    let workers = arguments.nodes.unwrap_or(100);
    if !NODES.contains(&workers) {
        let (least, most) = NODES.into_inner();
        return Err(CommandError::Input(format!(
            "policies are compared with {least} to {most} nodes, but --nodes is {workers}"
        )));
    }
    if let Some(path) = &arguments.plot {
        let opened = File::options().create(true).append(true).open(path);
        opened.map_err(|source| CommandError::File { action: "write", path: path.clone(), source })?;
    }
    eprintln!("warning: adaptive replication is retired: only replication and audits are compared");
    let rows = SHARES.map(|colluding| {
        POLICIES.map(|(policy, replication)| {
            let faulty = (workers * colluding).div_ceil(100);
            let strategies = Lying::ALL
                .map(|lying| (lying, Experiment { workers, faulty, tasks, replication, lying, seed }.run()));
            PolicyRow { policy, colluding, strategies }
        })
    });
    if arguments.json {
        println!("{}", rows.iter().flatten().map(PolicyRow::to_json).collect::<serde_json::Value>());
    } else {
        println!(
            "{:<20}{:>10}{:>22}{:>14}{:>12}  worst strategy",
            "policy", "colluding", "overhead", "wrong", "undecided"
        );
        rows.iter().flatten().for_each(PolicyRow::print);
    }
    if let Some(path) = &arguments.plot {
        // Both axes are logarithmic, so zero errors are plotted as one wrong task.
        let point = |(_, costs): (Lying, Costs)| {
            (costs.overhead().max(0.01), costs.error().max(1.0 / f64::from(tasks)))
        };
        let panels = rows.map(|rows| {
            (rows[0].colluding, rows.map(|row| (row.policy, row.strategies.map(point).to_vec())).to_vec())
        });
        agreement::draw_costs(&panels, path)
            .map_err(|error| CommandError::Input(format!("cannot draw {}: {error}", path.display())))?;
    }
    Ok(ExitCode::from(DONE))
}

impl PolicyRow {
    /// `bound` and `reopened` are constant. They describe the retired adaptive replication, and scripts may
    /// still read them.
    fn to_json(&self) -> serde_json::Value {
        let strategies = self.strategies.map(|(lying, costs)| {
            json!({
                "lying": lying.name(),
                "overhead": costs.overhead(),
                "error": costs.error(),
                "accepted": costs.accepted,
                "wrong": costs.wrong,
                "undecided": costs.undecided,
                "reopened": 0,
                "quarantines": costs.quarantines,
                "honest_quarantines": costs.honest_quarantines,
            })
        });
        json!({ "policy": self.policy, "colluding": self.colluding, "bound": null, "ways": strategies })
    }

    fn print(&self) {
        let mut percents = self.strategies.map(|(_, costs)| 100.0 * costs.overhead());
        percents.sort_by(f64::total_cmp);
        let overhead = format!("{:.1} to {:.1} %", percents[0], percents[3]);
        let undecided = self.strategies.iter().map(|(_, costs)| costs.undecided).max().unwrap_or(0);
        let worst = self
            .strategies
            .iter()
            .filter(|(_, costs)| costs.wrong > 0)
            .max_by(|a, b| a.1.error().total_cmp(&b.1.error()));
        let (wrong, lying) = worst.map_or(("none".to_owned(), ""), |(lying, costs)| {
            (format!("{:.1e}", costs.error()), lying.name())
        });
        println!(
            "{:<20}{:>8} %{overhead:>22}{wrong:>14}{undecided:>12}  {lying}",
            self.policy, self.colluding
        );
    }
}
