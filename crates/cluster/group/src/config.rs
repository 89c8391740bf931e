//! Chooses openraft's settings.

use openraft::{Config, SnapshotPolicy};

use crate::{ELECTION_MS, HEARTBEAT_MS, lease::ENDLESS_LEASE_MS};

/// The timeout for installing a snapshot.
const SNAPSHOT_TIMEOUT_MS: u64 = 24 * 3600 * 1000;

/// Returns openraft's settings for a member that retains so many entries.
#[must_use]
pub fn raft_config(entries_retained: u64) -> Config {
    Config {
        cluster_name: "quorate".to_owned(),
        heartbeat_interval: HEARTBEAT_MS,
        election_timeout_min: ELECTION_MS.start,
        // openraft takes this as its lease.
        election_timeout_max: ENDLESS_LEASE_MS,
        // Only `election_timer.rs` and a handover start elections.
        enable_elect: false,
        enable_pre_vote: Some(false),
        enable_leader_restore: Some(false),
        // The leader resends the entries that a follower has lost.
        allow_log_reversion: Some(true),
        // A member that waits for an upgrade applies nothing, and must still store entries and vote.
        enable_unbounded_state_machine_buffer: Some(true),
        install_snapshot_timeout: SNAPSHOT_TIMEOUT_MS,
        snapshot_policy: SnapshotPolicy::LogsSinceLast(entries_retained),
        max_in_snapshot_log_to_keep: entries_retained,
        replication_lag_threshold: 2 * entries_retained,
        ..Config::default()
    }
}
