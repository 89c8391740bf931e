//! Tests `coordinator ask`: the printed verdict, the list of ballots, and an exit code that scripts can use.

use quorate_tests::{
    cluster::Cluster,
    process::{Process, command, printed, run, succeeds},
};

fn exit_code(cluster: &Cluster, expression: &str) -> (Option<i32>, String) {
    let output = cluster.run_client(&["ask", expression]);
    let printed =
        String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr);
    (output.status.code(), printed)
}

#[test]
fn true_is_zero_false_is_one_and_anything_else_is_two() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea", "cai"]);
    for (expression, code, expected) in [
        ("2 * 2 * 2 * 2 == 16", 0, "true"),
        ("2 + 2 == 5", 1, "false"),
        ("16*atan(1/5) - 4*atan(1/239) == pi", 2, "agrees to"),
        ("9^9^9^9 == 1", 2, "refused"),
        ("1 / 0 == 1", 2, "refused"),
        ("6 * 7", 2, "42"),
        ("for n in 1..=1000: n^5 % 30 == n % 30", 0, "true"),
        ("for n in 0..=1000: is_prime(n^2 + n + 41)", 1, "smallest counterexample 40"),
    ] {
        let (actual, printed) = exit_code(&cluster, expression);
        assert_eq!(actual, Some(code), "{expression}: {printed}");
        assert!(
            printed.lines().next().is_some_and(|answer| answer.contains(expected)),
            "{expression}: {printed}"
        );
        assert!(printed.contains("agrees") && printed.contains("operator"), "who voted what: {printed}");
    }
}

#[test]
fn a_search_prints_its_answer_alone_and_then_what_stands_beside_it() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea", "cai"]);
    let primes = "count(n in 1..=1000: is_prime(n))";
    for (expression, code, answer, note) in [
        ("find n in 1..=500: sigma(n) == 2*n".to_owned(), 2, "6, 28, 496", "note: 3 hits in all"),
        ("find n in 1..=500: n < 0".to_owned(), 2, "none", "note: 0 hits in all"),
        (primes.to_owned(), 2, "168", ""),
        (format!("{primes} > 1000 / ln(1000)"), 0, "true", ""),
        (format!("{primes} == 169"), 1, "false (the count is 168)", ""),
    ] {
        let (actual, printed) = exit_code(&cluster, &expression);
        assert_eq!((actual, printed.lines().next()), (Some(code), Some(answer)), "{expression}: {printed}");
        assert!(printed.contains(note), "{expression}: {printed}");
    }
    let even = cluster.run_client(&["ask", "--json", "find n in 1..=500: n % 2 == 0"]);
    let even: serde_json::Value = serde_json::from_slice(&even.stdout).expect("JSON");
    assert!(even["answer"].as_str().is_some_and(|answer| answer.ends_with("198, 200, …")), "{even}");
    assert_eq!(even["conclusion"]["hits"], 250);
}

#[test]
fn more_work_answers_what_the_default_refuses() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea", "cai"]);
    // One value of a long range has a small budget, and this one ends the range at once.
    let expression = "for n in 1..=1000: 3^(4 * 10^6 * n) < 0";
    let (code, printed) = exit_code(&cluster, expression);
    assert!(code == Some(2) && printed.starts_with("refused (at 1)"), "{printed}");
    let output = cluster.run_client(&["ask", "--work", "100", expression]);
    assert_eq!(output.status.code(), Some(1), "{output:?}");
}

#[test]
fn a_question_chooses_its_digits() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea", "cai"]);
    for (expression, digits, answer, note) in [
        ("4 * atan(1) == pi", "10000", "agrees to 10000 digits\n", ""),
        ("pi", "5", "3.1415…\n", ""),
        ("pi * i", "1001", "…*i\n", "an answer shows at most 1000 digits"),
        ("pi > 3", "10001", "", "from 1 to 10,000"),
        ("pi > 3", "0", "", "from 1 to 10,000"),
    ] {
        let output = cluster.run_client(&["ask", "--digits", digits, expression]);
        assert_eq!(output.status.code(), Some(2), "{output:?}");
        assert!(String::from_utf8_lossy(&output.stdout).contains(answer), "{output:?}");
        assert!(String::from_utf8_lossy(&output.stderr).contains(note), "{output:?}");
    }
}

#[test]
fn a_malformed_expression_is_shown_with_a_caret_and_not_submitted() {
    let cluster = Cluster::start();
    let expression = "2 * == 16";
    let (code, printed) = exit_code(&cluster, expression);
    assert_eq!(code, Some(2));
    assert!(printed.contains(expression) && printed.contains('^'), "{printed}");
    assert_eq!(printed.matches("expected").count(), 1, "the error is printed once: {printed}");
}

#[test]
fn without_a_coordinator_an_embedded_cluster_answers() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut ask = command("coordinator");
    ask.args(["ask", "2 * 2 * 2 * 2 == 16"]).env("HOME", folder.path()).current_dir(folder.path());
    ask.env_remove("XDG_STATE_HOME");
    let output = run(&mut ask);
    assert_eq!(output.status.code(), Some(0));
    let errors = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(errors.contains("embedded cluster of 3 workers"), "{errors}");
}

#[test]
fn a_job_with_the_text_of_a_question_is_still_a_job() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea", "cai"]);
    let folder = tempfile::tempdir().expect("a temporary folder");
    let file = folder.path().join("ask.toml");
    std::fs::write(&file, job::ask_job_text("2 + 2 == 4")).expect("a job file");
    assert!(run(cluster.client(&["submit"]).arg(&file).current_dir(folder.path())).status.success());
    assert_eq!(exit_code(&cluster, "3 + 3 == 6").0, Some(0));

    let jobs: Vec<serde_json::Value> =
        serde_json::from_slice(&cluster.run_client(&["status", "--json"]).stdout).expect("JSON");
    let id_of = |is_question: bool| {
        let job = jobs.iter().find(|job| job["question"] == is_question).expect("one of each");
        job["job"].as_str().expect("an id")[..8].to_owned()
    };
    let table = String::from_utf8(cluster.run_client(&["status"]).stdout).expect("text");
    assert!(table.contains(&id_of(false)) && !table.contains(&id_of(true)), "{table}");
}

#[test]
fn a_denied_equation_leads_with_undecided_and_keeps_its_answer() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea", "cai"]);
    let denied = "pi != 4*atan(1)";
    let list = cluster.list_file("denied.txt", denied);
    let asked = exit_code(&cluster, denied).1;
    let submitted = cluster.run_client(&["submit", list]).stdout;
    for printed in [asked, String::from_utf8_lossy(&submitted).into_owned()] {
        assert!(printed.starts_with("undecided") && !printed.contains("agrees to"), "{printed}");
    }
    let value =
        std::fs::read_to_string(cluster.folder().join("results/denied/value.txt")).expect("it is written");
    assert_eq!(value, format!("agrees to 100 digits\t{denied}\n"));
    let object = cluster.run_client(&["ask", "--json", denied]).stdout;
    let object: serde_json::Value = serde_json::from_slice(&object).expect("JSON");
    assert!(
        object["answer"] == "agrees to 100 digits" && object["conclusion"]["presumed"] == false,
        "{object}"
    );
}

#[test]
fn a_range_without_its_end_gets_one_note_in_questions_lists_and_digits() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea", "cai"]);
    let sum = "sum(n in 1..100: n)";
    let list = cluster.list_file("sums.txt", &format!("let f(m) = {sum} + m\nf(0)\nf(1)\n"));
    for words in [&["ask", sum][..], &["submit", list], &["digits", sum, "3"]] {
        let printed = printed(&cluster.run_client(words));
        assert_eq!(printed.matches("the last value of `1..100` is 99").count(), 1, "{printed}");
    }
}

#[test]
fn a_cluster_of_one_worker_asks_for_one_more_and_names_a_way_out_that_works() {
    let mut cluster = Cluster::start();
    let _worker = cluster.honest_workers(&["ada"]);
    for words in [&["ask", "2 + 2 == 4"][..], &["submit", "arithmetic"]] {
        let mut waiting = Process::start(&mut cluster.client(words));
        waiting.wait_until_printed("add --embedded");
        waiting.wait_until_printed("waits for another worker");
        succeeds(&cluster.run_client(&[words, &["--embedded", "--no-gpu"]].concat()));
    }
}
