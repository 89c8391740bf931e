//! Decides when a member gives up its ledger for another generation's, and sets aside the entries that would be lost.

use std::{
    fs::{self, File},
    io,
    path::Path,
    thread,
    time::{Duration, Instant},
};

use ledger::{
    DATABASE_FILE, FILES_DIR, HEAD_FILE, JOURNAL_FILE, LedgerError, LedgerReader, OUTCOMES_DIR, restore_head,
    stopped_journal,
};
use tokio::time::timeout;
use tracing::warn;
use transport::{
    CertificateFiles,
    address_list::{addresses, udp_of},
    directory::sync_directory,
    identity,
};
use wire::{generation::GenerationRequest, token::Token};

use super::{
    asking::{AskFailure, AskedCoordinator, ReportSurvey},
    hearing::learn_kept_entries,
    rule::first_foreign,
    stored::{GENERATIONS_FILE, StoredGenerations},
};
use crate::{
    client::Target,
    exit::CommandError,
    group::{joining, membership::Membership, standalone::overlay_log},
    server::ServeError,
};

/// The subdirectory with the ledgers that were set aside.
pub(crate) const KEPT_DIR: &str = "kept";
/// How long `serve --join` looks for a leader at the token's addresses.
const SURVEY_TIMEOUT: Duration = Duration::from_secs(1);
/// How long the last requests of a stopped coordinator may keep its ledger open.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);
const CLOSE_POLL: Duration = Duration::from_millis(20);

/// Checks that a peer may obey the order of the leader at `target` to delete its copy.
pub(crate) async fn check_leave(state_dir: &Path, member: u64, target: &Target) -> Result<(), CommandError> {
    let stored = StoredGenerations::read(state_dir).map_err(ServeError::state(state_dir))?;
    let broken = |error: AskFailure| CommandError::Broken(error.to_string());
    let leader = AskedCoordinator::dial(target, &target.address).await.map_err(broken)?;
    let lineage = match leader.report(None).await {
        Ok(report) => report.own.lineage,
        Err(AskFailure::Unsupported) => stored.lineage.clone(),
        Err(error) => return Err(broken(error)),
    };
    let refused = |reason: &str| Err(CommandError::refused(reason.to_owned()));
    let is_joining =
        Membership::read(state_dir).ok().flatten().is_some_and(|own| own.join_addresses.is_some());
    match stored.successor() {
        None if lineage == stored.lineage || is_joining => {
            if leader.connection().peer() == target.coordinator {
                return joining::check_dispensable(state_dir, member, target).await;
            }
            // This peer's cluster key is retired, so it cannot ask as the owner.
            let head = joining::stored_head(state_dir)?;
            let is_continued = match leader.holds(GenerationRequest::Continues(head.tree)).await {
                Err(AskFailure::Expired(expired)) => expired.supersedes(head.at_ms),
                answer => answer.map_err(broken)?,
            };
            if is_continued { Ok(()) } else { refused("the leader's ledger does not continue this copy") }
        }
        Some(successor) if successor.lineage == lineage && stored.may_give_up_ledger() => Ok(()),
        Some(_) => refused("it waits for `coordinator recover --acknowledge`"),
        None => refused("the leader belongs to another generation"),
    }
}

/// Returns whether `serve --join` should use its token. The flag may have stayed in a service's file, so it must neither undo
/// a recovery, nor discard kept entries, nor readmit a revoked member.
pub(crate) async fn prepare_join(
    state_dir: &Path,
    token: &Token,
    certificates: Option<CertificateFiles>,
) -> Result<bool, CommandError> {
    let failed = || ServeError::state(state_dir);
    let Some(key) = identity::load(state_dir)? else { return Ok(true) };
    if !state_dir.join(DATABASE_FILE).exists() {
        remove_file(state_dir, GENERATIONS_FILE).map_err(failed())?;
        return Ok(true);
    }
    let mut stored = StoredGenerations::read(state_dir).map_err(failed())?;
    let ignored = |reason: &str| {
        eprintln!("--join is ignored, because {reason}");
        Ok(false)
    };
    let membership = match Membership::read(state_dir).map_err(failed())? {
        None if !stored.lineage.is_empty() => {
            return ignored("the cluster was recovered from this coordinator");
        }
        Some(own) if own.join_addresses.is_none() || stored.superseded.is_some() => own,
        _ => return Ok(true),
    };
    let owner = Target::of_owner(String::new(), &key, certificates);
    let mut survey =
        ReportSurvey::start(&owner, addresses(&token.address).map(|address| udp_of(address).to_owned()));
    let first_running = async {
        loop {
            let (asked, report) = survey.next().await?;
            if report.successor.is_none() {
                return Some((asked, report));
            }
        }
    };
    let Ok(Some((asked, report))) = timeout(SURVEY_TIMEOUT, first_running).await else {
        return if stored.superseded.is_some() {
            ignored("the token names no running coordinator")
        } else {
            Ok(true)
        };
    };
    let lineage = &report.own.lineage;
    let is_own = lineage == stored.successor().map_or(&stored.lineage, |successor| &successor.lineage);
    if is_own && asked.holds(GenerationRequest::IsRevoked(membership.member)).await == Ok(true) {
        return Err(CommandError::refused(
            "this coordinator is revoked; ask the cluster's operator".to_owned(),
        ));
    }
    if is_own && stored.superseded.is_none() {
        return Ok(true);
    }
    if asked.connection().peer() != owner.coordinator {
        return ignored("the cluster has changed its key; join with a new token and an empty --state-dir");
    }
    let tree = whole_ledger(state_dir).and_then(|ledger| ledger.head().map_err(io::Error::other));
    let tree = tree.map_err(failed())?.head.tree;
    let members =
        group::stored_members(&stopped_journal(state_dir).map_err(ServeError::from)?).map_err(failed())?;
    let is_newer = first_foreign(&stored.lineage, lineage).is_some_and(|signed| {
        signed.is_signed_by_member() && members.contains_key(&signed.generation.founder.number())
    });
    let is_continued =
        (is_own || is_newer) && asked.holds(GenerationRequest::Continues(tree)).await == Ok(true);
    // The owner may have acknowledged the kept entries while this member was stopped.
    learn_kept_entries(&mut stored, &report);
    if !(is_continued || is_own && stored.may_give_up_ledger()) {
        return ignored(
            "the token's cluster is of another generation; if it is the right one, see `coordinator status`, or \
             join with an empty --state-dir",
        );
    }
    let give_up = || {
        set_aside_kept_entries(state_dir)?;
        // From here on, an interruption counts as one of a join.
        Membership { join_addresses: Some(token.address.clone()), ..membership }.write(state_dir)?;
        let ledger_files: &[&str] =
            if is_continued { &[] } else { &[JOURNAL_FILE, HEAD_FILE, DATABASE_FILE] };
        for name in ledger_files.iter().chain([&GENERATIONS_FILE]) {
            remove_file(state_dir, name)?;
        }
        Membership::delete(state_dir)
    };
    give_up().map_err(failed())?;
    Ok(true)
}

/// Opens a stopped member's ledger, with the entries that only its log holds.
fn whole_ledger(state_dir: &Path) -> io::Result<LedgerReader> {
    let began = Instant::now();
    let ledger = loop {
        match LedgerReader::open_checked(state_dir) {
            Err(LedgerError::InUse { .. }) if began.elapsed() < CLOSE_TIMEOUT => thread::sleep(CLOSE_POLL),
            opened => break opened.map_err(io::Error::other)?,
        }
    };
    // A member that was catching up has a gap in its log.
    if let Err(error) = overlay_log(state_dir, &ledger) {
        warn!(%error, "the end of this member's log is left out");
    }
    Ok(ledger)
}

/// Copies a stopped member's ledger and results below [`KEPT_DIR`], if its successor lacks entries. The key is left out.
pub(crate) fn set_aside_kept_entries(state_dir: &Path) -> io::Result<()> {
    let superseded = StoredGenerations::read(state_dir)?.superseded;
    let with_entries = superseded.filter(|superseded| superseded.kept.is_some_and(|kept| kept.count > 0));
    let Some(notice) = with_entries.and_then(|superseded| superseded.notice) else { return Ok(()) };
    let parent = state_dir.join(KEPT_DIR);
    let folder = parent.join(notice.short());
    if folder.exists() {
        return Ok(());
    }
    fs::create_dir_all(&parent)?;
    let staging = tempfile::tempdir_in(&parent)?;
    let database = File::create_new(staging.path().join(DATABASE_FILE))?;
    whole_ledger(state_dir)?.copy_to(database).map_err(io::Error::other)?;
    restore_head(staging.path()).map_err(io::Error::other)?;
    for name in [FILES_DIR, OUTCOMES_DIR].into_iter().filter(|name| state_dir.join(name).is_dir()) {
        link_files(&state_dir.join(name), &staging.path().join(name))?;
    }
    fs::rename(staging.keep(), &folder)?;
    sync_directory(&parent)?;
    println!("the ledger with the kept entries is now in {}", folder.display());
    Ok(())
}

/// The files never change, so a hard link serves as a copy where the file system allows one.
fn link_files(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let link = to.join(entry.file_name());
        if entry.file_type()?.is_file() && fs::hard_link(entry.path(), &link).is_err() {
            fs::copy(entry.path(), &link)?;
            File::open(link)?.sync_all()?;
        }
    }
    sync_directory(to)
}

fn remove_file(state_dir: &Path, name: &str) -> io::Result<()> {
    match fs::remove_file(state_dir.join(name)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}
