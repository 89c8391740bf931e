//! Runs the leader's volatile state on top of the committed state: leases, timers and worker connections. A
//! deposed leader drops all of it, together with its uncommitted entries.

use std::{sync::Arc, time::Duration};

use ledger::{Committer, LedgerError};
use tokio_util::sync::CancellationToken;

use super::{
    ServeError, ServerContext, ServerOptions, core::Core, delisting, eviction, files::FileKeeper, history,
    local_ledger::StateLocation, member_group::MemberGroup, silence,
};

/// A coordinator during one term as leader.
pub struct Leader {
    core: Core,
    pub shared: Arc<ServerContext>,
    remove_after: Option<Duration>,
}

impl Leader {
    /// Starts a term from the committed state. Blocks while it plans the open jobs.
    ///
    /// # Errors
    /// Fails if the state cannot be read or restored, or if the OS supplies no random seed.
    pub fn begin(
        location: StateLocation<'_>,
        options: ServerOptions,
        group: Option<&Arc<dyn MemberGroup>>,
        stop: &CancellationToken,
        log: Box<dyn Committer>,
    ) -> Result<Self, ServeError> {
        let revoked =
            history::read_revoked(location.state_dir).map_err(ServeError::state(location.state_dir))?;
        let mut seed = [0; 32];
        getrandom::fill(&mut seed).map_err(|error| ServeError::Random(error.to_string()))?;
        let (shared, events) = ServerContext::new(location, options, log.as_ref(), group.cloned(), stop)?;
        let mut core = Core::take_over(options, seed, log, &shared, events)?;
        core.record_missed_key_changes(&shared.ledger.keys()?.chain);
        core.import_revoked(revoked);
        Ok(Self { core, shared: Arc::new(shared), remove_after: options.remove_after })
    }

    /// Runs the leader until its `stop` token is cancelled.
    ///
    /// # Errors
    /// Fails if the ledger stops accepting entries.
    pub async fn run(self) -> Result<(), Arc<LedgerError>> {
        let Self { core, shared, remove_after } = self;
        let core_ended = CancellationToken::new();
        let vote = async {
            let result = Box::pin(core.run(shared.stop.clone())).await;
            core_ended.cancel();
            result
        };
        let delisting =
            core_ended.run_until_cancelled(async { delisting::run(&shared, remove_after?).await });
        let silence = core_ended.run_until_cancelled(silence::run(&shared));
        let (result, ..) = tokio::join!(vote, eviction::run(&shared, &core_ended), delisting, silence);
        FileKeeper::new(shared.ledger.clone()).drop_holders();
        result
    }
}
