//! Decides which constant a number is. Its value decides, and not its spelling: `6.93…e-01` is ln 2, and `1.4159…e-01` is
//! not a wrong sqrt(2).

use job::{
    claims::{ClaimedConstant, NumberForm},
    digits::Constant,
};

use super::{
    label::NumberLabel,
    likeness::{Kinship, Likeness, NEAR_LEADING_DIGITS},
    simple_forms::{self, FormMatch, RESEMBLING_DIGITS},
    value::{Closeness, NumberValue},
};

#[derive(Clone, Default, PartialEq, Eq)]
pub(super) enum Identity {
    /// It agrees with the job's constant, or the file gives it that name.
    Claimed,
    /// It looks like a failed attempt at the job's constant.
    Attempt,
    /// It agrees with another constant, or the file gives it that name.
    Other(ClaimedConstant),
    /// It begins like another constant, with this many more digits than that takes.
    Near { constant: ClaimedConstant, spare_digits: usize },
    #[default]
    Unknown,
}

impl Identity {
    /// Goes by the digits alone, for a number that has no point or no decimals.
    pub(super) fn of_spelling(kinship: Kinship) -> Self {
        match kinship {
            Kinship::Claimed => Self::Claimed,
            Kinship::Near => Self::Attempt,
            Kinship::Other(constant) => Self::Other(constant.into()),
            Kinship::Unknown | Kinship::Rescaled => Self::Unknown,
        }
    }

    pub(super) const fn is_like_claim(&self) -> bool {
        matches!(self, Self::Claimed | Self::Attempt)
    }
}

/// A decimal number with a point.
pub(super) struct PointedNumber<'a> {
    pub(super) value: &'a NumberValue,
    pub(super) label: NumberLabel,
    pub(super) kinship: Kinship,
    pub(super) form: &'a NumberForm,
    /// Whether an exponent makes it another number than its kinship shows.
    pub(super) is_rescaled: bool,
}

impl PointedNumber<'_> {
    pub(super) fn identity(&self, likeness: &Likeness) -> Identity {
        if self.form.is_doubled && !self.is_rescaled && !self.value.is_negative {
            return Identity::of_spelling(self.kinship);
        }
        let by_value = self.by_value(likeness);
        let Some(named) = self.label.named else { return by_value };
        // Some call 0.618… the golden ratio.
        let is_namesake = named == Constant::GoldenRatio && self.value.magnitude == 0;
        let has_decimals = self.value.has_decimals_of(named) && !self.value.is_negative;
        let is_stated = self.label.is_definition || has_decimals && !is_namesake;
        if by_value == Identity::Claimed && !is_stated {
            return by_value;
        }
        let closeness = self.value.closeness(&NumberValue::of_double(named.approximation()));
        let is_meant = is_stated || closeness >= Closeness::Shares(NEAR_LEADING_DIGITS);
        let is_own = likeness.is_claimed(Some(named))
            || by_value == Identity::Claimed && closeness >= Closeness::Agrees;
        match (is_own, is_meant) {
            (true, _) if is_meant || by_value == Identity::Attempt => Identity::Claimed,
            (false, true) => Identity::Other(named.into()),
            _ => by_value,
        }
    }

    fn by_value(&self, likeness: &Likeness) -> Identity {
        let Self { value, kinship, is_rescaled, .. } = *self;
        let Some(claimed) = likeness.claimed_value() else { return Identity::of_spelling(kinship) };
        let has_sign = value.is_negative == claimed.is_negative;
        let closeness = if has_sign { value.closeness(claimed) } else { Closeness::Shares(0) };
        if closeness == Closeness::Equal {
            return Identity::Claimed;
        }
        let found = simple_forms::find(value);
        let shared = value.shared_digits(claimed);
        // The leading zeros of a small constant are no likeness.
        let is_spelled_alike = kinship.is_like_claim() && !is_rescaled && claimed.magnitude >= 0;
        let is_attempt = is_spelled_alike
            || kinship == Kinship::Claimed && is_rescaled && claimed.magnitude >= 0
            || kinship.is_like_claim() && shared >= RESEMBLING_DIGITS
            || closeness >= Closeness::Shares(RESEMBLING_DIGITS) && likeness.is_form_claimed();
        match (found, kinship) {
            (Some(FormMatch { constant, closeness: better, spare_digits: None }), _)
                if better > closeness =>
            {
                Identity::Other(constant)
            }
            _ if closeness == Closeness::Agrees => Identity::Claimed,
            (_, Kinship::Other(constant)) if !is_rescaled && !value.is_negative => {
                Identity::Other(constant.into())
            }
            _ if is_attempt && (has_sign || likeness.is_form_claimed()) => Identity::Attempt,
            (Some(FormMatch { constant, spare_digits: Some(spare_digits), .. }), _) => {
                Identity::Near { constant, spare_digits }
            }
            _ => Identity::Unknown,
        }
    }
}
