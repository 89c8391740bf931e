//! Ends the participants whose heartbeats have stopped.
//!
//! Each look passes through the core's queue, behind the heartbeats that have arrived. A leader that no majority confirms
//! may be the one that is cut off, so it ends nobody.

use std::time::Duration;

use shards::LOOK_INTERVAL_MS;
use tokio::{
    sync::oneshot,
    time::{Instant, sleep},
};

use super::{
    ServerContext,
    core::{Attendance, CoreEvent, CoreRequest, ParticipationRequest},
};

/// The longest time that participants get after a slow confirmation.
const CATCH_UP_MAX: Duration = Duration::from_millis(500);

/// Runs until the core stops.
pub(super) async fn run(shared: &ServerContext) -> Option<()> {
    loop {
        let (reply, attendance) = oneshot::channel();
        send(shared, ParticipationRequest::Attendance(reply)).await?;
        match attendance.await.ok()? {
            Attendance::Nobody => shared.arrivals.notified().await,
            Attendance::AllHeard => sleep(Duration::from_millis(LOOK_INTERVAL_MS)).await,
            Attendance::SomeSilent => {
                let began = Instant::now();
                if shared.confirm_leadership().await {
                    // The answers to heartbeats have waited for the majority too, and so have the next heartbeats.
                    sleep(began.elapsed().min(CATCH_UP_MAX)).await;
                    send(shared, ParticipationRequest::EndSilent).await?;
                } else {
                    send(shared, ParticipationRequest::RenewAll).await?;
                }
            }
        }
    }
}

async fn send(shared: &ServerContext, request: ParticipationRequest) -> Option<()> {
    shared.events.send(CoreEvent::Request(CoreRequest::Participation(Box::new(request)))).await.ok()
}
