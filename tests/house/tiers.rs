//! Checks that no test stands where Cargo never compiles it, and that the multiplier reaches every property.

use crate::{
    arrows, repository,
    violation::{LintViolation, assert_no_violations},
};

/// Returns the indexes of the lines that break a rule.
type LineRule = fn(&[&str]) -> Vec<usize>;

fn violations(folder: &str, rule: LineRule, advice: &str) -> Vec<LintViolation> {
    let mut violations = Vec::new();
    for file in repository::files_under(folder, ".rs") {
        let text = repository::page(&file);
        let lines: Vec<&str> = text.lines().map(str::trim).collect();
        violations.extend(rule(&lines).into_iter().map(|index| LintViolation::new(&file, index + 1, advice)));
    }
    violations
}

fn unit_tests(lines: &[&str]) -> Vec<usize> {
    (0..lines.len()).filter(|index| lines[*index] == "#[cfg(test)]").collect()
}

fn doctests(lines: &[&str]) -> Vec<usize> {
    let is_fence =
        |index: &usize| ["/// ```", "//! ```"].iter().any(|fence| lines[*index].starts_with(fence));
    let openings = (0..lines.len()).filter(is_fence).step_by(2);
    openings.filter(|index| !lines[*index].ends_with("```text")).collect()
}

fn unscaled_properties(lines: &[&str]) -> Vec<usize> {
    let is_scaled =
        |index: usize| lines.get(index + 1).is_some_and(|line| line.contains("test_scale::property("));
    (0..lines.len()).filter(|index| lines[*index].ends_with("proptest! {") && !is_scaled(*index)).collect()
}

#[test]
fn a_library_whose_unit_tests_are_switched_off_has_none() {
    let metadata = arrows::metadata();
    let targets = metadata.packages.iter().flat_map(|package| &package.targets);
    let advice = "these tests never run; remove `test = false` from [lib] in the package's manifest";
    let found = targets.filter(|target| target.is_lib() && !target.test).flat_map(|library| {
        let source = library.src_path.strip_prefix(&metadata.workspace_root).expect("inside the workspace");
        violations(source.as_str().trim_end_matches("lib.rs"), unit_tests, advice)
    });
    assert_no_violations("unit tests", found);
}

#[test]
fn no_comment_has_a_doctest() {
    let advice = "doctests are switched off; make this example a test, or mark the block as `text`";
    assert_no_violations("doctests", violations("", doctests, advice));
}

#[test]
fn every_property_takes_its_count_from_the_multiplier() {
    let advice = "begin this block with `#![proptest_config(test_scale::property(COUNT))]`";
    assert_no_violations("scale", violations("", unscaled_properties, advice));
}

#[test]
fn each_rule_catches_its_sample() {
    assert_eq!(unit_tests(&["fn f() {}", "#[cfg(test)]"]), [1]);
    assert_eq!(doctests(&["//! ```text", "//! ```", "/// ```", "/// ```"]), [2]);
    let scaled = "#![proptest_config(test_scale::property(9))]";
    assert_eq!(unscaled_properties(&["proptest! {", scaled, "}", "proptest! {", "#[test]"]), [3]);
}
