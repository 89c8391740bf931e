//! Formats the results of `coordinator simulate` as text and JSON: the ballots of each round, and the totals
//! of a campaign.

use std::{collections::BTreeSet, fmt::Write as _, time::Duration};

use job::policy::Electorate;
use record::verdict::Verdict;
use serde_json::{Value, json};
use simulator::{
    Campaign, Scenario,
    invariants::SeedFailure,
    transcript::{Election, Round, RoundBallot, SimTranscript},
    values::worker_name,
};
use wire::{history::RETIRED_CAMPAIGN_FIELDS, thousands::with_commas};

/// The width of the label column.
const NAME_WIDTH: usize = 12;

/// The nodes and rounds of a simulation as JSON.
pub(super) struct RoundsJson {
    pub(super) nodes: Vec<Value>,
    pub(super) rounds: Vec<Value>,
    /// Each leader and the time of its election.
    pub(super) elections: Vec<Value>,
}

/// Returns the minimum number of agreeing ballots for a verdict.
pub(super) fn quorum(scenario: &Scenario) -> u32 {
    match scenario.policy.electorate {
        Electorate::Sample => scenario.policy.quorum,
        Electorate::All => scenario.policy.quorum.max(scenario.nodes() / 2 + 1),
    }
}

/// Describes the nodes and the voting rule in one line.
pub(super) fn describe_scenario(scenario: &Scenario) -> String {
    let faulty: Vec<String> = (0..)
        .zip(&scenario.members)
        .filter(|(_, member)| member.behaviour.is_faulty())
        .map(|(number, member)| format!("{} {}", worker_name(number), member.behaviour.name()))
        .collect();
    let faulty = match faulty.len() {
        0 => "none is faulty".to_owned(),
        count => format!("{count} faulty ({})", faulty.join(", ")),
    };
    let electorate = match scenario.policy.electorate {
        Electorate::All => "everybody votes".to_owned(),
        Electorate::Sample => {
            format!("{} to {} are asked", scenario.policy.replicas, scenario.policy.max_replicas)
        }
    };
    format!(
        "{} nodes, {faulty}; {electorate}, {} must agree, and more than half of the nodes asked",
        scenario.nodes(),
        quorum(scenario)
    )
}

/// Formats all rounds as text.
pub(super) fn rounds(trace: &SimTranscript) -> String {
    let mut text = String::new();
    // Omit the elections if there was only one.
    let mut elections = trace.elections().iter().filter(|_| trace.elections().len() > 1).peekable();
    for (number, (_, round)) in (1..).zip(trace.rounds()) {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "\nround {number}");
        while let Some(election) = elections.next_if(|election| election.at_us <= round.decided_us) {
            let _ = writeln!(text, "  {:<NAME_WIDTH$}{}", "leads", elected(election));
        }
        text.push_str(&round_text(round, trace));
    }
    text
}

fn elected(election: &Election) -> String {
    let Election { leader, term, at_us } = election;
    format!("coordinator {}, of term {}, from {} on", leader + 1, term + 1, milliseconds(*at_us))
}

fn round_text(round: &Round, trace: &SimTranscript) -> String {
    let mut text = String::new();
    let mut line = |name: &str, value: String| {
        let _ = writeln!(text, "  {name:<NAME_WIDTH$}{value}");
    };
    if let Some(first) = round.proposer() {
        line("proposed", format!("{}, by {}", describe_ballot(first), worker_name(first.worker)));
    }
    for ballot in &round.ballots {
        let behaviour = trace.behaviours().get(ballot.worker as usize);
        let mut words = vec![describe_ballot(ballot)];
        words.extend(behaviour.filter(|b| b.is_faulty()).map(|b| format!("faulty: {}", b.name())));
        words.extend(ballot.is_late.then(|| "after the verdict".to_owned()));
        line(&worker_name(ballot.worker), words.join(", "));
    }
    for forger in &round.forgers {
        line(&worker_name(*forger), "a ballot that is not its own: refused".to_owned());
    }
    line("result", result(round));
    if matches!(round.result, Some(Verdict::Accepted(_))) {
        line("votes", votes(round));
    }
    line("found", names(&round.convicted));
    text
}

fn describe_ballot(ballot: &RoundBallot) -> String {
    format!("{}{}", ballot.digest.short(), if ballot.is_right { "" } else { " (wrong)" })
}

fn result(round: &Round) -> String {
    let after = milliseconds(round.decided_us);
    match &round.result {
        Some(Verdict::Accepted(digest)) if round.is_right => {
            format!("accepted {}, which is true, at {after}", digest.short())
        }
        Some(Verdict::Accepted(digest)) => format!("accepted {}, which is WRONG, at {after}", digest.short()),
        Some(Verdict::Undecided) => format!("undecided, at {after}"),
        Some(Verdict::Failed(reason)) => format!("failed, at {after}: {reason}"),
        None => "none: it was still open at the end".to_owned(),
    }
}

fn votes(round: &Round) -> String {
    let votes = round.votes;
    let against = round.against;
    let asked = round.asked;
    let out = asked.saturating_sub(votes + against);
    let percent = 100.0 * f64::from(votes) / f64::from(asked.max(1));
    format!("{votes}/{asked} ({percent:.1} %), {against} against, {out} not waited for")
}

fn milliseconds(us: u64) -> String {
    format!("{}.{} ms", us / 1000, us % 1000 / 100)
}

fn names(workers: &BTreeSet<u32>) -> String {
    if workers.is_empty() {
        return "nobody".to_owned();
    }
    workers.iter().map(|worker| worker_name(*worker)).collect::<Vec<_>>().join(", ")
}

/// Lists the workers that the ballots of any round prove faulty.
pub(super) fn convicted_workers(trace: &SimTranscript) -> String {
    let found: BTreeSet<u32> =
        trace.rounds().flat_map(|(_, round)| round.convicted.iter().copied()).collect();
    let faulty = trace.behaviours().iter().filter(|behaviour| behaviour.is_faulty()).count();
    let right = |worker: &&u32| trace.behaviours().get(**worker as usize).is_some_and(|b| b.is_faulty());
    format!("{} ({} of {faulty})", names(&found), found.iter().filter(right).count())
}

/// Formats the nodes, elections and rounds as JSON.
pub(super) fn to_json(scenario: &Scenario, trace: &SimTranscript) -> RoundsJson {
    let nodes = (0..).zip(&scenario.members).map(|(number, member)| {
        json!({
            "name": worker_name(number),
            "behaviour": member.behaviour.name(),
            "faulty": member.behaviour.is_faulty(),
            "operator": member.operator,
        })
    });
    let elections = trace.elections().iter().map(|election| {
        json!({ "coordinator": election.leader + 1, "term": election.term + 1, "at_us": election.at_us })
    });
    let rounds = trace.rounds().map(|(_, round)| round_json(round)).collect();
    RoundsJson { nodes: nodes.collect(), rounds, elections: elections.collect() }
}

fn round_json(round: &Round) -> Value {
    let ballot = |ballot: &RoundBallot| {
        json!({
            "node": worker_name(ballot.worker),
            "digest": ballot.digest.to_string(),
            "right": ballot.is_right,
            "at_us": ballot.at_us,
            "late": ballot.is_late,
        })
    };
    let (result, digest) = match &round.result {
        Some(Verdict::Accepted(digest)) => ("accepted", Some(digest.to_string())),
        Some(Verdict::Undecided) => ("undecided", None),
        Some(Verdict::Failed(_)) => ("failed", None),
        None => ("open", None),
    };
    json!({
        "proposed_by": round.proposer().map(|first| worker_name(first.worker)),
        "ballots": round.ballots.iter().map(ballot).collect::<Vec<_>>(),
        "result": result,
        "accepted": digest,
        "right": round.is_right,
        "votes": round.votes,
        "against": round.against,
        "asked": round.asked,
        "percent": 100.0 * f64::from(round.votes) / f64::from(round.asked.max(1)),
        "decided_us": round.decided_us,
        "faulty_found": round.convicted.iter().map(|worker| worker_name(*worker)).collect::<Vec<_>>(),
    })
}

/// Formats the totals of a campaign as a table.
pub(super) fn campaign(campaign: &Campaign, elapsed: Duration) -> String {
    let totals = campaign.totals();
    let counts = &totals.counts;
    let mut text = String::new();
    let mut line = |name: &str, value: String| {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "{name:<36}{value:>14}");
    };
    line("referendums", with_commas(totals.referendums));
    line("in worlds", with_commas(totals.worlds));
    line("referendums per second", with_commas(per_second(totals.referendums, elapsed)));
    line("accepted", with_commas(counts.accepted));
    line("undecided", with_commas(counts.undecided));
    line("open at the end of their world", with_commas(counts.unfinished));
    line("disputes", with_commas(counts.disputes));
    line("wrong accepted, fault bound kept", with_commas(totals.wrong_within_bound));
    line("wrong accepted, fault bound broken", with_commas(counts.wrong - totals.wrong_within_bound));
    line("referendums with the bound broken", with_commas(totals.beyond_bound));
    line("leases", with_commas(counts.leases));
    line("ballots counted", with_commas(counts.ballots));
    line("jobs with audits", with_commas(counts.audited_jobs));
    line("audits answered", with_commas(counts.audits));
    line("audits that found something wrong", with_commas(counts.rejections));
    line("forged bundles refused", with_commas(counts.forgeries));
    line("corrections sent", with_commas(counts.corrections));
    line("messages lost, with their link", with_commas(counts.lost));
    line("messages duplicated", with_commas(counts.doubled));
    line("worker crashes", with_commas(counts.crashes));
    line("workers put on standby", with_commas(counts.standbys));
    line("faulty nodes put in quarantine", with_commas(counts.quarantines));
    line("honest nodes put in quarantine", with_commas(counts.honest_quarantines));
    line("nodes readmitted", with_commas(counts.readmissions));
    line("coordinator crashes and elections", with_commas(counts.coordinator_crashes));
    line("another coordinator took over", with_commas(counts.takeovers));
    line("coordinators replaced by new ones", with_commas(counts.replaced));
    line("leases by a deposed leader", with_commas(counts.deposed_leases));
    line("records written", with_commas(counts.records));
    line("syncs", with_commas(counts.syncs));
    line("records lost, not synced", with_commas(counts.records_lost));
    line("records read again after a crash", with_commas(counts.replayed));
    line("worlds that violated an invariant", with_commas(totals.violated));
    if let Some(expected) = campaign.expectation() {
        let rate = &totals.wrong_rate;
        let deviation =
            rate.deviation_from(expected.rate).map(|by| format!(", {by:+.2} standard errors off"));
        let _ = write!(
            text,
            "\n{:.3} % of verdicts are wrong; chance gives {:.3} % where {} replicas decide and each worker colludes with \
             p = {}{}\n",
            100.0 * rate.rate(),
            100.0 * expected.rate,
            expected.replicas,
            expected.collude,
            deviation.unwrap_or_default()
        );
    }
    text + &failures_text(&totals.failures, "world")
}

/// Says what each seed violated, and how to see it again. `unit` is what a seed stands for.
pub(super) fn failures_text(failures: &[SeedFailure], unit: &str) -> String {
    let mut text = String::new();
    for SeedFailure { seed, violation, reproduced_by } in failures {
        let _ = writeln!(text, "\nviolated in the {unit} of seed {seed}: {violation}");
        let _ = writeln!(text, "  see it again: coordinator {reproduced_by}");
    }
    text
}

pub(super) fn failures_json(failures: &[SeedFailure]) -> Value {
    let to_json = |failure: &SeedFailure| {
        json!({
            "seed": failure.seed,
            "violation": failure.violation.to_string(),
            "command": format!("coordinator {}", failure.reproduced_by),
        })
    };
    failures.iter().map(to_json).collect()
}

/// Formats the totals of a campaign as JSON.
pub(super) fn campaign_json(campaign: &Campaign, elapsed: Duration) -> Value {
    let totals = campaign.totals();
    let counts = &totals.counts;
    let expectation = campaign.expectation().map(|expected| {
        json!({
            "replicas": expected.replicas,
            "collude": expected.collude,
            "rate": expected.rate,
            "measured": totals.wrong_rate.rate(),
            "standard_error": totals.wrong_rate.standard_error(),
            "standard_errors_off": totals.wrong_rate.deviation_from(expected.rate),
        })
    });
    json!({
        "referendums": totals.referendums,
        "worlds": totals.worlds,
        "elapsed_s": elapsed.as_secs_f64(),
        "referendums_per_second": per_second(totals.referendums, elapsed),
        "accepted": counts.accepted,
        "undecided": counts.undecided,
        "open": counts.unfinished,
        "disputes": counts.disputes,
        "wrong_accepted_bound_kept": totals.wrong_within_bound,
        "wrong_accepted_bound_broken": counts.wrong - totals.wrong_within_bound,
        "referendums_bound_broken": totals.beyond_bound,
        "leases": counts.leases,
        "ballots": counts.ballots,
        "audited_jobs": counts.audited_jobs,
        "audits": counts.audits,
        "failed_audits": counts.rejections,
        "forgeries_refused": counts.forgeries,
        "corrections": counts.corrections,
        "messages_lost": counts.lost,
        "messages_doubled": counts.doubled,
        "crashes": counts.crashes,
        "standbys": counts.standbys,
        "quarantines": counts.quarantines,
        "honest_quarantines": counts.honest_quarantines,
        "readmissions": counts.readmissions,
        (RETIRED_CAMPAIGN_FIELDS[0]): 0,
        (RETIRED_CAMPAIGN_FIELDS[1]): 0,
        (RETIRED_CAMPAIGN_FIELDS[2]): 0,
        "coordinator_crashes": counts.coordinator_crashes,
        "takeovers": counts.takeovers,
        "replaced": counts.replaced,
        "deposed_leases": counts.deposed_leases,
        "records": counts.records,
        "syncs": counts.syncs,
        "records_lost": counts.records_lost,
        "records_replayed": counts.replayed,
        "worlds_violated": totals.violated,
        "failures": failures_json(&totals.failures),
        "wrong_verdicts": expectation,
    })
}

fn per_second(count: u64, elapsed: Duration) -> u64 {
    let elapsed_us = elapsed.as_micros().max(1);
    u64::try_from(u128::from(count) * 1_000_000 / elapsed_us).unwrap_or(u64::MAX)
}
