//! Sends the list of jobs, with their conclusions.

use wire::{message::Response, status::JobStatus};

use super::{ClientRequestError, Stream, call_core, results::blocking, send_list};
use crate::server::{ServerContext, core::CoreRequest, queries, refusal::RequestRefusal};

/// Sends the open and the recently finished jobs. This takes the same time however old the cluster is.
pub(super) async fn send_recent(
    stream: &mut Stream,
    shared: &ServerContext,
) -> Result<(), ClientRequestError> {
    send(stream, call_core(shared, CoreRequest::Status).await?, shared).await
}

/// Sends older jobs too, before the others.
pub(super) async fn send_all(stream: &mut Stream, shared: &ServerContext) -> Result<(), ClientRequestError> {
    let recent = call_core(shared, CoreRequest::Status).await?;
    let ids = recent.iter().map(|status| status.job).collect();
    let mut jobs = blocking(shared, move |shared| {
        let older = queries::older_jobs(&shared.ledger, &ids);
        older.map_err(|error| RequestRefusal::Ledger(error).into())
    })
    .await?;
    jobs.extend(recent);
    send(stream, jobs, shared).await
}

async fn send(
    stream: &mut Stream,
    mut jobs: Vec<JobStatus>,
    shared: &ServerContext,
) -> Result<(), ClientRequestError> {
    shared.conclusions.add_to(&mut jobs).await;
    send_list(stream, jobs, Response::Status).await
}
