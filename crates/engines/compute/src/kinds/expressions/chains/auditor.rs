//! Answers the first tests of long candidates from a witness, while an auditor evaluates a task again.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex, OnceLock, Weak},
};

use arithmetic::{
    control::{Cancelled, Control},
    modular::{Power, TestOracle},
};
use wire::digest::Digest;

use super::{
    check::{ChainCheck, ChainFinding},
    is_minus_one, locked,
    witness::{ChainWitness, chain_name},
};
use crate::kinds::{AuditAbort, AuditFault, Challenge, rng::ChallengeRng};

/// Runs `evaluate`, whose tests take "composite" from the challenge's witness. Fails if one of the chains that they read is
/// forged. If the challenge's control has served a prover or an auditor before, all chains are computed.
pub(in crate::kinds::expressions) fn with_witness<T>(
    challenge: &Challenge<'_>,
    evaluate: impl FnOnce() -> Result<T, AuditAbort>,
) -> Result<T, AuditAbort> {
    let auditor = Arc::new(ChainAuditor {
        witness: ChainWitness::decode(challenge.witness.unwrap_or_default())?,
        seed: *challenge.seed,
        passed: Mutex::default(),
        fault: OnceLock::new(),
    });
    challenge.control.set_test_oracle(Arc::new(AuditorOracle(Arc::downgrade(&auditor))));
    let evaluated = evaluate();
    // The fault counts even if the evaluation has dropped the point that met it. The bound on the error relies on that.
    auditor.fault.get().map_or(evaluated, |fault| Err(fault.clone().into()))
}

#[derive(Debug)]
struct ChainAuditor {
    witness: ChainWitness,
    seed: [u8; 32],
    /// The names of the chains that have proven their numbers composite.
    passed: Mutex<BTreeSet<Digest>>,
    fault: OnceLock<AuditFault>,
}

impl ChainAuditor {
    /// Returns whether the witness proves the modulus composite. Once a chain is forged, this stops the evaluation as a
    /// cancellation does.
    fn proves_composite(&self, power: &Power, control: &Control) -> Result<bool, Cancelled> {
        if self.fault.get().is_some() {
            return Err(Cancelled);
        }
        let Some(check) = ChainCheck::of(power) else { return Ok(false) };
        let name = chain_name(power);
        let Some(residues) = self.witness.residues(&name) else { return Ok(false) };
        if locked(&self.passed).contains(&name) {
            return Ok(true);
        }
        match check.run(residues, &mut ChallengeRng::of_part(&self.seed, &name), control)? {
            ChainFinding::Composite => {
                locked(&self.passed).insert(name);
                Ok(true)
            }
            ChainFinding::Inconclusive => Ok(false),
            ChainFinding::Forged => {
                self.fault.get_or_init(|| AuditFault::Chain { bits: power.modulus.significant_bits() });
                Err(Cancelled)
            }
        }
    }
}

/// The control keeps its oracle for good. The witness must neither stay in memory that long, nor serve a later computation.
#[derive(Debug)]
struct AuditorOracle(Weak<ChainAuditor>);

impl TestOracle for AuditorOracle {
    fn is_minus_one(&self, power: &Power, control: &Control) -> Result<bool, Cancelled> {
        match self.0.upgrade() {
            Some(auditor) if auditor.proves_composite(power, control)? => Ok(false),
            _ => is_minus_one(power, control),
        }
    }
}
