//! Keeps the participant of `coordinator lock` alive, across broken connections and changes of the leader.

use std::{sync::Arc, time::Duration};

use tokio::{
    sync::{Mutex, watch},
    time::{sleep, timeout},
};
use tracing::debug;
use transport::{Backoff, CloseCode, task};
use wire::participant::{Application, ParticipantProof, Place};

use super::clock;
use crate::{client::Client, exit::CommandError};

/// How long the command tries to join before it reports that the cluster cannot be reached.
const JOIN_PATIENCE_MS: u64 = 15_000;
/// The shortest time after which an unanswered heartbeat is sent again on a new connection.
const ANSWER_MS_MIN: u64 = 2000;

/// What the leader has last answered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Heard {
    /// It has confirmed a heartbeat that was sent at this time of the [`clock`].
    At(u64),
    Ended,
}

/// The connection to the current leader. Clones share it.
#[derive(Clone)]
pub(super) struct LeaderLink(Arc<Mutex<Arc<Client>>>);

impl LeaderLink {
    pub(super) fn new(client: Client) -> Self {
        Self(Arc::new(Mutex::new(Arc::new(client))))
    }

    async fn client(&self) -> Result<Arc<Client>, CommandError> {
        let mut client = self.0.lock().await;
        if client.connection().close_reason().is_some() {
            *client = Arc::new(client.connect_again().await?);
        }
        Ok(Arc::clone(&client))
    }

    /// Repeats a request until a leader answers it, or `patience_ms` have passed. Returns the answer with the time at which
    /// its request was sent.
    async fn call<T, Answer: Future<Output = Result<T, CommandError>>>(
        &self,
        patience_ms: u64,
        request: impl Fn(Arc<Client>) -> Answer,
    ) -> Result<(T, u64), CommandError> {
        let deadline_ms = clock::now_ms().saturating_add(patience_ms);
        let mut backoff = Backoff::between_ms(10, 250);
        loop {
            let attempt = async {
                let client = self.client().await?;
                let sent_ms = clock::now_ms();
                Ok((request(client).await?, sent_ms))
            };
            match attempt.await {
                Err(error) if is_transient(&error) && clock::now_ms() < deadline_ms => {
                    debug!(%error, "trying again");
                }
                answered => return answered,
            }
            backoff.wait().await;
        }
    }

    /// Joins, and sends heartbeats until the returned receiver is dropped.
    pub(super) async fn join(
        &self,
        proof: ParticipantProof,
        application: &Application,
    ) -> Result<(Place, watch::Receiver<Heard>), CommandError> {
        let join = |client: Arc<Client>| async move { client.join(proof, application.clone()).await };
        let (place, sent_ms) = self.call(JOIN_PATIENCE_MS, join).await?;
        let (heard, receiver) = watch::channel(Heard::At(sent_ms));
        let link = self.clone();
        let interval_ms = place.heartbeat_ms;
        task::spawn(async move {
            tokio::select! {
                () = link.send_heartbeats(proof, sent_ms, interval_ms, &heard) => {}
                () = heard.closed() => {}
            }
        });
        Ok((place, receiver))
    }

    async fn send_heartbeats(
        &self,
        proof: ParticipantProof,
        mut last_ms: u64,
        interval_ms: u64,
        heard: &watch::Sender<Heard>,
    ) {
        let mut answer_ms = clock::now_ms() - last_ms;
        loop {
            sleep(Duration::from_millis((last_ms + interval_ms).saturating_sub(clock::now_ms()))).await;
            let began_ms = clock::now_ms();
            // A connection or a handshake that hangs must be replaced while the lease lasts. A slow link gets more time.
            let limit = Duration::from_millis(ANSWER_MS_MIN.max(2 * answer_ms));
            let heartbeat = self.call(u64::MAX, |client| async move { client.heartbeat(proof).await });
            let answer = timeout(limit, heartbeat).await;
            answer_ms = clock::now_ms() - began_ms;
            let Ok(answer) = answer else {
                if let Ok(client) = self.0.try_lock() {
                    client.connection().close(CloseCode::Finished, "a heartbeat was not answered");
                }
                continue;
            };
            match answer {
                Ok(((), sent_ms)) => {
                    last_ms = sent_ms;
                    heard.send_replace(Heard::At(sent_ms));
                }
                Err(error) => {
                    heard.send_replace(Heard::Ended);
                    eprintln!("the lease is not renewed: {error}");
                    return;
                }
            }
        }
    }

    pub(super) async fn await_lock(&self, proof: ParticipantProof) -> Result<Place, CommandError> {
        Ok(self.call(u64::MAX, |client| async move { client.await_lock(proof).await }).await?.0)
    }

    pub(super) async fn leave(&self, proof: ParticipantProof) -> Result<(), CommandError> {
        self.call(u64::MAX, |client| async move { client.leave(proof).await }).await.map(drop)
    }

    pub(super) async fn close(self) {
        // The heartbeats end once their task has run again.
        tokio::task::yield_now().await;
        if let Some(client) = Arc::into_inner(self.0).and_then(|client| Arc::into_inner(client.into_inner()))
        {
            client.close().await;
        }
    }
}

/// Returns whether a leader may answer the same request later.
fn is_transient(error: &CommandError) -> bool {
    error.is_broken() || matches!(error, CommandError::Connect(_) | CommandError::RetiredKey { .. })
}
