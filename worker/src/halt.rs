//! Ends the transfers of a paused worker. The cancellation of a task lets those finish, because the next task may
//! need them.

use tokio::sync::watch;

/// Clones refer to the same switch.
#[derive(Debug, Clone, Default)]
pub(crate) struct Halt(watch::Sender<bool>);

impl Halt {
    pub(crate) fn set(&self, is_halted: bool) {
        self.0.send_replace(is_halted);
    }

    /// Awaits `work`. Drops it and returns `None` as soon as the halt is set.
    pub(crate) async fn interrupts<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        let mut is_halted = self.0.subscribe();
        tokio::select! {
            biased;
            _ = is_halted.wait_for(|is_halted| *is_halted) => None,
            value = work => Some(value),
        }
    }
}
