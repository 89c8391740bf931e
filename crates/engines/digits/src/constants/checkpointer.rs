//! Saves the numbers of a tree node or an iteration to a checkpoint, and loads and validates them.
//!
//! Each number is saved with the residue that it had when it was computed, so loading detects memory
//! corruption before the write. The caller also checks the loaded numbers against their definition modulo a
//! second prime, derived from the checkpoint's digest. That prime was unknown when the numbers were computed,
//! so it catches faults that the computation's own prime missed.
//!
//! A computation with a card writes checkpoints under other names, so that the CPU alone never builds on a card's work.
//! It also reads those of the CPU.

use std::{ops::Range, sync::LazyLock, time::Duration};

use arithmetic::{
    card::product_work,
    checkpoint::{CheckpointFault, CheckpointStage, RawCheckpoint, StoredNumber},
    control::{Interrupted, Site},
    residues::{Modulus, WordReducer, random_primes},
    thresholds::Thresholds,
};
use job::series::{Hypergeometric, Polynomial, PolynomialFactor};
use wire::domain::Engine;

use super::{
    approx_int::ApproxInt,
    checked_int::{CheckedInt, ResidueChecks},
};

/// The minimum number of terms in a checkpointed range. A shorter range is cheaper to recompute than to hash
/// and store.
pub(super) const CHECKPOINT_TERMS_MIN: u64 = 128;

/// Stored residues are modulo this prime, whichever prime the computation uses.
static STORED: LazyLock<WordReducer> = LazyLock::new(WordReducer::mersenne);

/// Saves and loads the checkpoints of one tree or iteration.
pub(super) struct Checkpointer<'c> {
    /// The stages to read, with the engine that writes each. The first is written. Empty if checkpoints are disabled.
    stages: Vec<(Engine, CheckpointStage<'c>)>,
}

pub(super) struct LoadedCheckpoint {
    pub(super) is_from_card: bool,
    pub(super) words: Vec<u64>,
    pub(super) numbers: Vec<ApproxInt>,
    /// Reduces modulo the prime derived from the checkpoint's digest.
    pub(super) reducer: WordReducer,
}

/// Bounds the size of a checkpoint that is loaded.
#[derive(Clone, Copy)]
pub(super) struct CheckpointLimits {
    /// The length of each number.
    pub(super) bits_max: u64,
    /// The number of auxiliary words.
    pub(super) words_max: u64,
}

/// The contents of a checkpoint to be saved.
pub(super) struct CheckpointContents<'n> {
    pub(super) words: Vec<u64>,
    pub(super) numbers: Vec<&'n ApproxInt>,
}

impl<'c> Checkpointer<'c> {
    /// `parameters` must describe everything that the stage's numbers depend on. Its hash names the stored
    /// checkpoints, so it must not contain the derived `Debug` text of our types, which a rename changes.
    pub(super) fn new(
        checks: &ResidueChecks<'c>,
        kind: &'static str,
        parameters: std::fmt::Arguments<'_>,
    ) -> Self {
        let mut stages = Vec::new();
        if let Some(checkpoints) = checks.control().checkpoints() {
            let name = format!("modulo {}, {parameters}", STORED.modulus().value());
            if checks.control().card().is_some() {
                stages.push((Engine::Gpu, checkpoints.stage(kind, format_args!("{name}, with a card"))));
            }
            stages.push((Engine::Cpu, checkpoints.stage(kind, format_args!("{name}"))));
        }
        Self { stages }
    }

    /// Loads an earlier run's checkpoint for `range`, and returns the result of `check` if it accepts the
    /// checkpoint.
    pub(super) fn load<T>(
        &self,
        range: Range<u64>,
        limits: CheckpointLimits,
        checks: &ResidueChecks<'_>,
        check: impl FnOnce(LoadedCheckpoint) -> Result<T, CheckpointFault>,
    ) -> Option<T> {
        const NUMBERS_MAX: u64 = 8;
        let CheckpointLimits { bits_max, words_max } = limits;
        let (engine, stage) = self.stages.iter().find(|(_, stage)| stage.has_earlier(&range))?;
        let steps = range.end - range.start;
        let bytes_max =
            (bits_max / 8 + 8).saturating_mul(NUMBERS_MAX).saturating_add(words_max.saturating_mul(8));
        stage.load(range, bytes_max, |RawCheckpoint { words, numbers }, seed| {
            let number = |StoredNumber { value, form, twos, error }: StoredNumber| {
                let mantissa = checks.wrap(value);
                // Include the power of two, which no other check covers for a truncated number.
                if form_modulo(&STORED, &mantissa, twos) != form {
                    return Err(CheckpointFault::Residue);
                }
                if mantissa.bits() > bits_max
                    || twos > bits_max
                    || error.is_some_and(|error| error > bits_max)
                {
                    return Err(CheckpointFault::Malformed);
                }
                Ok(ApproxInt { mantissa, exponent: twos, error })
            };
            let numbers = numbers.into_iter().map(number).collect::<Result<Vec<_>, _>>()?;
            let step_work: u64 = numbers.iter().map(|number| product_work(number.mantissa.bits())).sum();
            let reducer = WordReducer::new(random_primes(seed, 1)[0]);
            let loaded =
                check(LoadedCheckpoint { is_from_card: *engine == Engine::Gpu, words, numbers, reducer })?;
            // An estimate: the steps of an iteration, or the levels of a tree, each with products of this length.
            let products = if steps < CHECKPOINT_TERMS_MIN { 2 * steps } else { steps.ilog2().into() };
            checks.control().count_work(*engine, step_work * products);
            Ok(loaded)
        })
    }

    /// Returns the highest iteration count that an earlier run saved.
    pub(super) fn latest_iteration(&self) -> Option<u64> {
        self.stages.iter().filter_map(|(_, stage)| stage.latest_iteration()).max()
    }

    /// Saves a checkpoint for `range` if the unsaved time `unsaved` has reached the interval, or if this is the
    /// final result of a stage that already has checkpoints. Resets `unsaved` after saving.
    pub(super) fn save<'n>(
        &self,
        range: Range<u64>,
        is_final: bool,
        unsaved: &mut Duration,
        checks: &ResidueChecks<'_>,
        contents: impl FnOnce() -> CheckpointContents<'n>,
    ) {
        let is_due =
            |stage: &CheckpointStage<'_>| stage.is_due(*unsaved) || is_final && stage.has_checkpoints();
        let Some((_, stage)) = self.stages.first().filter(|(_, stage)| is_due(stage)) else { return };
        let CheckpointContents { words, numbers } = contents();
        let with_form = |number: &ApproxInt| {
            let number = number.on_host(checks)?;
            Ok((stored_form(&number.mantissa, checks)?, number))
        };
        // After an interruption there is nothing to save, and the next operation reports it.
        let Ok(numbers) = numbers.into_iter().map(with_form).collect::<Result<Vec<_>, Interrupted>>() else {
            return;
        };
        let numbers = numbers.iter().map(|(form, ApproxInt { mantissa, exponent, error })| StoredNumber {
            value: mantissa.value(),
            form: STORED.modulus().product(*form, STORED.power_of_two(*exponent)),
            twos: *exponent,
            error: *error,
        });
        stage.save(range, &RawCheckpoint { words, numbers: numbers.collect() });
        *unsaved = Duration::ZERO;
    }
}

impl LoadedCheckpoint {
    pub(super) fn prime(&self) -> &Modulus {
        self.reducer.modulus()
    }

    /// The residue of a loaded number modulo [`LoadedCheckpoint::prime`], in Montgomery form.
    pub(super) fn form(&self, number: &ApproxInt) -> u64 {
        form_modulo(&self.reducer, &number.mantissa, number.exponent)
    }

    /// Returns the numbers, or fails unless there are exactly `N`.
    pub(super) fn numbers<const N: usize>(self) -> Result<[ApproxInt; N], CheckpointFault> {
        self.numbers.try_into().map_err(|_| CheckpointFault::Malformed)
    }
}

/// The residue of `number 2^twos` modulo another prime, in Montgomery form.
fn form_modulo(reducer: &WordReducer, number: &CheckedInt, twos: u64) -> u64 {
    let form = reducer.form_in_chunks(number.value().as_limbs(), Thresholds::TUNED.chunk_words);
    let form = reducer.modulus().product(form, reducer.power_of_two(twos));
    if number.is_negative() { reducer.modulus().subtract(0, form) } else { form }
}

/// The residue that a number had when it was computed, modulo the prime of all checkpoints.
pub(super) fn stored_form(number: &CheckedInt, checks: &ResidueChecks<'_>) -> Result<u64, Interrupted> {
    if checks.prime() == STORED.modulus() {
        return Ok(number.form());
    }
    let number = checks.on_host(number)?;
    let form = form_modulo(&STORED, &number, 0);
    let is_intact = checks.form(number.value()) == number.form();
    if is_intact { Ok(form) } else { Err(checks.fault(Site::Arithmetic).into()) }
}

/// Wraps integers as exact numbers for a checkpoint.
pub(super) fn exact<const N: usize>(integers: [&CheckedInt; N]) -> [ApproxInt; N] {
    integers.map(|integer| ApproxInt::exact(integer.clone(), 0))
}

/// Describes a series for the parameters of a [`Checkpointer`]. This text is a stored format.
pub(super) fn series_key(series: &Hypergeometric) -> String {
    let factor = |PolynomialFactor { coefficients, power }: &PolynomialFactor| {
        format!("Factor {{ coefficients: {coefficients:?}, power: {power} }}")
    };
    let polynomial = |Polynomial { constant, factors }: &Polynomial| {
        let factors: Vec<String> = factors.iter().map(factor).collect();
        format!("Polynomial {{ constant: {constant}, factors: [{}] }}", factors.join(", "))
    };
    let Hypergeometric { first, plus, p, q, a, b } = series;
    let [p, q, a, b] = [p, q, a, b].map(polynomial);
    format!("Hypergeometric {{ first: {first}, plus: {plus}, p: {p}, q: {q}, a: {a}, b: {b} }}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_series_has_the_key_under_which_released_workers_stored_its_checkpoints() {
        let constant = |constant| Polynomial { constant, factors: Vec::new() };
        let factor =
            |coefficients: &[i128], power| PolynomialFactor { coefficients: coefficients.into(), power };
        let p = Polynomial { constant: -1, factors: vec![factor(&[-5, 6], 1), factor(&[0, 1], 3)] };
        let series = Hypergeometric { first: 1, plus: -2, p, q: constant(7), a: constant(8), b: constant(9) };
        assert_eq!(
            series_key(&series),
            "Hypergeometric { first: 1, plus: -2, p: Polynomial { constant: -1, factors: [\
             Factor { coefficients: [-5, 6], power: 1 }, Factor { coefficients: [0, 1], power: 3 }] }, \
             q: Polynomial { constant: 7, factors: [] }, a: Polynomial { constant: 8, factors: [] }, \
             b: Polynomial { constant: 9, factors: [] } }"
        );
    }
}
