//! Audits "composite" for a small share of its test.
//!
//! The first test of a long candidate N is one power modulo N, a *chain* of squarings. Nearly every candidate fails it. The
//! prover keeps some residues along each such chain. The auditor evaluates the statement again, and checks those residues in
//! place of computing the chain.
//!
//! | module | job |
//! |---|---|
//! | `check` | checks the residues of one chain, and proves the bound on the error |
//! | `keeper` | records the chains while the prover computes |
//! | `auditor` | answers the evaluator's tests from a witness |
//! | `witness` | encodes and decodes a witness |
//!
//! A witness proves only that a number is composite. The auditor computes every hit, every other power, and every chain that the
//! witness lacks. So a prover that leaves chains out, or has resumed from a checkpoint, only makes the audit slower.

mod auditor;
mod check;
mod keeper;
mod weighted_product;
mod witness;

use std::sync::{Mutex, MutexGuard, PoisonError};

use arithmetic::{
    control::{Cancelled, Control},
    modular::{Power, card::DryRun},
};
use digits::constants::Witness;
use job::task::CHAIN_AUDIT_ERROR_LOG2;
use wire::limits::CHAIN_WITNESS_BYTES_MAX;

pub(super) use self::auditor::with_witness;
use self::keeper::keep_witness;
pub use self::witness::ChainWitness;
use crate::kinds::Strength;

/// The guarantee of an audit that evaluates a whole task.
pub(super) const WHOLE_STRENGTH: Strength = Strength::ErrorBelow { log2: CHAIN_AUDIT_ERROR_LOG2 as i64 };

/// Whether the computation of a task keeps a witness of its chains.
#[derive(Debug, Clone, Copy)]
pub(super) enum ChainKeeping {
    Off,
    On,
}

impl ChainKeeping {
    pub(super) fn when(keeps_witness: bool) -> Self {
        if keeps_witness { Self::On } else { Self::Off }
    }

    pub(super) fn witness_bytes_max(self) -> u64 {
        match self {
            Self::Off => 0,
            Self::On => CHAIN_WITNESS_BYTES_MAX,
        }
    }

    /// A prover holds the witness as numbers, and then encodes it.
    pub(super) fn prover_memory_bytes(self) -> u64 {
        2 * self.witness_bytes_max()
    }

    /// An auditor holds the witness as bytes and as numbers, and copies the residues of the chains that it checks.
    pub(super) fn auditor_memory_bytes(self) -> u64 {
        4 * self.witness_bytes_max()
    }

    /// Runs `compute`, and returns the witness of the chains that it has computed with `control`, if one is kept.
    pub(super) fn compute<T, E>(
        self,
        control: &Control,
        compute: impl FnOnce() -> Result<T, E>,
    ) -> Result<(T, Option<Witness>), E> {
        match self {
            Self::Off => Ok((compute()?, None)),
            Self::On => keep_witness(control, compute),
        }
    }

    /// Runs `evaluate` as a dry run. If a witness is kept, the run gets a keeper of its own, and so notes each chain with the
    /// pieces that the task's keeper will ask for.
    pub(super) fn foresee(self, run: &DryRun, evaluate: impl FnOnce() -> u128) -> u128 {
        let Ok((end, _)) = self.compute(run.control(), || Ok::<_, !>(evaluate()));
        end
    }
}

/// Runs the test without a witness.
fn is_minus_one(power: &Power, control: &Control) -> Result<bool, Cancelled> {
    Ok(power.value(control)? + 1_u32 == power.modulus)
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
