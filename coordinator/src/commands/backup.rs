//! `coordinator backup`: everything that a coordinator needs to be itself again, copied while it runs.

use std::{
    fs::{self, File},
    io,
    path::Path,
    process::ExitCode,
};

use transport::{claim::LOCK_FILE, folder::sync_names};

use super::held_ledger;
use crate::{
    arguments::Backup,
    exit::{CommandError, DONE},
    group::{GROUP_FOLDER, LEFT_FOLDER},
    ledger::{DATABASE_FILE, HEAD_FILE, JOURNAL_FILE, LedgerError, restore_head},
    server::state,
};

/// What stands in the copy in another form, or belongs to the process that runs.
const LEFT_OUT: [&str; 7] = [
    crate::ledger::ARCHIVE_FOLDER,
    DATABASE_FILE,
    HEAD_FILE,
    JOURNAL_FILE,
    LOCK_FILE,
    GROUP_FOLDER,
    LEFT_FOLDER,
];

pub(super) async fn run(arguments: Backup) -> Result<ExitCode, CommandError> {
    let from = state::coordinator_dir(arguments.state.state_dir.as_deref());
    let to = &arguments.folder;
    let failed = |action, path: &Path| {
        let path = path.to_owned();
        move |source| CommandError::File { action, path, source }
    };
    if !from.join(DATABASE_FILE).exists() {
        return Err(LedgerError::Absent { path: from.join(DATABASE_FILE) }.into());
    }
    if fs::read_dir(to).is_ok_and(|mut entries| entries.next().is_some()) {
        let reason = format!("there is something in {} already; name a new folder", to.display());
        return Err(CommandError::Input(reason));
    }
    let parent = match to.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => parent,
        _ => Path::new("."),
    };
    // It gets its name when it is whole.
    let unfinished = tempfile::Builder::new().prefix(".quorate-backup-").tempdir_in(parent);
    let unfinished = unfinished.map_err(failed("write in", parent))?;
    // Files that the ledger names are never changed, but they come and go. Those that are there before and those that are there
    // after make up all that it names.
    copy_folder(&from, unfinished.path()).map_err(failed("copy", &from))?;
    let database = unfinished.path().join(DATABASE_FILE);
    held_ledger::copy(&arguments.state, &database).await?;
    copy_folder(&from, unfinished.path()).map_err(failed("copy", &from))?;
    let head = restore_head(unfinished.path())?;
    fs::rename(unfinished.keep(), to).and_then(|()| sync_names(parent)).map_err(failed("write", to))?;
    println!(
        "written to {}: key, tokens, results, and the ledger to its entry {}; `coordinator ledger verify --state-dir {}` \
         checks it",
        to.display(),
        head.head.tree.size - 1,
        to.display()
    );
    Ok(ExitCode::from(DONE))
}

/// Copies what is not there yet, folders with what is in them. What goes meanwhile is not needed.
fn copy_folder(from: &Path, to: &Path) -> io::Result<()> {
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let name = entry.file_name();
        let (from, to) = (entry.path(), to.join(&name));
        if LEFT_OUT.iter().any(|left_out| name == *left_out) {
            continue;
        }
        if entry.file_type()?.is_dir() {
            fs::create_dir(&to).or_else(|error| if to.is_dir() { Ok(()) } else { Err(error) })?;
            copy_folder(&from, &to)?;
        } else if !to.exists() {
            match fs::copy(&from, &to) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                copied => copied.and_then(|_| File::open(&to)?.sync_all())?,
            }
        }
    }
    sync_names(to)
}
