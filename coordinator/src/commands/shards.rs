//! Implements `coordinator shards`, which lists the shards of prefixes, and shards or frees one.

use std::process::ExitCode;

use client::columns::aligned;
use record::participation::check_prefix;
use serde_json::json;
use wire::{
    shards::{HashRange, ShardStatus},
    thousands::with_commas,
};

use super::session;
use crate::{
    arguments::Shards,
    exit::{CommandError, DONE},
};

pub(super) async fn run(arguments: Shards) -> Result<ExitCode, CommandError> {
    let Shards { prefix, create, free, json, reach } = arguments;
    if let Some(prefix) = &prefix {
        check_prefix(prefix).map_err(|error| CommandError::Input(error.to_string()))?;
    }
    let client = session::client(&reach).await?;
    match prefix {
        Some(prefix) if free => {
            client.free(prefix.clone()).await?;
            println!("{prefix} is free: any client may change its keys");
        }
        prefix => {
            if let Some(prefix) = prefix.clone().filter(|_| create) {
                client.shard(prefix).await?;
            }
            print(&client.shards(prefix).await?, json);
        }
    }
    client.close().await;
    Ok(ExitCode::from(DONE))
}

fn print(shards: &[ShardStatus], json: bool) {
    if json {
        println!("{}", json!(shards));
    } else if shards.is_empty() {
        println!("no prefix is sharded");
    } else {
        let heading = ["prefix", "share", "owner", "backup", "epoch", "keys", "writes/s"].map(str::to_owned);
        let rows: Vec<_> = std::iter::once(heading).chain(shards.iter().map(cells)).collect();
        println!("{}", aligned(&rows).join("\n"));
    }
}

fn cells(shard: &ShardStatus) -> [String; 7] {
    let name = |name: &Option<String>| name.as_deref().unwrap_or("-").to_owned();
    let all = HashRange::ALL.size();
    let permille = (shard.range.size() * 1000 + all / 2) / all;
    [
        shard.prefix.clone(),
        format!("{}.{}%", permille / 10, permille % 10),
        name(&shard.owner),
        name(&shard.backup),
        shard.epoch.to_string(),
        with_commas(shard.keys),
        format!("{:.1}", f64::from(shard.writes_per_second)),
    ]
}
