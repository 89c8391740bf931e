//! What a worker keeps of its coordinator: where it is, so that the worker comes back without a token, and how far its ledger
//! was, so that an old copy of the coordinator's state is noticed.

use std::{convert::Infallible, io, time::Duration};

use program::known::{KnownCoordinator, KnownCoordinators};
use tracing::{debug, warn};
use transport::{Connection, blob::fetch_head, lookout::Coordinators, task};

use crate::config::WorkerConfig;

/// How often a worker looks how far the ledger is.
const LOOK_EVERY: Duration = Duration::from_mins(1);

/// Whether the coordinator has let this worker in before.
pub(crate) async fn is_known(config: &WorkerConfig) -> bool {
    let key = config.coordinator.key;
    matches!(with_known(config, move |known| Ok(known.knows(key))).await, Some(Ok(true)))
}

/// Remembers the coordinator, which has let the worker in.
pub(crate) async fn note(config: &WorkerConfig) {
    note_address(config, config.coordinator.address.clone()).await;
}

async fn note_address(config: &WorkerConfig, address: String) {
    let coordinator = KnownCoordinator { address, key: config.coordinator.key };
    let noted = with_known(config, move |known| known.note(coordinator)).await;
    if let Some(Err(error)) = noted {
        warn!(%error, "the coordinator cannot be remembered: a token is needed after a restart, too");
    }
}

/// Looks at the head of the ledger as it grows, and says once for each connection when it does not continue what was there before.
/// Notes also where its coordinators are, where several share the ledger and that changes.
pub(crate) async fn follow(
    config: &WorkerConfig,
    connection: &Connection,
    coordinators: Option<Coordinators>,
) -> Infallible {
    if !config.outlives {
        // Its cluster ends with it: there will be no other ledger.
        return std::future::pending().await;
    }
    let (mut is_told, mut noted) = (false, config.coordinator.address.clone());
    loop {
        if let Some(now) = coordinators.as_ref().and_then(Coordinators::now).filter(|now| *now != noted) {
            note_address(config, now.clone()).await;
            noted = now;
        }
        if let Some(head) = fetch_head(connection).await {
            let key = config.coordinator.key;
            let compared = with_known(config, move |known| known.compare(key, &head)).await;
            debug!(entries = head.head.tree.size, "looked at the ledger");
            match compared {
                Some(Ok(Some(older))) if !is_told => {
                    warn!("{older}");
                    is_told = true;
                }
                Some(Err(error)) => debug!(%error, "how far the ledger is cannot be remembered"),
                _ => {}
            }
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

/// Reads or writes what is remembered, off the threads that serve connections. A worker that ends with its cluster remembers
/// nothing.
async fn with_known<T: Send + 'static>(
    config: &WorkerConfig,
    work: impl FnOnce(KnownCoordinators) -> io::Result<T> + Send + 'static,
) -> Option<io::Result<T>> {
    let known = config.outlives.then(|| KnownCoordinators::in_folder(&config.state_dir))?;
    // A panic was printed when it happened.
    task::spawn_blocking(move || work(known)).await.ok()
}
