//! Lets a peer's worker learn addresses from its peer, which finds the cluster even after all of them have changed.

use std::{future::pending, path::Path, time::Duration};

use cli::peer_state::{PEER_WORKER_DIR, PeerState};
use tokio::time::sleep;
use transport::{known_roster::KnownRoster, task};

const PERIOD: Duration = Duration::from_secs(1);

/// Offers each roster that the peer stores. Does nothing unless `state_dir` lies in a peer's.
pub(super) async fn follow_roster(state_dir: &Path, roster: &KnownRoster) -> ! {
    let Some(peer_dir) = state_dir.parent().filter(|_| state_dir.ends_with(PEER_WORKER_DIR)) else {
        pending::<!>().await;
    };
    if !PeerState::dir(peer_dir).exists() {
        pending::<!>().await;
    }
    loop {
        let peer_dir = peer_dir.to_owned();
        if let Ok(Some(stored)) = task::spawn_blocking(move || PeerState::read_roster(&peer_dir)).await
            && roster.newest().is_none_or(|newest| newest.signed != stored)
        {
            // The peer replaces a damaged roster.
            let _ = roster.offer(stored);
        }
        sleep(PERIOD).await;
    }
}
