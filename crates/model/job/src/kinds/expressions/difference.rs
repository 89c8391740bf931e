//! Describes a point at which a worker's fast pass and the reference evaluator differ.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::Point;

/// A difference that a worker has found. Every worker that repeats the comparison at `place`, and finds it too,
/// writes the same bytes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Difference {
    pub place: ComparedPlace,
    /// Such as `n = 12`, or in a batch the expression in backticks.
    pub point: String,
    /// What the fast pass gives there, such as `true`.
    pub fast: String,
    /// What the reference gives there.
    pub reference: String,
}

/// All that a worker needs, beside the task, to repeat a comparison.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ComparedPlace {
    /// In a batch, the index of the expression. In a scan, 0 stands for the statement itself, 1 for a variant of it such
    /// as its filter alone, 2 + i for the terms of running sum i, and 100 + i for the entries of table i.
    pub part: u32,
    pub point: Point,
    /// The points that a routine has evaluated together with `point`, if the result does not depend on any before them.
    pub run: Option<ComparedRun>,
}

/// Consecutive values of the last variable.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ComparedRun {
    pub first: i128,
    pub length: u32,
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { point, fast, reference, .. } = self;
        write!(f, "at {point} the fast pass gives {fast}, and the reference evaluator gives {reference}")
    }
}

impl std::error::Error for Difference {}
