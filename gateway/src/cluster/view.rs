//! Reads the cluster's status from one coordinator.

use std::sync::Arc;

use client::{
    Client,
    exit::CommandError,
    peer_table::{PeerRow, peer_rows},
};
use wire::{
    health::Health,
    ids::JobId,
    status::{JobStatus, MemberStatus, WorkerStatus},
};

/// The jobs that a view lists.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum JobScope {
    /// At least the open jobs and the last few hundred finished ones.
    Recent,
    /// Some thousands more, which cost the coordinator about 100 ms.
    All,
}

/// The cluster's status at one moment.
#[derive(Debug, Default)]
pub(crate) struct ClusterView {
    pub(crate) jobs: Vec<JobStatus>,
    pub(crate) workers: Arc<[WorkerStatus]>,
    pub(crate) members: Vec<MemberStatus>,
    pub(crate) peers: Vec<PeerRow>,
    pub(crate) health: Health,
}

impl ClusterView {
    pub(crate) fn job(&self, id: JobId) -> Option<&JobStatus> {
        self.jobs.iter().find(|status| status.job == id)
    }

    pub(super) async fn fetch(
        client: &Client,
        scope: JobScope,
        workers: impl Future<Output = Result<Arc<[WorkerStatus]>, CommandError>>,
    ) -> Result<Self, CommandError> {
        let jobs = async {
            match scope {
                JobScope::Recent => client.recent_jobs().await,
                JobScope::All => client.jobs().await,
            }
        };
        let members = async { or_default(client, client.members().await) };
        let health = async { or_default(client, client.health().await) };
        let (jobs, workers, members, peers, health) =
            tokio::try_join!(jobs, workers, members, peer_rows(client), health)?;
        Ok(Self { jobs, workers, members, peers, health })
    }
}

/// Passes over the error of a coordinator that is too old for a request, but not over a broken connection.
pub(super) fn or_default<T: Default>(
    client: &Client,
    answer: Result<T, CommandError>,
) -> Result<T, CommandError> {
    match answer {
        Err(_) if client.connection().close_reason().is_none() => Ok(T::default()),
        answer => answer,
    }
}
