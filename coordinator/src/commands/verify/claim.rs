//! Verifies a file of digits on a cluster (`--constant`), and reads the verdict on such a file from a
//! certificate.

use std::{
    collections::BTreeSet,
    io::{self, Read},
    path::PathBuf,
    process::ExitCode,
};

use job::{
    Attachment, JobSpec, Work,
    claims::{Claim, ClaimProof, ClaimVerdict},
    digits::Constant,
    plan::ResultAssembler,
    policy::Policy,
    task::Task,
};
use program::{
    job_file::{CheckedJob, read_attachment},
    local_pieces::LocalPieces,
};
use record::certificate::{CertificateFault, CertificateReader};
use wire::{formula::Formula, limits::NAME_BYTES_MAX};

use crate::{arguments::Verify, commands::submit, exit::CommandError};

/// What a certificate proves about a file of digits.
pub(super) struct ProvenClaim {
    pub(super) verdict: ClaimVerdict,
    /// The file's name in the job.
    pub(super) file: String,
    /// The file given with `--data`, which has the claimed digits.
    pub(super) data: Option<PathBuf>,
    /// A sentence on each part of the verification, with the formulas and engines of its winning ballots.
    pub(super) parts: Vec<String>,
}

/// Submits the claim that the file holds `constant`.
pub(super) async fn run(arguments: Verify, constant: Constant) -> Result<ExitCode, CommandError> {
    let path = &arguments.file;
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let file = name.replace(|sign: char| sign.is_control() || matches!(sign, '\\' | ':'), "_");
    let file = if file.is_empty() { "digits".to_owned() } else { file };
    let spec = JobSpec {
        name: job_name(&file),
        description: String::new(),
        priority: job::Priority::Normal,
        work: Claim {
            constant,
            file,
            decimals: arguments.decimals,
            method: arguments.method,
            search_from: None,
        }
        .into(),
        policy: Policy::default(),
    };
    let read = |_: Attachment<'_>, pieces: &mut LocalPieces| {
        read_attachment(path, Attachment::Digits("", constant), pieces)
    };
    let job = CheckedJob::check(&spec.to_toml(), &path.display().to_string(), read)?;
    submit::run_job(job, &arguments.run, submit::Awaiting { is_detached: false, json: arguments.json }).await
}

/// Derives a job's name from its file's: `claim-pi-1m` from `Pi 1M.txt.gz`.
fn job_name(file: &str) -> String {
    let stem = file.split('.').next().unwrap_or_default().to_ascii_lowercase();
    let words = stem.split(|sign: char| !sign.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    let mut name = ["claim"].into_iter().chain(words).collect::<Vec<_>>().join("-");
    name.truncate(NAME_BYTES_MAX);
    name
}

/// Reads the outcomes and derives the verdict. Returns `None`, and reads nothing, unless the job is a claim.
pub(super) fn read<R: Read>(
    reader: &mut CertificateReader<R>,
    data: Option<PathBuf>,
) -> Result<Option<ProvenClaim>, CertificateFault> {
    let Work::Claim(Claim { file, .. }) = reader.spec().work.clone() else { return Ok(None) };
    let plan = reader.plan().clone();
    let mut assembler = ResultAssembler::new(&plan);
    while let Some((_, outcome)) = reader.next_outcome()? {
        assembler.push(outcome.as_ref(), &mut io::sink()).map_err(CertificateFault::Read)?;
    }
    let Some(verdict) = assembler.take_claim_verdict() else { return Ok(None) };
    let mut parts: Vec<(String, BTreeSet<String>)> = Vec::new();
    for index in 0..plan.tasks() {
        let (part, fixed_formula) = match (plan.task(index), &verdict.proof) {
            (Some(Task::HexTerms(_)), ClaimProof::Window { formula, .. }) => {
                ("the window".to_owned(), Some(formula.name()))
            }
            _ => (plan.summary(index), None),
        };
        let methods = reader.winning_methods(index).map(|(formula, engine)| {
            match fixed_formula.or((formula != Formula::Direct).then(|| formula.name())) {
                Some(formula) => format!("by {formula} on the {engine}"),
                None => format!("on the {engine}"),
            }
        });
        match parts.last_mut().filter(|(last, _)| *last == part) {
            Some((_, known)) => known.extend(methods),
            None => parts.push((part, methods.collect())),
        }
    }
    let parts = parts.into_iter().filter(|(_, methods)| !methods.is_empty());
    let parts =
        parts.map(|(part, methods)| format!("{part}: {}", Vec::from_iter(methods).join(" and "))).collect();
    Ok(Some(ProvenClaim { verdict, file, data, parts }))
}
