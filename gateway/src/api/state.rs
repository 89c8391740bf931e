//! Defines what handlers are given, and what they return.

use std::sync::Arc;

use axum::extract::FromRef;
use wire::{
    ids::JobId,
    job_work::JobWork,
    timeline::{TimelineQuery, TimelineView},
};

use super::{inspection::Inspector, questions::QuestionLimiter};
use crate::{
    cluster::{
        ClusterHandle, counts::ActivityHistory, prefixes::PrefixMirrors, shared_answers::SharedAnswers,
        units::FleetCache, votes::RecentVotes,
    },
    http::{auth::GatewayAuth, error::ApiError},
    results::{ResultCache, run_feeds::RunFeeds},
};

/// The state that all handlers share.
#[derive(Clone)]
pub(crate) struct ApiState {
    pub(crate) cluster: Arc<ClusterHandle>,
    pub(crate) results: Arc<ResultCache>,
    pub(crate) runs: Arc<RunFeeds>,
    pub(crate) counts: Arc<ActivityHistory>,
    pub(crate) votes: Arc<RecentVotes>,
    pub(crate) fleet: Arc<FleetCache>,
    pub(crate) timelines: Arc<SharedAnswers<TimelineQuery, TimelineView>>,
    pub(crate) job_work: Arc<SharedAnswers<JobId, Option<JobWork>>>,
    pub(crate) prefixes: Arc<PrefixMirrors>,
    pub(crate) questions: Arc<QuestionLimiter>,
    pub(crate) inspector: Arc<Inspector>,
    pub(crate) auth: GatewayAuth,
}

impl FromRef<ApiState> for Arc<ClusterHandle> {
    fn from_ref(shared: &ApiState) -> Self {
        Arc::clone(&shared.cluster)
    }
}

impl FromRef<ApiState> for Arc<Inspector> {
    fn from_ref(shared: &ApiState) -> Self {
        Arc::clone(&shared.inspector)
    }
}

impl FromRef<ApiState> for Arc<ResultCache> {
    fn from_ref(shared: &ApiState) -> Self {
        Arc::clone(&shared.results)
    }
}

pub(super) type ApiResult<T> = Result<T, ApiError>;
