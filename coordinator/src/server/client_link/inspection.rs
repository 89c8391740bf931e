//! Inspects a job's outcomes for its report: which are lost, which runs were refused, and where disputed
//! outcomes differ. Accepted outcomes are local, and disputed ones are fetched from workers.

use std::time::Duration;

use bytes::Bytes;
use client::report::{AxisSplit, SplitSide};
use job::outcome::Outcome;
use ledger::certificate::Verdicts;
use record::state::NOTES_MAX;
use tokio::{runtime::Handle, time::timeout};
use transport::blob;
use wire::{limits::REFUSED_RUNS_NAMED_MAX, message::BlobName, status::JobState};

use super::call_core;
use crate::server::{
    ServerContext,
    core::{CoreRequest, JobResult},
};

/// Larger outcomes are not compared, because the comparison holds both in memory.
const COMPARE_BYTES_MAX: u64 = 16 * 1024 * 1024;
/// How long a result may be delayed by fetching the two outcomes of a dispute.
const FETCH_TIMEOUT: Duration = Duration::from_secs(20);

/// Adds the findings to the result's context. May block, unless the job is reconciled and runs no program.
pub(super) fn inspect(
    JobResult { definition, context, .. }: &mut JobResult,
    verdicts: &Verdicts,
    shared: &ServerContext,
) {
    let may_be_lost = context.removed.is_none() && context.state == JobState::Incomplete;
    let job = context.job;
    let findings = &mut context.outcomes;
    for (index, digest) in &verdicts.accepted {
        if may_be_lost && !shared.outcomes.holds(job, digest) {
            findings.lost.insert(*index);
        }
        if definition.plan.may_have_failed_items()
            && let Some(bytes) = shared.outcomes.get(job, digest)
            && let Ok(outcome) = Outcome::decode_for_display(&bytes, bytes.len())
        {
            let runs = definition.plan.failed_items(*index, &outcome);
            findings.refused_runs += runs.len() as u64;
            findings.first_refused.extend(runs);
            findings.first_refused.truncate(REFUSED_RUNS_NAMED_MAX);
        }
    }
    let split = verdicts
        .undecided
        .iter()
        .filter_map(|decided| Some((decided.index, AxisSplit::of(decided, &definition.submitted.policy)?)));
    let split: std::collections::BTreeMap<u64, AxisSplit> = split.collect();
    findings.differences.extend(split.into_iter().take(NOTES_MAX).filter_map(|(index, split)| {
        let outcomes = Handle::current().block_on(fetch_both(
            shared,
            split.sides,
            definition.plan.outcome_bytes_max(index),
        ))?;
        let [one, other] = outcomes.map(|bytes| Outcome::from_bytes(&bytes, bytes.len()).ok());
        Some((index, definition.plan.describe_dispute(index, [&one?, &other?])?))
    }));
}

/// Fetches the outcomes of both sides of a dispute. Returns `None` unless each side has a connected worker
/// that still holds its outcome.
async fn fetch_both(
    shared: &ServerContext,
    [one, other]: [SplitSide; 2],
    limit_bytes: u64,
) -> Option<[Bytes; 2]> {
    let limit_bytes = limit_bytes.min(COMPARE_BYTES_MAX);
    let both =
        async { tokio::join!(fetch_side(shared, one, limit_bytes), fetch_side(shared, other, limit_bytes)) };
    let (one, other) = timeout(FETCH_TIMEOUT, both).await.ok()?;
    Some([one?, other?])
}

async fn fetch_side(shared: &ServerContext, side: SplitSide, limit_bytes: u64) -> Option<Bytes> {
    for worker in side.workers {
        let Ok(Some(connection)) = call_core(shared, |reply| CoreRequest::Connection { worker, reply }).await
        else {
            continue;
        };
        if let Ok(bytes) = blob::fetch(&connection, BlobName::Outcome(side.digest), limit_bytes).await {
            return Some(bytes);
        }
    }
    None
}
