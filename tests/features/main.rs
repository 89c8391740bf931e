//! Checks that the list in this package's manifest is complete.

use std::{collections::BTreeSet, process::Command};

/// Returns a line for each package that is compiled on the platform of CI, with its features.
fn packages(selection: &[&str]) -> BTreeSet<String> {
    let output = Command::new(env!("CARGO"))
        .args(["tree", "--locked", "--color", "never", "--prefix", "none", "--format", "{p} {f}"])
        .args(["--target", "x86_64-unknown-linux-gnu"])
        .args(selection)
        .current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."))
        .output()
        .expect("cargo starts");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let tree = String::from_utf8_lossy(&output.stdout);
    tree.lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect()
}

#[test]
fn the_default_members_build_each_package_as_the_whole_workspace_does() {
    let of_workspace = packages(&["--workspace"]);
    // These are the packages of `cargo test`, `cargo build` and `cargo build --workspace`.
    for selection in [&[][..], &["--edges=no-dev"], &["--edges=no-dev", "--workspace"]] {
        let selected = packages(selection);
        let built_twice: Vec<_> = selected.difference(&of_workspace).collect();
        assert!(
            built_twice.is_empty(),
            "`cargo tree --workspace --format '{{p}} {{f}}'` shows more features for these packages; add those to \
             tests/features/Cargo.toml: {built_twice:#?}"
        );
    }
}
