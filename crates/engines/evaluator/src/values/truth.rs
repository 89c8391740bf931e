//! Implements Kleene's three-valued logic: a result that depends on an unknown operand is unknown.

use job::expressions::{Message, RefusalKind, Uncertainty, Words};

use crate::budget::work::{EvalStop, refuse};

/// The result of a formula.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Truth {
    /// Proven true.
    True,
    /// Proven false. If a single comparison decides, and its digits were counted, holds the number of digits after
    /// which its sides differ.
    False(Option<u32>),
    /// Neither proven nor disproven.
    Unknown(Uncertainty),
}

impl From<bool> for Truth {
    fn from(is_true: bool) -> Self {
        if is_true { Self::True } else { Self::False(None) }
    }
}

impl Truth {
    pub(crate) fn is_false(self) -> bool {
        matches!(self, Self::False(_))
    }

    pub(crate) fn not(self) -> Self {
        match self {
            Self::True => Self::False(None),
            Self::False(_) => Self::True,
            Self::Unknown(_) => self,
        }
    }

    pub(crate) fn and(self, right: Self) -> Self {
        match (self, right) {
            (Self::False(_), _) => self,
            (_, Self::False(_)) | (Self::True, _) => right,
            (Self::Unknown(own), Self::Unknown(other)) if other.is_weaker_than(own) => right,
            (Self::Unknown(_), _) => self,
        }
    }

    pub(crate) fn or(self, right: Self) -> Self {
        match (self, right) {
            (Self::True, _) | (_, Self::True) => Self::True,
            (Self::False(_), Self::False(_)) => Self::False(None),
            (Self::False(_), _) => right,
            (Self::Unknown(own), Self::Unknown(other)) if other.is_weaker_than(own) => right,
            (Self::Unknown(_), _) => self,
        }
    }

    pub(crate) fn equivalent(self, right: Self) -> Self {
        match (self, right) {
            (Self::Unknown(_), Self::Unknown(_)) => self.and(right),
            (unknown @ Self::Unknown(_), _) | (_, unknown @ Self::Unknown(_)) => unknown,
            _ => (self.is_false() == right.is_false()).into(),
        }
    }

    /// Returns the truth as a `bool`, or refuses if it is unknown. `name` is the form that has this condition.
    #[inline]
    pub(crate) fn settled(self, name: &str) -> Result<bool, EvalStop> {
        match self {
            Self::True => Ok(true),
            Self::False(_) => Ok(false),
            Self::Unknown(uncertainty) => Err(unsettled_refusal(name, uncertainty)),
        }
    }
}

/// Returns the refusal of a `first` whose condition is unknown at a point. `value` is the first variable there. No later
/// point can settle the answer.
#[cold]
pub(crate) fn unsettled_first(value: Message, uncertainty: Uncertainty) -> EvalStop {
    let is_probable = uncertainty == Uncertainty::ProbablePrime;
    let words = if is_probable { Words::ProbableFirst } else { Words::AgreeingFirst };
    refuse(RefusalKind::Undefined, words.of([value]))
}

/// Returns the refusal for an unknown condition. `name` is the form that has this condition.
#[cold]
pub(crate) fn unsettled_refusal(name: &str, uncertainty: Uncertainty) -> EvalStop {
    let words = match uncertainty {
        Uncertainty::SidesAgree
        | Uncertainty::FewerDigits(_)
        | Uncertainty::WideDigits(_)
        | Uncertainty::NearZero(_) => Words::ConditionAgrees,
        Uncertainty::ProbablePrime => Words::ConditionProbablePrime,
    };
    refuse(RefusalKind::Undefined, words.of([name.into()]))
}
