//! Compares random points of the fast pass with the [reference evaluator](mod@reference), while the pass runs.
//!
//! Nothing is computed twice on the fast side: the pass shows what it has found for a point, and the reference evaluates
//! that point from the user's text. They must agree on what the point adds to the result. Where all numbers are
//! exact or a routine has settled the point, they must also agree on the point's checksum, which covers both sides of
//! every comparison. So a wrong remainder shows even at a point where the statement stays true.
//!
//! | module | compares |
//! |---|---|
//! | `lanes` | the points of a compiled routine, including the rejected ones, the hits, and both ends of a chunk |
//! | `exact` | the points of exact arithmetic, every counterexample, the guards, and the bounds of inner variables |
//! | `stretch` | consecutive points of a card |
//! | `running` | running sums, and their rewrite |
//! | `tables` | the entries of tables |
//! | `lines` | the expressions of a batch, and the answers in a certificate |
//!
//! An [`Allowance`] decides how many points are compared. No outcome depends on that.

mod allowance;
mod checksum;
mod exact;
mod forecast;
mod lanes;
mod lines;
mod printed;
mod running;
mod stretch;
mod subject;
mod tables;
mod task;
mod written;

pub use self::{
    allowance::Allowance,
    forecast::uncompared_points,
    lines::{Judgement, PlainCheck, PlainTime, PrintedAnswer, compare_line, compare_lines},
    task::Sample,
};
pub(crate) use self::{
    exact::ComparedEvaluator,
    stretch::{Stretch, StretchSums},
    subject::Subject,
    tables::{PrefixStart, TableSubject},
    task::Comparison,
};
