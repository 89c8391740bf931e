//! Names the kind of mistake at a file's first wrong decimal, from the decimals that follow it.

use std::fmt;

use serde::Serialize;

use super::{Radix, digit_value};

/// The number of following decimals that must fit an explanation, unless the file ends before.
const EVIDENCE_DECIMALS: usize = 10;
const EVIDENCE_BITS: usize = 32;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case", tag = "kind", content = "digits")]
pub enum Mistake {
    /// The file ends with a rounded decimal.
    Rounded,
    /// The decimals after the wrong one are right again.
    Changed,
    /// The decimal has traded places with the next.
    Swapped,
    /// This many decimals are missing.
    Missing(usize),
    /// This many decimals were added.
    Extra(usize),
}

impl Mistake {
    /// Both arguments start at the wrong decimal. `is_end` tells whether `claimed` reaches the end of the file.
    pub(super) fn of(claimed: &[u8], computed: &[u8], is_end: bool, radix: Radix) -> Option<Self> {
        let &wrong = claimed.first()?;
        let &right = computed.first()?;
        let value = |digit: &u8| u32::from(digit_value(*digit));
        let rounds_up = |(next, nines): (&u8, &[u8])| {
            2 * value(next) >= radix.base() && nines.iter().all(|digit| value(digit) == radix.base() - 1)
        };
        let is_rounded = is_end
            && value(&wrong) == value(&right) + 1
            && claimed[1..].iter().all(|digit| *digit == b'0')
            && computed.get(1..=claimed.len()).and_then(<[u8]>::split_last).is_some_and(rounds_up);
        let evidence = if radix == Radix::Binary { EVIDENCE_BITS } else { EVIDENCE_DECIMALS };
        // Returns whether the decimals agree again after skipping some of each.
        let agrees_after = |skipped: usize, skipped_computed: usize| {
            let rest = claimed.get(skipped..).unwrap_or_default();
            let may_be_short = is_end && skipped == skipped_computed;
            let count = if may_be_short { rest.len().min(evidence) } else { evidence };
            rest.get(..count)
                .is_some_and(|rest| computed.get(skipped_computed..skipped_computed + count) == Some(rest))
        };
        let is_swapped = claimed.get(1) == Some(&right) && computed.get(1) == Some(&wrong);
        let near = [
            (is_rounded, Self::Rounded),
            (agrees_after(1, 1), Self::Changed),
            (is_swapped && agrees_after(2, 2), Self::Swapped),
        ];
        let shifted = (1..claimed.len().max(computed.len())).flat_map(|count| {
            [(agrees_after(0, count), Self::Missing(count)), (agrees_after(count, 0), Self::Extra(count))]
        });
        near.into_iter().chain(shifted).find_map(|(fits, mistake)| fits.then_some(mistake))
    }
}

impl fmt::Display for Mistake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Rounded => f.write_str("the file's last decimal is rounded up, not truncated"),
            Self::Changed => f.write_str("one digit was changed"),
            Self::Swapped => f.write_str("two digits are swapped"),
            Self::Missing(1) => f.write_str("a digit is missing there"),
            Self::Missing(count) => write!(f, "{count} digits are missing there"),
            Self::Extra(1) => f.write_str("there is one digit too many"),
            Self::Extra(count) => write!(f, "there are {count} digits too many"),
        }
    }
}
