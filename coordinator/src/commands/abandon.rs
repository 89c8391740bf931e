//! Implements `coordinator abandon`, which stops a job.

use std::process::ExitCode;

use wire::{ids::JobId, message::Request, status::JobState};

use super::session;
use crate::{
    arguments::OneJob,
    client::{
        Client,
        job_name::{self, JobAction},
    },
    exit::{CommandError, DONE},
};

pub(super) async fn run(arguments: OneJob) -> Result<ExitCode, CommandError> {
    let client = session::client(&arguments.reach).await?;
    let job = job_name::find(&client, &arguments.job, JobAction::Abandon).await?;
    println!("{}", abandon(client, job).await?);
    Ok(ExitCode::from(DONE))
}

/// Stops a job and returns a message about its final state. The job may have finished in the meantime.
pub(super) async fn abandon(client: Client, job: JobId) -> Result<String, CommandError> {
    client.request(Request::Abandon(job)).await?;
    let state = client.watch(job, |_| {}).await?.state;
    client.close().await;
    Ok(match state {
        JobState::Abandoned => format!("job {job} is abandoned"),
        state => format!("job {job} had already finished: {state}"),
    })
}
