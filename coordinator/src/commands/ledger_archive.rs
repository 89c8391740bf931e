//! Implements `coordinator ledger archive`, which moves old entries to a directory. If a coordinator has the
//! ledger open, the command asks that coordinator to move them.

use std::{
    process::ExitCode,
    time::{SystemTime, UNIX_EPOCH},
};

use cli::byte_size::ByteSize;
use ledger::{DATABASE_FILE, Durability, Ledger, LedgerError, shrink, time};
use transport::identity;

use super::ledger_view;
use crate::{
    arguments::LedgerArchive,
    exit::{CommandError, DONE},
    server::{room::ballast, state},
};

pub(super) async fn run(arguments: &LedgerArchive) -> Result<ExitCode, CommandError> {
    let before_ms = parse_time(arguments.before.trim()).ok_or_else(|| {
        CommandError::Input(format!(
            "--before `{}` is not a date (2026-06-30), a time (2026-06-30T12:00:00Z) or an age (90d)",
            arguments.before
        ))
    })?;
    let dir =
        std::path::absolute(&arguments.folder).ok().and_then(|path| path.into_os_string().into_string().ok());
    let dir = dir.ok_or_else(|| CommandError::Input("the directory's path must be UTF-8".to_owned()))?;
    let state_dir = state::coordinator_dir(arguments.state.state_dir.as_deref());
    let path = state_dir.join(DATABASE_FILE);
    if !path.exists() {
        return Err(CommandError::coordinator(LedgerError::Absent { path }));
    }
    let key = identity::load(&state_dir)?;
    let key = key.ok_or_else(|| {
        CommandError::Input(format!("the coordinator's key is missing in {}", state_dir.display()))
    })?;
    ballast::drop_if_full(&state_dir);
    let archived = match Ledger::open(&state_dir, &key, Durability::Synced) {
        Err(in_use @ LedgerError::InUse { .. }) => {
            let client = ledger_view::connect(&arguments.state, in_use).await?;
            let archived = client.archive_ledger(dir.clone(), before_ms).await?;
            client.close().await;
            archived
        }
        ledger => {
            let archived = ledger
                .map_err(CommandError::coordinator)?
                .reader()
                .archive(&dir, before_ms)
                .map_err(CommandError::coordinator)?;
            shrink(&state_dir).map_err(CommandError::coordinator)?;
            archived
        }
    };
    let before = time(before_ms);
    if arguments.json {
        println!("{}", serde_json::json!(archived));
    } else if archived.entries == 0 {
        println!(
            "nothing to archive before {before}: entries move in blocks of 128, and those of open jobs stay"
        );
    } else {
        println!(
            "archived {} entries from before {before} to {dir} ({})",
            archived.entries,
            ByteSize(archived.bytes)
        );
    }
    Ok(ExitCode::from(DONE))
}

fn parse_time(text: &str) -> Option<u64> {
    let date = humantime::parse_rfc3339_weak(text)
        .or_else(|_| humantime::parse_rfc3339_weak(&format!("{text}T00:00:00")));
    let time = date.ok().or_else(|| SystemTime::now().checked_sub(humantime::parse_duration(text).ok()?))?;
    time.duration_since(UNIX_EPOCH).unwrap_or_default().as_millis().try_into().ok()
}
