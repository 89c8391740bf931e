//! A job on its way: its results are written as soon as every task is decided, and made final when the last votes are in.

use std::{
    path::{Path, PathBuf},
    pin::pin,
    process::ExitCode,
    time::{Duration, Instant},
};

use record::report::JobReport;
use transport::Backoff;
use wire::{
    names::JobId,
    status::{JobProgress, JobState},
};

use super::{
    Client, ProgressStream, ResultStream, Wanted,
    display::Display,
    job_file::{self, CheckedJob},
    results_folder::{self, Asked, Moment, Value, Written},
    summary,
};
use crate::exit::{CommandError, DONE, INCOMPLETE};

/// A coordinator that has decided every task may still fetch an outcome: after so long it is asked again for the results.
const RESULT_PAUSE: Duration = Duration::from_millis(250);

/// The results of a job with more tasks are asked for while it runs, so that most of them are written by its end.
const FEW_TASKS_MAX: u64 = 10_000;

/// A job that a command follows.
pub struct Follower {
    id: JobId,
    /// What it is; where the command did not submit it, that comes with its results.
    job: Option<CheckedJob>,
    out: Option<PathBuf>,
    quiet: bool,
    display: Display,
    /// When the command submitted it.
    started: Option<Instant>,
    /// What was written when every task was decided, and how long that took.
    written: Option<(Written, Duration)>,
    /// The folder that holds results by now.
    folder: Option<PathBuf>,
    /// Whether results may be had before the job is over.
    is_early_possible: bool,
}

impl Follower {
    /// `submitted` is the job where the command submitted it, and when. Results go to `out`, or to the usual folder. With
    /// `quiet` nothing is said but the JSON object at the end.
    pub fn new(
        id: JobId,
        submitted: Option<(CheckedJob, Instant)>,
        out: Option<PathBuf>,
        quiet: bool,
    ) -> Self {
        let (job, started) = submitted.unzip();
        let (display, written, folder) = (Display::new(quiet), None, None);
        Self { id, job, out, quiet, display, started, written, folder, is_early_possible: true }
    }

    /// Says something beside the progress.
    pub fn say(&self, text: &str) {
        self.display.say(text);
    }

    /// Stops showing progress. Gives the folder with the results, where some are written.
    pub fn leave(&self) -> Option<&Path> {
        self.display.finish();
        self.folder.as_deref()
    }

    /// Follows the job until it is over, and writes what came out; a connection that breaks is made anew. May be dropped at any
    /// moment: then whole results are in the folder, or none.
    ///
    /// # Errors
    /// As [`Follower::finish`].
    pub async fn follow(&mut self, client: Client) -> Result<ExitCode, CommandError> {
        let watched = self.watch(client).await;
        self.display.finish();
        self.finish(watched?).await
    }

    /// Writes the results of a job that is over, and says what they are worth; a connection that breaks is made anew.
    ///
    /// # Errors
    /// If no coordinator answers, or the results cannot be written.
    pub async fn finish(&mut self, client: Client) -> Result<ExitCode, CommandError> {
        let (client, (written, after)) =
            Box::pin(client.surely(async |client| self.write(client).await, || {})).await?;
        client.close().await;
        summary::print(&written, after, self.quiet);
        let is_removed = matches!(written.value, Value::Removed(_));
        let JobReport { accepted, tasks, status, .. } = &written.report;
        // While dissenters are still corrected, the value stands.
        let is_accepted = match status {
            JobState::Reconciled => !is_removed,
            JobState::Correcting => accepted == tasks,
            JobState::Running | JobState::Incomplete | JobState::Abandoned => false,
        };
        Ok(ExitCode::from(if is_accepted && !written.has_refused_runs { DONE } else { INCOMPLETE }))
    }

    fn plan(&self) -> Option<job::plan::Plan> {
        self.job.as_ref().map(|job| job.plan.clone())
    }

    async fn write(&mut self, client: &Client) -> Result<(Written, Duration), CommandError> {
        match self.renew(client).await? {
            Some(renewed) => Ok(renewed),
            None => self.collect(client, Moment::Over).await,
        }
    }

    async fn watch(&mut self, client: Client) -> Result<Client, CommandError> {
        let (mut client, mut backoff) = (client, Backoff::new());
        loop {
            let broken = match self.watch_once(&client).await {
                Ok(()) => return Ok(client),
                Err(error) if error.is_broken() => error,
                Err(error) => return Err(error),
            };
            self.say("the connection to the coordinator broke; reconnecting");
            client = client.reconnect(&mut backoff, broken).await?;
            backoff.reset();
        }
    }

    async fn watch_once(&mut self, client: &Client) -> Result<(), CommandError> {
        let mut told = client.progress(self.id).await?;
        let mut progress = told.next().await?;
        while progress.state == JobState::Running && progress.tasks <= FEW_TASKS_MAX {
            self.display.show(&progress);
            progress = told.next().await?;
        }
        if progress.state == JobState::Running {
            progress = Box::pin(self.await_results(client, (&mut told, progress))).await?;
        }
        loop {
            self.display.show(&progress);
            if progress.state.is_over() {
                return Ok(());
            }
            let is_due = is_decided(&progress) && self.written.is_none() && self.is_early_possible;
            if !is_due || self.collect_early(client).await? {
                progress = told.next().await?;
            } else if let Ok(next) = tokio::time::timeout(RESULT_PAUSE, told.next()).await {
                progress = next?;
            }
        }
    }

    /// Follows a job of many tasks until it has results, and writes them. Where that fails, they are asked for again later.
    async fn await_results(
        &mut self,
        client: &Client,
        (told, mut progress): (&mut ProgressStream, JobProgress),
    ) -> Result<JobProgress, CommandError> {
        let mut arriving = pin!(client.result_and_certificate(self.id, self.plan(), Wanted::AtItsEnd));
        let arrived = loop {
            self.display.show(&progress);
            tokio::select! {
                arrived = &mut arriving => break arrived,
                next = told.next(), if !progress.state.is_over() => progress = next?,
            }
        };
        if let Ok(arrived) = arrived {
            let moment = if progress.state.is_over() { Moment::Over } else { Moment::Decided };
            self.written = self.collect_arrived(client, arrived, moment).await.ok();
        }
        Ok(progress)
    }

    /// Writes the results if the coordinator gives them already.
    async fn collect_early(&mut self, client: &Client) -> Result<bool, CommandError> {
        match self.collect(client, Moment::Decided).await {
            Ok(written) => {
                self.written = Some(written);
                Ok(true)
            }
            Err(CommandError::Refused(_)) => Ok(false),
            // What broke is seen by whoever waits for progress, or told when the job is over.
            Err(error) if error.is_broken() => {
                self.is_early_possible = false;
                Ok(true)
            }
            Err(error) => Err(error),
        }
    }

    /// Writes the results, and says what the value is.
    async fn collect(
        &mut self,
        client: &Client,
        moment: Moment,
    ) -> Result<(Written, Duration), CommandError> {
        let arriving = client.result_and_certificate(self.id, self.plan(), Wanted::Now).await?;
        self.collect_arrived(client, arriving, moment).await
    }

    async fn collect_arrived(
        &mut self,
        client: &Client,
        (mut stream, certificate): (ResultStream, Asked),
        moment: Moment,
    ) -> Result<(Written, Duration), CommandError> {
        let job = match self.job.take() {
            Some(job) => job,
            None => job_file::of_result(&mut stream)?,
        };
        let job = self.job.insert(job);
        let folder = self.out.clone().unwrap_or_else(|| default_folder(&job.spec.name));
        let planned = (&job.plan, job.file.as_deref());
        let written =
            results_folder::collect((client, self.id), (stream, certificate), planned, (&folder, moment))
                .await?;
        self.display.tell(&summary::value_text(&written));
        self.folder = Some(written.folder.clone());
        // Whoever did not wait from the beginning is told how long the job took.
        let took = Duration::try_from_secs_f64(written.report.elapsed_s).unwrap_or_default();
        Ok((written, self.started.map_or(took, |started| started.elapsed())))
    }

    /// Makes final what was written when every task was decided; none where all of it is to be written.
    async fn renew(&mut self, client: &Client) -> Result<Option<(Written, Duration)>, CommandError> {
        let (Some((written, after)), Some(job)) = (self.written.take(), &self.job) else { return Ok(None) };
        if written.report.status.is_over() {
            return Ok(Some((written, after)));
        }
        let arriving = client.result_and_certificate(self.id, self.plan(), Wanted::Now).await?;
        let planned = (&job.plan, job.file.as_deref());
        match results_folder::renew(written, (client, self.id), arriving, planned).await {
            Ok(renewed) => Ok(renewed.map(|written| (written, after))),
            // Without a certificate: that is said where all of it is written.
            Err(CommandError::Refused(_)) => Ok(None),
            Err(error) => Err(error),
        }
    }
}

/// Whether a job that goes on waits for nothing but votes that change no verdict.
fn is_decided(progress: &JobProgress) -> bool {
    progress.state == JobState::Correcting && progress.accepted + progress.unaccepted == progress.tasks
}

/// Where results go if the user does not say.
pub fn default_folder(name: &str) -> PathBuf {
    Path::new("results").join(name)
}
