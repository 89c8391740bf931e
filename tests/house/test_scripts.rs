//! Tests that the scripts behind `make test` and `make ci` fail on any failed test or warning, and leave no test out.
#![cfg(unix)]

use std::{fs, os::unix::fs::PermissionsExt, path::Path, process::Command};

use serde_json::json;

use crate::repository;

/// Returns whether the command succeeded, and its output.
fn run(command: &mut Command) -> (bool, String) {
    let output = command.output().expect("the script starts");
    (output.status.success(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
}

fn compile_with_lints(folder: &Path, source: &str, flags: &[&str]) -> (bool, String) {
    fs::write(folder.join("sample.rs"), source).unwrap();
    let mut wrapper = Command::new(repository::root().join("scripts/rustc-with-lints"));
    wrapper.env("QUORATE_STRICT", "1");
    run(wrapper.args(["rustc", "sample.rs", "--emit=link", "--out-dir", "."]).args(flags).current_dir(folder))
}

/// Runs the test runner on a Rust test binary and a Python module built from these sources.
fn run_tests(suite: &str, rust: &str, python: &str, strict: &str) -> (bool, String) {
    let folder = tempfile::tempdir().unwrap();
    run(runner(folder.path(), suite, rust, python).env("QUORATE_STRICT", strict))
}

fn runner(folder: &Path, suite: &str, rust: &str, python: &str) -> Command {
    let (compiled, printed) = compile_with_lints(folder, rust, &["--test"]);
    assert!(compiled, "{printed}");
    let message = json!({
        "executable": folder.join("sample"),
        "manifest_path": folder.join("Cargo.toml"),
        "profile": { "test": true },
        "target": { "name": suite, "kind": ["test"], "src_path": folder.join("sample.rs") },
    });
    fs::write(folder.join("built.json"), message.to_string()).unwrap();
    fs::write(folder.join("test_sample.py"), python).unwrap();
    let mut runner = Command::new("python3");
    runner.arg(repository::root().join("scripts/run_tests.py"));
    runner.args(["--rust", "built.json", "--python", "."]).current_dir(folder);
    runner
}

#[test]
fn a_warning_of_rustc_clippy_or_rustdoc_fails_the_build() {
    let folder = tempfile::tempdir().unwrap();
    for (kind, source, warning) in [
        ("lib", "pub fn one() -> u8 { 1 }", None),
        ("lib", "fn one() -> u8 { 1 }", Some("never used")),
        ("lib", "pub fn one() -> u8 { return 1; }", Some("needless_return")),
        ("lib", "/// See [`two`].\npub fn one() {}", Some("unresolved link")),
        ("bin", "/// See [`two`].\nfn main() {}", Some("unresolved link")),
    ] {
        let (compiled, printed) = compile_with_lints(folder.path(), source, &["--crate-type", kind]);
        assert_eq!(compiled, warning.is_none(), "{source}: {printed}");
        assert!(printed.contains(warning.unwrap_or_default()), "{source}: {printed}");
    }
}

#[test]
fn the_runner_succeeds_only_if_it_finds_tests_and_all_of_them_pass() {
    let good = "#[test] fn good() {} #[test] #[ignore = \"long: a day\"] fn long() { panic!() }";
    let bad = "#[test] fn good() {} #[test] fn good_at_first() { panic!(\"the reason\") }";
    let python = |body| format!("import unittest\nclass T(unittest.TestCase):\n def test(self): {body}");
    for (suite, rust, python, succeeds, expected) in [
        ("sample", good, python("pass"), true, "2 passed, 0 failed"),
        ("sample", bad, python("pass"), false, "2 passed, 1 failed"),
        ("kernels", bad, python("pass"), false, "the reason"),
        ("kernels", bad, python("pass"), false, "2 passed, 1 failed"),
        ("sample", good, python("self.fail()"), false, "1 passed, 1 failed"),
        ("sample", good, "import no_such_module".to_owned(), false, "no_such_module"),
        ("sample", "", String::new(), false, "no test was found"),
    ] {
        let (succeeded, printed) = run_tests(suite, rust, &python, "1");
        assert!(succeeded == succeeds && printed.contains(expected), "{expected}: {printed}");
    }
}

#[test]
fn a_skip_is_listed_with_its_reason_and_fails_ci_unless_it_is_expected() {
    let rust = |reason| format!("#[test] fn a() {{}} #[test] fn b() {{ println!(\"SKIPPED: {reason}\"); }}");
    let in_test = |reason| {
        format!("import unittest\nclass T(unittest.TestCase):\n def test(self): self.skipTest('{reason}')")
    };
    let in_module =
        |reason| format!("{}\ndef setUpModule(): raise unittest.SkipTest('{reason}')", in_test("unreached"));
    for (reason, strict, succeeds) in
        [("no moon", "", true), ("no moon", "1", false), ("set QUORATE_LONG_TESTS=1", "1", true)]
    {
        for (suite, python) in [("sample", in_test(reason)), ("kernels", in_module(reason))] {
            let (succeeded, printed) = run_tests(suite, &rust(reason), &python, strict);
            assert_eq!(succeeded, succeeds, "{printed}");
            assert!(printed.contains("1 passed, 0 failed, 2 skipped"), "{printed}");
            assert!(printed.contains(&format!("{suite} b: {reason}")), "{printed}");
            assert!(printed.contains(&format!("T.test: {reason}")), "{printed}");
        }
    }
}

#[test]
fn the_lints_of_a_newer_compiler_only_warn_outside_ci() {
    let folder = tempfile::tempdir().unwrap();
    // Clippy denies `eq_op` by default.
    fs::write(folder.path().join("sample.rs"), "fn same(a: u8) -> bool { a == a }").unwrap();
    let imitation = folder.path().join("compiler");
    for (version, strict, compiles) in
        [("9.0", "", true), ("9.0", "1", false), (env!("CARGO_PKG_RUST_VERSION"), "", false)]
    {
        fs::write(&imitation, format!("#!/bin/sh\necho rustc {version}.0")).unwrap();
        fs::set_permissions(&imitation, fs::Permissions::from_mode(0o755)).unwrap();
        let mut wrapper = Command::new(repository::root().join("scripts/rustc-with-lints"));
        wrapper.args(["rustc", "sample.rs", "--emit=link", "--out-dir", ".", "--crate-type", "lib"]);
        let (compiled, printed) =
            run(wrapper.env("RUSTC", &imitation).env("QUORATE_STRICT", strict).current_dir(&folder));
        assert!(compiled == compiles && printed.contains("eq_op"), "{version}: {printed}");
    }
}

#[test]
fn the_gate_runs_every_test_that_is_not_long_and_has_not_passed_in_the_same_program() {
    let rust = r#"
        #[test] fn passed() { panic!() }
        #[test] fn passed_elsewhere() {}
        #[test] fn skipped() {}
        #[test] #[ignore] fn without_a_reason() {}
        #[test] #[ignore = "ci: needs Python"] fn for_the_gate() {}
        #[test] #[ignore = "long: a day"] fn long() { panic!() }"#;
    let log = [
        "  Running sample.rs (deps/sample)\ntest passed ... ok\ntest for_the_gate ... ignored, ci: needs Python\n",
        "  Running other.rs (deps/other)\ntest passed_elsewhere ... ok\n",
        "  Running sample.rs (deps/sample)\ntest skipped ... ok\nSKIPPED: no moon\n",
    ];
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("test.log"), log.concat()).unwrap();
    let (succeeded, printed) = run(runner(folder.path(), "sample", rust, "").args(["--passed", "test.log"]));
    assert!(succeeded && printed.contains("5 passed, 0 failed"), "{printed}");
    for test in ["passed_elsewhere", "skipped", "without_a_reason", "for_the_gate"] {
        assert!(printed.contains(&format!("sample {test}")), "{test}: {printed}");
    }
}

#[test]
fn the_gate_fails_if_a_test_program_was_not_built() {
    let folder = tempfile::tempdir().unwrap();
    let mut runner = runner(folder.path(), "sample", "#[test] fn good() {}", "");
    let (succeeded, printed) = run(runner.arg("--workspace").arg(repository::root()));
    assert!(!succeeded, "{printed}");
    for source in ["tests/kernels/main.rs", "gateway/src/lib.rs"] {
        assert!(printed.contains(source), "{source}: {printed}");
    }
}

#[test]
fn a_test_leads_a_session_of_its_own() {
    let python = "import os, unittest\nclass T(unittest.TestCase):\n def test(self): assert os.getsid(0) == os.getpid()";
    let (succeeded, printed) = run_tests("sample", "", python, "1");
    assert!(succeeded, "{printed}");
}

#[test]
fn the_first_tier_counts_its_tests_and_says_whether_a_gpu_ran() {
    let passes = "echo 'test result: ok. 12 passed; 0 failed; 3 ignored;'";
    let fails = "echo 'test result: FAILED. 0 passed; 1 failed; 0 ignored;'; exit 101";
    let crashes = "echo \"  process didn't exit successfully: (signal: 6)\"; exit 101";
    let computes = "echo 'adapter: Moon'; echo 'test result: ok. 1 passed; 0 failed; 0 ignored;'";
    let skips = "echo 'SKIPPED: no moon'; echo 'test result: ok. 1 passed; 0 failed; 0 ignored;'";
    for (on_cpu, on_gpu, gpu_tests, succeeds, expected) in [
        (passes, computes, "require", true, ["GPU: Moon computed", "\n13 passed, 0 failed, 0 skipped"]),
        (passes, skips, "", true, ["GPU: none ran", "\n12 passed, 0 failed, 1 skipped"]),
        (passes, skips, "require", false, ["GPU: none ran", "the run has FAILED"]),
        (passes, fails, "", false, ["GPU: its test FAILED", "\n12 passed, 1 failed"]),
        (fails, computes, "", false, ["GPU: Moon computed", "\n1 passed, 1 failed"]),
        (crashes, computes, "", false, ["\n1 passed, 1 failed", "the run has FAILED"]),
    ] {
        let folder = tempfile::tempdir().unwrap();
        let cargo = folder.path().join("cargo");
        fs::write(&cargo, format!("#!/bin/sh\ncase $* in *--ignored*) {on_gpu} ;; test*) {on_cpu} ;; esac"))
            .unwrap();
        fs::set_permissions(&cargo, fs::Permissions::from_mode(0o755)).unwrap();
        let mut script = Command::new(repository::root().join("scripts/test"));
        script
            .arg("test")
            .env("CARGO", cargo)
            .env("CARGO_TARGET_DIR", folder.path())
            .env("QUORATE_GPU_TESTS", gpu_tests);
        let (succeeded, printed) = run(&mut script);
        assert_eq!(succeeded, succeeds, "{printed}");
        assert!(expected.iter().all(|text| printed.contains(text)), "{expected:?}: {printed}");
    }
}
