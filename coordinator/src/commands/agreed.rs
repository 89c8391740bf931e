//! Implements `coordinator propose`, `get` and `watch --keys`, which write, read and follow the small values
//! that the cluster agrees on.

use std::process::ExitCode;

use program::{interrupted, output};
use serde_json::json;
use wire::agreed::AgreedValue;

use super::session;
use crate::{
    arguments::{Get, Propose, Reach},
    exit::{CommandError, DONE, INTERRUPTED},
};

pub(super) async fn propose(arguments: Propose) -> Result<ExitCode, CommandError> {
    let client = session::client(&arguments.reach).await?;
    let proposed = (arguments.key, arguments.value);
    let agreed = client.propose(proposed, arguments.if_version).await?;
    client.close().await;
    if arguments.json {
        println!("{}", json!(agreed));
    } else {
        println!("{} has version {}", agreed.key, agreed.version);
    }
    Ok(ExitCode::from(DONE))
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
        println!("{}", agreed.value);
    }
    Ok(ExitCode::from(DONE))
}

/// Prints the current values under a key prefix, then every change, until Ctrl-C.
pub(super) async fn follow(prefix: &str, json: bool, reach: &Reach) -> Result<ExitCode, CommandError> {
    let client = session::client(reach).await?;
    let print = |agreed: AgreedValue| {
        if json {
            println!("{}", json!(agreed));
        } else {
            // Replace control characters so that each value takes one line.
            let value: String = agreed.value.chars().map(|c| if c.is_control() { ' ' } else { c }).collect();
            println!("{} (version {}): {value}", agreed.key, agreed.version);
        }
        output::is_open()
    };
    tokio::select! {
        followed = client.follow_agreed(prefix, print) => followed.map(|()| ExitCode::from(DONE)),
        () = interrupted() => Ok(ExitCode::from(INTERRUPTED)),
    }
}
