//! Persists what a worker knows about its coordinator. The address lets the worker rejoin without a token, and
//! the roster lets it find a cluster of peers whose coordinators have all changed.
//! The ledger head lets it detect a coordinator that was restored from an old copy of its state.

use std::{io, time::Duration};

use cli::known_coordinators::{KnownCoordinator, KnownCoordinators};
use tokio::time::Instant;
use tracing::{debug, warn};
use transport::{
    Connection, WaysIn, blob::fetch_head, known_roster::KnownRoster, leader_watch::CoordinatorAddresses, task,
};

use crate::config::WorkerConfig;

/// How often the worker looks for new addresses of its group.
const ADDRESS_POLL_INTERVAL: Duration = Duration::from_mins(1);
/// How often the worker fetches the ledger head. A fetch costs the coordinator as much as several heartbeats.
const HEAD_POLL_INTERVAL: Duration = Duration::from_mins(5);

/// Returns whether the coordinator has admitted this worker before.
pub(crate) async fn is_known(config: &WorkerConfig) -> bool {
    let key = config.coordinator.key;
    matches!(with_known(config, move |known| Ok(known.knows(key))).await, Some(Ok(true)))
}

/// Returns what the worker remembers of its cluster.
pub(crate) async fn ways_in(config: &WorkerConfig) -> WaysIn {
    let key = config.coordinator.key;
    let stored = with_known(config, move |known| {
        let key = known.newest_key(key);
        Ok(WaysIn::new(key, known.address_of(key), known.roster(key)))
    });
    stored.await.and_then(Result::ok).unwrap_or_else(|| WaysIn::new(key, None, None))
}

/// Stores each newer roster that the worker learns.
pub(crate) async fn record_rosters(config: &WorkerConfig, roster: &KnownRoster) -> ! {
    let mut changes = roster.subscribe();
    loop {
        let newest = changes.borrow_and_update().clone();
        let key = roster.cluster();
        if let Some(newest) = newest
            && let Some(Err(error)) =
                with_known(config, move |known| known.record_roster(key, &newest.signed)).await
        {
            warn!(%error, "cannot record the peers: after a restart, the worker looks for fewer of them");
        }
        if changes.changed().await.is_err() {
            // Unreachable, because `roster` holds the sender.
            std::future::pending::<!>().await;
        }
    }
}

/// Records the coordinator after it has admitted the worker.
pub(crate) async fn record(config: &WorkerConfig, roster: &KnownRoster) {
    let chain = roster.key_chain();
    if let Some(Err(error)) = with_known(config, move |known| known.record_key_changes(&chain)).await {
        warn!(%error, "cannot record that the cluster has changed its key");
    }
    record_address(config, config.coordinator.address.clone()).await;
}

async fn record_address(config: &WorkerConfig, address: String) {
    let coordinator = KnownCoordinator { address, key: config.coordinator.key };
    let recorded = with_known(config, move |known| known.record(coordinator)).await;
    if let Some(Err(error)) = recorded {
        warn!(%error, "cannot record the coordinator: the worker will need a token again after a restart");
    }
}

/// Polls the ledger head, and warns once per connection if it does not extend the recorded head. Also records
/// changes to the addresses of a coordinator group.
pub(crate) async fn watch_ledger(
    config: &WorkerConfig,
    connection: &Connection,
    coordinators: Option<CoordinatorAddresses>,
) -> ! {
    if !config.persistent {
        // The cluster ends with this worker, so there is no later ledger to compare.
        std::future::pending::<!>().await;
    }
    let mut has_warned = false;
    let mut head_due = Instant::now();
    let mut recorded = config.coordinator.address.clone();
    loop {
        if let Some(addresses) = coordinators
            .as_ref()
            .and_then(CoordinatorAddresses::current)
            .filter(|addresses| *addresses != recorded)
        {
            record_address(config, addresses.clone()).await;
            recorded = addresses;
        }
        if Instant::now() >= head_due
            && let Some(head) = fetch_head(connection).await
        {
            head_due = Instant::now() + HEAD_POLL_INTERVAL;
            let key = config.coordinator.key;
            let compared = with_known(config, move |known| known.check_head(key, &head)).await;
            debug!(entries = head.head.tree.size, "looked at the ledger");
            match compared {
                Some(Ok(Some(warning))) if !has_warned => {
                    warn!("{warning}");
                    has_warned = true;
                }
                Some(Err(error)) => debug!(%error, "cannot record the ledger head"),
                _ => {}
            }
        }
        tokio::time::sleep(ADDRESS_POLL_INTERVAL).await;
    }
}

/// Reads or writes the known coordinators on a blocking thread. Returns `None` for a worker that is not
/// persistent.
async fn with_known<T: Send + 'static>(
    config: &WorkerConfig,
    work: impl FnOnce(KnownCoordinators) -> io::Result<T> + Send + 'static,
) -> Option<io::Result<T>> {
    let known = config.persistent.then(|| KnownCoordinators::in_directory(&config.state_dir))?;
    // The panic hook has already printed any panic.
    task::spawn_blocking(move || work(known)).await.ok()
}
