//! Renders the cluster's status as Prometheus metrics.

use std::{
    collections::BTreeMap,
    fmt::{Display, Write as _},
    time::Duration,
};

use wire::{
    health::Health,
    identity::NodeId,
    status::{JobState, Liveness, MemberStatus, ResultsUsage, WorkerStatus},
    unit::{UnitStatus, UnitVerdict},
};

use crate::cluster::{
    ClusterView,
    outage::ClusterOutage,
    units::{FleetUnits, UnitsOfWorker},
    workers::WorkerDetail,
};

/// The values of the label `verdict`. `None` stands for a unit that was never screened.
const VERDICTS: [Option<UnitVerdict>; 4] =
    [Some(UnitVerdict::Pass), Some(UnitVerdict::Fail), Some(UnitVerdict::Unknown), None];

/// Figures that are not part of the cluster view. `None` if the coordinator does not report one.
pub(crate) struct ExtraMetrics {
    /// The number of ledger entries.
    pub(crate) entries: Option<u64>,
    pub(crate) results_usage: Option<ResultsUsage>,
    /// The coordinator's response time.
    pub(crate) response_time: Duration,
}

/// Renders the metrics in Prometheus's text format. Only the workers in `detailed` have series of their own.
pub(crate) fn text(view: &ClusterView, detailed: &[&WorkerStatus], extra: &ExtraMetrics) -> String {
    let mut text = String::new();
    let mut metric = |name: &str, kind: &str, help: &str, values: Vec<(String, u64)>| {
        if kind == "counter" {
            // Prometheus expects `_total` on counters. The plain name is also emitted, because dashboards may
            // use it.
            write_metric(&mut text, &format!("{name}_total"), kind, help, &values);
            write_metric(&mut text, name, "untyped", help, &values);
        } else {
            write_metric(&mut text, name, kind, help, &values);
        }
    };
    let ClusterView { jobs, workers, members, .. } = view;
    let states = [
        JobState::Running,
        JobState::Correcting,
        JobState::Reconciled,
        JobState::Incomplete,
        JobState::Abandoned,
    ];
    let in_state = |state: JobState| jobs.iter().filter(|job| job.progress.state == state).count() as u64;
    // The labels use the same state names as the API.
    let name = |state: JobState| serde_json::to_string(&state).unwrap_or_default();
    let by_state = states.map(|state| (format!("{{state={}}}", name(state)), in_state(state)));
    metric("jobs", "gauge", "Jobs that the coordinator knows.", by_state.to_vec());
    let sum = |count: fn(&wire::status::JobProgress) -> u64| {
        vec![(String::new(), jobs.iter().map(|job| count(&job.progress)).sum())]
    };
    metric(
        "jobs_stuck",
        "gauge",
        "Jobs that wait, and are neither paused nor queued.",
        sum(|progress| progress.is_stuck().into()),
    );
    metric("tasks_accepted", "gauge", "Accepted tasks of these jobs.", sum(|progress| progress.accepted));
    metric(
        "tasks_open",
        "gauge",
        "Tasks of these jobs that are not decided.",
        sum(
            |progress| {
                if progress.state.is_over() { 0 } else { progress.tasks.saturating_sub(progress.closed()) }
            },
        ),
    );
    metric(
        "disputes",
        "gauge",
        "Tasks of these jobs that were ever disputed.",
        sum(|progress| progress.disputes),
    );
    metric("corrections", "gauge", "Corrections of these jobs.", sum(|progress| progress.corrections));
    let alive = [Liveness::Alive, Liveness::Suspect, Liveness::Standby].map(|liveness| {
        let count = workers.iter().filter(|worker| worker.liveness == liveness).count();
        (format!("{{liveness=\"{}\"}}", liveness.name()), count as u64)
    });
    metric("workers", "gauge", "Workers that the coordinator knows.", alive.to_vec());
    let per_worker = |count: fn(&WorkerStatus) -> u64| {
        let of_worker = |worker: &&WorkerStatus| {
            (format!("{{{}}}", worker_labels(worker.worker, &worker.name)), count(worker))
        };
        detailed.iter().map(of_worker).collect::<Vec<_>>()
    };
    metric("worker_ballots", "counter", "Ballots that were counted.", per_worker(|worker| worker.ballots));
    metric(
        "worker_dissents",
        "counter",
        "Ballots against the accepted outcome.",
        per_worker(|worker| worker.dissents),
    );
    metric(
        "worker_quarantined",
        "gauge",
        "Whether an engine of the worker is in quarantine.",
        per_worker(|worker| worker.quarantined_engines().next().is_some().into()),
    );
    metric("worker_leases", "gauge", "Replicas under lease.", per_worker(|worker| worker.leases));
    metric(
        "worker_sent_bytes",
        "counter",
        "Bytes sent to the worker.",
        per_worker(|worker| worker.sent_bytes),
    );
    metric(
        "worker_received_bytes",
        "counter",
        "Bytes received from the worker.",
        per_worker(|worker| worker.received_bytes),
    );
    let unlabelled =
        |value: Option<u64>| value.map(|value| (String::new(), value)).into_iter().collect::<Vec<_>>();
    metric("ledger_entries", "counter", "Entries of the ledger.", unlabelled(extra.entries));
    let usage = extra.results_usage.as_ref();
    metric(
        "results_bytes",
        "gauge",
        "Bytes of the results.",
        unlabelled(usage.map(|usage| usage.held_bytes)),
    );
    metric(
        "results_bytes_max",
        "gauge",
        "Size above which the oldest results are evicted.",
        unlabelled(usage.map(|usage| usage.keep_bytes)),
    );
    let response_us = u64::try_from(extra.response_time.as_micros()).ok();
    metric(
        "answer_microseconds",
        "gauge",
        "How long the coordinator took to answer.",
        unlabelled(response_us),
    );
    metric(
        "member_behind",
        "gauge",
        "Log entries that a coordinator lacks.",
        per_member(members, |member| member.behind),
    );
    text + &members_text(members)
}

fn per_member(members: &[MemberStatus], value: fn(&MemberStatus) -> u64) -> Vec<(String, u64)> {
    members.iter().map(|member| (address_label(&member.address), value(member))).collect()
}

/// Renders what any coordinator knows of the members.
fn members_text(members: &[MemberStatus]) -> String {
    let mut text = String::new();
    let mut gauge = |name: &str, help: &str, value: fn(&MemberStatus) -> u64| {
        write_metric(&mut text, name, "gauge", help, &per_member(members, value));
    };
    gauge("member_leads", "Whether a coordinator leads.", |member| member.leads.into());
    gauge("member_reached", "Whether the leader or a survivor reaches a coordinator.", |member| {
        member.reached.into()
    });
    gauge("member_term", "The latest term that a coordinator knows.", |member| member.term);
    text
}

/// Renders what a survivor measures. Jobs and workers are left out, because a scraper would store them as current.
pub(crate) fn outage_text(outage: &ClusterOutage) -> String {
    let mut text = warnings_text(&outage.warnings(), true);
    let age_s = outage.report.age_ms.map(|age_ms| (String::new(), age_ms / 1000));
    write_metric(
        &mut text,
        "state_age_seconds",
        "gauge",
        "Age of the survivor's newest entry.",
        age_s.as_slice(),
    );
    text + &members_text(&outage.view.members) + &health_text(&outage.view.health)
}

/// Renders every warning, whether or not it has a metric of its own.
pub(crate) fn warnings_text(warnings: &BTreeMap<String, String>, is_stale: bool) -> String {
    let mut text = String::new();
    write_metric(
        &mut text,
        "stale",
        "gauge",
        "Whether no leader answers.",
        &[(String::new(), u64::from(is_stale))],
    );
    let titles: Vec<_> =
        warnings.keys().map(|title| (format!("{{title=\"{}\"}}", escaped(title)), 1)).collect();
    write_metric(&mut text, "warning", "gauge", "Always 1. The label has the title of a warning.", &titles);
    text
}

/// Renders the health metrics of the coordinator that responded.
pub(crate) fn health_text(health: &Health) -> String {
    let mut text = String::new();
    for (name, help, value) in [
        (
            "majority_lost",
            "Whether half of the coordinators or more are away.",
            Some(health.majority_lost.into()),
        ),
        ("members_away", "Coordinators that do not answer.", Some(health.away.len() as u64)),
        (
            "ledger_ahead_seconds",
            "How far the newest entry is ahead of the clock.",
            Some(health.ledger_ahead_ms / 1000),
        ),
        (
            "archives_missing",
            "Archive files that the coordinator does not find.",
            Some(health.missing_archives),
        ),
        ("generation", "Recoveries that the cluster has gone through.", Some(health.generation)),
        (
            "superseded",
            "Whether another generation has taken over.",
            Some(health.superseded.is_some().into()),
        ),
        ("forks", "Forks of the ledger that nobody has acknowledged.", Some(health.forks.len() as u64)),
        ("entries_kept", "Entries of such a fork that the cluster lacks.", Some(health.kept_entries())),
        ("disk_free_bytes", "Free space in the coordinator's state directory.", health.free_disk_bytes),
        ("disk_room_bytes", "Space that new work may still take.", health.disk.map(|disk| disk.room_bytes())),
        (
            "ledger_bytes",
            "Space that the ledger takes on the disk.",
            health.disk.map(|disk| disk.ledger_bytes),
        ),
        (
            "ledger_reusable_bytes",
            "The part of it that is free for new entries.",
            health.disk.map(|disk| disk.reusable_bytes),
        ),
        ("ledger_limit_bytes", "Beyond this size, the oldest entries expire.", health.expiry.limit_bytes),
        (
            "ledger_expired_until_seconds",
            "Unix time up to which entries have expired.",
            health.expiry.expired.map(|expired| expired.until_ms / 1000),
        ),
        (
            "work_refused",
            "Whether new work is refused for lack of room.",
            Some(health.work_refused.is_some().into()),
        ),
        (
            "oldest_question_seconds",
            "Age of the oldest unanswered question.",
            Some(health.oldest_question_ms / 1000),
        ),
    ] {
        write_metric(&mut text, name, "gauge", help, value.map(|value| (String::new(), value)).as_slice());
    }
    let rooms = health.member_disks.iter().map(|(address, disk)| (address_label(address), disk.room_bytes()));
    write_metric(
        &mut text,
        "member_disk_room_bytes",
        "gauge",
        "Space that new work may still take on another coordinator.",
        &rooms.collect::<Vec<_>>(),
    );
    let offsets = health
        .clock_offsets_ms
        .iter()
        .map(|(address, ms)| (address_label(address), ms.unsigned_abs() / 1000));
    write_metric(
        &mut text,
        "member_clock_difference_seconds",
        "gauge",
        "How far a coordinator's clock is from the leader's.",
        &offsets.collect::<Vec<_>>(),
    );
    text
}

/// Renders the metrics of cores and cards. `fleet` is `None` if they cannot be read.
///
/// A fleet has far more units than workers, so only a faulty unit has series of its own. The others are counted.
pub(crate) fn units_text(fleet: Option<&FleetUnits>, detail: WorkerDetail) -> String {
    let known = fleet.filter(|fleet| fleet.unavailable.is_none());
    let mut text = String::new();
    let is_known = [(String::new(), u64::from(known.is_some()))];
    write_metric(&mut text, "units_known", "gauge", "Whether the coordinator lists its units.", &is_known);
    let workers = known.map_or(&[][..], |fleet| &fleet.workers);
    let totals = VERDICTS.map(|verdict| {
        let total: u64 = workers.iter().map(|worker| units_with(worker, verdict)).sum();
        (format!("{{{}}}", verdict_label(verdict)), total)
    });
    let totals = if known.is_some() { &totals[..] } else { &[] };
    write_metric(&mut text, "units", "gauge", "Units by the verdict of their last screening.", totals);
    let mut by_worker = Vec::new();
    let mut faulty = Vec::new();
    for worker in detail.choose(workers, UnitsOfWorker::trouble) {
        let labels = worker_labels(worker.worker, &worker.name);
        for verdict in VERDICTS {
            let count = units_with(worker, verdict);
            if count > 0 {
                by_worker.push((format!("{{{labels},{}}}", verdict_label(verdict)), count));
            }
        }
        faulty.extend(
            worker.faulty.iter().map(|status| (format!("{labels},unit=\"{}\"", status.unit), status)),
        );
    }
    write_metric(&mut text, "worker_units", "gauge", "A worker's units by their last verdict.", &by_worker);
    write_faulty_units(&mut text, &faulty);
    text
}

/// Writes the series of each unit in `faulty`, which comes with its labels.
fn write_faulty_units(text: &mut String, faulty: &[(String, &UnitStatus)]) {
    let mut metric = |name: &str, kind: &str, help: &str, value: fn(&UnitStatus) -> Option<u64>| {
        let values =
            faulty.iter().filter_map(|(labels, status)| Some((format!("{{{labels}}}"), value(status)?)));
        write_metric(text, name, kind, help, &values.collect::<Vec<_>>());
    };
    metric("unit_quarantined", "gauge", "Whether a faulty unit is in quarantine.", |status| {
        Some(status.quarantine.is_some().into())
    });
    metric("unit_rounds_total", "counter", "Checked rounds of a faulty unit's screenings.", |status| {
        Some(status.rounds)
    });
    metric("unit_wrong_rounds_total", "counter", "Rounds that a unit computed wrongly.", |status| {
        Some(status.wrong_rounds)
    });
    metric("unit_ballots_total", "counter", "Ballots that a faulty unit computed alone.", |status| {
        Some(status.ballots)
    });
    metric("unit_dissents_total", "counter", "Ballots of a unit that were outvoted.", |status| {
        Some(status.dissents)
    });
    metric("unit_last_error_timestamp_seconds", "gauge", "The Unix time of a unit's last error.", |status| {
        Some(status.last_error_ms? / 1000)
    });
    let verdicts =
        faulty.iter().map(|(labels, status)| (format!("{{{labels},{}}}", verdict_label(status.verdict)), 1));
    let help = "Always 1. The label has the verdict of a faulty unit's last screening.";
    write_metric(text, "unit_verdict", "gauge", help, &verdicts.collect::<Vec<_>>());
}

/// Counts the worker's units whose last screening gave `verdict`.
fn units_with(worker: &UnitsOfWorker, verdict: Option<UnitVerdict>) -> u64 {
    let without_fault = match verdict {
        Some(UnitVerdict::Pass) => worker.pass.len(),
        Some(UnitVerdict::Fail) => 0,
        Some(UnitVerdict::Unknown) => worker.unknown.len(),
        None => worker.unscreened.len(),
    };
    (without_fault + worker.faulty.iter().filter(|status| status.verdict == verdict).count()) as u64
}

fn verdict_label(verdict: Option<UnitVerdict>) -> String {
    verdict.map_or_else(|| "verdict=\"unscreened\"".to_owned(), |verdict| format!("verdict=\"{verdict}\""))
}

pub(super) fn worker_labels(worker: NodeId, name: &str) -> String {
    format!("worker=\"{}\",name=\"{}\"", worker.short(), escaped(name))
}

fn address_label(address: &str) -> String {
    format!("{{address=\"{}\"}}", escaped(address))
}

pub(super) fn write_metric(
    text: &mut String,
    name: &str,
    kind: &str,
    help: &str,
    values: &[(String, impl Display)],
) {
    // Writing to a string cannot fail.
    let _ = writeln!(text, "# HELP quorate_{name} {help}\n# TYPE quorate_{name} {kind}");
    for (labels, value) in values {
        let _ = writeln!(text, "quorate_{name}{labels} {value}");
    }
}

/// Escapes a label value, because a worker's name may contain quotes.
pub(super) fn escaped(text: &str) -> String {
    text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n")
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use wire::unit::Unit;

    use super::*;
    use crate::cluster::made_up::sound_worker;

    fn passed(core: u16) -> UnitStatus {
        UnitStatus {
            worker: NodeId([0xab; 32]),
            unit: Unit::Core(core),
            card: None,
            verdict: Some(UnitVerdict::Pass),
            screened_ms: Some(1_000),
            rounds: 50,
            wrong_rounds: 0,
            ballots: 7,
            dissents: 0,
            first_error_ms: None,
            last_error_ms: None,
            first_thread: None,
            quarantine: None,
        }
    }

    fn samples(text: &str) -> Vec<&str> {
        text.lines().filter(|line| !line.starts_with('#')).collect()
    }

    #[test]
    fn only_a_faulty_unit_has_series_of_its_own_even_if_it_passed() {
        let mut units: Vec<_> = (0..2_000).map(passed).collect();
        units[1].dissents = 3;
        units[1].last_error_ms = Some(9_500);
        units[1].quarantine = Some("it dissents".to_owned());
        units[2].verdict = Some(UnitVerdict::Unknown);
        units[3].verdict = None;
        let text = units_text(Some(&FleetUnits::of(&[], units)), WorkerDetail::Brief)
            .replace(r#"worker="abababab",name="abababab""#, "…");
        let expected = [
            "quorate_units_known 1",
            r#"quorate_units{verdict="pass"} 1998"#,
            r#"quorate_units{verdict="fail"} 0"#,
            r#"quorate_units{verdict="unknown"} 1"#,
            r#"quorate_units{verdict="unscreened"} 1"#,
            r#"quorate_worker_units{…,verdict="pass"} 1998"#,
            r#"quorate_worker_units{…,verdict="unknown"} 1"#,
            r#"quorate_worker_units{…,verdict="unscreened"} 1"#,
            r#"quorate_unit_quarantined{…,unit="core 1"} 1"#,
            r#"quorate_unit_rounds_total{…,unit="core 1"} 50"#,
            r#"quorate_unit_wrong_rounds_total{…,unit="core 1"} 0"#,
            r#"quorate_unit_ballots_total{…,unit="core 1"} 7"#,
            r#"quorate_unit_dissents_total{…,unit="core 1"} 3"#,
            r#"quorate_unit_last_error_timestamp_seconds{…,unit="core 1"} 9"#,
            r#"quorate_unit_verdict{…,unit="core 1",verdict="pass"} 1"#,
        ];
        assert_eq!(samples(&text), expected);
    }

    #[test]
    fn a_large_fleet_counts_all_units_and_names_only_the_workers_with_the_worst() {
        let workers: Vec<_> = (0..20_000).map(sound_worker).collect();
        let mut units: Vec<_> =
            workers.iter().map(|status| UnitStatus { worker: status.worker, ..passed(0) }).collect();
        for unit in &mut units[..1_000] {
            unit.verdict = Some(UnitVerdict::Unknown);
        }
        units[19_999].quarantine = Some("it dissents".to_owned());
        let fleet = Arc::new(FleetUnits::of(&workers, units));

        let text = units_text(Some(&fleet), WorkerDetail::Brief);
        assert!(text.len() < 50_000, "{} bytes", text.len());
        assert!(text.contains("quorate_units{verdict=\"pass\"} 19000\n"));
        assert!(text.contains("name=\"node-19999\",unit=\"core 0\"} 1\n"));
        assert!(units_text(Some(&fleet), WorkerDetail::All).contains("name=\"node-5000\""));

        let brief = fleet.in_detail(WorkerDetail::Brief);
        assert_eq!(brief.workers[0].name, "node-19999");
        assert_eq!(brief.workers_left_out, 20_000 - 256);
        assert_eq!(brief.unknown_left_out, 1_000 - 255);
    }

    #[test]
    fn units_that_are_not_known_are_not_counted_as_zero() {
        let refused =
            FleetUnits { unavailable: Some("its version is older".to_owned()), ..FleetUnits::default() };
        for fleet in [None, Some(&refused)] {
            assert_eq!(samples(&units_text(fleet, WorkerDetail::Brief)), ["quorate_units_known 0"]);
        }
    }

    #[test]
    fn a_name_cannot_break_out_of_its_label() {
        assert_eq!(escaped("a\"} 1\nquorate_jobs 7\\"), "a\\\"} 1\\nquorate_jobs 7\\\\");
    }
}
