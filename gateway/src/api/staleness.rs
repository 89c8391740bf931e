//! Marks the answers that are given while no leader answers, so that none of them looks current.

use std::sync::Arc;

use axum::{
    extract::{Request, State},
    http::{HeaderValue, Method, StatusCode},
    middleware::Next,
    response::{IntoResponse, Response},
};

use crate::cluster::{ClusterHandle, outage_watch::unavailable};

/// Has the age of the state in seconds, or `unknown`.
const STALE_HEADER: &str = "quorate-stale";
/// A request with this header takes no stale answer.
const CURRENT_HEADER: &str = "quorate-current";
/// The routes that read nothing from the cluster.
const LOCAL_PATHS: [&str; 4] =
    ["/api/v1/ready-made", "/api/v1/language", "/api/v1/access", "/api/v1/openapi.json"];
/// The routes below these paths are answered only by a leader.
const LEADER_PATHS: [&str; 4] =
    ["/api/v1/rows/values", "/api/v1/values", "/api/v1/shards", "/api/v1/participant"];

pub(super) async fn mark_stale(
    State(cluster): State<Arc<ClusterHandle>>,
    request: Request,
    next: Next,
) -> Response {
    let path = request.uri().path();
    let only_reads = matches!(*request.method(), Method::GET | Method::HEAD);
    let needs_leader = LEADER_PATHS.iter().any(|leader_path| path.starts_with(leader_path));
    if !only_reads || LOCAL_PATHS.contains(&path) || needs_leader {
        return next.run(request).await;
    }
    let needs_current = request.headers().contains_key(CURRENT_HEADER);
    let before = cluster.outage();
    let mut response = next.run(request).await;
    let Some(outage) = cluster.outage().or(before) else { return response };
    // A survivor may lack the newest entries, so it cannot say that a job does not exist or is not finished.
    if needs_current || matches!(response.status(), StatusCode::NOT_FOUND | StatusCode::CONFLICT) {
        return unavailable(&outage).into_response();
    }
    let age_s = outage.report.age_ms.map(|age_ms| HeaderValue::from(age_ms / 1000));
    response.headers_mut().insert(STALE_HEADER, age_s.unwrap_or(HeaderValue::from_static("unknown")));
    response
}
