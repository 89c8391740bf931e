//! Saves and loads the state of a long power or Lucas sequence.
//!
//! A checkpoint's range counts the bits of the exponent that are done. It has only numbers that have passed a check.

use std::time::{Duration, Instant};

use rug::Integer;

use super::modulus::fingerprint;
use crate::{
    checkpoint::{CheckpointFault, CheckpointStage, RawCheckpoint, StoredNumber},
    control::Control,
};

/// A stored residue has at most this many bytes more than its modulus.
const SPARE_BYTES: u64 = 128;

/// A number with the [`fingerprint`] that it had when it was checked.
#[derive(Debug, Clone)]
pub(super) struct Fingerprinted {
    pub(super) value: Integer,
    pub(super) fingerprint: u64,
}

impl Fingerprinted {
    pub(super) fn new(value: Integer) -> Self {
        Self { fingerprint: fingerprint(&value), value }
    }

    pub(super) fn is_intact(&self) -> bool {
        fingerprint(&self.value) == self.fingerprint
    }
}

pub(super) struct SavedStates<'c> {
    /// `None` if the computation keeps no checkpoints.
    stage: Option<CheckpointStage<'c>>,
    number_bytes_max: u64,
    saved_at: Instant,
}

impl<'c> SavedStates<'c> {
    /// The states depend on nothing but `kind`, `modulus` and `operands`, none of which is negative.
    pub(super) fn new(
        control: &'c Control,
        kind: &'static str,
        modulus: &Integer,
        operands: &[&Integer],
    ) -> Self {
        let stage = control.checkpoints().map(|checkpoints| {
            let mut hasher = blake3::Hasher::new();
            for number in [modulus].iter().chain(operands) {
                hasher.update(&(number.as_limbs().len() as u64).to_le_bytes());
                hasher.update(&number.to_digits::<u8>(rug::integer::Order::Lsf));
            }
            checkpoints.stage(kind, format_args!("{}", hasher.finalize()))
        });
        Self {
            stage,
            number_bytes_max: size_of_val(modulus.as_limbs()) as u64 + SPARE_BYTES,
            saved_at: Instant::now(),
        }
    }

    /// Returns the furthest sound state of an earlier run, and its bits. `count_at` gives the count of numbers in the state
    /// after some bits, or `None` if there is no such state.
    pub(super) fn load(&self, count_at: impl Fn(u32) -> Option<usize>) -> Option<(u32, Vec<Fingerprinted>)> {
        let stage = self.stage.as_ref()?;
        // A rejected checkpoint is removed, so this loop ends.
        while let Some(end) = stage.latest_iteration() {
            let expected = u32::try_from(end).ok().and_then(|bits| Some((bits, count_at(bits)?)));
            let decode = |raw: RawCheckpoint, _seed: &[u8]| {
                let (bits, _) = expected
                    .filter(|(_, count)| *count == raw.numbers.len())
                    .ok_or(CheckpointFault::Malformed)?;
                let numbers = raw.numbers.into_iter();
                let numbers: Vec<_> = numbers
                    .map(|number| Fingerprinted { value: number.value, fingerprint: number.form })
                    .collect();
                if numbers.iter().all(Fingerprinted::is_intact) {
                    Ok((bits, numbers))
                } else {
                    Err(CheckpointFault::Residue)
                }
            };
            let bytes_max = expected.map_or(0, |(_, count)| count as u64 * self.number_bytes_max);
            if let Some(state) = stage.load(0..end, bytes_max, decode) {
                return Some(state);
            }
        }
        None
    }

    pub(super) fn is_due(&self) -> bool {
        self.is_due_after(self.saved_at.elapsed())
    }

    pub(super) fn is_due_after(&self, unsaved: Duration) -> bool {
        self.stage.as_ref().is_some_and(|stage| stage.is_due(unsaved))
    }

    /// Returns whether the last state is worth saving, so that a crash in a later step does not repeat this one.
    pub(super) fn wants_last_state(&self) -> bool {
        self.is_due() || self.stage.as_ref().is_some_and(CheckpointStage::has_checkpoints)
    }

    /// Saves numbers with their fingerprints.
    pub(super) fn save<'n>(&mut self, bits: u32, numbers: impl IntoIterator<Item = (&'n Integer, u64)>) {
        let Some(stage) = &self.stage else { return };
        let numbers =
            numbers.into_iter().map(|(value, form)| StoredNumber { value, form, twos: 0, error: None });
        stage.save(0..bits.into(), &RawCheckpoint { words: Vec::new(), numbers: numbers.collect() });
        self.saved_at = Instant::now();
    }
}
