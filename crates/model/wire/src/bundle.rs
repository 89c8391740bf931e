//! Packs a worker's ballots into a bundle for sending. A bundle has one signature and lists each failure
//! domain once.
//!
//! The signature covers the Merkle root of the ballots' digests. The receiver verifies it once and can then
//! forward each ballot with its own audit path. A bundle with a single ballot has that ballot's own
//! signature. The root and the paths are not sent, because the receiver can compute them from the ballots.

use serde::{Deserialize, Serialize, Serializer};
use serde_bytes::Bytes;

use crate::{
    audited::Audited,
    ballot::{AuthenticBallot, Ballot, ForgedBallot, ReplicaId, authenticate_together, sign_together},
    digest::Digest,
    domain::FailureDomain,
    identity::{NodeId, SecretKey, Signature},
    idle_card::IdleCardCause,
    limits::NAME_BYTES_MAX,
    terse::{self, NumberedFields, Terse, TerseForm},
    unit::Unit,
};

/// A ballot with its outcome and computing time. `B` is [`Ballot`] at the sender and [`AuthenticBallot`] at
/// the receiver.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BundleItem<B> {
    pub ballot: B,
    /// The outcome's canonical bytes, if there are at most [`crate::limits::INLINE_OUTCOME_BYTES_MAX`].
    pub outcome: Option<Vec<u8>>,
    pub compute_us: u64,
    /// The core or card that computed the outcome, if it was a single one. The signature does not cover it.
    pub unit: Option<Unit>,
    /// Why the worker's cards have not computed the outcome. The signature does not cover it either.
    pub idle_card: Option<IdleCardCause>,
}

/// Ballots of one worker under one signature.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BallotBundle {
    domains: Vec<FailureDomain>,
    #[serde(serialize_with = "terse::list")]
    ballots: Vec<PackedBallot>,
    signature: Signature,
}

/// A ballot without the fields that the whole bundle shares. New fields go at the end (`terse.rs`).
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
struct PackedBallot {
    replica: ReplicaId,
    digest: Digest,
    /// An index into the bundle's `domains`.
    domain: u32,
    #[serde(with = "serde_bytes")]
    outcome: Option<Vec<u8>>,
    compute_us: u64,
    audit: Option<Audited>,
    #[serde(default)]
    unit: Option<Unit>,
    #[serde(default)]
    idle_card: Option<IdleCardCause>,
}

impl TerseForm for PackedBallot {
    fn write<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self { replica, digest, domain, outcome, compute_us, audit, unit, idle_card } = self;
        let optional = [audit.is_some(), unit.is_some(), idle_card.is_some()];
        let mut fields = NumberedFields::begin(serializer, 5, &optional)?;
        fields.required(&Terse(replica))?;
        fields.required(digest)?;
        fields.required(domain)?;
        fields.required(&outcome.as_deref().map(Bytes::new))?;
        fields.required(compute_us)?;
        fields.optional(audit.as_ref())?;
        fields.optional(unit.as_ref())?;
        fields.optional(idle_card.as_ref())?;
        fields.end()
    }
}

/// Why a bundle is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BundleError {
    #[error("the bundle has no ballot")]
    Empty,
    #[error("the bundle has {domains} failure domains for {ballots} ballots")]
    TooManyDomains { domains: usize, ballots: usize },
    /// A name in a failure domain is too long. The length is limited because every ballot repeats the name.
    #[error(
        "a name in its ballot is too long: it has {length_bytes} bytes, and the limit is {NAME_BYTES_MAX}"
    )]
    LongName { length_bytes: usize },
    #[error("a ballot refers to failure domain {domain}, but the bundle has only {domains}")]
    UnknownDomain { domain: u32, domains: usize },
    #[error(transparent)]
    Forged(#[from] ForgedBallot),
}

impl BallotBundle {
    /// Signs and packs ballots. They must all name the worker that owns `key`.
    #[must_use]
    pub fn sign(cast: Vec<BundleItem<Ballot>>, key: &SecretKey) -> Self {
        let signature = sign_together(cast.iter().map(|cast| &cast.ballot), key);
        let mut domains: Vec<FailureDomain> = Vec::new();
        let pack = |cast: BundleItem<Ballot>| {
            let BundleItem { ballot, outcome, compute_us, unit, idle_card } = cast;
            let Ballot { replica, digest, domain, audit, .. } = ballot;
            // Search from the end, because the match is almost always the last domain.
            let index = domains.iter().rposition(|known| *known == domain).unwrap_or_else(|| {
                domains.push(domain);
                domains.len() - 1
            });
            let domain = u32::try_from(index).unwrap_or(u32::MAX);
            PackedBallot { replica, digest, domain, outcome, compute_us, audit, unit, idle_card }
        };
        let ballots = cast.into_iter().map(pack).collect();
        Self { domains, ballots, signature }
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.ballots.len()
    }

    /// [`BallotBundle::open`] rejects an empty bundle.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.ballots.is_empty()
    }

    /// Verifies that `worker` signed the bundle, and returns its ballots in order.
    ///
    /// # Errors
    /// [`BundleError`] if the bundle is inconsistent or the signature is invalid.
    pub fn open(self, worker: NodeId) -> Result<Vec<BundleItem<AuthenticBallot>>, BundleError> {
        let Self { domains, ballots, signature } = self;
        if ballots.is_empty() {
            return Err(BundleError::Empty);
        }
        if domains.len() > ballots.len() {
            return Err(BundleError::TooManyDomains { domains: domains.len(), ballots: ballots.len() });
        }
        let names = domains.iter().flat_map(|domain| [&domain.operator, &domain.device, &domain.build]);
        if let Some(long) = names.map(|name| name.len()).find(|length_bytes| *length_bytes > NAME_BYTES_MAX) {
            return Err(BundleError::LongName { length_bytes: long });
        }
        let mut unpacked = Vec::with_capacity(ballots.len());
        let mut attachments = Vec::with_capacity(ballots.len());
        for PackedBallot { replica, digest, domain, outcome, compute_us, audit, unit, idle_card } in ballots {
            let known = domains.get(domain as usize);
            let domain = known.ok_or(BundleError::UnknownDomain { domain, domains: domains.len() })?.clone();
            unpacked.push(Ballot { replica, worker, digest, domain, audit, trace: None });
            attachments.push((outcome, compute_us, unit, idle_card));
        }
        let authentic = authenticate_together(unpacked, worker, signature)?;
        let cast = authentic.into_iter().zip(attachments);
        let cast = cast.map(|(ballot, (outcome, compute_us, unit, idle_card))| BundleItem {
            ballot,
            outcome,
            compute_us,
            unit,
            idle_card,
        });
        Ok(cast.collect())
    }

    #[must_use]
    pub fn domains(&self) -> &[FailureDomain] {
        &self.domains
    }
}
