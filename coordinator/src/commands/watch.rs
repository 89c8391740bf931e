//! Implements `coordinator watch` and `coordinator result`, which write the results of a job that is already
//! submitted.

use std::{path::Path, process::ExitCode};

use cli::interrupted;

use super::{agreed, session};
use crate::{
    arguments::{ResultArgs, WatchArgs},
    client::{
        follow::Follower,
        job_name::{self, JobAction, short},
        results_folder,
    },
    exit::{CommandError, INTERRUPTED},
};

/// Follows a job to completion, as `submit` does. Interrupting the command does not stop the job.
pub(super) async fn run(arguments: WatchArgs) -> Result<ExitCode, CommandError> {
    // Job names cannot contain a slash.
    let keys = arguments.keys.as_ref().or(arguments.job.as_ref().filter(|text| text.contains('/')));
    if let Some(prefix) = keys {
        if Path::new(prefix).is_file() {
            let reason = format!("`{prefix}` is a file; `coordinator submit {prefix}` runs a job file");
            return Err(CommandError::Input(reason));
        }
        return agreed::follow(prefix, arguments.json, &arguments.reach).await;
    }
    let job = arguments.job.as_deref().unwrap_or_default();
    if let Some(folder) = &arguments.out {
        results_folder::check(folder)?;
    }
    let client = session::client(&arguments.reach).await?;
    let id = job_name::find(&client, job, JobAction::Watch).await?;
    let mut follower = Follower::new(id, None, arguments.out, arguments.json);
    tokio::select! {
        ended = Box::pin(follower.follow(client)) => ended,
        () = interrupted() => {
            follower.detach();
            let id = short(id);
            eprintln!("job {id} goes on; `coordinator watch {id}` follows it again, `coordinator abandon {id}` stops it");
            Ok(ExitCode::from(INTERRUPTED))
        }
    }
}

/// Writes the results of a finished job, or the bounds of a running search.
pub(super) async fn result(arguments: ResultArgs) -> Result<ExitCode, CommandError> {
    let client = session::read_only_client(&arguments.reach).await?;
    let id = job_name::find(&client, &arguments.job, JobAction::Result).await?;
    session::note_if_stale(&client).await;
    Follower::new(id, None, arguments.out, arguments.json).finish(client).await
}
