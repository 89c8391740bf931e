//! Names the points of a statement in answers and in reports.

use std::{fmt::Display, ops::RangeInclusive};

use expression::Scan;

use crate::file::quoted;

/// Formats a hit: `1093`, or `(3, 4)`.
pub(super) fn bare(point: &[i128]) -> String {
    tuple(point.iter().map(i128::to_string).collect())
}

/// Formats a point with the names of its variables: `n = 1093`, or `a = 3, b = 4`.
#[must_use]
pub fn named(scan: &Scan, point: &[i128]) -> String {
    with_names(names(scan), point)
}

fn with_names(names: impl Iterator<Item = impl Display>, point: &[i128]) -> String {
    let pairs = names.zip(point).map(|(name, value)| format!("{name} = {value}"));
    pairs.collect::<Vec<_>>().join(", ")
}

/// Returns the note beside a false `all`. `is_smallest` says whether every earlier point is settled.
pub(super) fn counterexample_of_all(names: &[String], point: &[i128], is_smallest: bool) -> String {
    let point = with_names(names.iter(), point);
    if is_smallest {
        format!("the smallest counterexample to `all` is {point}")
    } else {
        format!("a counterexample to `all` is {point}; not every smaller value is settled")
    }
}

/// Formats a point as an answer names it: `1093` if the statement has one variable, and otherwise `a = 3, b = 4`.
pub(super) fn in_answer(scan: &Scan, point: &[i128]) -> String {
    match (point, scan.header.variables.len()) {
        ([value], 1) => value.to_string(),
        _ => named(scan, point),
    }
}

/// Formats a range of positions: `n = 1 to 500`, or `(a, b) = (1, 1) to (2, 9)`.
#[must_use]
pub fn span(scan: &Scan, positions: &RangeInclusive<u128>) -> String {
    if scan.box_sides.is_empty() {
        return "all values".to_owned();
    }
    let variables = tuple(names(scan).take(scan.box_sides.len()).collect());
    let first = bare(&scan.point_at(*positions.start()));
    let last = bare(&scan.point_at(*positions.end()));
    format!("{variables} = {first} to {last}")
}

pub(super) fn names(scan: &Scan) -> impl Iterator<Item = String> {
    scan.header.variables.iter().map(|variable| quoted(&variable.name))
}

fn tuple(mut items: Vec<String>) -> String {
    if items.len() == 1 { items.remove(0) } else { format!("({})", items.join(", ")) }
}
