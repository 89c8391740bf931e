//! Takes the rosters that coordinators offer to a worker or a client.

use std::sync::Arc;

use tokio::sync::Mutex;
use tracing::debug;

use super::exchange::take_offer;
use crate::{
    Connection,
    known_roster::KnownRoster,
    task::{self, BoxFuture},
};

/// Takes offers one at a time, so that only one of several coordinators sends a new roster. Clones share the turn.
#[derive(Debug, Clone)]
pub struct RosterIntake {
    roster: KnownRoster,
    turn: Arc<Mutex<()>>,
}

impl RosterIntake {
    #[must_use]
    pub fn new(roster: KnownRoster) -> Self {
        Self { roster, turn: Arc::default() }
    }

    /// Takes the offers on `connection` until it ends.
    pub fn take_from<'a>(&'a self, connection: &'a Connection) -> BoxFuture<'a, ()> {
        task::boxed(async move {
            while let Ok(stream) = connection.accept_stream().await {
                let _turn = self.turn.lock().await;
                if let Err(error) = take_offer(stream, &self.roster).await {
                    debug!(%error, "a coordinator's roster was not taken");
                }
            }
        })
    }

    /// Waits for the end of the offer that is being taken, if there is one.
    pub async fn settled(&self) {
        drop(self.turn.lock().await);
    }
}
