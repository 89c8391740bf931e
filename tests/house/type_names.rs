//! Checks that no two files define a type of the same name, so that a name means one thing in the whole project.

use std::collections::{BTreeMap, BTreeSet};

use crate::{
    repository,
    rust_source::RustSource,
    violation::{LintViolation, assert_no_violations},
};

fn shared_names(sources: &[RustSource]) -> Vec<LintViolation> {
    let mut files: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for source in sources {
        for name in &source.type_names {
            files.entry(name).or_default().insert(&source.file);
        }
    }
    let mut violations = Vec::new();
    for (name, mut files) in files {
        let first = files.pop_first().unwrap_or_default();
        let message = format!("{first} also defines a type `{name}`; rename one of the two");
        violations.extend(files.into_iter().map(|file| LintViolation::new(file, 0, &message)));
    }
    violations
}

#[test]
fn no_two_files_define_a_type_of_the_same_name() {
    assert_no_violations("type-names", shared_names(repository::rust_sources()));
}

#[test]
fn every_kind_of_definition_counts_except_associated_types() {
    let clashes = |text: &str| {
        let files = [("a.rs", "struct Place; mod tests { struct Place; }"), ("b.rs", text)];
        shared_names(&files.map(|(file, text)| RustSource::read(file, text).expect("valid Rust"))).len()
    };
    for text in ["pub struct Place;", "enum Place {}", "trait Place {}", "fn f() { type Place = u8; }"] {
        assert_eq!(clashes(text), 1, "{text}");
    }
    for text in ["use a::Place;", "impl Map for X { type Place = u8; }", "enum E { Place }"] {
        assert_eq!(clashes(text), 0, "{text}");
    }
}
