//! Tests when a participant is overdue.

use proptest::prelude::*;
use shards::{Heartbeats, LOOK_INTERVAL_MS};
use wire::identity::NodeId;

const ADA: NodeId = NodeId([1; 32]);
const TTL_MS: u64 = 3000;

/// Looks at regular intervals, and returns the first time at which the participant is overdue.
fn first_overdue_ms(heartbeats: &mut Heartbeats, from_ms: u64) -> u64 {
    let mut looks = (0..1000).map(|look| from_ms + look * LOOK_INTERVAL_MS);
    looks.find(|now_ms| heartbeats.overdue(*now_ms) == [ADA]).expect("it falls silent")
}

fn heard_at(now_ms: u64) -> Heartbeats {
    let mut heartbeats = Heartbeats::new([], 0);
    heartbeats.hear(ADA, TTL_MS, now_ms);
    heartbeats
}

#[test]
fn a_silent_participant_is_overdue_at_the_first_look_after_its_time_to_live() {
    let mut heartbeats = heard_at(60_000);
    assert_eq!(first_overdue_ms(&mut heartbeats, 60_000), 60_000 + TTL_MS + LOOK_INTERVAL_MS);
    heartbeats.forget(ADA);
    assert_eq!(heartbeats.overdue(63_200), []);
}

#[test]
fn a_leader_that_is_new_or_was_suspended_grants_more_than_a_time_to_live() {
    let fresh_ms = first_overdue_ms(&mut Heartbeats::new([(ADA, TTL_MS)], 0), 0);
    assert!(fresh_ms > 2 * TTL_MS, "{fresh_ms}");
    assert_eq!(first_overdue_ms(&mut heard_at(0), 60_000), 60_000 + fresh_ms);
}

#[test]
fn short_stalls_of_the_leader_delay_the_end_but_do_not_prevent_it() {
    let mut heartbeats = heard_at(0);
    let overdue_ms = (1..100).map(|stall| stall * 1500).find(|now_ms| heartbeats.overdue(*now_ms) == [ADA]);
    assert!(overdue_ms > Some(2 * TTL_MS), "{overdue_ms:?}");
}

proptest! {
    #![proptest_config(test_scale::property(256))]

    #[test]
    fn nobody_is_overdue_within_its_time_to_live(steps in prop::collection::vec((0..400_u64, 0..40_u8), 1..200)) {
        let mut heartbeats = Heartbeats::new([(ADA, TTL_MS)], 0);
        let mut now_ms = 0;
        let mut heard_ms = 0;
        for (gap_ms, action) in steps {
            now_ms += gap_ms;
            match action {
                0 => {
                    heartbeats.hear(ADA, TTL_MS, now_ms);
                    heard_ms = now_ms;
                }
                1 => heartbeats.hear(NodeId([2; 32]), u64::from(u32::MAX), now_ms),
                _ => prop_assert!(heartbeats.overdue(now_ms).is_empty() || now_ms > heard_ms + TTL_MS),
            }
        }
    }
}
