//! Compares rosters with random peers, less and less often while nothing changes.
//!
//! The timer is Trickle's (RFC 6206): the interval doubles up to a limit, a change resets it, and the node speaks at a random
//! moment in its second half. Trickle's suppression is left out, because nobody overhears a connection.

use std::time::Duration;

use tokio::{task::JoinSet, time::sleep};
use tracing::debug;
use wire::{
    identity::{NodeId, SecretKey},
    peer::{PeerRole, RosterEntry},
};

use super::exchange::{EXCHANGE_TIMEOUT, compare, version_of, within_timeout};
use crate::{
    Backoff, CloseCode, ConnectError, ConnectionConfig, address_list::udp_of, connect_with,
    known_roster::KnownRoster, task,
};

/// The interval after a change.
const INTERVAL_MS_MIN: u64 = 500;
/// The interval in a cluster in which nothing changes.
const INTERVAL_MS_MAX: u64 = 64_000;
/// The maximum number of comparisons that wait for their peers at once.
const COMPARISONS_MAX: usize = 4;

/// Chooses the delays between comparisons.
#[derive(Debug, Clone)]
pub struct Trickle {
    intervals: Backoff,
    version: u64,
}

impl Default for Trickle {
    fn default() -> Self {
        // A backoff doubles its bound before the first delay.
        Self { intervals: Backoff::between_ms(INTERVAL_MS_MIN / 2, INTERVAL_MS_MAX), version: 0 }
    }
}

impl Trickle {
    /// Returns the delay before the next comparison, for a node whose roster now has `version`.
    pub fn next_delay(&mut self, version: u64, random: u64) -> Duration {
        if version != self.version {
            self.version = version;
            self.intervals.reset();
        }
        self.intervals.next_delay(random)
    }
}

/// Compares `roster` with those of the other peers in it, until the future is dropped. `key` is the peer's own.
pub fn spread(
    key: SecretKey,
    own_address: String,
    roster: KnownRoster,
    config: ConnectionConfig,
) -> task::BoxFuture<'static, ()> {
    task::boxed(async move {
        let mut changes = roster.subscribe();
        let mut trickle = Trickle::default();
        let mut comparisons = JoinSet::new();
        // A member that is no peer may run a version that does not know rosters.
        let is_other_peer = |entry: &&RosterEntry| {
            entry.key.is_some_and(|peer| peer != key.node_id())
                && udp_of(&entry.address) != udp_of(&own_address)
        };
        loop {
            let version = version_of(changes.borrow_and_update().as_deref());
            let delay = trickle.next_delay(version, random());
            // A change does not cut the shortest interval short, or a series of changes would silence the peer.
            let shortest = delay.min(Duration::from_millis(INTERVAL_MS_MIN));
            sleep(shortest).await;
            if delay > shortest {
                tokio::select! {
                    () = sleep(delay.saturating_sub(shortest)) => {}
                    _ = changes.changed() => continue,
                }
            }
            while comparisons.try_join_next().is_some() {}
            let Some(newest) = roster.newest() else { continue };
            let others: Vec<&RosterEntry> = newest.roster.entries.iter().filter(is_other_peer).collect();
            if comparisons.len() < COMPARISONS_MAX && !others.is_empty() {
                let entry = others[random_below(others.len())].clone();
                comparisons.spawn(task::boxed(compare_with(
                    key.clone(),
                    entry,
                    roster.clone(),
                    config.clone(),
                )));
            }
        }
    })
}

async fn compare_with(key: SecretKey, entry: RosterEntry, roster: KnownRoster, config: ConnectionConfig) {
    let Some(own_key) = entry.key else { return };
    let address = &entry.address;
    let connect = |expected: NodeId| connect_with(&key, expected, address, EXCHANGE_TIMEOUT, &config);
    let expected = if entry.role == PeerRole::Spare { own_key } else { roster.cluster() };
    let connected = match connect(expected).await {
        // Its role has changed since the roster was signed.
        Err(ConnectError::WrongKey { shown, .. }) if shown == own_key || shown == roster.cluster() => {
            connect(shown).await
        }
        connected => connected,
    };
    let connection = match connected {
        Ok(connection) => connection,
        Err(error) => return debug!(%error, "a peer was not reached for gossip"),
    };
    if let Err(error) = within_timeout(compare(&connection, &roster)).await {
        debug!(%address, %error, "rosters were not compared");
    }
    connection.close(CloseCode::Finished, "");
}

/// If the system's generator fails, the choices only lose their spread.
fn random() -> u64 {
    getrandom::u64().unwrap_or(0)
}

/// Returns a random index below `count`, which must not be 0.
pub(super) fn random_below(count: usize) -> usize {
    usize::try_from(random() % count as u64).unwrap_or(0)
}
