//! Saves the numbers of a tree node or an iteration to a checkpoint, and loads and validates them.
//!
//! Each number is saved with the residue that it had when it was computed, so loading detects memory
//! corruption before the write. The caller also checks the loaded numbers against their definition modulo a
//! second prime, derived from the checkpoint's digest. That prime was unknown when the numbers were computed,
//! so it catches faults that the computation's own prime missed.

use std::time::Duration;

use super::{
    long::{Checks, Long},
    number::Number,
};
use crate::{
    checkpoint::{Piece, PieceFault, StoredNumber, Work},
    residues::{Modulus, WordReducer, random_primes},
};

/// Ranges with fewer terms are recomputed, which is cheaper than a name, a digest and a file.
pub(super) const KEPT_TERMS_MIN: u64 = 128;

/// Saves and loads the checkpoints of one tree or iteration. Holds `None` if checkpoints are disabled.
pub(super) struct Keeping<'c>(Option<(Work<'c>, WordReducer)>);

pub(super) struct Taken {
    pub(super) words: Vec<u64>,
    pub(super) numbers: Vec<Number>,
    /// Reduces modulo the prime derived from the checkpoint's digest.
    pub(super) fresh: WordReducer,
}

/// The contents of a checkpoint to be saved.
pub(super) struct Kept<'n> {
    pub(super) words: Vec<u64>,
    pub(super) numbers: Vec<&'n Number>,
}

impl<'c> Keeping<'c> {
    /// `parameters` must describe everything that the stage's numbers depend on.
    pub(super) fn new(checks: &Checks<'c>, kind: &'static str, parameters: std::fmt::Arguments<'_>) -> Self {
        let work = checks.control().checkpoints().map(|checkpoints| {
            let work =
                checkpoints.work(kind, format_args!("modulo {}, {parameters}", checks.prime().value()));
            (work, checks.reducer().clone())
        });
        Self(work)
    }

    /// Loads an earlier run's checkpoint for `range`, and returns the result of `check` if it accepts the
    /// checkpoint. `bits_max` bounds the length of each number, and `words_max` the number of auxiliary
    /// words.
    pub(super) fn take<T>(
        &self,
        range: (u64, u64),
        (bits_max, words_max): (u64, u64),
        checks: &Checks<'_>,
        check: impl FnOnce(Taken) -> Result<T, PieceFault>,
    ) -> Option<T> {
        const NUMBERS_MAX: u64 = 8;
        let (work, _) = self.0.as_ref()?;
        let bytes_max =
            (bits_max / 8 + 8).saturating_mul(NUMBERS_MAX).saturating_add(words_max.saturating_mul(8));
        work.take(range, bytes_max, |Piece { words, numbers }, seed| {
            let number = |StoredNumber { value, form, twos, error }: StoredNumber| {
                let mantissa = checks.short(value);
                // Include the power of two, which no other check covers for a truncated number.
                if checks.form_of_shifted(&mantissa, twos) != form {
                    return Err(PieceFault::Residue);
                }
                if mantissa.bits() > bits_max
                    || twos > bits_max
                    || error.is_some_and(|error| error > bits_max)
                {
                    return Err(PieceFault::Malformed);
                }
                Ok(Number { mantissa, exponent: twos, error })
            };
            let numbers = numbers.into_iter().map(number).collect::<Result<Vec<_>, _>>()?;
            check(Taken { words, numbers, fresh: WordReducer::new(random_primes(seed, 1)[0]) })
        })
    }

    /// Returns the highest iteration count that an earlier run saved.
    pub(super) fn furthest(&self) -> Option<u64> {
        self.0.as_ref()?.0.furthest()
    }

    /// Saves a checkpoint for `range` if the unsaved time `lost` has reached the interval, or if this is the
    /// final result of a stage that already has checkpoints. Resets `lost` after saving.
    pub(super) fn keep<'n>(
        &self,
        (range, is_whole): ((u64, u64), bool),
        lost: &mut Duration,
        kept: impl FnOnce() -> Kept<'n>,
    ) {
        let is_due = |work: &Work<'_>| work.is_due(*lost) || is_whole && work.has_pieces();
        let Some((work, reducer)) = self.0.as_ref().filter(|(work, _)| is_due(work)) else { return };
        let Kept { words, numbers } = kept();
        let numbers = numbers.into_iter().map(|Number { mantissa, exponent, error }| StoredNumber {
            value: mantissa.value(),
            form: reducer.modulus().product(mantissa.form(), reducer.power_of_two(*exponent)),
            twos: *exponent,
            error: *error,
        });
        work.keep(range, &Piece { words, numbers: numbers.collect() });
        *lost = Duration::ZERO;
    }
}

impl Taken {
    pub(super) fn prime(&self) -> &Modulus {
        self.fresh.modulus()
    }

    /// The residue of a loaded number modulo [`Taken::prime`], in Montgomery form.
    pub(super) fn form(&self, number: &Number) -> u64 {
        let form = self.fresh.form(number.mantissa.value().as_limbs());
        let form = self.prime().product(form, self.fresh.power_of_two(number.exponent));
        if *number.mantissa.value() < 0 { self.prime().subtract(0, form) } else { form }
    }

    /// Returns the numbers, or fails unless there are exactly `N`.
    pub(super) fn numbers<const N: usize>(self) -> Result<[Number; N], PieceFault> {
        self.numbers.try_into().map_err(|_| PieceFault::Malformed)
    }
}

/// Copies integers into exact numbers for a checkpoint.
pub(super) fn exact<const N: usize>(longs: [&Long; N]) -> [Number; N] {
    longs.map(|long| Number::exact(long.clone(), 0))
}
