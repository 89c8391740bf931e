//! Answers expressions, and scans statements over many points.
//!
//! Seven *rooms* define every answer. Each uses only those above it, which `tests/house/arrows.rs` checks.
//!
//! | room | has |
//! |---|---|
//! | `budget` | the settings of a task, counted work, and refusals |
//! | `number_theory` | exact algorithms for integers and fractions of any size |
//! | `reals` | intervals that enclose real numbers |
//! | `values` | the values of an evaluation, and the operations on them |
//! | `interpreter` | the code of an expression, its variables and its loops |
//! | `points` | a scan at single points, and the planning of its box |
//! | [`mod@answer`] | the answer to one line |
//!
//! [`scan`] evaluates a statement at many points. It compiles the statement to a [`routine`], which runs in the CPU's
//! vector [`lanes`] or on a card. The lanes take primes and factors of linear arguments from a `sieve`, and enclose each
//! real number in a [`ball`]. [`words`] has the functions on small integers that all of them share. [`comparison`]
//! compares random points of this *fast pass* with the crate [`mod@reference`].
//!
//! [`choices`] says what each version of answers does. Modules named `history` have what only earlier versions run.

pub mod answer;
pub mod ball;
mod budget;
mod cache;
mod checksum;
pub mod choices;
pub mod comparison;
mod interpreter;
pub mod lanes;
mod memo;
mod number_theory;
mod points;
mod ranks;
mod reals;
pub mod routine;
pub mod scan;
mod sieve;
mod values;
pub mod words;

pub use self::answer::{
    real_value::{RealValue, ValueRefusal, enclose},
    work_forecast::{is_quick, reachable_bits},
};
