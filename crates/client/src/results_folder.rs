//! The results folder: value, report, ballots and certificate of one job, written whole or not at all.
//!
//! Everything goes to a folder beside the final one, which is renamed when it is complete. An earlier result is moved
//! aside and said so; a folder that is no result is never touched. The value is written as soon as it is decided; whatever
//! votes come in after that change the report, the ballots and the certificate, which are then replaced.

pub mod certificate;

use std::{
    fs::{self, File},
    io::{BufRead, BufReader, BufWriter, Read, Write},
    path::{Path, PathBuf},
};

use job::{
    outcome::Outcome,
    plan::{AnswerCounts, Plan, ResultAssembler},
};
use record::{certificate::CERTIFICATE_FILE, report::JobReport};
use wire::names::JobId;

use super::{Client, ResultStream, certificate::CertificateStream};
use crate::exit::CommandError;
use certificate::CertificateFile;

/// The report in a results folder; a folder without one is not ours.
pub const REPORT_FILE: &str = "report.json";
/// The signed ballots in a results folder.
pub const BALLOTS_FILE: &str = "ballots.json";
/// The value in a results folder.
pub const VALUE_FILE: &str = "value.txt";

/// The longest value that is shown itself: some lines of a terminal.
const VALUE_SHOWN_BYTES_MAX: u64 = 240;
/// Within so many bytes a report has named its job.
const REPORT_HEAD_BYTES: u64 = 256;

/// How many bytes of a long file are written at once.
const FILE_BUFFER_BYTES: usize = 256 * 1024;

/// What was written.
#[derive(Debug)]
pub struct Written {
    /// The folder.
    pub folder: PathBuf,
    /// Where an earlier result went.
    pub moved_aside: Option<PathBuf>,
    /// The report, with as many of its verdicts as are told.
    pub report: JobReport,
    /// The answers, counted; all zero for digits.
    pub counts: AnswerCounts,
    /// Whether a run of the job's program failed.
    pub has_refused_runs: bool,
    /// The first expressions that are false or refused: their numbers, and their lines of the value.
    pub first_failing: Vec<(u64, String)>,
    /// What came out.
    pub value: Value,
    /// Where in the certificate the outcomes begin, where there is a certificate.
    outcomes_at: Option<u64>,
}

/// What came out of a job.
#[derive(Debug, PartialEq, Eq)]
pub enum Value {
    /// Nothing: no task was accepted.
    Nothing,
    /// Tasks were accepted, and their value is kept no more, for this reason.
    Removed(String),
    /// One line, short enough to be shown.
    Line(String),
    /// More than that.
    Long,
}

/// Whether votes may still come in.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Moment {
    /// Every task is decided, and the job is not over. What is refused now may be had a little later.
    Decided,
    /// Nothing more will happen.
    Over,
}

/// Checks, before anything is computed, that results can be written to `folder`.
///
/// # Errors
/// [`CommandError`] when the folder holds something else.
pub fn check(folder: &Path) -> Result<(), CommandError> {
    let occupied = folder.exists()
        && !folder.join(REPORT_FILE).exists()
        && fs::read_dir(folder).is_ok_and(|mut entries| entries.next().is_some());
    if occupied || folder.is_file() {
        return Err(CommandError::Input(format!(
            "{} exists and holds something other than results; name another folder with --out",
            folder.display()
        )));
    }
    if let Some(above) = folder.ancestors().skip(1).find(|above| above.exists())
        && !above.is_dir()
    {
        let (folder, above) = (folder.display(), above.display());
        return Err(CommandError::Input(format!(
            "{folder} cannot be made, as {above} is a file; name another folder with --out"
        )));
    }
    Ok(())
}

/// The certificate of a job as it begins to arrive, or why there is none.
pub type Asked = Result<CertificateStream, CommandError>;

/// Collects the results of a job whose plan and expression file these are, and its certificate where there is one, into
/// `folder`.
///
/// # Errors
/// [`CommandError`] when the connection breaks or the disk refuses; then `folder` is as it was.
pub async fn collect(
    (client, job): (&Client, JobId),
    (mut stream, certificate): (ResultStream, Asked),
    (plan, file): (&Plan, Option<&str>),
    (folder, moment): (&Path, Moment),
) -> Result<Written, CommandError> {
    check(folder)?;
    let damaged = |what: &str| CommandError::Broken(format!("the {what} is damaged"));
    let failed = |source| CommandError::File { action: "write", path: folder.to_owned(), source };
    let partial = make_partial(folder).map_err(failed)?;
    let path = partial.path().join(CERTIFICATE_FILE);
    let file = file.map(str::as_bytes);
    let report = write_report(&mut stream, partial.path()).await?;
    let mut certificate = match certificate {
        // The results are worth having without.
        Err(CommandError::Refused(reason)) if moment == Moment::Over => {
            eprintln!("no certificate is written: {reason}");
            None
        }
        asked => {
            let holds_outcomes = !plan.value_is_outcome();
            Some(CertificateFile::begin((client, job), asked?, file, holds_outcomes, path).await?)
        }
    };
    let outcomes_at = certificate.as_ref().map(CertificateFile::length_bytes);
    let mut value = create(partial.path(), VALUE_FILE)?;
    let mut assembler = ResultAssembler::new(plan);
    let mut is_anything_accepted = false;
    while assembler.next_task() < stream.tasks {
        let index = assembler.next_task();
        let limit_bytes = plan.outcome_bytes_max(index);
        let bytes = stream.next_outcome(limit_bytes).await?;
        let absent = stream.pass_absent();
        is_anything_accepted |= bytes.is_some();
        if let Some(certificate) = &mut certificate {
            certificate.outcome(bytes.as_deref())?;
            certificate.absent(absent);
        }
        let pushed = match bytes.as_deref().map(|bytes| (bytes, Outcome::digits_in(bytes))) {
            None => assembler.push(None, &mut value),
            // As long as all the rest together, and written from where they lie.
            Some((_, Some(digits))) => assembler.push_text(digits, &mut value),
            Some((bytes, None)) => {
                let outcome = Outcome::to_show(bytes, bytes.len());
                let outcome = outcome.map_err(|error| damaged(&error.to_string()))?;
                assembler.push(Some(&outcome), &mut value)
            }
        };
        pushed.map_err(failed)?;
        assembler.skip(absent, &mut value).map_err(failed)?;
    }
    let counts = assembler.finish(&mut value).map_err(failed)?;
    let has_refused_runs = plan.files().is_some() && counts.refused > 0;
    let counts = plan.expressions().map_or_else(AnswerCounts::default, |_| counts);
    value.flush().map_err(failed)?;
    drop(value);
    let path = partial.path().join(VALUE_FILE);
    let first_failing = first_failing(&path, counts.false_count + counts.refused).map_err(failed)?;
    let value = if is_anything_accepted {
        Value::read(&path).map_err(failed)?
    } else {
        // An empty file would look like a value.
        fs::remove_file(path).map_err(failed)?;
        let accepted = report.verdicts.iter().find(|verdict| verdict.verdict == "accepted");
        accepted.and_then(|verdict| verdict.reason.clone()).map_or(Value::Nothing, Value::Removed)
    };
    fs::write(partial.path().join("job.toml"), stream.text.as_bytes()).map_err(failed)?;
    if let Some(certificate) = certificate {
        certificate.finish().await?;
    }
    let moved_aside = move_aside(folder).map_err(failed)?;
    fs::rename(partial.keep(), folder).map_err(failed)?;
    Ok(Written {
        folder: folder.to_owned(),
        moved_aside,
        report,
        counts,
        has_refused_runs,
        first_failing,
        value,
        outcomes_at,
    })
}

/// Finds the first of the `count` lines of a value whose answer is false or a refusal.
fn first_failing(value: &Path, count: u64) -> std::io::Result<Vec<(u64, String)>> {
    const NAMED_MAX: u64 = 10;
    let (mut lines, mut found) = ((1..).zip(BufReader::new(File::open(value)?).lines()), Vec::new());
    while (found.len() as u64) < count.min(NAMED_MAX)
        && let Some((number, line)) = lines.next()
    {
        let line = line?;
        if line.starts_with("false") || line.starts_with("refused") {
            found.push((number, line));
        }
    }
    Ok(found)
}

/// Replaces the report, the ballots and the certificate of results that were written when they were decided by the final ones.
/// The outcomes are not fetched again. None where that cannot be: the folder holds another job's results by now, or other
/// outcomes are accepted.
///
/// # Errors
/// As [`collect`]; then the folder holds what it held.
pub async fn renew(
    written: Written,
    (client, job): (&Client, JobId),
    (mut stream, certificate): (ResultStream, Asked),
    (plan, file): (&Plan, Option<&str>),
) -> Result<Option<Written>, CommandError> {
    let folder = &written.folder;
    let failed = |source| CommandError::File { action: "write", path: folder.clone(), source };
    let Some(outcomes_at) = written.outcomes_at.filter(|_| is_report_of(folder, &written.report)) else {
        return Ok(None);
    };
    let partial = make_partial(folder).map_err(failed)?;
    let report = write_report(&mut stream, partial.path()).await?;
    // What follows are the outcomes, which are here.
    drop(stream);
    let (path, file) = (partial.path().join(CERTIFICATE_FILE), file.map(str::as_bytes));
    let holds_outcomes = !plan.value_is_outcome();
    let mut certificate =
        CertificateFile::begin((client, job), certificate?, file, holds_outcomes, path).await?;
    certificate.outcomes_of(&folder.join(CERTIFICATE_FILE), outcomes_at)?;
    if report.accepted != written.report.accepted || !certificate.finish_with_these()? {
        return Ok(None);
    }
    // Each of them is whole at any moment, and proves the value that stands beside them.
    let names = [CERTIFICATE_FILE, BALLOTS_FILE, REPORT_FILE];
    for name in names.into_iter().filter(|name| partial.path().join(name).exists()) {
        fs::rename(partial.path().join(name), folder.join(name)).map_err(failed)?;
    }
    Ok(Some(Written { report, ..written }))
}

/// Whether a folder still holds this report, and not that of another job that was written there since.
fn is_report_of(folder: &Path, report: &JobReport) -> bool {
    let mut head = Vec::new();
    let read = File::open(folder.join(REPORT_FILE))
        .and_then(|file| file.take(REPORT_HEAD_BYTES).read_to_end(&mut head));
    read.is_ok() && String::from_utf8_lossy(&head).contains(&report.job_id)
}

impl Value {
    fn read(path: &Path) -> std::io::Result<Self> {
        if fs::metadata(path)?.len() > VALUE_SHOWN_BYTES_MAX {
            return Ok(Self::Long);
        }
        let Ok(text) = String::from_utf8(fs::read(path)?) else { return Ok(Self::Long) };
        let line = text.trim_end_matches('\n').replace('\t', "  ");
        Ok(if line.is_empty() || line.contains(char::is_control) { Self::Long } else { Self::Line(line) })
    }
}

fn create(folder: &Path, name: &str) -> Result<BufWriter<File>, CommandError> {
    let path = folder.join(name);
    match File::create(&path) {
        Ok(file) => Ok(BufWriter::with_capacity(FILE_BUFFER_BYTES, file)),
        Err(source) => Err(CommandError::File { action: "write", path, source }),
    }
}

/// Writes the report and the ballots, which come first.
async fn write_report(stream: &mut ResultStream, folder: &Path) -> Result<JobReport, CommandError> {
    let failed = |source| CommandError::File { action: "write", path: folder.to_owned(), source };
    let mut out = create(folder, REPORT_FILE)?;
    while let Some(piece) = stream.next_report_piece().await? {
        out.write_all(&piece).map_err(failed)?;
    }
    out.flush().map_err(failed)?;
    // Of very many tasks there are none.
    if let Some(first) = stream.next_ballots_piece().await? {
        let mut out = create(folder, BALLOTS_FILE)?;
        let mut next = Some(first);
        while let Some(piece) = next {
            out.write_all(&piece).map_err(failed)?;
            next = stream.next_ballots_piece().await?;
        }
        out.flush().map_err(failed)?;
    }
    let brief = match stream.brief.take() {
        Some(brief) => brief,
        None => fs::read(folder.join(REPORT_FILE)).map_err(failed)?,
    };
    serde_json::from_slice(&brief).map_err(|_| CommandError::Broken("the report is damaged".to_owned()))
}

/// A folder beside the final one that others may read, as they may read the final one.
fn make_partial(folder: &Path) -> std::io::Result<tempfile::TempDir> {
    let parent = folder.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
    fs::create_dir_all(parent)?;
    let mut builder = tempfile::Builder::new();
    builder.prefix(".partial-");
    #[cfg(unix)]
    {
        use std::os::unix::fs::PermissionsExt;
        builder.permissions(fs::Permissions::from_mode(0o755));
    }
    builder.tempdir_in(parent)
}

/// Moves an earlier result to the first free name beside it.
fn move_aside(folder: &Path) -> std::io::Result<Option<PathBuf>> {
    if !folder.exists() {
        return Ok(None);
    }
    if fs::read_dir(folder)?.next().is_none() {
        fs::remove_dir(folder)?;
        return Ok(None);
    }
    let name = folder.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default();
    let mut number = 1_u64;
    let aside = loop {
        let candidate = folder.with_file_name(format!("{name}.{number}"));
        if !candidate.exists() {
            break candidate;
        }
        number += 1;
    };
    fs::rename(folder, &aside)?;
    Ok(Some(aside))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_earlier_result_is_moved_aside_and_something_else_is_refused() {
        let root = tempfile::tempdir().expect("a temporary folder");
        let folder = root.path().join("pi");
        assert!(check(&folder).is_ok());
        fs::create_dir(&folder).expect("a fresh name");
        fs::write(folder.join("notes.txt"), "mine").expect("writable");
        assert!(check(&folder).is_err_and(|error| error.to_string().contains("--out")));
        fs::write(folder.join(REPORT_FILE), "{}").expect("writable");
        assert!(check(&folder).is_ok());
        assert_eq!(move_aside(&folder).expect("renamed"), Some(root.path().join("pi.1")));
        fs::create_dir(&folder).expect("free again");
        fs::write(folder.join(REPORT_FILE), "{}").expect("writable");
        assert_eq!(move_aside(&folder).expect("renamed"), Some(root.path().join("pi.2")));
        assert!(root.path().join("pi.1").join("notes.txt").exists());
    }
}
