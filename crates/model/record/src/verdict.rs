//! Defines a task's verdict, and the certificate of ballots that proves an accepted one.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use wire::{
    audited::Audited,
    ballot::{Ballot, SignedBallot},
    codec::{self, DecodeError},
    digest::Digest,
    identity::NodeId,
    ids::{JobId, TaskId},
    limits::CERTIFICATE_BYTES_MAX,
};

use crate::rule::{AcceptanceRule, Shortfall};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    /// Enough workers agree on this digest.
    Accepted(Digest),
    /// No digest met the policy before the replicas were exhausted or the job was stopped.
    Undecided,
    /// No worker could run the task.
    Failed(String),
}

impl Verdict {
    pub fn accepted(&self) -> Option<Digest> {
        match self {
            Self::Accepted(digest) => Some(*digest),
            Self::Undecided | Self::Failed(_) => None,
        }
    }
}

/// The ballots that prove an accepted verdict.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskCertificate {
    pub job: JobId,
    /// The task's index in the job's plan.
    pub index: u64,
    pub task: TaskId,
    pub accepted: Digest,
    /// The number of agreeing ballots that the policy required.
    pub quorum: u32,
    pub winning: Vec<SignedBallot>,
    pub dissenting: Vec<SignedBallot>,
    /// The audits that rejected dissenters' outcomes. The canonical encoding omits an empty list.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rejections: Vec<SignedBallot>,
}

/// Why a task's certificate is invalid.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum TaskCertificateError {
    #[error(transparent)]
    Decode(#[from] DecodeError),
    #[error(transparent)]
    Unproven(#[from] Shortfall),
    #[error("the ballot of worker {worker} does not carry its signature")]
    Signature {
        /// The worker's short id.
        worker: String,
    },
    #[error("the ballot of worker {worker} is about another job, task or digest")]
    Foreign {
        /// The worker's short id.
        worker: String,
    },
}

/// What a [`TaskCertificate`] proves: that `quorum` ballots have accepted a digest for a task.
#[derive(Debug, Clone, Copy)]
pub struct AcceptedTask {
    pub job: JobId,
    pub index: u64,
    pub task: TaskId,
    pub accepted: Digest,
    pub quorum: u32,
}

impl TaskCertificate {
    /// Sorts the ballots and audits that were counted before the verdict into winning, dissenting and
    /// rejecting ones. A passed audit is left out if its worker is already among the winners.
    #[must_use]
    pub fn of(
        decided: AcceptedTask,
        ballots: impl Iterator<Item = SignedBallot>,
        audits: impl Iterator<Item = SignedBallot>,
    ) -> Self {
        let AcceptedTask { job, index, task, accepted, quorum } = decided;
        let (mut winning, dissenting): (Vec<_>, Vec<_>) =
            ballots.partition(|signed| signed.ballot.digest == accepted);
        let (passes, rejections): (Vec<_>, Vec<_>) =
            audits.partition(|signed| signed.ballot.supports_outcome());
        let mut winners: BTreeSet<NodeId> = winning.iter().map(|signed| signed.ballot.worker).collect();
        for signed in passes.into_iter().filter(|signed| signed.ballot.digest == accepted) {
            if winners.insert(signed.ballot.worker) {
                winning.push(signed);
            }
        }
        Self { job, index, task, accepted, quorum, winning, dissenting, rejections }
    }

    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        codec::encode(self)
    }

    /// Decodes and verifies a certificate. Every ballot must be validly signed and be about this job and
    /// task. At least `quorum_min` distinct workers must agree, and they must be a majority.
    ///
    /// # Errors
    /// [`TaskCertificateError`] names the check that failed.
    pub fn check(bytes: &[u8], quorum_min: u32) -> Result<Self, TaskCertificateError> {
        let certificate: Self = codec::decode("certificate", bytes, CERTIFICATE_BYTES_MAX)?;
        certificate.verify(quorum_min)?;
        Ok(certificate)
    }

    /// Returns the provers whose outcome was rejected by at least `needed` distinct workers. Their ballots do
    /// not count.
    fn disqualified(&self, needed: u32) -> Result<BTreeSet<NodeId>, TaskCertificateError> {
        let mut rejected: BTreeMap<NodeId, BTreeSet<NodeId>> = BTreeMap::new();
        for signed in &self.rejections {
            let Ballot { worker, replica, digest, audit, .. } = &signed.ballot;
            let is_same_task =
                (replica.job, replica.index, replica.task) == (self.job, self.index, self.task);
            let rejects = |audited: &&Audited| audited.rejection() == *digest && audited.prover != *worker;
            let Some(audited) = audit.as_ref().filter(rejects).filter(|_| is_same_task) else {
                return Err(TaskCertificateError::Foreign { worker: worker.short() });
            };
            if !signed.is_authentic() {
                return Err(TaskCertificateError::Signature { worker: worker.short() });
            }
            rejected.entry(audited.prover).or_default().insert(*worker);
        }
        rejected.retain(|_, rejecting| rejecting.len() >= needed as usize);
        Ok(rejected.into_keys().collect())
    }

    /// Like [`TaskCertificate::check`], for a decoded certificate.
    ///
    /// # Errors
    /// [`TaskCertificateError`] names the check that failed.
    pub fn verify(&self, quorum_min: u32) -> Result<(), TaskCertificateError> {
        let mut agreeing = BTreeSet::new();
        let mut against = BTreeSet::new();
        for (signed, wins) in
            self.winning.iter().map(|b| (b, true)).chain(self.dissenting.iter().map(|b| (b, false)))
        {
            let ballot = &signed.ballot;
            let worker = || ballot.worker.short();
            let replica = ballot.replica;
            let is_same_task =
                (replica.job, replica.index, replica.task) == (self.job, self.index, self.task);
            if !is_same_task || (ballot.digest == self.accepted) != wins {
                return Err(TaskCertificateError::Foreign { worker: worker() });
            }
            if !signed.is_authentic() {
                return Err(TaskCertificateError::Signature { worker: worker() });
            }
            if wins {
                agreeing.insert(ballot.worker)
            } else {
                against.insert(ballot.worker)
            };
        }
        let needed = self.quorum.max(quorum_min);
        let disqualified = self.disqualified(needed)?;
        against.retain(|worker| !disqualified.contains(worker));
        let [agreeing, against] =
            [agreeing, against].map(|workers| u32::try_from(workers.len()).unwrap_or(u32::MAX));
        AcceptanceRule::of_quorum(needed).check_counts(agreeing, against, 0)?;
        Ok(())
    }
}
