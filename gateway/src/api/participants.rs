//! Passes on the requests of participants.
//!
//! A participant chooses a secret, and sends it with each request. The gateway derives the participant's key from it,
//! signs, and keeps neither. So a participant needs no cryptographic library, and outlives a restart of the gateway.

use std::{sync::Arc, time::Duration};

use axum::{
    Json,
    body::Body,
    extract::{FromRequestParts, State},
    http::{StatusCode, request::Parts},
    response::IntoResponse as _,
};
use client::participant_json::UnsignedBatch;
use data_encoding::HEXLOWER_PERMISSIVE;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;
use tokio::time::timeout;
use wire::{
    identity::SecretKey,
    limits::BATCH_BYTES_MAX,
    participant::{Application, ParticipantProof, Place, Subject, WriteBatch, WriteReceipt},
};

use super::{
    openapi::{self, ApiSchemas, DescribedArgument, JsonOrOther},
    shards::open_request_permit,
    state::ApiResult,
};
use crate::{cluster::ClusterHandle, http::error::ApiError, request::body};

const SECRET_HEADER: &str = "Quorate-Participant";
/// The key derivation context.
const KEY_CONTEXT: &str = "quorate 2026-12 key of a participant";
const APPLICATION_BYTES_MAX: usize = 16 * 1024;
/// Leaves room for the escapes of JSON.
const WRITES_BYTES_MAX: usize = 2 * BATCH_BYTES_MAX;
/// How long one request waits for a lock.
const LOCK_WAIT: Duration = Duration::from_secs(10);

/// The key of the participant that sends a request.
pub(super) struct ParticipantKey(SecretKey);

impl ParticipantKey {
    fn proof(&self) -> ParticipantProof {
        ParticipantProof::new(&self.0)
    }
}

impl<S: Sync> FromRequestParts<S> for ParticipantKey {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> ApiResult<Self> {
        let secret = parts
            .headers
            .get(SECRET_HEADER)
            .and_then(|text| HEXLOWER_PERMISSIVE.decode(text.as_bytes()).ok());
        let Some(secret) = secret.filter(|secret| secret.len() == 32) else {
            let error = format!(
                "the header {SECRET_HEADER} must have the participant's secret, 64 random hexadecimal digits"
            );
            return Err(ApiError::new(StatusCode::BAD_REQUEST, error));
        };
        Ok(Self(SecretKey::from_seed(&blake3::derive_key(KEY_CONTEXT, &secret))))
    }
}

impl DescribedArgument for ParticipantKey {
    fn parameters(_: &mut ApiSchemas) -> Vec<Value> {
        let mut header =
            openapi::header(SECRET_HEADER, "The participant's secret: 64 random hexadecimal digits");
        header["required"] = true.into();
        vec![header]
    }
}

/// Names either a prefix or a lock.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Application")]
pub(super) struct JoinBody {
    /// The prefix of which the participant is to own a shard, such as `world/`.
    prefix: Option<String>,
    /// The lock for which it queues.
    lock: Option<String>,
    /// For display.
    name: String,
    /// It ends after this time without a heartbeat. The default is 3000 for a prefix, and 10000 for a lock.
    ttl_ms: Option<u64>,
}

async fn parse<T>(
    body: Body,
    bytes_max: usize,
    from_json: fn(&str) -> serde_json::Result<T>,
) -> ApiResult<T> {
    let text = body::short_text(body, "the body", bytes_max).await?;
    from_json(&text)
        .map_err(|error| ApiError::new(StatusCode::BAD_REQUEST, format!("the body is invalid: {error}")))
}

pub(super) async fn join(
    State(cluster): State<Arc<ClusterHandle>>,
    key: ParticipantKey,
    body: Body,
) -> ApiResult<Json<Place>> {
    let JoinBody { prefix, lock, name, ttl_ms } =
        parse(body, APPLICATION_BYTES_MAX, |text| serde_json::from_str(text)).await?;
    let subject = match (prefix, lock) {
        (Some(prefix), None) => Subject::Prefix(prefix),
        (None, Some(lock)) => Subject::Lock(lock),
        _ => return Err(ApiError::new(StatusCode::BAD_REQUEST, "give either `prefix` or `lock`")),
    };
    let ttl_ms = ttl_ms.unwrap_or_else(|| subject.default_ttl_ms());
    let client = cluster.client_for_shards().await?;
    Ok(Json(client.join(key.proof(), Application { name, subject, ttl_ms }).await?))
}

pub(super) async fn heartbeat(
    State(cluster): State<Arc<ClusterHandle>>,
    key: ParticipantKey,
) -> ApiResult<StatusCode> {
    cluster.client_for_heartbeats().await?.heartbeat(key.proof()).await?;
    Ok(StatusCode::NO_CONTENT)
}

pub(super) async fn leave(
    State(cluster): State<Arc<ClusterHandle>>,
    key: ParticipantKey,
) -> ApiResult<StatusCode> {
    cluster.client_for_shards().await?.leave(key.proof()).await?;
    Ok(StatusCode::NO_CONTENT)
}

pub(super) async fn await_lock(
    State(cluster): State<Arc<ClusterHandle>>,
    key: ParticipantKey,
) -> ApiResult<JsonOrOther<Json<Place>>> {
    let _permit = open_request_permit()?;
    let client = cluster.client_for_shards().await?;
    Ok(match timeout(LOCK_WAIT, client.await_lock(key.proof())).await {
        Ok(place) => JsonOrOther::Json(Json(place?)),
        Err(_) => JsonOrOther::Other(StatusCode::NO_CONTENT.into_response()),
    })
}

pub(super) async fn write(
    State(cluster): State<Arc<ClusterHandle>>,
    key: ParticipantKey,
    body: Body,
) -> ApiResult<Json<WriteReceipt>> {
    let UnsignedBatch { sequence, writes } = parse(body, WRITES_BYTES_MAX, UnsignedBatch::from_json).await?;
    let batch = WriteBatch::sign(&key.0, sequence, writes);
    Ok(Json(cluster.client_for_shards().await?.write(&batch).await?))
}
