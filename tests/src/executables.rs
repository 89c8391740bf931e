//! Finds the workspace's executables, and brings them up to date.
//!
//! Cargo builds a package's executables only for that package's own tests. The tests of another package would find none, or
//! stale ones, so they call Cargo themselves.

use std::{
    env,
    path::{Path, PathBuf},
    process::Command,
    sync::LazyLock,
};

/// Returns the path of one of the workspace's executables, in the test's target directory.
///
/// # Panics
/// If the executable is missing, or cannot be built.
#[must_use]
pub fn executable(name: &str) -> PathBuf {
    static FOLDER: LazyLock<PathBuf> = LazyLock::new(|| {
        let folder = profile_folder();
        if let Some(selection) = executables_to_build() {
            build(selection, &folder);
        }
        folder
    });
    let path = FOLDER.join(name);
    assert!(path.exists(), "{} is missing; `cargo build --workspace --bins` makes it", path.display());
    path
}

/// Returns the folder of the executables that have the profile of the running test or benchmark.
#[must_use]
pub fn profile_folder() -> PathBuf {
    let own = env::current_exe().expect("a test knows its own path");
    own.ancestors().nth(5).expect("tests are in TARGET/PROFILE/build/PACKAGE/HASH/out").to_owned()
}

/// Returns the flags with which Cargo selects the executables of the running test.
fn executables_to_build() -> Option<&'static [&'static str]> {
    // The make targets have built them, perhaps with other features, and name their folder.
    if env::var_os("QUORATE_PROGRAMS").is_some() {
        return None;
    }
    match env::var("CARGO_PKG_NAME").ok()?.as_str() {
        "quorate-mission" => Some(&["--bins"]),
        "quorate-tests" => Some(&["--workspace", "--bins"]),
        // The benchmarks build their own.
        _ => None,
    }
}

fn build(selection: &[&str], folder: &Path) {
    let folder_name = folder.file_name().expect("a profile's folder");
    let mut cargo = Command::new(env!("CARGO"));
    cargo.current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/.."));
    cargo.arg("build").args(selection);
    cargo.arg("--target-dir").arg(folder.parent().expect("the target directory"));
    cargo.arg("--profile").arg(if folder_name == "debug" { "test".as_ref() } else { folder_name });
    // These describe the test's package. The build script of ring watches them, and would run again.
    for name in env::vars_os().filter_map(|(name, _)| name.into_string().ok()) {
        if name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_") {
            cargo.env_remove(name);
        }
    }
    let built = cargo.output().expect("cargo starts");
    assert!(built.status.success(), "{}", String::from_utf8_lossy(&built.stderr));
}
