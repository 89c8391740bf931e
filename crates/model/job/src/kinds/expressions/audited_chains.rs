//! Decides which tasks are audited by [`AuditMethod::Chains`](crate::policy::AuditMethod::Chains), and which of those are
//! audited whole.
//!
//! The task alone decides both. So a prover cannot weaken an audit by what it leaves out of its witness, and a verifier
//! knows what each audit in a certificate has covered.

use expression::tested_bits;

use super::PackedStrings;
use crate::answers::Version;

/// An audit of a batch computes this many of the lines that have no long test.
pub const SAMPLED_LINES: usize = 8;

/// From this length on, an audit of "composite" costs about half of the test, or less.
const LONG_TEST_BITS_MIN: u64 = 2048;
/// A task with more positions spends its time on something other than long tests, or has far more of them than a witness holds.
pub(super) const WHOLE_POSITIONS_MAX: u128 = 1 << 20;
/// A shorter text has no literal of [`LONG_TEST_BITS_MIN`] bits, unless that has an exponent.
const LONG_LITERAL_BYTES_MIN: usize = 512;

/// Returns whether the statement `text` may test a long number for primality.
pub(super) fn has_chains(text: &str, answers: Version) -> bool {
    answers.audits_long_tests()
        && !is_short_call(text)
        && tested_bits(text, answers.dialect()) >= LONG_TEST_BITS_MIN
}

/// Returns whether `text` is `is_prime` of a short literal. A job may have millions of these, so they are not parsed.
fn is_short_call(text: &str) -> bool {
    let argument = text.strip_prefix("is_prime(").and_then(|rest| rest.strip_suffix(')'));
    text.len() < LONG_LITERAL_BYTES_MIN
        && argument.is_some_and(|argument| argument.bytes().all(|byte| byte.is_ascii_digit()))
}

/// The lines of a batch, by their indices, as an audit treats them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AuditedLines {
    /// The lines that may have a long test. An auditor evaluates them all, with the witness.
    pub long: Vec<usize>,
    pub others: Vec<usize>,
}

impl AuditedLines {
    pub(super) fn of(expressions: &PackedStrings, answers: Version) -> Self {
        let mut lines = Self { long: Vec::new(), others: Vec::new() };
        for (index, text) in expressions.iter().enumerate() {
            let list = if has_chains(text, answers) { &mut lines.long } else { &mut lines.others };
            list.push(index);
        }
        lines
    }

    /// Returns whether there are long lines, and so few others that an auditor evaluates those too.
    #[must_use]
    pub fn are_audited_whole(&self) -> bool {
        !self.long.is_empty() && self.others.len() <= self.long.len().max(SAMPLED_LINES)
    }
}
