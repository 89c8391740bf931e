//! Which job the user means, and what jobs are called before the user.

use wire::{message::JobMatch, names::JobId, status::JobStatus};

use super::Client;
use crate::exit::CommandError;

/// What a job is wanted for, where several have the name that the user gave.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// To follow it: the newest that runs.
    Watch,
    /// Its results: the newest that is over.
    Result,
    /// To stop, pause or resume it: the only one that runs.
    Abandon,
    /// To remove its value: the only one that is over.
    Forget,
}

/// The job that the user means by its name, its id, or the first digits of that.
///
/// # Errors
/// If the coordinator does not answer, or the text does not name one job.
pub async fn find(client: &Client, text: &str, purpose: Purpose) -> Result<JobId, CommandError> {
    if let Some(job) = JobId::from_hex(text) {
        return Ok(job);
    }
    let jobs = client.jobs().await?;
    let mut named: Vec<&JobStatus> = jobs.iter().filter(|status| status.name == text).collect();
    if named.is_empty() {
        let mut ids = jobs
            .iter()
            .map(|status| status.job)
            .filter(|job| !text.is_empty() && job.to_string().starts_with(text));
        return choose(text, JobMatch::IdPrefix { count: ids.clone().count() as u64, first: ids.next() });
    }
    named.sort_by_key(|status| status.age_ms);
    let is_wanted_over = matches!(purpose, Purpose::Result | Purpose::Forget);
    let is_fit = |status: &&&JobStatus| status.progress.state.is_over() == is_wanted_over;
    let fit: Vec<&JobStatus> = named.iter().filter(is_fit).copied().collect();
    match (purpose, &fit[..]) {
        (Purpose::Abandon, []) => Err(CommandError::Input(format!(
            "no job named `{text}` is running; there is nothing to stop or resume"
        ))),
        (Purpose::Forget, []) => Err(CommandError::Input(format!(
            "the job `{text}` is still running; `coordinator abandon {text}` stops it"
        ))),
        // What cannot be taken back is not done to a job that was guessed.
        (Purpose::Abandon | Purpose::Forget, [_, _, ..]) => {
            let ids: Vec<String> = fit.iter().map(|status| short(status.job)).collect();
            let (count, ids) = (ids.len(), ids.join(", "));
            Err(CommandError::Input(format!("{count} jobs are named `{text}`; say which by its id: {ids}")))
        }
        _ => choose(
            text,
            JobMatch::Name { count: named.len() as u64, newest: fit.first().unwrap_or(&named[0]).job },
        ),
    }
}

/// Chooses the newest job of a name, or the only job whose id starts with `text`.
///
/// # Errors
/// If no id matches, or several do.
pub fn choose(text: &str, found: JobMatch) -> Result<JobId, CommandError> {
    match found {
        JobMatch::Name { count: 1, newest: job } | JobMatch::IdPrefix { count: 1, first: Some(job) } => {
            Ok(job)
        }
        JobMatch::Name { count, newest } => {
            eprintln!("{count} jobs are named `{text}`; taking the newest that fits, {}", short(newest));
            Ok(newest)
        }
        JobMatch::IdPrefix { first: None, .. } => Err(CommandError::Input(format!(
            "no job is named `{text}`, and no job's id starts with it; `coordinator status --all` lists the jobs"
        ))),
        JobMatch::IdPrefix { count, .. } => {
            Err(CommandError::Input(format!("{count} jobs' ids start with `{text}`; give more digits")))
        }
    }
}

/// As much of a job's id as people need, and as commands take.
#[must_use]
pub fn short(job: JobId) -> String {
    job.to_string()[..12].to_owned()
}
