//! Implements `coordinator status`, which lists the jobs, the disk usage of results and the members of the
//! group.

use std::process::ExitCode;

use cli::byte_size::ByteSize;
use record::state::RECENT_JOBS_MAX;
use wire::{
    disk::DiskFigures,
    expiry::{ExpiredEntries, ExpiryStatus},
    health::Health,
    status::ResultsUsage,
};

use super::{members, session};
use crate::{
    arguments::Status,
    client::job_table::{is_listed, jobs_text},
    exit::{CommandError, DONE},
};

pub(super) async fn status(arguments: Status) -> Result<ExitCode, CommandError> {
    let client = session::read_only_client(&arguments.reach).await?;
    let lists_all = arguments.all || arguments.json;
    let jobs = if lists_all { client.jobs().await? } else { client.recent_jobs().await? };
    session::note_if_stale(&client).await;
    // The jobs are listed even if the coordinator does not report its disk usage.
    let usage = if arguments.json { None } else { client.disk_usage().await.ok() };
    let members = if arguments.json { Vec::new() } else { client.members().await.unwrap_or_default() };
    let health = if arguments.json { Health::default() } else { client.health().await.unwrap_or_default() };
    if !arguments.json {
        session::print_warnings(&client).await;
    }
    client.close().await;
    if arguments.json {
        // Unlike `json!`, this keeps a job's id before its conclusion, which may quote any digits.
        println!("{}", serde_json::to_string(&jobs).unwrap_or_default());
    } else {
        let finished = jobs.iter().filter(|job| is_listed(job) && job.progress.state.is_over()).count();
        print!("{}", jobs_text(jobs, arguments.all));
        if !lists_all && finished == RECENT_JOBS_MAX {
            println!("these are the last {RECENT_JOBS_MAX} finished jobs; --all lists older ones too");
        }
    }
    print_room(&health);
    print_expiry(&health.expiry);
    if let Some(usage) = &usage {
        print_disk_usage(usage, &health.expiry);
    }
    if !members.is_empty() {
        members::print(&members);
    }
    Ok(ExitCode::from(DONE))
}

/// Prints this coordinator's disk, and that of each member which has less than half as much room.
fn print_room(health: &Health) {
    let Some(own) = &health.disk else { return };
    println!("{}", room_text(own));
    for (address, disk) in &health.member_disks {
        if disk.room_bytes() < own.room_bytes() / 2 {
            println!("at {address} {}", room_text(disk));
        }
    }
}

fn room_text(disk: &DiskFigures) -> String {
    let reusable = match disk.reusable_bytes {
        0 => String::new(),
        bytes => format!(" ({} of it free for new entries)", ByteSize(bytes)),
    };
    format!(
        "the ledger takes {}{reusable}, and {} of room is left{}",
        ByteSize(disk.ledger_bytes),
        ByteSize(disk.room_bytes()),
        disk.limit.qualifier()
    )
}

fn print_expiry(expiry: &ExpiryStatus) {
    if let Some(limit_bytes) = expiry.limit_bytes {
        println!("the ledger keeps up to {}", ByteSize(limit_bytes));
    }
    if expiry.overrun_bytes > 0 {
        println!("its entries and the jobs' lists exceed that by {}", ByteSize(expiry.overrun_bytes));
    }
    if let Some(ExpiredEntries { base, until_ms, .. }) = expiry.expired {
        println!(
            "the ledger is complete since {} (position {base}); earlier entries have expired",
            ledger::time(until_ms)
        );
    }
}

fn print_disk_usage(usage: &ResultsUsage, expiry: &ExpiryStatus) {
    let ResultsUsage { held_bytes, keep_bytes, removed } = *usage;
    println!("the results take {} of {}", ByteSize(held_bytes), ByteSize(keep_bytes));
    if removed > 0 && expiry.limit_bytes.is_some() {
        println!(
            "{removed} of the oldest were removed to stay within `cluster/keep-ledger` or `cluster/keep`"
        );
    } else if removed > 0 {
        println!(
            "{removed} of the oldest were removed to make room; `coordinator propose cluster/keep ROOM` raises the limit"
        );
    }
}
