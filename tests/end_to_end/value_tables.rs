//! Tests tables of values, in `coordinator ask`, in files and over HTTP.

use std::{fs, process::Output};

use quorate_tests::{cluster::Cluster, process::printed};
use serde_json::json;

use crate::gateway::Gateway;

fn columns(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned()
}

#[test]
fn standard_output_is_a_b_file_whose_gaps_are_comments() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea", "cai"]);
    let ask = |table: &str| cluster.run_client(&["ask", table]);
    let sigma = |n: u32| (1..=n).filter(|divisor| n.is_multiple_of(*divisor)).sum::<u32>();
    let expected: Vec<String> = (1..=3000).map(|n| format!("{n} {}\n", sigma(n))).collect();
    let output = ask("table(n in 1..=3000: sigma(n))");
    assert_eq!((columns(&output), output.status.code()), (expected.concat(), Some(2)));

    let with_gap = ask("table(n in -1..=1: 1/n)");
    assert!(
        columns(&with_gap).starts_with("-1 -1\n# 0 refused: ") && columns(&with_gap).ends_with("\n1 1\n")
    );
    assert!(printed(&with_gap).contains("note: partly failed"), "{with_gap:?}");
    assert_eq!(columns(&ask("table(n in 1..=1: n*pi != 4*atan(1))")), "# 1 undecided\n");
    assert!(printed(&ask("table(n in 449..=450: n!)")).contains("does not have all digits of 1 value"));

    let filtered = ask("table(p in 8..=14 if is_prime(p): is_prime(2^p - 1))");
    assert_eq!(columns(&filtered), "11 false\n13 true\n");
    assert!(printed(&filtered).contains("does not prove that none is missing"), "{filtered:?}");
    for (table, cause) in [
        ("table(n in 1..=9 if n > 9: n)", "no row"),
        ("table(n in 0..=9 if 1/n > 0: n)", "divides by zero"),
        ("table(n in 0..=100_000 if n >= 0: n)", "100,001 rows"),
    ] {
        let refused = ask(table);
        assert!(refused.stdout.is_empty() && printed(&refused).contains(cause), "{refused:?}");
    }
}

#[test]
fn a_table_is_kept_as_a_list_of_its_rows() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea", "cai"]);
    let read = |path: &str| fs::read_to_string(cluster.folder().join(path)).expect("it is written");
    let asked = cluster.run_client(&["ask", "table(n in 3..=4: n!)", "--out", "asked"]);
    assert_eq!(read("asked/table.txt"), columns(&asked));
    assert_eq!(read("asked/value.txt"), "6\t3!\n24\t4!\n");

    let submit = |text: &str| cluster.run_client(&["submit", cluster.list_file("rows.txt", text)]);
    assert!(submit("# two rows\r\nlet N = 4\r\n\r\ntable(n in 3..=N: n!)\r\n").status.success());
    assert_eq!(read("results/rows/value.txt"), "6\tlet N = 4: 3!\n24\tlet N = 4: 4!\n");
    for (text, cause) in [
        ("1 + 1\ntable(n in 3..=4: n)", "rows.txt:2:1: not an expression: a table must be a whole question"),
        ("let N = 4\ntable(n in 3..=N: m)", "rows.txt:2:19: "),
        ("table(n in divisors(6): n)", "give it to `coordinator ask`"),
    ] {
        assert!(printed(&submit(text)).contains(cause), "{:?}", submit(text));
    }
}

#[test]
fn the_gateway_gives_rows_and_says_which_statements_count_as_true() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea", "cai"]);
    let gateway = Gateway::start(&cluster);
    let question = json!({ "expression": "table(x in [0, pi, e, -1]: sqrt(x)^2 == x)" });
    let answer = gateway.with_key("POST /api/v1/ask", &[], question.to_string()).json();
    let rows = &answer["table"]["rows"];
    assert_eq!(rows[0], json!({ "at": "0", "answer": "true" }));
    let agrees = "agrees to 100 digits";
    assert_eq!(rows[1], json!({ "at": "pi", "answer": agrees, "lead": agrees, "presumed": true }));
    assert!(rows[3]["answer"].as_str().is_some_and(|answer| answer.starts_with("refused")), "{answer}");
    let job = answer["job"].as_str().expect("the job's id");
    let presumed = gateway.with_key(&format!("GET /api/v1/jobs/{job}/presumed"), &[], "").json();
    assert_eq!(presumed, json!({ "presumed": [[2, 3]] }));
}
