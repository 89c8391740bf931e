//! Holds the core's queue of events, and starts the background tasks that report to it.

use tokio::sync::mpsc;
use transport::task;

use super::event::CoreEvent;

/// The maximum number of events that are handled before watchers are notified.
const EVENTS_PER_ROUND: usize = 256;

pub(super) struct CoreInbox {
    events: mpsc::Receiver<CoreEvent>,
    /// Weak, so that the queue closes with its last other sender.
    sender: mpsc::WeakSender<CoreEvent>,
}

impl CoreInbox {
    pub(super) fn new(events: mpsc::Receiver<CoreEvent>, sender: &mpsc::Sender<CoreEvent>) -> Self {
        Self { events, sender: sender.downgrade() }
    }

    /// Waits for events, and appends one round of them. Returns `false` if the queue is closed. Cancel-safe.
    pub(super) async fn receive(&mut self, round: &mut Vec<CoreEvent>) -> bool {
        self.events.recv_many(round, EVENTS_PER_ROUND).await > 0
    }

    /// Returns `None` if the queue is closed.
    pub(super) fn background(&self) -> Option<BackgroundSlot> {
        self.sender.upgrade().map(BackgroundSlot)
    }
}

/// The right to run one task that reports to the core.
pub(super) struct BackgroundSlot(mpsc::Sender<CoreEvent>);

impl BackgroundSlot {
    /// Runs `work` in a task of its own, and queues the event that it returns.
    pub(super) fn spawn(self, work: impl Future<Output = Option<CoreEvent>> + Send + 'static) {
        task::spawn(async move {
            if let Some(event) = work.await {
                // The send fails only if the coordinator is stopping.
                let _ = self.0.send(event).await;
            }
        });
    }
}
