//! What a client that came with a token keeps of its coordinator, so that it needs no token next time and notices when an old
//! copy of that coordinator's state was started.

use std::time::Duration;

use program::known::{KnownCoordinator, KnownCoordinators};
use tracing::{debug, warn};
use transport::{Connection, blob::fetch_head};

/// How long a client that has its answer waits for the head of the ledger.
const HEAD_TIMEOUT: Duration = Duration::from_secs(1);

/// Where a coordinator that is being used will be remembered.
pub(super) struct Memory {
    pub(super) known: KnownCoordinators,
    /// `host:port`.
    pub(super) address: String,
}

impl Memory {
    /// The coordinator let the client in, and has answered: its ledger holds by now what it told.
    pub(super) async fn keep(self, connection: &Connection) {
        let key = connection.peer();
        if let Err(error) = self.known.note(KnownCoordinator { address: self.address, key }) {
            warn!(%error, "the coordinator cannot be remembered: a token is needed next time, too");
        }
        // An older coordinator has none to give.
        let head = tokio::time::timeout(HEAD_TIMEOUT, fetch_head(connection)).await.ok().flatten();
        match head.map(|head| self.known.compare(key, &head)) {
            Some(Ok(Some(older))) => warn!("{older}"),
            Some(Err(error)) => debug!(%error, "how far the ledger is cannot be remembered"),
            _ => {}
        }
    }
}
