//! Implements `coordinator ask`: submits one expression or a table of values, and prints its verdict, the ballots and the elapsed
//! time.

use std::{
    fs,
    io::IsTerminal,
    process::ExitCode,
    time::{Duration, Instant},
};

use cli::interrupted;
use job::policy::Policy;
use rug::{Integer, Rational};
use tokio::sync::watch;
use transport::Backoff;
use wire::{
    conclusion::{Conclusion, ConclusionKind, UNDECIDED_LEAD},
    idle_card::IdleCardCause,
    ids::JobId,
    limits::VALUE_DIGITS_MAX,
    status::JobProgress,
};

use super::session::{self, Destination};
use crate::{
    arguments::Ask,
    client::{
        Client, Target,
        ballot_table::ballot_lines,
        digits_request::{self, SUGGESTED_DECIMALS},
        display::Display,
        headline::in_colour,
        question::{self, Answered, PosedQuestion},
        report_page::PAGE_FILE,
        results_folder::{self, WrittenResults},
        summary::{self, vote_status},
        value_table::TABLE_FILE,
    },
    embedded::{EmbeddedCluster, EmbeddedConfig, GpuUse},
    exit::{CommandError, DONE, FALSE, NEITHER},
};

const BALLOTS_SHOWN_MAX: usize = 12;

/// Progress is shown only after a question has run this long.
const PROGRESS_DELAY: Duration = Duration::from_secs(1);

/// Runs `ask`. Any error exits with the code for neither true nor false.
pub(super) async fn run(mut arguments: Ask) -> ExitCode {
    match Box::pin(ask(&mut arguments)).await {
        Ok(code) => ExitCode::from(code),
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::from(NEITHER)
        }
    }
}

/// Runs `step`, or returns `Interrupted` on Ctrl-C.
async fn interruptible<T>(step: impl Future<Output = Result<T, CommandError>>) -> Result<T, CommandError> {
    tokio::select! {
        result = step => result,
        () = interrupted() => Err(CommandError::Interrupted),
    }
}

fn posed(arguments: &Ask) -> PosedQuestion<'_> {
    PosedQuestion { expression: &arguments.expression, work: arguments.work, digits: arguments.digits }
}

async fn ask(arguments: &mut Ask) -> Result<u8, CommandError> {
    let notes;
    (arguments.expression, notes) = question::read(&arguments.expression)?;
    for note in notes {
        eprintln!("note: {note}");
    }
    arguments.out.as_deref().map_or(Ok(()), results_folder::check)?;
    let reason =
        match interruptible(Destination::find(&arguments.reach, arguments.embedded, arguments.json)).await? {
            Destination::Cluster(found) => {
                let (target, client) = *found;
                return ask_on(&target, client, arguments).await;
            }
            Destination::Embedded(reason) => reason,
        };
    if !arguments.json {
        session::announce_embedded(reason.as_deref(), "3 workers");
    }
    let gpus = if arguments.no_gpu {
        GpuUse::Closed(IdleCardCause::SwitchedOff)
    } else {
        let job = posed(arguments).checked_job()?;
        GpuUse::for_job(&job.plan, &job.spec.policy, arguments.preference.prefer_gpu)
    };
    let config = EmbeddedConfig {
        gpus,
        gpu_choices: arguments.gpu.clone(),
        gpu_driving: arguments.preference.driving,
        ..EmbeddedConfig::of(3)
    };
    let cluster = interruptible(EmbeddedCluster::start(config)).await?;
    let result = ask_on(&cluster.target(), None, arguments).await;
    cluster.stop().await;
    result
}

/// Submits the question and waits for the answer, reusing `client` if it is given. If the connection breaks,
/// for example during a coordinator restart, the question is resubmitted. At worst it is then computed twice.
async fn ask_on(target: &Target, client: Option<Client>, arguments: &Ask) -> Result<u8, CommandError> {
    let client = match client {
        Some(client) => client,
        None => interruptible(Client::connect(target)).await?,
    };
    let started = Instant::now();
    let report_disconnect = || {
        if !arguments.json {
            eprintln!("the connection to the coordinator broke; asking again");
        }
    };
    let mut client = client;
    let mut backoff = Backoff::new();
    let latest = watch::Sender::new(None);
    let answered = loop {
        match interruptible(answer(&client, arguments, &latest)).await {
            Err(error) if client.has_broken() && !matches!(error, CommandError::Interrupted) => {
                report_disconnect();
                client = interruptible(client.reconnect(&mut backoff, error)).await?;
            }
            answered => break answered,
        }
    };
    let result = match answered {
        Ok(answered) => interruptible(deliver(&client, arguments, &answered, started.elapsed())).await,
        Err(CommandError::Interrupted) => {
            let latest = latest.borrow().clone();
            keep_bound(&client, arguments, latest).await
        }
        Err(error) => Err(error),
    };
    // After Ctrl-C, closing the connection makes the coordinator abandon the question.
    client.close().await;
    result
}

/// The job of the question, and how far it has come.
#[derive(Clone)]
struct QuestionProgress {
    job: JobId,
    progress: JobProgress,
}

/// Shows the progress of a slow question until it finishes.
async fn show_progress(client: &Client, mut latest: watch::Receiver<Option<QuestionProgress>>, quiet: bool) {
    tokio::time::sleep(PROGRESS_DELAY).await;
    if !quiet {
        session::note_lack_of_workers(client, Policy::default().quorum).await;
    }
    let mut display = Display::new(quiet);
    while latest.changed().await.is_ok() {
        if let Some(QuestionProgress { progress, .. }) = &*latest.borrow_and_update() {
            display.show(progress);
        }
    }
}

async fn answer(
    client: &Client,
    arguments: &Ask,
    latest: &watch::Sender<Option<QuestionProgress>>,
) -> Result<Answered, CommandError> {
    let updates = latest.subscribe();
    let update = |job, progress: &JobProgress| {
        latest.send_replace(Some(QuestionProgress { job, progress: progress.clone() }));
    };
    let mut pending = Box::pin(question::ask(client, 0, posed(arguments), update));
    tokio::select! {
        answered = &mut pending => answered,
        () = show_progress(client, updates, arguments.json) => pending.await,
    }
}

/// Prints the answer, writes the folder of `--out`, and returns the exit code.
async fn deliver(
    client: &Client,
    arguments: &Ask,
    answered: &Answered,
    elapsed: Duration,
) -> Result<u8, CommandError> {
    let elapsed_ms = elapsed.as_secs_f64() * 1e3;
    match &answered.table {
        _ if arguments.json => println!("{}", answered.to_json(&arguments.expression, elapsed_ms)),
        Some(_) => show_table(answered, elapsed_ms),
        None => show(arguments, answered, elapsed_ms),
    }
    if let Some(folder) = &arguments.out {
        let written = Box::pin(client.results_into(answered.job, folder)).await?;
        if answered.table.is_some() {
            let path = folder.join(TABLE_FILE);
            fs::write(&path, &answered.answer).map_err(|source| CommandError::File {
                action: "write",
                path,
                source,
            })?;
        }
        if !arguments.json {
            name_folder(&written);
        }
    }
    Ok(match (answered.counts.true_count, answered.counts.false_count, answered.counts.total()) {
        _ if answered.table.is_some() => NEITHER,
        (1, 0, 1) => DONE,
        (0, 1, 1) => FALSE,
        _ => NEITHER,
    })
}

/// Says what an interrupted search has settled, and writes its proof to the folder of `--out`. Returns the exit code if it
/// has written that.
async fn keep_bound(
    client: &Client,
    arguments: &Ask,
    latest: Option<QuestionProgress>,
) -> Result<u8, CommandError> {
    let Some(QuestionProgress { job, progress: JobProgress { search: Some(search), .. } }) = latest else {
        return Err(CommandError::Interrupted);
    };
    let Some(folder) = arguments.out.as_ref().filter(|_| search.settled.is_some()) else {
        let advice = arguments
            .out
            .is_none()
            .then_some("; `--out DIR` or `coordinator submit` would keep a proof of that");
        eprintln!("{}{}", search.describe(), advice.unwrap_or_default());
        return Err(CommandError::Interrupted);
    };
    let written = Box::pin(client.interim_results_into(job, folder)).await?;
    eprintln!("interrupted; {}", written.conclusion.sentence);
    name_folder(&written);
    Ok(NEITHER)
}

fn name_folder(written: &WrittenResults) {
    eprintln!("written: {}", written.folder.join(PAGE_FILE).display());
    if let Some(aside) = &written.moved_aside {
        eprintln!("an earlier result was moved to {}", aside.display());
    }
}

/// Returns an explanatory line for a value that is hard to read: a fraction, a long number, a rounded number, or a
/// number near zero.
fn explanation(answer: &str) -> Option<String> {
    if answer == "0…" {
        return Some(
            "`0…` is zero in every digit computed; digits alone cannot prove that a value is exactly 0"
                .to_owned(),
        );
    }
    if answer.contains('≈') && !answer.starts_with("refused") {
        return Some(
            "`≈` marks a rounded number: the value could not be told from it, and may lie just above or below it"
                .to_owned(),
        );
    }
    let exponent = answer.split_once("…e").and_then(|(_, exponent)| exponent.parse::<u64>().ok());
    if let Some(exponent) = exponent.filter(|exponent| *exponent >= u64::from(VALUE_DIGITS_MAX)) {
        let digits = exponent + 1;
        let digits_max = VALUE_DIGITS_MAX;
        return Some(format!(
            "it has {digits} digits before the point, and an answer holds {digits_max}; for all digits of a whole number x, ask \
                 `(x) % 10^{digits_max}`, `(x) // 10^{digits_max} % 10^{digits_max}` and so on, and pad each part with leading zeros"
        ));
    }
    let fraction: Rational = answer.parse().ok().filter(|_| answer.contains('/'))?;
    Some(format!("{answer} = {}", decimals(&fraction)))
}

/// Formats a fraction truncated to twelve significant digits, with at least two decimals.
fn decimals(fraction: &Rational) -> String {
    const SIGNIFICANT: u32 = 12;
    let threshold = Integer::from(10_u64.pow(SIGNIFICANT - 1)) * fraction.denom();
    let mut scaled = fraction.numer().clone().abs() * 100_u32;
    let mut places = 2;
    while scaled != 0 && scaled < threshold {
        scaled *= 10;
        places += 1;
    }
    let (digits, remainder) = scaled.div_rem(fraction.denom().clone());
    let mut text = format!("{digits:0>width$}", width = places + 1);
    text.insert(text.len() - places, '.');
    format!("{}{text}{}", if *fraction < 0 { "-" } else { "" }, if remainder == 0 { "" } else { "…" })
}

/// Returns whether an answer is a real number that has more digits.
fn is_cut_real(answer: &str) -> bool {
    let is_of_number = |sign: char| sign.is_ascii_digit() || matches!(sign, '-' | '.' | '…' | 'e');
    answer.contains('.') && answer.contains('…') && answer.chars().all(is_of_number)
}

/// Prints only the two columns on standard output, so that it can be saved as a b-file.
fn show_table(answered: &Answered, elapsed_ms: f64) {
    print!("{}", answered.answer);
    let Conclusion { kind, sentence, remarks, .. } = &answered.conclusion;
    // A table of truths may well have false ones.
    let has_gaps = matches!(kind, ConclusionKind::PartlyFailed | ConclusionKind::Undecided);
    for line in has_gaps.then_some(sentence).into_iter().chain(remarks) {
        eprintln!("note: {line}");
    }
    eprintln!("vote: {}, after {elapsed_ms:.1} ms", vote_status(&answered.report));
    for dissenter in &answered.report.dissenters {
        eprintln!("{}", summary::dissenter_text(dissenter));
    }
    eprintln!("{}", summary::cards_and_worth(&answered.report));
}

fn show(arguments: &Ask, answered: &Answered, elapsed_ms: f64) {
    let conclusion = &answered.conclusion;
    let would_mislead = conclusion.lead.as_deref() == Some(UNDECIDED_LEAD);
    // What counts as true is no warning.
    let colour = if conclusion.presumed == Some(true) { ConclusionKind::Value } else { conclusion.kind };
    println!("{}", in_colour(colour, if would_mislead { &conclusion.sentence } else { &answered.answer }));
    let explained = match conclusion.kind {
        ConclusionKind::Undecided => (!would_mislead).then(|| conclusion.sentence.clone()),
        _ => explanation(&answered.answer),
    };
    for line in explained.iter().chain(&conclusion.remarks) {
        if std::io::stdout().is_terminal() {
            println!("  {line}");
        } else {
            // Scripts read standard output.
            eprintln!("note: {line}");
        }
    }
    let report = &answered.report;
    println!("vote: {}, after {elapsed_ms:.1} ms", vote_status(report));
    let ballots = ballot_lines(&report.verdicts, &[]);
    for line in ballots.iter().take(BALLOTS_SHOWN_MAX) {
        println!("{line}");
    }
    if ballots.len() > BALLOTS_SHOWN_MAX {
        println!("  and further ballots, which --json lists");
    }
    println!("{}", summary::cards_and_worth(report));
    if arguments.digits.is_none()
        && is_cut_real(&answered.answer)
        && let Some(constant) = digits_request::constant_in(&arguments.expression)
    {
        eprintln!("note: {}", digits_request::advice(&constant, SUGGESTED_DECIMALS));
    }
}
