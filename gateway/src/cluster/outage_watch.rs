//! Notices when the leader stops answering, and reads from a surviving coordinator until a leader answers again.

use std::{
    sync::{Arc, Weak},
    time::{Duration, Instant},
};

use axum::http::StatusCode;
use client::{Client, Target, exit::CommandError};
use tokio::{
    sync::watch,
    time::{sleep, timeout},
};
use transport::{CloseCode, task};
use wire::status::MemberStatus;

use super::{
    ClusterHandle,
    outage::ClusterOutage,
    view::{ClusterView, JobScope, or_default},
};
use crate::http::error::ApiError;

/// The pause between requests to the leader, and between those to a survivor.
const WATCH_PAUSE: Duration = Duration::from_millis(500);
/// How long the leader may be silent before a survivor is asked whether the majority is lost.
const SURVEY_AFTER: Duration = Duration::from_secs(1);
/// How long the leader may be silent before that is an outage, whatever a survivor says.
const OUTAGE_AFTER: Duration = Duration::from_secs(5);
const SURVIVOR_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a request waits for the end of an outage. The machines may have returned a moment ago.
const RETURN_GRACE: Duration = Duration::from_secs(2);

/// Why a machine that does answer takes no connection, such as a wrong key.
type LastRejection = watch::Sender<Option<CommandError>>;

impl ClusterHandle {
    /// Returns `None` while a leader answers.
    pub(crate) fn outage(&self) -> Option<Arc<ClusterOutage>> {
        self.outage.borrow().clone()
    }

    /// Returns the current view, or the outage that prevents it.
    pub(crate) async fn read(self: &Arc<Self>, scope: JobScope) -> Result<ClusterReading, ApiError> {
        tokio::select! {
            biased;
            outage = self.until_outage(|_| true) => Ok(ClusterReading::Outage(outage)),
            view = self.current_view(scope) => view.map(ClusterReading::Current),
        }
    }

    /// Returns the current view, or during an outage a survivor's.
    pub(crate) async fn view(self: &Arc<Self>, scope: JobScope) -> Result<Arc<ClusterView>, ApiError> {
        match self.read(scope).await? {
            ClusterReading::Current(view) => Ok(view),
            ClusterReading::Outage(outage) if outage.survivor.is_some() => Ok(Arc::clone(&outage.view)),
            ClusterReading::Outage(outage) => Err(unavailable(&outage)),
        }
    }

    /// Returns the connection to the leader, or during an outage that to a survivor.
    pub(crate) async fn reader(&self) -> Result<Arc<Client>, ApiError> {
        tokio::select! {
            biased;
            outage = self.until_outage(|_| true) => outage.survivor.clone().ok_or_else(|| unavailable(&outage)),
            client = self.client() => client,
        }
    }

    /// Waits for a connection to the leader, but only briefly if there can be no leader.
    pub(super) async fn unless_leaderless(
        &self,
        connecting: impl Future<Output = Result<Arc<Client>, CommandError>>,
    ) -> Result<Arc<Client>, ApiError> {
        let leaderless = async {
            sleep(RETURN_GRACE).await;
            self.until_outage(ClusterOutage::needs_machines).await
        };
        let connected = async {
            // A connection to a follower would take the request, and then look for a leader for a long time.
            let may_have_leader = |outage: &Option<Arc<ClusterOutage>>| {
                !outage.as_ref().is_some_and(|outage| outage.needs_machines())
            };
            let _ = self.outage.subscribe().wait_for(may_have_leader).await;
            connecting.await
        };
        tokio::select! {
            biased;
            client = connected => Ok(client?),
            outage = leaderless => Err(unavailable(&outage)),
        }
    }

    /// Waits for an outage that `counts`.
    pub(crate) async fn until_outage(&self, counts: fn(&ClusterOutage) -> bool) -> Arc<ClusterOutage> {
        let mut changes = self.outage.subscribe();
        loop {
            if let Some(outage) = self.outage().filter(|outage| counts(outage)) {
                return outage;
            }
            // The sender is a part of `self`, so this cannot fail.
            let _ = changes.changed().await;
        }
    }

    /// Returns the target for a new connection. If it names one coordinator, the other members of its group are added.
    pub(super) fn target_with_members(&self) -> Result<Target, CommandError> {
        let mut target = self.target.current()?;
        if !target.is_group() {
            let mut addresses = self.member_addresses.borrow().clone();
            addresses.retain(|address| *address != target.address);
            addresses.insert(0, target.address);
            target.address = addresses.join(",");
        }
        Ok(target)
    }

    pub(super) async fn watch_for_outages(handle: Weak<Self>) {
        while let Some(handle) = handle.upgrade() {
            let rejection = LastRejection::default();
            let members = tokio::select! {
                members = task::boxed(handle.until_leader_answers(&rejection)) => members,
                never = task::boxed(handle.survey(&rejection)) => match never {},
            };
            handle.member_addresses.send_replace(members.into_iter().map(|member| member.address).collect());
            if handle.outage().is_some() {
                handle.invalidate();
                handle.outage.send_replace(None);
            }
            sleep(WATCH_PAUSE).await;
        }
    }

    async fn until_leader_answers(&self, rejection: &LastRejection) -> Vec<MemberStatus> {
        loop {
            match self.connected(&self.client).await {
                Err(error) => drop(rejection.send_replace(Some(error).filter(is_rejection))),
                Ok(client) => match client.members().await {
                    // A refusal is no outage. Each request reports it.
                    Err(CommandError::Refused(_)) if !client.has_broken() => return Vec::new(),
                    Err(CommandError::Leaderless(_)) => {}
                    answer => {
                        if let Ok(members) = or_default(&client, answer) {
                            return members;
                        }
                    }
                },
            }
            sleep(WATCH_PAUSE).await;
        }
    }

    /// Publishes what a survivor knows, until it is dropped.
    async fn survey(&self, rejection: &LastRejection) -> ! {
        let began = Instant::now();
        let mut survivor = None;
        sleep(SURVEY_AFTER).await;
        loop {
            if let Some(outage) = task::boxed(self.find_outage(survivor.take(), rejection)).await {
                survivor.clone_from(&outage.survivor);
                if outage.report.majority_lost || began.elapsed() >= OUTAGE_AFTER {
                    self.publish(outage);
                }
            }
            sleep(WATCH_PAUSE).await;
        }
    }

    async fn find_outage(
        &self,
        survivor: Option<Arc<Client>>,
        rejection: &LastRejection,
    ) -> Option<ClusterOutage> {
        let target = self.target_with_members().ok()?;
        let survivor = match survivor {
            Some(survivor) => Some(survivor),
            None => Client::connect_to_any(&target).await.map(Arc::new),
        };
        match survivor {
            Some(survivor) => {
                timeout(SURVIVOR_TIMEOUT, task::boxed(ClusterOutage::ask(survivor, &self.survivor_workers)))
                    .await
                    .ok()?
            }
            // For a single coordinator, the error of the connection says more.
            None => (target.is_group() || self.outage().is_some())
                .then(|| ClusterOutage::without_survivor(&target, rejection.borrow().as_ref())),
        }
    }

    /// Publishes an outage. When the leader turns out to be gone, the requests that still wait for it fail.
    fn publish(&self, outage: ClusterOutage) {
        let is_gone = outage.needs_machines();
        let before = self.outage.send_replace(Some(Arc::new(outage)));
        if is_gone && !before.is_some_and(|before| before.needs_machines()) {
            for slot in [&self.client, &self.questions, &self.changes, &self.runs] {
                // A slot that is locked is connecting anew.
                if let Some(client) = slot.try_lock().ok().and_then(|mut slot| slot.take()) {
                    client.connection().close(CloseCode::Finished, "no leader answers");
                }
            }
        }
    }
}

fn is_rejection(error: &CommandError) -> bool {
    match error {
        CommandError::Connect(error) => !error.is_temporary(),
        CommandError::RetiredKey { .. } => true,
        _ => false,
    }
}

/// What the gateway knows of the cluster at one moment.
#[derive(Clone)]
pub(crate) enum ClusterReading {
    Current(Arc<ClusterView>),
    Outage(Arc<ClusterOutage>),
}

/// Returns the refusal of a request that needs a leader.
pub(crate) fn unavailable(outage: &ClusterOutage) -> ApiError {
    ApiError::new(StatusCode::SERVICE_UNAVAILABLE, outage.report.cause.clone())
}
