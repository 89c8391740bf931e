//! Spot-checks a certificate: draws some of its claims at random, and computes them on this machine.
//!
//! The *units* of the draw are the blocks of scan tasks, and all other accepted tasks whole. The certificate's author
//! may hold all its keys, and has written the job:
//!
//! | the author could | but |
//! |---|---|
//! | foresee the draw | the seed comes from this machine, and nothing in the certificate changes a unit's lot |
//! | leave blocks out of an outcome, or hits out of a list | the shape of every outcome is checked, drawn or not |
//! | leave an outcome out of the certificate | its task is one unit, and is compared by its digest |
//! | leave a task undecided | it claims nothing, and the conclusion says that it is missing |
//! | invent a counterexample, a hit or a compared value | the points that answers name are drawn and computed besides the units |
//! | bury a long range among many cheap lines | each range also gets its share of the draw by its positions |
//! | falsify one block, to hide a hit | only computing all rules that out, and the report gives the chance |
//!
//! `draw` selects while the outcomes stream by, `compare` computes, and `report` says what that is worth.

mod compare;
mod draw;
mod odds;
mod report;
mod reservoir;

pub(crate) use compare::compare;
pub(crate) use draw::Draw;
pub(crate) use report::SampleReport;
