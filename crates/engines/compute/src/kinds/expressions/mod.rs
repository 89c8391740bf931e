//! Computes and audits tasks that evaluate expressions, in batches or over ranges. [`evaluator::answer`]
//! evaluates them, and an audit recomputes a sample. A task with long tests of primality is audited whole, with the
//! witness of `chains`.

mod batch;
mod chains;
mod difference;
mod range;
mod scan;
mod scan_checkpoint;
mod scan_claim;

pub use chains::ChainWitness;
pub(crate) use difference::repeated;
pub use scan::{resume_scan, run_scan, with_scan_checkpoints};

/// The memory limit for evaluating one expression or one value of a range. It covers numbers of up to
/// [`EXACT_HELD_BITS_MAX`](wire::limits::EXACT_HELD_BITS_MAX) bits and the scratch space for multiplying two
/// of them.
pub const EXPRESSION_BYTES: u64 = 48 * 1024 * 1024;
