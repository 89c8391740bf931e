//! Implements `coordinator ledger`: verifies, shows and exports a ledger, and proves that one head extends
//! another.
//!
//! All subcommands except `archive` read the files in the state directory without modifying them. While a
//! coordinator runs, they read a copy fetched from it.

use std::{
    collections::BTreeSet,
    fmt::Write as _,
    io::{self, BufWriter, IsTerminal, Write as _},
    path::{Path, PathBuf},
    process::ExitCode,
};

use cli::output;
use indicatif::ProgressBar;
use ledger::{
    LedgerError, LedgerFindings, LedgerKeyChange, LedgerReader, acknowledged_head, restore_head, time, verify,
};
use record::certificate::{CERTIFICATE_MAGIC, CertificateHead, read_head};
use serde_json::json;
use wire::{
    cosigned::Cosigned, expiry::ExpiredEntries, head::SignedHead, limits::TEXT_BYTES_MAX, merkle::TreeRoot,
};

use super::ledger_view::{self, LedgerView};
use crate::{
    arguments::{LedgerCommand, LedgerConsistency, LedgerExport, LedgerHead, LedgerVerify, StateDir},
    exit::{CommandError, DONE, FALSE},
    group::GROUP_DIR,
    server::state,
};

pub(super) async fn run(command: LedgerCommand) -> Result<ExitCode, CommandError> {
    let state = match &command {
        LedgerCommand::Verify(arguments) => &arguments.state,
        LedgerCommand::Archive(arguments) => &arguments.state,
        LedgerCommand::Show(arguments) => &arguments.state,
        LedgerCommand::Export(arguments) => &arguments.state,
        LedgerCommand::Head(arguments) => &arguments.state,
        LedgerCommand::Consistency(arguments) => &arguments.state,
    };
    client::refuse_on_spare(&state_dir(state))?;
    match command {
        LedgerCommand::Verify(arguments) => {
            let view = ledger_view::open(&arguments.state).await?;
            verify_and_print(&arguments, &view)
        }
        LedgerCommand::Archive(arguments) => super::ledger_archive::run(&arguments).await,
        LedgerCommand::Show(arguments) => super::ledger_show::run(&arguments).await,
        LedgerCommand::Export(arguments) => export(&arguments, &open_checked(&arguments.state).await?.reader),
        LedgerCommand::Head(arguments) => head(&arguments),
        LedgerCommand::Consistency(arguments) => {
            consistency(&arguments, &open_checked(&arguments.state).await?.reader)
        }
    }
}

fn state_dir(state: &StateDir) -> PathBuf {
    state::coordinator_dir(state.state_dir.as_deref())
}

/// Opens the ledger, and fails if a coordinator would refuse it.
async fn open_checked(state: &StateDir) -> Result<LedgerView, CommandError> {
    ledger_view::open(state).await?.checked().map_err(CommandError::coordinator)
}

fn verify_and_print(arguments: &LedgerVerify, view: &LedgerView) -> Result<ExitCode, CommandError> {
    let LedgerView { reader, acknowledged, .. } = view;
    let bar = if io::stderr().is_terminal() { ProgressBar::new(0) } else { ProgressBar::hidden() };
    let mut found = verify(reader, acknowledged.as_ref(), |done, total| {
        bar.set_length(total);
        bar.set_position(done);
    })
    .map_err(CommandError::coordinator)?;
    bar.finish_and_clear();
    let tree = found.head.map(|signed| signed.head.tree);
    if let Some(stored) = view.stored_head {
        // Heads that this command signed itself are not evidence, so they are not counted.
        let own = reader
            .heads()
            .unwrap_or_default()
            .into_iter()
            .filter(|signed| signed.head.tree.size > stored.head.tree.size);
        found.head = Some(stored);
        found.heads = found.heads.saturating_sub(own.count() as u64);
    }
    let lines = if arguments.json {
        vec![
            json!({ "sound": found.is_valid(), "found": found, "tree": tree, "warnings": found.warnings() })
                .to_string(),
        ]
    } else {
        report_lines(&found, tree, reader.path())
    };
    println!("{}", lines.join("\n"));
    Ok(ExitCode::from(if found.is_valid() { DONE } else { FALSE }))
}

fn report_lines(found: &LedgerFindings, tree: Option<TreeRoot>, path: &Path) -> Vec<String> {
    let LedgerFindings {
        entries, nodes, heads, ballots, signatures, jobs, corrections, outcomes, files, ..
    } = found;
    let [accepted, undecided, failed] = found.verdicts;
    let (from, to) = found.from_to_ms;
    let key = found.key.or(found.coordinator).map_or_else(|| "nobody".to_owned(), |node| node.to_string());
    let root = tree.map_or_else(|| "unknown".to_owned(), |tree| tree.root.to_string());
    let mut lines = vec![
        format!("{}: the ledger of coordinator {key}", path.display()),
        format!("read: {entries} entries, from {} to {}", time(from), time(to)),
        format!("hashes: taken of every entry, and of all {nodes} nodes of the tree over them; root {root}"),
        format!("heads: {heads} signed heads compared with the entries that they vouch for"),
        format!("ballots: {ballots} checked by {signatures} signatures"),
        format!(
            "verdicts: {accepted} accepted, {undecided} undecided and {failed} failed, compared with their ballots and the \
             policies of {jobs} jobs; {corrections} corrections"
        ),
        format!("beside the log: the index, {outcomes} short outcomes and {files} expression files"),
    ];
    for LedgerKeyChange { position, change } in &found.key_changes {
        let place = position.map_or_else(String::new, |position| format!(" in entry {position}"));
        lines.push(format!("key: changed{place} {change}"));
    }
    if let Some(ExpiredEntries { base, until_ms, .. }) = found.expired {
        lines.push(format!(
            "not checked: {} entries before position {base} have expired, up to {}; the state there rests on the \
             coordinator's signature",
            base - found.kept_entries,
            time(until_ms)
        ));
    }
    lines.extend(found.warnings().iter().map(|warning| format!("warning: {warning}")));
    if found.is_valid() {
        let subject = if found.expired.is_some() { "everything that is kept" } else { "everything" };
        lines.push(format!("sound: {subject} is as it was written and signed"));
        return lines;
    }
    for fault in &found.faults {
        let prefix = fault.position.map_or_else(String::new, |position| format!("entry {position}: "));
        lines.push(format!("fault: {prefix}{}", fault.what));
    }
    let count = found.faults_count;
    let hidden = count - found.faults.len() as u64;
    if hidden > 0 {
        lines.push(format!("and {hidden} more faults"));
    }
    lines.push(format!("not sound: {count} faults; restore the ledger from a copy that verifies"));
    lines
}

fn export(arguments: &LedgerExport, reader: &LedgerReader) -> Result<ExitCode, CommandError> {
    if arguments.file == Path::new("-") {
        let mut out = BufWriter::new(io::stdout().lock());
        let written = write_all(reader, &mut out).map_err(CommandError::coordinator)?;
        output::record_write(written.map(drop).and_then(|()| out.flush()));
        return Ok(ExitCode::from(DONE));
    }
    let failed = |source| CommandError::File { action: "write", path: arguments.file.clone(), source };
    let dir = match arguments.file.parent() {
        Some(dir) if !dir.as_os_str().is_empty() => dir,
        _ => Path::new("."),
    };
    let mut file = tempfile::NamedTempFile::new_in(dir).map_err(failed)?;
    let mut out = BufWriter::new(file.as_file_mut());
    let (entries, heads) = write_all(reader, &mut out).map_err(CommandError::coordinator)?.map_err(failed)?;
    out.flush().map_err(failed)?;
    drop(out);
    file.persist(&arguments.file).map_err(|error| failed(error.error))?;
    println!("written: {entries} entries and {heads} signed heads to {}", arguments.file.display());
    Ok(ExitCode::from(DONE))
}

/// Writes every entry and every signed head, one per line. Returns the two counts, or the write error.
fn write_all(
    reader: &LedgerReader,
    out: &mut impl io::Write,
) -> Result<io::Result<(u64, usize)>, LedgerError> {
    let mut count = 0;
    if let Some(expired) = reader.expired()? {
        eprintln!("note: {}", LedgerError::Expired(expired));
        if let Err(error) = writeln!(out, "{}", json!({ "expired": expired })) {
            return Ok(Err(error));
        }
    }
    for found in reader.entries(..)?.without_expired() {
        let (position, entry) = found?;
        if let Err(error) = writeln!(out, "{}", json!({ "position": position, "entry": entry })) {
            return Ok(Err(error));
        }
        count += 1;
    }
    let heads = reader.heads()?;
    let written = heads.iter().try_for_each(|head| writeln!(out, "{}", json!({ "head": head })));
    Ok(written.map(|()| (count, heads.len())))
}

fn head(arguments: &LedgerHead) -> Result<ExitCode, CommandError> {
    let state_dir = state_dir(&arguments.state);
    let head = match acknowledged_head(&state_dir).map_err(CommandError::coordinator)? {
        // A member commits to the group's log and updates the head file only periodically.
        Some(marked) if state_dir.join(GROUP_DIR).exists() => {
            let newest = ledger_view::open_stopped(&state_dir).and_then(|view| view.checked()?.reader.head());
            newest.unwrap_or_else(|error| {
                if !matches!(error, LedgerError::InUse { .. }) {
                    eprintln!("warning: {error}");
                }
                marked
            })
        }
        Some(head) => head,
        None if arguments.restore => restore_head(&state_dir).map_err(CommandError::coordinator)?,
        // Opening the ledger reports why there is no head: the ledger or the head file is missing.
        None => LedgerReader::open_checked(&state_dir)
            .map_err(CommandError::coordinator)?
            .head()
            .map_err(CommandError::coordinator)?,
    };
    println!("{}", json!(head));
    Ok(ExitCode::from(DONE))
}

fn consistency(arguments: &LedgerConsistency, reader: &LedgerReader) -> Result<ExitCode, CommandError> {
    let keys = reader.keys().map_err(CommandError::coordinator)?;
    let key = keys.current();
    let note_if_retired = |name: &str, signed: &SignedHead| {
        let retired = signed.head.coordinator;
        if retired != key {
            eprintln!(
                "note: {name} is signed by the retired key {retired}; it is evidence only if it was saved before that key \
                 could be stolen"
            );
        }
    };
    note_if_retired("the last head of the ledger here", &reader.head().map_err(CommandError::coordinator)?);
    let mut heads_to_compare = Vec::new();
    for text in [&arguments.old, &arguments.new] {
        if let Ok(size) = text.parse::<u64>() {
            heads_to_compare.push((reader.root(size).map_err(not_compared)?, BTreeSet::new()));
            continue;
        }
        let CertificateHead { head: signed, cosigned, .. } = read_head_file(Path::new(text))?;
        if !keys.has_signed(&signed) {
            return Ok(print_inconsistent(&format!(
                "{text} is not signed by the coordinator {key}, whose ledger this is"
            )));
        }
        note_if_retired(text, &signed);
        heads_to_compare.push((signed.head.tree, cosigned.iter().flat_map(Cosigned::signers).collect()));
    }
    let [(old, old_signers), (new, new_signers)] = &heads_to_compare[..] else {
        return Ok(print_inconsistent("two heads are needed"));
    };
    let old = *old;
    let new = *new;
    if old.size > new.size {
        return Ok(print_inconsistent(&format!(
            "the later head has {} entries and the earlier one {}",
            new.size, old.size
        )));
    }
    for (text, tree) in [(&arguments.old, old), (&arguments.new, new)] {
        match reader.root(tree.size) {
            Ok(root) if root == tree => {}
            Ok(TreeRoot { size, root }) => {
                let mut reason = format!(
                    "{text} vouches for {size} entries with another root; the ledger here has {root}"
                );
                // Only in these cases is it certain that no single history contains both heads.
                let is_fork = old != new
                    && (old.size == new.size || reader.root(new.size).is_ok_and(|root| root == new));
                let both: Vec<String> =
                    old_signers.intersection(new_signers).map(ToString::to_string).collect();
                if is_fork && !both.is_empty() {
                    // Writing to a string cannot fail.
                    let _ =
                        write!(reason, "; these coordinators have signed two histories: {}", both.join(", "));
                }
                return Ok(print_inconsistent(&reason));
            }
            Err(LedgerError::Tree(error)) => {
                return Ok(print_inconsistent(&format!("the ledger here is shorter than {text}: {error}")));
            }
            // The other head may still show a fork. If it does not, the proof below fails.
            Err(LedgerError::Expired(_)) => {}
            Err(error) => return Err(CommandError::coordinator(error)),
        }
    }
    let path = reader.consistency(old.size, new.size).map_err(not_compared)?;
    if new.check_consistency(&old, &path).is_err() {
        return Ok(print_inconsistent("the later head does not continue the earlier one"));
    }
    let earlier = if key == keys.founder { "" } else { " or of its earlier keys" };
    println!(
        "yes: the first {} of {} entries are the same, as {} nodes of the tree prove; both heads are those of \
         coordinator {key}{earlier}",
        old.size,
        new.size,
        path.nodes.len()
    );
    Ok(ExitCode::from(DONE))
}

fn not_compared(error: LedgerError) -> CommandError {
    if error.is_expiry() {
        CommandError::Unchecked(format!(
            "{error}; an older head is neither confirmed nor refuted, so compare a later one"
        ))
    } else {
        CommandError::coordinator(error)
    }
}

fn print_inconsistent(reason: &str) -> ExitCode {
    println!("no: {reason}");
    ExitCode::from(FALSE)
}

/// Reads the head from a certificate or from the output of `ledger head`.
fn read_head_file(path: &Path) -> Result<CertificateHead, CommandError> {
    let failed = |source| CommandError::File { action: "read", path: path.to_owned(), source };
    let file = std::fs::File::open(path).map_err(failed)?;
    let mut bytes = Vec::new();
    io::Read::read_to_end(&mut io::Read::take(file, TEXT_BYTES_MAX as u64), &mut bytes).map_err(failed)?;
    let path = path.display();
    if bytes.starts_with(&CERTIFICATE_MAGIC) {
        return read_head(&bytes[..]).map_err(|fault| CommandError::Unproven(format!("{path}: {fault}")));
    }
    let head: Result<SignedHead, _> = serde_json::from_slice(&bytes);
    head.map(CertificateHead::from).map_err(|error| {
        CommandError::Input(format!(
            "{path} is neither a head from `coordinator ledger head` nor a certificate: {error}"
        ))
    })
}
