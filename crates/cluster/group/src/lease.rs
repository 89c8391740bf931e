//! Replaces openraft's lease. Safety depends on no lease, because a majority confirms the leader for each read.
//!
//! openraft uses one fixed time for three rules:
//!
//! - A follower refuses to vote for that long after the leader's last message. [`answer_vote`] keeps this rule.
//! - A leader refuses to vote if a majority has answered it within that time. A handover needs that vote.
//! - A leader refuses proposals unless a majority has answered it within that time. A round trip may take longer.
//!
//! So openraft gets a lease that never ends, and [`answer_vote`] lifts it.

use openraft::{
    Instant, Raft, RaftMetrics,
    async_runtime::WatchReceiver,
    errors::{ChangeMembershipError, ClientWriteError, ForwardReason, RaftError},
    raft::{ClientWriteResponse, VoteRequest, VoteResponse},
    storage::RaftStateMachine,
};

use crate::{GroupTypes, timeouts::LEASE};

/// Thirty years, which the clock of every platform can add.
pub(crate) const ENDLESS_LEASE_MS: u64 = 30 * 365 * 24 * 3600 * 1000;

pub(crate) type WriteResult<C> = Result<ClientWriteResponse<C>, RaftError<C, ClientWriteError<C>>>;

/// Answers a candidate. Refuses it soon after the leader's last message, and a leader does so soon after its election.
///
/// # Errors
/// Fails if Raft has stopped.
pub async fn answer_vote<C: GroupTypes, S: RaftStateMachine<C>>(
    raft: &Raft<C, S>,
    request: VoteRequest<C>,
) -> Result<VoteResponse<C>, RaftError<C>> {
    let expired = raft.with_raft_state(|state| {
        let has_expired = state.vote_last_modified().is_none_or(|at| at.elapsed() > LEASE);
        has_expired.then_some(*state.vote_ref())
    });
    // This field lifts only the lease of the vote that it names. openraft still compares the terms and the logs.
    let leadership_transfer_from = expired.await?;
    raft.vote(VoteRequest { leadership_transfer_from, ..request }).await
}

/// Runs `write`, and repeats it if it came too soon after the election.
///
/// openraft refuses proposals until a majority has answered the new leader, and changes of the membership until its first entry
/// is committed. It appends nothing that it refuses.
pub(crate) async fn write_once_established<C: GroupTypes, S: RaftStateMachine<C>, F>(
    raft: &Raft<C, S>,
    write: impl Fn() -> F,
) -> WriteResult<C>
where
    F: Future<Output = WriteResult<C>>,
{
    let is_settled = |metrics: &RaftMetrics<C>| {
        let has_committed =
            metrics.cluster_committed.is_some_and(|last| last.leader_id.term == metrics.current_term);
        !metrics.state.is_leader() || has_committed && metrics.last_quorum_acked.is_some()
    };
    loop {
        let written = write().await;
        let is_too_soon = match &written {
            Err(RaftError::APIError(ClientWriteError::ForwardToLeader(refusal))) => {
                refusal.reason == ForwardReason::LeaseExpired
            }
            Err(RaftError::APIError(ClientWriteError::ChangeMembershipError(refusal))) => {
                matches!(refusal, ChangeMembershipError::UncommittedLeaderLog(_))
            }
            _ => false,
        };
        if !is_too_soon {
            return written;
        }
        // The next write notices if Raft has stopped.
        let _ = raft.metrics().wait_until(is_settled).await;
    }
}
