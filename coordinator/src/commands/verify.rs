//! Implements `coordinator verify`, which checks a job's certificate, or has a cluster verify a file of digits.

use std::{
    fs::File,
    io::{self, Cursor, Read},
    path::Path,
    process::ExitCode,
};

use checker::verification::{self, CertificateCheck, RecheckScope, VerifyOptions};
use job::{
    Attachment, AttachmentData, JobSpec,
    claims::{Claim, SpelledConstant, WantedDigits},
    policy::Policy,
};
use record::certificate::{CERTIFICATE_FILE, carriage};
use user_files::{
    digit_file,
    job_file::{CheckedJob, with_format_path},
    kinds::claim_file,
    local_pieces::LocalPieces,
};
use wire::limits::NAME_BYTES_MAX;

use crate::{
    arguments::Verify,
    client::results_folder::VALUE_FILE,
    commands::submit,
    exit::{CommandError, DONE},
};

/// How messages and jobs name the file `-`.
const STANDARD_INPUT: &str = "/dev/stdin";

/// The beginning of standard input, which has been read to see what it holds.
struct PipedInput(Vec<u8>);

impl PipedInput {
    /// The reader of digits looks no farther to name a constant.
    const BYTES_MAX: u64 = 4 << 20;

    fn begin() -> Result<Self, CommandError> {
        let mut beginning = Vec::new();
        match io::stdin().take(Self::BYTES_MAX).read_to_end(&mut beginning) {
            Ok(0) => Err(CommandError::Input(
                "standard input is empty; pipe digits or a certificate into it".to_owned(),
            )),
            Ok(_) => Ok(Self(beginning)),
            Err(source) => Err(CommandError::File { action: "read", path: STANDARD_INPUT.into(), source }),
        }
    }

    fn whole(self) -> Box<dyn Read + Send> {
        // A terminal would wait for a second end of input.
        let has_ended = (self.0.len() as u64) < Self::BYTES_MAX;
        let beginning = Cursor::new(self.0);
        if has_ended { Box::new(beginning) } else { Box::new(beginning.chain(io::stdin())) }
    }
}

pub(super) async fn run(mut arguments: Verify) -> Result<ExitCode, CommandError> {
    let piped = (arguments.file == Path::new("-")).then(PipedInput::begin).transpose()?;
    if piped.is_some() {
        arguments.file = STANDARD_INPUT.into();
    }
    let certificate = arguments.file.join(CERTIFICATE_FILE);
    if certificate.is_file() {
        let value = arguments.file.join(VALUE_FILE);
        arguments.value = arguments.value.or(value.is_file().then_some(value));
        arguments.file = certificate;
    }
    if let Some(constant) = arguments.constant.clone().or_else(|| named_by_digits(&arguments, piped.as_ref()))
    {
        return Box::pin(submit_claim(arguments, constant, piped)).await;
    }
    if has_flags_of_claim(&arguments) {
        let path = arguments.file;
        if piped.is_none()
            && let Err(source) = File::open(&path)
        {
            return Err(CommandError::File { action: "read", path, source });
        }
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
    let options = VerifyOptions { file, value, trust, data, extract, recheck, is_quiet: json };
    let check = match piped {
        Some(piped) => CertificateCheck::of_stream(piped.whole(), &options),
        None => CertificateCheck::of(&options),
    };
    match check {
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

/// Returns the constant that the file's first digits name, unless a flag asks for a certificate. A named pipe is left
/// alone, because it cannot be read twice.
fn named_by_digits(arguments: &Verify, piped: Option<&PipedInput>) -> Option<SpelledConstant> {
    let Verify { file, value, trust, recheck, data, extract, .. } = arguments;
    if value.is_some() || extract.is_some() || !trust.is_empty() || *recheck || !data.is_empty() {
        return None;
    }
    // A report may show the first digits of a constant.
    let constant = match piped {
        Some(PipedInput(beginning)) if carriage::is_report(beginning) => return None,
        Some(PipedInput(beginning)) => digit_file::guess_constant(&beginning[..])?,
        None if file.is_file() && !is_report(file) => digit_file::guess_constant(File::open(file).ok()?)?,
        None => return None,
    };
    eprintln!("note: the first digits of {} name the constant {constant}", file.display());
    Some(SpelledConstant { constant, is_named_log: false })
}

fn is_report(path: &Path) -> bool {
    let mut beginning = Vec::new();
    let read = File::open(path).and_then(|file| file.take(PipedInput::BYTES_MAX).read_to_end(&mut beginning));
    read.is_ok() && carriage::is_report(&beginning)
}

fn has_flags_of_claim(arguments: &Verify) -> bool {
    let Verify { decimals, method, strict, all, run, .. } = arguments;
    let has_cluster = run.out.is_some()
        || run.brief
        || run.embedded
        || run.workers.is_some()
        || run.embedded_liar
        || !run.gpu.is_empty()
        || run.no_gpu;
    decimals.is_some() || method.is_some() || *strict || *all || has_cluster
}

/// Submits the claim that the file holds the constant.
async fn submit_claim(
    arguments: Verify,
    named: SpelledConstant,
    mut piped: Option<PipedInput>,
) -> Result<ExitCode, CommandError> {
    let SpelledConstant { constant, is_named_log } = named;
    let path = &arguments.file;
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let file = name.replace(|sign: char| sign.is_control() || matches!(sign, '\\' | ':'), "_");
    let file = if file.is_empty() { "digits".to_owned() } else { file };
    let claim = Claim {
        constant,
        is_named_log,
        file,
        decimals: arguments.decimals,
        method: arguments.method.unwrap_or_default(),
        is_strict: arguments.strict,
        wants_all: arguments.all,
        search_from: None,
    };
    let spec = JobSpec {
        name: job_name(&claim.file),
        description: String::new(),
        priority: job::Priority::Normal,
        work: claim.clone().into(),
        policy: Policy::default(),
        names_replicas: false,
    };
    let read = |_: Attachment<'_>, pieces: &mut LocalPieces| {
        let manifest = claim_file::describe(&claim, &claim_file::probe, |wanted| {
            let wanted = WantedDigits { is_guessed: arguments.constant.is_none(), ..wanted };
            match piped.take() {
                Some(piped) => claim_file::read_stream(piped.whole(), wanted, pieces),
                None => claim_file::read(path, wanted, pieces),
            }
        });
        with_format_path(path, manifest.map_err(Into::into)).map(AttachmentData::Text)
    };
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
