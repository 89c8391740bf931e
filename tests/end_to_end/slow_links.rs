//! Tests a group whose network becomes slow while it runs.

use quorate_tests::{group::CoordinatorGroup, process::succeeds};

fn promotes_writes_hands_over_and_fails_over(round_trip_ms: u64) {
    let mut group = CoordinatorGroup::start_over_slow_wires(2);
    let token = group.token();
    group.serve(2, &["--join", &token, "--without-vote"]);
    group.wait_for("the third has joined", |members| {
        members.len() == 3 && members.iter().all(|member| member["behind"] == 0)
    });
    group.set_round_trip_ms(round_trip_ms);
    succeeds(&group.run_client(&["members", "promote", group.address(2)]));
    succeeds(&group.run_client(&["propose", "colour", "green"]));
    succeeds(&group.run_client(&["members", "lead", group.address(2)]));
    group.kill(2);
    assert!(succeeds(&group.run_client(&["get", "colour"])).contains("green"));
}

#[test]
fn a_group_works_at_a_round_trip_of_180_ms() {
    promotes_writes_hands_over_and_fails_over(180);
}

#[test]
#[ignore = "long: over a minute"]
fn a_group_works_at_round_trips_of_360_and_600_ms() {
    promotes_writes_hands_over_and_fails_over(360);
    promotes_writes_hands_over_and_fails_over(600);
}
