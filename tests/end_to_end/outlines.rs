//! Tests that a job's page says the same from an outline as from the whole results.

use quorate_tests::cluster::{Cluster, WorkerSpec};

use crate::gateway::Gateway;

const PARTS: [&str; 5] =
    ["summary", "tasks?limit=200", "ballots?limit=200", "ballots?limit=200&sort=-task", "files/value.txt"];

#[test]
fn an_outline_has_the_votes_and_the_value_of_the_whole_results() {
    let mut cluster = Cluster::start();
    let honest = cluster.honest_workers(&["ada", "bea", "cai"]);
    let liar = WorkerSpec {
        name: "eve",
        operator: "eve",
        misbehave: Some("wrong-sometimes=0.5"),
        ..WorkerSpec::default()
    };
    let liar = cluster.worker(&liar);
    let sums: Vec<String> = (0..80).map(|number| format!("{number} + 1")).collect();
    let sums = format!("batch = 1\ncheck = {sums:?}\n");
    let jobs = [
        ("voted", sums.clone()),
        ("audited", format!("{sums}[policy]\nmode = 'audited'\n")),
        ("undecided", format!("{sums}[policy]\nquorum = 2\nreplicas = 2\nmax_replicas = 2\n")),
        ("ended", "tasks = 80\ncheck = ['for n in 0..8000: n != 4000']\n".to_owned()),
        ("staged", "tasks = 80\ncheck = ['first(n in 1..: n^2 > 10^13)']\n".to_owned()),
    ];
    for (name, table) in &jobs {
        let text = format!("name = '{name}'\nkind = 'expressions'\n[expressions]\n{table}");
        // This is refused unless the last job has put the liar in quarantine.
        drop(cluster.run_client(&["readmit", "eve"]));
        let (_, printed) = cluster.submit(&cluster.job_file(name, &text)).wait();
        assert!(printed.contains("\"conclusion\""), "{printed}");
    }
    // No ballot may come between the two readings.
    drop((honest, liar));
    let outlined = Gateway::start(&cluster);
    let whole = Gateway::start(&cluster);
    for (name, _) in jobs {
        let get = |gateway: &Gateway, part: &str| {
            let response = gateway.with_key(&format!("GET /api/v1/jobs/{name}/{part}"), &[], "");
            assert_eq!(response.status, 200, "{name}/{part}: {}", response.body);
            response.body
        };
        let report = get(&whole, "files/report.json");
        for part in PARTS {
            assert_eq!(get(&outlined, part), get(&whole, part), "{name}/{part}");
        }
        assert_eq!(get(&outlined, "files/report.json"), report, "{name}");
    }
}
