//! Keeps a client's keys current when the cluster changes its own.
//!
//! A client with a token only expects the new key. The owner also proves it, and finds it in the state directory, where the
//! coordinator of that machine puts it.

use std::{path::Path, time::Duration};

use tokio::time::Instant;
use tracing::warn;
use transport::{Backoff, identity, key_chain_file};
use wire::identity::{NodeId, SecretKey};

use crate::{Target, exit::CommandError};

/// How much later than the leader the coordinator on this machine may take the new key.
const SWITCH_TIMEOUT: Duration = Duration::from_secs(3);

/// The two keys of a handshake.
pub(crate) struct HandshakeKeys {
    pub(crate) own: SecretKey,
    pub(crate) cluster: NodeId,
}

impl Target {
    /// Returns this target with the state directory in which a coordinator or a peer keeps the cluster's keys.
    #[must_use]
    pub fn with_keys_in(self, state_dir: &Path) -> Self {
        Self { keys_dir: Some(state_dir.to_owned()), ..self }
    }

    pub(crate) fn is_owner(&self) -> bool {
        self.key.node_id() == self.coordinator
    }

    /// Returns the keys after all changes that this client has heard of.
    ///
    /// # Errors
    /// Fails for an owner whose key is retired.
    pub(crate) async fn current_keys(&self) -> Result<HandshakeKeys, CommandError> {
        let roster = self.ways_in.roster();
        let began = Instant::now();
        let mut backoff = Backoff::between_ms(5, 50);
        loop {
            // The cluster sends a damaged chain again.
            if let Some(Ok(chain)) = self.keys_dir.as_deref().map(key_chain_file::load) {
                roster.follow(chain);
            }
            let cluster = roster.cluster();
            if !self.is_owner() || cluster == self.coordinator {
                return Ok(HandshakeKeys { own: self.key.clone(), cluster });
            }
            let Some(state_dir) = self.keys_dir.as_ref().filter(|_| began.elapsed() < SWITCH_TIMEOUT) else {
                return Err(CommandError::RetiredKey { retired: self.coordinator, current: cluster });
            };
            if let Some(own) = identity::load(state_dir)?.filter(|key| key.node_id() == cluster) {
                return Ok(HandshakeKeys { own, cluster });
            }
            backoff.wait().await;
        }
    }

    /// Stores the changes that a client with a token has followed, so that it never believes a retired key again.
    pub(crate) fn record_key_changes(&self) {
        if let Some(known) = &self.known
            && let Err(error) = known.record_key_changes(&self.ways_in.roster().key_chain())
        {
            warn!(%error, "cannot record that the cluster has changed its key");
        }
    }
}
