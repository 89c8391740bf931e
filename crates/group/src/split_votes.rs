//! Breaks split votes between candidates.
//!
//! openraft checks its timers at fixed intervals and randomises the election timeout only once. Members with
//! equal timeouts therefore campaign at the same time and vote for themselves, and this can repeat
//! indefinitely.

use std::time::Duration;

use openraft::{AsyncRuntime, Raft, RaftTypeConfig};
use rand::Rng;

use crate::{ELECTION_MS, HEARTBEAT_MS};

/// The longest time before a losing candidate campaigns again. openraft checks its timers every 1.5
/// heartbeats.
const ELECTION_ROUND: Duration = Duration::from_millis(ELECTION_MS.end + HEARTBEAT_MS * 3 / 2);

/// Makes a candidate skip its next election with probability 1/2. Runs until Raft stops. `may_lead` returns
/// whether elections may be enabled again.
pub async fn break_split_votes<C: RaftTypeConfig>(raft: Raft<C>, may_lead: impl Fn() -> bool) {
    let mut metrics = raft.metrics();
    while metrics.wait_for(|metrics| metrics.state.is_candidate()).await.is_ok() {
        let waits = C::AsyncRuntime::thread_rng().gen_bool(0.5);
        if waits {
            raft.runtime_config().elect(false);
        }
        C::AsyncRuntime::sleep(ELECTION_ROUND).await;
        if waits && may_lead() {
            raft.runtime_config().elect(true);
        }
    }
}
