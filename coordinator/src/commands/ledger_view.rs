//! Opens a coordinator's ledger for reading. A running coordinator holds the lock on its ledger, so in that
//! case this module fetches a current copy from the coordinator.

use std::{
    fs::{File, OpenOptions},
    io::Write,
    path::Path,
};

use ledger::{DATABASE_FILE, LedgerError, LedgerReader, restore_head};
use tempfile::TempDir;
use wire::head::SignedHead;

use crate::{
    arguments::StateDir,
    client::{self, Client, Target},
    exit::CommandError,
    group::{self, Membership},
    server::state,
};

/// A read-only view of a ledger.
pub(super) struct LedgerView {
    pub(super) reader: LedgerReader,
    /// The last acknowledged head.
    pub(super) acknowledged: Option<SignedHead>,
    /// The last head on disk, if entries from the group's log follow it. Later heads were signed in memory.
    pub(super) stored_head: Option<SignedHead>,
    /// The directory of the fetched copy, deleted on drop.
    _copy: Option<TempDir>,
}

/// Opens the ledger of a stopped coordinator, including entries that are only in the group's log.
pub(super) fn open_stopped(state_dir: &Path) -> Result<LedgerView, LedgerError> {
    let (reader, acknowledged) = LedgerReader::open(state_dir)?;
    let mut stored_head = None;
    // Overlay the log only on an intact database, so that it cannot hide a loss that a coordinator would
    // reject.
    if reader.check(acknowledged.as_ref()).is_ok() {
        stored_head = Some(reader.head()?);
        match group::overlay_log(state_dir, &reader) {
            Ok(0) => stored_head = None,
            Ok(count) => eprintln!(
                "note: the log of the group supplies the newest entries ({count}), and may still replace any that a majority lacks"
            ),
            Err(error) => eprintln!(
                "warning: the newest entries may be missing, because the log of the group cannot be read: {error}"
            ),
        }
    }
    Ok(LedgerView { reader, acknowledged, stored_head, _copy: None })
}

impl LedgerView {
    /// Fails if a coordinator would refuse to open this ledger.
    pub(super) fn checked(self) -> Result<Self, LedgerError> {
        self.reader.check(self.acknowledged.as_ref())?;
        Ok(self)
    }
}

/// Opens the ledger in a state directory, or a copy if a coordinator has it open. Does not modify the
/// directory.
pub(super) async fn open(state: &StateDir) -> Result<LedgerView, CommandError> {
    let state_dir = &state::coordinator_dir(state.state_dir.as_deref());
    match open_stopped(state_dir) {
        Ok(held) => Ok(held),
        Err(held @ LedgerError::InUse { .. }) => {
            let copy = tempfile::tempdir().map_err(CommandError::Runtime)?;
            fetch(state, &copy.path().join(DATABASE_FILE), held).await?;
            restore_head(copy.path()).map_err(CommandError::coordinator)?;
            let (reader, acknowledged) =
                LedgerReader::open(copy.path()).map_err(CommandError::coordinator)?;
            let reader = reader.with_files_of(state_dir);
            Ok(LedgerView { reader, acknowledged, stored_head: None, _copy: Some(copy) })
        }
        Err(error) => Err(CommandError::coordinator(error)),
    }
}

/// Copies the ledger's database to a new file.
pub(super) async fn copy(state: &StateDir, to: &Path) -> Result<(), CommandError> {
    match open_stopped(&state::coordinator_dir(state.state_dir.as_deref())) {
        Ok(held) => Ok(held
            .checked()
            .map_err(CommandError::coordinator)?
            .reader
            .copy_to(create(to)?)
            .map_err(CommandError::coordinator)?),
        Err(held @ LedgerError::InUse { .. }) => fetch(state, to, held).await,
        Err(error) => Err(CommandError::coordinator(error)),
    }
}

fn create(path: &Path) -> Result<File, CommandError> {
    let file = OpenOptions::new().read(true).write(true).create_new(true).open(path);
    file.map_err(|source| CommandError::File { action: "write", path: path.to_owned(), source })
}

/// Connects to the coordinator that has the ledger open. Returns `held` if its address is unknown.
pub(super) async fn connect(state: &StateDir, held: LedgerError) -> Result<Client, CommandError> {
    let state_dir = &state::coordinator_dir(state.state_dir.as_deref());
    // In a group, the command reads this member's ledger and not the leader's.
    let own = Membership::read(state_dir).ok().flatten().map(|membership| membership.address);
    let Some(address) = own.clone().or_else(|| state::read_address(state_dir)) else {
        return Err(CommandError::coordinator(held));
    };
    let target = Target::resolve(&address, state_dir, &client::state_dir())?;
    let target = target.with_certificates(&state.certificates)?;
    if own.is_some() { Client::connect_as_member(&target).await } else { Client::connect(&target).await }
}

async fn fetch(state: &StateDir, to: &Path, held: LedgerError) -> Result<(), CommandError> {
    let client = connect(state, held).await?;
    let mut file = create(to)?;
    let failed = |source| CommandError::File { action: "write", path: to.to_owned(), source };
    client.ledger(|piece| file.write_all(piece).map_err(failed)).await?;
    file.sync_all().map_err(failed)?;
    client.close().await;
    Ok(())
}
