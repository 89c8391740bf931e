//! Judges from its words alone whether a scan is short. Plans depend on this rule, so it must never change.
//!
//! A short scan is cut from its text, and so needs no round before its tasks. A *long* one goes into a batch, whose workers
//! measure its points and request it. Neither case makes a coordinator or a verifier count any cost.

use expression::{Dialect, Feature, Function, Goal, Scan};
use wire::limits::REQUESTED_POSITIONS_MAX;

use super::{
    long_tests::has_long_tests,
    scan_task::ScanText,
    shared_line::LONG_SCAN_TASKS,
    tokens::{GROWING_WORDS, tested, tokens},
};

/// A short scan has a task for this many positions, divided by the job's `work`.
const TASK_POSITIONS: u128 = 1 << 18;
/// Replaces [`TASK_POSITIONS`] for a statement with inner ranges. An iteration alone keeps the longer blocks, since
/// each block ends with mostly idle lanes.
const NESTED_TASK_POSITIONS: u128 = 1 << 10;
/// From version 7 on, a statement without loops that may be sieved has only this many tasks of [`TASK_POSITIONS`]. A
/// sieve takes about a nanosecond for a point, and far longer to begin a block.
const SHORT_TASKS_MAX: u128 = 16;
/// Such a statement gets a further task for this many positions.
const SIEVED_TASK_POSITIONS: u128 = 1 << 22;
/// Replaces [`SIEVED_TASK_POSITIONS`] if the statement has the word `is_prime`, so that a sieve may reject most points.
const GATED_TASK_POSITIONS: u128 = 1 << 26;
/// A statement with loops has at least this many tasks, if it has so many positions.
const LOOPING_TASKS_MIN: u128 = 16;
/// A scan with more points is long, whatever its words are.
const SHORT_POINTS_MAX: u128 = 1 << 30;

/// A short scan whose values may be costly has this many tasks.
const COSTLY_TASKS: u128 = 32;
/// It needs this many positions for that, divided by the job's `work`.
const COSTLY_POSITIONS_MIN: u128 = 128;
/// With more positions, divided by the job's `work`, even one long number in each value makes a scan long.
const COSTLY_POSITIONS_MAX: u128 = 1 << 14;

/// These may take milliseconds for any argument.
const SLOW_WORDS: [&str; 10] = [
    "integral",
    "hypergeometric",
    "zeta",
    "polygamma",
    "polylog",
    "bessel_i",
    "bessel_j",
    "bessel_k",
    "bessel_y",
    "struve_h",
];
/// These are slow for long numbers, as all functions are that a sieve computes for short ones.
const TESTING_WORDS: [&str; 6] =
    ["powmod", "multiplicative_order", "divisors", "prime_factors", "iterate", "steps"];
/// A power with a greater exponent may be a long number.
const SHORT_EXPONENT_MAX: u8 = 20;
/// Replaces [`SHORT_EXPONENT_MAX`] for the base 2.
const SHORT_BITS_MAX: u8 = 80;
/// A number that is written with more bytes is long.
const SHORT_NUMBER_BYTES_MAX: usize = 24;

/// A statement that its text alone would determine, and the job's factor of work.
#[derive(Debug, Clone, Copy)]
pub(super) struct ScanLength<'s> {
    pub(super) statement: &'s ScanText,
    pub(super) scan: &'s Scan,
    pub(super) work: u32,
}

/// Returns whether the statement `text` is a long scan. A worker that finds such a line in a batch requests it at once.
#[must_use]
pub fn is_long_scan(text: &str, dialect: Dialect, work: u32) -> bool {
    let statement = ScanText::from(text.to_owned());
    statement.scan(dialect).is_some_and(|scan| ScanLength { statement: &statement, scan, work }.is_long())
}

impl ScanLength<'_> {
    /// A `product` is never long, since fewer tasks could make the values of its blocks too large.
    pub(super) fn is_long(self) -> bool {
        let Some(positions) =
            self.scan.positions().filter(|positions| *positions <= REQUESTED_POSITIONS_MAX.into())
        else {
            return false;
        };
        let has_much_work = || {
            self.tasks_by_length() > LONG_SCAN_TASKS
                || self.scan.estimated_points() > SHORT_POINTS_MAX
                || (self.weighted_positions() > COSTLY_POSITIONS_MAX && self.value_cost() != ValueCost::Low)
        };
        self.scan.goal != Goal::Product
            && !self.scan.is_far()
            && ((positions > LONG_SCAN_TASKS && has_much_work())
                || (positions > 1 && has_long_tests(self.statement.text())))
    }

    /// Returns the tasks that the number of positions calls for.
    pub(super) fn tasks_by_length(self) -> u128 {
        let dialect = self.scan.dialect;
        let statement = self.statement;
        let tasks_of = |task_positions| self.weighted_positions().div_ceil(task_positions);
        if statement.has_inner_ranges(dialect) {
            tasks_of(NESTED_TASK_POSITIONS).max(LOOPING_TASKS_MIN)
        } else if statement.has_loops(dialect) {
            tasks_of(TASK_POSITIONS).max(LOOPING_TASKS_MIN)
        } else if dialect.has_feature(Feature::LONG_SIEVED_TASKS)
            && let Some(task_positions) =
                statement.words().filter_map(|word| sieved_task_positions(word, dialect)).max()
        {
            tasks_of(TASK_POSITIONS).min(SHORT_TASKS_MAX).max(tasks_of(task_positions))
        } else {
            tasks_of(TASK_POSITIONS)
        }
    }

    /// Returns the tasks that costly values call for.
    pub(super) fn tasks_by_cost(self) -> u128 {
        let is_costly =
            self.weighted_positions() >= COSTLY_POSITIONS_MIN && self.value_cost() == ValueCost::High;
        if is_costly { COSTLY_TASKS } else { 1 }
    }

    fn weighted_positions(self) -> u128 {
        self.scan.positions().unwrap_or(u128::MAX).saturating_mul(self.work.into())
    }

    fn value_cost(self) -> ValueCost {
        let tokens = tokens(self.statement.text());
        let is_test = |token: &str| {
            TESTING_WORDS.contains(&token)
                || sieved_task_positions(token.as_bytes(), self.scan.dialect).is_some()
        };
        let is_long = |at| is_long_number(&tokens, at);
        if tokens.iter().any(|token| SLOW_WORDS.contains(token)) || tested(&tokens, is_test).any(is_long) {
            ValueCost::High
        } else if (0..tokens.len()).any(is_long) {
            ValueCost::Medium
        } else {
            ValueCost::Low
        }
    }
}

/// What one value may cost.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ValueCost {
    Low,
    /// It may have long numbers.
    Medium,
    /// It may test or factor them, or has a slow function.
    High,
}

/// Returns the length of a long task, if `word` names a function that a sieve may compute.
fn sieved_task_positions(word: &[u8], dialect: Dialect) -> Option<u128> {
    if word == b"is_prime" {
        return Some(GATED_TASK_POSITIONS);
    }
    Function::named(word, dialect).any(|function| function.row().is_sieved).then_some(SIEVED_TASK_POSITIONS)
}

/// Returns whether the token at `at` may give a long number.
fn is_long_number(tokens: &[&str], at: usize) -> bool {
    let (before, rest) = tokens.split_at(at);
    match rest {
        ["^", ..] if before.ends_with(&["(", "-", "1", ")"]) => false,
        ["^", _, "^", ..] => true,
        ["^", exponent, ..] => {
            let exponent_max = if before.ends_with(&["2"]) { SHORT_BITS_MAX } else { SHORT_EXPONENT_MAX };
            exponent.len() > 2 || !exponent.parse().is_ok_and(|exponent: u8| exponent <= exponent_max)
        }
        [word, ..] => {
            GROWING_WORDS.contains(word)
                || (word.len() > SHORT_NUMBER_BYTES_MAX
                    && word.starts_with(|sign: char| sign.is_ascii_digit()))
        }
        [] => false,
    }
}
