//! Mirrors each sharded prefix that participants follow, so that all of them share one stream from the leader.
//!
//! After a change of the leader, the mirror fetches the whole prefix again, and passes on only the differences.

use std::{
    collections::BTreeMap,
    pin::pin,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use axum::http::StatusCode;
use client::{
    exit::CommandError,
    participants::PrefixUpdates,
    prefix_feed::{PrefixFeed, PrefixFollowers},
};
use futures_util::{Stream, StreamExt as _, stream};
use tokio::{
    sync::{mpsc, oneshot},
    time::{interval, timeout},
};
use transport::{Backoff, task};
use wire::shards::{PrefixUpdate, UpdateKind};

use super::ClusterHandle;
use crate::http::error::ApiError;

/// How often a mirror looks whether it still has a follower.
const IDLE_LOOK_INTERVAL: Duration = Duration::from_secs(2);
/// How long a follower waits for a mirror that has not reached the leader yet.
const FIRST_UPDATE_TIMEOUT: Duration = Duration::from_secs(10);
const WAITING_FOLLOWERS_MAX: usize = 64;

/// The whole state of a prefix, and its later updates.
pub(crate) struct MirroredPrefix {
    pub(crate) whole: Arc<PrefixUpdate>,
    pub(crate) feed: PrefixFeed,
}

type FollowRequest = oneshot::Sender<Result<MirroredPrefix, ApiError>>;

/// The way to the task of each mirror.
#[derive(Default)]
pub(crate) struct PrefixMirrors(Mutex<BTreeMap<String, mpsc::Sender<FollowRequest>>>);

impl PrefixMirrors {
    pub(crate) async fn follow(
        &self,
        cluster: &Arc<ClusterHandle>,
        prefix: &str,
    ) -> Result<MirroredPrefix, ApiError> {
        let followed = async {
            loop {
                let (request, reply) = oneshot::channel();
                // A mirror that is just ending drops the request.
                let _ = self.mirror_of(cluster, prefix).send(request).await;
                if let Ok(followed) = reply.await {
                    return followed;
                }
            }
        };
        let no_leader =
            |_| ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "no leader sends the prefix's state");
        timeout(FIRST_UPDATE_TIMEOUT, followed).await.map_err(no_leader)?
    }

    fn mirror_of(&self, cluster: &Arc<ClusterHandle>, prefix: &str) -> mpsc::Sender<FollowRequest> {
        let mut mirrors = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        mirrors.retain(|_, requests| !requests.is_closed());
        let start = || {
            let (requests, queue) = mpsc::channel(WAITING_FOLLOWERS_MAX);
            task::spawn(mirror(updates_of(Arc::clone(cluster), prefix.to_owned()), queue));
            requests
        };
        mirrors.entry(prefix.to_owned()).or_insert_with(start).clone()
    }
}

/// Runs until the last follower has left, or the leader refuses to send the prefix.
async fn mirror(
    updates: impl Stream<Item = Result<PrefixUpdate, ApiError>>,
    mut requests: mpsc::Receiver<FollowRequest>,
) {
    let mut updates = pin!(updates);
    let mut whole = match timeout(FIRST_UPDATE_TIMEOUT, updates.next()).await {
        Ok(Some(Ok(whole))) => Arc::new(whole),
        Ok(Some(Err(refusal))) => {
            requests.close();
            while let Some(request) = requests.recv().await {
                drop(request.send(Err(refusal.clone())));
            }
            return;
        }
        Ok(None) | Err(_) => return,
    };
    let mut followers = PrefixFollowers::default();
    let mut idle_looks = interval(IDLE_LOOK_INTERVAL);
    idle_looks.reset();
    loop {
        tokio::select! {
            Some(request) = requests.recv() => {
                drop(request.send(Ok(MirroredPrefix { whole: Arc::clone(&whole), feed: followers.add() })));
            }
            update = updates.next() => match update {
                Some(Ok(update)) if update.kind == UpdateKind::Whole => {
                    followers.publish(whole.differences_to(&update));
                    whole = Arc::new(update);
                }
                Some(Ok(update)) => {
                    Arc::make_mut(&mut whole).apply(&update);
                    followers.publish(update);
                }
                // Each follower connects again, and then learns the refusal.
                Some(Err(_)) | None => return,
            },
            _ = idle_looks.tick() => {
                if followers.is_empty() {
                    return;
                }
            }
        }
    }
}

/// Streams the leader's updates. After a broken connection it goes on with a whole one.
fn updates_of(
    cluster: Arc<ClusterHandle>,
    prefix: String,
) -> impl Stream<Item = Result<PrefixUpdate, ApiError>> {
    stream::unfold((cluster, prefix, None), async |(cluster, prefix, mut open)| {
        let update = next_update(&cluster, &prefix, &mut open).await;
        Some((update, (cluster, prefix, open)))
    })
}

async fn next_update(
    cluster: &ClusterHandle,
    prefix: &str,
    open: &mut Option<PrefixUpdates>,
) -> Result<PrefixUpdate, ApiError> {
    let mut backoff = Backoff::between_ms(10, 250);
    loop {
        if open.is_none()
            && let Ok(client) = cluster.client_for_shards().await
        {
            *open = client.follow_prefix(prefix.to_owned()).await.ok();
        }
        if let Some(updates) = open {
            match updates.next().await {
                Ok(update) => return Ok(update),
                Err(refusal @ CommandError::Refused(_)) => return Err(refusal.into()),
                Err(_) => *open = None,
            }
        }
        backoff.wait().await;
    }
}
