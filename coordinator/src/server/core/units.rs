//! Tells workers of their quarantines, logs what happens to units, and lists them for clients.

use record::{
    ledger::Record,
    units::{UnitQuarantineReason, UnitQuarantined},
};
use tracing::{debug, info, warn};
use vote::Input;
use wire::{
    identity::NodeId,
    message::CoordinatorMessage,
    unit::{Unit, UnitIdentity, UnitVerdict},
};

use super::{Core, connections::ConnectedWorker};
use crate::server::unit_queries::LiveUnits;

impl Core {
    /// Tells a worker which units to avoid, and then whether to drop its caches, so that no such unit fills them again.
    pub(super) fn send_quarantines(&self, worker: NodeId) {
        self.send_avoid(worker);
        if let Some(connected) = self.connections.worker(worker).filter(|connected| connected.drops_caches) {
            connected.send_or_close([CoordinatorMessage::Quarantines {
                mark: self.state().quarantine_mark(&worker),
            }]);
        }
    }

    /// Sends a worker the list of its units in quarantine, if it has named units.
    ///
    /// The message does not wait for the commit, because it must precede the next lease. A later leader sends its own
    /// list when the worker connects.
    fn send_avoid(&self, worker: NodeId) {
        let Some(connected) =
            self.connections.worker(worker).filter(|connected| !connected.units().is_empty())
        else {
            return;
        };
        let units = self.state().units().quarantined(&worker).map(|(unit, _)| unit).collect();
        connected.send_or_close([CoordinatorMessage::Avoid { units }]);
    }

    /// Quarantines the cards that a joining worker has found wrong itself. No vote would show their fault, because the
    /// worker casts no ballot that it knows to be wrong.
    pub(super) fn quarantine_wrong_cards(
        &mut self,
        worker: NodeId,
        named: &[UnitIdentity],
        wrong_cards: &[Unit],
    ) {
        if !self.driver.machine().records_units() {
            return;
        }
        for unit in named.iter().map(|identity| identity.unit) {
            let is_wrong_card = matches!(unit, Unit::Gpu(_)) && wrong_cards.contains(&unit);
            if is_wrong_card && !self.state().units().is_quarantined(&worker, unit) {
                let reason = UnitQuarantineReason::FailedOwnCheck;
                self.record(Record::UnitQuarantined(UnitQuarantined { worker, unit, reason, job: None }));
            }
        }
    }

    /// Logs a new record about units, and tells the worker if its quarantines have changed.
    pub(super) fn announce_units(&self, record: &Record) {
        match record {
            Record::Quarantined(quarantined) => self.send_quarantines(quarantined.worker),
            Record::UnitsScreened(screened) => {
                let failed = || screened.units.iter().filter(|result| result.verdict == UnitVerdict::Fail);
                for result in failed() {
                    let reason = UnitQuarantineReason::FailedScreening(screened.job);
                    self.log_unit_quarantine(screened.worker, result.unit, reason);
                }
                if failed().next().is_some() {
                    self.send_quarantines(screened.worker);
                }
            }
            Record::UnitQuarantined(quarantined) => {
                self.log_unit_quarantine(quarantined.worker, quarantined.unit, quarantined.reason);
                self.send_quarantines(quarantined.worker);
            }
            Record::UnitReadmitted { worker, unit } => {
                let name = self.state().name_of(worker);
                info!(worker = %worker.short(), %name, %unit, "a unit of a worker is released from quarantine");
                self.send_quarantines(*worker);
            }
            Record::UnitDissented(dissent) => {
                let worker = dissent.worker.short();
                debug!(%worker, unit = %dissent.unit, job = %dissent.job, index = dissent.index, "a unit was outvoted");
            }
            _ => {}
        }
    }

    fn log_unit_quarantine(&self, worker: NodeId, unit: Unit, reason: UnitQuarantineReason) {
        let name = self.state().name_of(&worker);
        let worker = worker.short();
        warn!(
            %worker, %name, %unit, %reason,
            "a unit of a worker is in quarantine: the worker avoids it until `coordinator readmit`"
        );
    }

    /// Lets the vote write entries about units only while every coordinator that follows this ledger can read them. A
    /// ledger that already has such an entry has left earlier versions behind.
    pub(super) fn sync_unit_recording(&mut self) {
        let is_on = !self.state().units().is_empty() || self.followers.all_read_units();
        if is_on == self.driver.machine().records_units() {
            return;
        }
        if is_on {
            info!("dissents are recorded by core and card");
        } else {
            info!(
                "dissents are not recorded by core and card until every member and standby is known to be upgraded"
            );
        }
        self.apply_or_log(Input::UnitRecording { is_on });
    }

    /// Returns what the leader knows about a worker's units beyond the state.
    pub(super) fn live_units(&self, worker: NodeId) -> LiveUnits<'_> {
        LiveUnits {
            named: self.connections.worker(worker).map(ConnectedWorker::units),
            topology: self.driver.machine().topology(&worker),
            unwritten_ballots: self.driver.machine().unwritten_ballots(&worker),
        }
    }
}
