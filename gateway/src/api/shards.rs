//! Lists shards, and streams the updates of a sharded prefix as events.

use std::{ops::Bound, sync::Arc, time::Duration};

use axum::{
    Json,
    extract::{Query, State},
    http::StatusCode,
    response::{Response, sse::Event},
};
use client::{participant_json::UpdatePart, prefix_feed::PrefixFeed};
use futures_util::stream;
use record::participation::check_prefix;
use schemars::JsonSchema;
use serde::Deserialize;
use tokio::sync::{Semaphore, SemaphorePermit};
use wire::shards::{PrefixUpdate, ShardStatus};

use super::state::{ApiResult, ApiState};
use crate::{
    cluster::prefixes::MirroredPrefix,
    http::{error::ApiError, events::event_stream_with_pulse},
};

/// The maximum number of requests that follow a prefix or await a lock. Such a participant takes up to three of the
/// gateway's connections, so a quarter of these stay free for others.
const OPEN_REQUESTS_MAX: usize = 256;
static OPEN_REQUESTS: Semaphore = Semaphore::const_new(OPEN_REQUESTS_MAX);
/// An idle stream has a comment this often, so that a participant soon notices a stream that has stalled.
const PULSE: Duration = Duration::from_secs(1);
/// A larger update is sent as several events.
const EVENT_BYTES: usize = 128 * 1024;

/// Takes a place for a request that follows a prefix or awaits a lock.
pub(super) fn open_request_permit() -> ApiResult<SemaphorePermit<'static>> {
    OPEN_REQUESTS.try_acquire().map_err(|_| {
        let error = format!(
            "{OPEN_REQUESTS_MAX} participants follow a prefix or await a lock through this gateway, which is its \
             limit; start another gateway"
        );
        ApiError::new(StatusCode::TOO_MANY_REQUESTS, error)
    })
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct PrefixQuery {
    /// A sharded prefix, such as `world/`.
    prefix: Option<String>,
}

pub(super) async fn list(
    State(shared): State<ApiState>,
    Query(PrefixQuery { prefix }): Query<PrefixQuery>,
) -> ApiResult<Json<Vec<ShardStatus>>> {
    Ok(Json(shared.cluster.client().await?.shards(prefix).await?))
}

pub(super) async fn updates(
    State(shared): State<ApiState>,
    Query(PrefixQuery { prefix }): Query<PrefixQuery>,
) -> ApiResult<Response> {
    let prefix = prefix.unwrap_or_default();
    check_prefix(&prefix).map_err(|error| ApiError::new(StatusCode::BAD_REQUEST, error.to_string()))?;
    let permit = open_request_permit()?;
    let MirroredPrefix { whole, feed } = shared.prefixes.follow(&shared.cluster, &prefix).await?;
    let events = UpdateEvents { unsent: Some(UnsentUpdate { update: whole, from: Bound::Unbounded }), feed };
    Ok(event_stream_with_pulse(
        PULSE,
        stream::unfold((events, permit), async |(mut events, permit)| {
            Some((events.next().await?, (events, permit)))
        }),
    ))
}

/// An update whose values from a key on are still to be sent.
struct UnsentUpdate {
    update: Arc<PrefixUpdate>,
    from: Bound<Arc<str>>,
}

struct UpdateEvents {
    unsent: Option<UnsentUpdate>,
    feed: PrefixFeed,
}

impl UpdateEvents {
    async fn next(&mut self) -> Option<Result<Event, axum::Error>> {
        let UnsentUpdate { update, from } = match self.unsent.take() {
            Some(unsent) => unsent,
            None => UnsentUpdate { update: self.feed.next().await?, from: Bound::Unbounded },
        };
        let PrefixUpdate { kind, ledger_size, shards, departed, .. } = &*update;
        let mut part = UpdatePart {
            kind: *kind,
            ledger_size: *ledger_size,
            values: Vec::new(),
            shards,
            departed,
            more: false,
        };
        let mut bytes = 0;
        for (key, value) in update.values.range((from, Bound::Unbounded)) {
            if bytes >= EVENT_BYTES {
                self.unsent = Some(UnsentUpdate {
                    update: Arc::clone(&update),
                    from: Bound::Included(Arc::clone(key)),
                });
                part = UpdatePart { shards: &[], departed: &[], more: true, ..part };
                break;
            }
            bytes += key.len() + value.as_deref().map_or(0, str::len);
            part.values.push((key, value.as_deref()));
        }
        Some(part.to_json().map(|data| Event::default().data(data)).map_err(axum::Error::new))
    }
}
