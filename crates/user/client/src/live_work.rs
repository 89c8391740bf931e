//! Asks the leader who computes what.

use serde::de::DeserializeOwned;
use wire::{
    ids::JobId,
    job_work::JobWork,
    message::{Request, Response},
    timeline::{TaskReplicas, TimelineQuery, TimelineView},
};

use crate::{Client, accepted, certified, exit::CommandError, history, next_response, unexpected};

impl Client {
    /// # Errors
    /// As [`Client::request`].
    pub async fn timeline(&self, query: TimelineQuery) -> Result<TimelineView, CommandError> {
        self.live_view(Request::Timeline(query)).await
    }

    /// # Errors
    /// As [`Client::request`].
    pub async fn task_replicas(&self, job: JobId, task: u64) -> Result<TaskReplicas, CommandError> {
        self.live_view(Request::Replicas { job, task }).await
    }

    /// Returns `None` unless the job is open.
    ///
    /// # Errors
    /// As [`Client::request`].
    pub async fn job_work(&self, job: JobId) -> Result<Option<JobWork>, CommandError> {
        self.live_view(Request::Work(job)).await
    }

    async fn live_view<T: DeserializeOwned>(&self, request: Request) -> Result<T, CommandError> {
        let mut stream = self.open(request).await?;
        match accepted(next_response(&mut stream).await?.ok_or_else(history::unknown_request)?)? {
            Response::View { length_bytes } => Ok(certified::value(&mut stream, length_bytes).await?),
            other => Err(unexpected(&other)),
        }
    }
}
