//! Reads the cluster's status from one coordinator.

use client::{
    Client,
    exit::CommandError,
    peer_table::{PeerRow, peer_rows},
};
use wire::{
    health::Health,
    status::{JobStatus, MemberStatus, WorkerStatus},
};

/// The cluster's status at one moment.
#[derive(Debug, Default)]
pub(crate) struct ClusterView {
    pub(crate) jobs: Vec<JobStatus>,
    pub(crate) workers: Vec<WorkerStatus>,
    pub(crate) members: Vec<MemberStatus>,
    pub(crate) peers: Vec<PeerRow>,
    pub(crate) health: Health,
}

impl ClusterView {
    pub(super) async fn fetch(client: &Client) -> Result<Self, CommandError> {
        let members = async { or_default(client, client.members().await) };
        let health = async { or_default(client, client.health().await) };
        let (jobs, workers, members, peers, health) =
            tokio::try_join!(client.jobs(), client.workers(), members, peer_rows(client), health)?;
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
