//! Records the coordinator that admitted a client with a token. The client then needs no token next time, and
//! can detect a coordinator that was restarted from an old copy of its state. In a cluster of peers it also records the roster.

use std::time::Duration;

use cli::known_coordinators::{KnownCoordinator, KnownCoordinators};
use tokio::task::AbortHandle;
use tracing::{debug, warn};
use transport::{Connection, blob::fetch_head, gossip::RosterIntake, known_roster::KnownRoster, task};

/// How long a closing client waits for the ledger's head, and for a roster that is on its way.
const CLOSING_TIMEOUT: Duration = Duration::from_secs(1);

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
        let head = tokio::time::timeout(CLOSING_TIMEOUT, fetch_head(connection)).await.ok().flatten();
        match head.map(|head| self.known.check_head(key, &head)) {
            Some(Ok(Some(older))) => warn!("{older}"),
            Some(Err(error)) => debug!(%error, "cannot record the ledger's head"),
            _ => {}
        }
    }
}

/// Takes the rosters that the coordinator offers on a connection, and stores them, until it is dropped.
pub(super) struct RosterRecorder {
    known: KnownCoordinators,
    roster: KnownRoster,
    intake: RosterIntake,
    task: AbortHandle,
}

impl RosterRecorder {
    pub(super) fn start(known: KnownCoordinators, roster: KnownRoster, connection: Connection) -> Self {
        let intake = RosterIntake::new(roster.clone());
        let taking = intake.clone();
        let mut changes = roster.subscribe();
        let store = {
            let known = known.clone();
            let roster = roster.clone();
            move || store_roster(&known, &roster)
        };
        let task = task::spawn(async move {
            let storing = async {
                // The search for the leader may already have brought a roster.
                while changes.wait_for(Option::is_some).await.is_ok()
                    && task::spawn_blocking(store.clone()).await.is_ok()
                    && changes.changed().await.is_ok()
                {}
            };
            tokio::select! {
                () = taking.take_from(&connection) => {}
                () = storing => {}
            }
        });
        Self { known, roster, intake, task: task.abort_handle() }
    }

    /// Stores the newest roster before the process ends.
    pub(super) async fn finish(&self) {
        let _ = tokio::time::timeout(CLOSING_TIMEOUT, self.intake.settled()).await;
        store_roster(&self.known, &self.roster);
    }
}

impl Drop for RosterRecorder {
    fn drop(&mut self) {
        self.task.abort();
    }
}

fn store_roster(known: &KnownCoordinators, roster: &KnownRoster) {
    if let Some(newest) = roster.newest()
        && let Err(error) = known.record_roster(roster.cluster(), &newest.signed)
    {
        debug!(%error, "cannot record the peers");
    }
}
