//! Renders the metrics of jobs and workers, with sums over all workers. In a large cluster, only the workers in trouble
//! have series of their own.

use wire::{load::WorkerLoad, status::WorkerStatus};

use super::{
    load_metrics,
    metrics::{self, ExtraMetrics, escaped, worker_labels, write_metric},
};
use crate::cluster::{
    ClusterView,
    workers::{WorkerDetail, WorkerTrouble},
};

/// The reason for a worker's failures is cut to this length in its label.
const REASON_BYTES_MAX: usize = 200;

pub(super) fn text(view: &ClusterView, extra: &ExtraMetrics, detail: WorkerDetail) -> String {
    let detailed = detail.choose(&view.workers, WorkerTrouble::of);
    let mut text = metrics::text(view, &detailed, extra) + &load_metrics::text(view, &detailed);
    write_failures(&mut text, &detailed);
    write_sums(&mut text, &view.workers);
    let left_out = [(String::new(), view.workers.len() - detailed.len())];
    let help = "Workers without series of their own. /metrics?workers=all has them.";
    write_metric(&mut text, "workers_left_out", "gauge", help, &left_out);
    text
}

fn write_failures(text: &mut String, workers: &[&WorkerStatus]) {
    let mut failed = Vec::new();
    let mut rests = Vec::new();
    for worker in workers {
        let Some(failures) = &worker.failing else { continue };
        let labels = worker_labels(worker.worker, &worker.name);
        let reason = &failures.reason[..failures.reason.floor_char_boundary(REASON_BYTES_MAX)];
        failed.push((format!("{{{labels},reason=\"{}\"}}", escaped(reason)), failures.tasks));
        rests.extend(failures.rest_ms.map(|ms| (format!("{{{labels}}}"), ms.div_ceil(1000))));
    }
    let help = "Tasks that the worker has failed since it last completed one, and that others completed.";
    write_metric(text, "worker_failed_tasks", "gauge", help, &failed);
    let help = "The time for which a worker that keeps failing gets no tasks.";
    write_metric(text, "worker_rest_seconds", "gauge", help, &rests);
}

/// The sums are gauges, because they fall when a worker leaves the list.
fn write_sums(text: &mut String, workers: &[WorkerStatus]) {
    let total = |value: fn(&WorkerStatus) -> u64| workers.iter().map(value).fold(0, u64::saturating_add);
    let mut sum = |name: &str, help: &str, value: fn(&WorkerStatus) -> u64| {
        write_metric(text, name, "gauge", help, &[(String::new(), total(value))]);
    };
    sum("workers_failing", "Workers that fail tasks that others complete.", |worker| {
        worker.failing.is_some().into()
    });
    sum("workers_resting", "Workers that get no tasks because they keep failing.", |worker| {
        worker.is_resting().into()
    });
    sum("workers_quarantined", "Workers with an engine, a core or a card in quarantine.", |worker| {
        (WorkerTrouble::of(worker) == Some(WorkerTrouble::Quarantined)).into()
    });
    sum("workers_leases", "Replicas under lease, of all workers.", |worker| worker.leases);
    sum("workers_ballots", "Counted ballots of all listed workers.", |worker| worker.ballots);
    sum("workers_dissents", "Their ballots against the accepted outcome.", |worker| worker.dissents);
    sum("workers_resident_bytes", "The resident memory of all workers.", |worker| {
        worker.load.as_ref().and_then(|load| load.resident_bytes).unwrap_or(0)
    });
    sum("workers_cores", "Cores that the workers may keep busy.", |worker| {
        worker.load.as_ref().map_or(0, |load| load.cores.into())
    });
    let busy = |load: &WorkerLoad| f64::from(load.cores) * f64::from(load.busy_permille.unwrap_or(0));
    let permille =
        workers.iter().filter_map(|worker| worker.load.as_ref()).fold(0.0, |sum, load| sum + busy(load));
    let help = "How many of these cores were busy in the last seconds.";
    write_metric(text, "workers_cores_busy", "gauge", help, &[(String::new(), permille / 1000.0)]);
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::cluster::made_up::{resting_worker, sound_worker};

    fn text_of(workers: Vec<WorkerStatus>, detail: WorkerDetail) -> String {
        let view = ClusterView { workers: workers.into(), ..ClusterView::default() };
        text(
            &view,
            &ExtraMetrics { entries: None, results_usage: None, response_time: Duration::ZERO },
            detail,
        )
    }

    fn assert_has(text: &str, lines: &[&str]) {
        for expected in lines {
            assert!(text.lines().any(|line| line == *expected), "{expected} is missing");
        }
    }

    #[test]
    fn a_failing_worker_has_its_reason_in_a_label_and_a_sound_one_has_no_such_series() {
        let text = text_of(vec![sound_worker(0), resting_worker(1, "no \"room\"\n")], WorkerDetail::Brief);
        let expected = [
            r#"quorate_worker_failed_tasks{worker="00000001",name="node-1",reason="no \"room\"\n"} 3"#,
            r#"quorate_worker_rest_seconds{worker="00000001",name="node-1"} 120"#,
            "quorate_workers_failing 1",
            "quorate_workers_resting 1",
        ];
        assert_has(&text, &expected);
        assert_eq!(text.matches("quorate_worker_failed_tasks{").count(), 1);
    }

    #[test]
    fn the_metrics_of_twenty_thousand_workers_stay_small_and_name_the_worst() {
        let outvoted = (0..19_000).map(|number| WorkerStatus { dissents: 1, ..sound_worker(number) });
        let resting = (19_000..20_000).map(|number| resting_worker(number, &"long ".repeat(200)));
        let text = text_of(outvoted.chain(resting).collect(), WorkerDetail::Brief);
        assert!(text.len() < 400_000, "{} bytes", text.len());
        let expected = [
            r#"quorate_workers{liveness="alive"} 20000"#,
            "quorate_workers_left_out 19744",
            "quorate_workers_resting 1000",
            "quorate_workers_ballots 40000",
            "quorate_workers_dissents 19000",
            "quorate_workers_cores 80000",
            "quorate_workers_cores_busy 20000",
        ];
        assert_has(&text, &expected);
        assert_eq!(text.matches("quorate_worker_rest_seconds{").count(), 256);
    }

    #[test]
    fn every_worker_has_series_in_a_smaller_cluster_and_on_request() {
        for (workers, detail, series) in [
            (4_096, WorkerDetail::Brief, 4_096),
            (4_097, WorkerDetail::Brief, 0),
            (4_097, WorkerDetail::All, 4_097),
        ] {
            let text = text_of((0..workers).map(sound_worker).collect(), detail);
            for name in ["quorate_worker_ballots_total{", "quorate_worker_cores{"] {
                assert_eq!(text.matches(name).count(), series, "{name} of {workers}");
            }
        }
    }
}
