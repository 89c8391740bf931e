//! Implements `coordinator abandon`, which stops jobs.

use std::process::ExitCode;

use wire::{ids::JobId, message::Request, status::JobState};

use super::session;
use crate::{
    arguments::Abandon,
    client::{
        Client,
        job_name::{self, JobAction},
    },
    exit::{CommandError, DONE},
};

/// Tries every job, also after one was unknown or refused. Ends with the last such error.
pub(super) async fn run(arguments: Abandon) -> Result<ExitCode, CommandError> {
    let client = session::client(&arguments.reach).await?;
    let mut failure = None;
    for name in [&arguments.job].into_iter().chain(&arguments.more) {
        let stopped = async { stop(&client, job_name::find(&client, name, JobAction::Abandon).await?).await };
        match stopped.await {
            Ok(message) => println!("{message}"),
            Err(error) => {
                let is_about_this_job = matches!(error, CommandError::Input(_) | CommandError::Refused(_));
                if let Some(earlier) = failure.replace(error) {
                    eprintln!("error: {earlier}");
                }
                if !is_about_this_job {
                    break;
                }
            }
        }
    }
    client.close().await;
    failure.map_or(Ok(ExitCode::from(DONE)), Err)
}

/// Like [`stop`], and then closes the connection.
pub(super) async fn abandon(client: Client, job: JobId) -> Result<String, CommandError> {
    let message = stop(&client, job).await?;
    client.close().await;
    Ok(message)
}

/// Stops a job and returns a message about its final state. The job may have finished in the meantime.
async fn stop(client: &Client, job: JobId) -> Result<String, CommandError> {
    client.request(Request::Abandon(job)).await?;
    Ok(match client.watch(job, |_| {}).await?.state {
        JobState::Abandoned => format!("job {job} is abandoned"),
        state => format!("job {job} had already finished: {state}"),
    })
}
