//! Serves agreed values: one with its proof, those under a prefix, and their changes as events.

use std::sync::Arc;

use axum::{
    Json,
    body::Body,
    extract::{Path, Query, State},
    http::{HeaderMap, HeaderName, StatusCode, header},
    response::{IntoResponse, sse::Event},
};
use client::{
    Client,
    agreed::{lacks_value, proven_json},
    exit::CommandError,
};
use futures_util::stream;
use record::agreed::{Proposal, ProposalError, SETTINGS_PREFIX};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::sync::Semaphore;
use wire::{
    agreed::{AgreedChange, AgreedValue, ChangeScope, Deletion},
    limits::AGREED_VALUE_BYTES_MAX,
    refusal::{Refusal, RefusalCode},
};

use super::{AnyObject, openapi::JsonOrOther};
use crate::{
    cluster::ClusterHandle,
    http::{error::ApiError, events::event_stream},
    request::{
        body,
        conditions::{self, WriteCondition},
    },
};

/// The maximum number of streams of changes. It fits within one connection's stream limit.
const WATCHERS_MAX: usize = 44;
/// How often a write is tried whose condition allows several versions, while others change the key.
const WRITE_ATTEMPTS_MAX: u32 = 16;
static WATCHERS: Semaphore = Semaphore::const_new(WATCHERS_MAX);

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "AgreedValue")]
pub(crate) struct ServedValue {
    #[serde(flatten)]
    value: AgreedValue,
    /// Only in the answer of `getValue`: the signed head, the siblings on the way to its root, and the entry in
    /// hexadecimal.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<AnyObject>")]
    proof: Option<Value>,
}

impl From<AgreedValue> for ServedValue {
    fn from(value: AgreedValue) -> Self {
        Self { value, proof: None }
    }
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Deletion")]
pub(crate) struct ServedDeletion {
    #[serde(flatten)]
    deletion: Deletion,
    /// Always true.
    deleted: bool,
}

impl From<Deletion> for ServedDeletion {
    fn from(deletion: Deletion) -> Self {
        Self { deletion, deleted: true }
    }
}

type EntityTag = [(HeaderName, String); 1];

fn entity_tag(value: &AgreedValue) -> EntityTag {
    [(header::ETAG, format!("\"{}\"", value.version))]
}

fn no_value(key: &str) -> ApiError {
    ApiError::new(StatusCode::NOT_FOUND, ProposalError::NoValue { key: key.to_owned() }.to_string())
        .with_code(RefusalCode::NoValue)
}

pub(crate) async fn get(
    State(cluster): State<Arc<ClusterHandle>>,
    Path(key): Path<String>,
    headers: HeaderMap,
) -> Result<JsonOrOther<(EntityTag, Json<ServedValue>)>, ApiError> {
    match cluster.client().await?.agreed(key.clone()).await {
        Ok((value, _)) if conditions::is_unmodified(&headers, value.version) => {
            Ok(JsonOrOther::Other((StatusCode::NOT_MODIFIED, entity_tag(&value)).into_response()))
        }
        Ok((value, proof)) => {
            let proof = Some(proven_json(&value, &proof)["proof"].take());
            Ok(JsonOrOther::Json((entity_tag(&value), Json(ServedValue { value, proof }))))
        }
        Err(error) if lacks_value(&error) => Err(no_value(&key)),
        // The key has a value, but the coordinator cannot prove it now.
        Err(CommandError::Refused(Refusal { reason, .. })) => {
            Err(ApiError::new(StatusCode::SERVICE_UNAVAILABLE, reason))
        }
        Err(error) => Err(error.into()),
    }
}

/// Returns a key's version, which is 0 if it has no value.
async fn version_of(client: &Client, key: &str) -> Result<u64, CommandError> {
    match client.agreed(key.to_owned()).await {
        Err(error) if lacks_value(&error) => Ok(0),
        found => Ok(found?.0.version),
    }
}

/// Makes a change by compare-and-set, on a version that the condition allows.
async fn propose_if(
    client: &Client,
    proposal: Proposal,
    condition: &WriteCondition,
) -> Result<AgreedChange, ApiError> {
    let key = &proposal.key;
    let mut expected = match condition.only_version() {
        Some(version) => version,
        None => version_of(client, key).await?,
    };
    let mut last_refusal = None;
    for _ in 0..WRITE_ATTEMPTS_MAX {
        if !condition.allows(expected) {
            if expected == 0 && proposal.value.is_none() {
                return Err(no_value(key));
            }
            let error = last_refusal.unwrap_or_else(|| {
                format!("`{key}` has version {expected}, which the request's condition excludes")
            });
            return Err(ApiError::new(StatusCode::PRECONDITION_FAILED, error));
        }
        let Refusal { code, reason } =
            match client.propose(Proposal { if_version: Some(expected), ..proposal.clone() }).await {
                Err(error) if lacks_value(&error) => return Err(no_value(key)),
                Err(CommandError::Refused(refusal)) => refusal,
                agreed => return Ok(agreed?),
            };
        // An older coordinator sends no code, so the current version tells whether the condition was the cause. A key
        // that was written and deleted meanwhile has version 0 again, but then the refusal does not repeat.
        let version = version_of(client, key).await?;
        if version == expected && last_refusal.as_ref() == Some(&reason) {
            return Err(ApiError::new(StatusCode::CONFLICT, reason).with_code(code));
        }
        last_refusal = Some(reason);
        expected = version;
    }
    let error =
        format!("`{key}` changed during each of {WRITE_ATTEMPTS_MAX} attempts to write it; try again");
    Err(ApiError::new(StatusCode::CONFLICT, error))
}

pub(crate) async fn put(
    State(cluster): State<Arc<ClusterHandle>>,
    Path(key): Path<String>,
    headers: HeaderMap,
    body: Body,
) -> Result<(EntityTag, Json<ServedValue>), ApiError> {
    let value = body::text(body, "the value", AGREED_VALUE_BYTES_MAX).await?;
    match change(&cluster, key, Some(value), &headers).await? {
        AgreedChange::Value(value) => Ok((entity_tag(&value), Json(value.into()))),
        AgreedChange::Deletion(_) => Err(other_change()),
    }
}

pub(crate) async fn delete(
    State(cluster): State<Arc<ClusterHandle>>,
    Path(key): Path<String>,
    headers: HeaderMap,
) -> Result<Json<ServedDeletion>, ApiError> {
    match change(&cluster, key, None, &headers).await? {
        AgreedChange::Deletion(deletion) => Ok(Json(deletion.into())),
        AgreedChange::Value(_) => Err(other_change()),
    }
}

fn other_change() -> ApiError {
    ApiError::new(
        StatusCode::INTERNAL_SERVER_ERROR,
        "the coordinator reports another change than the one asked for",
    )
}

/// Sets a key's value, or deletes the key, on the condition in `headers`.
async fn change(
    cluster: &Arc<ClusterHandle>,
    key: String,
    value: Option<String>,
    headers: &HeaderMap,
) -> Result<AgreedChange, ApiError> {
    let condition = WriteCondition::of(headers)?;
    // A gateway beside the coordinator connects with the operator's key, but its users are clients.
    if key.starts_with(SETTINGS_PREFIX) {
        let error =
            format!("keys under `{SETTINGS_PREFIX}` are settings; the operator changes them in a terminal");
        return Err(ApiError::new(StatusCode::FORBIDDEN, error));
    }
    let client = cluster.client().await?;
    let proposal = Proposal { key: key.clone(), value, if_version: None };
    match condition {
        Some(condition) => propose_if(&client, proposal, &condition).await,
        None => match client.propose(proposal).await {
            Err(error) if lacks_value(&error) => Err(no_value(&key)),
            change => Ok(change?),
        },
    }
}

/// A deletion has its own type of event, so that a browser's handler for values does not get it.
fn event_of(change: AgreedChange) -> Result<Event, axum::Error> {
    let event = Event::default().id(change.position().to_string());
    match change {
        AgreedChange::Value(value) => event.json_data(value),
        AgreedChange::Deletion(deletion) => event.event("deleted").json_data(ServedDeletion::from(deletion)),
    }
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ValueFilter {
    /// Only keys that begin with this.
    #[serde(default)]
    prefix: String,
    /// If set, the events are all changes from this position of the ledger on.
    from: Option<u64>,
}

/// Lists the values under a prefix, or streams them if the request accepts events.
pub(crate) async fn list(
    State(cluster): State<Arc<ClusterHandle>>,
    Query(ValueFilter { prefix, from }): Query<ValueFilter>,
    headers: HeaderMap,
) -> Result<JsonOrOther<Json<Vec<ServedValue>>>, ApiError> {
    let text = |name: &str| headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
    if from.is_none() && !text("accept").contains("text/event-stream") {
        let values = cluster.client().await?.list_agreed(&prefix).await?;
        return Ok(JsonOrOther::Json(Json(values.into_iter().map(ServedValue::from).collect())));
    }
    let permit = WATCHERS.try_acquire().map_err(|_| {
        let error = format!("{WATCHERS_MAX} streams of changes are open already; start another gateway");
        ApiError::new(StatusCode::SERVICE_UNAVAILABLE, error)
    })?;
    // A browser that reconnects names the last event that it got.
    let next = text("last-event-id").parse().ok().map(|last: u64| last.saturating_add(1));
    let scope = match from {
        Some(from) => ChangeScope::History { from: from.max(next.unwrap_or(0)) },
        None => ChangeScope::Watch { deletions_from: next },
    };
    let client = cluster.client_for_changes().await?;
    let changes = client.agreed_changes(&prefix, scope).await?;
    let events = stream::unfold(Some((changes, permit)), async |open| {
        let (mut changes, permit) = open?;
        match changes.next().await {
            Ok(change) => Some((event_of(change), Some((changes, permit)))),
            // The reader connects again, and reaches the new leader.
            Err(error) if error.is_broken() => None,
            Err(error) => Some((Event::default().event("refused").json_data(ApiError::from(error)), None)),
        }
    });
    Ok(JsonOrOther::Other(event_stream(events)))
}
