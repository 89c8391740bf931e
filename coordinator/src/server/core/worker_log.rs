//! Logs changes in the liveness and quarantine of workers, and disconnects a worker after too many rejected
//! messages.

use record::standing::QuarantineReason;
use tracing::{info, warn};
use transport::CloseCode;
use wire::{domain::Engine, identity::NodeId, limits::REJECTED_MESSAGES_MAX, status::Liveness};

use super::Core;

impl Core {
    pub(super) fn log_liveness(&self, worker: NodeId, liveness: Liveness) {
        let name = self.state().name_of(&worker);
        let worker = worker.short();
        match liveness {
            Liveness::Alive => info!(%worker, %name, "a worker is alive again"),
            Liveness::Suspect => {
                info!(%worker, %name, "a worker is suspect: it is silent, and gets no new leases");
            }
            Liveness::Standby => {
                warn!(%worker, %name, "a worker is on standby: it is silent, and others take over its tasks");
            }
        }
    }

    pub(super) fn log_pause(&self, worker: NodeId, is_paused: bool) {
        let name = self.state().name_of(&worker);
        let worker = worker.short();
        if is_paused {
            info!(%worker, %name, "a worker is paused by its owner, and others take over its tasks");
        } else {
            info!(%worker, %name, "a worker is resumed");
        }
    }

    pub(super) fn log_quarantine(&self, worker: NodeId, engine: Engine, reason: &QuarantineReason) {
        let name = self.state().name_of(&worker);
        let worker = worker.short();
        warn!(
            %worker, %name, %engine, %reason,
            "an engine of a worker is in quarantine: it gets no leases until the period expires or `coordinator readmit` ends it"
        );
    }

    pub(super) fn log_readmission(&self, worker: NodeId, engine: Engine) {
        let name = self.state().name_of(&worker);
        let worker = worker.short();
        info!(%worker, %name, %engine, "an engine of a worker is released from quarantine");
    }

    /// Counts a rejected message, and closes the connection at the limit. A few rejections are normal,
    /// because messages can arrive late.
    pub(super) fn count_rejection(&mut self, worker: NodeId, reason: &str) {
        let Some(connected) = self.connections.worker_mut(worker) else { return };
        if connected.count_rejection() == REJECTED_MESSAGES_MAX {
            let message = format!(
                "{REJECTED_MESSAGES_MAX} messages of this worker were rejected, which is the limit; the last because {reason}"
            );
            warn!(worker = %worker.short(), reason = %message, "a worker sent too many invalid messages; its connection is closed");
            connected.close(CloseCode::BadInput, &message);
        }
    }
}
