//! Tests `worker screen` on this machine's cores and on software cards, and the rule for node-problem-detector.
#![cfg(target_os = "linux")]

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, Output},
};

use quorate_tests::process::{Process, command, executable, printed, run, succeeds, until};
use screening::machine::cores::separate_cores;
use serde_json::Value;

/// The shortest screening, which no load on the machine cuts off.
const BRIEFLY: [&str; 4] = ["--for", "1ms", "--wait", "5m"];
pub(crate) const PACKAGES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../packages");

/// Returns a thread of each of two physical cores, or the only one.
fn some_cores() -> Vec<u16> {
    separate_cores().into_iter().take(2).collect()
}

/// Compiles `tests/src/NAME.c` into a library in `folder`.
pub(crate) fn preloaded(name: &str, folder: &Path) -> PathBuf {
    let library = folder.join(name).with_extension("so");
    let source = format!("{}/src/{name}.c", env!("CARGO_MANIFEST_DIR"));
    succeeds(&run(Command::new("cc").args(["-shared", "-fPIC", &source, "-lm", "-o"]).arg(&library)));
    library
}

fn screen_on(cores: &[u16]) -> Command {
    let list: Vec<String> = cores.iter().map(u16::to_string).collect();
    let mut taskset = Command::new("taskset");
    taskset.args(["-c", &list.join(",")]).arg(executable("worker")).arg("screen").args(BRIEFLY);
    taskset.env("QUORATE_CONFIG", "");
    taskset
}

fn findings(output: &Output, exit_code: i32) -> Value {
    assert_eq!(output.status.code(), Some(exit_code), "{}", printed(output));
    serde_json::from_slice(&output.stdout).expect("one JSON object")
}

/// Returns a line such as `core 0: pass` for each unit.
fn verdicts(findings: &Value) -> Vec<String> {
    let line = |unit: &Value| format!("{}: {}", unit["unit"], unit["verdict"]).replace('"', "");
    findings["units"].as_array().expect("a list of units").iter().map(line).collect()
}

fn only_failing(cores: &[u16], bad: u16) -> Vec<String> {
    cores.iter().map(|core| format!("core {core}: {}", if *core == bad { "fail" } else { "pass" })).collect()
}

#[test]
fn under_taskset_only_the_allowed_core_is_tested_and_the_report_says_so() {
    let cores = some_cores();
    let allowed = cores[cores.len() - 1];
    let found = findings(&run(screen_on(&[allowed]).arg("--json")), 0);
    assert_eq!(verdicts(&found), [format!("core {allowed}: pass")]);
    let untested = found["machines"][0]["not_tested"].to_string();
    assert!(untested.contains("its own references") && untested.contains("--gpu"), "{untested}");
    assert!(cores.len() == 1 || untested.contains("taskset"), "{untested}");
}

#[test]
fn a_planted_fault_is_located_and_the_printed_command_repeats_it() {
    let cores = some_cores();
    let drill = format!("--misbehave=faulty-unit=core{},bit=2", cores[0]);
    let found = findings(&run(screen_on(&cores).args(["--json", &drill])), 1);
    assert_eq!(verdicts(&found), only_failing(&cores, cores[0]));
    let first = &found["units"][0]["findings"][0];
    assert_eq!(first["lanes"], serde_json::json!([0]));
    let repeat: Vec<&str> = first["repeat"].as_str().expect("a command").split(' ').skip(2).collect();
    let again = findings(&run(screen_on(&cores).args(["--json", &drill]).args(&repeat)), 1);
    assert_eq!(again["units"][0]["findings"][0]["found"], first["found"]);
    assert_eq!(again["units"][0]["tested"].as_array().map(Vec::len), Some(1));
    findings(&run(screen_on(&cores).arg("--json").args(&repeat)), 0);
}

#[test]
fn a_rounding_mode_that_a_library_changes_on_one_core_fails_that_core() {
    let folder = tempfile::tempdir().unwrap();
    let library = preloaded("rounding", folder.path());
    let cores = some_cores();
    let bad = cores[cores.len() - 1];
    let output =
        run(screen_on(&cores).arg("--json").env("LD_PRELOAD", library).env("FAULTY_CORE", bad.to_string()));
    assert_eq!(verdicts(&findings(&output, 1)), only_failing(&cores, bad));
}

#[test]
fn a_fault_fails_a_machine_with_thousands_of_cpus_and_one_that_pins_no_threads() {
    let folder = tempfile::tempdir().unwrap();
    let library = preloaded("other_cpus", folder.path());
    for (pinning, expected) in
        [("obeyed", "core 1500: fail, core 3000: fail"), ("refused", "cpu: fail"), ("ignored", "cpu: fail")]
    {
        let mut screen = command("worker");
        screen.args(["screen", "--json", "--misbehave=faulty-unit=core3000"]).args(BRIEFLY);
        let output = run(screen.env("LD_PRELOAD", &library).env("PINNING", pinning));
        assert_eq!(verdicts(&findings(&output, 1)).join(", "), expected);
    }
}

#[test]
fn a_card_that_is_asked_for_and_missing_is_unknown() {
    let mut screen = screen_on(&some_cores());
    screen.args(["--json", "--gpu", "--test", "no-test-of-cores"]);
    screen.env("VK_DRIVER_FILES", "/nonexistent").env("VK_ICD_FILENAMES", "/nonexistent");
    assert_eq!(verdicts(&findings(&run(&mut screen), 3)), ["gpu 0: unknown"]);
}

#[test]
fn a_test_or_drill_that_would_do_nothing_is_wrong_usage() {
    for argument in
        ["--test=fma", "--misbehave=faulty-unit=gpu0", "--misbehave=gpu-bit-flip", "--misbehave=wrong-always"]
    {
        let output = run(screen_on(&some_cores()).arg(argument));
        assert_eq!(output.status.code(), Some(2), "{}", printed(&output));
    }
}

#[test]
fn an_interrupted_screening_reports_what_it_has_not_done() {
    let screening = Process::start(command("worker").args(["screen", "--for", "1h"]));
    let thread_names = || {
        let threads = fs::read_dir(format!("/proc/{}/task", screening.id())).unwrap().flatten();
        threads.filter_map(|thread| fs::read_to_string(thread.path().join("comm")).ok()).collect::<String>()
    };
    until(thread_names, |names| names.contains("screening"));
    screening.interrupt();
    let (code, printed) = screening.wait();
    assert!(code == Some(130) && printed.contains("interrupted"), "{code:?}: {printed}");
}

#[test]
fn the_rule_for_node_problem_detector_gives_its_exit_code_and_a_short_line() {
    let monitor = fs::read(Path::new(PACKAGES).join("node-problem-detector.json")).unwrap();
    let monitor: Value = serde_json::from_slice(&monitor).unwrap();
    let arguments: Vec<String> = serde_json::from_value(monitor["rules"][0]["args"].clone()).unwrap();
    let core = some_cores()[0];
    let mut screen = screen_on(&[core]);
    // The rule's times give way to those of `BRIEFLY`.
    assert_eq!(arguments[..5], ["screen", "--for", "2s", "--wait", "2s"]);
    let output = run(screen.args(&arguments[5..]).arg(format!("--misbehave=faulty-unit=core{core},memory")));
    let line = String::from_utf8_lossy(&output.stdout);
    assert_eq!(output.status.code(), Some(1), "{}", printed(&output));
    assert!(line.trim().len() <= 80 && line.contains(&format!("core {core}")), "{line}");
}

#[test]
#[ignore = "long: about a minute"]
fn of_two_equal_cards_the_bad_one_is_named() {
    if std::env::var("QUORATE_GPU_TESTS").is_ok_and(|value| value == "skip") {
        return println!("SKIPPED: this test needs Mesa's software driver");
    }
    // The Vulkan loader lists a driver once for each manifest.
    let folder = tempfile::tempdir().unwrap();
    let manifest = r#"{"file_format_version": "1.0.0", "ICD": {"library_path": "libvulkan_lvp.so", "api_version": "1.3.0"}}"#;
    let manifests = ["0.json", "1.json"].map(|name| folder.path().join(name));
    for path in &manifests {
        fs::write(path, manifest).unwrap();
    }
    let mut screen = screen_on(&some_cores());
    screen.args(["--json", "--gpu", "--misbehave=faulty-unit=gpu1,integers"]);
    let found = findings(&run(screen.env("VK_ICD_FILENAMES", std::env::join_paths(manifests).unwrap())), 1);
    let mut verdicts = verdicts(&found);
    assert_eq!(verdicts.pop().as_deref(), Some("gpu 1: fail"), "{found:#}");
    assert!(verdicts.iter().all(|verdict| verdict.ends_with("pass")), "{found:#}");
}
