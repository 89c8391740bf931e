//! Implements `coordinator propose`, `delete`, `get` and `watch --keys`, which write, read and follow the small
//! values that the cluster agrees on.

use std::process::ExitCode;

use cli::{interrupted, output};
use client::agreed::change_json;
use record::agreed::Proposal;
use wire::agreed::{AgreedChange, Deletion};

use super::session;
use crate::{
    arguments::{Delete, Get, Propose, Reach},
    exit::{CommandError, DONE, INTERRUPTED},
};

pub(super) async fn propose(arguments: Propose) -> Result<ExitCode, CommandError> {
    let Propose { key, value, if_version, json, reach } = arguments;
    change(Proposal { key, value: Some(value), if_version }, json, &reach).await
}

pub(super) async fn delete(arguments: Delete) -> Result<ExitCode, CommandError> {
    let Delete { key, if_version, json, reach } = arguments;
    change(Proposal { key, value: None, if_version }, json, &reach).await
}

async fn change(proposal: Proposal, json: bool, reach: &Reach) -> Result<ExitCode, CommandError> {
    let client = session::client(reach).await?;
    let change = client.propose(proposal).await?;
    client.close().await;
    match &change {
        _ if json => println!("{}", change_json(&change)),
        AgreedChange::Value(agreed) => println!("{} has version {}", agreed.key, agreed.version),
        AgreedChange::Deletion(deletion) => print_deletion(deletion),
    }
    Ok(ExitCode::from(DONE))
}

fn print_deletion(deletion: &Deletion) {
    println!("{} is deleted; it had version {}", deletion.key, deletion.version);
}

pub(super) async fn get(arguments: Get) -> Result<ExitCode, CommandError> {
    let client = if arguments.stale {
        session::read_only_client(&arguments.reach).await?
    } else {
        session::client(&arguments.reach).await?
    };
    let (agreed, proof) = client.agreed(arguments.key).await?;
    session::note_if_stale(&client).await;
    client.close().await;
    if arguments.json {
        println!("{}", client::agreed::proven_json(&agreed, &proof));
    } else {
        output::print_data(&agreed.value);
    }
    Ok(ExitCode::from(DONE))
}

/// Prints the current values under a key prefix, then every change, until Ctrl-C.
pub(super) async fn follow(prefix: &str, json: bool, reach: &Reach) -> Result<ExitCode, CommandError> {
    let client = session::client(reach).await?;
    let print = |change: AgreedChange| {
        match &change {
            _ if json => println!("{}", change_json(&change)),
            AgreedChange::Value(agreed) => {
                // Replace control characters so that each value takes one line.
                let value = agreed.value.replace(char::is_control, " ");
                println!("{} (version {}): {value}", agreed.key, agreed.version);
            }
            AgreedChange::Deletion(deletion) => print_deletion(deletion),
        }
        output::is_open()
    };
    tokio::select! {
        followed = client.follow_agreed(prefix, print) => followed.map(|()| ExitCode::from(DONE)),
        () = interrupted() => Ok(ExitCode::from(INTERRUPTED)),
    }
}
