//! Reads a participant's batches from JSON, and writes the updates of its prefix as JSON.
//!
//! Only the gateway does that. The code stands here because the gateway is optimised for size, and every write passes it.

use serde::{Deserialize, Serialize, Serializer};
use wire::{
    identity::NodeId,
    participant::OwnedWrite,
    shards::{NamedShard, UpdateKind},
};

/// A batch as a participant sends it to its gateway.
#[derive(Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "WriteBatch"))]
#[serde(deny_unknown_fields)]
pub struct UnsignedBatch {
    /// Higher than that of the participant's previous batch. The last batch may be sent again, and is not applied twice.
    pub sequence: u64,
    /// Each may also be an array of its key, value and epoch.
    pub writes: Vec<OwnedWrite>,
}

impl UnsignedBatch {
    /// # Errors
    /// If the text is no such batch.
    pub fn from_json(text: &str) -> serde_json::Result<Self> {
        serde_json::from_str(text)
    }
}

/// One event of a stream of updates. Only the last event of an update has its shards.
#[derive(Serialize)]
pub struct UpdatePart<'u> {
    pub kind: UpdateKind,
    pub ledger_size: u64,
    #[serde(serialize_with = "as_object")]
    pub values: Vec<(&'u str, Option<&'u str>)>,
    pub shards: &'u [NamedShard],
    pub departed: &'u [NodeId],
    /// Whether the next event continues this update.
    pub more: bool,
}

impl UpdatePart<'_> {
    /// # Errors
    /// As [`serde_json::to_string`].
    pub fn to_json(&self) -> serde_json::Result<String> {
        serde_json::to_string(self)
    }
}

fn as_object<S: Serializer>(values: &[(&str, Option<&str>)], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_map(values.iter().copied())
}
