//! Implements `coordinator locks`, which lists the holders and waiters of locks, and ends a holder.

use std::{process::ExitCode, time::Duration};

use client::{columns::aligned, job_table::format_duration};
use serde_json::json;
use wire::locks::{HolderEnd, LockPlace, LockRequest};

use super::session;
use crate::{
    arguments::Locks,
    exit::{CommandError, DONE},
};

pub(super) async fn run(arguments: Locks) -> Result<ExitCode, CommandError> {
    let Locks { lock, end, number, risk_two_holders, json, reach } = arguments;
    let request = match lock.clone() {
        Some(lock) if end => {
            LockRequest::End(HolderEnd { lock, number, risks_two_holders: risk_two_holders })
        }
        lock => LockRequest::List(lock),
    };
    let client = session::client(&reach).await?;
    let places = client.locks(request).await?;
    client.close().await;
    let text = match (places.first(), lock) {
        _ if json => json!(places).to_string(),
        (None, None) => "no lock is held".to_owned(),
        (None, Some(lock)) => format!("nobody holds the lock `{lock}`"),
        (Some(holder), _) if end => describe_end(holder, risk_two_holders),
        (Some(_), _) => table(&places),
    };
    println!("{text}");
    Ok(ExitCode::from(DONE))
}

fn describe_end(holder: &LockPlace, is_forced: bool) -> String {
    let LockPlace { lock, name, .. } = holder;
    let ttl = ttl_of(holder);
    if is_forced {
        format!("{name} has lost the lock `{lock}`, but may work on for up to {ttl} beside the next holder")
    } else {
        format!(
            "{name} must stop; the lock `{lock}` passes on once it has, or after its time to live of {ttl}"
        )
    }
}

fn ttl_of(place: &LockPlace) -> String {
    humantime::format_duration(Duration::from_millis(place.ttl_ms)).to_string()
}

fn table(places: &[LockPlace]) -> String {
    let heading = ["lock", "name", "operator", "state", "for", "ttl", "number"].map(str::to_owned);
    let rows: Vec<_> = std::iter::once(heading).chain(places.iter().map(cells)).collect();
    aligned(&rows).join("\n")
}

fn cells(place: &LockPlace) -> [String; 7] {
    let absent = || "-".to_owned();
    [
        place.lock.clone(),
        place.name.clone(),
        place.operator.clone(),
        place.state.name().to_owned(),
        place.age_ms.map_or_else(absent, format_duration),
        ttl_of(place),
        place.number.map_or_else(absent, |number| number.to_string()),
    ]
}
