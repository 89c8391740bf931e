//! Checks that the pure crates use no clock, network, files, threads, system randomness or unsafe code.
//!
//! They receive time and random bytes as arguments, so the same inputs give the same outputs on every machine
//! and under the simulator's clock. One rule checks their transitive dependencies, and another checks the
//! standard library paths in their sources.

use std::process::Command;

use crate::{
    arrows, repository,
    rust_source::RustSource,
    violation::{LintViolation, assert_no_violations},
};

/// The pure crates, with their directories.
const PURE: &[(&str, &str)] = &[
    ("quorate-wire", "crates/model/wire/"),
    ("quorate-expression", "crates/model/expression/"),
    ("quorate-job", "crates/model/job/"),
    ("quorate-record", "crates/model/record/"),
    ("quorate-vote", "crates/cluster/vote/"),
    ("quorate-driver", "crates/cluster/driver/"),
    ("quorate-roles", "crates/cluster/roles/"),
    ("quorate-shards", "crates/cluster/shards/"),
    ("quorate-timeline", "crates/cluster/timeline/"),
    ("quorate-simulator", "crates/cluster/simulator/"),
];

/// Crates that read a clock, call the operating system, generate randomness, run threads or do big-number
/// arithmetic.
const DENIED_CRATES: &[&str] = &[
    "chrono",
    "crossbeam-channel",
    "fastrand",
    "getrandom",
    "gmp-mpfr-sys",
    "hyper",
    "mio",
    "object_store",
    "openraft",
    "quinn",
    "quinn-proto",
    "quinn-udp",
    "rand",
    "rayon",
    "redb",
    "ring",
    "rug",
    "rustls",
    "rustix",
    "socket2",
    "tempfile",
    "time",
    "tokio",
    "wgpu",
    "wgpu-core",
];

/// Parts of the standard library that have side effects, or whose order differs between runs.
const DENIED_PATHS: &[&str] = &[
    "std::collections::HashMap",
    "std::collections::HashSet",
    "std::collections::hash_map",
    "std::collections::hash_set",
    "std::env",
    "std::fs",
    "std::hash::RandomState",
    "std::io::stderr",
    "std::io::stdin",
    "std::io::stdout",
    "std::net::TcpListener",
    "std::net::TcpStream",
    "std::net::ToSocketAddrs",
    "std::net::UdpSocket",
    "std::os",
    "std::process",
    "std::sync::Mutex",
    "std::sync::RwLock",
    "std::sync::mpsc",
    "std::thread",
    "std::time::Instant",
    "std::time::SystemTime",
    "std::time::UNIX_EPOCH",
];

const DENIED_MACROS: &[&str] = &["println", "print", "eprintln", "eprint", "thread_local"];

/// The only places that may contain `unsafe`. A lint requires a `SAFETY` comment on each use.
const UNSAFE_ALLOWED_IN: [&str; 6] = [
    "crates/base/system/src/unix/",
    "crates/base/system/src/windows/",
    "crates/engines/",
    "sandbox/src/compiler.rs",
    "sandbox/src/prepared_state.rs",
    "sandbox/src/data_files.rs",
];

/// The only places that may skip the check of a ballot's signature. The simulator may do so because its
/// network is in memory.
const UNCHECKED_BALLOTS_ALLOWED_IN: [&str; 2] =
    ["crates/cluster/simulator/", "crates/cluster/vote/src/tally/entry.rs"];

/// Reports the denied crates in `tree`, which is the output of `cargo tree --prefix none`: one package per
/// line, name first.
fn impure_dependencies(package: &str, tree: &str) -> Vec<LintViolation> {
    let mut reached: Vec<&str> = tree.lines().filter_map(|line| line.split_whitespace().next()).collect();
    reached.sort_unstable();
    reached.dedup();
    reached.retain(|name| DENIED_CRATES.contains(name));
    let violation = |name: &str| {
        let message = format!(
            "reaches {name}, and must stay pure; pass time, random bytes and data in as arguments, or trim the features \
             that pull it in (`cargo tree -p {package} -e normal -i {name}` shows the path)"
        );
        LintViolation::new(package, 0, message)
    };
    reached.into_iter().map(violation).collect()
}

fn impure_mentions(source: &RustSource) -> Vec<LintViolation> {
    let denied = |mention: &&crate::rust_source::Mention| {
        DENIED_PATHS.iter().any(|path| mention.is_within(path))
            || mention.bang && DENIED_MACROS.contains(&mention.path.as_str())
    };
    let violation = |mention: &crate::rust_source::Mention| {
        let message = format!(
            "`{}` in a pure crate; take it as an argument, return an output for the driver, or use an ordered \
             collection (BTreeMap)",
            mention.path
        );
        LintViolation::new(&source.file, mention.line, message)
    };
    source.non_test_mentions().filter(denied).map(violation).collect()
}

fn misplaced_unsafe(source: &RustSource) -> Vec<LintViolation> {
    if UNSAFE_ALLOWED_IN.iter().any(|folder| source.file.starts_with(folder)) {
        return Vec::new();
    }
    let message =
        format!("`unsafe` is allowed only in {UNSAFE_ALLOWED_IN:?}; find a safe way, or move it there");
    let found = source.mentions.iter().filter(|mention| mention.path == "unsafe");
    found.map(|mention| LintViolation::new(&source.file, mention.line, &message)).collect()
}

fn unchecked_ballots(source: &RustSource) -> Vec<LintViolation> {
    if UNCHECKED_BALLOTS_ALLOWED_IN.iter().any(|prefix| source.file.starts_with(prefix)) {
        return Vec::new();
    }
    let message = "a ballot counts only after its signature is checked; call `authenticate`";
    let is_definition = |line: usize| {
        source.functions.iter().any(|function| function.name == "assume_authentic" && function.line == line)
    };
    let found = source.mentions.iter().filter(|mention| mention.ends_with("assume_authentic"));
    found
        .filter(|mention| !is_definition(mention.line))
        .map(|mention| LintViolation::new(&source.file, mention.line, message))
        .collect()
}

fn is_pure(file: &str) -> bool {
    PURE.iter().any(|(_, folder)| file.starts_with(&format!("{folder}src/")))
}

#[test]
fn pure_crates_reach_no_clock_no_network_and_no_randomness() {
    let metadata = arrows::metadata();
    let mut violations = Vec::new();
    for (package, _) in PURE {
        if !metadata.packages.iter().any(|member| member.name.as_str() == *package) {
            continue; // Not every pure crate of the map has to exist yet.
        }
        let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
        let output = Command::new(cargo)
            .args(["tree", "--offline", "--locked", "--prefix", "none", "--format", "{p}"])
            .args(["--edges", "normal,no-proc-macro", "--package", package])
            .current_dir(repository::root())
            .output()
            .expect("cargo runs");
        let tree = String::from_utf8_lossy(&output.stdout);
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success() && tree.starts_with(package), "cargo tree failed: {errors}");
        violations.extend(impure_dependencies(package, &tree));
    }
    assert_no_violations("pure dependencies", violations);
}

#[test]
fn pure_crates_mention_nothing_with_side_effects() {
    let pure = repository::rust_sources().iter().filter(|source| is_pure(&source.file));
    assert_no_violations("pure sources", pure.flat_map(impure_mentions));
}

#[test]
fn pure_crates_forbid_unsafe_code() {
    let roots = repository::rust_sources().iter().filter(|source| {
        PURE.iter().any(|(_, folder)| source.file == format!("{folder}src/lib.rs")) && !source.forbids_unsafe
    });
    let message = "a pure crate forbids unsafe code; put #![forbid(unsafe_code)] under the documentation";
    assert_no_violations("forbid unsafe", roots.map(|source| LintViolation::new(&source.file, 0, message)));
}

#[test]
fn unsafe_code_appears_only_where_it_is_allowed() {
    let found = repository::rust_sources().iter().flat_map(misplaced_unsafe);
    assert_no_violations("unsafe", found);
}

#[test]
fn every_ballot_outside_of_the_simulator_is_authenticated() {
    assert_no_violations("vouching", repository::rust_sources().iter().flat_map(unchecked_ballots));
}

#[cfg(test)]
mod tests {
    use super::*;

    const NONE: [usize; 0] = [];

    fn caught(text: &str) -> Vec<usize> {
        let source = RustSource::read("crates/cluster/vote/src/sample.rs", text).unwrap();
        impure_mentions(&source).into_iter().map(|violation| violation.line).collect()
    }

    #[test]
    fn an_impure_dependency_is_caught_at_any_depth() {
        let tree =
            "quorate-vote v0.1.0\nquorate-wire v0.1.0\nsome-clock v1.0.0\ntokio v1.54.1\ntokio v1.54.1 (*)\n";
        let found = impure_dependencies("quorate-vote", tree);
        assert_eq!(found.len(), 1);
        assert!(found[0].message.contains("reaches tokio"), "{}", found[0]);
        assert_eq!(impure_dependencies("quorate-vote", "quorate-vote v0.1.0\ntokio-like v1.0.0\n"), []);
    }

    #[test]
    fn an_impure_path_is_caught_however_it_is_imported() {
        assert_eq!(caught("fn f() { let _ = std::time::Instant::now(); }"), [1]);
        assert_eq!(caught("use std::{\n    fmt,\n    time::{Duration, SystemTime},\n};"), [3]);
        assert_eq!(caught("use std::net::{IpAddr, UdpSocket};"), [1]);
        assert_eq!(caught("fn f() { println!(\"{}\", 1); }"), [1]);
        assert_eq!(caught("fn f() { v.iter().map(std::fs::read); }"), [1]);
        assert_eq!(caught("use std::collections::HashMap;"), [1]);
    }

    #[test]
    fn plain_data_types_comments_and_test_code_are_allowed() {
        assert_eq!(
            caught("use std::time::Duration;\nuse std::net::SocketAddr;\nuse std::collections::BTreeMap;"),
            NONE
        );
        assert_eq!(caught("// std::fs\nconst A: &str = \"std::thread\";"), NONE);
        assert_eq!(caught("#[cfg(test)]\nmod tests { use std::time::Instant; }"), NONE);
    }

    #[test]
    fn unsafe_outside_of_compute_is_caught() {
        let caught =
            |file: &str, text: &str| !misplaced_unsafe(&RustSource::read(file, text).unwrap()).is_empty();
        assert!(caught("worker/src/lib.rs", "fn f() { unsafe { g() } }"));
        assert!(caught("tests/src/lib.rs", "unsafe fn f() {}"));
        assert!(!caught("crates/engines/compute/src/lib.rs", "unsafe fn f() {}"));
        assert!(!caught("worker/src/lib.rs", "#![forbid(unsafe_code)]\n// unsafe"));
    }

    #[test]
    fn a_ballot_taken_on_trust_outside_of_the_simulator_is_caught() {
        let lines = |file: &str, text: &str| -> Vec<usize> {
            let source = RustSource::read(file, text).unwrap();
            unchecked_ballots(&source).into_iter().map(|violation| violation.line).collect()
        };
        let call = "fn f(b: SignedBallot) {\n    AuthenticBallot::assume_authentic(b);\n}";
        assert_eq!(lines("coordinator/src/server/core/mod.rs", call), [2]);
        assert_eq!(lines("crates/cluster/vote/tests/vote.rs", call), [2]);
        assert_eq!(lines("crates/cluster/simulator/src/world.rs", call), NONE);
        assert_eq!(lines("a.rs", "use A as B;\nconst F: fn(S) -> A = A::assume_authentic;"), [2]);
        assert_eq!(
            lines("crates/model/wire/src/ballot.rs", "fn assume_authentic(s: S) -> A {\n    A(s)\n}"),
            NONE
        );
    }
}
