//! Decides which numbers of a file are compared with which constant.
//!
//! A number that is like the claimed constant is compared with it. The *anchor* is the longest of these that stands
//! outside a sentence. Beside an anchor or a table, another known constant is compared with itself, and an unknown
//! number is passed over. Without them, the file's longest number is compared with the claimed constant, whatever it
//! is. So is an unknown number that dwarfs a short anchor, or if all numbers have the claimed integer part.

use job::claims::{DigitsEnd, FileAccount, NumberForm, SkipReason, SpotCheck};
use wire::limits::CLAIM_NUMBERS_MAX;

use super::{
    DigitFileError,
    likeness::{Kinship, Likeness, SAMPLE_DIGITS},
    numbers::{FoundNumber, NumberSink},
    skips::SkipLog,
};

/// A number dwarfs a short anchor if it has more than this many times its digits.
const DWARFING_RATIO: u64 = 4;

/// What a file of digits holds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DigitFile {
    /// Each number that the sink received, or `None` if it is passed over.
    pub numbers: Vec<Option<NumberForm>>,
    /// In ascending order.
    pub spots: Vec<SpotCheck>,
    pub account: FileAccount,
}

/// Predicts from the numbers so far that [`select`] will pass over the current one or refuse the file. That number
/// then needs no doubts.
#[derive(Default)]
pub(super) struct SelectionForecast {
    /// How many numbers the other fields take into account.
    seen: usize,
    /// How many of them are selected whatever follows.
    selected: usize,
    longest: u64,
    /// How many are selected if all numbers have the claimed integer part.
    comparable: usize,
    /// How many of those are the longest.
    ties: usize,
    has_other_integer_part: bool,
}

impl SelectionForecast {
    /// All digits of the current number must be in the sink.
    pub(super) fn rules_out_current(&mut self, sink: &NumberSink<'_, '_>) -> bool {
        for number in &sink.found[self.seen..] {
            let is_known = matches!(number.kinship, Kinship::Claimed | Kinship::Other(_));
            self.selected += usize::from(is_known && number.error.is_none());
            if number.kinship != Kinship::Rescaled {
                if number.digits > self.longest {
                    self.longest = number.digits;
                    self.ties = 0;
                }
                self.comparable += usize::from(number.error.is_none());
                self.ties += usize::from(number.error.is_none() && number.digits == self.longest);
            }
            self.has_other_integer_part |= !has_integer_part(number, sink.likeness);
        }
        self.seen = sink.found.len();
        let may_be_attempt = !self.has_other_integer_part && self.comparable <= CLAIM_NUMBERS_MAX;
        let may_be_longest =
            sink.count() > self.longest || sink.count() == self.longest && self.ties <= CLAIM_NUMBERS_MAX;
        // A recognised number may gain digits when its point moves, so the count rules out only an unknown one.
        let is_too_short = sink.count() == 0 || !may_be_attempt && !may_be_longest;
        self.selected > CLAIM_NUMBERS_MAX || is_too_short && sink.kinship() == Kinship::Unknown
    }
}

fn has_integer_part(number: &FoundNumber, likeness: &Likeness) -> bool {
    let integer = number.form.integer_part.as_ref();
    integer.is_some_and(|integer| integer != "0" && likeness.has_integer_part(integer.as_bytes()))
}

/// Compares every number with the claimed constant.
pub(super) fn select_all(sink: NumberSink<'_, '_>) -> DigitFile {
    let numbers = sink.found.into_iter().map(|number| Some(number.form)).collect();
    DigitFile { numbers, spots: Vec::new(), account: FileAccount::default() }
}

pub(super) fn select(
    sink: NumberSink<'_, '_>,
    spots: Vec<SpotCheck>,
    mut skips: SkipLog,
) -> Result<DigitFile, DigitFileError> {
    let NumberSink { mut found, likeness, .. } = sink;
    let anchors = found.iter().filter(|number| number.kinship == Kinship::Claimed && !number.is_in_sentence);
    let anchor = anchors.map(|number| number.digits).max();
    let is_anchored = anchor.is_some() || !spots.is_empty();
    if let Some(error) = found.iter_mut().filter(|_| !is_anchored).find_map(|number| number.error.take()) {
        return Err(error);
    }
    let comparable = found.iter().filter(|number| number.kinship != Kinship::Rescaled);
    let longest = comparable.map(|number| number.digits).max();
    let are_all_attempts = found.iter().all(|number| has_integer_part(number, likeness));
    let mut numbers = Vec::new();
    for FoundNumber { form, kinship, digits, error, .. } in found {
        let is_longest = Some(digits) == longest;
        let dwarfs_anchor =
            anchor.is_some_and(|anchor| anchor < SAMPLE_DIGITS as u64 && digits > DWARFING_RATIO * anchor);
        let lines = form.lines;
        let is_unread = form.end == DigitsEnd::Unread;
        let selected = match kinship {
            _ if error.is_some() => None,
            Kinship::Claimed => Some(form),
            Kinship::Other(_) if is_longest && !is_anchored => Some(NumberForm { is_doubled: false, ..form }),
            Kinship::Other(constant) => Some(NumberForm { constant: Some(constant), ..form }),
            Kinship::Unknown if is_longest && (!is_anchored || dwarfs_anchor) || are_all_attempts => {
                Some(form)
            }
            Kinship::Unknown | Kinship::Rescaled => None,
        };
        // Only a number in the manifest can tell the verdict that the rest of the file is unread.
        if is_unread && selected.is_none() {
            return Err(error.unwrap_or(DigitFileError::UnknownUnread));
        }
        if let Some(lines) = lines.filter(|_| selected.is_none()) {
            skips.add(SkipReason::Unknown, lines);
        }
        numbers.push(selected);
    }
    if let Some(form) = numbers.iter().flatten().nth(CLAIM_NUMBERS_MAX) {
        return Err(DigitFileError::TooManyNumbers { line: form.lines.map_or(1, |lines| lines.first) });
    }
    if spots.is_empty() && numbers.iter().all(Option::is_none) {
        return Err(if numbers.is_empty() { DigitFileError::NoDecimals } else { DigitFileError::Rescaled });
    }
    Ok(DigitFile {
        numbers,
        spots,
        account: FileAccount { skipped: skips.finish(), ..FileAccount::default() },
    })
}
