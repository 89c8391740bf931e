//! Tests the hints and explanations that new users get for common inputs and mistakes.

use std::{fs, path::Path};

use expression::guide::GuideEntry;
use quorate_tests::{
    cluster::{Cluster, last_json},
    process::{command, printed, run},
};

use crate::gateway::Gateway;

fn coordinator(folder: &Path, words: &[&str]) -> (Option<i32>, String) {
    let output = run(command("coordinator").args(words).current_dir(folder));
    (output.status.code(), printed(&output))
}

#[test]
fn advice_never_leads_to_a_wrong_answer() {
    for (expression, advice) in [
        ("phi(10)", "golden ratio"),
        ("pi(100)", "`prime_pi(n)`"),
        ("2x+1=5", "`x` has no value"),
        ("1/2x", "`x` has no value"),
        ("minimum(3,5)", "`min(a, b)`"),
        ("maximum(3,5)", "`max(a, b)`"),
        ("factor(91)", "prime_factors(n)"),
        ("lim(1/n)", "the only limits are integrals"),
        ("sum(k, k=1..100)", "`sum(k in 1..=n: k^2)`"),
        ("Sum[k, {k, 1, 100}]", "`sum(k in 1..=n: k^2)`"),
        ("\\sum_{k=1}^{100} k", "`sum(k in 1..=n: k^2)`"),
        ("prod(k, k=1..10)", "`product(k in 1..=n: k^2)`"),
        ("is 91 prime?", "`is_prime(91)`"),
        ("math.sqrt(2)", "`sqrt(2)`"),
        ("nextprime(100)", "`next_prime(n)`"),
        ("average(1,2,3)", "`(1 + 2 + 3) / 3`"),
        ("5 km in miles", "no units"),
        ("sin(30 deg)", "`30 * pi / 180`"),
        ("10 : 4", "write `/`"),
    ] {
        let (code, messages) = coordinator(Path::new("."), &["ask", expression]);
        assert!(code == Some(2) && messages.contains(advice), "{expression}: {messages}");
        assert!(
            !messages.contains("write `*`") && !messages.contains("did you mean"),
            "{expression}: {messages}"
        );
    }
}

#[test]
fn a_value_is_explained_below_its_first_line() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea"]);
    for (expression, first, explanation) in [
        ("355/113", "355/113\n", "355/113 = 3.14159292035…"),
        ("-100/7", "-100/7\n", "= -14.2857142857…"),
        ("1200*2.5^3/(48*210e9*8.49e-6)", "125/570528\n", "= 0.00021909529"),
        ("√2 * π * 3²", "39.98", "`π` as `pi`"),
        ("1000!", "4.0238", "it has 2568 digits"),
        ("sin(pi)", "0…\n", "cannot prove"),
        ("1 - exp(-5000)", "≈1.000", "marks a rounded number"),
        ("1 -1", "0\n", "read as the difference"),
    ] {
        let messages = printed(&cluster.run_client(&["ask", expression]));
        assert!(messages.starts_with(first) && messages.contains(explanation), "{expression}: {messages}");
    }
}

#[test]
fn commands_known_from_other_tools_get_a_suggestion() {
    for (typed, meant) in [
        ("stop", "abandon"),
        ("cancel", "abandon"),
        ("list", "status"),
        ("jobs", "status"),
        ("history", "status"),
    ] {
        let (code, messages) = coordinator(Path::new("."), &[typed, "my-job"]);
        assert!(
            code == Some(2) && messages.contains(&format!("'{meant}'")) && !messages.contains("'top'"),
            "{messages}"
        );
    }
}

#[test]
fn a_plain_list_runs_and_the_summary_names_what_is_false_or_refused() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    fs::write(
        folder.path().join("My Homework.txt"),
        "\u{feff}# week 1\r\n3² == 9\r\n\r\n7 × 8 == 54\r\n1/0 == 1\r\n",
    )
    .expect("a file");
    let inline = "name = \"inline\"\nkind = \"expressions\"\n[expressions]\ncheck = ['3² == 9', \"7 × 8 == 54\", '1/0 == 1']\n";
    fs::write(folder.path().join("inline.toml"), inline).expect("a file");
    for (file, name) in [("My Homework.txt", "my-homework"), ("inline.toml", "inline")] {
        let (code, messages) = coordinator(folder.path(), &["submit", "--embedded", file]);
        assert_eq!(code, Some(0), "{messages}");
        for expected in [
            "`²` as `^2`",
            "1 true, 1 false, 1 refused",
            "expression 2, `7 * 8 == 54`: false",
            "expression 3, `1/0 == 1`: refused",
        ] {
            assert!(messages.contains(expected), "{messages}");
        }
        assert_eq!(
            coordinator(folder.path(), &["verify", &format!("results/{name}/certificate.quorate")]).0,
            Some(0)
        );
    }
}

#[test]
fn check_reports_errors_before_a_job_starts_and_estimates_its_cost() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let check = |job: &str| {
        fs::write(folder.path().join("job.toml"), format!("name = \"job\"\n{job}")).expect("a file");
        coordinator(folder.path(), &["check", "--json", "job.toml"])
    };
    let series = |p: &str| {
        format!(
            "kind = \"series\"\n[series]\ndecimals = 100\n[[series.first.sum]]\nplus = 1\np = \"{p}\"\nq = \"k^3\"\n\
             [[series.second.sum]]\np = \"1\"\nq = \"k\"\n[policy]\ndistinct = [\"formula\"]\n"
        )
    };
    for (job, reason) in [
        (series("k - k^2"), "every term of the first series is 0, because p(1) is"),
        (series("k"), "the two formulas give different numbers"),
        ("kind = \"sum\"\n[sum]\nto = infinity\n".to_owned(), "`hex-digits`"),
    ] {
        let (code, messages) = check(&job);
        assert!(
            code == Some(2) && messages.contains(reason) && !messages.contains("\"infinity\""),
            "{messages}"
        );
    }
    let cost =
        last_json(&check("kind = \"digits\"\n[digits]\nconstant = \"pi\"\ndecimals = 100_000_000\n").1);
    assert!(
        cost["memory_bytes"].as_u64() > Some(100_000_000) && cost["estimated_s"].as_f64() > Some(0.0),
        "{cost}"
    );
    assert_eq!(cost["quorum"], 2);
}

#[test]
fn a_list_whose_only_line_has_a_mistake_is_not_taken_for_a_job_file() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let check = |text: &str| {
        fs::write(folder.path().join("typed.txt"), text).expect("room");
        coordinator(folder.path(), &["check", "typed.txt"]).1
    };
    for (line, cause) in [
        ("count(p in 2..=10^7 if isprime(p): is_prime(p + 2))\n", "`is_prime(n)`"),
        ("\u{feff}# squares\r\n\r\nsum(k in 1..=10: k^2\r\n", "`)`"),
        ("pi = 355/113", "`==`"),
        ("let f(n) = isprime(n)\nf(3)", "`is_prime(n)`"),
    ] {
        let said = check(line);
        assert!(said.contains(cause) && !said.contains("TOML"), "{line}: {said}");
    }
    for job in ["name \"pi\"\n", "name = pi\nkind = digits\n", "name: pi\ndecimals: 100\n"] {
        assert!(!check(job).contains("list of expressions"), "{job}");
    }
}

#[test]
fn open_names_the_gateway_which_works_beside_a_running_coordinator() {
    let cluster = Cluster::start();
    let open = || {
        let mut open = command("coordinator");
        run(open.args(["open", "--read-only"]).env("XDG_STATE_HOME", cluster.folder().join("gateway")))
    };
    assert!(!open().status.success() && printed(&open()).contains("`quorate-gateway` serves the page"));
    let gateway = Gateway::start(&cluster);
    assert!(open().status.success() && open().stderr.is_empty());
    drop(gateway);
    assert!(printed(&open()).contains("has stopped"));
}

#[test]
fn the_help_on_the_language_looks_words_up_and_its_examples_have_their_answers() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let help = |words: &[&str]| coordinator(folder.path(), &[&["help", "language"], words].concat());
    let (code, sigma) = help(&["sigma"]);
    assert!(code == Some(0) && sigma.contains("sigma(n, k)") && !sigma.contains("totient"), "{sigma}");
    assert!(help(&["Fibonacci"]).1.contains("fib(n)"));
    assert_eq!(help(&["cheese"]).0, Some(2));

    let whole = help(&[]).1;
    let entries = || expression::guide::GROUPS.iter().flat_map(|group| &group.entries);
    assert!(entries().all(|entry| whole.contains(entry.usage)));
    let (tables, others): (Vec<&GuideEntry>, Vec<_>) = entries().partition(|entry| entry.name == "table");
    let asked = run(command("coordinator").args(["ask", "--embedded", "--no-gpu", tables[0].example]));
    assert_eq!(String::from_utf8_lossy(&asked.stdout).trim_end(), tables[0].answer);
    let list: Vec<&str> = others.iter().map(|entry| entry.example).collect();
    fs::write(folder.path().join("guide.txt"), list.join("\n")).expect("room");
    assert_eq!(coordinator(folder.path(), &["submit", "--embedded", "--no-gpu", "guide.txt"]).0, Some(0));
    let value = fs::read_to_string(folder.path().join("results/guide/value.txt")).expect("it is written");
    assert_eq!(value.lines().count(), others.len());
    for (line, entry) in value.lines().zip(others) {
        let start = entry.answer.strip_suffix('…').map_or(format!("{}\t", entry.answer), str::to_owned);
        assert!(line.starts_with(&start), "{line}");
    }
}
