//! Implements `coordinator pause` and `coordinator resume`.

use std::process::ExitCode;

use record::setting::{ClusterSetting, ON};

use super::session;
use crate::{
    arguments::OneJob,
    client::job_name::{self, JobAction, short},
    exit::{CommandError, DONE},
};

pub(super) async fn run(arguments: OneJob, pauses: bool) -> Result<ExitCode, CommandError> {
    let client = session::client(&arguments.reach).await?;
    let job = job_name::find(&client, &arguments.job, JobAction::Abandon).await?;
    client.set(&ClusterSetting::Paused(job), if pauses { ON } else { "" }).await?;
    client.close().await;
    if pauses {
        println!("job {job} is paused; `coordinator resume {}` resumes it", short(job));
    } else {
        println!("job {job} is resumed");
    }
    Ok(ExitCode::from(DONE))
}
