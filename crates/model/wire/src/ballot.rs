//! Defines ballots, a worker's signed vote on one replica of a task, and signs and verifies them.
//!
//! A ballot names the job, the task and the replica, so it cannot be replayed elsewhere. It also names its
//! failure domain, so that correlated ballots can be recognised. The signature covers either the ballot's
//! digest, which has its own hash domain, or the Merkle root of a bundle of ballots. In the second case the
//! ballot carries its audit path to that root.

use std::{cmp::Ordering, sync::Arc};

use serde::{Deserialize, Serialize, Serializer, ser::SerializeStruct};

use crate::{
    audited::Audited,
    codec,
    digest::{Digest, Domain},
    domain::FailureDomain,
    identity::{NodeId, SecretKey, Signature},
    ids::{JobId, TaskId},
    limits::BUNDLE_BALLOTS_MAX,
    merkle::{AuditPath, MerkleTree, TreeRoot},
};

/// Identifies one execution of one task of a job.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ReplicaId {
    pub job: JobId,
    /// The task's zero-based index in the job's plan.
    pub index: u64,
    pub task: TaskId,
    /// The zero-based sequence number among the leases of this task.
    pub number: u32,
}

impl Ord for ReplicaId {
    /// Orders by job, task index and replica number. Lookups are frequent and mostly within one job, so the
    /// task id, which follows from the job and the index, is compared last.
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        if self.job != other.job {
            return self.job.cmp(&other.job);
        }
        let numbers = (self.index, self.number).cmp(&(other.index, other.number));
        numbers.then_with(|| self.task.cmp(&other.task))
    }
}

impl PartialOrd for ReplicaId {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// A worker's vote on the outcome of a task.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Ballot {
    pub replica: ReplicaId,
    pub worker: NodeId,
    /// The digest of the outcome.
    pub digest: Digest,
    pub domain: FailureDomain,
    /// Set if the worker audited an outcome instead of computing one. The canonical encoding omits this field
    /// if both it and `trace` are `None`.
    #[serde(default)]
    pub audit: Option<Audited>,
    /// Set only in ballots of earlier versions. It is signed but otherwise ignored. The canonical encoding
    /// omits `None`.
    #[serde(default)]
    pub trace: Option<Box<Digest>>,
}

/// The canonical encoding identifies fields by position, so only trailing fields can be omitted.
impl Serialize for Ballot {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self { replica, worker, digest, domain, audit, trace } = self;
        let with_audit = audit.is_some() || trace.is_some();
        let fields = 4 + usize::from(with_audit) + usize::from(trace.is_some());
        let mut ballot = serializer.serialize_struct("Ballot", fields)?;
        ballot.serialize_field("replica", replica)?;
        ballot.serialize_field("worker", worker)?;
        ballot.serialize_field("digest", digest)?;
        ballot.serialize_field("domain", domain)?;
        if with_audit {
            ballot.serialize_field("audit", audit)?;
        }
        if trace.is_some() {
            ballot.serialize_field("trace", trace)?;
        }
        ballot.end()
    }
}

impl Ballot {
    /// Returns `false` only for an audit that rejected the outcome.
    #[must_use]
    pub fn supports_outcome(&self) -> bool {
        self.audit.is_none_or(|audited| audited.outcome == self.digest)
    }

    /// Returns whether the ballot is for the `accepted` outcome, or is an audit against another one.
    #[must_use]
    pub fn is_right(&self, accepted: Digest) -> bool {
        match self.audit {
            Some(audited) => (audited.outcome == accepted) == self.supports_outcome(),
            None => self.digest == accepted,
        }
    }

    #[must_use]
    pub fn signing_digest(&self) -> Digest {
        const USUAL_BYTES_MAX: usize = 384;
        Digest::of(Domain::Ballot, &codec::encode_with_capacity(self, USUAL_BYTES_MAX))
    }

    /// `key` must be the key of the worker that the ballot names.
    #[must_use]
    pub fn sign(self, key: &SecretKey) -> SignedBallot {
        let signature = key.sign(&self.signing_digest());
        SignedBallot { ballot: self, bundle: None, signature }
    }

    /// Signs all ballots with one signature over the Merkle root of their digests. Each signed ballot can be
    /// verified on its own. A single ballot is signed as by [`Ballot::sign`].
    #[must_use]
    pub fn sign_bundle(ballots: Vec<Self>, key: &SecretKey) -> Vec<SignedBallot> {
        let signature = sign_together(&ballots, key);
        with_paths(ballots, signature).0.into_iter().map(Arc::unwrap_or_clone).collect()
    }
}

/// Signs the Merkle root of one worker's ballots or, if there is only one ballot, its digest.
pub(crate) fn sign_together<'a>(ballots: impl IntoIterator<Item = &'a Ballot>, key: &SecretKey) -> Signature {
    let mut digests = ballots.into_iter().map(Ballot::signing_digest);
    match (digests.next(), digests.next()) {
        (Some(only), None) => key.sign(&only),
        (first, second) => {
            let all = first.into_iter().chain(second).chain(digests);
            let tree = MerkleTree::new(all.map(|digest| digest.0));
            key.sign(&bundle_digest(&tree.root()))
        }
    }
}

/// Verifies the shared signature of one worker's ballots once, and attaches an audit path to each ballot.
///
/// # Errors
/// [`ForgedBallot`] if the worker did not sign exactly these ballots in this order.
pub(crate) fn authenticate_together(
    ballots: Vec<Ballot>,
    worker: NodeId,
    signature: Signature,
) -> Result<Vec<AuthenticBallot>, ForgedBallot> {
    let (signed, digest) = with_paths(ballots, signature);
    let is_authentic = digest.is_some_and(|digest| worker.has_signed(&digest, &signature));
    let all_from_worker = signed.iter().all(|signed| signed.ballot.worker == worker);
    if is_authentic && all_from_worker {
        Ok(signed.into_iter().map(AuthenticBallot).collect())
    } else {
        Err(ForgedBallot { worker })
    }
}

/// Attaches the signature and an audit path to each ballot. Also returns the digest that the signature must
/// cover, or `None` if there are no ballots or too many.
fn with_paths(mut ballots: Vec<Ballot>, signature: Signature) -> (Vec<Arc<SignedBallot>>, Option<Digest>) {
    if ballots.len() < 2 {
        let Some(ballot) = ballots.pop() else { return (Vec::new(), None) };
        let digest = ballot.signing_digest();
        return (vec![Arc::new(SignedBallot { ballot, bundle: None, signature })], Some(digest));
    }
    let tree = MerkleTree::new(ballots.iter().map(|ballot| ballot.signing_digest().0));
    let root = tree.root();
    let in_bundle = |(position, ballot): (u64, Ballot)| {
        let path = tree.path(position)?;
        let bundle = Some(Arc::new(BundleProof { root, path }));
        Some(Arc::new(SignedBallot { ballot, bundle, signature }))
    };
    let signed = (0..).zip(ballots).filter_map(in_bundle).collect();
    (signed, (root.size <= BUNDLE_BALLOTS_MAX).then(|| bundle_digest(&root)))
}

/// Returns the digest that is signed for a bundle. It covers the Merkle root and the number of ballots.
fn bundle_digest(root: &TreeRoot) -> Digest {
    Digest::of(Domain::Bundle, &codec::encode(root))
}

/// Proves that a ballot belongs to the bundle with which it was signed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BundleProof {
    /// The Merkle root of the digests of the bundle's ballots.
    pub root: TreeRoot,
    pub path: AuditPath,
}

/// A ballot with a signature that has not been verified.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedBallot {
    pub ballot: Ballot,
    /// `None` if the ballot was signed on its own.
    pub bundle: Option<Arc<BundleProof>>,
    /// The worker's signature over the ballot's digest or the bundle's root.
    pub signature: Signature,
}

impl SignedBallot {
    /// Returns the digest that the signature must cover: the ballot's or its bundle's. Returns `None` if the
    /// inclusion proof is invalid.
    #[must_use]
    pub fn signed_digest(&self) -> Option<Digest> {
        let digest = self.ballot.signing_digest();
        let Some(bundled) = &self.bundle else { return Some(digest) };
        let BundleProof { root, path } = bundled.as_ref();
        let is_inside = root.size <= BUNDLE_BALLOTS_MAX && root.check_inclusion(&digest.0, path).is_ok();
        is_inside.then(|| bundle_digest(root))
    }

    /// Returns whether the signature is that of the worker that the ballot names.
    #[must_use]
    pub fn is_authentic(&self) -> bool {
        self.signed_digest().is_some_and(|digest| self.ballot.worker.has_signed(&digest, &self.signature))
    }

    /// Verifies the signature.
    ///
    /// # Errors
    /// [`ForgedBallot`] if the worker that the ballot names did not sign it.
    pub fn authenticate(self) -> Result<AuthenticBallot, ForgedBallot> {
        if self.is_authentic() {
            Ok(AuthenticBallot(Arc::new(self)))
        } else {
            Err(ForgedBallot { worker: self.ballot.worker })
        }
    }
}

/// A ballot that a tally has counted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CountedBallot {
    /// Shared with the tally, so that the leader copies no ballot.
    pub ballot: Arc<SignedBallot>,
    /// The computing time that the worker reported.
    pub compute_us: u64,
}

/// A ballot with a verified signature. A tally accepts only this type.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AuthenticBallot(Arc<SignedBallot>);

impl AuthenticBallot {
    /// Skips the signature check. There are two legitimate callers. Ledger replay reads ballots that were
    /// verified before they were written and are protected by the ledger's hashes. The simulator knows the
    /// sender of every message and cannot afford a million signatures. A repository test checks that there
    /// are no other callers.
    #[must_use]
    pub fn assume_authentic(signed: impl Into<Arc<SignedBallot>>) -> Self {
        Self(signed.into())
    }

    #[must_use]
    pub fn ballot(&self) -> &Ballot {
        &self.0.ballot
    }

    #[must_use]
    pub fn signed(&self) -> &SignedBallot {
        &self.0
    }

    #[must_use]
    pub fn counted(&self, compute_us: u64) -> CountedBallot {
        CountedBallot { ballot: Arc::clone(&self.0), compute_us }
    }
}

/// The error for a ballot that was not signed by the worker that it names.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the ballot of worker {} does not carry its signature", worker.short())]
pub struct ForgedBallot {
    pub worker: NodeId,
}
