//! Finds out before a submission whether a job is too large for the memory of the workers.

use std::num::NonZeroUsize;

use client::{Client, exit::CommandError};
use user_files::job_file::CheckedJob;
use wire::limits::SLOTS_MAX;
use worker::alone::estimate;

use crate::kinds::{self, JobWarning, WorkerRoom};

/// An embedded cluster takes about this much memory before its first task, with some to spare.
const EMBEDDED_CLUSTER_BYTES: u64 = 128 * 1024 * 1024;

/// The cluster to which a job is submitted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClusterKind {
    /// Larger workers may still join it.
    Standing,
    /// It gets no further workers, and each computes on this many threads.
    Embedded { threads: NonZeroUsize },
}

/// Says what an embedded cluster that starts now will lack for an audited job, if anything.
#[must_use]
pub fn lack_for_audit(job: &CheckedJob) -> Option<&'static str> {
    if !estimate::witness_fits_integers(&job.plan, &job.spec.policy) {
        return Some("longer numbers than this system holds");
    }
    let fits_memory = estimate::fits_memory(&job.plan, &job.spec.policy, EMBEDDED_CLUSTER_BYTES);
    (!fits_memory).then_some("more memory than is free")
}

/// Compares the memory that a job needs with what the connected workers have reported. Returns a warning if the job will
/// wait for a larger worker.
///
/// # Errors
/// [`CommandError::Refused`] if the file is too long for every worker, unless an earlier release would have let the job wait.
pub async fn check(
    job: &CheckedJob,
    client: &Client,
    cluster: ClusterKind,
) -> Result<Option<JobWarning>, CommandError> {
    if !kinds::of(&job.spec.work).can_be_shortened() {
        return Ok(None);
    }
    // If the coordinator does not answer, the submission says why.
    let workers = client.workers().await.unwrap_or_default();
    let connected = workers.iter().filter(|worker| worker.connected);
    let mut memories: Vec<u64> = connected.map(|worker| worker.memory_bytes.unwrap_or(u64::MAX)).collect();
    memories.sort_unstable_by(|one, other| other.cmp(one));
    memories.truncate(job.spec.policy.quorum as usize);
    let (Some(&largest_bytes), Some(&quorum_bytes)) = (memories.first(), memories.last()) else {
        return Ok(None);
    };
    let threads = match cluster {
        ClusterKind::Standing => NonZeroUsize::MIN..=NonZeroUsize::MIN.saturating_add(SLOTS_MAX as usize - 1),
        ClusterKind::Embedded { threads } => threads..=threads,
    };
    let checks = kinds::of(&job.spec.work);
    let Some(shortage) = checks.memory_shortage(job, &WorkerRoom { largest_bytes, quorum_bytes, threads })
    else {
        return Ok(None);
    };
    if cluster == ClusterKind::Standing && shortage.is_within_earlier_limit {
        let message = format!("the job waits for a larger worker: {}", shortage.sentence);
        return Ok(Some(JobWarning { kind: "too_long_for_memory", message }));
    }
    Err(CommandError::refused(shortage.sentence))
}
