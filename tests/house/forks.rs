//! Checks that the engines share work among threads only in ways that `arithmetic::parallel` notices. Otherwise a ballot could
//! name a core for another core's error.

use crate::{
    repository,
    violation::{LintViolation, assert_no_violations},
};

const COMPUTING_FOLDERS: [&str; 5] =
    ["arithmetic/src/", "digits/src/", "evaluator/src/", "compute/src/", "screening/src/core_tests/"];

const MESSAGE: &str =
    "fork with `parallel::join`, or put `.inspect(note_helpers())` right after a parallel iterator";

fn unnoticed_forks(file: &str, text: &str) -> Vec<LintViolation> {
    let code = text.split("#[cfg(test)]\nmod ").next().unwrap_or(text);
    let lines: Vec<&str> = code.lines().map(|line| line.split("//").next().unwrap_or(line)).collect();
    let is_unnoticed = |at: &usize| {
        let line = lines[*at];
        let is_iterator = line.contains(".par_") || line.contains(".into_par_");
        let is_inspected = lines[*at..].iter().take(2).any(|line| line.contains(".inspect(note_helpers())"));
        let is_harmless = line.contains("rayon::prelude::*") || line.contains("rayon::current_num_threads");
        let starts_threads = ["thread::spawn", "thread::scope"].iter().any(|call| line.contains(call));
        is_iterator && !is_inspected || line.contains("rayon::") && !is_harmless || starts_threads
    };
    (0..lines.len()).filter(is_unnoticed).map(|at| LintViolation::new(file, at + 1, MESSAGE)).collect()
}

#[test]
fn every_fork_of_a_computation_is_noticed() {
    let mut files = Vec::new();
    for folder in COMPUTING_FOLDERS {
        let found = repository::files_under(&format!("crates/engines/{folder}"), ".rs");
        assert!(!found.is_empty(), "{folder} has moved");
        files.extend(found);
    }
    files.retain(|file| file != "crates/engines/arithmetic/src/parallel.rs");
    assert_no_violations(
        "forks",
        files.iter().flat_map(|file| unnoticed_forks(file, &repository::page(file))),
    );
}

#[test]
fn a_bare_join_and_a_bare_parallel_iterator_are_caught() {
    assert_eq!(unnoticed_forks("a.rs", "use rayon::join;\nitems.par_iter().sum()\n").len(), 2);
    assert!(
        unnoticed_forks("a.rs", "use rayon::prelude::*;\n.par_iter()\n.inspect(note_helpers())\n").is_empty()
    );
}
