//! Answers read requests from the committed state while this coordinator does not lead.

use std::{collections::BTreeSet, sync::Arc};

use record::setting::{ClusterSetting, ON};
use tokio_util::sync::CancellationToken;
use tracing::warn;
use transport::task;
use wire::status::{JobProgress, ResultsUsage};

use super::{
    ServeError, ServerContext, ServerOptions,
    core::{CoreEvent, CoreRequest},
    local_ledger::{LocalLedger, StateLocation},
    peer_group::PeerGroup,
    queries,
};
use crate::ledger::{Applied, LedgerError, unix_now_ms};

/// Starts the task that serves read requests, and returns the context for their connections.
///
/// # Errors
/// Fails if the state directory cannot be used.
pub fn start(
    location: StateLocation<'_>,
    options: ServerOptions,
    disk: &LocalLedger,
    peers: Arc<dyn PeerGroup>,
    stop: &CancellationToken,
) -> Result<Arc<ServerContext>, ServeError> {
    let (shared, mut events) = ServerContext::new(location, options, disk, Some(peers), stop)?;
    let shared = Arc::new(ServerContext { read_only: true, ..shared });
    // The queue closes when the last strong reference is dropped.
    let weak = Arc::downgrade(&shared);
    task::spawn(async move {
        while let Some(event) = events.recv().await {
            if let (CoreEvent::Request(request), Some(shared)) = (event, weak.upgrade())
                && let Ok(Err(error)) =
                    task::spawn_blocking(move || handle_request(request, &shared, options.keep_bytes)).await
            {
                warn!(%error, "a request cannot be answered");
            }
        }
    });
    Ok(shared)
}

/// Brings the enrolled and revoked keys up to date before a client is admitted.
pub(super) async fn update_admission(shared: &ServerContext) -> Result<(), String> {
    let ledger = shared.ledger.clone();
    let members =
        task::spawn_blocking(move || ledger.with_applied(|applied| Arc::clone(applied.state.members())));
    let members = members.await.map_err(|error| error.to_string())?.map_err(|error| error.to_string())?;
    shared.admission.set_members(Arc::unwrap_or_clone(members));
    Ok(())
}

fn handle_request(request: CoreRequest, shared: &ServerContext, keep_bytes: u64) -> Result<(), LedgerError> {
    let applied = shared.ledger.applied()?;
    let state = &applied.state;
    match request {
        CoreRequest::Status(reply) => drop(reply.send(queries::jobs(state, unix_now_ms(), |id, job| {
            let paused = job.end.is_none() && state.setting(&ClusterSetting::Paused(id)) == ON;
            Some(JobProgress { paused, ..job.progress(shared.ledger.task_count(state, id)) })
        }))),
        CoreRequest::Workers(reply) => {
            drop(
                reply.send(
                    state.members().workers.keys().filter_map(|id| queries::worker(state, *id)).collect(),
                ),
            );
        }
        CoreRequest::Clients(reply) => drop(reply.send(queries::clients(state, &BTreeSet::new()))),
        CoreRequest::Agreed { key, reply } => drop(reply.send(state.agreed().get(&key).cloned())),
        CoreRequest::StorageUsage(reply) => drop(reply.send(storage_usage(&applied, shared, keep_bytes)?)),
        CoreRequest::Result { job, reply } => {
            let value = applied.stored_value(job, &shared.ledger.job_rows()?, &shared.outcomes.on_disk())?;
            let context =
                state.end_of(job).and_then(|end| queries::report_context(state, job, end, value.is_none()));
            drop(reply.send(context.map(Box::new).ok_or_else(|| queries::no_result(state, job))));
        }
        // A follower's connections reject the requests that produce the other variants.
        _ => {}
    }
    Ok(())
}

fn storage_usage(
    applied: &Applied,
    shared: &ServerContext,
    keep_bytes: u64,
) -> Result<ResultsUsage, LedgerError> {
    let files = shared
        .outcomes
        .on_disk()
        .into_iter()
        .filter_map(|digest| shared.outcomes.long().path(&digest)?.metadata().ok());
    let (mut held_bytes, rows) = (files.map(|file| file.len()).sum::<u64>(), shared.ledger.job_rows()?);
    for (_, id) in queries::stored_results(&applied.state) {
        held_bytes += rows.short_outcomes_bytes(id)?;
    }
    Ok(queries::storage_usage(&applied.state, held_bytes, keep_bytes))
}
