//! Limits how often the leader sends the commit index to a follower.
//!
//! A follower that learns of many committed entries at once applies them in one write. Skipping the appends
//! that carry only a commit index also halves the number of messages. The next heartbeat carries that index.

use std::{future::ready, time::Duration};

use futures_util::{Stream, StreamExt};
use openraft::{
    Instant, RaftTypeConfig,
    raft::AppendEntriesRequest,
    type_config::{TypeConfigExt, alias::InstantOf},
};

/// The minimum interval between updates of the commit index in one stream of appends.
const COMMIT_INTERVAL: Duration = Duration::from_millis(50);

/// If the follower received the commit index recently, omits the index and skips an empty request.
///
/// A skipped request must get no response, because Raft would count it as the follower's confirmation of the leader. The first
/// request always passes, and each heartbeat is a stream of its own.
pub fn throttle_commits<C: RaftTypeConfig>(
    requests: impl Stream<Item = AppendEntriesRequest<C>> + Unpin,
) -> impl Stream<Item = AppendEntriesRequest<C>> + Unpin {
    let mut updated_at: Option<InstantOf<C>> = None;
    requests.filter_map(move |mut request| {
        if updated_at.is_none_or(|at| at.elapsed() >= COMMIT_INTERVAL) {
            updated_at = Some(C::now());
            return ready(Some(request));
        }
        request.leader_commit = None;
        ready((!request.entries.is_empty()).then_some(request))
    })
}
