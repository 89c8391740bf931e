//! Records the coordinator that admitted a client with a token. The client then needs no token next time, and
//! can detect a coordinator that was restarted from an old copy of its state.

use std::time::Duration;

use cli::known_coordinators::{KnownCoordinator, KnownCoordinators};
use tracing::{debug, warn};
use transport::{Connection, blob::fetch_head};

/// How long a closing client waits for the ledger's head.
const HEAD_TIMEOUT: Duration = Duration::from_secs(1);

/// The current coordinator's address, and the store to record it in.
pub(super) struct CoordinatorRecorder {
    pub(super) known: KnownCoordinators,
    /// `host:port`.
    pub(super) address: String,
}

impl CoordinatorRecorder {
    /// Records the coordinator and its ledger head. Call this after the last response, so that the head
    /// covers everything that the client received.
    pub(super) async fn record(self, connection: &Connection) {
        let key = connection.peer();
        if let Err(error) = self.known.record(KnownCoordinator { address: self.address, key }) {
            warn!(%error, "cannot record the coordinator, so a token is needed next time too");
        }
        let head = tokio::time::timeout(HEAD_TIMEOUT, fetch_head(connection)).await.ok().flatten();
        match head.map(|head| self.known.check_head(key, &head)) {
            Some(Ok(Some(older))) => warn!("{older}"),
            Some(Err(error)) => debug!(%error, "cannot record the ledger's head"),
            _ => {}
        }
    }
}
