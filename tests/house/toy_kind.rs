//! Proves that a new kind of job needs four source files: it adds the kind `squares` to a copy of the workspace, and
//! runs a job from its file to its verified certificate.
//!
//! The two files in `toy_kind/` belong to no package, so no executable that is shipped has the kind.

use std::{
    env, fs,
    path::{Path, PathBuf},
    process::Command,
};

use quorate_tests::{cluster::last_json, executables::profile_folder, process::printed};
use serde_json::Value;

use crate::repository;

/// A file of the toy kind, and its place in the workspace.
struct ToyModule {
    source: &'static str,
    destination: &'static str,
}

/// A line that registers the toy kind. It goes before the only line that contains `before`.
struct RegistryLine {
    file: &'static str,
    before: &'static str,
    line: &'static str,
}

const JOB_REGISTRY: &str = "crates/model/job/src/kinds/mod.rs";
const COMPUTE_REGISTRY: &str = "crates/engines/compute/src/kinds/mod.rs";

const MODULES: [ToyModule; 2] = [
    ToyModule {
        source: "tests/house/toy_kind/job_side.rs",
        destination: "crates/model/job/src/kinds/squares/mod.rs",
    },
    ToyModule {
        source: "tests/house/toy_kind/compute_side.rs",
        destination: "crates/engines/compute/src/kinds/squares/mod.rs",
    },
];

const REGISTRY_LINES: [RegistryLine; 7] = [
    RegistryLine { file: JOB_REGISTRY, before: "pub mod series;", line: "pub mod squares;" },
    RegistryLine {
        file: JOB_REGISTRY,
        before: "Expressions(expressions::Expressions),",
        line: "Squares(squares::Squares),",
    },
    RegistryLine {
        file: JOB_REGISTRY,
        before: "KindEntry::of::<programs::Program>(),",
        line: "KindEntry::of::<squares::Squares>(),",
    },
    RegistryLine {
        file: JOB_REGISTRY,
        before: "Range(expressions::RangeTask),",
        line: "SquareBlock(squares::SquareBlock),",
    },
    RegistryLine {
        file: JOB_REGISTRY,
        before: "Compared(claims::CommonPrefix),",
        line: "BlockSum(squares::BlockSum),",
    },
    RegistryLine { file: COMPUTE_REGISTRY, before: "mod series;", line: "mod squares;" },
    RegistryLine {
        file: COMPUTE_REGISTRY,
        before: "Task::Series(task) => task,",
        line: "Task::SquareBlock(task) => task,",
    },
];

/// The name of the coordinator that has the toy kind.
const EXECUTABLE: &str = "coordinator-with-toy-kind";

/// The sum of the first 1,000 squares: n (n + 1) (2n + 1) / 6.
const SUM: u64 = 1000 * 1001 * 2001 / 6;

/// Returns a file of the repository with the toy kind's lines in it.
fn registered(file: &str) -> String {
    let mut text = repository::page(file);
    for RegistryLine { before, line, .. } in REGISTRY_LINES.iter().filter(|entry| entry.file == file) {
        text = replaced_once(&text, before, &format!("{line}\n{before}"));
    }
    text
}

fn replaced_once(text: &str, old: &str, new: &str) -> String {
    assert_eq!(text.matches(old).count(), 1, "`{old}` must occur once; adapt tests/house/toy_kind.rs");
    text.replace(old, new)
}

#[test]
fn the_toy_kind_is_two_modules_and_lines_in_two_registries() {
    for registry in [JOB_REGISTRY, COMPUTE_REGISTRY] {
        assert!(!repository::page(registry).contains("squares"), "{registry} must not ship the toy kind");
        syn::parse_file(&registered(registry)).expect("the registry still parses");
    }
    assert!(REGISTRY_LINES.iter().all(|entry| [JOB_REGISTRY, COMPUTE_REGISTRY].contains(&entry.file)));
    for (module, registry) in MODULES.iter().zip([JOB_REGISTRY, COMPUTE_REGISTRY]) {
        assert_eq!(module.destination, registry.replace("mod.rs", "squares/mod.rs"));
        syn::parse_file(&repository::page(module.source)).expect("the module parses");
    }
}

fn write_with_parents(path: &Path, bytes: &[u8]) {
    fs::create_dir_all(path.parent().expect("a file has a directory")).expect("a writable directory");
    fs::write(path, bytes).expect("a writable file");
}

/// Copies the workspace to `copy`, and adds the toy kind.
///
/// Two manifests change only so that the copy can share the compiled dependencies: with another version and another
/// name for the executable, its build overwrites nothing.
fn copy_with_toy_kind(copy: &Path) {
    if copy.exists() {
        fs::remove_dir_all(copy).expect("the copy of the last run can be removed");
    }
    for file in repository::files() {
        let bytes = match file.as_str() {
            // Cargo also reads the settings of every directory above, and would pass their flags twice.
            ".cargo/config.toml" if copy.starts_with(repository::root()) => continue,
            JOB_REGISTRY | COMPUTE_REGISTRY => registered(file).into_bytes(),
            "Cargo.toml" => {
                let version = concat!("\nversion = \"", env!("CARGO_PKG_VERSION"), "\"");
                replaced_once(&repository::page(file), version, "\nversion = \"0.0.0\"").into_bytes()
            }
            "coordinator/Cargo.toml" => {
                let text = repository::page(file).replace("default-run = \"coordinator\"\n", "");
                replaced_once(
                    &text,
                    "[[bin]]\nname = \"coordinator\"",
                    &format!("[[bin]]\nname = \"{EXECUTABLE}\""),
                )
                .into_bytes()
            }
            _ => fs::read(repository::root().join(file)).expect("a readable file"),
        };
        write_with_parents(&copy.join(file), &bytes);
    }
    for ToyModule { source, destination } in MODULES {
        write_with_parents(&copy.join(destination), repository::page(source).as_bytes());
    }
}

/// Builds the coordinator with the toy kind, and moves it to `folder`.
fn build_with_toy_kind(folder: &Path) -> PathBuf {
    let profile = profile_folder();
    let target = profile.parent().expect("the target directory");
    let copy = target.join("toy-kind");
    copy_with_toy_kind(&copy);
    // With this profile and `--workspace`, the dependencies are those that `make test-long` has built.
    let built = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()))
        .args(["build", "--offline", "--profile=ci", "--workspace", "--bin", EXECUTABLE, "--target-dir"])
        .arg(target)
        .current_dir(&copy)
        .output()
        .expect("cargo starts");
    assert!(
        built.status.success(),
        "the toy kind does not build; if it needs a further file, give that file a default for all kinds\n{}",
        String::from_utf8_lossy(&built.stderr)
    );
    let name = format!("{EXECUTABLE}{}", env::consts::EXE_SUFFIX);
    let executable = folder.join(&name);
    fs::copy(target.join("ci").join(&name), &executable).expect("the executable was built");
    fs::remove_file(target.join("ci").join(name)).expect("the executable can be removed");
    executable
}

#[test]
#[ignore = "long: builds the coordinator again, some minutes on two cores"]
fn the_toy_kind_runs_from_its_job_file_to_a_verified_certificate() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let executable = build_with_toy_kind(folder.path());
    let run = |arguments: &[&str], exit_code: i32| -> Value {
        let mut command = Command::new(&executable);
        command.env_clear().env("HOME", folder.path()).current_dir(folder.path());
        let output = command.args(arguments).arg("--json").output().expect("the coordinator starts");
        assert_eq!(output.status.code(), Some(exit_code), "{arguments:?}: {}", printed(&output));
        last_json(&String::from_utf8_lossy(&output.stdout))
    };
    let write_job = |name: &str, sum: u64| {
        let policy = "[policy]\nelectorate = \"all\"\n";
        let text =
            format!("name = \"{name}\"\nkind = \"squares\"\n[squares]\nblocks = 10\nsum = {sum}\n{policy}");
        fs::write(folder.path().join(format!("{name}.toml")), text).expect("a writable folder");
    };
    let sentence = format!("the squares add up to {SUM}");

    write_job("right", SUM);
    assert_eq!(run(&["check", "right.toml"], 0)["tasks"], 10);
    let summary = run(&["submit", "right.toml", "--embedded", "--embedded-liar"], 0);
    assert_eq!(summary["conclusion"]["kind"], "holds", "{summary}");
    assert_eq!(summary["conclusion"]["sentence"], sentence);
    assert_eq!(summary["squares"]["computed"], SUM);
    assert_eq!(summary["dissenters"].as_array().map(Vec::len), Some(1), "{summary}");
    let value = "results/right/value.txt";
    assert_eq!(fs::read_to_string(folder.path().join(value)).expect("a value"), format!("{sentence}\n"));
    let certificate = format!("results/right/{}", record::certificate::CERTIFICATE_FILE);
    let verified = run(&["verify", &certificate, "--value", value, "--recheck"], 0);
    assert_eq!(verified["rechecked_tasks"], 10, "{verified}");
    assert_eq!(verified["squares"]["right"], true);

    write_job("wrong", SUM + 1);
    let summary = run(&["submit", "wrong.toml", "--embedded"], 1);
    assert_eq!(summary["conclusion"]["kind"], "does_not_hold", "{summary}");
}
