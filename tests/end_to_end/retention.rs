//! Tests that a job's result is retained until its owner removes it, however many questions follow.

use std::{process::Command, thread};

use quorate_tests::{
    cluster::Cluster,
    process::{run, succeeds, until},
};

/// More questions than a coordinator retains.
const QUESTIONS: usize = 260;

#[test]
#[ignore = "long: about 25 seconds"]
fn a_result_is_there_after_hundreds_of_questions_and_gone_when_its_owner_removes_it() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea"]);
    let text = "name = \"few\"\nkind = \"digits\"\n[digits]\nconstant = \"pi\"\ndecimals = 1000\n[policy]\nreplicas = 2\n";
    let job = cluster.job_file("few", text);
    assert!(cluster.run_client(&["submit", job.to_str().expect("UTF-8"), "--out", "first"]).status.success());

    let question = |number: usize| cluster.client(&["ask", &format!("{number} == {number}")]);
    let mut questions: Vec<Command> = (0..QUESTIONS).map(question).collect();
    thread::scope(|scope| {
        for some in questions.chunks_mut(QUESTIONS.div_ceil(4)) {
            scope.spawn(|| some.iter_mut().for_each(|question| assert!(run(question).status.success())));
        }
    });

    let value = |out: &str| std::fs::read_to_string(cluster.folder().join(out).join("value.txt")).ok();
    assert!(cluster.run_client(&["result", "few", "--out", "again"]).status.success());
    assert!(value("first").is_some_and(|value| value.starts_with("3.1415")));
    assert_eq!(value("again"), value("first"));

    assert!(cluster.run_client(&["forget", "few"]).status.success());
    assert_eq!(cluster.run_client(&["result", "few", "--out", "after"]).status.code(), Some(3));
    assert_eq!(value("after"), None);
    let certificate = cluster.folder().join("after").join("certificate.quorate");
    let verified = cluster.folder().join("first").join("value.txt");
    let [certificate, verified] = [&certificate, &verified].map(|path| path.to_str().expect("UTF-8"));
    let mut verify = quorate_tests::process::command("coordinator");
    let output = run(verify.args(["verify", certificate, "--value", verified]));
    assert!(output.status.success(), "the certificate stays: {}", String::from_utf8_lossy(&output.stderr));
}

/// A long outcome is fetched after its verdict, so the job's end has a commit of its own, and nobody hastens it.
#[test]
fn each_long_result_evicts_the_one_before_it() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada"]);
    succeeds(&cluster.run_client(&["propose", "cluster/keep", "2kB"]));
    let submit = |decimals: u32, flags: &[&str]| {
        let digits = format!("[digits]\nconstant = \"e\"\ndecimals = {decimals}\n[policy]\ntolerate = 0\n");
        let job = cluster.job_file("e", &format!("name = \"e\"\nkind = \"digits\"\n{digits}"));
        succeeds(&cluster.run_client(&[&["submit", job.to_str().expect("UTF-8")], flags].concat()));
    };
    submit(100, &[]);
    for evicted in 1..=3 {
        submit(1_000_000 + evicted, &["--detach"]);
        let status = || succeeds(&cluster.run_client(&["status"]));
        until(status, |status| status.contains(&format!("{evicted} of the oldest were removed")));
    }
}
