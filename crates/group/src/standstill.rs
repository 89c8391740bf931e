//! Pauses a member that meets a proposal from a newer version, until the member is upgraded. This allows
//! rolling upgrades of a group.
//!
//! A paused member still appends to its log and counts towards the majority. It does not lead, because it
//! cannot apply committed entries.

use std::sync::Arc;

use openraft::Raft;
use tokio::sync::watch;
use tracing::warn;

use crate::{Types, Views};

#[derive(Debug, Clone, Default, PartialEq, Eq)]
enum Course {
    #[default]
    Goes,
    /// Waiting for an upgrade, with the reason.
    Stands(String),
    /// Stopping, with the reason.
    Ends(String),
}

/// Tracks whether a member is applying proposals or waiting for an upgrade.
#[derive(Debug, Clone, Default)]
pub(crate) struct Standstill(Arc<watch::Sender<Course>>);

impl Standstill {
    /// Pauses the member and waits until it stops. Returns the reason for stopping.
    pub(crate) async fn stand(&self, reason: String) -> String {
        warn!(%reason, "this coordinator keeps what it cannot read, and does not lead");
        let mut course = self.0.subscribe();
        self.0.send_if_modified(|course| {
            let goes = *course == Course::Goes;
            if goes {
                *course = Course::Stands(reason);
            }
            goes
        });
        let ended = course.wait_for(|course| matches!(course, Course::Ends(_))).await;
        match ended.as_deref() {
            Ok(Course::Ends(reason)) => reason.clone(),
            _ => String::new(),
        }
    }

    /// Returns whether the member applies committed proposals.
    pub(crate) fn goes(&self) -> bool {
        *self.0.borrow() == Course::Goes
    }

    /// Stops the member, which releases a waiting [`Standstill::stand`].
    pub(crate) fn end(&self, reason: String) {
        self.0.send_replace(Course::Ends(reason));
    }

    /// Disables elections once the member is paused. If the member wins an election anyway, stops it so that
    /// another one is elected.
    pub(crate) async fn watch(self, raft: Raft<Types>, mut views: Views) {
        let mut course = self.0.subscribe();
        let Ok(Course::Stands(reason)) =
            course.wait_for(|course| *course != Course::Goes).await.as_deref().cloned()
        else {
            return;
        };
        raft.runtime_config().elect(false);
        while !views.now().leads {
            if !views.changed().await {
                return;
            }
        }
        self.end(reason);
    }
}
