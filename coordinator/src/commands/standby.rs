//! Implements `coordinator serve --standby-of`, which keeps a copy of another coordinator's state up to date
//! so that the copy can replace it.

use std::process::ExitCode;

use cli::{Address, interrupted};
use ledger::{DATABASE_FILE, Durability};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use transport::{Backoff, Connection, identity, state_lock, task};

use crate::{
    arguments::Serve,
    client::{Client, Target},
    exit::{CommandError, DONE},
    group::{
        ledger_copier::{LedgerCopier, has_expired},
        log_warnings,
    },
    server::{
        ServeError,
        acceptor::CoordinatorRole,
        expiry::LedgerExpiry,
        local_ledger::{LocalLedger, StateLocation},
        state,
    },
};

/// Keeps the copy current until Ctrl-C.
pub(super) async fn run(arguments: Serve, coordinator: Address) -> Result<ExitCode, CommandError> {
    let state_dir = state::coordinator_dir(arguments.state.state_dir.as_deref());
    client::refuse_on_spare(&state_dir)?;
    if !state_dir.join(DATABASE_FILE).exists() {
        let reason = format!(
            "there is no copy of a coordinator's state in {}; make one with `coordinator backup` where the coordinator runs, \
             and bring it there",
            state_dir.display()
        );
        return Err(CommandError::Input(reason));
    }
    let key = identity::load_or_create(&state_dir)?;
    let _lock = state_lock::lock_state_dir(&state_dir).map_err(ServeError::from)?;
    let ledger = LocalLedger::open(StateLocation {
        key: &key,
        state_dir: &state_dir,
        durability: Durability::Synced,
    })?;
    // Clear the copied address, or local commands would connect to the primary coordinator.
    state::write_address(&state_dir, "").map_err(|source| CommandError::File {
        action: "write in",
        path: state_dir.clone(),
        source,
    })?;
    let target =
        Target::of_owner(coordinator.or_port(arguments.server.listen.port()).to_string(), &key, None);
    let target = target.with_certificates(&arguments.state.certificates)?;
    let (source, connection) = watch::channel(None);
    let mut standby =
        Standby { copier: LedgerCopier::new(&state_dir, ledger.clone()), ledger, is_current: None, source };
    let files = standby.copier.files().clone();
    let sources = || connection.borrow().iter().cloned().collect();
    let never = CancellationToken::new();
    let expiry = LedgerExpiry {
        ledger: standby.ledger.reader().clone(),
        key: key.clone(),
        own_limit: arguments.server.keep_ledger,
        role: watch::channel(CoordinatorRole::default()).1,
        health: watch::Sender::default(),
        stop: CancellationToken::new(),
    };
    let _stops_expiry = expiry.stop.clone().drop_guard();
    task::spawn(log_warnings(expiry.health.subscribe()));
    task::spawn(expiry.run());
    tokio::select! {
        Err(error) = standby.follow(&target) => Err(error),
        () = Box::pin(files.run(Some(&sources), &never)) => Err(CommandError::Broken("the check of the files failed".to_owned())),
        () = interrupted() => {
            eprintln!("stopping");
            standby.ledger.close();
            Ok(ExitCode::from(DONE))
        }
    }
}

struct Standby {
    copier: LedgerCopier,
    ledger: LocalLedger,
    /// The last status printed: `true` for "the copy is current", `false` for "the coordinator is
    /// unreachable".
    is_current: Option<bool>,
    /// The last connection to the coordinator, from which missing and damaged files are fetched.
    source: watch::Sender<Option<Connection>>,
}

impl Standby {
    /// Follows the coordinator's ledger, and retries while the coordinator is unreachable.
    async fn follow(&mut self, target: &Target) -> Result<!, CommandError> {
        let mut backoff = Backoff::new();
        loop {
            let failure = match self.follow_once(target, &mut backoff).await {
                Err(error) if error.is_broken() => error,
                Err(CommandError::Connect(error)) if error.is_temporary() => error.into(),
                Err(error) => return Err(error),
                Ok(()) => continue,
            };
            if self.is_current.replace(false) != Some(false) {
                eprintln!(
                    "{failure}\nif it is lost permanently, stop this standby and start it again \
                     without --standby-of and with \
                     the settings of that coordinator"
                );
            }
            backoff.wait().await;
        }
    }

    /// Succeeds only if it has replaced the copy, which must then be followed anew.
    async fn follow_once(&mut self, target: &Target, backoff: &mut Backoff) -> Result<(), CommandError> {
        let client = Client::connect(target).await?;
        self.source.send_replace(Some(client.connection()));
        let copy = self.ledger.head().head.tree;
        let mut stream = client
            .follow_ledger(copy, &self.ledger.reader().awaited_outcomes().map_err(CommandError::coordinator)?)
            .await?;
        loop {
            let segment = match stream.next().await {
                Err(error) if has_expired(&error) => return self.copier.replace(&client).await,
                segment => segment?,
            };
            let is_last = segment.is_last;
            self.copier.append_segment(segment, u64::MAX, &client).await?;
            backoff.reset();
            if is_last && self.is_current.replace(true) != Some(true) {
                println!("standing by for the coordinator at {}", target.address);
            }
        }
    }
}
