//! An owner that is only asked: what its ledger told stays as it is, for nothing happens and nothing is written down.

use tokio_util::sync::CancellationToken;

use super::{Core, Event};

impl Core {
    /// Answers questions until `stop` is cancelled or nobody can ask any more. Whoever sends them asks for no change.
    pub async fn answer_questions(mut self, stop: CancellationToken) {
        self.restore_settings();
        self.tell_watchers();
        loop {
            let event = tokio::select! {
                () = stop.cancelled() => return,
                event = self.events.recv() => event,
            };
            match event {
                Some(Event::Asked(asked)) => self.asked(asked),
                // Who comes and goes is not written down either.
                Some(_) => {}
                None => return,
            }
            self.obey();
        }
    }
}
