//! Tests failure detection: when a silent worker becomes suspect, which leases it keeps, and that a returning
//! worker gets its corrections first.

use job::policy::{Electorate, Policy};
use proptest::prelude::*;
use record::verdict::Verdict;
use vote::{
    Input,
    liveness::{FailureDetector, LivenessConfig},
};
use wire::{
    identity::NodeId,
    limits::SUSPICION_THRESHOLD_MAX,
    status::{JobState, Liveness},
};

use super::cluster::{FakeBehaviour, JOB, SentKind, VoteCluster, truth};

fn with_failure_detection() -> VoteCluster {
    VoteCluster::with_liveness(false, 1, Some(LivenessConfig::default()))
}

fn liveness_of(cluster: &VoteCluster, id: NodeId) -> Liveness {
    cluster
        .machine
        .workers()
        .find(|(worker, _)| *worker == id)
        .map(|(_, record)| record.liveness)
        .expect("known")
}

fn leases_of(cluster: &VoteCluster, id: NodeId) -> u64 {
    cluster
        .machine
        .workers()
        .find(|(worker, _)| *worker == id)
        .map(|(_, record)| record.leases)
        .expect("known")
}

/// The tail probability of the standard normal distribution beyond `z`, by Simpson's rule. It is slow, but
/// independent of the detector's table.
fn normal_tail(z: f64) -> f64 {
    let steps = 20_000_u32;
    let end = z + 12.0;
    let width = (end - z) / f64::from(steps);
    let density = |x: f64| (-x * x / 2.0).exp() / (2.0 * std::f64::consts::PI).sqrt();
    let sum: f64 = (0..=steps)
        .map(|step| {
            let weight = if step == 0 || step == steps {
                1.0
            } else if step % 2 == 1 {
                4.0
            } else {
                2.0
            };
            weight * density(f64::from(step).mul_add(width, z))
        })
        .sum();
    sum * width / 3.0
}

#[test]
fn a_worker_is_suspect_when_phi_reaches_the_threshold() {
    for threshold in 1..=SUSPICION_THRESHOLD_MAX {
        let config = LivenessConfig::new(1_000, threshold);
        // Without samples, the detector uses a pause of two heartbeats, a mean of one and a deviation of a
        // quarter.
        let silence_ms = FailureDetector::new(config, 0).silence_ms();
        #[expect(clippy::cast_precision_loss, reason = "at most a few thousand milliseconds")]
        let z = (silence_ms - 3_000) as f64 / 250.0;
        let phi = -normal_tail(z).log10();
        assert!((phi - f64::from(threshold)).abs() < 0.05, "threshold {threshold}: phi is {phi}");
    }
}

/// The timeout by the paper's formula, in floating point, over the last 64 intervals.
#[expect(clippy::cast_precision_loss, reason = "at most a few thousand milliseconds")]
fn reference_silence_ms(intervals_ms: &[u64], config: LivenessConfig) -> f64 {
    let heartbeat_ms = config.heartbeat_ms() as f64;
    let samples: Vec<f64> = intervals_ms
        .iter()
        .map(|ms| *ms as f64)
        .filter(|ms| *ms >= heartbeat_ms / 4.0)
        .map(|ms| ms.min(4.0 * heartbeat_ms))
        .collect();
    let window = &samples[samples.len().saturating_sub(64)..];
    let count = window.len().max(1) as f64;
    let mean = window.iter().sum::<f64>() / count;
    let deviation = (window.iter().map(|ms| (ms - mean).powi(2)).sum::<f64>() / count).sqrt();
    2.0 * heartbeat_ms + mean.max(heartbeat_ms) + 5.612 * deviation.max(heartbeat_ms / 4.0)
}

proptest! {
    #![proptest_config(test_scale::property(256))]

    /// The integer timeout matches the paper's formula to within a few milliseconds of rounding.
    #[test]
    fn the_silence_follows_mean_and_deviation_of_the_window(
        intervals_ms in prop::collection::vec(0u64..9_000, 0..200),
    ) {
        let rhythm = LivenessConfig::default();
        let mut watch = FailureDetector::new(rhythm, 5);
        let mut now_ms = 5;
        for interval_ms in &intervals_ms {
            now_ms += interval_ms;
            watch.record_message(now_ms);
        }
        #[expect(clippy::cast_precision_loss, reason = "at most a few thousand milliseconds")]
        let silence_ms = watch.silence_ms() as f64;
        prop_assert!((silence_ms - reference_silence_ms(&intervals_ms, rhythm)).abs() < 12.0);
        prop_assert_eq!(watch.suspect_at_ms(), now_ms + watch.silence_ms());
        prop_assert!((rhythm.silence_ms_min()..=rhythm.silence_ms_max()).contains(&watch.silence_ms()));
    }

    /// Steady heartbeats with bounded jitter never raise suspicion; a burst of messages between them changes nothing.
    #[test]
    fn a_worker_with_steady_heartbeats_is_never_suspected(
        heartbeat_ms in 100u64..5_000,
        threshold in 1u8..=16,
        jitters in prop::collection::vec(0u64..1_000, 1..300),
        bursts in any::<bool>(),
    ) {
        let rhythm = LivenessConfig::new(heartbeat_ms, threshold);
        let mut watch = FailureDetector::new(rhythm, 0);
        let mut now_ms = 0;
        for jitter in jitters {
            // A heartbeat may be up to two intervals late, which is the tolerated pause.
            now_ms += heartbeat_ms + 2 * heartbeat_ms * jitter / 1_000;
            prop_assert!(watch.suspect_at_ms() > now_ms);
            for step in 0..if bursts { 20 } else { 1 } {
                watch.record_message(now_ms + step);
            }
        }
    }

    /// Whatever its history, a silent worker becomes suspect within the upper bound and goes on standby
    /// within twice that. A silence below the lower bound is never suspicious, which limits the rate of
    /// suspicions.
    #[test]
    fn a_silent_worker_is_found_within_the_bound_and_flapping_is_bounded(
        gaps_ms in prop::collection::vec(0u64..60_000, 0..60),
    ) {
        let rhythm = LivenessConfig::default();
        let mut cluster = VoteCluster::with_liveness(false, 1, Some(rhythm));
        let id = cluster.add("a", FakeBehaviour::Silent);
        for gap_ms in gaps_ms {
            cluster.pass_ms(gap_ms);
            cluster.handle(Input::Heartbeat { worker: id, in_progress: Vec::new() }).expect("it is known");
            prop_assert_eq!(liveness_of(&cluster, id), Liveness::Alive);
        }
        let suspicions = cluster.liveness_changes.iter().filter(|(_, _, liveness)| *liveness == Liveness::Suspect).count();
        prop_assert!(suspicions as u64 <= cluster.now_ms / rhythm.silence_ms_min());
        let silent_since_ms = cluster.now_ms;
        cluster.pass_ms(2 * rhythm.silence_ms_max());
        prop_assert_eq!(liveness_of(&cluster, id), Liveness::Standby);
        let suspected = cluster.liveness_changes.iter().filter(|(_, _, liveness)| *liveness == Liveness::Suspect);
        let suspected_ms = suspected.map(|(at_ms, ..)| *at_ms).max().expect("it was suspected first");
        prop_assert!(suspected_ms <= silent_since_ms + rhythm.silence_ms_max());
        prop_assert_eq!(cluster.machine.next_timeout_ms(), None, "a worker on standby needs no timer");
    }
}

#[test]
fn a_suspect_keeps_its_leases_and_gets_no_new_ones() {
    let mut cluster = with_failure_detection();
    let silent = cluster.add("a", FakeBehaviour::Silent);
    cluster.submit(Policy { quorum: 1, replicas: 1, tolerate: 0, ..Policy::default() }, 1);
    cluster.pass_ms(LivenessConfig::default().silence_ms_min());
    assert_eq!(liveness_of(&cluster, silent), Liveness::Suspect);
    assert_eq!(leases_of(&cluster, silent), 1, "a suspect keeps its lease");
    cluster.handle(Input::JobAbandoned { job: JOB }).expect("it is known");
    let again = wire::ids::JobId([8; 16]);
    cluster.submit_as(again, Policy::default(), 1);
    assert_eq!(leases_of(&cluster, silent), 0, "a suspect gets no new lease");
    let waiting = cluster.machine.progress(again).and_then(|progress| progress.waiting);
    assert_eq!(waiting.as_deref(), Some("the only worker here has fallen silent"));
    cluster.handle(Input::Heartbeat { worker: silent, in_progress: Vec::new() }).expect("it is known");
    assert_eq!(liveness_of(&cluster, silent), Liveness::Alive);
    assert_eq!(leases_of(&cluster, silent), 1);
}

#[test]
fn the_task_of_a_worker_on_standby_goes_to_another_long_before_its_lease_ends() {
    let mut cluster = with_failure_detection();
    let silent = cluster.add("a", FakeBehaviour::Silent);
    cluster.add("b", FakeBehaviour::Honest);
    cluster.submit(Policy { quorum: 2, replicas: 2, ..Policy::default() }, 1);
    while cluster.deliver_one() {}
    cluster.add("c", FakeBehaviour::Honest);
    assert_eq!(cluster.over, None, "the seat is taken");
    cluster.run();
    assert_eq!(cluster.verdicts[&0], Verdict::Accepted(truth(0)));
    assert_eq!(liveness_of(&cluster, silent), Liveness::Standby);
    assert!(cluster.now_ms < Policy::default().lease_ms / 4, "after {} ms", cluster.now_ms);
}

#[test]
fn a_worker_back_from_standby_resumes_leases_that_were_not_reassigned() {
    let mut cluster = with_failure_detection();
    let silent = cluster.add("a", FakeBehaviour::Silent);
    cluster.submit(Policy { quorum: 1, replicas: 1, tolerate: 0, ..Policy::default() }, 1);
    let (_, replica, formula) = cluster.leases[0];
    cluster.pass_ms(30_000);
    assert_eq!((liveness_of(&cluster, silent), leases_of(&cluster, silent)), (Liveness::Standby, 0));
    cluster
        .handle(Input::Heartbeat { worker: silent, in_progress: vec![(replica, 500)] })
        .expect("the heartbeat is valid");
    assert_eq!(leases_of(&cluster, silent), 1);
    assert_eq!((cluster.leases.len(), cluster.cancelled.len()), (1, 0), "the same lease is resumed");
    let ballot = cluster.ballot(silent, replica, formula, truth(0));
    cluster.cast(ballot).expect("the lease is out");
    assert_eq!(cluster.verdicts[&0], Verdict::Accepted(truth(0)));
}

#[test]
fn a_returning_worker_gets_its_corrections_before_new_leases() {
    for reconnects in [false, true] {
        let mut cluster = with_failure_detection();
        let liar = cluster.add("a", FakeBehaviour::Lies(1));
        cluster.submit(Policy::default(), 1);
        while cluster.deliver_one() {}
        cluster.worker(liar).behaviour = FakeBehaviour::Silent;
        cluster.pass_ms(30_000);
        assert_eq!(liveness_of(&cluster, liar), Liveness::Standby);
        if reconnects {
            cluster.disconnect(liar);
        }
        cluster.add("b", FakeBehaviour::Honest);
        cluster.add("c", FakeBehaviour::Honest);
        cluster.run();
        assert_eq!(cluster.over, Some(JobState::Reconciled), "the job does not wait for a worker on standby");
        // Submit more work than the other workers can take, so that some is left for the returning worker.
        let more = wire::ids::JobId([8; 16]);
        cluster.submit_as(more, Policy { quorum: 3, ..Policy::default() }, 200);
        let before = cluster.sent.len();
        cluster.worker(liar).behaviour = FakeBehaviour::Honest;
        if reconnects {
            cluster.join(liar);
        } else {
            cluster.handle(Input::Heartbeat { worker: liar, in_progress: Vec::new() }).expect("it is known");
        }
        let sent = |cluster: &VoteCluster| -> Vec<SentKind> {
            cluster.sent[before..]
                .iter()
                .filter(|(worker, _)| *worker == liar)
                .map(|(_, sent)| *sent)
                .collect()
        };
        assert_eq!(sent(&cluster), [SentKind::Correction], "the correction comes first");
        while cluster.deliver_one() {}
        assert_eq!(cluster.worker(liar).stored[&0], truth(0));
        assert_eq!(sent(&cluster)[1], SentKind::Lease, "then work");
        assert_eq!(cluster.machine.progress(JOB).map(|progress| progress.corrections), Some(1));
    }
}

#[test]
fn a_worker_that_never_acknowledges_gets_leases_after_the_deadline() {
    let mut cluster = with_failure_detection();
    let liar = cluster.add("a", FakeBehaviour::Lies(1));
    cluster.submit(Policy::default(), 1);
    while cluster.deliver_one() {}
    cluster.disconnect(liar);
    cluster.add("b", FakeBehaviour::Honest);
    cluster.add("c", FakeBehaviour::Honest);
    cluster.run();
    cluster.worker(liar).behaviour = FakeBehaviour::Silent;
    cluster.join(liar);
    cluster.submit_as(wire::ids::JobId([8; 16]), Policy { quorum: 3, ..Policy::default() }, 1);
    assert_eq!(leases_of(&cluster, liar), 0);
    for _ in 0..70 {
        cluster.pass_ms(1_000);
        cluster.handle(Input::Heartbeat { worker: liar, in_progress: Vec::new() }).expect("it is known");
    }
    assert_eq!(leases_of(&cluster, liar), 1);
}

#[test]
fn an_electorate_of_all_counts_only_live_workers() {
    let mut cluster = with_failure_detection();
    for number in 0..7 {
        cluster.add("x", if number < 3 { FakeBehaviour::Silent } else { FakeBehaviour::Honest });
    }
    cluster.pass_ms(LivenessConfig::default().silence_ms_min());
    cluster.submit(Policy { electorate: Electorate::All, ..Policy::default() }, 1);
    assert_eq!(cluster.leases.len(), 4, "three are suspect");
    cluster.run();
    assert_eq!(cluster.verdicts[&0], Verdict::Accepted(truth(0)));
}

#[test]
fn a_coordinator_that_slept_does_not_blame_its_workers() {
    let mut cluster = with_failure_detection();
    let worker = cluster.add("a", FakeBehaviour::Silent);
    cluster.now_ms += 3_600_000;
    cluster.machine.handle_timeout(cluster.now_ms);
    assert_eq!(liveness_of(&cluster, worker), Liveness::Alive);
    cluster.pass_ms(2 * LivenessConfig::default().silence_ms_min());
    assert_eq!(liveness_of(&cluster, worker), Liveness::Standby, "failure detection still works");
}

#[test]
fn liveness_does_not_affect_standing() {
    let mut cluster = with_failure_detection();
    let silent = cluster.add("a", FakeBehaviour::Silent);
    cluster.submit(Policy::default(), 1);
    cluster.pass_ms(60_000);
    let (_, record) = cluster.machine.workers().find(|(id, _)| *id == silent).expect("known");
    assert_eq!(record.liveness, Liveness::Standby);
    assert_eq!((record.ballots, record.dissents, record.equivocations), (0, 0, 0));
}
