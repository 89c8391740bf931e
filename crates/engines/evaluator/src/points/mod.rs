//! Evaluates a scan at single points with the interpreter.
//!
//! `point` defines what a scan means at each point. `planning` tries a few points to choose the box of a scan that a
//! line requests. The loops over many points are in [`crate::scan`].

pub(crate) mod planning;
pub(crate) mod point;
