//! Decides which numbers of a file are compared with which constant.
//!
//! **Only a claim can be wrong.** A number is judged if it agrees with a constant, or if the file or the job names one for it.
//! A number that only resembles a constant is compared too, but a difference then refuses the file. All other numbers are
//! passed over, and counted if they are long.
//!
//! A job does not say which number its constant is. The *anchor* is the longest number outside a sentence that is like
//! that constant. Without an anchor or a table, the job means the longest number, whatever it is. So that a right anchor
//! cannot hide a wrong number, it also means an unknown number that dwarfs a short anchor, and every unknown number if all
//! have the constant's integer part.

use job::claims::{
    ClaimedConstant, DigitsEnd, FileAccount, NumberBasis, NumberForm, Radix, SkipReason, SpotCheck,
};
use wire::limits::{CLAIM_NUMBERS_MAX, EVALUATED_DECIMALS_MAX};

use super::{
    DigitFileError,
    characters::LONG_RUN_DIGITS,
    identity::Identity,
    likeness::{Kinship, Likeness, SAMPLE_DIGITS},
    literals::{LENGTH_SLACK_DIGITS, UnknownNumbers},
    numbers::{FoundNumber, NumberShape, NumberSink},
    skips::SkipLog,
};

/// A number dwarfs a short anchor if it has more than this many times its digits.
const DWARFING_RATIO: u64 = 4;
/// Among more unknown numbers than this, a resemblance may be chance, and takes one more digit for each factor of ten.
const RESEMBLANCE_NUMBERS_MAX: u64 = 20;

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
        for number in sink.found[self.seen..].iter().filter(|number| number.shape != NumberShape::Aside) {
            let is_known = number.identity.is_like_claim() || !number.is_derived();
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

/// What all numbers of a file show about each of them.
struct FileSurvey<'a> {
    likeness: &'a Likeness,
    /// The digits of the anchor.
    anchor: Option<u64>,
    is_anchored: bool,
    /// The significant digits of the longest number that agrees with the constant, also in a sentence.
    agreeing_length: u64,
    /// Whether the job must mean a number that an exponent or a sign makes unlike its constant, because there is no other.
    takes_any: bool,
    /// Whether a number agrees with the constant, and many others are unknown.
    is_log: bool,
    longest: Option<u64>,
    common: CommonTrait,
    /// The digits that a resemblance must have to spare.
    spare_digits_min: usize,
}

/// What every number of a file shares with the job's constant.
#[derive(Clone, Copy, PartialEq, Eq)]
enum CommonTrait {
    Nothing,
    IntegerPart,
    FirstDecimals,
}

impl<'a> FileSurvey<'a> {
    fn of(found: &[FoundNumber], likeness: &'a Likeness, has_table: bool, unknown: &UnknownNumbers) -> Self {
        let anchors = found.iter().filter(|number| number.identity.is_like_claim() && !number.is_in_sentence);
        let anchor = anchors.map(|number| number.digits).max();
        let read = || found.iter().filter(|number| number.shape != NumberShape::Aside);
        let common = if read().all(|number| has_integer_part(number, likeness)) {
            CommonTrait::IntegerPart
        } else if read().all(|number| number.kinship.is_like_claim()) {
            CommonTrait::FirstDecimals
        } else {
            CommonTrait::Nothing
        };
        let unknown =
            unknown.total() + found.iter().filter(|it| it.identity == Identity::Unknown).count() as u64;
        let agreeing =
            found.iter().filter(|number| number.identity == Identity::Claimed && likeness.knows_values());
        let mut survey = Self {
            likeness,
            anchor,
            is_anchored: anchor.is_some() || has_table,
            agreeing_length: agreeing.map(|number| number.length).max().unwrap_or(0),
            takes_any: false,
            is_log: likeness.knows_values()
                && unknown >= RESEMBLANCE_NUMBERS_MAX
                && found.iter().any(|number| number.identity == Identity::Claimed),
            longest: None,
            common,
            spare_digits_min: (unknown / RESEMBLANCE_NUMBERS_MAX)
                .checked_ilog10()
                .map_or(0, |log| log as usize + 1),
        };
        survey.takes_any =
            likeness.knows_values() && !has_table && !found.iter().any(|number| survey.is_comparable(number));
        survey.longest =
            found.iter().filter(|number| survey.is_comparable(number)).map(|number| number.digits).max();
        survey
    }

    fn dwarfs_anchor(&self, number: &FoundNumber) -> bool {
        self.anchor
            .is_some_and(|anchor| anchor < SAMPLE_DIGITS as u64 && number.digits > DWARFING_RATIO * anchor)
    }

    fn is_comparable(&self, number: &FoundNumber) -> bool {
        // A short right number must not hide the wrong sign of a long one.
        let may_be_result = self.dwarfs_anchor(number)
            && !number.is_in_sentence
            && !self.likeness.is_guessed
            && self.likeness.is_form_claimed()
            && number.kinship.is_like_claim();
        number.kinship != Kinship::Rescaled && number.shape != NumberShape::Aside
            || (self.takes_any || may_be_result)
                && number.form.exponent == 0
                && number.form.radix == Radix::Decimal
    }

    /// Whether the job's constant may mean a number that is not like it.
    fn may_mean(&self, number: &FoundNumber) -> bool {
        let is_longest = Some(number.digits) == self.longest;
        let is_main = is_longest && (!self.is_anchored || self.dwarfs_anchor(number) && number.is_derived());
        let is_meant = match number.identity {
            Identity::Other(_) if self.likeness.is_guessed && self.likeness.is_form_claimed() => false,
            Identity::Other(_) => {
                is_main && number.length > self.agreeing_length + LENGTH_SLACK_DIGITS
                    || self.common == CommonTrait::FirstDecimals && !self.likeness.is_form_claimed()
            }
            _ => is_main || self.common == CommonTrait::IntegerPart,
        };
        is_meant && self.is_comparable(number)
    }

    /// Whether a number is one of many, such as the index 1415 of a row, and its few digits of the constant stand apart.
    fn is_chance(&self, number: &FoundNumber) -> bool {
        self.is_log && number.kinship == Kinship::Near && number.is_scattered()
    }

    /// Returns the form in which a number is compared, or `None` if it is passed over.
    fn form_of(&self, number: &FoundNumber) -> Option<NumberForm> {
        let basis = if self.likeness.is_guessed { NumberBasis::Resemblance } else { NumberBasis::Claim };
        // Only a form with two formulas has no lower limit than a named constant.
        let is_computable = |constant: &ClaimedConstant| {
            number.digits <= EVALUATED_DECIMALS_MAX || constant.formulas().len() > 1
        };
        match &number.identity {
            _ if number.error.is_some() => None,
            Identity::Claimed => Some(number.form.clone()),
            Identity::Attempt if self.is_chance(number) => None,
            Identity::Attempt => Some(NumberForm { basis, ..number.form.clone() }),
            _ if self.may_mean(number) => {
                Some(NumberForm { basis, is_doubled: false, ..number.form.clone() })
            }
            Identity::Other(constant) if is_computable(constant) => {
                Some(number.form_as(constant, NumberBasis::Claim))
            }
            Identity::Near { constant, spare_digits }
                if *spare_digits >= self.spare_digits_min && is_computable(constant) =>
            {
                Some(number.form_as(constant, NumberBasis::Resemblance))
            }
            _ => None,
        }
    }
}

/// `unknown` has the numbers in the text that was passed over.
pub(super) fn select(
    sink: NumberSink<'_, '_>,
    spots: Vec<SpotCheck>,
    mut skips: SkipLog,
    mut unknown: UnknownNumbers,
) -> Result<DigitFile, DigitFileError> {
    let NumberSink { mut found, likeness, .. } = sink;
    let survey = FileSurvey::of(&found, likeness, !spots.is_empty(), &unknown);
    if let Some(error) =
        found.iter_mut().filter(|_| !survey.is_anchored).find_map(|number| number.error.take())
    {
        return Err(error);
    }
    let mut numbers: Vec<_> = found.iter().map(|number| survey.form_of(number)).collect();
    // Derived constants beyond the limit are counted as unknown, and do not refuse the file.
    let excess = numbers.iter().flatten().count().saturating_sub(CLAIM_NUMBERS_MAX);
    let derived = numbers.iter_mut().zip(&found).filter(|(form, number)| {
        number.is_derived() && form.as_ref().is_some_and(|form| form.constant.is_some())
    });
    derived.rev().take(excess).for_each(|(form, _)| *form = None);

    let checked = found.iter().zip(&numbers).filter(|(_, form)| form.is_some());
    let shortest = checked.map(|(number, _)| number.length).min().unwrap_or(LONG_RUN_DIGITS as u64);
    for (number, _) in found.into_iter().zip(&numbers).filter(|(_, form)| form.is_none()) {
        // Only a number in the manifest can tell the verdict that the rest of the file is unread.
        if number.form.end == DigitsEnd::Unread {
            return Err(number.error.unwrap_or(DigitFileError::UnknownUnread));
        }
        if let Some(lines) = number.form.lines {
            skips.add(SkipReason::Unknown, lines);
        }
        if !number.is_scattered() {
            unknown.add(number.length, number.shape != NumberShape::Bare);
        }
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
        account: FileAccount {
            skipped: skips.finish(),
            unknown_numbers: unknown.count_long(shortest),
            ..FileAccount::default()
        },
    })
}
