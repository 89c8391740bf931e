//! Implements `coordinator ledger show`, which prints selected entries. A running coordinator selects the
//! entries itself, so the ledger is not copied.

use std::{fmt::Write as _, process::ExitCode};

use cli::output;
use ledger::{LedgerError, LedgerReader, Listing, describe, time};
use record::ledger::Entry;
use serde_json::json;
use wire::{
    expiry::ExpiredEntries,
    ids::JobId,
    message::{EntrySelection, JobMatch},
};

use super::ledger_view;
use crate::{
    arguments::LedgerShow,
    client::{Client, job_name},
    exit::{CommandError, DONE},
    server::state,
};

const NO_JOB: JobMatch = JobMatch::IdPrefix { count: 0, first: None };

pub(super) async fn run(arguments: &LedgerShow) -> Result<ExitCode, CommandError> {
    let view = match ledger_view::open_stopped(&state::coordinator_dir(arguments.state.state_dir.as_deref()))
    {
        Err(in_use @ LedgerError::InUse { .. }) => {
            let client = ledger_view::connect(&arguments.state, in_use).await?;
            let shown = show_running(arguments, &client).await;
            client.close().await;
            if shown? {
                return Ok(ExitCode::from(DONE));
            }
            ledger_view::open(&arguments.state).await?
        }
        view => view.map_err(CommandError::coordinator)?,
    };
    show_stopped(arguments, &view.checked().map_err(CommandError::coordinator)?.reader)?;
    Ok(ExitCode::from(DONE))
}

/// Prints the entries that a running coordinator selects. Returns `false` if the coordinator can only send
/// a full copy.
async fn show_running(arguments: &LedgerShow, client: &Client) -> Result<bool, CommandError> {
    let Some(found) = client.find_in_ledger(arguments.job.clone().unwrap_or_default()).await? else {
        return Ok(false);
    };
    let job = choose(arguments, found, client.health().await.ok().and_then(|health| health.expiry.expired))?;
    client.list_ledger(selection(arguments, job), |page| print(arguments, page)).await?;
    Ok(true)
}

fn show_stopped(arguments: &LedgerShow, reader: &LedgerReader) -> Result<(), CommandError> {
    let found = arguments
        .job
        .as_ref()
        .map_or(Ok(NO_JOB), |text| reader.find_job(text))
        .map_err(CommandError::coordinator)?;
    let job = choose(arguments, found, reader.expired().map_err(CommandError::coordinator)?)?;
    let mut listing =
        Listing::new(reader.clone(), selection(arguments, job)).map_err(CommandError::coordinator)?;
    while print(arguments, &listing.next_page().map_err(CommandError::coordinator)?) {}
    Ok(())
}

fn selection(arguments: &LedgerShow, job: Option<JobId>) -> EntrySelection {
    EntrySelection {
        job,
        from: arguments.from,
        last: arguments.last,
        reads_units: true,
        reads_participants: true,
        entry_level: wire::limits::ENTRY_LEVEL,
    }
}

/// Returns the job to show, if any, and says what the listing lacks.
fn choose(
    arguments: &LedgerShow,
    found: JobMatch,
    expired: Option<ExpiredEntries>,
) -> Result<Option<JobId>, CommandError> {
    let Some(text) = &arguments.job else {
        if let Some(expired) = expired.filter(|expired| arguments.from < expired.base) {
            eprintln!("note: {}", LedgerError::Expired(expired));
        }
        return Ok(None);
    };
    if let Some(remark) = expired.filter(|_| found == NO_JOB).and_then(|expired| expired.remark_on_job(text))
    {
        return Err(CommandError::Input(remark));
    }
    JobId::from_hex(text).map_or_else(|| job_name::choose(text, found), Ok).map(Some)
}

/// Prints a page and returns whether to continue.
fn print(arguments: &LedgerShow, page: &[(u64, Entry)]) -> bool {
    let mut text = String::new();
    for (position, entry) in page {
        // Writing to a string cannot fail.
        let _ = if arguments.json {
            writeln!(text, "{}", json!({ "position": position, "entry": entry }))
        } else {
            writeln!(text, "{position:>9}  {}  {}", time(entry.at_ms), describe(&entry.record))
        };
    }
    print!("{text}");
    !page.is_empty() && output::is_open()
}
