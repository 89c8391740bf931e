//! Implements `coordinator backup`, which copies a coordinator's state to a new directory, even while the
//! coordinator runs.

use std::{
    fs::{self, File},
    io,
    path::Path,
    process::ExitCode,
};

use cli::peer_state::{PEER_DIR, PEER_WORKER_DIR};
use ledger::{DATABASE_FILE, HEAD_FILE, JOURNAL_FILE, LedgerError, restore_head};
use transport::{directory::sync_directory, state_lock::LOCK_FILE};

use super::ledger_view;
use crate::{
    arguments::Backup,
    exit::{CommandError, DONE},
    group::{
        GROUP_DIR, LEFT_DIR,
        recovery::{GENERATIONS_FILE, LAST_START_FILE, returning::KEPT_DIR},
    },
    server::state,
};

/// Files that are not copied directly: the backup holds their content in another form, or they belong to the
/// running process or to this machine. Without the member key and the generations, a restored backup can stop no cluster.
const EXCLUDED: [&str; 14] = [
    ledger::BALLAST_FILE,
    ledger::ARCHIVE_DIR,
    ledger::FETCHED_DIR,
    DATABASE_FILE,
    HEAD_FILE,
    JOURNAL_FILE,
    LOCK_FILE,
    GROUP_DIR,
    LEFT_DIR,
    GENERATIONS_FILE,
    LAST_START_FILE,
    KEPT_DIR,
    PEER_DIR,
    PEER_WORKER_DIR,
];

pub(super) async fn run(arguments: Backup) -> Result<ExitCode, CommandError> {
    let from = state::coordinator_dir(arguments.state.state_dir.as_deref());
    client::refuse_on_spare(&from)?;
    let to = &arguments.folder;
    let failed = |action, path: &Path| {
        let path = path.to_owned();
        move |source| CommandError::File { action, path, source }
    };
    if !from.join(DATABASE_FILE).exists() {
        return Err(CommandError::coordinator(LedgerError::Absent { path: from.join(DATABASE_FILE) }));
    }
    if fs::read_dir(to).is_ok_and(|mut entries| entries.next().is_some()) {
        let reason = format!("{} is not empty; name a new directory", to.display());
        return Err(CommandError::Input(reason));
    }
    let parent = match to.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => parent,
        _ => Path::new("."),
    };
    // The directory is renamed to its final name once the backup is complete.
    let staging = tempfile::Builder::new().prefix(".quorate-backup-").tempdir_in(parent);
    let staging = staging.map_err(failed("write in", parent))?;
    // Files that the ledger refers to are immutable, but may be created or deleted at any time. Copying them
    // both before and after the database captures all files that the database copy refers to.
    copy_directory(&from, staging.path()).map_err(failed("copy", &from))?;
    let database = staging.path().join(DATABASE_FILE);
    ledger_view::copy(&arguments.state, &database).await?;
    copy_directory(&from, staging.path()).map_err(failed("copy", &from))?;
    if read_key(staging.path()) != read_key(&from) {
        let changed =
            io::Error::other("the cluster changed its key during the backup; run the command again");
        return Err(failed("copy", &from)(changed));
    }
    let head = restore_head(staging.path()).map_err(CommandError::coordinator)?;
    fs::rename(staging.keep(), to).and_then(|()| sync_directory(parent)).map_err(failed("write", to))?;
    println!(
        "written to {}: key, tokens, results, and the ledger to its entry {}; `coordinator ledger verify --state-dir {}` \
         checks it",
        to.display(),
        head.head.tree.size - 1,
        to.display()
    );
    Ok(ExitCode::from(DONE))
}

fn read_key(state_dir: &Path) -> Option<Vec<u8>> {
    fs::read(state_dir.join(transport::identity::KEY_FILE)).ok()
}

/// Recursively copies the files that `to` lacks. Files that are deleted during the copy are skipped.
fn copy_directory(from: &Path, to: &Path) -> io::Result<()> {
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let name = entry.file_name();
        let from = entry.path();
        let to = to.join(&name);
        if EXCLUDED.iter().any(|excluded| name == *excluded) {
            continue;
        }
        if entry.file_type()?.is_dir() {
            fs::create_dir(&to).or_else(|error| if to.is_dir() { Ok(()) } else { Err(error) })?;
            copy_directory(&from, &to)?;
        } else if !to.exists() {
            match fs::copy(&from, &to) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                copied => copied.and_then(|_| File::open(&to)?.sync_all())?,
            }
        }
    }
    sync_directory(to)
}
