//! Checks that packages depend on each other only as the dependency graph in ARCHITECTURE.md allows. An arrow
//! in that graph is an allowed dependency.

use cargo_metadata::{DependencyKind, Metadata, MetadataCommand};

use crate::{
    repository,
    rust_source::{Mention, RustSource},
    violation::{LintViolation, assert_no_violations},
};

/// The allowed dependencies of each workspace package. The permission is transitive.
const ARROWS: &[(&str, Uses)] = &[
    ("quorate-system", Uses::Below(&[])),
    ("quorate-wire", Uses::Below(&[])),
    ("quorate-expression", Uses::Below(&[])),
    ("quorate-commit", Uses::Below(&[])),
    ("quorate-job", Uses::Below(&["quorate-wire", "quorate-expression"])),
    ("quorate-record", Uses::Below(&["quorate-job"])),
    ("quorate-vote", Uses::Below(&["quorate-record"])),
    ("quorate-driver", Uses::Below(&["quorate-vote"])),
    ("quorate-roles", Uses::Below(&["quorate-wire"])),
    ("quorate-shards", Uses::Below(&["quorate-wire"])),
    ("quorate-timeline", Uses::Below(&["quorate-wire"])),
    ("quorate-simulator", Uses::Below(&["quorate-driver", "quorate-roles"])),
    ("quorate-arithmetic", Uses::Below(&["quorate-job", "quorate-system"])),
    ("quorate-digits", Uses::Below(&["quorate-evaluator"])),
    ("quorate-analysis", Uses::Below(&["quorate-job"])),
    ("quorate-reference", Uses::Below(&["quorate-analysis"])),
    ("quorate-evaluator", Uses::Below(&["quorate-arithmetic", "quorate-reference"])),
    ("quorate-screening", Uses::Below(&["quorate-arithmetic"])),
    ("quorate-compute", Uses::Below(&["quorate-digits"])),
    ("quorate-gpu", Uses::Below(&["quorate-compute", "quorate-screening"])),
    ("quorate-transport", Uses::Below(&["quorate-wire", "quorate-system"])),
    ("quorate-user-files", Uses::Below(&["quorate-job", "quorate-system"])),
    ("quorate-cli", Uses::Below(&["quorate-user-files"])),
    ("quorate-journal", Uses::Below(&["quorate-wire"])),
    ("quorate-ledger", Uses::Below(&["quorate-record", "quorate-transport", "quorate-journal"])),
    ("quorate-group", Uses::Below(&["quorate-transport", "quorate-journal"])),
    (
        "quorate-worker",
        Uses::Below(&["quorate-gpu", "quorate-transport", "quorate-record", "quorate-cli", "quorate-commit"]),
    ),
    ("quorate-client", Uses::Below(&["quorate-transport", "quorate-record", "quorate-cli"])),
    ("quorate-checker", Uses::Below(&["quorate-client"])),
    ("quorate-agreement", Uses::Below(&["quorate-vote"])),
    (
        "quorate-coordinator",
        Uses::Below(&[
            "quorate-ledger",
            "quorate-group",
            "quorate-simulator",
            "quorate-shards",
            "quorate-timeline",
            "quorate-checker",
            "quorate-agreement",
            "quorate-commit",
        ]),
    ),
    ("quorate-gateway", Uses::Below(&["quorate-checker", "quorate-commit"])),
    ("quorate-sandbox", Uses::Below(&["quorate-job", "quorate-commit"])),
    ("quorate-test-scale", Uses::Below(&[])),
    ("quorate-tests", Uses::Anything),
    ("quorate-mission", Uses::Anything),
    ("quorate-features", Uses::Anything),
    ("quorate-benches", Uses::Anything),
    ("quorate-fuzz", Uses::Anything),
];
/// The packages that compute with the worker's library. They may not use what is below it, and their users may not
/// use it. See also [`worker_outside_embedded`].
const USE_THE_WORKER: [&str; 2] = ["quorate-coordinator", "quorate-checker"];
/// What `user_files` needs for the first digits of a claimed closed form. Its users do not inherit that.
const USER_FILES_ENGINES: [&str; 2] = ["quorate-compute", "quorate-arithmetic"];
/// The dev-dependencies that any package may have: crates without compute engines or networking.
const TESTS_MAY_USE: &[&str] = &[
    "quorate-wire",
    "quorate-expression",
    "quorate-job",
    "quorate-record",
    "quorate-vote",
    "quorate-test-scale",
];
const COORDINATOR: &str = "coordinator/src/";
/// The allowed dependencies between the coordinator's top-level modules. Not listed are the command line,
/// which uses all of them, and the command errors, which use none.
const COORDINATOR_MODULES: &[(&str, &[&str])] = &[
    ("server", &["client"]),
    ("client", &[]),
    ("group", &["server", "client"]),
    ("embedded", &["server", "client"]),
    ("peer", &["server", "client", "group"]),
    ("commands", &["server", "client", "group", "embedded", "peer"]),
];
const EVALUATOR: &str = "crates/engines/evaluator/src/";
/// The evaluator's seven rooms, and then its modules for many points. Each uses only those before it. Small modules such as
/// `words` are not listed.
const EVALUATOR_LAYERS: [&str; 11] = [
    "budget",
    "number_theory",
    "reals",
    "values",
    "interpreter",
    "points",
    "answer",
    "routine",
    "lanes",
    "comparison",
    "scan",
];
/// The only module of the coordinator that may start workers.
const EMBEDDED: &str = "coordinator/src/embedded";

enum Uses {
    /// These packages and their allowed dependencies.
    Below(&'static [&'static str]),
    Anything,
}

/// Returns whether package `from` may depend on package `to`.
fn may_depend_on(from: &str, to: &str) -> bool {
    to == "quorate-worker" && USE_THE_WORKER.contains(&from)
        || from == "quorate-user-files" && USER_FILES_ENGINES.contains(&to)
        || has_arrows(from, to)
}

fn has_arrows(from: &str, to: &str) -> bool {
    let uses = ARROWS.iter().find(|(name, _)| *name == from).map(|(_, uses)| uses);
    match uses {
        Some(Uses::Below(drawn)) => drawn.iter().any(|next| *next == to || has_arrows(next, to)),
        Some(Uses::Anything) => true,
        None => false,
    }
}

/// Returns the workspace members with their declared dependencies. Nothing is resolved, so nothing is
/// downloaded.
pub(crate) fn metadata() -> Metadata {
    MetadataCommand::new()
        .current_dir(repository::root())
        .no_deps()
        .other_options(["--offline".to_owned(), "--locked".to_owned()])
        .exec()
        .expect("cargo metadata reads the workspace")
}

fn forbidden_dependencies(metadata: &Metadata) -> Vec<LintViolation> {
    let members: Vec<&str> = metadata.packages.iter().map(|package| package.name.as_str()).collect();
    let mut violations = Vec::new();
    for package in &metadata.packages {
        if !ARROWS.iter().any(|(name, _)| *name == package.name.as_str()) {
            let message = "this package is not on the map; draw its arrows in ARCHITECTURE.md and in ARROWS";
            violations.push(LintViolation::new(package.name.as_str(), 0, message));
            continue;
        }
        for dependency in package.dependencies.iter().filter(|found| members.contains(&found.name.as_str())) {
            let name = dependency.name.as_str();
            let for_tests = dependency.kind == DependencyKind::Development && TESTS_MAY_USE.contains(&name);
            if !may_depend_on(package.name.as_str(), name) && !for_tests {
                let message = format!(
                    "the map draws no arrow to {name}; move what is shared to a package below both, move the test to \
                     tests/, or redraw ARCHITECTURE.md and ARROWS with the reason"
                );
                violations.push(LintViolation::new(package.name.as_str(), 0, message));
            }
        }
    }
    violations
}

fn worker_outside_embedded(sources: &[RustSource]) -> Vec<LintViolation> {
    let message = format!(
        "the coordinator uses the worker for the embedded cluster only; move this to {EMBEDDED}.rs or {EMBEDDED}/ (a \
         module of your own called `worker` needs another name)"
    );
    let outside = |source: &&RustSource| source.file.starts_with(COORDINATOR) && !is_embedded(&source.file);
    let mentions = sources.iter().filter(outside).flat_map(|source| {
        source
            .non_test_mentions()
            .filter(|mention| mention.path.starts_with("worker::"))
            .map(move |mention| (source, mention))
    });
    mentions.map(|(source, mention)| LintViolation::new(&source.file, mention.line, &message)).collect()
}

fn forbidden_module_imports(sources: &[RustSource]) -> Vec<LintViolation> {
    let mut violations = Vec::new();
    for (folder, uses) in COORDINATOR_MODULES {
        let others = COORDINATOR_MODULES.iter().map(|(other, _)| other);
        for other in others.filter(|other| *other != folder && !uses.contains(other)) {
            violations.extend(imports_of(sources, COORDINATOR, folder, other));
        }
    }
    violations
}

fn forbidden_room_imports(sources: &[RustSource]) -> Vec<LintViolation> {
    let mut violations = Vec::new();
    for (index, room) in EVALUATOR_LAYERS.iter().enumerate() {
        for later in &EVALUATOR_LAYERS[index + 1..] {
            violations.extend(imports_of(sources, EVALUATOR, room, later));
        }
    }
    violations
}

/// Returns the places where `folder` uses `other`. Both are top-level modules of the crate at `root`.
fn imports_of(sources: &[RustSource], root: &str, folder: &str, other: &str) -> Vec<LintViolation> {
    let files = format!("{root}{folder}/");
    let message = format!("`{folder}` does not use `{other}`; move what both need below them");
    let mut violations = Vec::new();
    for source in sources.iter().filter(|source| source.file.starts_with(&files)) {
        // The module's absolute path, and its path relative to this file.
        let paths = [format!("crate::{other}"), format!("{}{other}", up_to_root(&source.file[root.len()..]))];
        let is_found = |mention: &&Mention| paths.iter().any(|path| mention.is_within(path));
        let found = source.non_test_mentions().filter(is_found);
        violations.extend(found.map(|mention| LintViolation::new(&source.file, mention.line, &message)));
    }
    violations
}

/// Returns the path from a module to the crate root: one `super::` per nesting level.
fn up_to_root(file: &str) -> String {
    let module = file.trim_end_matches(".rs").trim_end_matches("/mod");
    "super::".repeat(module.split('/').count())
}

fn is_embedded(file: &str) -> bool {
    file.strip_prefix(EMBEDDED).is_some_and(|rest| rest == ".rs" || rest.starts_with('/'))
}

#[test]
fn packages_use_each_other_only_along_the_arrows() {
    assert_no_violations("arrows", forbidden_dependencies(&metadata()));
}

#[test]
fn the_coordinator_uses_the_worker_only_for_the_embedded_cluster() {
    assert_no_violations("embedded", worker_outside_embedded(repository::rust_sources()));
}

#[test]
fn the_folders_of_the_coordinator_use_each_other_only_along_the_arrows() {
    assert_no_violations("folders", forbidden_module_imports(repository::rust_sources()));
}

#[test]
fn the_rooms_of_the_evaluator_use_only_those_before_them() {
    let sources = repository::rust_sources();
    for room in EVALUATOR_LAYERS {
        let head = format!("{EVALUATOR}{room}/mod.rs");
        assert!(sources.iter().any(|source| source.file == head), "{head} is gone; mend EVALUATOR_LAYERS");
    }
    assert_no_violations("rooms", forbidden_room_imports(sources));
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_dependency(package: &str, dependency: &str, kind: DependencyKind) -> Vec<LintViolation> {
        let mut metadata = metadata();
        let template = metadata
            .packages
            .iter()
            .flat_map(|found| &found.dependencies)
            .find(|found| found.name == "quorate-wire")
            .cloned()
            .expect("something uses quorate-wire");
        let package = metadata.packages.iter_mut().find(|found| found.name.as_str() == package).unwrap();
        package.dependencies = vec![template];
        dependency.clone_into(&mut package.dependencies[0].name);
        package.dependencies[0].kind = kind;
        let name = package.name.to_string();
        forbidden_dependencies(&metadata).into_iter().filter(|violation| violation.location == name).collect()
    }

    #[test]
    fn an_arrow_that_is_not_drawn_is_caught() {
        for kind in [DependencyKind::Normal, DependencyKind::Build, DependencyKind::Development] {
            let found = with_dependency("quorate-coordinator", "quorate-compute", kind);
            assert!(found[0].message.contains("no arrow to quorate-compute"), "{kind}: {found:?}");
        }
        assert_eq!(with_dependency("quorate-wire", "quorate-vote", DependencyKind::Normal).len(), 1);
        assert_eq!(with_dependency("quorate-vote", "quorate-wire", DependencyKind::Normal), []);
        assert_eq!(with_dependency("quorate-compute", "quorate-vote", DependencyKind::Development), []);
        assert_eq!(with_dependency("quorate-tests", "quorate-worker", DependencyKind::Normal), []);
    }

    #[test]
    fn a_package_that_is_not_on_the_map_is_caught() {
        let mut metadata = metadata();
        let json = serde_json::to_string(&metadata.packages[0].name).unwrap();
        assert!(json.starts_with("\"quorate-"), "{json}");
        metadata.packages[0].name = serde_json::from_str("\"quorate-newcomer\"").unwrap();
        let found = forbidden_dependencies(&metadata);
        assert!(found.iter().any(|violation| violation.message.contains("not on the map")), "{found:?}");
    }

    #[test]
    fn a_folder_that_uses_what_it_may_not_is_caught() {
        let caught =
            |file: &str, text: &str| forbidden_module_imports(&[RustSource::read(file, text).unwrap()]).len();
        assert_eq!(
            caught("coordinator/src/client/a.rs", "use crate::{exit::Error, server::{Server, state}};"),
            2
        );
        assert_eq!(caught("coordinator/src/server/a.rs", "fn f() { crate::group::join(); }"), 1);
        assert_eq!(caught("coordinator/src/server/mod.rs", "use super::group::Member;"), 1);
        assert_eq!(caught("coordinator/src/server/a/b.rs", "use super::super::super::{exit, group};"), 1);
        assert_eq!(caught("coordinator/src/server/a.rs", "use super::group;"), 0);
        assert_eq!(
            caught("coordinator/src/server/a.rs", "use crate::{client::Client, server::core::Core};"),
            0
        );
        assert_eq!(
            caught("coordinator/src/client/a.rs", "#[cfg(test)]\nmod tests { use crate::embedded::f; }"),
            0
        );
    }

    #[test]
    fn a_room_that_uses_a_later_one_is_caught() {
        let caught = |file: &str, text: &str| {
            forbidden_room_imports(&[RustSource::read(&format!("{EVALUATOR}{file}"), text).unwrap()]).len()
        };
        assert_eq!(caught("budget/work.rs", "use crate::{values::value::A, words, scan::B};"), 2);
        assert_eq!(caught("values/term/a.rs", "fn f() { super::super::super::points::g() }"), 1);
        assert_eq!(caught("values/mod.rs", "use super::interpreter;"), 1);
        assert_eq!(caught("points/point.rs", "use crate::{budget::work, interpreter::code};"), 0);
    }

    #[test]
    fn a_worker_started_elsewhere_is_caught() {
        let caught = |file: &str, text: &str| {
            let source = RustSource::read(file, text).unwrap();
            !worker_outside_embedded(&[source]).is_empty()
        };
        assert!(caught("coordinator/src/serve.rs", "use worker::{Worker, config};"));
        assert!(caught("coordinator/src/serve/mod.rs", "fn f() { worker::run(); }"));
        assert!(caught("coordinator/src/embedded_too.rs", "fn f() { worker::run(); }"));
        assert!(!caught("coordinator/src/embedded.rs", "use worker::Worker;"));
        assert!(!caught("coordinator/src/embedded/liar.rs", "use worker::Worker;"));
        assert!(!caught(
            "coordinator/src/serve.rs",
            "use vote::worker::Worker;\nfn f(worker: W) { worker.run() }"
        ));
    }
}
