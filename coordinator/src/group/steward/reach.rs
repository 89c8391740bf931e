//! Finds out whether a spare can be reached at its address, as the members must reach it.

use std::time::Duration;

use transport::{
    CloseCode, ConnectError, ConnectionConfig,
    address_list::{is_loopback, is_unspecified},
    connect_with,
};
use wire::identity::{NodeId, SecretKey};

const DIAL_TIMEOUT: Duration = Duration::from_secs(3);

/// Why a peer cannot take the next role. The texts become labels of metrics, so they hold no figures.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum RoleObstacle {
    #[error("its disk is too full")]
    NoRoom,
    #[error("its address does not answer over UDP; check its --advertise and its firewall")]
    NoAnswer,
    #[error("another machine answers at its address; check its --advertise")]
    OtherMachine,
    #[error("its address is a loopback address; start it with --listen or --advertise")]
    Loopback,
    #[error("it reaches the leader only over TCP, and coordinators need UDP")]
    OnlyTcp,
    #[error("the leader's address is a wildcard; start the leader with --advertise")]
    LeaderWildcard,
    #[error("it keeps a ledger that may have entries which the leader lacks; see its log")]
    OtherLedger,
    #[error("its key is revoked")]
    Revoked,
}

/// Connects to spares in the name of the cluster.
#[derive(Clone)]
pub(super) struct Dialler {
    pub(super) key: SecretKey,
    pub(super) config: ConnectionConfig,
}

impl Dialler {
    /// Succeeds if the key `peer` answers over UDP at `address`.
    pub(super) async fn dial(&self, peer: NodeId, address: &str) -> Result<(), RoleObstacle> {
        match connect_with(&self.key, peer, address, DIAL_TIMEOUT, &self.config).await {
            Ok(connection) => {
                connection.close(CloseCode::Finished, "");
                if connection.is_over_tcp() { Err(RoleObstacle::NoAnswer) } else { Ok(()) }
            }
            Err(ConnectError::WrongKey { .. }) => Err(RoleObstacle::OtherMachine),
            Err(_) => Err(RoleObstacle::NoAnswer),
        }
    }
}

/// Returns what the two addresses alone say against a spare at `address`.
pub(super) fn address_obstacle(address: &str, leader: &str) -> Option<RoleObstacle> {
    if is_unspecified(leader) {
        return Some(RoleObstacle::LeaderWildcard);
    }
    // The leader reaches such a spare on its own machine, but no other member would.
    (is_loopback(address) && !is_loopback(leader)).then_some(RoleObstacle::Loopback)
}

/// Returns whether the leader lists a peer as revoked, as it does until the peer's link has ended.
pub(crate) fn is_listed_as_revoked(peer: &wire::peer::PeerStatus) -> bool {
    peer.obstacle == Some(RoleObstacle::Revoked.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_loopback_address_serves_only_in_a_cluster_on_one_machine() {
        for address in ["127.0.0.1:2", "[::1]:2", "[::ffff:127.0.0.1]:2", "localhost:2"] {
            assert_eq!(address_obstacle(address, "192.0.2.1:1"), Some(RoleObstacle::Loopback), "{address}");
            assert_eq!(address_obstacle(address, "127.0.0.1:1"), None, "{address}");
        }
        assert_eq!(address_obstacle("192.0.2.2:2", "a.example:1"), None);
        assert_eq!(address_obstacle("192.0.2.2:2", "0.0.0.0:1"), Some(RoleObstacle::LeaderWildcard));
    }
}
