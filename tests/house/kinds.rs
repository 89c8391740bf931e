//! Checks that code which serves all kinds of job knows none of them.
//!
//! Only a folder named `kinds` may match on a kind. An engine may also name the module of the kind whose tasks it
//! computes, because that module defines them. Tests and benchmarks may do both.

use std::collections::BTreeSet;

use crate::{
    repository,
    rust_source::RustSource,
    violation::{LintViolation, assert_no_violations},
};

const KINDS_FOLDER: &str = "crates/model/job/src/kinds/";

/// The enums of the registry that have a variant for each kind.
const REGISTRY_ENUMS: [&str; 5] = ["Work", "Task", "Outcome", "Stage", "FileFormat"];

/// The method that returns the task list of one kind.
const DOWNCAST: &str = "task_list";

/// The engines: code that exists to compute the tasks, or to read the files, of particular kinds.
const ENGINES: [&str; 4] =
    ["crates/engines/", "crates/user/user_files/src/digit_file/", "sandbox/src/", "worker/src/programs/"];

/// Tests and benchmarks that lie outside the folders `tests` and `benches`.
const TEST_FOLDERS: [&str; 2] = ["fuzz/", "worker/src/command/rates/"];

/// Returns the module of each kind.
fn kind_modules() -> BTreeSet<&'static str> {
    let below = repository::files().iter().filter_map(|file| file.strip_prefix(KINDS_FOLDER));
    below.filter_map(|file| Some(file.split_once('/')?.0)).collect()
}

fn is_variant(name: &str) -> bool {
    name.starts_with(char::is_uppercase) && name.contains(char::is_lowercase)
}

/// Returns how a path in `file` breaks the rule, if it does.
fn offence(file: &str, path: &str, kinds: &BTreeSet<&str>) -> Option<&'static str> {
    let names: Vec<&str> = path.split("::").collect();
    let has_pair =
        |is_match: &dyn Fn(&str, &str) -> bool| names.windows(2).any(|pair| is_match(pair[0], pair[1]));
    if has_pair(&|owner, name| REGISTRY_ENUMS.contains(&owner) && is_variant(name)) {
        return Some("matches on a kind");
    }
    if ENGINES.iter().any(|engine| file.starts_with(engine)) {
        return None;
    }
    // The package `job` exports the kinds' modules from its root.
    let root = if file.starts_with("crates/model/job/src/") { "crate" } else { "job" };
    if has_pair(&|owner, name| (owner == root || owner == "kinds") && kinds.contains(name)) {
        return Some("names the module of a kind");
    }
    (path == DOWNCAST && !file.starts_with("crates/model/job/src/plan/"))
        .then_some("asks for the task list of a kind")
}

fn leaks(sources: &[RustSource], kinds: &BTreeSet<&str>) -> Vec<LintViolation> {
    let is_exempt =
        |file: &str| file.contains("/kinds/") || TEST_FOLDERS.iter().any(|folder| file.starts_with(folder));
    let mut violations = Vec::new();
    for source in sources.iter().filter(|source| !is_exempt(&source.file)) {
        for mention in source.non_test_mentions() {
            let Some(offence) = offence(&source.file, &mention.path, kinds) else { continue };
            let message = format!(
                "`{}` {offence}; ask the job through a trait of {KINDS_FOLDER}traits.rs, or move this code to the \
                 folder `kinds/` of its package, with a default for the other kinds",
                mention.path
            );
            violations.push(LintViolation::new(&source.file, mention.line, message));
        }
    }
    violations
}

#[test]
fn only_the_kinds_know_the_kinds() {
    let kinds = kind_modules();
    assert!(kinds.contains("claims") && kinds.contains("programs"), "{kinds:?}");
    assert_no_violations("kinds", leaks(repository::rust_sources(), &kinds));
}

#[test]
fn the_traits_name_no_kind() {
    let kinds = kind_modules();
    let is_trait_file = |source: &&RustSource| source.file.ends_with("/kinds/traits.rs");
    let files: Vec<&RustSource> = repository::rust_sources().iter().filter(is_trait_file).collect();
    assert!(files.len() >= 2, "the packages `job` and `compute` have such a file");
    let mut violations = Vec::new();
    for source in files {
        for mention in source.non_test_mentions() {
            // The first name is a crate, and the engine `digits` shares its name with a kind.
            let mut names = mention.path.split("::").skip(1);
            if names.any(|name| kinds.contains(name)) {
                let message =
                    format!("`{}` belongs to one kind; use a type that any kind can fill in", mention.path);
                violations.push(LintViolation::new(&source.file, mention.line, message));
            }
        }
    }
    assert_no_violations("kind-traits", violations);
}

#[test]
fn a_kind_may_be_matched_only_in_its_folders_and_named_also_by_an_engine() {
    let count = |file: &str, text: &str| {
        leaks(&[RustSource::read(file, text).expect("valid Rust")], &BTreeSet::from(["claims"])).len()
    };
    let matching = "fn f(task: Task) -> bool { matches!(task, job::task::Task::Conversion(_)) }";
    let naming = "use job::{claims::Claim, plan::Plan};";
    let downcasting = "fn f(plan: &Plan) { plan.task_list().map(g); }";
    for text in [matching, naming, downcasting, "use crate::kinds::claims;"] {
        assert_eq!(count("crates/user/client/src/follow.rs", text), 1, "{text}");
        assert_eq!(count("crates/user/client/src/kinds/claims.rs", text), 0, "{text}");
        assert_eq!(count("crates/user/client/tests/follow.rs", text), 0, "{text}");
    }
    assert_eq!(count("crates/model/job/src/plan/mod.rs", "use crate::claims::Claim;"), 1);
    assert_eq!(count("crates/engines/gpu/src/lib.rs", matching), 1);
    assert_eq!(count("crates/engines/gpu/src/lib.rs", naming), 0);
    assert_eq!(
        count("crates/user/client/src/follow.rs", "fn f() { Outcome::from_bytes(Task::BYTES_MAX); }"),
        0
    );
}
