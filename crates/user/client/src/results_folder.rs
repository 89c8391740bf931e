//! Writes a job's results directory atomically: the value, the report, the ballots, the certificate, the page for
//! readers, and a program's output files.
//!
//! The files are written to a sibling directory, which is renamed when it is complete. An earlier result is
//! moved aside, and the user is informed. A directory that holds anything else is never touched. The value is
//! written as soon as it is decided. Later ballots change only the report, the ballots, the certificate and the page,
//! which are then replaced. Each stage that the job has added gets a directory of its own (`stages.rs`).

pub mod certificate;
mod report_file;
mod stages;
mod unfinished;

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{BufRead, BufReader, BufWriter, Read, Seek, SeekFrom, Write},
    ops::Range,
    path::{Path, PathBuf},
};

use certificate::CertificateFile;
use job::{
    Assessment, GrowthWording,
    outcome::Outcome,
    plan::{
        AnswerCounts, OutcomeReading, Plan, PushError, ResultAssembler, ValueForm, VoteEnding,
        unknown_conclusion,
    },
};
use record::{certificate::CERTIFICATE_FILE, report::JobReport};
use report_file::PendingReport;
use system::files::rename;
use user_files::kinds::run_outputs::{OUTPUTS_DIR, OutputWriter, WrittenOutputs};
use wire::{
    conclusion::Conclusion,
    ids::JobId,
    job_work::JobSubject,
    refusal::{Refusal, RefusalCode},
    status::JobState,
};

use super::{Client, ResultStream, certificate::CertificateStream, result::ListedOutcome};
use crate::{
    exit::CommandError,
    report_page::{PAGE_FILE, ResultPage},
};
pub(crate) use stages::stage_dir;

/// A directory counts as a results directory only if it contains this file.
pub const REPORT_FILE: &str = "report.json";
pub const BALLOTS_FILE: &str = "ballots.json";
pub const VALUE_FILE: &str = "value.txt";
const JOB_FILE: &str = "job.toml";

/// The maximum size of a value that is printed in full: a few terminal lines.
const VALUE_SHOWN_BYTES_MAX: u64 = 240;
/// The output of a user's code is printed up to this number of lines, and as many times that size.
const OUTPUT_SHOWN_LINES_MAX: usize = 10;
/// Stands for a tab in a printed value.
pub(crate) const COLUMN_GAP: &str = "  ";
/// The number of bytes printed from the start of a long number: usually one digit, the point and 20 decimals.
const FIRST_DIGITS_BYTES: usize = 22;
/// The number of bytes printed from the end of a long number.
const LAST_DIGITS_BYTES: u8 = 10;
/// A report contains its job's id within this number of bytes from the start, after the conclusion.
const REPORT_HEAD_BYTES: u64 = 128 * 1024;

/// The buffer size for writing long files.
const FILE_BUFFER_BYTES: usize = 256 * 1024;

/// Describes a results directory that has been written.
#[derive(Debug)]
pub struct WrittenResults {
    pub folder: PathBuf,
    /// The path to which an earlier result in the same directory was moved.
    pub moved_aside: Option<PathBuf>,
    pub conclusion: Conclusion,
    /// What the outcomes say. Late ballots do not change it.
    reading: OutcomeReading,
    /// The report. A long report has only its first few verdicts here.
    pub report: JobReport,
    pub subject: JobSubject,
    pub value_form: ValueForm,
    /// The number of answers of each class. All zero unless the value is a list of answers.
    pub counts: AnswerCounts,
    /// The runs of lines whose statements are not proven and count as true, numbered from 0.
    pub presumed_lines: Vec<Range<u64>>,
    /// Whether a part of the output of the user's code was refused.
    pub has_failed_items: bool,
    /// The first answers that are false or refused.
    pub first_failing: Vec<ValueLine>,
    pub value: ValueSummary,
    /// `None` unless the job has `outputs`.
    pub outputs: Option<WrittenOutputs>,
    pub assessment: Option<Box<dyn Assessment>>,
    /// The number of statements that the job which goes on from the bounds begins at their start.
    pub(crate) repeated_statements: u64,
    /// `None` if the job cannot add stages.
    pub growth_wording: Option<&'static GrowthWording>,
    /// The report of each stage that the job has added.
    pub stages: Vec<JobReport>,
    /// What the outcomes of each stage say.
    stage_readings: Vec<OutcomeReading>,
    /// The offset of the outcomes in the certificate, if there is a certificate.
    outcomes_at: Option<u64>,
}

impl WrittenResults {
    /// Returns the conclusion without the remark on workers that were not needed. The summary lists those with the ballots.
    pub(crate) fn printed_conclusion(&self) -> Conclusion {
        let mut vote = self.report.vote_ending();
        if !self.report.unneeded_workers().is_empty() {
            vote.unchecked = None;
        }
        conclude(&self.reading, &self.value, &vote)
    }
}

/// One line of a value.
#[derive(Debug)]
pub struct ValueLine {
    /// Counted from 1.
    pub number: u64,
    pub text: String,
}

/// A job's value, as the summary reports it.
#[derive(Debug, PartialEq, Eq)]
pub enum ValueSummary {
    /// No task was accepted.
    Nothing,
    /// Tasks were accepted, but their value has been removed for this reason.
    Removed(String),
    /// A single line that is short enough to print.
    Line(String),
    /// A few lines that a program wrote.
    Lines(Vec<String>),
    /// The first and the last digits of a number that is too long to print.
    Ends {
        first: String,
        last: String,
        /// The number of digits before the point, if `first` ends before it.
        integer_digits: Option<u64>,
    },
    /// Any other value that is too long to print.
    Long,
}

/// Whether more ballots may still arrive.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JobPhase {
    /// Every task is decided, but the job is not finished. A request that is refused now may succeed shortly.
    Decided,
    /// The job is finished.
    Over,
}

/// Checks that results can be written to `folder`, so that a job fails before it is computed.
///
/// # Errors
/// If the directory holds something other than results, or the path or one of its ancestors is a file.
pub fn check(folder: &Path) -> Result<(), CommandError> {
    let occupied = folder.exists()
        && !folder.join(REPORT_FILE).exists()
        && fs::read_dir(folder).is_ok_and(|mut entries| entries.next().is_some());
    if occupied || folder.is_file() {
        return Err(CommandError::Input(format!(
            "{} exists and holds something other than results; name another directory with --out",
            folder.display()
        )));
    }
    if let Some(ancestor) = folder.ancestors().skip(1).find(|ancestor| ancestor.exists())
        && !ancestor.is_dir()
    {
        let folder = folder.display();
        let ancestor = ancestor.display();
        return Err(CommandError::Input(format!(
            "{folder} cannot be created because {ancestor} is a file; name another directory with --out"
        )));
    }
    Ok(())
}

/// The stream of a job's certificate, or the error from requesting it.
pub type PendingCertificate = Result<CertificateStream, CommandError>;

/// The job whose results are written, and the client that fetches them.
#[derive(Clone, Copy)]
pub struct ResultSource<'s> {
    pub client: &'s Client,
    pub job: JobId,
    /// Serves if the stream has no plan.
    pub plan: &'s Plan,
    /// The attached file.
    pub file: Option<&'s str>,
    /// Whether a program's output files are written too. The certificate has them in any case.
    pub with_outputs: bool,
}

/// Writes a job's results to `folder`, with its certificate if there is one.
///
/// # Errors
/// If the connection breaks or writing fails. `folder` is then unchanged.
pub async fn collect(
    ResultSource { client, job, plan, file, with_outputs }: ResultSource<'_>,
    mut stream: ResultStream,
    certificate: Option<PendingCertificate>,
    folder: &Path,
    phase: JobPhase,
) -> Result<WrittenResults, CommandError> {
    check(folder)?;
    let plan = &stream.take_plan(plan)?;
    let failed = |source| CommandError::File { action: "write", path: folder.to_owned(), source };
    let partial = make_partial(folder).map_err(failed)?;
    let path = partial.path().join(CERTIFICATE_FILE);
    let pending = receive_report(&mut stream, partial.path()).await?;
    let mut certificate = match certificate {
        None => None,
        // The results are useful even without a certificate.
        Some(Err(CommandError::Refused(Refusal { reason, .. }))) if phase == JobPhase::Over => {
            eprintln!("no certificate is written: {reason}");
            None
        }
        Some(pending) => {
            let holds_outcomes = !plan.value_is_outcome();
            let file = file.map(str::as_bytes);
            Some(CertificateFile::begin(client, job, pending?, file, holds_outcomes, path).await?)
        }
    };
    let outcomes_at = certificate.as_ref().map(CertificateFile::length_bytes);
    let mut value = create(partial.path(), VALUE_FILE)?;
    let mut assembler = ResultAssembler::new(plan);
    let outputs = with_outputs.then(|| OutputWriter::create(plan, partial.path().join(OUTPUTS_DIR)));
    let mut outputs = outputs.transpose().map_err(failed)?.flatten();
    let sinks = OutcomeSinks {
        certificate: certificate.as_mut(),
        assembler: &mut assembler,
        value: &mut value,
        outputs: outputs.as_mut(),
    };
    let ReceivedOutcomes { is_anything_accepted, of_stages } =
        receive_outcomes(&mut stream, plan, sinks, folder).await?;
    let reading = assembler.reading(&mut value).map_err(failed)?;
    let assessment = assembler.assessment();
    let remainder = assembler.remainder();
    let presumed_lines = assembler.presumed_lines();
    let counts = assembler.finish(&mut value).map_err(failed)?;
    let value_form = plan.value_form();
    let has_failed_items = plan.may_have_failed_items() && counts.refused > 0;
    let counts =
        if matches!(value_form, ValueForm::Answers { .. }) { counts } else { AnswerCounts::default() };
    value.flush().map_err(failed)?;
    drop(value);
    let path = partial.path().join(VALUE_FILE);
    let first_failing = first_failing(&path, counts.false_count + counts.refused).map_err(failed)?;
    let value = if is_anything_accepted {
        ValueSummary::read(&path, value_form).map_err(failed)?
    } else {
        // An empty file would look like a value.
        fs::remove_file(path).map_err(failed)?;
        let accepted = pending.report.verdicts.iter().find(|verdict| verdict.verdict == "accepted");
        accepted
            .and_then(|verdict| verdict.reason.clone())
            .map_or(ValueSummary::Nothing, ValueSummary::Removed)
    };
    let conclusion = conclude(&reading, &value, &pending.report.vote_ending());
    let report = pending.write(&conclusion, create(partial.path(), REPORT_FILE)?).map_err(failed)?;
    let repeated_statements = remainder.as_ref().map_or(0, |remainder| remainder.repeated);
    match remainder.filter(|_| !conclusion.bounds.is_empty()) {
        Some(remainder) => unfinished::write(partial.path(), &stream.text, remainder).map_err(failed)?,
        None if report.status == JobState::Running => return Err(without_bound(job)),
        None => {}
    }
    fs::write(partial.path().join(JOB_FILE), stream.text.as_bytes()).map_err(failed)?;
    if let Some(certificate) = certificate {
        certificate.finish().await?;
    }
    let source = PageSource { client, plan, job_text: &stream.text, value_folder: partial.path() };
    source.write(&report, &conclusion, partial.path()).map_err(failed)?;
    let stage_readings = stages::write_values(partial.path(), &stream.text, plan, &of_stages)?;
    let stages = stages::write_votes(partial.path(), plan, stream.stage_reports, &stage_readings, &value)?;
    if outcomes_at.is_some() {
        unfinished::remove_outdated(folder, &report, reading.outcomes()).map_err(failed)?;
    }
    let moved_aside = put_in_place(&partial.keep(), folder).map_err(failed)?;
    Ok(WrittenResults {
        folder: folder.to_owned(),
        moved_aside,
        conclusion,
        reading,
        report,
        counts,
        presumed_lines,
        has_failed_items,
        first_failing,
        value,
        outputs: outputs.map(OutputWriter::finish),
        subject: plan.subject(),
        value_form,
        assessment,
        repeated_statements,
        growth_wording: plan.growth_wording(),
        stages,
        stage_readings,
        outcomes_at,
    })
}

/// What the page of a result shows beside the report.
struct PageSource<'s> {
    client: &'s Client,
    plan: &'s Plan,
    job_text: &'s str,
    value_folder: &'s Path,
}

impl PageSource<'_> {
    /// Writes the page into `folder`, which has the certificate.
    fn write(&self, report: &JobReport, conclusion: &Conclusion, folder: &Path) -> std::io::Result<()> {
        let page = ResultPage {
            plan: self.plan,
            job_text: self.job_text,
            report,
            conclusion,
            coordinator: self.client.coordinator(),
            value: &self.value_folder.join(VALUE_FILE),
            certificate: &folder.join(CERTIFICATE_FILE),
        };
        page.write(&folder.join(PAGE_FILE))
    }
}

fn without_bound(job: JobId) -> CommandError {
    let reason = format!(
        "job {job} is still running, and no search in it has a bound; `coordinator status` shows its progress"
    );
    CommandError::Refused(Refusal { code: RefusalCode::NotFinished, reason })
}

/// What remains of a job's outcomes once they are written.
#[derive(Default)]
struct ReceivedOutcomes {
    is_anything_accepted: bool,
    /// The outcomes by task, if the job has reported stages.
    of_stages: BTreeMap<u64, Outcome>,
}

/// Everything that is written from a job's outcomes.
struct OutcomeSinks<'s, 'c, 'p> {
    certificate: Option<&'s mut CertificateFile<'c>>,
    /// Writes `value`.
    assembler: &'s mut ResultAssembler<'p>,
    value: &'s mut BufWriter<File>,
    outputs: Option<&'s mut OutputWriter>,
}

/// Passes each outcome to the sinks. Errors name `folder`.
async fn receive_outcomes(
    stream: &mut ResultStream,
    plan: &Plan,
    OutcomeSinks { mut certificate, assembler, value, mut outputs }: OutcomeSinks<'_, '_, '_>,
    folder: &Path,
) -> Result<ReceivedOutcomes, CommandError> {
    let failed = |source| CommandError::File { action: "write", path: folder.to_owned(), source };
    let not_pushed = |error| match error {
        PushError::Write(source) => failed(source),
        damaged @ PushError::Damaged(_) => CommandError::Broken(damaged.to_string()),
    };
    let mut received = ReceivedOutcomes::default();
    // Without the entries of a certificate, the plan lacks the job's stages, and the assembler derives what it needs.
    while assembler.next_task() < stream.tasks && assembler.has_next_task() {
        let index = assembler.next_task();
        let limit_bytes = assembler.plan().outcome_bytes_max(index);
        let bytes = if plan.value_is_outcome() {
            match stream.next_listed(limit_bytes).await? {
                None => None,
                Some(ListedOutcome::Whole(bytes)) => Some(bytes),
                // No other sink takes such a value, and it may be too long for memory.
                Some(ListedOutcome::Named(digest)) => {
                    stream
                        .copy_value(digest, limit_bytes, |digits| value.write_all(digits).map_err(failed))
                        .await?;
                    assembler.push_unread_value();
                    received.is_anything_accepted = true;
                    continue;
                }
            }
        } else {
            stream.next_outcome(limit_bytes).await?
        };
        let absent = stream.skip_absent();
        received.is_anything_accepted |= bytes.is_some();
        if let Some(certificate) = &mut certificate {
            certificate.outcome(bytes.as_deref())?;
            certificate.absent(absent);
        }
        let decode = |bytes: &[u8]| {
            Outcome::decode_for_display(bytes, bytes.len()).map_err(|error| not_pushed(error.into()))
        };
        if let Some(bytes) = bytes.as_deref().filter(|_| !plan.reported_stages().is_empty()) {
            received.of_stages.insert(index, decode(bytes)?);
        }
        if let (Some(outputs), Some(bytes)) = (&mut outputs, &bytes) {
            outputs.add(index, &decode(bytes)?).map_err(failed)?;
        }
        match &bytes {
            Some(bytes) => assembler.push_encoded(bytes, value).map_err(not_pushed)?,
            None => assembler.push(None, value).map_err(failed)?,
        }
        // A run of tasks without an outcome may reach into the next stage.
        let next = assembler.next_task().saturating_add(absent);
        while assembler.next_task() < next && assembler.has_next_task() {
            assembler.skip(next - assembler.next_task(), value).map_err(failed)?;
        }
    }
    Ok(received)
}

fn conclude(reading: &OutcomeReading, value: &ValueSummary, vote: &VoteEnding) -> Conclusion {
    match value {
        ValueSummary::Removed(why) => unknown_conclusion(why),
        _ => reading.conclude(vote),
    }
}

/// Returns the first few lines of a value whose answer is false or a refusal. `count` is the total number of
/// such lines.
fn first_failing(value: &Path, count: u64) -> std::io::Result<Vec<ValueLine>> {
    const NAMED_MAX: u64 = 10;
    let mut lines = (1..).zip(BufReader::new(File::open(value)?).lines());
    let mut found = Vec::new();
    while (found.len() as u64) < count.min(NAMED_MAX)
        && let Some((number, line)) = lines.next()
    {
        let line = line?;
        if line.starts_with("false") || line.starts_with("refused") {
            found.push(ValueLine { number, text: line });
        }
    }
    Ok(found)
}

/// Replaces the report, ballots and certificate of early results with the final ones, without fetching the
/// outcomes again. Returns `None` if the directory now holds another job's results, or if the accepted
/// outcomes have changed. If the job has become void, also removes the directory.
///
/// # Errors
/// As [`collect`]. The directory is then unchanged.
pub async fn finalise(
    written: WrittenResults,
    ResultSource { client, job, plan, file, .. }: ResultSource<'_>,
    mut stream: ResultStream,
    certificate: PendingCertificate,
) -> Result<Option<WrittenResults>, CommandError> {
    let folder = &written.folder;
    let failed = |source| CommandError::File { action: "write", path: folder.clone(), source };
    let Some(outcomes_at) = written.outcomes_at.filter(|_| is_report_of(folder, &written.report)) else {
        return Ok(None);
    };
    let partial = make_partial(folder).map_err(failed)?;
    let pending = receive_report(&mut stream, partial.path()).await?;
    if pending.report.voided.is_some() {
        // An objection came after the value was written. That value must not stay behind as an earlier result.
        return fs::remove_dir_all(folder).map(|()| None).map_err(failed);
    }
    let conclusion = conclude(&written.reading, &written.value, &pending.report.vote_ending());
    let report = pending.write(&conclusion, create(partial.path(), REPORT_FILE)?).map_err(failed)?;
    let stage_reports = std::mem::take(&mut stream.stage_reports);
    let job_text = std::mem::take(&mut stream.text);
    let grown = stream.take_plan(plan)?;
    // The rest of the stream is the outcomes, which are already on disk.
    drop(stream);
    let path = partial.path().join(CERTIFICATE_FILE);
    let file = file.map(str::as_bytes);
    let holds_outcomes = !plan.value_is_outcome();
    let mut certificate =
        CertificateFile::begin(client, job, certificate?, file, holds_outcomes, path).await?;
    certificate.copy_outcomes(&folder.join(CERTIFICATE_FILE), outcomes_at)?;
    if report.accepted != written.report.accepted || !certificate.try_finish()? {
        return Ok(None);
    }
    let stages =
        stages::write_votes(partial.path(), plan, stage_reports, &written.stage_readings, &written.value)?;
    let source = PageSource { client, plan: &grown, job_text: &job_text, value_folder: folder };
    source.write(&report, &conclusion, partial.path()).map_err(failed)?;
    // Each rename is atomic, and both the old and the new files are valid for the value.
    for dir in stages::dirs(Path::new(""), plan).take(stages.len()).chain([PathBuf::new()]) {
        let files = [CERTIFICATE_FILE, BALLOTS_FILE, PAGE_FILE, REPORT_FILE].map(|name| dir.join(name));
        for file in files.iter().filter(|file| partial.path().join(file).exists()) {
            rename(&partial.path().join(file), &folder.join(file)).map_err(failed)?;
        }
    }
    Ok(Some(WrittenResults { conclusion, report, stages, ..written }))
}

/// Removes a results directory if it holds this job's report. Returns whether it did.
#[must_use]
pub fn remove(folder: &Path, report: &JobReport) -> bool {
    is_report_of(folder, report) && fs::remove_dir_all(folder).is_ok()
}

/// Returns whether the directory still holds this job's report. Another job may have replaced it.
fn is_report_of(folder: &Path, report: &JobReport) -> bool {
    let mut head = Vec::new();
    let read = File::open(folder.join(REPORT_FILE))
        .and_then(|file| file.take(REPORT_HEAD_BYTES).read_to_end(&mut head));
    read.is_ok() && String::from_utf8_lossy(&head).contains(&report.job_id)
}

impl ValueSummary {
    fn read(path: &Path, form: ValueForm) -> std::io::Result<Self> {
        let lines_max = if form == ValueForm::Output { OUTPUT_SHOWN_LINES_MAX } else { 1 };
        if fs::metadata(path)?.len() > VALUE_SHOWN_BYTES_MAX * lines_max as u64 {
            return if form == ValueForm::Outcome { Self::read_ends(path) } else { Ok(Self::Long) };
        }
        let Ok(text) = String::from_utf8(fs::read(path)?) else { return Ok(Self::Long) };
        let mut lines: Vec<String> =
            text.trim_end_matches('\n').split('\n').map(|line| line.replace('\t', COLUMN_GAP)).collect();
        let is_printable =
            lines.len() <= lines_max && !lines.iter().any(|line| line.contains(char::is_control));
        Ok(match &lines[..] {
            [line] if is_printable && !line.is_empty() => Self::Line(lines.remove(0)),
            [_, _, ..] if is_printable => Self::Lines(lines),
            _ => Self::Long,
        })
    }

    /// Reads only both ends of the file, which may take gigabytes.
    fn read_ends(path: &Path) -> std::io::Result<Self> {
        let mut file = File::open(path)?;
        let mut first = [0; FIRST_DIGITS_BYTES];
        file.read_exact(&mut first)?;
        let mut last = [0; LAST_DIGITS_BYTES as usize];
        file.seek(SeekFrom::End(-i64::from(LAST_DIGITS_BYTES)))?;
        file.read_exact(&mut last)?;
        let text = |digits: &[u8]| digits.escape_ascii().to_string();
        let mut integer_digits = None;
        if !first.contains(&b'.') {
            file.seek(SeekFrom::Start(first.starts_with(b"-").into()))?;
            let with_point = BufReader::new(file).skip_until(b'.')?;
            integer_digits = Some(with_point as u64 - 1);
        }
        Ok(Self::Ends { first: text(&first), last: text(&last), integer_digits })
    }
}

fn create(folder: &Path, name: &str) -> Result<BufWriter<File>, CommandError> {
    let path = folder.join(name);
    match File::create(&path) {
        Ok(file) => Ok(BufWriter::with_capacity(FILE_BUFFER_BYTES, file)),
        Err(source) => Err(CommandError::File { action: "write", path, source }),
    }
}

/// Receives the report and writes the ballots, which come first in the stream.
async fn receive_report(stream: &mut ResultStream, folder: &Path) -> Result<PendingReport, CommandError> {
    let failed = |source| CommandError::File { action: "write", path: folder.to_owned(), source };
    let pending = PendingReport::receive(stream).await?;
    // A job with very many tasks has no ballots file.
    if let Some(first) = stream.next_ballots_chunk().await? {
        let mut out = create(folder, BALLOTS_FILE)?;
        let mut next = Some(first);
        while let Some(chunk) = next {
            out.write_all(&chunk).map_err(failed)?;
            next = stream.next_ballots_chunk().await?;
        }
        out.flush().map_err(failed)?;
    }
    Ok(pending)
}

/// Creates a temporary sibling of `folder`. It is world-readable, because it becomes the final directory.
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

/// Renames finished results to `folder`, and returns where the earlier ones went. After a failure the results stay,
/// because an embedded cluster has no other copy. Windows renames no folder in which a program has a file open.
fn put_in_place(finished: &Path, folder: &Path) -> std::io::Result<Option<PathBuf>> {
    let placed = move_aside(folder).and_then(|aside| rename(finished, folder).map(|()| aside));
    placed.map_err(|error| {
        std::io::Error::new(error.kind(), format!("{error}; the results are in {}", finished.display()))
    })
}

/// Renames an earlier result to the first free name `NAME.1`, `NAME.2` and so on.
fn move_aside(folder: &Path) -> std::io::Result<Option<PathBuf>> {
    if !folder.exists() {
        return Ok(None);
    }
    if fs::read_dir(folder)?.next().is_none() {
        fs::remove_dir(folder)?;
        return Ok(None);
    }
    let name = folder.file_name().map_or_default(|name| name.to_string_lossy().into_owned());
    let mut number = 1_u64;
    let aside = loop {
        let candidate = folder.with_file_name(format!("{name}.{number}"));
        if !candidate.exists() {
            break candidate;
        }
        number += 1;
    };
    rename(folder, &aside)?;
    Ok(Some(aside))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_that_cannot_get_their_name_are_kept_and_named() {
        let parent = tempfile::tempdir().expect("a folder");
        let taken = parent.path().join("taken");
        fs::write(&taken, "a file").expect("room");
        let finished = make_partial(&taken).expect("a folder").keep();
        let error = put_in_place(&finished, &taken).expect_err("the name is taken");
        assert!(
            error.to_string().ends_with(&format!("the results are in {}", finished.display())),
            "{error}"
        );
        assert!(finished.is_dir());
    }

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
