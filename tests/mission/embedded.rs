//! Runs the README's commands on an embedded cluster.

use std::{fs, path::Path, process::Output};

use quorate_tests::{
    cluster::{ResultFiles, last_json},
    process::{command, printed, run, succeeds},
};

const PI_DIGITS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../jobs/pi-digits.toml");

fn coordinator(folder: &Path, arguments: &[&str]) -> Output {
    run(command("coordinator").args(arguments).current_dir(folder))
}

/// Submits the job with further flags, and checks that its value is pi.
fn agree_on_pi(folder: &Path, flags: &[&str]) -> ResultFiles {
    let report = succeeds(&coordinator(folder, &[&["submit", PI_DIGITS, "--out", "pi"], flags].concat()));
    assert!(report.contains("vote: accepted"), "{report}");
    let results = ResultFiles::read(&folder.join("pi"));
    let value = results.value.trim_end();
    assert_eq!(value.len(), "3.".len() + 1_000_000);
    assert!(value.starts_with("3.14159265358979323846"));
    assert!(value.ends_with("22090106105779458151"));
    results
}

#[test]
fn workers_agree_on_a_million_decimals_of_pi_and_the_certificate_proves_only_those() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let results = agree_on_pi(folder.path(), &[]);
    let verified = succeeds(&coordinator(folder.path(), &["verify", "pi"]));
    assert!(verified.contains("the certificate holds"), "{verified}");

    let tampered = results.value.replace("3.14159", "3.14158");
    fs::write(folder.path().join("tampered.txt"), tampered).expect("writable");
    let refused =
        coordinator(folder.path(), &["verify", "pi/certificate.quorate", "--value", "tampered.txt"]);
    assert_eq!(refused.status.code(), Some(1), "{refused:?}");
    assert!(printed(&refused).contains("is not the accepted value"), "{refused:?}");
}

#[test]
fn a_liar_is_outvoted_and_corrected() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let report = agree_on_pi(folder.path(), &["--embedded-liar"]).report;
    let dissenters = report["dissenters"].as_array().expect("a list");
    let [liar] = &dissenters[..] else { panic!("not one dissenter: {report}") };
    assert_eq!(liar["name"], "embedded-liar");
    assert_eq!(liar["corrected"], 1, "{liar}");
}

#[test]
fn a_question_gets_its_answer_and_its_exit_code() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    for (question, answer, exit_code) in [
        ("2 * 2 * 2 * 2 == 16", "true", 0),
        ("for n in 0..=1000: is_prime(n^2 + n + 41)", "false (smallest counterexample 40)", 1),
    ] {
        let output = coordinator(folder.path(), &["ask", question]);
        assert_eq!(printed(&output).lines().next(), Some(answer), "{output:?}");
        assert_eq!(output.status.code(), Some(exit_code), "{output:?}");
    }
}

#[test]
fn the_benchmark_of_agreement_reports_its_rates() {
    let mut bench = command("coordinator");
    bench.args(["bench", "agreement", "--json", "--items", "100", "--singles", "10", "--rounds", "1"]);
    let report = last_json(&succeeds(&run(&mut bench)));
    for rate in ["single", "batched"] {
        assert!(report[rate]["checks_per_s"].as_f64() > Some(0.0), "{report}");
    }
    assert!(report["latency"].is_object(), "{report}");
}
