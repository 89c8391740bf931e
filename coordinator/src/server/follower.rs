//! Answers read requests from the committed state while this coordinator does not lead.

use std::{collections::BTreeSet, sync::Arc};

use ledger::{LedgerError, unix_now_ms};
use record::setting::{ClusterSetting, ON};
use tokio_util::sync::CancellationToken;
use tracing::warn;
use transport::task;
use wire::status::JobProgress;

use super::{
    ServeError, ServerContext, ServerOptions,
    core::{CoreEvent, CoreRequest},
    local_ledger::{LocalLedger, StateLocation},
    member_group::MemberGroup,
    queries,
    unit_queries::{self, LiveUnits},
};

/// Starts the task that serves read requests, and returns the context for their connections.
///
/// # Errors
/// Fails if the state directory cannot be used.
pub fn start(
    location: StateLocation<'_>,
    options: ServerOptions,
    disk: &LocalLedger,
    group: Arc<dyn MemberGroup>,
    stop: &CancellationToken,
) -> Result<Arc<ServerContext>, ServeError> {
    let (shared, mut events) = ServerContext::new(location, options, disk, Some(group), stop)?;
    let shared = Arc::new(ServerContext { read_only: true, ..shared });
    // The queue closes when the last strong reference is dropped.
    let weak = Arc::downgrade(&shared);
    task::spawn(async move {
        while let Some(event) = events.recv().await {
            if let (CoreEvent::Request(request), Some(shared)) = (event, weak.upgrade())
                && let Ok(Err(error)) = task::spawn_blocking(move || handle_request(request, &shared)).await
            {
                warn!(%error, "a request cannot be answered");
            }
        }
    });
    Ok(shared)
}

/// Why a follower cannot tell whether a client is admitted.
#[derive(Debug, thiserror::Error)]
pub(super) enum FollowerAdmissionError {
    #[error("the coordinator is stopping")]
    Stopping,
    #[error(transparent)]
    Ledger(#[from] LedgerError),
    #[error(transparent)]
    Thread(#[from] tokio::task::JoinError),
}

/// Brings the enrolled and revoked keys up to date before a client is admitted.
pub(super) async fn update_admission(shared: &ServerContext) -> Result<(), FollowerAdmissionError> {
    let ledger = shared.ledger.clone();
    let members =
        task::spawn_blocking(move || ledger.with_applied(|applied| Arc::clone(applied.state.members())));
    let members = members.await??;
    shared.admission.set_members(Arc::unwrap_or_clone(members));
    Ok(())
}

fn handle_request(request: CoreRequest, shared: &ServerContext) -> Result<(), LedgerError> {
    let applied = shared.ledger.applied()?;
    let state = &applied.state;
    match request {
        CoreRequest::Status(reply) => drop(reply.send(queries::jobs(state, unix_now_ms(), |id, job| {
            let paused = job.end.is_none() && state.setting(&ClusterSetting::Paused(id)) == ON;
            Some(JobProgress { paused, ..job.progress(shared.ledger.task_count(id, job)) })
        }))),
        CoreRequest::Workers(reply) => {
            drop(
                reply.send(
                    state
                        .members()
                        .workers
                        .keys()
                        .filter_map(|id| queries::worker(state, *id, LiveUnits::default()))
                        .collect(),
                ),
            );
        }
        CoreRequest::Units { worker, reply } => {
            drop(reply.send(unit_queries::units(state, worker, |_| LiveUnits::default())));
        }
        CoreRequest::Activity { worker, reply } => drop(reply.send(queries::activity(state, worker))),
        CoreRequest::Clients(reply) => drop(reply.send(queries::clients(state, &BTreeSet::new()))),
        CoreRequest::Agreed { key, reply } => drop(reply.send(state.agreed().get(&key).cloned())),
        CoreRequest::Result { job, reply } => {
            let past = if state.job(job).is_none() { shared.ledger.past_job(job)? } else { None };
            let facts = state.job(job).or(past.as_ref().map(|past| &past.facts));
            drop(reply.send(queries::result(state, job, facts)));
        }
        // A follower's connections reject the requests that produce the other variants.
        _ => {}
    }
    Ok(())
}
