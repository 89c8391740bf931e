//! Runs the jobs of a screening, and keeps their results.
//!
//! Without `--idle` there is one job. An idle screening goes on with another job when one has ended: after a day, at a
//! new fault, or because the workers have changed. All jobs write the same folder. Only a result that first shows a
//! unit to fail is kept beside it.

use std::{
    collections::BTreeSet,
    io::{self, IsTerminal as _},
    path::PathBuf,
    sync::Arc,
    time::{Duration, Instant, SystemTime},
};

use cli::screening::FindingsFormat;
use job::{
    AttachmentData,
    fleet_screening::ScreeningTexts,
    screening::{ListedWorker, SCREENING_MS_DEFAULT, ScreeningFindings, ScreeningPeriod, WorkerPresence},
};
use record::report::JobReport;
use tokio_util::sync::CancellationToken;
use wire::{domain::Engine, identity::NodeId, ids::JobId, status::JobState, thousands::counted, unit::Unit};

use super::{
    connection::LastingConnection,
    error::ScreenError,
    listing,
    watching::{ScreeningWatch, WorkerListing},
    workload::LoadedWorkload,
};
use crate::{
    arguments::Screen,
    client::{
        Target,
        display::Display,
        follow::default_dir,
        job_file::CheckedJob,
        job_name::short,
        nonce::nonce,
        results_folder::{self, WrittenResults},
    },
    exit::CommandError,
};

/// The longest job of an idle screening.
const IDLE_JOB_MAX: Duration = Duration::from_hours(24);
/// The least time between the starts of two jobs. It doubles while jobs end at once, so that they cannot fill the
/// ledger.
const SPACING_MIN: Duration = Duration::from_secs(1);
const SPACING_MAX: Duration = Duration::from_mins(10);

/// What the command must know of a series, however that ends.
#[derive(Debug, Default)]
pub(super) struct SeriesProgress {
    /// The job that is not over yet.
    pub(super) running: Option<JobId>,
    /// The findings of all finished jobs.
    pub(super) findings: Option<ScreeningFindings>,
    /// Says where the last results are.
    pub(super) written_note: Option<String>,
}

pub(super) struct ScreeningSeries<'a> {
    arguments: &'a Screen,
    workload: Option<LoadedWorkload>,
    connection: LastingConnection,
    /// Cancelled if the user wants the report now.
    finishing: CancellationToken,
    folder: PathBuf,
    /// The report in the folder, if the next one may replace it.
    replaceable: Option<JobReport>,
    failed_units: BTreeSet<(NodeId, Unit)>,
}

/// A job that is over.
struct FinishedScreening {
    findings: ScreeningFindings,
    state: JobState,
}

impl<'a> ScreeningSeries<'a> {
    pub(super) async fn connect(
        arguments: &'a Screen,
        target: &Target,
        finishing: CancellationToken,
    ) -> Result<Self, CommandError> {
        let folder = arguments.out.clone().unwrap_or_else(|| default_dir(job_name(arguments)));
        results_folder::check(&folder)?;
        let workload = arguments.job.as_deref().map(LoadedWorkload::read).transpose()?;
        let connection =
            LastingConnection::open(target, whole_duration(arguments), finishing.clone()).await?;
        Ok(Self {
            arguments,
            workload,
            connection,
            finishing,
            folder,
            replaceable: None,
            failed_units: BTreeSet::new(),
        })
    }

    pub(super) async fn run(mut self, progress: &mut SeriesProgress) -> Result<(), ScreenError> {
        let ended = if self.arguments.idle {
            self.run_idle(progress).await
        } else {
            let finished = self.run_job(whole_duration(self.arguments), progress).await;
            finished.map(|finished| progress.findings = Some(finished.findings))
        };
        self.connection.close().await;
        ended
    }

    async fn run_idle(&mut self, progress: &mut SeriesProgress) -> Result<(), ScreenError> {
        let began = Instant::now();
        let whole = whole_duration(self.arguments);
        let left = || whole.saturating_sub(began.elapsed());
        let mut spacing = SPACING_MIN;
        loop {
            let job_began = Instant::now();
            let started = SystemTime::now();
            match self.run_job(left().min(IDLE_JOB_MAX), progress).await {
                Ok(FinishedScreening { findings, state }) => {
                    let is_last = state == JobState::Abandoned || self.is_over(left());
                    if !is_last {
                        self.print_interim(&findings, started);
                    }
                    progress.findings = Some(findings.after(progress.findings.take()));
                    if is_last {
                        return Ok(());
                    }
                }
                // The workers may return.
                Err(error) if error.is_lack_of_workers() && progress.findings.is_some() => {
                    eprintln!("warning: {error}; waiting");
                }
                Err(error) => return Err(error),
            }
            if job_began.elapsed() >= SPACING_MAX {
                spacing = SPACING_MIN;
            }
            let pause = spacing.saturating_sub(job_began.elapsed()).min(left());
            self.finishing.run_until_cancelled(tokio::time::sleep(pause)).await;
            spacing = (2 * spacing).min(SPACING_MAX);
            if self.is_over(left()) {
                return Ok(());
            }
        }
    }

    fn is_over(&self, left: Duration) -> bool {
        left < SPACING_MIN || self.finishing.is_cancelled() || !cli::output::is_open()
    }

    /// A screening with an end prints one report, so that a script can read it.
    fn print_interim(&self, findings: &ScreeningFindings, started: SystemTime) {
        match self.arguments.duration {
            Some(_) => eprintln!("{}", findings.headline()),
            None => print!("{}", self.arguments.format.format().render(findings, started)),
        }
    }

    async fn run_job(
        &mut self,
        duration: Duration,
        progress: &mut SeriesProgress,
    ) -> Result<FinishedScreening, ScreenError> {
        let arguments = self.arguments;
        let names = arguments.names.as_ref();
        let workers = self.connection.call(async |client| listing::matching(client, names).await).await?;
        require_ready(&workers, arguments)?;
        let screened = self.with_screened_units(workers.clone());
        let job = screening_job(arguments, duration, &screened, self.workload.as_ref())?;
        let nonce = nonce().map_err(CommandError::Runtime)?;
        let id = self.connection.call(async |client| client.submit_job(0, &job, nonce).await).await?;
        progress.running = Some(id);
        let is_quiet = arguments.format.format() != FindingsFormat::Text;
        if !is_quiet {
            eprintln!("{}", announcement(id, &screened, duration));
        }
        // A log would get a line whenever an idle screening yields.
        let display = Display::new(is_quiet || arguments.idle && !io::stderr().is_terminal());
        let listed = arguments.idle.then_some(WorkerListing { names, workers: &workers });
        let mut watch = ScreeningWatch::new(id, display, &self.finishing, listed);
        let state = self.connection.call(async |client| watch.until_over(client).await).await?;
        progress.running = None;
        let folder = &self.folder;
        let written =
            self.connection.call(async |client| Box::pin(client.results_into(id, folder)).await).await?;
        let findings = written.assessment.as_deref().and_then(ScreeningFindings::in_assessment).cloned();
        let findings = findings.ok_or_else(|| ScreenError::NoFindings(folder.display().to_string()))?;
        progress.written_note = (!is_quiet).then(|| format!("written: {}", folder.display()));
        self.tidy(written, &findings);
        Ok(FinishedScreening { findings, state })
    }

    /// Leaves the cards out if the user's job has nothing for them.
    fn with_screened_units(&self, mut workers: Vec<ListedWorker>) -> Vec<ListedWorker> {
        if self.workload.as_ref().is_some_and(|workload| !workload.uses_cards) {
            for worker in &mut workers {
                worker.units.retain(|identity| identity.unit.engine() == Engine::Cpu);
            }
        }
        workers
    }

    /// Removes the result of this series' last job, unless it showed a new fault.
    fn tidy(&mut self, written: WrittenResults, findings: &ScreeningFindings) {
        if let Some(aside) = &written.moved_aside {
            let is_removed =
                self.replaceable.as_ref().is_some_and(|report| results_folder::remove(aside, report));
            if !is_removed && self.arguments.format.format() == FindingsFormat::Text {
                eprintln!("an earlier result was moved to {}", aside.display());
            }
        }
        let known = self.failed_units.len();
        let failed = findings.units().filter(|(_, unit)| unit.fails_its_machine());
        self.failed_units.extend(
            failed.filter_map(|(machine, unit)| Some((machine.worker.as_ref()?.key, unit.identity.unit))),
        );
        self.replaceable = (self.failed_units.len() == known).then_some(written.report);
    }
}

/// The time of all jobs together.
fn whole_duration(arguments: &Screen) -> Duration {
    let default = if arguments.idle { Duration::MAX } else { Duration::from_millis(SCREENING_MS_DEFAULT) };
    arguments.duration.unwrap_or(default)
}

fn job_name(arguments: &Screen) -> &'static str {
    if arguments.idle { "idle-screening" } else { "screening" }
}

fn require_ready(workers: &[ListedWorker], arguments: &Screen) -> Result<(), ScreenError> {
    let count = |presence| workers.iter().filter(|worker| worker.presence == presence).count();
    match &arguments.names {
        _ if count(WorkerPresence::Ready) > 0 => Ok(()),
        _ if !workers.is_empty() => Err(ScreenError::NobodyReady {
            disconnected: count(WorkerPresence::Disconnected),
            too_old: count(WorkerPresence::TooOld),
        }),
        Some(names) => Err(ScreenError::NoMatch(names.to_string())),
        None => Err(ScreenError::NoWorkers),
    }
}

/// Writes the job for these workers. Without `--seed`, each job has other operands.
fn screening_job(
    arguments: &Screen,
    duration: Duration,
    workers: &[ListedWorker],
    workload: Option<&LoadedWorkload>,
) -> Result<CheckedJob, CommandError> {
    let milliseconds = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
    let period = ScreeningPeriod {
        duration_ms: milliseconds(duration),
        wait_ms: milliseconds(arguments.wait),
        is_idle: arguments.idle,
    };
    let seed = arguments.seed.map_or_else(getrandom::u32, Ok);
    let seed = seed.map_err(|error| CommandError::Runtime(io::Error::other(error)))?;
    let mut texts = ScreeningTexts::new(job_name(arguments), seed, period, workers);
    if let Some(loaded) = workload {
        texts = texts.with_workload(&loaded.workload);
    }
    let attached = |_: job::Attachment<'_>, _: &mut _| Ok(AttachmentData::Text(texts.workers.clone()));
    let job = CheckedJob::check(&texts.job_file, "the screening", cli::output::tell, attached)?;
    Ok(CheckedJob { pieces: workload.map_or_else(Arc::default, |loaded| Arc::clone(&loaded.pieces)), ..job })
}

fn announcement(job: JobId, workers: &[ListedWorker], duration: Duration) -> String {
    let ready = || workers.iter().filter(|worker| worker.presence == WorkerPresence::Ready);
    let units: usize = ready().map(|worker| worker.units.len()).sum();
    let seconds = (duration + Duration::from_millis(500)).as_secs();
    let rounded = if seconds == 0 { duration } else { Duration::from_secs(seconds) };
    format!(
        "job {} screens {} of {} for {}; Ctrl-C ends it with a report",
        short(job),
        counted(units as u64, "unit"),
        counted(ready().count() as u64, "worker"),
        humantime::format_duration(rounded)
    )
}
