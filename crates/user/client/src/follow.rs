//! Follows a job to completion. Writes its results as soon as every task is decided, and finalises them when
//! the last ballots have arrived.

use std::{
    path::{Path, PathBuf},
    pin::pin,
    process::ExitCode,
    time::{Duration, Instant},
};

use job::{Assessment, GrowthWording};
use tempfile::TempDir;
use transport::Backoff;
use wire::{
    conclusion::Conclusion,
    ids::JobId,
    refusal::{Refusal, RefusalCode},
    status::{JobProgress, JobState},
};

use super::{
    Client, ProgressStream, ResultStream, ResultTiming,
    display::{Display, LINE_INTERVAL},
    held_value::HeldValue,
    job_file::{self, CheckedJob},
    job_name::short,
    report::BallotFiles,
    result::temp_file_error,
    results_folder::{self, JobPhase, PendingCertificate, ResultSource, ValueSummary, WrittenResults},
    summary,
};
use crate::exit::{CommandError, DONE, FALSE, INCOMPLETE, REFUSED};

/// The delay before requesting the results again. A coordinator that has decided every task may still be
/// fetching an outcome.
const RESULT_RETRY_DELAY: Duration = Duration::from_millis(250);

/// For a job with more tasks than this, the results are requested while it runs, so that most of them are
/// written by its end.
const FEW_TASKS_MAX: u64 = 10_000;

/// A job that this command has submitted.
pub struct OwnJob {
    pub job: CheckedJob,
    pub submitted_at: Instant,
}

/// How a command hands over the results of its job.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Delivery {
    /// The follower writes a folder, and prints a summary on standard output.
    Folder,
    /// The command prints a [`HeldValue`]. A folder stays only if the user has named one.
    Value,
}

struct TimedResults {
    written: WrittenResults,
    /// The job's elapsed time when they were first written.
    after: Duration,
}

/// Follows one job and writes its results.
pub struct Follower {
    id: JobId,
    /// `None` until the results arrive, unless this command submitted the job.
    job: Option<CheckedJob>,
    out: Option<PathBuf>,
    quiet: bool,
    ballot_files: BallotFiles,
    delivery: Delivery,
    /// Holds the results directory, if that is not to stay.
    scratch: Option<TempDir>,
    held: Option<HeldValue>,
    display: Display,
    /// The time at which this command submitted the job, or `None` if it did not.
    started: Option<Instant>,
    /// The results that were written once every task was decided.
    written: Option<TimedResults>,
    /// The results directory, once it has been written.
    folder: Option<PathBuf>,
    /// The conclusion, once it has been printed.
    told: Option<Conclusion>,
    /// Whether to try to fetch the results before the job is finished.
    is_early_possible: bool,
    /// Set once this command has seen the job that it submitted add a stage.
    growth: Option<&'static GrowthWording>,
    /// Whether a search of the job has shown a bound.
    has_bound: bool,
}

impl Follower {
    /// `own` is `None` unless this command submitted the job. Results go to `out`
    /// or to the default directory. With `quiet`, only the final JSON object is printed.
    pub fn new(id: JobId, own: Option<OwnJob>, out: Option<PathBuf>, quiet: bool) -> Self {
        let started = own.as_ref().map(|own| own.submitted_at);
        let job = own.map(|own| own.job);
        let display = Display::new(quiet);
        let written = None;
        let folder = None;
        Self {
            id,
            job,
            out,
            quiet,
            ballot_files: BallotFiles::All,
            delivery: Delivery::Folder,
            scratch: None,
            held: None,
            display,
            started,
            written,
            folder,
            told: None,
            is_early_possible: true,
            growth: None,
            has_bound: false,
        }
    }

    /// Chooses which result files have the ballots. By default all do.
    #[must_use]
    pub fn with_ballots_in(self, ballot_files: BallotFiles) -> Self {
        Self { ballot_files, ..self }
    }

    /// Replaces [`Delivery::Folder`].
    #[must_use]
    pub fn with_delivery(self, delivery: Delivery) -> Self {
        Self { delivery, ..self }
    }

    /// Takes the results of a finished job with [`Delivery::Value`].
    pub fn take_held(&mut self) -> Option<HeldValue> {
        self.held.take()
    }

    /// Prints a line above the progress bar.
    pub fn print_note(&self, text: &str) {
        self.display.print_note(text);
    }

    /// Stops showing progress. Returns the results directory, if it has been written and stays.
    pub fn detach(&self) -> Option<&Path> {
        self.display.finish();
        self.folder.as_deref().filter(|_| self.scratch.is_none())
    }

    /// Returns the words for the stages, if the job that this command submitted has begun to add some.
    pub fn growth(&self) -> Option<&'static GrowthWording> {
        self.growth
    }

    /// Returns whether a search of the job has shown a bound.
    pub fn has_bound(&self) -> bool {
        self.has_bound
    }

    /// Follows the job until it is finished and writes its results. Reconnects if the connection breaks.
    /// Cancel-safe: the directory holds either complete results or none.
    ///
    /// # Errors
    /// As [`Follower::finish`].
    pub async fn follow(&mut self, client: Client) -> Result<ExitCode, CommandError> {
        let watched = Box::pin(self.watch(client)).await;
        self.display.finish();
        self.finish(watched?).await
    }

    /// Writes the results of a finished job, or the bounds of a running one, and prints a summary.
    /// Reconnects if the connection breaks.
    ///
    /// # Errors
    /// If no coordinator answers, or the results cannot be written.
    pub async fn finish(&mut self, client: Client) -> Result<ExitCode, CommandError> {
        let (client, TimedResults { written, after }) =
            Box::pin(client.with_retry(async |client| Box::pin(self.write(client)).await, || {})).await?;
        if !self.quiet && self.delivery == Delivery::Folder {
            print!("{}", summary::to_text(&written, self.told.as_ref(), after));
        }
        client.close().await;

        match self.delivery {
            Delivery::Folder if self.quiet => println!("{}", summary::to_json(&written, after)),
            Delivery::Folder => print!("{}", summary::closing_text(&written)),
            Delivery::Value => {}
        }
        if written.report.status == JobState::Running {
            let id = short(self.id);
            eprintln!(
                "job {id} is still running or paused, so this is not its last result; `coordinator watch {id}` follows \
                 it, `coordinator resume {id}` ends a pause, and `coordinator abandon {id}` stops it"
            );
            // Scripts wait for the end of a job by this code.
            return Ok(ExitCode::from(REFUSED));
        }
        if let Some(assessment) = &written.assessment
            && let Some(reason) = assessment.refusal()
        {
            return Err(CommandError::Unjudged { subject: assessment.subject().to_owned(), reason });
        }
        let is_removed = matches!(written.value, ValueSummary::Removed(_));
        // The value is already final while dissenters are being corrected.
        let is_accepted = match written.report.status {
            JobState::Reconciled => !is_removed,
            JobState::Correcting => written.report.is_complete(),
            JobState::Running | JobState::Incomplete | JobState::Abandoned => false,
        };
        if self.delivery == Delivery::Value {
            let held = HeldValue::of(&written, after, self.scratch.is_none());
            self.held = Some(if is_accepted { held.accepted()? } else { held });
        }
        Ok(ExitCode::from(match written.assessment.as_deref().map(Assessment::is_right) {
            Some(Some(false)) => FALSE,
            None | Some(Some(true)) if is_accepted && !written.has_failed_items => DONE,
            _ => INCOMPLETE,
        }))
    }

    fn show(&mut self, progress: &JobProgress) {
        if self.growth.is_none()
            && let Some(job) = self.job.as_ref().filter(|job| progress.tasks > job.plan.tasks())
            && let Some(wording) = job.plan.growth_wording()
        {
            self.growth = Some(wording);
            self.print_note(wording.beginning);
        }
        self.has_bound |= progress.searches().any(|search| search.settled.is_some());
        self.display.show(progress);
    }

    fn plan(&self) -> Option<job::plan::Plan> {
        self.job.as_ref().map(|job| job.plan.clone())
    }

    async fn write(&mut self, client: &Client) -> Result<TimedResults, CommandError> {
        if let Some(finalised) = self.finalise(client).await? {
            return Ok(finalised);
        }
        match self.collect(client, JobPhase::Over, ResultTiming::Now).await {
            Err(CommandError::Refused(Refusal { code: RefusalCode::NotFinished, .. })) => {
                self.collect(client, JobPhase::Over, ResultTiming::Interim).await
            }
            collected => collected,
        }
    }

    async fn watch(&mut self, client: Client) -> Result<Client, CommandError> {
        let mut client = client;
        let mut backoff = Backoff::new();
        loop {
            let broken = match Box::pin(self.watch_once(&client)).await {
                Ok(()) => return Ok(client),
                Err(error) if error.is_broken() => error,
                Err(error) => return Err(error),
            };
            self.print_note("the connection to the coordinator broke; reconnecting");
            client = client.reconnect(&mut backoff, broken).await?;
            backoff.reset();
        }
    }

    async fn watch_once(&mut self, client: &Client) -> Result<(), CommandError> {
        let mut updates = client.progress(self.id).await?;
        let mut progress = updates.next().await?;
        while progress.state == JobState::Running && progress.tasks <= FEW_TASKS_MAX {
            self.show(&progress);
            update_within(LINE_INTERVAL, &mut updates, &mut progress).await?;
        }
        if progress.state == JobState::Running {
            progress = Box::pin(self.await_results(client, &mut updates, progress)).await?;
        }
        loop {
            self.show(&progress);
            if progress.state.is_over() {
                return Ok(());
            }
            let is_due = is_decided(&progress) && self.written.is_none() && self.is_early_possible;
            let is_refused = is_due && !self.collect_early(client).await?;
            let patience = if is_refused { RESULT_RETRY_DELAY } else { LINE_INTERVAL };
            update_within(patience, &mut updates, &mut progress).await?;
        }
    }

    /// Follows a job with many tasks until its results arrive, and writes them. After a failure they are
    /// requested again later.
    async fn await_results(
        &mut self,
        client: &Client,
        updates: &mut ProgressStream,
        mut progress: JobProgress,
    ) -> Result<JobProgress, CommandError> {
        let mut arriving = pin!(client.result_and_certificate(
            self.id,
            self.plan(),
            ResultTiming::WhenFinished,
            self.ballot_files
        ));
        let arrived = loop {
            self.show(&progress);
            tokio::select! {
                arrived = &mut arriving => break arrived,
                next = updates.next(), if !progress.state.is_over() => progress = next?,
                // An update that came too early for a line is shown now.
                () = tokio::time::sleep(LINE_INTERVAL) => {}
            }
        };
        if let Ok((stream, certificate)) = arrived {
            let phase = if progress.state.is_over() { JobPhase::Over } else { JobPhase::Decided };
            self.written = self.collect_arrived(client, stream, certificate, phase).await.ok();
        }
        Ok(progress)
    }

    /// Tries to write the results early. Returns `false` if the coordinator is not ready and the caller
    /// should retry.
    async fn collect_early(&mut self, client: &Client) -> Result<bool, CommandError> {
        match self.collect(client, JobPhase::Decided, ResultTiming::Now).await {
            Ok(written) => {
                self.written = Some(written);
                Ok(true)
            }
            Err(CommandError::Refused(_)) => Ok(false),
            // A broken connection shows up in the progress stream, or is reported when the job is finished.
            Err(error) if error.is_broken() => {
                self.is_early_possible = false;
                Ok(true)
            }
            Err(error) => Err(error),
        }
    }

    /// Writes the results and prints the answer.
    async fn collect(
        &mut self,
        client: &Client,
        phase: JobPhase,
        timing: ResultTiming,
    ) -> Result<TimedResults, CommandError> {
        let (stream, certificate) =
            client.result_and_certificate(self.id, self.plan(), timing, self.ballot_files).await?;
        self.collect_arrived(client, stream, certificate, phase).await
    }

    async fn collect_arrived(
        &mut self,
        client: &Client,
        mut stream: ResultStream,
        certificate: PendingCertificate,
        phase: JobPhase,
    ) -> Result<TimedResults, CommandError> {
        if self.delivery == Delivery::Value && self.out.is_none() {
            let scratch = tempfile::tempdir().map_err(temp_file_error)?;
            self.out = Some(self.scratch.insert(scratch).path().join("results"));
        }
        let job = match self.job.take() {
            Some(job) => job,
            None => job_file::of_result(&mut stream)?,
        };
        let job = self.job.insert(job);
        let folder = self.out.clone().unwrap_or_else(|| default_dir(&job.spec.name));
        let source = ResultSource {
            client,
            job: self.id,
            plan: &job.plan,
            file: job.file.as_deref(),
            with_outputs: true,
        };
        let written = results_folder::collect(source, stream, Some(certificate), &folder, phase).await?;
        if self.delivery == Delivery::Folder {
            self.display.print_result(&summary::answer_text(&written));
        }
        self.told = Some(written.printed_conclusion());
        self.folder = Some(written.folder.clone());
        // If this command did not submit the job, use the duration from the report.
        let took = Duration::try_from_secs_f64(written.report.elapsed_s).unwrap_or_default();
        Ok(TimedResults { written, after: self.started.map_or(took, |started| started.elapsed()) })
    }

    /// Finalises the results that were written early. Returns `None` if they must be written from scratch.
    async fn finalise(&mut self, client: &Client) -> Result<Option<TimedResults>, CommandError> {
        let (Some(TimedResults { written, after }), Some(job)) = (self.written.take(), &self.job) else {
            return Ok(None);
        };
        if written.report.status.is_over() {
            return Ok(Some(TimedResults { written, after }));
        }
        let (stream, certificate) =
            client.result_and_certificate(self.id, self.plan(), ResultTiming::Now, self.ballot_files).await?;
        let source = ResultSource {
            client,
            job: self.id,
            plan: &job.plan,
            file: job.file.as_deref(),
            with_outputs: true,
        };
        match results_folder::finalise(written, source, stream, certificate).await {
            Ok(finalised) => Ok(finalised.map(|written| TimedResults { written, after })),
            // There is no certificate. Writing from scratch reports that.
            Err(CommandError::Refused(_)) => Ok(None),
            Err(error) => Err(error),
        }
    }
}

/// Replaces `progress` with the next update, if one arrives in time.
async fn update_within(
    patience: Duration,
    updates: &mut ProgressStream,
    progress: &mut JobProgress,
) -> Result<(), CommandError> {
    if let Ok(next) = tokio::time::timeout(patience, updates.next()).await {
        *progress = next?;
    }
    Ok(())
}

/// Returns whether every task is decided and the job is waiting only for late ballots and corrections.
fn is_decided(progress: &JobProgress) -> bool {
    progress.state == JobState::Correcting && progress.closed() == progress.tasks
}

/// Returns the default results directory of a job.
pub fn default_dir(name: &str) -> PathBuf {
    // On Windows, a name such as `aux` is a device's.
    let folder = system::files::plain_path(name).unwrap_or_else(|| format!("job-{name}").into());
    Path::new("results").join(folder)
}
