//! Builds a small workspace around `crates/user/commit`, and checks which commit its executable names.

use std::{fs, path::Path, process::Command};

use crate::repository;

const UNKNOWN: &str = "1.2.3 (commit unknown: built without git)";

/// Writes a workspace whose package `tool` has a library, and an executable that prints its version.
fn write_workspace(top: &Path) {
    let package = |name: &str| format!("[package]\nname = '{name}'\nversion = '1.2.3'\nedition = '2024'\n");
    for (file, text) in [
        (
            "Cargo.toml",
            "[workspace]\nresolver = '3'\nmembers = ['tool']\n[profile.dev]\ndebug = false".to_owned(),
        ),
        ("commit/Cargo.toml", package("commit") + "[lib]\nproc-macro = true"),
        ("commit/src/lib.rs", repository::page("crates/user/commit/src/lib.rs")),
        ("tool/Cargo.toml", package("tool") + "[dependencies]\ncommit.path = '../commit'"),
        ("tool/src/lib.rs", String::new()),
        ("tool/src/main.rs", "fn main() { print!(\"{}\", commit::version!()) }".to_owned()),
    ] {
        let path = top.join(file);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
}

fn output_of(command: &mut Command) -> String {
    let output = command.output().expect("the command starts");
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap().trim_end().to_owned()
}

fn git(folder: &Path, arguments: &str) -> String {
    let mut git = Command::new("git");
    git.env_clear().env("PATH", std::env::var_os("PATH").unwrap_or_default()).current_dir(folder);
    output_of(git.args(["-c", "user.name=a", "-c", "user.email=a@example.org"]).args(arguments.split(' ')))
}

/// Makes a commit, and returns its short id.
fn commit(folder: &Path) -> String {
    git(folder, "commit --allow-empty --message change");
    git(folder, "rev-parse --short=8 HEAD")
}

fn printed_version(top: &Path) -> String {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.current_dir(top).env_remove("RUSTC_WORKSPACE_WRAPPER");
    output_of(cargo.args(["build", "--offline", "--target-dir", "target"]));
    output_of(&mut Command::new(top.join("target/debug/tool")))
}

#[test]
fn an_executable_names_its_own_commit_and_a_new_commit_rebuilds_no_library() {
    let outer = tempfile::tempdir().unwrap();
    let top = outer.path().join("archive");
    write_workspace(&top);
    let has_git = Command::new("git").arg("--version").output().is_ok();
    if has_git {
        git(outer.path(), "init");
        commit(outer.path());
    }
    assert_eq!(printed_version(&top), UNKNOWN, "an archive, even inside another repository");
    if !has_git {
        return println!("SKIPPED: git is not installed");
    }

    git(&top, "init");
    git(&top, "add tool");
    let first = commit(&top);
    let main = top.join("tool/src/main.rs");
    fs::write(&main, fs::read_to_string(&main).unwrap() + "\n").unwrap();
    assert_eq!(printed_version(&top), format!("1.2.3 (commit {first}, modified)"));

    let library_built_at =
        || fs::metadata(top.join("target/debug/libtool.rlib")).unwrap().modified().unwrap();
    let before = library_built_at();
    git(&top, "add tool");
    let second = commit(&top);
    assert_eq!(printed_version(&top), format!("1.2.3 (commit {second})"));
    assert_eq!(library_built_at(), before);
}
