//! Checks a job's certificate, and explains what it does and does not prove.

mod assessment;
mod bounds;
mod data;
mod explanation;
mod extraction;
mod history;
mod outcomes;
mod plain;
mod report_page;
mod value;

use std::{
    fs::File,
    io::{self, BufReader},
    num::NonZeroU32,
    path::{Path, PathBuf},
    sync::Arc,
};

use client::{exit::CommandError, report::FormulaCaveats, report_page::ValueExcerpt};
use job::{
    JobSpec,
    plan::{Plan, ResultAssembler, ValueForm, VoteEnding},
    policy::Electorate,
};
use record::certificate::{CertificateFault, CertificateReader, Findings, carriage::CarriageError};
use user_files::kinds::run_outputs::{self, OUTPUTS_DIR, OutputComparison, OutputMismatch};
use wire::{
    conclusion::Conclusion, digest::Digest, identity::NodeId, limits::REPORTED_VALUE_BYTES_MAX,
    status::JobState, thousands::counted,
};

use self::{
    assessment::{ProvenAssessment, StageComparison},
    history::VersionChanges,
    outcomes::{OutcomePass, ValueCopy},
    plain::PlainReport,
    report_page::OpenedCertificate,
};
use crate::{
    comparison::Compared,
    kinds,
    recheck::{Recheck, progress_bar},
    sample::{self, Draw, SampleReport},
};

pub use explanation::{ExplanationSection, unchecked_to_json, unproven_to_json};

const NOT_REPEATABLE: &str = "a screening tests the workers' own hardware, so it cannot be computed again here; \
                              leave out --recheck to check the certificate, or screen again";

/// A certificate, and what to check beside it.
#[derive(Debug, Default)]
pub struct VerifyOptions {
    pub file: PathBuf,
    /// A file to compare with the accepted value.
    pub value: Option<PathBuf>,
    /// The trusted keys of workers or of the coordinator.
    pub trust: Vec<NodeId>,
    /// Files that the certificate names only by digests.
    pub data: Vec<PathBuf>,
    /// A folder for the job file and the files that the certificate holds.
    pub extract: Option<PathBuf>,
    /// What to recompute.
    pub recheck: Option<RecheckScope>,
    /// Whether to recompute without a progress bar.
    pub is_quiet: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecheckScope {
    /// Every accepted task.
    All,
    /// `size` random blocks or tasks. Without a seed, the operating system supplies one.
    Sample { size: NonZeroU32, seed: Option<u64> },
    /// Every statement of a job of expressions, by the reference evaluator alone.
    Plain,
}

/// The result of a successful verification.
pub struct CertificateCheck {
    file: PathBuf,
    findings: Findings,
    conclusion: Conclusion,
    /// Whether each outcome is one worker's report on itself, and not the value of a vote.
    is_screening: bool,
    assessment: Option<ProvenAssessment>,
    caveats: FormulaCaveats,
    /// Sentences on the files that the certificate holds only by digests.
    data: Vec<String>,
    /// The file given with `--value` and the result of comparing it.
    value: Option<(PathBuf, Compared)>,
    /// The number of the stage whose value that file is, if it is not the job's.
    value_stage: Option<usize>,
    output_files: OutputFiles,
    /// The file that has the proven bounds, if one was compared.
    bounds_file: Option<PathBuf>,
    /// Present if every accepted task was recomputed.
    rechecked: Option<Rechecked>,
    /// Present with `--sample`.
    sample: Option<SampleReport>,
    /// Present with `--plain`.
    plain: Option<PlainReport>,
    /// A value file next to the certificate that was not compared.
    uncompared_value: Option<PathBuf>,
    /// What the certificate says, if it came in a `report.html`.
    excerpt: Option<ValueExcerpt>,
}

/// What is known about the files that a program's `outputs` name.
enum OutputFiles {
    /// The job has no `outputs`.
    None,
    /// There is no folder of them beside the certificate.
    Uncompared,
    /// The folder has the accepted files, and no others.
    Same { folder: PathBuf, files: u64 },
}

/// The result of recomputing the accepted tasks.
struct Rechecked {
    tasks: u64,
    /// Whether random points of the tasks were compared with the reference evaluator.
    has_reference: bool,
    /// Present if the tasks use an older version of answers.
    version_changes: Option<VersionChanges>,
}

impl Rechecked {
    fn of(spec: &JobSpec, plan: &Plan, tasks: u64) -> Self {
        let has_reference = plain::statements_of(spec, plan).is_ok() && plan.answer_version().has_scans();
        Self { tasks, has_reference, version_changes: None }
    }
}

impl CertificateCheck {
    /// # Errors
    /// [`CommandError::Unproven`] if the certificate does not hold, or if a file is not the one that it is about.
    /// Other errors mean that the check could not be made: [`CommandError::Unchecked`] that this machine could not
    /// recompute a task.
    pub fn of(options: &VerifyOptions) -> Result<Self, CommandError> {
        Self::of_stream(Box::new(open(&options.file)?), options)
    }

    /// Like [`CertificateCheck::of`], but reads `input` in place of the file that the options name.
    ///
    /// # Errors
    /// As [`CertificateCheck::of`].
    pub fn of_stream(input: Box<dyn io::Read + Send>, options: &VerifyOptions) -> Result<Self, CommandError> {
        let opened = report_page::open(input).map_err(|source| CommandError::File {
            action: "read",
            path: options.file.clone(),
            source,
        })?;
        let OpenedCertificate { input, is_from_report } = opened.map_err(|error| {
            let reason = format!("{}: {error}", options.file.display());
            if error == CarriageError::Absent {
                CommandError::Unchecked(reason)
            } else {
                CommandError::Unproven(reason)
            }
        })?;
        let input = BufReader::with_capacity(1 << 16, input);
        let to_error = |fault: CertificateFault| match fault {
            CertificateFault::Read(source) => {
                CommandError::File { action: "read", path: options.file.clone(), source }
            }
            fault @ CertificateFault::NotACertificate => CommandError::Unproven(format!(
                "{}: {fault}; for a file of digits, name its constant, as in --constant pi",
                options.file.display()
            )),
            fault => CommandError::Unproven(format!("{}: {fault}", options.file.display())),
        };
        let reader = CertificateReader::open(input, &options.trust).map_err(to_error)?;
        let plan = reader.plan().clone();
        let is_screening = plan.is_screening();
        if is_screening && options.recheck.is_some() {
            reader.finish().map_err(to_error)?;
            return Err(CommandError::Unchecked(NOT_REPEATABLE.to_owned()));
        }
        if options.recheck == Some(RecheckScope::Plain) {
            plain::statements_of(reader.spec(), &plan).map(drop)?;
        }
        let mut pieces = data::read(&options.data, reader.spec(), &plan)?;
        if options.recheck.is_some() {
            data::require_all(reader.spec(), &plan, &mut pieces)?;
        }
        let pieces = Arc::new(pieces);
        let spec = reader.spec().clone();
        let mut data = kinds::of(&spec.work).describe_data(&plan, &pieces);
        let compare_error = |error: value::CompareError, path: &Path| match error {
            value::CompareError::Certificate(fault) => to_error(fault),
            value::CompareError::File(source) => {
                CommandError::File { action: "read", path: path.to_owned(), source }
            }
        };
        let draw = match options.recheck {
            Some(RecheckScope::Sample { size, seed }) => {
                Some(Draw::new(size.get(), seed.map_or_else(random_seed, Ok)?, &reader))
            }
            Some(RecheckScope::All | RecheckScope::Plain) | None => None,
        };
        // A report travels alone, so a folder beside it may belong to anything.
        let outputs = OutputComparison::of(&plan, outputs_folder(options)).filter(|_| !is_from_report);
        let is_plain = options.recheck == Some(RecheckScope::Plain);
        let copied_bytes_max = match (is_plain, is_from_report) {
            (true, _) => usize::MAX,
            (false, true) => REPORTED_VALUE_BYTES_MAX + 1,
            (false, false) => 0,
        };
        let value = ValueCopy { bytes: Vec::new(), bytes_max: copied_bytes_max };
        let mut pass = OutcomePass { reader, draw, outputs, value };
        let mut assembler = ResultAssembler::new(&plan);
        let assessment =
            assessment::read(&mut pass, &mut assembler, options.data.first().cloned()).map_err(to_error)?;
        let mut value_stage = None;
        let compared = match (&options.value, &assessment) {
            (Some(path), Some(assessment)) => {
                let unreadable = |source| CommandError::File { action: "read", path: path.clone(), source };
                let StageComparison { compared, stage } = assessment.compare(path).map_err(unreadable)?;
                value_stage = stage;
                Some((path.clone(), compared))
            }
            (Some(path), None) => {
                let compared = value::compare(&mut pass, &mut assembler, path, &plan);
                Some((path.clone(), compared.map_err(|error| compare_error(error, path))?))
            }
            (None, _) => None,
        };
        let reading = value::assemble(&mut pass, &mut assembler, &mut io::sink());
        let reading = reading.map_err(|error| compare_error(error, &options.file))?;
        let OutcomePass { reader, mut draw, outputs, value } = pass;
        if let Some(draw) = &mut draw {
            draw.finish(&reader);
        }
        let rechecks_all = options.recheck == Some(RecheckScope::All);
        let accepted = |index: u64| reader.accepted(index);
        let tasks: Vec<(u64, Digest)> = if rechecks_all {
            (0..plan.tasks()).filter_map(|index| Some((index, accepted(index)?))).collect()
        } else {
            Vec::new()
        };
        let caveats = formula_caveats(&reader);
        let first_digest = reader.accepted(0).map(|digest| digest.to_string());
        // Only `finish` proves that the coordinator signed everything that was read.
        let findings = reader.finish().map_err(to_error)?;
        if let Some((path, Compared::Differs(difference))) = &compared {
            let shown = path.display();
            return Err(CommandError::Unproven(format!("{shown} is not the accepted value: {difference}")));
        }
        let bounds_file = bounds::compare(&assembler, &findings, options)?;
        let output_files = conclude_outputs(outputs, &plan, options)?;
        if let Some(folder) = &options.extract {
            let files = counted(extraction::write(&spec, &plan, folder)?, "file");
            data.push(format!("{} has the job as the certificate holds it, in {files}", folder.display()));
        }
        let mut rechecked = None;
        let mut sample = None;
        if let Some(draw) = draw {
            sample::compare(&draw, &plan, &Recheck::of(&plan, pieces)?, options.is_quiet)?;
            let is_seed_given = matches!(options.recheck, Some(RecheckScope::Sample { seed: Some(_), .. }));
            let report = SampleReport::of(
                &draw,
                is_seed_given,
                findings.tasks - findings.accepted - findings.superfluous,
            );
            rechecked = report.is_complete().then(|| Rechecked::of(&spec, &plan, findings.accepted));
            sample = Some(report);
        } else if rechecks_all {
            rechecked = Some(recheck(&spec, &plan, &Recheck::of(&plan, pieces)?, &tasks, options.is_quiet)?);
        }
        let plain_report =
            is_plain.then(|| plain::compare(&spec, &plan, &value.bytes, options.is_quiet)).transpose()?;
        let uncompared_value =
            sibling_value_file(&options.file).filter(|_| compared.is_none() && assessment.is_none());
        let file = options.file.clone();
        let conclusion = reading.conclude(&vote_ending(&findings));
        let excerpt =
            is_from_report.then(|| ValueExcerpt::of(&plan, &value.bytes, first_digest, &conclusion.sentence));
        Ok(Self {
            excerpt,
            file,
            findings,
            conclusion,
            is_screening,
            assessment,
            caveats,
            data,
            value: compared,
            value_stage,
            output_files,
            bounds_file,
            rechecked,
            sample,
            plain: plain_report,
            uncompared_value,
        })
    }
}

fn formula_caveats(reader: &CertificateReader<impl io::Read>) -> FormulaCaveats {
    let plan = reader.plan();
    let mut caveats = FormulaCaveats::default();
    if matches!(plan.value_form(), ValueForm::Assessment | ValueForm::Outcome) {
        for index in 0..plan.tasks() {
            caveats.add(plan, index, reader.winning_methods(index).map(|(formula, _)| formula));
        }
    }
    caveats
}

fn outputs_folder(options: &VerifyOptions) -> PathBuf {
    options.file.with_file_name(OUTPUTS_DIR)
}

fn conclude_outputs(
    comparison: Option<OutputComparison>,
    plan: &Plan,
    options: &VerifyOptions,
) -> Result<OutputFiles, CommandError> {
    match comparison.map(OutputComparison::finish) {
        None if run_outputs::are_expected(plan) => Ok(OutputFiles::Uncompared),
        None => Ok(OutputFiles::None),
        Some(Ok(files)) => Ok(OutputFiles::Same { folder: outputs_folder(options), files }),
        Some(Err(OutputMismatch::Unreadable { path, source })) => {
            Err(CommandError::File { action: "read", path, source })
        }
        Some(Err(mismatch)) => Err(CommandError::Unproven(format!(
            "{mismatch}; to check the certificate alone, copy it to another folder"
        ))),
    }
}

fn vote_ending(findings: &Findings) -> VoteEnding {
    let unchecked =
        "the policy asks every worker, but a certificate does not name one whose ballots never counted";
    VoteEnding {
        state: findings.over.as_ref().map_or(JobState::Running, |over| over.state),
        accepted: findings.accepted,
        failed: findings.failed,
        unchecked: (findings.policy.electorate == Electorate::All).then(|| unchecked.to_owned()),
        // The certificate of a void job does not hold.
        voided: None,
    }
}

fn open(path: &Path) -> Result<File, CommandError> {
    value::open_file(path).map_err(|source| CommandError::File {
        action: "read",
        path: path.to_owned(),
        source,
    })
}

/// Returns the path of `value.txt` in the certificate's directory, if that file exists.
fn sibling_value_file(certificate: &Path) -> Option<PathBuf> {
    let value = certificate.with_file_name("value.txt");
    value.is_file().then_some(value)
}

/// Recomputes every accepted task locally and compares the digests.
fn recheck(
    spec: &JobSpec,
    plan: &Plan,
    recomputer: &Recheck,
    tasks: &[(u64, Digest)],
    is_quiet: bool,
) -> Result<Rechecked, CommandError> {
    let _awake = worker::machine::awake::StayAwake::begin();
    let mut rechecked = Rechecked::of(spec, plan, tasks.len() as u64);
    let bar = progress_bar(tasks.len() as u64, "tasks", is_quiet);
    let abandon = |_: &CommandError| bar.abandon();
    for (index, accepted) in tasks {
        let Some(task) = plan.task(*index) else { continue };
        let outcome = recomputer.confirm(plan, *index, &task, *accepted).inspect_err(abandon)?;
        if let Some(newest) = task.upgraded() {
            let newer = recomputer.compute(*index, &newest).inspect_err(abandon)?;
            rechecked.version_changes.get_or_insert_default().add(plan, *index, &outcome, &newer);
        }
        recomputer.record(*index, &outcome);
        bar.inc(1);
    }
    bar.finish_and_clear();
    Ok(rechecked)
}

/// Returns a seed from the operating system.
fn random_seed() -> Result<u64, CommandError> {
    getrandom::u64().map_err(|error| CommandError::Runtime(io::Error::other(error)))
}
