//! Renders the shards as Prometheus metrics.

use std::fmt::Display;

use wire::shards::ShardStatus;

use super::metrics::{escaped, write_metric};

/// Renders the metrics of `shards`. A cluster without a sharded prefix has none.
pub(super) fn text(shards: &[ShardStatus]) -> String {
    let mut text = String::new();
    if shards.is_empty() {
        return text;
    }
    let backup = |shard: &ShardStatus| {
        let backup = escaped(shard.backup.as_deref().unwrap_or_default());
        (format!("{{{},backup=\"{backup}\"}}", labels(shard)), u8::from(shard.backup.is_some()))
    };
    let backups: Vec<_> = shards.iter().map(backup).collect();
    write_metric(
        &mut text,
        "shard_backup",
        "gauge",
        "Whether a shard has a backup. The label names it.",
        &backups,
    );
    gauge(&mut text, "shard_epoch", "The epoch of a shard.", shards, |shard| shard.epoch);
    gauge(&mut text, "shard_keys", "The keys of a shard that have a value.", shards, |shard| shard.keys);
    let help = "The writes of a shard's owner, over the last ten seconds.";
    gauge(&mut text, "shard_writes_per_second", help, shards, |shard| f64::from(shard.writes_per_second));
    text
}

fn gauge<T: Display>(
    text: &mut String,
    name: &str,
    help: &str,
    shards: &[ShardStatus],
    value: fn(&ShardStatus) -> T,
) {
    let series: Vec<_> =
        shards.iter().map(|shard| (format!("{{{}}}", labels(shard)), value(shard))).collect();
    write_metric(text, name, "gauge", help, &series);
}

/// Two owners may have one name, so the beginning of the range tells their series apart.
fn labels(shard: &ShardStatus) -> String {
    let prefix = escaped(&shard.prefix);
    let owner = escaped(shard.owner.as_deref().unwrap_or_default());
    format!("prefix=\"{prefix}\",shard=\"{:08x}\",owner=\"{owner}\"", shard.range.first)
}
