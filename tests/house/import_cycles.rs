//! Checks that there are no import cycles between sibling modules.
//!
//! Without cycles, a reader of a module needs to know only the modules below it. Both files and directories
//! count as modules, and a file's imports count for every directory that contains it. A module and its
//! submodules may use each other.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use crate::{
    repository,
    rust_source::RustSource,
    violation::{LintViolation, assert_no_violations},
};

/// The path segments of a module, from the crate root.
type ModulePath = Vec<String>;

/// The first place where one module uses another.
struct Import<'s> {
    file: &'s str,
    line: usize,
}

/// Maps each module to the sibling modules that it uses.
type Imports<'s> = BTreeMap<ModulePath, BTreeMap<ModulePath, Import<'s>>>;

/// Returns the module of a file, given its path below `src/`.
fn module_of(file: &str) -> ModulePath {
    let mut names: ModulePath = file.trim_end_matches(".rs").split('/').map(str::to_owned).collect();
    names.pop_if(|last| matches!(last.as_str(), "lib" | "main" | "mod"));
    names
}

/// Resolves a path that is written in `module`. Returns `None` unless the path starts with `crate`, `self` or
/// `super`.
fn target_of(module: &ModulePath, path: &str) -> Option<ModulePath> {
    let mut target = match path.split("::").next() {
        Some("crate") => ModulePath::new(),
        Some("self" | "super") => module.clone(),
        _ => return None,
    };
    for name in path.split("::") {
        match name {
            "crate" | "self" => {}
            "super" => drop(target.pop()),
            name => target.push(name.to_owned()),
        }
    }
    Some(target)
}

fn imports<'s>(sources: impl Iterator<Item = &'s RustSource>, root: &str) -> Imports<'s> {
    let files: Vec<(ModulePath, &RustSource)> = sources
        .filter(|source| !source.is_test)
        .filter_map(|source| Some((module_of(source.file.strip_prefix(root)?), source)))
        .collect();
    let modules: BTreeSet<&ModulePath> = files.iter().map(|(module, _)| module).collect();
    let mut imports = Imports::new();
    for (module, source) in &files {
        for mention in source.non_test_mentions() {
            let Some(target) = target_of(module, &mention.path) else { continue };
            let shared = module.iter().zip(&target).take_while(|(own, other)| own == other).count();
            let (Some(from), Some(used)) = (module.get(..=shared), target.get(..=shared)) else { continue };
            if modules.contains(&used.to_vec()) {
                let import = Import { file: &source.file, line: mention.line };
                imports.entry(from.to_vec()).or_default().entry(used.to_vec()).or_insert(import);
            }
        }
    }
    imports
}

/// Returns the shortest cycle through `start`.
fn shortest_cycle<'i, 's>(
    imports: &'i Imports<'s>,
    start: &'i ModulePath,
) -> Option<Vec<(&'i ModulePath, &'i Import<'s>)>> {
    let mut queue = VecDeque::from([(start, Vec::new())]);
    let mut seen = BTreeSet::new();
    while let Some((module, cycle)) = queue.pop_front() {
        for (used, import) in imports.get(module).into_iter().flatten() {
            let mut cycle = cycle.clone();
            cycle.push((used, import));
            if used == start {
                return Some(cycle);
            }
            if seen.insert(used) {
                queue.push_back((used, cycle));
            }
        }
    }
    None
}

/// Returns one violation per cycle. A module that is part of a reported cycle starts no further search.
fn cycles<'s>(sources: impl Iterator<Item = &'s RustSource>, root: &str) -> Vec<LintViolation> {
    let imports = imports(sources, root);
    let mut violations = Vec::new();
    let mut reported = BTreeSet::new();
    for start in imports.keys() {
        let Some(cycle) = shortest_cycle(&imports, start).filter(|_| !reported.contains(start)) else {
            continue;
        };
        let steps: Vec<String> = cycle
            .iter()
            .map(|(used, Import { file, line })| format!("{file}:{line} uses `{}`", used.join("::")))
            .collect();
        let message =
            format!("import cycle: {}; move what they share into a module below them", steps.join(", "));
        let Import { file, line } = cycle[0].1;
        violations.push(LintViolation::new(*file, *line, message));
        reported.extend(cycle.into_iter().map(|(module, _)| module));
    }
    violations
}

#[test]
fn modules_have_no_import_cycles() {
    let roots: BTreeSet<String> = repository::rust_sources()
        .iter()
        .filter_map(|source| Some(format!("{}/src/", source.file.split_once("/src/")?.0)))
        .collect();
    assert!(roots.contains("coordinator/src/"));
    assert_no_violations(
        "circles",
        roots.iter().flat_map(|root| cycles(repository::rust_sources().iter(), root)),
    );
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(files: &[(&str, &str)]) -> Vec<String> {
        let sources: Vec<RustSource> = files
            .iter()
            .map(|(file, text)| RustSource::read(&format!("a/src/{file}"), text).unwrap())
            .collect();
        cycles(sources.iter(), "a/src/").into_iter().map(|violation| violation.message).collect()
    }

    #[test]
    fn a_cycle_is_reported_once_with_its_files() {
        let found = found(&[
            ("lib.rs", "mod low; mod high; mod middle;"),
            ("low.rs", "use std::fmt;\nuse crate::{high::Top, fmt};"),
            ("middle/mod.rs", "mod inner;"),
            ("middle/inner.rs", "fn f() { super::super::low::g() }"),
            ("high.rs", "use super::middle;"),
        ]);
        let [message] = &found[..] else { panic!("{found:?}") };
        for step in ["a/src/low.rs:2 uses `high`", "high.rs:1 uses `middle`", "inner.rs:1 uses `low`"] {
            assert!(message.contains(step), "{message}");
        }
    }

    #[test]
    fn a_cycle_inside_a_directory_is_found() {
        let files = [
            ("kinds/mod.rs", ""),
            ("kinds/one.rs", "use super::two::A;"),
            ("kinds/two.rs", "use crate::kinds::one;"),
        ];
        assert_eq!(found(&files).len(), 1);
    }

    #[test]
    fn layers_tests_and_nested_modules_are_not_cycles() {
        let none: [&str; 0] = [];
        let inside = [("a.rs", "mod b; pub use self::b::B;"), ("a/b.rs", "use super::A; use crate::a::C;")];
        assert_eq!(found(&inside), none);
        let tests = [("a.rs", "use crate::b;"), ("b.rs", "#[cfg(test)]\nmod tests { use crate::a::A; }")];
        assert_eq!(found(&tests), none);
        let layers = [("a.rs", "use crate::{b, c};"), ("b.rs", "use super::c;"), ("c.rs", "use a::b;")];
        assert_eq!(found(&layers), none);
    }
}
