//! Checks that there are no import cycles between sibling modules.
//!
//! Without cycles, a reader of a module needs to know only the modules below it. Both files and directories
//! count as modules, and a file's imports count for every directory that contains it. A module and its
//! submodules may use each other.
//!
//! Every path counts, in a `use` or in code. It is followed through re-exports to the module that defines the
//! item. A method call names no module, and is not seen.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use crate::{
    repository,
    rust_source::RustSource,
    violation::{LintViolation, assert_no_violations},
};

/// A path is followed through at most this many re-exports, because globs may import each other.
const REEXPORTS_MAX: usize = 8;

/// The path segments of a module, from the crate root.
type ModulePath = Vec<String>;

/// The first place where one module uses another.
struct Import<'s> {
    file: &'s str,
    line: usize,
}

/// Maps each module to the sibling modules that it uses.
type Imports<'s> = BTreeMap<ModulePath, BTreeMap<ModulePath, Import<'s>>>;

/// Returns the module of a file, given its path below the crate's root folder.
fn module_of(file: &str) -> ModulePath {
    let mut names: ModulePath = file.trim_end_matches(".rs").split('/').map(str::to_owned).collect();
    names.pop_if(|last| matches!(last.as_str(), "lib" | "main" | "mod"));
    names
}

/// Returns the folder of the nearest `lib.rs` or `main.rs` above a file, with a trailing `/`.
fn root_of<'f>(file: &'f str, files: &BTreeSet<&str>) -> Option<&'f str> {
    let is_root = |folder: &&str| {
        ["lib.rs", "main.rs"].iter().any(|name| files.contains(format!("{folder}{name}").as_str()))
    };
    file.rmatch_indices('/').map(|(at, _)| &file[..=at]).find(is_root)
}

/// The files of one crate.
#[derive(Default)]
struct CrateModules<'s>(BTreeMap<ModulePath, Vec<&'s RustSource>>);

impl<'s> CrateModules<'s> {
    fn sources(&self, module: &ModulePath) -> impl Iterator<Item = &'s RustSource> {
        self.0.get(module).into_iter().flatten().copied()
    }

    /// Follows a path that is written in `module`. Returns the module that it names or that defines its item, or
    /// `None` if the path leads to another crate or to a local name. Adds each module to `passed` whose imports
    /// are searched on the way.
    fn resolve(&self, module: &ModulePath, path: &str, passed: &mut Vec<ModulePath>) -> Option<ResolvedPath> {
        let mut target = module.clone();
        for name in path.split("::") {
            match name {
                "crate" => target.clear(),
                "self" => {}
                "super" => drop(target.pop()),
                name => match self.look_up(&target, name, passed)? {
                    ResolvedPath::Module(inner) => target = inner,
                    item @ ResolvedPath::ItemOf(_) => return Some(item),
                },
            }
        }
        Some(ResolvedPath::Module(target))
    }

    fn look_up(&self, module: &ModulePath, name: &str, passed: &mut Vec<ModulePath>) -> Option<ResolvedPath> {
        let child = [module.as_slice(), &[name.to_owned()]].concat();
        if self.0.contains_key(&child) {
            return Some(ResolvedPath::Module(child));
        }
        if self.sources(module).any(|source| source.item_names.iter().any(|item| item == name)) {
            return Some(ResolvedPath::ItemOf(module.clone()));
        }
        if passed.len() >= REEXPORTS_MAX {
            return None;
        }
        passed.push(module.clone());
        let bindings = || self.sources(module).flat_map(|source| &source.bindings);
        if let Some(binding) = bindings().find(|binding| binding.name.as_deref() == Some(name)) {
            return self.resolve(module, &binding.path, passed);
        }
        let globs = bindings().filter(|binding| binding.name.is_none());
        for glob in globs.filter(|glob| self.is_local(module, &glob.path)) {
            let mut further = passed.clone();
            if let Some(found) = self.resolve(module, &format!("{}::{name}", glob.path), &mut further) {
                *passed = further;
                return Some(found);
            }
        }
        None
    }

    /// Returns whether a path that is written in `module` begins at a module of this crate.
    fn is_local(&self, module: &ModulePath, path: &str) -> bool {
        let first = path.split("::").next().unwrap_or(path);
        matches!(first, "crate" | "self" | "super")
            || self.0.contains_key(&[module.as_slice(), &[first.to_owned()]].concat())
    }

    /// Returns the modules on which a path that is written in `module` depends.
    fn used_by(&self, module: &ModulePath, path: &str) -> Vec<ModulePath> {
        let mut used = Vec::new();
        if let Some(ResolvedPath::Module(end) | ResolvedPath::ItemOf(end)) =
            self.resolve(module, path, &mut used)
        {
            used.push(end);
        }
        used
    }

    fn imports(&self) -> Imports<'s> {
        let mut imports = Imports::new();
        for module in self.0.keys() {
            for source in self.sources(module) {
                let paths = source.non_test_mentions().filter(|mention| mention.path.contains("::"));
                for mention in paths {
                    for target in self.used_by(module, &mention.path) {
                        let shared =
                            module.iter().zip(&target).take_while(|(own, other)| own == other).count();
                        let (Some(from), Some(used)) = (module.get(..=shared), target.get(..=shared)) else {
                            continue;
                        };
                        let import = Import { file: &source.file, line: mention.line };
                        imports.entry(from.to_vec()).or_default().entry(used.to_vec()).or_insert(import);
                    }
                }
            }
        }
        imports
    }
}

enum ResolvedPath {
    Module(ModulePath),
    /// An item that this module defines.
    ItemOf(ModulePath),
}

/// Groups the sources outside of tests by the root folder of their crate.
fn crates(sources: &[RustSource]) -> BTreeMap<&str, CrateModules<'_>> {
    let files: BTreeSet<&str> = sources.iter().map(|source| source.file.as_str()).collect();
    let mut crates = BTreeMap::<_, CrateModules<'_>>::new();
    for source in sources.iter().filter(|source| !source.is_test) {
        if let Some(root) = root_of(&source.file, &files) {
            let module = module_of(&source.file[root.len()..]);
            crates.entry(root).or_default().0.entry(module).or_default().push(source);
        }
    }
    crates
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
fn cycles(modules: &CrateModules<'_>) -> Vec<LintViolation> {
    let imports = modules.imports();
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
    let crates = crates(repository::rust_sources());
    assert!(crates.contains_key("coordinator/src/"));
    assert_no_violations("circles", crates.values().flat_map(cycles));
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(files: &[(&str, &str)]) -> Vec<String> {
        let sources: Vec<RustSource> = files
            .iter()
            .map(|(file, text)| RustSource::read(&format!("a/src/{file}"), text).unwrap())
            .collect();
        assert!(files.iter().any(|(file, _)| *file == "lib.rs"), "a crate has a root");
        crates(&sources).values().flat_map(cycles).map(|violation| violation.message).collect()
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
            ("lib.rs", ""),
            ("kinds/mod.rs", ""),
            ("kinds/one.rs", "use super::two::A;"),
            ("kinds/two.rs", "use crate::kinds::one; struct A;"),
        ];
        assert_eq!(found(&files).len(), 1);
    }

    #[test]
    fn a_cycle_through_a_reexport_is_found() {
        for (root, user) in [
            ("pub use one::A;", "use super::A;"),
            ("use self::{one::{A}};", "use crate::{A};"),
            ("pub use one::A as B;", "fn f() { crate::B::new() }"),
            ("pub use one::*;", "fn f(_: super::A) {}"),
            ("use one::{self as first};", "fn f() { m!(crate::first::A) }"),
            ("pub use three::A;", "use crate::A;"),
        ] {
            let files = |one| {
                [("lib.rs", root), ("one.rs", one), ("two.rs", user), ("three.rs", "pub use crate::one::A;")]
            };
            assert_ne!(found(&files("use crate::two; pub struct A;")).len(), 0, "{root} {user}");
            assert_eq!(found(&files("pub struct A;")).len(), 0, "{root} {user}");
        }
    }

    #[test]
    fn a_cycle_in_an_executable_below_a_library_is_found() {
        let files = [
            ("lib.rs", ""),
            ("command/main.rs", ""),
            ("command/one.rs", "use crate::two::A;"),
            ("command/two.rs", "use crate::one;"),
        ];
        assert_eq!(found(&files).len(), 1);
    }

    #[test]
    fn items_of_the_parent_and_of_other_crates_are_not_cycles() {
        let files = [
            ("lib.rs", "pub use one::*; pub use two::*; use std::fmt; struct Own;"),
            ("one.rs", "use crate::two::B; pub use super::*;"),
            ("two.rs", "use crate::{Own, fmt, Unknown}; pub struct B;"),
        ];
        assert_eq!(found(&files).len(), 0);
    }

    #[test]
    fn layers_tests_and_nested_modules_are_not_cycles() {
        let none: [&str; 0] = [];
        let inside = [
            ("lib.rs", ""),
            ("a.rs", "mod b; pub use self::b::B;"),
            ("a/b.rs", "use super::A; use crate::a::C;"),
        ];
        assert_eq!(found(&inside), none);
        let tests = [
            ("lib.rs", ""),
            ("a.rs", "use crate::b;"),
            ("b.rs", "#[cfg(test)]\nmod tests { use crate::a::A; }"),
        ];
        assert_eq!(found(&tests), none);
        let layers = [
            ("lib.rs", ""),
            ("a.rs", "use crate::{b, c};"),
            ("b.rs", "use super::c;"),
            ("c.rs", "use a::b;"),
        ];
        assert_eq!(found(&layers), none);
    }
}
