//! Tests which faults cause an election, and how soon, in virtual time.

use std::time::Duration;

use openraft::{AsyncRuntime, async_runtime::WatchReceiver, raft::VoteRequest};

use super::{
    AppendNumber, SimGroup, Vote,
    runtime::{SeededRuntime, run},
};

const SEEDS: std::ops::Range<u64> = 0..20;

async fn pass_ms(time_ms: u64) {
    SeededRuntime::sleep(Duration::from_millis(time_ms)).await;
}

/// Returns a group that loses no messages. Member 1 leads it.
async fn settled_group(count: u64) -> SimGroup {
    let group = SimGroup::begin(count).await;
    group.links.heal();
    pass_ms(1000).await;
    group
}

fn highest_term(group: &SimGroup) -> u64 {
    let term = group.with(|members| {
        members.values().map(|member| member.raft.metrics().borrow_watched().current_term).max()
    });
    term.expect("a member runs")
}

/// Checks that `fault` causes so many `elections`, and that the group commits as soon as `fault` returns.
fn check<F: Future<Output = ()> + Send + 'static>(elections: u64, fault: fn(SimGroup) -> F) {
    for seed in SEEDS {
        run(seed, async move {
            let group = settled_group(if seed % 2 == 0 { 3 } else { 5 }).await;
            let term = highest_term(&group);
            fault(group.clone()).await;
            assert!(group.propose(7).await.is_some(), "seed {seed}: {:#?}", group.describe());
            assert_eq!(highest_term(&group), term + elections, "seed {seed}");
        });
    }
}

#[test]
fn a_dead_leader_is_replaced_in_one_election_within_a_second() {
    check(1, |group| async move {
        group.kill(1);
        pass_ms(1000).await;
    });
}

#[test]
fn members_that_all_restart_have_a_leader_within_a_second() {
    check(1, |group| async move {
        let numbers = group.roster().numbers.clone();
        for number in numbers {
            let disk = group.kill(number).expect("the member is running");
            group.start(number, disk).await;
        }
        pass_ms(1000).await;
    });
}

#[test]
fn a_follower_that_was_cut_off_deposes_nobody() {
    check(0, |group| async move {
        group.links.cut_off([2].into(), Duration::from_secs(6));
        pass_ms(8000).await;
    });
}

#[test]
fn followers_whose_disks_hang_do_not_blame_the_leader() {
    check(0, |group| async move {
        (2..=5).for_each(|number| group.hang(number, Duration::from_secs(6)));
        group.propose(1).await;
        pass_ms(6000).await;
    });
}

#[test]
fn a_leader_outlasts_a_slow_write() {
    check(0, |group| async move {
        group.hang(1, Duration::from_millis(1500));
        group.propose(1).await;
        pass_ms(2000).await;
    });
}

#[test]
fn a_leader_whose_disk_hangs_is_replaced() {
    for seed in SEEDS {
        run(seed, async move {
            let group = settled_group(3).await;
            group.hang(1, Duration::from_mins(1));
            group.propose(1).await;
            pass_ms(3000).await;
            let leader = group.raft(2).expect("the member is running").current_leader().await;
            assert!(matches!(leader, Some(2 | 3)), "seed {seed}: {:#?}", group.describe());
        });
    }
}

#[test]
fn a_leader_takes_a_proposal_while_no_majority_answers() {
    check(0, |group| async move {
        (2..=5).for_each(|number| group.hang(number, Duration::from_secs(6)));
        group.propose(1).await;
        let leader = group.raft(1).expect("the member is running");
        leader.client_write(AppendNumber { base: 1, number: 2 }).await.expect("the disks return");
    });
}

#[test]
fn soon_after_a_heartbeat_only_the_leader_votes() {
    for seed in SEEDS {
        run(seed, async move {
            let group = settled_group(3).await;
            let term = highest_term(&group);
            let last = group.raft(3).expect("the member is running").data_metrics().borrow_watched().last_log;
            for (voter, last, is_granted) in [(2, last, false), (1, None, false), (1, last, true)] {
                let raft = group.raft(voter).expect("the member is running");
                let response =
                    group::answer_vote(&raft, VoteRequest::new(Vote::new(term + 1, 3), last)).await;
                assert_eq!(
                    response.expect("it runs").vote_granted,
                    is_granted,
                    "seed {seed}: member {voter}"
                );
            }
        });
    }
}
