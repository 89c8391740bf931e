//! Tests a group whose members can each send 512 kbit/s.
#![cfg(target_os = "linux")]

use std::fs;

use quorate_tests::{
    network::NamespaceNetwork,
    process::{Process, printed, run, succeeds, until},
};

use crate::full_disks::noise;

const HOSTS: [&str; 3] = ["big", "ada", "bob"];

#[test]
fn a_long_entry_crosses_a_thin_link_once_and_costs_no_majority() {
    let Some(network) = NamespaceNetwork::of(&HOSTS) else { return };
    let on_leader = |line: &str| run(&mut network.shell(HOSTS[0], line));
    let serve = |host, flags: &str| {
        let line = format!("coordinator serve --listen 0.0.0.0:7676 {flags}");
        let mut member = Process::start(&mut network.shell(host, &line));
        member.wait_for("listening on");
        member
    };
    let await_followers = |count| {
        until(
            || printed(&on_leader("coordinator members")),
            |text| text.matches(" follows ").count() == count,
        );
    };
    let leader = serve(HOSTS[0], "--advertise 10.77.0.1:7676");
    succeeds(&on_leader("coordinator token --coordinator >group.token"));
    network.copy_tokens();
    let _followers = [1, 2].map(|count| {
        let follower = serve(HOSTS[count], "--join @group.token");
        await_followers(count);
        follower
    });
    for host in HOSTS {
        succeeds(&run(
            &mut network.shell(host, "tc qdisc add dev eth0 root tbf rate 512kbit burst 4kb latency 20ms")
        ));
    }

    let sent_bytes = || -> usize {
        succeeds(&on_leader("cat /sys/class/net/eth0/statistics/tx_bytes")).trim().parse().expect("a number")
    };
    for length_bytes in [60_000, 200_000] {
        let comment = noise(1, length_bytes);
        let job = format!(
            "# {comment}\nname = \"long\"\nkind = \"expressions\"\n[expressions]\ncheck = [\"1 < 2\"]\n"
        );
        fs::write(network.home(HOSTS[0]).join("long.toml"), job).expect("room");
        let before_bytes = sent_bytes();
        succeeds(&on_leader("coordinator submit --detach --coordinator 10.77.0.1:7676 long.toml"));
        let each_bytes = (sent_bytes() - before_bytes) / 2;
        assert!(each_bytes < 3 * length_bytes, "{each_bytes} bytes to each follower for {length_bytes}");
    }
    leader.terminate();
    let (_, log) = leader.wait();
    assert!(!log.contains("majority lost"), "{log}");
}
