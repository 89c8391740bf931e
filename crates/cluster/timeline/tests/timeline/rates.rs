//! Tests the rates of jobs and workers. Each task has 6,000 values.

use wire::load::WorkRate;

use crate::cluster::{JOB, PlayedCluster, RIGHT, ballot, key};

fn text(rates: &[WorkRate]) -> String {
    rates.iter().map(WorkRate::to_string).collect()
}

#[test]
fn a_job_counts_each_task_once_and_has_no_rate_when_it_rests() {
    let mut cluster = PlayedCluster::new();
    for task in 0..100 {
        let workers = if task % 2 == 0 { [0, 1, 2] } else { [0, 1, 3] };
        cluster.run(&workers.map(|worker| ballot(JOB, task, worker, RIGHT)), 500);
    }
    assert_eq!(text(&cluster.timeline.job_rates(JOB)), "12.0 k values/s");
    assert_eq!(text(&cluster.timeline.worker_rates(key(3))), "6.0 k values/s");
    cluster.pass(5000);
    assert_eq!(cluster.timeline.job_rates(JOB), []);
    assert_eq!(cluster.timeline.worker_rates(key(3)), []);
}

#[test]
fn a_long_task_advances_with_its_majority_whatever_one_worker_claims() {
    let mut cluster = PlayedCluster::new();
    let ballots = [0, 1, 2].map(|worker| ballot(JOB, 0, worker, RIGHT));
    cluster.lease(&ballots);
    for second in 1..=5 {
        for (ballot, permille) in ballots.iter().zip([u16::MAX, 10 * second, second]) {
            cluster.timeline.report(ballot.worker, ballot.replica, permille, None, None, cluster.now_ms);
        }
        cluster.pass(1000);
    }
    assert_eq!(text(&cluster.timeline.job_rates(JOB)), "60.0 values/s");
    assert_eq!(text(&cluster.timeline.worker_rates(key(2))), "6.0 values/s");
}
