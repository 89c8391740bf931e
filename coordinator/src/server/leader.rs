//! Runs the leader's volatile state on top of the committed state: leases, timers and worker connections. A
//! deposed leader drops all of it, together with its uncommitted entries.

use std::sync::Arc;

use tokio_util::sync::CancellationToken;

use super::{Behaviour, ServeError, Shared, admission, colleagues::Colleagues, core::Core, disk::Home};
use crate::ledger::{Committer, LedgerError};

/// A coordinator during one term as leader.
pub struct Leader {
    core: Core,
    pub shared: Arc<Shared>,
}

impl Leader {
    /// Starts a term from the committed state. Blocks while it plans the open jobs.
    ///
    /// # Errors
    /// Fails if the state cannot be read or restored, or if the OS supplies no random seed.
    pub fn begin(
        home: Home<'_>,
        behaviour: Behaviour,
        colleagues: Option<&Arc<dyn Colleagues>>,
        stop: &CancellationToken,
        log: Box<dyn Committer>,
    ) -> Result<Self, ServeError> {
        let revoked = admission::revoked_by_earlier_versions(home.state_dir)
            .map_err(ServeError::state(home.state_dir))?;
        let mut seed = [0; 32];
        getrandom::fill(&mut seed).map_err(|error| ServeError::Random(error.to_string()))?;
        let (shared, events) = Shared::new(home, behaviour, log.as_ref(), colleagues.cloned(), stop)?;
        let mut core = Core::take_over(behaviour, seed, log, &shared, events)?;
        core.take_over_revoked(revoked);
        Ok(Self { core, shared: Arc::new(shared) })
    }

    /// Runs the leader until its `stop` token is cancelled.
    ///
    /// # Errors
    /// Fails if the ledger stops accepting entries.
    pub async fn live(self) -> Result<(), Arc<LedgerError>> {
        self.core.run(self.shared.stop.clone()).await
    }
}
