//! Resolves a job name or id prefix from the command line to a job id, and abbreviates ids for display.

use wire::{
    ids::JobId,
    message::JobMatch,
    refusal::{Refusal, RefusalCode},
    status::JobStatus,
};

use super::Client;
use crate::exit::CommandError;

/// The action that a command performs on a job. It determines which job is chosen if several have the same
/// name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JobAction {
    /// Follow the job. Prefers the newest running job.
    Watch,
    /// Fetch the results. Prefers the newest finished job.
    Result,
    /// Stop, pause or resume the job. Requires exactly one running job.
    Abandon,
    /// Remove the value. Requires exactly one finished job.
    Forget,
}

/// Finds a job by its name, id or id prefix.
///
/// # Errors
/// If the coordinator does not answer, or `text` does not identify a job.
pub async fn find(client: &Client, text: &str, action: JobAction) -> Result<JobId, CommandError> {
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
        if ids.clone().next().is_none()
            && let Some(remark) = expiry_remark(client, text).await
        {
            return Err(CommandError::Refused(Refusal { code: RefusalCode::Removed, reason: remark }));
        }
        return choose(text, JobMatch::IdPrefix { count: ids.clone().count() as u64, first: ids.next() });
    }
    named.sort_by_key(|status| status.age_ms);
    let is_wanted_over = matches!(action, JobAction::Result | JobAction::Forget);
    let is_eligible = |status: &&&JobStatus| status.progress.state.is_over() == is_wanted_over;
    let eligible: Vec<&JobStatus> = named.iter().filter(is_eligible).copied().collect();
    match (action, &eligible[..]) {
        (JobAction::Abandon, []) => Err(CommandError::Input(format!(
            "no job named `{text}` is running; there is nothing to stop or resume"
        ))),
        (JobAction::Forget, []) => Err(CommandError::Input(format!(
            "the job `{text}` is still running; `coordinator abandon {text}` stops it"
        ))),
        // Never guess the job for an irreversible action.
        (JobAction::Abandon | JobAction::Forget, [_, _, ..]) => {
            let ids: Vec<String> = eligible.iter().map(|status| short(status.job)).collect();
            let count = ids.len();
            let ids = ids.join(", ");
            Err(CommandError::Input(format!("{count} jobs are named `{text}`; choose one by its id: {ids}")))
        }
        _ => choose(
            text,
            JobMatch::Name { count: named.len() as u64, newest: eligible.first().unwrap_or(&named[0]).job },
        ),
    }
}

/// Returns what to say about a job that is not found, if it may have expired.
pub async fn expiry_remark(client: &Client, text: &str) -> Option<String> {
    client.health().await.ok()?.expiry.expired?.remark_on_job(text)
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
            eprintln!("{count} jobs are named `{text}`; taking the newest suitable one, {}", short(newest));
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

/// Returns the first 12 digits of a job's id, which commands accept in place of the full id.
#[must_use]
pub fn short(job: JobId) -> String {
    job.to_string()[..12].to_owned()
}
