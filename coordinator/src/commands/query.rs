//! Implements `coordinator status`, which lists the jobs, the disk usage of results and the members of the
//! group.

use std::process::ExitCode;

use wire::status::ResultsRoom;

use super::{members, session};
use crate::{
    arguments::Status,
    client::job_table::jobs_text,
    exit::{CommandError, DONE},
    room::Room,
};

pub(super) async fn status(arguments: Status) -> Result<ExitCode, CommandError> {
    let client = session::asking(&arguments.reach).await?;
    let jobs = client.jobs().await?;
    session::note_if_stale(&client).await;
    // Older coordinators do not report disk usage.
    let room = if arguments.json { None } else { client.room().await.ok() };
    let members = if arguments.json { Vec::new() } else { client.members().await.unwrap_or_default() };
    if !arguments.json {
        session::print_warnings(&client).await;
    }
    client.close().await;
    if arguments.json {
        println!("{}", serde_json::json!(jobs));
    } else {
        print!("{}", jobs_text(jobs, arguments.all));
    }
    room.iter().for_each(print_room);
    if !members.is_empty() {
        members::print(&members);
    }
    Ok(ExitCode::from(DONE))
}

fn print_room(room: &ResultsRoom) {
    let ResultsRoom { held_bytes, keep_bytes, removed } = *room;
    println!("the results take {} of {}", Room(held_bytes), Room(keep_bytes));
    if removed > 0 {
        println!(
            "{removed} of the oldest were removed to make room; `coordinator propose cluster/keep ROOM` raises the limit"
        );
    }
}
