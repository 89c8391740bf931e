//! Implements `coordinator forget`, which removes the value of a finished job to free disk space.

use std::process::ExitCode;

use wire::message::Request;

use super::session;
use crate::{
    arguments::Forget,
    client::job_name::{self, JobAction},
    exit::{CommandError, DONE},
};

pub(super) async fn run(arguments: Forget) -> Result<ExitCode, CommandError> {
    let client = session::client(&arguments.reach).await?;
    let job = job_name::find(&client, &arguments.job, JobAction::Forget).await?;
    client.request(Request::Forget(job)).await?;
    client.close().await;
    println!("the value of job {job} is removed; the ledger keeps its ballots, unless they expire");
    Ok(ExitCode::from(DONE))
}
