//! The HTTP API. [`routes`] has the table of routes, and each topic has a module of handlers with the types of
//! their answers. Answers have the same fields as the commands' `--json` output.

mod ask;
mod digits;
mod findings;
mod fleet_metrics;
pub(crate) mod inspection;
mod jobs;
mod language;
mod load_metrics;
mod lock_metrics;
mod metrics;
mod openapi;
mod paging;
mod participants;
mod peer_metrics;
mod questions;
mod report_parts;
mod request_bodies;
pub(crate) mod routes;
mod runs;
mod shard_metrics;
mod shards;
mod staleness;
pub(crate) mod state;
mod status;
mod units;
mod values;
mod views;

/// A JSON object whose fields the OpenAPI document does not describe.
type AnyObject = serde_json::Map<String, serde_json::Value>;
