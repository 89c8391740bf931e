//! Records the chains of composite candidates while a prover computes a task.

use std::sync::{Arc, Mutex};

use arithmetic::{
    control::{Cancelled, Control},
    modular::{Power, TestOracle},
};
use digits::constants::Witness;
use wire::limits::CHAIN_WITNESS_BYTES_MAX;

use super::{
    check::ChainCheck,
    is_minus_one, locked,
    witness::{ChainWitness, chain_bytes, chain_name, pieces_within},
};

/// The number of further chains is unknown, so each takes at most this part of the free room.
const ROOM_SHARES: u64 = 8;
/// A chain may exceed its part to get this many pieces. Its check then costs about a tenth of it.
const PIECES_WANTED: u32 = 32;

/// Runs `compute`, and returns the witness of the chains that it has computed with `control`. The witness is empty if
/// `control` has served a prover or an auditor before.
pub(super) fn keep_witness<T, E>(
    control: &Control,
    compute: impl FnOnce() -> Result<T, E>,
) -> Result<(T, Option<Witness>), E> {
    let keeper = Arc::new(ChainKeeper::with_room(CHAIN_WITNESS_BYTES_MAX));
    control.set_test_oracle(Arc::<ChainKeeper>::clone(&keeper));
    let computed = compute();
    let kept = std::mem::take(&mut *locked(&keeper.0));
    Ok((computed?, Some(kept.witness.encode())))
}

#[derive(Debug)]
struct ChainKeeper(Mutex<KeptChains>);

#[derive(Debug, Default)]
struct KeptChains {
    witness: ChainWitness,
    /// The room that neither the witness nor a running chain takes.
    free_bytes: u64,
}

impl ChainKeeper {
    fn with_room(free_bytes: u64) -> Self {
        Self(Mutex::new(KeptChains { witness: ChainWitness::default(), free_bytes }))
    }

    /// Chooses the number of pieces, and reserves their room. Returns `None` if the chain gets no witness.
    fn reserve(&self, power: &Power, check: &ChainCheck<'_>) -> Option<u32> {
        let mut kept = locked(&self.0);
        let within = |bytes| pieces_within(&power.modulus, bytes);
        let pieces_max =
            within(kept.free_bytes / ROOM_SHARES).max(PIECES_WANTED).min(within(kept.free_bytes));
        let pieces = check.best_pieces(pieces_max)?;
        kept.free_bytes -= chain_bytes(&power.modulus, pieces);
        Some(pieces)
    }
}

impl TestOracle for ChainKeeper {
    fn is_minus_one(&self, power: &Power, control: &Control) -> Result<bool, Cancelled> {
        let Some(check) = ChainCheck::of(power) else { return is_minus_one(power, control) };
        let name = chain_name(power);
        if locked(&self.0).witness.contains(&name) {
            return Ok(false);
        }
        let Some(pieces) = self.reserve(power, &check) else { return is_minus_one(power, control) };
        let residues = power.residues(pieces, control)?;
        let is_hit = residues.last().is_some_and(|result| result.clone() + 1_u32 == power.modulus);
        let mut kept = locked(&self.0);
        // Another thread may have tested the same number meanwhile.
        if is_hit || kept.witness.contains(&name) {
            kept.free_bytes += chain_bytes(&power.modulus, pieces);
        } else {
            kept.witness.insert(power, residues);
        }
        Ok(is_hit)
    }
}

#[cfg(test)]
mod tests {
    use rug::Integer;

    use super::*;

    #[test]
    fn a_full_witness_stays_within_its_room_and_the_tests_go_on() {
        const ROOM_BYTES: u64 = 20_000;
        let keeper = ChainKeeper::with_room(ROOM_BYTES);
        let control = Control::default();
        let is_hit = |shift: &u32| {
            let modulus = (Integer::from(3) << *shift) + 1_u32;
            let power = Power { base: 11.into(), exponent: Integer::from(&modulus >> 1), modulus };
            keeper.is_minus_one(&power, &control).expect("nobody cancels")
        };
        assert_eq!((2195..2215).filter(is_hit).collect::<Vec<_>>(), [2208]);
        let bytes = locked(&keeper.0).witness.clone().encode().length_bytes();
        assert!((ROOM_BYTES * 3 / 4..=ROOM_BYTES).contains(&bytes), "{bytes}");
    }
}
