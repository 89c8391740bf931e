//! Tests a ledger with a limit: old entries expire, and members, standbys, backups, values and jobs keep working.

use std::{fs, path::Path, process::Output};

use client::{Client, Target, exit::CommandError};
use futures_util::{StreamExt, TryStreamExt, stream};
use quorate_tests::{
    cluster::{Cluster, last_json},
    group::CoordinatorGroup,
    process::{Process, command, printed, run, succeeds, until},
    slow_wire::DELAY_MS,
};
use record::agreed::Proposal;
use transport::identity;

pub(crate) const LIMIT: &str = "1MB";
pub(crate) const LIMIT_KEY: &str = "cluster/keep-ledger";
/// What a coordinator logs after a round of the expiry, and before it replaces its ledger.
pub(crate) const HAVE_EXPIRED: &str = "entries have expired";
pub(crate) const IS_REPLACED: &str = "fetching what is kept";
/// The values of a flood exceed [`LIMIT`], and make Raft take a snapshot.
const FLOOD_WRITES: u32 = 1500;
const VALUE_BYTES: usize = 3000;
const SEARCH: &str = "first(p in 4000.. if is_prime(p): powmod(2, p - 1, p^2) == 1)";

/// Returns a text that does not compress.
fn noise(seed: u32, length_bytes: usize) -> String {
    let mut bytes = vec![0; length_bytes / 4 * 3];
    blake3::Hasher::new().update(&seed.to_le_bytes()).finalize_xof().fill(&mut bytes);
    data_encoding::BASE64.encode(&bytes)
}

fn write_values(addresses: &str, state_dir: &Path, count: u32, keys: u32) -> Result<(), CommandError> {
    let target = Target::of_owner(addresses.to_owned(), &identity::load_or_create(state_dir)?, None);
    tokio::runtime::Runtime::new().expect("a runtime").block_on(async {
        let client = &Client::connect(&target).await?;
        let write = |number: u32| async move {
            let value = Some(noise(number, VALUE_BYTES));
            client
                .propose(Proposal { key: format!("flood/{}", number % keys), value, if_version: None })
                .await
                .map(drop)
        };
        stream::iter(0..count).map(Ok).try_for_each_concurrent(32, write).await
    })
}

/// Overwrites a few keys until all earlier entries are due to expire.
pub(crate) fn flood(group: &CoordinatorGroup) {
    let addresses = [0, 1, 2].map(|member| group.address(member)).join(",");
    // Slow wires would take minutes for this much.
    group.set_round_trip_ms(0);
    until(|| write_values(&addresses, &group.state_dir(0), FLOOD_WRITES, 4), Result::is_ok).expect("checked");
    group.set_round_trip_ms(2 * DELAY_MS);
}

/// Writes and lets entries expire, until the member `absent` cannot catch up from the others' logs or entries. Returns a position
/// that has expired. The ledger must have a limit.
pub(crate) fn leave_behind(group: &mut CoordinatorGroup, absent: usize) -> u64 {
    let early = size(&group.state_dir(group.leader())) + u64::from(FLOOD_WRITES / 2);
    flood(group);
    flood(group);
    restart_others(group, absent, early);
    early
}

/// Kills and restarts all members but one, which drops the part of Raft's log that they hold only in memory. Then waits until
/// `position` has expired on them.
pub(crate) fn restart_others(group: &mut CoordinatorGroup, absent: usize, position: u64) {
    for member in [1, 2].map(|other| (absent + other) % 3) {
        group.kill(member);
        group.serve(member, &[]);
        wait_for_base(&group.state_dir(member), position);
    }
}

fn flood_alone(cluster: &Cluster) {
    write_values(cluster.address(), &cluster.state_dir(), FLOOD_WRITES / 2, 4).expect("the writes are taken");
}

fn locally(state_dir: &Path, arguments: &[&str]) -> Output {
    let folder = state_dir.parent().expect("a folder of the test");
    run(command("coordinator").args(arguments).arg("--state-dir").arg(state_dir).current_dir(folder))
}

pub(crate) fn size(state_dir: &Path) -> u64 {
    last_json(&succeeds(&locally(state_dir, &["ledger", "head"])))["head"]["tree"]["size"]
        .as_u64()
        .expect("a size")
}

/// Waits until a coordinator has a sound ledger whose base is beyond `position`.
pub(crate) fn wait_for_base(state_dir: &Path, position: u64) {
    let verify = || {
        serde_json::from_slice::<serde_json::Value>(
            &locally(state_dir, &["ledger", "verify", "--json"]).stdout,
        )
        .ok()
    };
    until(verify, |verified| {
        verified
            .as_ref()
            .is_some_and(|it| it["sound"] == true && it["found"]["expired"]["base"].as_u64() > Some(position))
    });
}

fn assert_expired(output: &Output) {
    assert!(
        !output.status.success() && printed(output).contains("expired under `keep-ledger`"),
        "{output:?}"
    );
}

fn verify_certificate(folder: &Path, results: &str) -> Output {
    run(command("coordinator").arg("verify").arg(folder.join(results).join("certificate.quorate")))
}

#[test]
#[ignore = "long: half a minute"]
fn members_return_and_join_after_their_entries_have_expired_beside_an_open_search() {
    let mut group = CoordinatorGroup::start(3);
    group.kill(2);
    let workers = group.workers(&["ada", "bea", "cai"]);
    fs::write(group.folder().join("endless.txt"), SEARCH).expect("writable");
    fs::write(group.folder().join("list.txt"), "2 + 2 == 4\n").expect("writable");
    succeeds(&group.run_client(&["propose", "team/leader", "ada"]));
    succeeds(&group.run_client(&["submit", "list.txt", "--out", "first"]));
    succeeds(&group.run_client(&["submit", "--detach", "endless.txt"]));
    until(|| printed(&group.run_client(&["status"])), |status| status.contains("up to p = "));
    drop(workers);
    succeeds(&group.run_client(&["propose", LIMIT_KEY, LIMIT]));
    let early = leave_behind(&mut group, 2);

    group.serve(2, &[]);
    group.process(2).wait_until_printed(IS_REPLACED);
    group.grow();
    for member in [2, 3] {
        wait_for_base(&group.state_dir(member), early);
        let lead = || group.run_client(&["members", "lead", group.address(member)]);
        until(lead, |output| output.status.success());
        until(|| group.leader(), |leader| *leader == member);
        assert_eq!(succeeds(&group.run_client(&["get", "team/leader"])), "ada");
        succeeds(&group.run_client(&["result", "list", "--out", "again"]));
        succeeds(&verify_certificate(group.folder(), "again"));
    }
    succeeds(&verify_certificate(group.folder(), "first"));
    succeeds(&group.run_client(&["abandon", "endless"]));
    let result = printed(&group.run_client(&["result", "endless", "--out", "search"]));
    let verified = printed(&verify_certificate(group.folder(), "search"));
    assert!(verified.contains("up to p = "), "{result}\n{verified}");
}

#[test]
fn what_has_expired_is_told_as_expired_and_a_standby_and_a_backup_go_on() {
    let mut cluster = Cluster::start();
    let state_dir = cluster.state_dir();
    succeeds(&locally(&state_dir, &["backup", "standby"]));
    let workers = cluster.honest_workers(&["ada", "bea", "cai"]);
    fs::write(cluster.folder().join("list.txt"), "2 + 2 == 4\n").expect("writable");
    succeeds(&cluster.run_client(&["propose", "team/leader", "ada"]));
    succeeds(&cluster.run_client(&["submit", "list.txt", "--out", "saved"]));
    succeeds(&cluster.run_client(&["forget", "list"]));
    drop(workers);
    flood_alone(&cluster);
    assert!(
        !succeeds(&locally(&state_dir, &["ledger", "verify"])).contains("expired"),
        "nothing expires unasked"
    );
    assert!(printed(&cluster.run_client(&["propose", LIMIT_KEY, "10kB"])).contains("at least 1.0 MB"));
    succeeds(&cluster.run_client(&["propose", LIMIT_KEY, LIMIT]));
    cluster.coordinator().wait_for(HAVE_EXPIRED);

    until(|| printed(&cluster.run_client(&["status"])), |status| status.contains("have expired"));
    for job in ["list", "older", &"0".repeat(32)] {
        assert_expired(&cluster.run_client(&["result", job]));
        assert_expired(&locally(&state_dir, &["ledger", "show", "--job", job]));
    }
    let compared = locally(&state_dir, &["ledger", "consistency", "200", &size(&state_dir).to_string()]);
    assert_expired(&compared);
    assert_ne!(compared.status.code(), Some(1), "this is no fork");
    for arguments in [&["ledger", "show"][..], &["ledger", "export", "-"], &["ledger", "verify"]] {
        let output = locally(&state_dir, arguments);
        assert!(output.status.success() && printed(&output).contains("have expired"), "{arguments:?}");
    }
    succeeds(&verify_certificate(cluster.folder(), "saved"));
    until(|| fs::read_dir(state_dir.join("ledger.files")).expect("a folder").count(), |files| *files == 0);

    let mut serve = command("coordinator");
    serve.args(["serve", "--log", "info", "--state-dir", "standby", "--standby-of", cluster.address()]);
    let mut standby = Process::start(serve.current_dir(cluster.folder()));
    standby.wait_for("standing by");
    let early = size(&state_dir);
    flood_alone(&cluster);
    until(|| size(&cluster.folder().join("standby")), |copied| *copied == size(&state_dir));
    standby.interrupt();
    assert_eq!(standby.wait().0, Some(0));
    succeeds(&locally(&state_dir, &["backup", "copy"]));
    for copy in ["standby", "copy"] {
        cluster.replace_coordinator(copy);
        assert_eq!(succeeds(&cluster.run_client(&["get", "team/leader"])), "ada");
        wait_for_base(&cluster.folder().join(copy), early);
    }
}

#[test]
fn when_needed_entries_fill_the_limit_the_oldest_jobs_go_and_then_writes_are_refused() {
    let mut cluster = Cluster::start_with(&["--keep-ledger", LIMIT]);
    let _workers = cluster.honest_workers(&["ada", "bea", "cai"]);
    let submit = |name: &str, kilobytes: usize| {
        let comments = format!("# {name:97}\n").repeat(10 * kilobytes);
        fs::write(cluster.folder().join(name), comments + "2 + 2 == 4\n").expect("writable");
        cluster.run_client(&["submit", name])
    };
    assert!(printed(&submit("long.txt", 1200)).contains("does not fit the ledger's limit"));
    succeeds(&submit("older.txt", 450));
    flood_alone(&cluster);
    wait_for_base(&cluster.state_dir(), 0);
    succeeds(&cluster.run_client(&["result", "older"]));
    succeeds(&submit("newest.txt", 380));
    flood_alone(&cluster);
    until(|| printed(&cluster.run_client(&["result", "older"])), |said| said.contains("has expired"));

    let fill =
        || write_values(cluster.address(), &cluster.state_dir(), 400, 400).map_err(|error| error.to_string());
    let refusal = until(fill, Result::is_err).expect_err("checked");
    assert!(refusal.contains("cannot expire") && refusal.contains(LIMIT_KEY), "{refusal}");
    assert!(printed(&cluster.run_client(&["status"])).contains("lists exceed that by"));
    succeeds(&cluster.run_client(&["result", "newest"]));
    succeeds(&cluster.run_client(&["get", "flood/0"]));
    succeeds(&cluster.run_client(&["propose", LIMIT_KEY, "100MB"]));
    until(|| cluster.run_client(&["propose", "team/leader", "ada"]), |output| output.status.success());
}

/// Writes `count` long values through one member.
fn write_on(group: &CoordinatorGroup, member: usize, count: u32) {
    until(|| write_values(group.address(member), &group.state_dir(member), count, 4), Result::is_ok)
        .expect("checked");
}

/// Stops the group, and lets member 2 go on alone. Returns the size of the ledger that it has taken over.
fn recover_last_member(group: &mut CoordinatorGroup, flags: &[&str]) -> u64 {
    group.stop();
    succeeds(&group.run_on_member(2, &["recover", "--yes"]));
    let size = size(&group.state_dir(2));
    group.serve(2, flags);
    size
}

/// Lets member 0 return, and waits for the leader's warning about its entries.
fn warning_of_kept_entries(group: &mut CoordinatorGroup) -> String {
    group.serve(0, &[]);
    until(|| printed(&group.run_on_member(2, &["status"])), |status| status.contains("entries kept"))
}

#[test]
fn a_member_whose_fork_has_expired_shows_all_lost_values_and_joins_at_its_next_start() {
    let mut group = crate::recovery::settled_group(3);
    group.kill(2);
    succeeds(&group.run_client(&["propose", "only/old", "precious"]));
    succeeds(&group.run_client(&["propose", LIMIT_KEY, LIMIT]));
    write_on(&group, 0, 600);
    wait_for_base(&group.state_dir(0), 0);
    recover_last_member(&mut group, &[]);
    let warning = warning_of_kept_entries(&mut group);
    assert!(warning.contains("may lack up to") && warning.contains("--from 0`"), "{warning}");

    group.kill(0);
    assert!(succeeds(&locally(&group.state_dir(0), &["ledger", "show", "--from", "0"])).contains("only/old"));
    succeeds(&group.run_on_member(2, &["recover", "--acknowledge"]));
    let token = succeeds(&group.run_on_member(2, &["token", "--coordinator"]));
    group.serve(0, &["--join", &token]);
    group.process(0).wait_until_printed("shares the ledger now");
}

#[test]
fn a_fork_just_after_the_leaders_base_is_found_exactly() {
    let mut group = crate::recovery::settled_group(3);
    write_on(&group, 0, 400);
    until(|| size(&group.state_dir(2)), |size| *size > 400);
    group.kill(2);
    write_on(&group, 0, 300);
    let fork = recover_last_member(&mut group, &["--keep-ledger", LIMIT]);
    wait_for_base(&group.state_dir(2), 0);
    let warning = warning_of_kept_entries(&mut group);
    assert!(warning.contains("cluster lacks") && warning.contains(&format!("--from {fork}`")), "{warning}");
}
