//! Answers requests about jobs that have retired from the state. The core never reads the disk, so a background
//! task looks the job up and sends the request back with what it found.

use tokio::sync::watch;
use tracing::warn;
use transport::task;
use wire::ids::JobId;

use super::{Core, CoreEvent, CoreRequest, DeferredAction, event::LookedUp, requests::check_submitter};
use crate::server::{queries, refusal::RequestRefusal};

impl CoreRequest {
    /// Returns the job, if the request makes sense for a retired one.
    pub(super) fn finished_job(&self) -> Option<JobId> {
        match self {
            Self::Watch { job, .. }
            | Self::Abandon { job, .. }
            | Self::Result { job, .. }
            | Self::Forget { job, .. }
            | Self::Evict { job, .. } => Some(*job),
            _ => None,
        }
    }
}

impl Core {
    /// Looks a job up once the entries so far are committed, because one of them may have retired it.
    pub(super) fn look_up(&mut self, job: JobId, request: CoreRequest) {
        let ledger = self.log.reader().clone();
        let entries = self.state().size();
        let Some(background) = self.inbox.background() else { return };
        let find = move || match ledger.past_job(job) {
            Ok(Some(past)) => {
                let progress = queries::past_progress(&ledger, &past);
                Ok((past, progress))
            }
            Ok(None) => Err(RequestRefusal::UnknownJob(job)),
            Err(error) => {
                warn!(%error, "a finished job cannot be read");
                Err(RequestRefusal::Ledger(error))
            }
        };
        let lookup = async move {
            let found = task::spawn_blocking(find).await.ok()?;
            Some(CoreEvent::LookedUp(Box::new(LookedUp { job, request, found, entries })))
        };
        self.driver.when_durable(DeferredAction::Reply(Box::new(move || background.spawn(lookup))));
    }

    pub(super) fn on_looked_up(&mut self, LookedUp { job, request, found, entries }: LookedUp) {
        let is_removal = matches!(request, CoreRequest::Forget { .. } | CoreRequest::Evict { .. });
        if is_removal && self.retention.has_removed_after(entries) {
            // The value may have been removed during the lookup.
            return self.look_up(job, request);
        }
        if let CoreRequest::Watch { reply, .. } = request {
            return drop(reply.send(found.ok().map(|(_, progress)| watch::channel(progress).1)));
        }
        let facts = found.map(|(past, _)| past.facts);
        match request {
            CoreRequest::Abandon { by, reply, .. } => {
                drop(reply.send(facts.and_then(|facts| check_submitter(job, &facts, by, "stop it"))));
            }
            CoreRequest::Result { reply, .. } => {
                drop(reply.send(facts.and_then(|facts| queries::result(self.state(), job, Some(&facts)))));
            }
            removal => self.on_removal_request(removal, facts),
        }
    }
}
