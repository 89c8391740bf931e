//! Runs a coordinator under one key after another. The listener stays, so nodes that call during a restart only wait.

use std::{sync::atomic::Ordering, time::Duration};

use ledger::LedgerError;
use tokio::{
    sync::oneshot,
    task::block_in_place,
    time::{Instant, timeout},
};
use tokio_util::{sync::CancellationToken, task::TaskTracker};
use tracing::{info, warn};
use transport::{Backoff, Listener, key_chain_file, task};

use super::{
    lifecycle::{self, CoordinatorConfig, RunningCoordinator},
    rotation::{KeyDiscovery, next_change, switch_key},
};
use crate::server::{
    ServeError, Server, ServerFailure,
    local_ledger::LocalLedger,
    member_group::{CurrentGroup, MemberGroup as _},
};

/// How long the leader waits for the heartbeat that tells its followers of the commit.
const FAREWELL_TIMEOUT: Duration = Duration::from_millis(100);
/// How long the last requests under the old key may keep the ledger open.
const RELEASE_TIMEOUT: Duration = Duration::from_mins(10);
const RELEASE_WARNING_AFTER: Duration = Duration::from_secs(5);

/// Starts a coordinator that is a group member or can become one. It runs until `stop` is cancelled.
///
/// # Errors
/// Fails if the state directory or the ledger cannot be used.
pub fn start(
    config: CoordinatorConfig,
    listener: Listener,
    stop: &CancellationToken,
) -> Result<Server, ServeError> {
    let address = listener.local_address();
    let disk = LocalLedger::open(config.location())?;
    let group = CurrentGroup::default();
    let running = start_on(disk, &config, listener, group.clone(), stop)?;
    let (failure, failed) = oneshot::channel();
    let stop = stop.clone();
    let tasks = TaskTracker::new();
    tasks.spawn(task::boxed(async move {
        let roster = config.roster.clone();
        let ended = run(config, running, &stop).await;
        roster.release_key();
        if let Err(error) = ended {
            // The caller may have dropped the receiver.
            let _ = failure.send(error);
            stop.cancel();
        }
    }));
    tasks.close();
    Ok(Server { address, tasks, failed, group })
}

fn start_on(
    disk: LocalLedger,
    config: &CoordinatorConfig,
    listener: Listener,
    group: CurrentGroup,
    stop: &CancellationToken,
) -> Result<RunningCoordinator, ServeError> {
    let state_dir = &config.state_dir;
    let chain = disk.reader().keys()?.chain;
    // A member that has joined after a change finds it only in the ledger that it has copied.
    if chain.newest() == Some(config.key.node_id()) {
        let stored = key_chain_file::load(state_dir).unwrap_or_default();
        if stored.changes().len() < chain.changes().len() {
            key_chain_file::store(state_dir, &chain).map_err(ServeError::state(state_dir))?;
        }
    }
    config.roster.hold_key(config.key.node_id(), chain);
    lifecycle::start(config.clone(), disk, listener, group, &stop.child_token())
}

async fn run(
    mut config: CoordinatorConfig,
    mut running: RunningCoordinator,
    stop: &CancellationToken,
) -> Result<(), ServerFailure> {
    loop {
        let RunningCoordinator { mut server, service, listener, stop: stop_run } = running;
        let found = tokio::select! {
            failed = &mut server.failed => Err(failed.ok()),
            found = task::boxed(next_change(service.clone())) => Ok(found),
        };
        if let Ok(KeyDiscovery::Changed(..)) = found {
            info!("the change of the key is committed");
            service.is_changing_key.store(true, Ordering::Relaxed);
            let _ = timeout(FAREWELL_TIMEOUT, service.confirm_leadership()).await;
        }
        drop(service);
        stop_run.cancel();
        server.tasks.wait().await;
        let (chain, key) = match found {
            Ok(KeyDiscovery::Changed(chain, key)) => (chain, key),
            Ok(KeyDiscovery::ShutOut) => return Err(ServerFailure::ShutOut),
            Err(failure) => return failure.map_or(Ok(()), Err),
        };
        let state_dir = &config.state_dir;
        block_in_place(|| switch_key(state_dir, &chain, &key)).map_err(ServeError::state(state_dir))?;
        warn!(key = %key.node_id(), "this coordinator has taken the cluster's new key");
        config.key = *key;
        // The listener is lost only in a panic, which has been logged.
        let Ok(mut listener) = listener.await else { return Ok(()) };
        listener.set_key(&config.key).map_err(ServeError::from)?;
        let Some(disk) = stop.run_until_cancelled(reopen(&config)).await else { return Ok(()) };
        running = block_in_place(|| start_on(disk?, &config, listener, server.group, stop))?;
    }
}

async fn reopen(config: &CoordinatorConfig) -> Result<LocalLedger, ServeError> {
    let mut backoff = Backoff::between_ms(2, 50);
    let began = Instant::now();
    let mut has_warned = false;
    loop {
        match block_in_place(|| LocalLedger::open(config.location())) {
            Err(ServeError::Ledger(LedgerError::InUse { .. })) if began.elapsed() < RELEASE_TIMEOUT => {
                if began.elapsed() >= RELEASE_WARNING_AFTER && !std::mem::replace(&mut has_warned, true) {
                    warn!(
                        "this coordinator answers nobody until its work under the old key ends; a restart ends that work"
                    );
                }
                backoff.wait().await;
            }
            opened => return opened,
        }
    }
}
