//! Sends the requests about generations to one coordinator, whether or not it leads.

use std::time::Duration;

use tokio::{task::JoinSet, time::timeout};
use transport::{
    CloseCode, ConnectError, Connection, Opening, Stream, connect_with, key_exchange::KeyCaller, task,
};
use wire::{
    generation::{GenerationReport, GenerationRequest, GenerationResponse, SignedGeneration, VoidReason},
    group::{GroupRequest, GroupResponse, LeaderStatus},
    identity::NodeId,
    message::{Hello, Introduction},
};

use crate::{client::Target, group::member_calls::call};

/// How long a coordinator may take to accept a connection.
pub(crate) const DIAL_TIMEOUT: Duration = Duration::from_secs(2);
/// How long it may take to answer. It may first ask the members of its group.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(8);

/// Why a coordinator has not answered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum AskFailure {
    #[error("it does not answer")]
    Silent,
    #[error("it does not have the cluster's key")]
    OtherKey(NodeId),
    #[error("it runs a version that knows no generations")]
    Unsupported,
    #[error("it cannot read its ledger")]
    Refused,
    #[error("the entries to compare have expired there")]
    Expired(wire::expiry::ExpiredEntries),
}

/// A connection on which the other side has proven this node's cluster key, or a successor of it.
pub(crate) struct AskedCoordinator {
    connection: Connection,
    control: Stream,
}

impl Drop for AskedCoordinator {
    fn drop(&mut self) {
        self.connection.close(CloseCode::Finished, "");
    }
}

impl AskedCoordinator {
    /// Connects to `address` with the key and the certificates of `owner`.
    pub(crate) async fn dial(owner: &Target, address: &str) -> Result<Self, AskFailure> {
        let dialled = Self::dial_as(owner, address, Introduction::Coordinator).await;
        if let Err(AskFailure::OtherKey(shown)) = dialled {
            let caller = KeyCaller { key: owner.key.clone(), config: owner.connection() };
            if caller
                .changes(shown, address)
                .await
                .is_ok_and(|chain| chain.follow(owner.coordinator) == shown)
            {
                let successor = Target { coordinator: shown, ..owner.clone() };
                return Self::dial_as(&successor, address, Introduction::Coordinator).await;
            }
        }
        dialled
    }

    async fn dial_as(owner: &Target, address: &str, introduction: Introduction) -> Result<Self, AskFailure> {
        let config = owner.connection();
        let connected =
            task::boxed(connect_with(&owner.key, owner.coordinator, address, DIAL_TIMEOUT, &config));
        let connection = connected.await.map_err(|error| match error {
            ConnectError::WrongKey { shown, .. } => AskFailure::OtherKey(shown),
            _ => AskFailure::Silent,
        })?;
        let hello = Hello::new(None, introduction);
        let control =
            connection.open_stream(&Opening::Control(hello)).await.map_err(|_| AskFailure::Silent)?;
        Ok(Self { connection, control })
    }

    pub(super) fn connection(&self) -> &Connection {
        &self.connection
    }

    async fn ask(&self, request: GenerationRequest) -> Result<GenerationResponse, AskFailure> {
        match timeout(ANSWER_TIMEOUT, call(&self.connection, GroupRequest::Generation(request))).await {
            Ok(Ok(GroupResponse::Generation(response))) => Ok(response),
            Ok(Ok(_)) => Err(AskFailure::Refused),
            // A coordinator that does not know the request ends the stream.
            Ok(Err(_)) if self.connection.close_reason().is_none() => Err(AskFailure::Unsupported),
            _ => Err(AskFailure::Silent),
        }
    }

    pub(crate) async fn report(&self, own: Option<GenerationReport>) -> Result<GenerationReport, AskFailure> {
        match self.ask(GenerationRequest::Report(own.map(Box::new))).await? {
            GenerationResponse::Report(report) => Ok(*report),
            _ => Err(AskFailure::Refused),
        }
    }

    pub(super) async fn objection(
        &self,
        lineage: Vec<SignedGeneration>,
    ) -> Result<Option<VoidReason>, AskFailure> {
        match self.ask(GenerationRequest::Judge(lineage)).await? {
            GenerationResponse::Objection(objection) => Ok(objection),
            _ => Err(AskFailure::Refused),
        }
    }

    /// Sends a request that is answered with yes or no.
    pub(crate) async fn holds(&self, request: GenerationRequest) -> Result<bool, AskFailure> {
        match self.ask(request).await? {
            GenerationResponse::Holds(holds) => Ok(holds),
            GenerationResponse::Expired(expired) => Err(AskFailure::Expired(expired)),
            _ => Err(AskFailure::Refused),
        }
    }
}

/// Returns the status of the coordinator at `address` if it says that it leads. Every version answers this.
pub(super) async fn leader_status(owner: &Target, address: &str) -> Option<LeaderStatus> {
    let mut watch = AskedCoordinator::dial_as(owner, address, Introduction::LeaderWatch).await.ok()?;
    watch.control.reader.require_within::<LeaderStatus>(DIAL_TIMEOUT).await.ok().filter(|status| status.leads)
}

/// The reports of several coordinators, in the order of their arrival.
pub(crate) struct ReportSurvey(JoinSet<Option<(AskedCoordinator, GenerationReport)>>);

impl ReportSurvey {
    pub(crate) fn start(owner: &Target, addresses: impl IntoIterator<Item = String>) -> Self {
        let ask = |address: String| {
            let owner = owner.clone();
            task::boxed(async move {
                let asked = AskedCoordinator::dial(&owner, &address).await.ok()?;
                let report = asked.report(None).await.ok()?;
                Some((asked, GenerationReport { address, ..report }))
            })
        };
        Self(addresses.into_iter().map(ask).collect())
    }

    pub(crate) async fn next(&mut self) -> Option<(AskedCoordinator, GenerationReport)> {
        loop {
            if let Ok(Some(answer)) = self.0.join_next().await? {
                return Some(answer);
            }
        }
    }
}
