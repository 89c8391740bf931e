//! Renders the cluster's status as Prometheus metrics.

use std::{fmt::Write as _, time::Duration};

use wire::{
    health::Health,
    status::{JobState, Liveness, ResultsUsage},
};

use crate::cluster::ClusterView;

/// Figures that are not part of the cluster view. `None` if the coordinator does not report one.
pub(crate) struct ExtraMetrics {
    /// The number of ledger entries.
    pub(crate) entries: Option<u64>,
    pub(crate) results_usage: Option<ResultsUsage>,
    /// The coordinator's response time.
    pub(crate) response_time: Duration,
}

/// Renders the metrics in Prometheus's text format.
pub(crate) fn text(view: &ClusterView, extra: &ExtraMetrics) -> String {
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
    metric("tasks_accepted", "gauge", "Accepted tasks of these jobs.", sum(|progress| progress.accepted));
    metric(
        "tasks_open",
        "gauge",
        "Tasks of these jobs that are not decided.",
        sum(|progress| {
            if progress.state.is_over() {
                0
            } else {
                progress.tasks - progress.accepted - progress.unaccepted
            }
        }),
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
    let per_worker = |count: fn(&wire::status::WorkerStatus) -> u64| {
        let of_worker = |worker: &wire::status::WorkerStatus| {
            (
                format!("{{worker=\"{}\",name=\"{}\"}}", worker.worker.short(), escaped(&worker.name)),
                count(worker),
            )
        };
        workers.iter().map(of_worker).collect::<Vec<_>>()
    };
    metric("worker_ballots", "counter", "Ballots that were counted.", per_worker(|worker| worker.ballots));
    metric(
        "worker_dissents",
        "counter",
        "Ballots against the accepted outcome.",
        per_worker(|worker| worker.dissents),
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
    let per_member = |value: fn(&wire::status::MemberStatus) -> u64| {
        members.iter().map(|member| (address_label(&member.address), value(member))).collect::<Vec<_>>()
    };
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
    metric("member_leads", "gauge", "Whether a coordinator leads.", per_member(|member| member.leads.into()));
    metric(
        "member_reached",
        "gauge",
        "Whether the leader reaches a coordinator.",
        per_member(|member| member.reached.into()),
    );
    metric(
        "member_behind",
        "gauge",
        "Log entries that a coordinator lacks.",
        per_member(|member| member.behind),
    );
    metric(
        "member_term",
        "gauge",
        "The latest term that a coordinator knows.",
        per_member(|member| member.term),
    );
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
        ("disk_free_bytes", "Free space in the coordinator's state directory.", health.free_disk_bytes),
        (
            "oldest_question_seconds",
            "Age of the oldest unanswered question.",
            Some(health.oldest_question_ms / 1000),
        ),
    ] {
        write_metric(&mut text, name, "gauge", help, value.map(|value| (String::new(), value)).as_slice());
    }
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

fn address_label(address: &str) -> String {
    format!("{{address=\"{}\"}}", escaped(address))
}

fn write_metric(text: &mut String, name: &str, kind: &str, help: &str, values: &[(String, u64)]) {
    // Writing to a string cannot fail.
    let _ = writeln!(text, "# HELP quorate_{name} {help}\n# TYPE quorate_{name} {kind}");
    for (labels, value) in values {
        let _ = writeln!(text, "quorate_{name}{labels} {value}");
    }
}

/// Escapes a label value, because a worker's name may contain quotes.
fn escaped(text: &str) -> String {
    text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_cannot_break_out_of_its_label() {
        assert_eq!(escaped("a\"} 1\nquorate_jobs 7\\"), "a\\\"} 1\\nquorate_jobs 7\\\\");
    }
}
