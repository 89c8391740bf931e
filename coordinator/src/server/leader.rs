//! Adds to a follower what only a leader has, and what a crash may lose: leases, timers, and the connections of workers.
//! Deposing a leader drops all of it, together with the entries that it had not committed.

use std::sync::Arc;

use tokio_util::sync::CancellationToken;

use super::{Behaviour, ServeError, Shared, admission, colleagues::Colleagues, core::Core, disk::Home};
use crate::ledger::{Committer, LedgerError};

/// A coordinator during one term in which it leads.
pub struct Leader {
    core: Core,
    pub shared: Arc<Shared>,
}

impl Leader {
    /// Takes over from the committed state. Blocks while it plans the open jobs.
    ///
    /// # Errors
    /// If the state cannot be used.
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

    /// Leads until its `stop` is cancelled.
    ///
    /// # Errors
    /// If entries cannot be committed any more.
    pub async fn live(self) -> Result<(), Arc<LedgerError>> {
        self.core.run(self.shared.stop.clone()).await
    }
}
