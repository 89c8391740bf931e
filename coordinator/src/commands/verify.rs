//! Implements `coordinator verify`, which checks a job's certificate, or has a cluster verify a file of digits.

use std::{fs::File, process::ExitCode};

use checker::verification::{self, CertificateCheck, RecheckScope, VerifyOptions};
use job::{Attachment, JobSpec, claims::Claim, digits::ClaimedConstant, policy::Policy};
use record::certificate::CERTIFICATE_FILE;
use user_files::{
    digit_file,
    job_file::{CheckedJob, read_attachment},
    local_pieces::LocalPieces,
};
use wire::limits::NAME_BYTES_MAX;

use crate::{
    arguments::Verify,
    client::results_folder::VALUE_FILE,
    commands::submit,
    exit::{CommandError, DONE},
};

pub(super) async fn run(mut arguments: Verify) -> Result<ExitCode, CommandError> {
    let certificate = arguments.file.join(CERTIFICATE_FILE);
    if certificate.is_file() {
        let value = arguments.file.join(VALUE_FILE);
        arguments.value = arguments.value.or(value.is_file().then_some(value));
        arguments.file = certificate;
    }
    if let Some(constant) = arguments.constant.or_else(|| named_by_digits(&arguments)) {
        return Box::pin(submit_claim(arguments, constant)).await;
    }
    if has_flags_of_claim(&arguments) {
        let path = arguments.file;
        File::open(&path).map_err(|source| CommandError::File {
            action: "read",
            path: path.clone(),
            source,
        })?;
        return Err(CommandError::Input(format!(
            "{} begins like no known constant; name one, as in --constant pi, or for a certificate leave out the flags \
             for a file of digits",
            path.display()
        )));
    }
    let Verify { file, value, trust, recheck, sample, plain, seed, data, extract, json, .. } = arguments;
    let recheck = recheck.then_some(match sample {
        Some(size) => RecheckScope::Sample { size, seed },
        None if plain => RecheckScope::Plain,
        None => RecheckScope::All,
    });
    match CertificateCheck::of(&VerifyOptions { file, value, trust, data, extract, recheck, is_quiet: json })
    {
        Ok(check) if json => println!("{}", check.to_json()),
        Ok(check) => print!("{}", check.to_text()),
        Err(CommandError::Unproven(reason)) if json => {
            println!("{}", verification::unproven_to_json(&reason));
            return Err(CommandError::Unproven(reason));
        }
        Err(CommandError::Unchecked(reason)) if json => {
            println!("{}", verification::unchecked_to_json(&reason));
            return Err(CommandError::Unchecked(reason));
        }
        Err(error) => return Err(error),
    }
    Ok(ExitCode::from(DONE))
}

/// Returns the constant that the file's first digits name, unless a flag asks for a certificate. A pipe is left
/// alone, because it cannot be read twice.
fn named_by_digits(arguments: &Verify) -> Option<ClaimedConstant> {
    let Verify { file, value, trust, recheck, data, extract, .. } = arguments;
    if value.is_some()
        || extract.is_some()
        || !trust.is_empty()
        || *recheck
        || !data.is_empty()
        || !file.is_file()
    {
        return None;
    }
    let constant = digit_file::constant_in(File::open(file).ok()?, 0)?;
    eprintln!("note: the first digits of {} name the constant {constant}", file.display());
    Some(ClaimedConstant { constant, is_named_log: false })
}

fn has_flags_of_claim(arguments: &Verify) -> bool {
    let Verify { decimals, method, strict, run, .. } = arguments;
    let has_cluster = run.out.is_some()
        || run.brief
        || run.embedded
        || run.workers.is_some()
        || run.embedded_liar
        || run.no_gpu;
    decimals.is_some() || method.is_some() || *strict || has_cluster
}

/// Submits the claim that the file holds the constant.
async fn submit_claim(arguments: Verify, named: ClaimedConstant) -> Result<ExitCode, CommandError> {
    let ClaimedConstant { constant, is_named_log } = named;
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
            is_named_log,
            file,
            decimals: arguments.decimals,
            method: arguments.method.unwrap_or_default(),
            is_strict: arguments.strict,
            search_from: None,
        }
        .into(),
        policy: Policy::default(),
    };
    let read = |wanted: Attachment<'_>, pieces: &mut LocalPieces| read_attachment(path, wanted, pieces);
    let job = CheckedJob::check(&spec.to_toml(), &path.display().to_string(), cli::output::tell, read)?;
    let awaiting = submit::Awaiting { is_detached: false, json: arguments.json };
    submit::run_job(job, &arguments.run, awaiting).await.map_err(|error| match error {
        // The job knows only the last part of the path.
        CommandError::Unjudged { reason, .. } => {
            CommandError::Unjudged { subject: path.display().to_string(), reason }
        }
        other => other,
    })
}

/// Derives a job's name from its file's: `claim-pi-1m` from `Pi 1M.txt.gz`.
fn job_name(file: &str) -> String {
    let stem = file.split('.').next().unwrap_or_default().to_ascii_lowercase();
    let words = stem.split(|sign: char| !sign.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    let mut name = ["claim"].into_iter().chain(words).collect::<Vec<_>>().join("-");
    name.truncate(NAME_BYTES_MAX);
    name
}
