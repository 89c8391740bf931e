//! Limits how often the leader sends the commit index to a follower.
//!
//! A follower that learns of many committed entries at once applies them in one write. Skipping the appends
//! that carry only a commit index also halves the number of messages.

use std::time::Duration;

use openraft::{
    AsyncRuntime, Instant, LogId, RaftLogId, RaftTypeConfig,
    error::{RPCError, RaftError, Unreachable},
    raft::{AppendEntriesRequest, AppendEntriesResponse},
};

use crate::Unsynced;

/// The minimum interval between updates of a follower's commit index. It is far below the heartbeat interval,
/// because a heartbeat within it is skipped.
const COMMIT_INTERVAL: Duration = Duration::from_millis(50);

/// The instant type of Raft's runtime.
pub(crate) type RaftInstant<C> = <<C as RaftTypeConfig>::AsyncRuntime as AsyncRuntime>::Instant;

/// Throttles the commit index on the connection to one follower.
#[derive(Debug)]
pub struct CommitThrottle<C: RaftTypeConfig> {
    last: Option<LastUpdate<C>>,
    /// The entries that the leader has not synced. They must not be announced as committed.
    unsynced: Unsynced,
}

/// When the follower last received the commit index, and the last entry that it acknowledged.
type LastUpdate<C> = (RaftInstant<C>, Option<LogId<<C as RaftTypeConfig>::NodeId>>);

type AppendRpcError<C> = RPCError<
    <C as RaftTypeConfig>::NodeId,
    <C as RaftTypeConfig>::Node,
    RaftError<<C as RaftTypeConfig>::NodeId>,
>;

impl<C: RaftTypeConfig> CommitThrottle<C> {
    #[must_use]
    pub fn of(unsynced: Unsynced) -> Self {
        Self { last: None, unsynced }
    }

    /// Sends `request` with `send`. If the follower received the commit index recently, omits the index and
    /// skips an empty request. A leader with a stalled disk blocks here, so its heartbeats stop and another
    /// leader is elected.
    ///
    /// # Errors
    /// Fails if `send` fails or the local disk fails.
    #[expect(clippy::result_large_err, reason = "the error is openraft's")]
    pub async fn append(
        &mut self,
        mut request: AppendEntriesRequest<C>,
        send: impl AsyncFnOnce(
            AppendEntriesRequest<C>,
        ) -> Result<AppendEntriesResponse<C::NodeId>, AppendRpcError<C>>,
    ) -> Result<AppendEntriesResponse<C::NodeId>, AppendRpcError<C>> {
        // Clear the record for now. Only a successful response sets it again.
        let fresh = self
            .last
            .take()
            .filter(|(at, matched)| at.elapsed() < COMMIT_INTERVAL && request.prev_log_id <= *matched);
        if fresh.is_some() {
            if request.entries.is_empty() {
                self.last = fresh;
                return Ok(AppendEntriesResponse::Success);
            }
            request.leader_commit = None;
        }
        if let Some(committed) = &request.leader_commit {
            let synced = self.unsynced.until_synced(committed.index).await;
            synced.map_err(|error| Unreachable::new(&error))?;
        }
        let at = fresh.map_or_else(RaftInstant::<C>::now, |(at, _)| at);
        let last = request.entries.last().map(|entry| entry.get_log_id().clone());
        let matched = last.or_else(|| request.prev_log_id.clone());
        let response = send(request).await;
        if let Ok(AppendEntriesResponse::Success) = response {
            self.last = Some((at, matched));
        }
        response
    }
}
