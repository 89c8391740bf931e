//! Tests coordinator groups: jobs continue while any minority of the coordinators is killed, hangs or loses
//! its disk.

use std::fs;

use quorate_tests::{
    group::{CoordinatorGroup, write_checks},
    poll::Polling,
    process::{Process, TIMEOUT, command, run, run_server, succeeds, until},
};
use serde_json::Value;

/// The default number of times that the leader is killed. `QUORATE_KILLS` gives another.
const KILLS: usize = 10;

/// Starts submitting a job that [`write_checks`] has written.
fn submit(group: &CoordinatorGroup, name: &str) -> Process {
    Process::start(&mut group.client(&["submit", &format!("{name}.toml"), "--out", name]))
}

/// Asserts that the members' ledgers are valid, and waits until they have the same head. Followers learn of
/// commits slightly later than the leader.
fn assert_ledgers_converge(group: &CoordinatorGroup, members: &[usize]) -> Value {
    let mut polling = Polling::within(TIMEOUT);
    loop {
        let verified: Vec<Value> = members.iter().map(|number| group.verified(*number)).collect();
        assert!(verified.iter().all(|ledger| ledger["sound"] == true), "{verified:?}");
        let head = |ledger: &Value| ledger["found"]["head"].clone();
        if verified.iter().all(|ledger| head(ledger) == head(&verified[0])) {
            return head(&verified[0]);
        }
        assert!(polling.pause(), "{verified:?}");
    }
}

fn accepted_tasks(group: &CoordinatorGroup, name: &str) -> u64 {
    let jobs: Vec<Value> =
        serde_json::from_slice(&group.run_client(&["status", "--json"]).stdout).unwrap_or_default();
    let job = jobs.iter().find(|job| job["name"] == name);
    job.and_then(|job| job["progress"]["accepted"].as_u64()).unwrap_or(0)
}

#[test]
#[ignore = "long: some minutes beside other tests"]
fn the_leader_is_killed_repeatedly_and_nothing_acknowledged_is_lost() {
    let mut group = CoordinatorGroup::start(3);
    let _workers = group.workers(&["ada", "bea", "cid"]);
    let kills = std::env::var("QUORATE_KILLS").ok().and_then(|kills| kills.parse().ok()).unwrap_or(KILLS);
    for round in 0..kills {
        let name = format!("round-{round}");
        write_checks(group.folder(), &name, 200);
        let key = format!("rounds/{round}");
        succeeds(&group.run_client(&["propose", &key, "told"]));
        let mut running = submit(&group, &name);
        running.wait_for("200 tasks");
        // Alternate between killing before any verdict and after the first.
        if round % 2 == 1 {
            until(|| accepted_tasks(&group, &name), |accepted| *accepted > 0);
        }
        let leader = group.leader();
        group.kill(leader);
        let (code, messages) = running.wait();
        assert_eq!(code, Some(0), "{messages}");
        let answers = fs::read_to_string(group.folder().join(&name).join("value.txt")).expect("a value");
        assert_eq!(answers.lines().filter(|line| line.starts_with("true")).count(), 200, "{answers}");
        group.serve(leader, &[]);
    }
    for round in 0..kills {
        let name = format!("round-{round}");
        assert_eq!(succeeds(&group.run_client(&["get", &format!("rounds/{round}")])), "told");
        succeeds(&group.run_client(&["result", &name, "--out", &format!("{name}-again")]));
        let value = |out: &str| fs::read(group.folder().join(out).join("value.txt")).expect("a value");
        assert_eq!(value(&name), value(&format!("{name}-again")));
    }
    // Kill all at once. The last acknowledged write is durable on a majority.
    succeeds(&group.run_client(&["propose", "last", "told"]));
    (0..3).for_each(|number| group.kill(number));
    (0..3).for_each(|number| group.serve(number, &[]));
    assert_eq!(succeeds(&group.run_client(&["get", "last"])), "told");
    group.wait_for("all members have caught up", |members| {
        members.len() == 3 && members.iter().all(|member| member["reached"] == true && member["behind"] == 0)
    });
    assert_ledgers_converge(&group, &[0, 1, 2]);
    group.stop();
}

#[test]
fn a_leader_that_hung_through_an_election_serves_no_stale_value() {
    let mut group = CoordinatorGroup::start(3);
    let _workers = group.workers(&["ada", "bea", "cid"]);
    succeeds(&group.run_client(&["propose", "team/leader", "ada"]));
    let old = group.leader();
    group.process(old).suspend();
    group.wait_for("another member is the leader", |members| {
        members.iter().any(|member| member["leads"] == true && member["address"] != group.address(old))
    });
    succeeds(&group.run_client(&["propose", "team/leader", "bea"]));
    group.process(old).resume();
    // A client that knows only the old leader is redirected.
    let at = group.address(old).to_owned();
    assert_eq!(succeeds(&group.run_on_member(old, &["get", "team/leader", "--coordinator", &at])), "bea");
    write_checks(group.folder(), "after", 20);
    assert_eq!(submit(&group, "after").wait().0, Some(0));
    group.wait_for("it has caught up", |members| members.iter().all(|member| member["behind"] == 0));
    succeeds(&group.run_client(&["result", "after", "--out", "signed"]));
    let certificate = group.folder().join("signed/certificate.quorate");
    let verified = succeeds(&run(command("coordinator").arg("verify").arg(certificate)));
    assert!(verified.contains("3 of the 3 coordinators that share this ledger signed"), "{verified}");
    assert_ledgers_converge(&group, &[0, 1, 2]);
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "long: half a minute"]
fn with_clocks_an_hour_apart_jobs_finish_and_ledger_times_never_decrease() {
    let mut group = CoordinatorGroup::start_with_clocks(&[3600, 0, -3600]);
    let _workers = group.workers(&["ada", "bea", "cid"]);
    // Member 0 is the first leader. Its successor's clock is one or two hours behind.
    for round in 0..3 {
        let name = format!("round-{round}");
        write_checks(group.folder(), &name, 100);
        let mut running = submit(&group, &name);
        running.wait_for("100 tasks");
        let leader = group.leader();
        group.kill(leader);
        let (code, messages) = running.wait();
        assert_eq!(code, Some(0), "{messages}");
        group.serve(leader, &[]);
    }
    group.wait_for("all members have caught up", |members| {
        members.len() == 3 && members.iter().all(|member| member["reached"] == true && member["behind"] == 0)
    });
    assert_ledgers_converge(&group, &[0, 1, 2]);
    succeeds(&group.run_on_member(0, &["ledger", "export", "ledger.jsonl"]));
    let exported = fs::read_to_string(group.folder().join("ledger.jsonl")).expect("it was written");
    let lines = exported.lines().map(|line| serde_json::from_str::<Value>(line).expect("an object"));
    let times: Vec<u64> = lines.filter_map(|line| line["entry"]["at_ms"].as_u64()).collect();
    assert!(times.len() > 300 && times.is_sorted(), "{times:?}");
    let now = std::time::UNIX_EPOCH.elapsed().expect("after 1970").as_millis();
    assert!(times.last().is_some_and(|last| u128::from(*last) > now + 3_000_000), "no clock was ahead");
}

#[test]
fn a_question_on_a_members_machine_waits_for_the_next_leader() {
    let mut group = CoordinatorGroup::start(3);
    let alone = group.run_on_member(0, &["ask", "1 + 1 == 2"]);
    assert!(String::from_utf8_lossy(&alone.stderr).contains("has no workers"), "{alone:?}");
    let _workers = group.workers(&["ada", "bea", "cid"]);
    let leader = group.leader();
    group.kill(leader);
    let asked = group.run_on_member((leader + 1) % 3, &["ask", "2 + 2 == 4"]);
    assert!(succeeds(&asked).starts_with("true"), "{asked:?}");
    assert!(!String::from_utf8_lossy(&asked.stderr).contains("embedded"), "{asked:?}");
}

#[test]
fn a_question_to_a_group_counts_only_the_connected_workers() {
    let group = CoordinatorGroup::start(3);
    let workers = group.workers(&["ada", "bea", "cid"]);
    workers[2].terminate();
    let connected =
        || succeeds(&group.run_client(&["workers", "--json"])).matches("\"connected\":true").count();
    until(connected, |count| *count == 2);
    let asked = group.run_on_member(0, &["ask", "2 + 2 == 4"]);
    assert!(String::from_utf8_lossy(&asked.stderr).contains("which has 2 workers"), "{asked:?}");
}

#[test]
#[ignore = "long: half a minute"]
fn a_group_grows_and_shrinks_while_it_works() {
    let mut group = CoordinatorGroup::start(1);
    let _workers = group.workers(&["ada", "bea", "cid"]);
    write_checks(group.folder(), "first", 50);
    assert_eq!(submit(&group, "first").wait().0, Some(0));
    write_checks(group.folder(), "growing", 600);
    let growing = submit(&group, "growing");
    (1..5).for_each(|_| group.grow());
    assert_eq!(growing.wait().0, Some(0));
    write_checks(group.folder(), "shrinking", 600);
    let shrinking = submit(&group, "shrinking");
    for number in [0, 1] {
        let address = group.address(number).to_owned();
        succeeds(&group.run_client(&["members", "remove", &address]));
        let (code, messages) = group.wait_for_exit(number);
        assert!(code == Some(6) && messages.contains("taken out of its group"), "{messages}");
    }
    assert_eq!(shrinking.wait().0, Some(0));
    let members = group.members();
    assert_eq!(members.len(), 3, "{members:?}");
    group.wait_for("all members have caught up", |members| {
        members.iter().all(|member| member["behind"] == 0 && member["votes"] == true)
    });
    succeeds(&group.run_client(&["result", "first", "--out", "again"]));
    assert_ledgers_converge(&group, &[2, 3, 4]);
}

#[test]
#[ignore = "long: half a minute"]
fn a_job_survives_a_rolling_restart() {
    let mut group = CoordinatorGroup::start(3);
    let _workers = group.workers(&["ada", "bea", "cid"]);
    write_checks(group.folder(), "load", 3000);
    let mut load = submit(&group, "load");
    load.wait_for("3,000 tasks");
    // Restart the leader last.
    let leader = group.leader();
    for number in [(leader + 1) % 3, (leader + 2) % 3, leader] {
        group.process(number).interrupt();
        let (code, messages) = group.wait_for_exit(number);
        assert_eq!(code, Some(0), "{messages}");
        group.serve(number, &[]);
        group.wait_for("the member is back and has caught up", |members| {
            members.len() == 3
                && members.iter().all(|member| member["reached"] == true && member["behind"] == 0)
        });
    }
    let (code, messages) = load.wait();
    assert_eq!(code, Some(0), "{messages}");
    assert_ledgers_converge(&group, &[0, 1, 2]);
}

#[test]
fn a_non_voting_member_replicates_everything_and_votes_once_promoted() {
    let mut group = CoordinatorGroup::start(1);
    let _workers = group.workers(&["ada", "bea", "cid"]);
    let token = group.token();
    group.serve(1, &["--join", &token, "--without-vote"]);
    let backup = group.address(1).to_owned();
    let state = |members: &[Value]| members.iter().find(|member| member["address"] == *backup).cloned();
    group.wait_for("it follows", |members| state(members).is_some_and(|member| member["behind"] == 0));
    assert!(succeeds(&group.run_client(&["members"])).contains("stands by"));
    // Its absence blocks nothing, and it catches up when it returns.
    group.kill(1);
    let away = group.run_client(&["members", "promote", &backup]);
    assert!(String::from_utf8_lossy(&away.stderr).contains("is away"), "{away:?}");
    succeeds(&group.run_client(&["propose", "told/without", "it"]));
    write_checks(group.folder(), "without", 20);
    assert_eq!(submit(&group, "without").wait().0, Some(0));
    group.serve(1, &[]);
    group.wait_for("it has caught up", |members| {
        state(members).is_some_and(|member| member["behind"] == 0 && member["reached"] == true)
    });
    assert_eq!(state(&group.members()).expect("a member")["votes"], false);
    // The job's file arrives later, when the member fetches its missing blobs.
    let mut polling = Polling::within(TIMEOUT);
    while group.try_verify(1)["sound"] != true {
        assert!(polling.pause(), "{:?}", group.try_verify(1));
    }
    assert_ledgers_converge(&group, &[0, 1]);
    let nowhere = group.run_client(&["members", "promote", "127.0.0.1:1"]);
    assert!(String::from_utf8_lossy(&nowhere.stderr).contains(&backup), "{nowhere:?}");
    assert!(succeeds(&group.run_client(&["members", "promote", &backup])).contains("votes"));
    assert_eq!(state(&group.members()).expect("a member")["votes"], true);
    // With two voters, a majority needs both.
    group.kill(1);
    let address = group.address(0).to_owned();
    let alone = group.run_on_member(0, &["propose", "told/alone", "it", "--coordinator", &address]);
    assert!(!alone.status.success(), "{alone:?}");
}

#[test]
fn a_member_with_a_corrupt_disk_does_not_start_and_rejoins_with_an_empty_one() {
    let mut group = CoordinatorGroup::start(3);
    let _workers = group.workers(&["ada", "bea", "cid"]);
    // This value is large enough to be stored as a file next to the ledger.
    let digits = "name = \"digits\"\nkind = \"digits\"\n[digits]\nconstant = \"pi\"\ndecimals = 600_000\n";
    fs::write(group.folder().join("digits.toml"), digits).expect("writable");
    assert_eq!(submit(&group, "digits").wait().0, Some(0));
    let lost = (group.leader() + 1) % 3;
    group.kill(lost);
    let ledger = group.state_dir(lost).join("ledger.redb");
    let mut bytes = fs::read(&ledger).expect("a ledger");
    // Corrupt every copy of the first entry in the file.
    let offsets: Vec<usize> =
        (0..bytes.len() - 7).filter(|at| bytes[*at..].starts_with(b"Founded")).collect();
    assert!(!offsets.is_empty());
    for at in offsets {
        bytes[at] ^= 1;
    }
    fs::write(&ledger, bytes).expect("writable");
    group.free_port(lost);
    let refused = run_server(|| group.run_on_member(lost, &["serve", "--listen", group.address(lost)]));
    let messages = String::from_utf8_lossy(&refused.stderr);
    assert!(!refused.status.success() && messages.contains("damaged"), "{messages}");

    fs::remove_dir_all(group.state_dir(lost)).expect("it is there");
    let token = succeeds(&group.run_on_member((lost + 1) % 3, &["token", "--coordinator"]));
    group.serve(lost, &["--join", &token]);
    group.wait_for("it has caught up", |members| {
        members.len() == 3 && members.iter().all(|member| member["votes"] == true && member["behind"] == 0)
    });
    // The new member must get everything that the others have, including the long value.
    let outcomes = |number: usize| {
        let names = fs::read_dir(group.state_dir(number).join("outcomes")).into_iter().flatten();
        names.map(|entry| entry.expect("an entry").file_name()).collect::<Vec<_>>()
    };
    let mut polling = Polling::within(TIMEOUT);
    while outcomes(lost) != outcomes((lost + 1) % 3) || outcomes(lost).len() != 1 {
        assert!(polling.pause(), "the long value never arrived");
    }
    assert_ledgers_converge(&group, &[0, 1, 2]);
}

#[test]
fn without_a_majority_there_is_no_leader_until_a_survivor_starts_alone() {
    let mut group = CoordinatorGroup::start(3);
    succeeds(&group.run_client(&["propose", "team/leader", "ada"]));
    group
        .wait_for("all members have the value", |members| members.iter().all(|member| member["behind"] == 0));
    let leader = group.leader();
    let [lost, survivor] = [(leader + 1) % 3, (leader + 2) % 3];
    // A copy must not start with `--alone` while the group has a leader.
    succeeds(&group.run_on_member(lost, &["backup", "beside"]));
    let mut serve_copy = command("coordinator");
    serve_copy.args(["serve", "--listen", "127.0.0.1:0", "--state-dir", "beside", "--alone"]);
    let refused = run(serve_copy.current_dir(group.folder()));
    let messages = String::from_utf8_lossy(&refused.stderr);
    assert!(
        refused.status.code() == Some(2) && messages.contains("another coordinator of the group leads"),
        "{messages}"
    );
    group.kill(lost);
    // Two members have acknowledged this write, so the survivor has it, although it may never learn that it
    // was committed.
    succeeds(&group.run_client(&["propose", "team/leader", "bea"]));
    group.kill(leader);
    let address = group.address(survivor).to_owned();
    let asked = group.run_on_member(survivor, &["propose", "team/leader", "cid", "--coordinator", &address]);
    assert!(!asked.status.success(), "{asked:?}");
    group.kill(survivor);

    group.free_port(survivor);
    // A copy of the survivor's state does not start without `--alone`.
    succeeds(&group.run_on_member(survivor, &["backup", "copy"]));
    let mut serve = command("coordinator");
    serve.args(["serve", "--listen", &address, "--state-dir", "copy"]).current_dir(group.folder());
    let refused = run_server(|| run(&mut serve));
    let messages = String::from_utf8_lossy(&refused.stderr);
    assert!(refused.status.code() == Some(2) && messages.contains("--alone"), "{messages}");

    // A member that was interrupted while leaving its group also needs `--alone`, because its peers might
    // commit different entries.
    let member = group.state_dir(survivor).join("group/member.json");
    let mut membership: Value =
        serde_json::from_slice(&fs::read(&member).expect("a membership")).expect("JSON");
    membership["leaves"] = true.into();
    fs::write(&member, membership.to_string()).expect("writable");
    let refused = run_server(|| group.run_on_member(survivor, &["serve", "--listen", &address]));
    let messages = String::from_utf8_lossy(&refused.stderr);
    assert!(
        refused.status.code() == Some(2) && messages.contains("start it again with --alone"),
        "{messages}"
    );

    group.serve(survivor, &["--alone"]);
    let run_on_survivor = |arguments: &[&str]| succeeds(&group.run_on_member(survivor, arguments));
    assert_eq!(run_on_survivor(&["get", "team/leader"]), "bea");
    assert!(run_on_survivor(&["members"]).contains("is alone"));
}

#[test]
#[ignore = "long: half a minute"]
fn without_a_leader_a_survivor_serves_results_but_no_agreed_values() {
    let mut group = CoordinatorGroup::start(3);
    let workers = group.workers(&["ada", "bea", "cid"]);
    write_checks(group.folder(), "checks", 20);
    assert_eq!(submit(&group, "checks").wait().0, Some(0));
    succeeds(&group.run_client(&["propose", "team/leader", "ada"]));
    group
        .wait_for("all members have the value", |members| members.iter().all(|member| member["behind"] == 0));
    let leader = group.leader();
    let [lost, survivor] = [(leader + 1) % 3, (leader + 2) % 3];
    group.kill(lost);
    group.kill(leader);

    let read_stale = |arguments: &[&str]| {
        let output = group.run_on_member(survivor, arguments);
        let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(
            stderr.contains(&format!("the state of the follower at {}", group.address(survivor))),
            "{stderr}"
        );
        succeeds(&output)
    };
    let status = read_stale(&["status"]);
    assert!(status.contains("20/20") && status.contains("follows") && !status.contains("leads"), "{status}");
    read_stale(&["result", "checks", "--out", "again"]);
    let value = |out: &str| fs::read(group.folder().join(out).join("value.txt")).expect("a value");
    assert_eq!(value("checks"), value("again"));
    succeeds(&run(command("coordinator")
        .args(["verify", "again/certificate.quorate"])
        .current_dir(group.folder())));

    // A read of an agreed value is refused, because the other members may have committed a newer one.
    let refused = group.run_on_member(survivor, &["get", "team/leader"]);
    let messages = String::from_utf8_lossy(&refused.stderr);
    assert!(refused.status.code() == Some(4) && messages.contains("more than half"), "{messages}");
    drop(workers);
}

#[test]
fn over_slow_lossy_links_jobs_finish_with_few_elections() {
    let group = CoordinatorGroup::start_over_slow_wires(3);
    let _workers = group.workers(&["ada", "bea", "cid"]);
    write_checks(group.folder(), "slow", 300);
    let (code, messages) = submit(&group, "slow").wait();
    assert_eq!(code, Some(0), "{messages}");
    group.wait_for("all members have caught up", |members| {
        members.iter().all(|member| member["votes"] == true && member["behind"] == 0)
    });
    let terms: Vec<Value> = group.members().iter().map(|member| member["term"].clone()).collect();
    assert!(terms.iter().all(|term| term.as_u64().is_some_and(|term| term <= 3)), "{terms:?}");
    assert_ledgers_converge(&group, &[0, 1, 2]);
}
