//! Pauses a member that receives a proposal from a newer version, until the member is upgraded. This allows
//! rolling upgrades of a group.
//!
//! A paused member still appends to its log and counts towards the majority. It does not lead, because it
//! cannot apply committed entries.

use std::sync::Arc;

use tokio::sync::watch;
use tracing::warn;

use crate::ViewWatch;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
enum ApplyStatus {
    #[default]
    Applying,
    /// Waiting for an upgrade, with the reason.
    Paused(String),
    /// Stopping, with the reason.
    Stopped(String),
}

/// Tracks whether a member is applying proposals or waiting for an upgrade.
#[derive(Debug, Clone, Default)]
pub(crate) struct UpgradeWait(Arc<watch::Sender<ApplyStatus>>);

impl UpgradeWait {
    /// Pauses the member and waits until it stops. Returns the reason for stopping.
    pub(crate) async fn pause(&self, reason: String) -> String {
        warn!(%reason, "this coordinator stores entries that it cannot read, and will not lead");
        self.0.send_if_modified(|status| {
            let is_applying = *status == ApplyStatus::Applying;
            if is_applying {
                *status = ApplyStatus::Paused(reason);
            }
            is_applying
        });
        self.stopped().await
    }

    /// Waits until the member stops, and returns the reason.
    pub(crate) async fn stopped(&self) -> String {
        let mut status = self.0.subscribe();
        let ended = status.wait_for(|status| matches!(status, ApplyStatus::Stopped(_))).await;
        match ended.as_deref() {
            Ok(ApplyStatus::Stopped(reason)) => reason.clone(),
            _ => String::new(),
        }
    }

    /// Returns whether the member applies committed proposals.
    pub(crate) fn is_applying(&self) -> bool {
        *self.0.borrow() == ApplyStatus::Applying
    }

    /// Stops the member, which releases a waiting [`UpgradeWait::pause`].
    pub(crate) fn stop(&self, reason: String) {
        self.0.send_replace(ApplyStatus::Stopped(reason));
    }

    /// Stops a paused member that has won an election, so that another one is elected.
    pub(crate) async fn watch(self, mut views: ViewWatch) {
        let mut status = self.0.subscribe();
        let Ok(ApplyStatus::Paused(reason)) =
            status.wait_for(|status| *status != ApplyStatus::Applying).await.as_deref().cloned()
        else {
            return;
        };
        while !views.now().leads {
            if !views.changed().await {
                return;
            }
        }
        self.stop(reason);
    }
}
