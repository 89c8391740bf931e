//! Identifies the subject of an audit: another worker's outcome and the random challenge that tested it.
//!
//! The *prover* is the worker that computed the outcome. The auditor draws the challenge only after it has
//! received the outcome and the witness, so the prover cannot prepare for it. The auditor's ballot names the
//! prover, the outcome and the challenge. If the audit passes, the ballot votes for the outcome's digest.
//! Otherwise it votes for a digest that is unique to this rejection.

use serde::{Deserialize, Serialize};

use crate::{
    codec,
    digest::{Digest, Domain},
    identity::NodeId,
};

/// The subject of an audit, as stated in the auditor's ballot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct Audited {
    /// The digest of the outcome that was tested.
    #[cfg_attr(feature = "schemars", schemars(with = "String"))]
    pub outcome: Digest,
    /// The worker that computed the outcome.
    #[cfg_attr(feature = "schemars", schemars(with = "String"))]
    pub prover: NodeId,
    /// The seed of the challenge, drawn by the auditor after it received all other inputs.
    #[serde(with = "crate::hexadecimal")]
    #[cfg_attr(feature = "schemars", schemars(with = "String"))]
    pub seed: [u8; 32],
}

impl Audited {
    /// Returns the digest that an auditor votes for to reject the outcome.
    #[must_use]
    pub fn rejection(&self) -> Digest {
        rejection(self.outcome, self.prover)
    }
}

/// Returns the digest that means "this prover's outcome failed its audit".
#[must_use]
pub fn rejection(outcome: Digest, prover: NodeId) -> Digest {
    Digest::of(Domain::Rejection, &codec::encode(&(outcome, prover)))
}
