//! Serves the cluster's status: its readiness, metrics, nodes, warnings, recent activity and ledger.

use std::time::{Duration, Instant};

use axum::{
    Json,
    extract::{Path, Query, State},
    http::{StatusCode, header},
    response::{IntoResponse, Response},
};
use client::peer_table::PeerRow;
use data_encoding::HEXLOWER;
use record::ledger::Entry;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use wire::{
    digest::Digest,
    head::{ProvenEntry, SignedHead},
    locks::LockRequest,
    status::{MemberStatus, WorkerStatus},
};

use super::{
    AnyObject, fleet_metrics, lock_metrics,
    metrics::{self, ExtraMetrics},
    peer_metrics, shard_metrics,
    state::{ApiResult, ApiState},
};
use crate::{
    cluster::{
        JobScope,
        counts::ActivitySample,
        outage::OutageReport,
        outage_watch::{ClusterReading, unavailable},
        votes::RecentVote,
        workers::WorkerDetail,
    },
    http::error::ApiError,
};

/// The maximum time that the coordinator may take to respond to a readiness check.
const READY_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) async fn ready(State(shared): State<ApiState>) -> ApiResult<&'static str> {
    let view = tokio::time::timeout(READY_TIMEOUT, shared.cluster.read(JobScope::Recent)).await;
    let timed_out = |_| ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "the coordinator does not answer");
    match view.map_err(timed_out)?? {
        ClusterReading::Current(_) => Ok("ready\n"),
        // This route needs no key, so it names no machines.
        ClusterReading::Outage(_) => Err(ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "no leader answers")),
    }
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct MetricsQuery {
    /// `brief` by default: of more than 4,096 workers, only up to 256 in trouble have series of their own.
    workers: Option<WorkerDetail>,
}

pub(super) async fn metrics(
    State(shared): State<ApiState>,
    Query(query): Query<MetricsQuery>,
) -> ApiResult<Response> {
    let detail = query.workers.unwrap_or(WorkerDetail::Brief);
    let current = tokio::select! {
        biased;
        outage = shared.cluster.until_outage(|_| true) => Err(unavailable(&outage)),
        current = current_metrics(&shared, detail) => current,
    };
    let text = match shared.cluster.outage().filter(|outage| outage.report.survivor.is_some()) {
        Some(outage) => metrics::outage_text(&outage) + &peer_metrics::text(&outage.view.peers),
        None => current?,
    };
    Ok(([(header::CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], text).into_response())
}

async fn current_metrics(shared: &ApiState, detail: WorkerDetail) -> ApiResult<String> {
    let view = shared.cluster.current_view(JobScope::All).await?;
    let client = shared.cluster.client().await?;
    let began = Instant::now();
    let entries = client.ledger_entry(None).await.ok().map(|(_, proven)| proven.path.position + 1);
    let rest = ExtraMetrics {
        entries,
        response_time: began.elapsed(),
        results_usage: client.disk_usage().await.ok(),
    };
    let health = client.health().await.map(|health| metrics::health_text(&health));
    let locks = client.locks(LockRequest::List(None)).await.map(|places| lock_metrics::text(&places));
    let fleet = shared.fleet.recent(&shared.cluster).await.ok();
    Ok(fleet_metrics::text(&view, &rest, detail)
        + &metrics::warnings_text(&view.health.warnings(), false)
        + &peer_metrics::text(&view.peers)
        + &locks.unwrap_or_default()
        + &shard_metrics::text(&client.shards(None).await.unwrap_or_default())
        + &metrics::units_text(fleet.as_deref(), detail)
        + &health.unwrap_or_default())
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "LedgerEntry")]
pub(super) struct EntryAnswer {
    position: u64,
    #[schemars(with = "AnyObject")]
    entry: Entry,
    /// The entry's canonical bytes, in hexadecimal.
    bytes: String,
    /// The siblings on the way from the entry to the root.
    #[schemars(with = "Vec<String>")]
    siblings: Vec<Digest>,
    /// The head that the coordinator signed.
    #[schemars(with = "AnyObject")]
    head: SignedHead,
}

/// Returns the ledger entry at a position, or the `last` one, with its inclusion proof.
pub(super) async fn ledger_entry(
    State(shared): State<ApiState>,
    Path(position): Path<String>,
) -> ApiResult<Json<EntryAnswer>> {
    let position = match &*position {
        "last" => None,
        number => {
            let unknown = |_| {
                let error = format!("`{number}` is not a position; give a number from 0, or `last`");
                ApiError::new(StatusCode::BAD_REQUEST, error)
            };
            Some(number.parse().map_err(unknown)?)
        }
    };
    let (entry, proven) = shared.cluster.reader().await?.ledger_entry(position).await?;
    let ProvenEntry { head, path, entry: bytes } = proven;
    Ok(Json(EntryAnswer {
        position: path.position,
        entry,
        bytes: HEXLOWER.encode(&bytes),
        siblings: path.siblings,
        head,
    }))
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct CountsQuery {
    /// The maximum number of samples. The newest are sent.
    limit: Option<usize>,
}

pub(super) async fn counts(
    State(shared): State<ApiState>,
    Query(CountsQuery { limit }): Query<CountsQuery>,
) -> ApiResult<Json<Vec<ActivitySample>>> {
    let mut samples = shared.counts.samples(&*shared.cluster.view(JobScope::All).await?);
    Ok(Json(samples.split_off(limit.map_or(0, |limit| samples.len().saturating_sub(limit)))))
}

pub(super) async fn votes(State(shared): State<ApiState>) -> ApiResult<Json<Vec<RecentVote>>> {
    let view = shared.cluster.view(JobScope::Recent).await?;
    let client = shared.cluster.reader().await?;
    Ok(Json(shared.votes.latest(&client, &view).await?))
}

pub(super) async fn workers(State(shared): State<ApiState>) -> ApiResult<Json<Vec<WorkerStatus>>> {
    Ok(Json(shared.cluster.view(JobScope::Recent).await?.workers.to_vec()))
}

pub(super) async fn members(State(shared): State<ApiState>) -> ApiResult<Json<Vec<MemberStatus>>> {
    Ok(Json(shared.cluster.view(JobScope::Recent).await?.members.clone()))
}

pub(super) async fn peers(State(shared): State<ApiState>) -> ApiResult<Json<Vec<PeerRow>>> {
    Ok(Json(match shared.cluster.read(JobScope::Recent).await? {
        ClusterReading::Outage(outage) if !outage.view.peers.is_empty() => outage.view.peers.clone(),
        _ => shared.cluster.view(JobScope::Recent).await?.peers.clone(),
    }))
}

#[derive(Serialize, JsonSchema)]
pub(super) struct CoordinatorDisk {
    /// None for the coordinator that answers.
    address: Option<String>,
    /// The space that the ledger takes.
    ledger_bytes: u64,
    /// The part of it that is free for new entries.
    reusable_bytes: u64,
    /// The space that new work may still take.
    room_bytes: u64,
    /// The limit on the ledger, and what has expired. Known only for the coordinator that answers.
    expiry: Option<wire::expiry::ExpiryStatus>,
}

pub(super) async fn disks(State(shared): State<ApiState>) -> ApiResult<Json<Vec<CoordinatorDisk>>> {
    let view = shared.cluster.view(JobScope::Recent).await?;
    let own = view.health.disk.iter().map(|disk| (None, disk));
    let others = view.health.member_disks.iter().map(|(address, disk)| (Some(address.clone()), disk));
    let rows = own.chain(others).map(|(address, disk)| CoordinatorDisk {
        expiry: address.is_none().then(|| view.health.expiry.clone()),
        address,
        ledger_bytes: disk.ledger_bytes,
        reusable_bytes: disk.reusable_bytes,
        room_bytes: disk.room_bytes(),
    });
    Ok(Json(rows.collect()))
}

#[derive(Serialize, JsonSchema)]
pub(super) struct OutageAnswer {
    /// None while a leader answers.
    outage: Option<OutageReport>,
}

pub(super) async fn outage(State(shared): State<ApiState>) -> ApiResult<Json<OutageAnswer>> {
    let outage = match shared.cluster.read(JobScope::Recent).await? {
        ClusterReading::Current(_) => None,
        ClusterReading::Outage(outage) => Some(outage.report.clone()),
    };
    Ok(Json(OutageAnswer { outage }))
}

#[derive(Serialize, JsonSchema)]
pub(super) struct HealthWarning {
    /// Stays the same while the condition lasts.
    title: String,
    details: String,
}

pub(super) async fn warnings(State(shared): State<ApiState>) -> ApiResult<Json<Vec<HealthWarning>>> {
    current_warnings(&shared).await.map(Json)
}

pub(super) async fn current_warnings(shared: &ApiState) -> ApiResult<Vec<HealthWarning>> {
    let warnings = match shared.cluster.read(JobScope::Recent).await? {
        ClusterReading::Current(view) => view.health.warnings(),
        ClusterReading::Outage(outage) => outage.warnings(),
    };
    Ok(warnings.into_iter().map(|(title, details)| HealthWarning { title, details }).collect())
}
