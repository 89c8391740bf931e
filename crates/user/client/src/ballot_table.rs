//! Lists who voted for what, for `submit`, `result` and `ask`.

use std::fmt::Write as _;

use record::{
    report::{BallotReport, TaskReport},
    turnout::UncheckedWorker,
};
use wire::{domain::Engine, formula::Formula};

use crate::columns::{aligned, padded};

/// The number of hexadecimal digits shown of a digest.
const DIGEST_SHOWN_CHARS: usize = 16;

/// What differs among the listed ballots. The line `worth` says what they share, so no row repeats that.
#[derive(Clone, Copy)]
struct BallotDifferences {
    devices: bool,
    operators: bool,
    tasks: bool,
}

/// Returns an indented line for each ballot, by task and name, and then one for each worker that was not needed.
#[must_use]
pub fn ballot_lines(verdicts: &[TaskReport], unneeded: &[UncheckedWorker]) -> Vec<String> {
    let mut ballots = Vec::new();
    for verdict in verdicts {
        ballots.extend(verdict.ballots.iter().map(|ballot| (verdict.index, ballot)));
    }
    ballots.sort_by_key(|(task, ballot)| (*task, &ballot.name));
    let domains: Vec<_> = ballots.iter().map(|(_, ballot)| &ballot.domain).collect();
    let differences = BallotDifferences {
        devices: domains.iter().any(|domain| domain.device != domains[0].device),
        operators: domains.iter().any(|domain| domain.operator != domains[0].operator),
        tasks: verdicts.len() > 1,
    };
    let names = ballots.iter().map(|(_, ballot)| &ballot.name).chain(unneeded.iter().map(|it| &it.name));
    let name_width = names.map(|name| name.chars().count()).max().unwrap_or(0);
    let row = |(task, ballot): &(u64, &BallotReport)| {
        let digest: String = ballot.digest.chars().take(DIGEST_SHOWN_CHARS).collect();
        let late = if ballot.late { ", late" } else { "" };
        [
            padded(&ballot.name, name_width),
            format!("{}{late}", ballot.standing),
            format!("{digest}…"),
            details(*task, ballot, differences),
        ]
    };
    let mut lines = aligned(&ballots.iter().map(row).collect::<Vec<_>>());
    for worker in unneeded {
        let answers = if worker.tasks == 1 { "answer was" } else { "answers were" };
        lines.push(format!("{}  not needed: its {answers} not compared", padded(&worker.name, name_width)));
    }
    lines.iter().map(|line| format!("  {line}")).collect()
}

/// Says how a ballot was computed, as in `cpu, chudnovsky, 0.29 s`.
fn details(task: u64, ballot: &BallotReport, differences: BallotDifferences) -> String {
    let domain = &ballot.domain;
    let mut text = domain.engine.to_string();
    // Writing to a string cannot fail.
    if let Some(percent) = ballot.card_percent {
        let _ = write!(text, " {percent} %");
    }
    if differences.devices || domain.engine == Engine::Gpu {
        let _ = write!(text, " ({})", domain.device);
    }
    if domain.formula != Formula::Direct {
        let _ = write!(text, ", {}", domain.formula);
    }
    let _ = write!(text, ", {:.2} s", ballot.compute_s);
    if differences.operators {
        let _ = write!(text, ", operator {}", domain.operator);
    }
    if differences.tasks {
        let _ = write!(text, ", task {task}");
    }
    text
}
