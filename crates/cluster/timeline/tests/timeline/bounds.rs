//! Tests that memory and views stay bounded, and that merging loses no replica.

use proptest::prelude::*;
use timeline::{BARS_MAX, BARS_SHOWN_MAX};
use wire::{
    ids::JobId,
    timeline::{KEPT_MS, ReplicaState, TimelineBar},
};

use crate::cluster::{JOB, PlayedCluster, RIGHT, WRONG, ballot, key};

proptest! {
    #![proptest_config(test_scale::property(12))]

    #[test]
    fn merged_bars_count_every_replica_and_every_dissent(
        tasks in 1..9000_u64,
        took_ms in 0..60_u64,
        jobs in prop_oneof![Just(1_u64), 2..5000_u64],
        honest_run in prop_oneof![1..9_u64, 9..9000_u64],
    ) {
        let mut cluster = PlayedCluster::new();
        for task in 0..tasks {
            let job = JobId(u128::from(task % jobs).to_be_bytes());
            let digest = if task % honest_run == 0 { WRONG } else { RIGHT };
            cluster.run(&[ballot(job, task, 0, digest), ballot(job, task, 1, RIGHT)], took_ms);
        }
        let bars: Vec<TimelineBar> = cluster.view(2).lanes.into_iter().flat_map(|lane| lane.bars).collect();
        let count = |bar: &TimelineBar| bar.merged.map_or(1, |merged| merged.count);
        let leased_ms = |bar: &TimelineBar| bar.merged.map_or(bar.took_ms, |merged| merged.leased_ms);
        prop_assert!(bars.len() <= BARS_SHOWN_MAX);
        prop_assert_eq!(bars.iter().map(count).sum::<u64>(), 2 * tasks);
        prop_assert_eq!(bars.iter().map(leased_ms).sum::<u64>(), 2 * tasks * took_ms);
        prop_assert_eq!(bars.iter().filter(|bar| bar.state.is_wrong()).map(count).sum::<u64>(), tasks.div_ceil(honest_run));
    }
}

#[test]
fn a_thousand_workers_are_summed_up_and_their_one_dissenter_keeps_its_lane() {
    let mut cluster = PlayedCluster::new();
    for round in 0..200 {
        let digest = |worker| if (round, worker) == (7, 777) { WRONG } else { RIGHT };
        let task = |worker: u32| 1000 * round + u64::from(worker / 3);
        let ballots: Vec<_> =
            (0..1000).map(|worker| ballot(JOB, task(worker), worker, digest(worker))).collect();
        cluster.run(&ballots, 500);
        assert!(cluster.timeline.bar_count() <= BARS_MAX);
    }
    let view = cluster.view(1000);
    assert!(view.workers == 1000 && view.lanes.len() < 20 && view.sums.len() < 100);
    assert!(view.sums.iter().all(|sum| sum.counts.leased_ms == 1000 * sum.took_ms));
    assert_eq!(view.sums.iter().map(|sum| sum.counts.dissents).sum::<u64>(), 1);
    let lane = view.lanes.iter().find(|lane| lane.worker == key(777)).expect("the dissenter has a lane");
    assert_eq!(lane.bars.iter().find(|bar| bar.state.is_wrong()).and_then(|bar| bar.task), Some(7259));
    assert_eq!(cluster.states(7259), [ReplicaState::Dissents, ReplicaState::Agrees, ReplicaState::Agrees]);
    cluster.pass(KEPT_MS);
    assert_eq!(cluster.timeline.bar_count(), 0);
}
