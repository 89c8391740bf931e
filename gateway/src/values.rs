//! Serves agreed values: one with its proof, those under a prefix, and their changes as events.

use std::sync::Arc;

use axum::{
    Json,
    body::Body,
    extract::{Path, Query, State},
    http::{HeaderMap, HeaderName, StatusCode, header},
    response::{IntoResponse, Response, sse::Event},
};
use client::{agreed::proven_json, exit::CommandError};
use futures_util::stream;
use record::agreed::SETTINGS_PREFIX;
use serde::Deserialize;
use tokio::sync::Semaphore;
use wire::{agreed::AgreedValue, limits::AGREED_VALUE_BYTES_MAX};

use crate::{body, cluster::ClusterHandle, error::ApiError, events::event_stream};

/// The maximum number of streams of changes. It fits within one connection's stream limit.
const WATCHERS_MAX: usize = 44;
static WATCHERS: Semaphore = Semaphore::const_new(WATCHERS_MAX);

fn entity_tag(value: &AgreedValue) -> [(HeaderName, String); 1] {
    [(header::ETAG, format!("\"{}\"", value.version))]
}

pub(crate) async fn get(
    State(cluster): State<Arc<ClusterHandle>>,
    Path(key): Path<String>,
) -> Result<Response, ApiError> {
    match cluster.client().await?.agreed(key).await {
        Ok((value, proof)) => Ok((entity_tag(&value), Json(proven_json(&value, &proof))).into_response()),
        Err(CommandError::Refused(reason)) => Err(ApiError::new(StatusCode::NOT_FOUND, reason)),
        Err(error) => Err(error.into()),
    }
}

/// Returns the version that the request's condition demands. 0 means that the key has no value.
fn expected_version(headers: &HeaderMap) -> Result<Option<u64>, ApiError> {
    let text = |name| headers.get(name).map(|value| value.to_str().unwrap_or_default());
    let version = match (text(header::IF_MATCH), text(header::IF_NONE_MATCH)) {
        (None, None) => return Ok(None),
        (Some(tag), None) => tag.trim_matches('"').parse().ok(),
        (None, Some("*")) => Some(0),
        _ => None,
    };
    let error = "the condition names no version; send `If-Match: \"3\"`, or `If-None-Match: *` for a new key";
    version.map(Some).ok_or_else(|| ApiError::new(StatusCode::BAD_REQUEST, error))
}

pub(crate) async fn put(
    State(cluster): State<Arc<ClusterHandle>>,
    Path(key): Path<String>,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, ApiError> {
    let value = body::text(body, "the value", AGREED_VALUE_BYTES_MAX).await?;
    let expected = expected_version(&headers)?;
    // A gateway beside the coordinator connects with the operator's key, but its users are clients.
    if key.starts_with(SETTINGS_PREFIX) {
        let error =
            format!("keys under `{SETTINGS_PREFIX}` are settings; the operator changes them in a terminal");
        return Err(ApiError::new(StatusCode::FORBIDDEN, error));
    }
    let client = cluster.client().await?;
    match (client.propose((key.clone(), value), expected).await, expected) {
        (Ok(value), _) => Ok((entity_tag(&value), Json(value)).into_response()),
        (Err(CommandError::Refused(reason)), Some(expected)) => {
            // The refusal is only a sentence, so the current version tells whether the condition caused it.
            let version = match client.agreed(key).await {
                Err(CommandError::Refused(_)) => 0,
                found => found?.0.version,
            };
            let status =
                if version == expected { StatusCode::CONFLICT } else { StatusCode::PRECONDITION_FAILED };
            Err(ApiError::new(status, reason))
        }
        (Err(error), _) => Err(error.into()),
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ValueFilter {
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
) -> Result<Response, ApiError> {
    let text = |name: &str| headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
    if from.is_none() && !text("accept").contains("text/event-stream") {
        return Ok(Json(cluster.client().await?.list_agreed(&prefix).await?).into_response());
    }
    let permit = WATCHERS.try_acquire().map_err(|_| {
        let error = format!("{WATCHERS_MAX} streams of changes are open already; start another gateway");
        ApiError::new(StatusCode::SERVICE_UNAVAILABLE, error)
    })?;
    // A browser that reconnects names the last event that it got.
    let next = text("last-event-id").parse().map_or(0, |last: u64| last.saturating_add(1));
    let client = cluster.client_for_changes().await?;
    let changes = client.agreed_changes(&prefix, from.map(|from| from.max(next))).await?;
    let events = stream::unfold(Some((changes, permit)), async |open| {
        let (mut changes, permit) = open?;
        match changes.next().await {
            Ok(value) => Some((
                Event::default().id(value.position.to_string()).json_data(value),
                Some((changes, permit)),
            )),
            // The reader connects again, and reaches the new leader.
            Err(error) if error.is_broken() => None,
            Err(error) => Some((Event::default().event("refused").json_data(ApiError::from(error)), None)),
        }
    });
    Ok(event_stream(events))
}
