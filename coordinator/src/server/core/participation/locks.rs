//! Lists the locks, and ends a holder on the order of the cluster's owner.

use record::participation::{Departure, Participation};
use tracing::info;
use wire::{
    identity::NodeId,
    locks::{HolderEnd, LockPlace, PlaceState},
};

use crate::server::{core::Core, queries::operator_of, refusal::RequestRefusal};

impl Core {
    pub(super) fn lock_places(&self, only: Option<&str>) -> Result<Vec<LockPlace>, RequestRefusal> {
        let participants = self.state().participants();
        let locks = participants.locks().filter(|lock| only.is_none_or(|only| only == *lock));
        locks.flat_map(|lock| participants.queue(lock).map(move |key| self.lock_place(lock, key))).collect()
    }

    fn lock_place(&self, lock: &str, key: NodeId) -> Result<LockPlace, RequestRefusal> {
        let participants = self.state().participants();
        let participant = participants.get(key)?;
        let is_holder = participants.queue(lock).next() == Some(key);
        let date_ms = self.driver.machine().date_ms();
        Ok(LockPlace {
            lock: lock.to_owned(),
            state: if participant.is_dismissed {
                PlaceState::Stopping
            } else if is_holder {
                PlaceState::Holds
            } else {
                PlaceState::Waits
            },
            name: participant.application.name.clone(),
            operator: operator_of(self.state(), participant.client).to_owned(),
            client: participant.client,
            number: is_holder.then_some(participant.number),
            age_ms: participant.since_ms.map(|since_ms| date_ms.saturating_sub(since_ms)),
            ttl_ms: participant.application.ttl_ms,
        })
    }

    /// The holder learns of its end by its next heartbeat. It then leaves, or ends as a silent one does.
    pub(super) fn end_holder(&mut self, order: HolderEnd, by: NodeId) -> Result<LockPlace, RequestRefusal> {
        let HolderEnd { lock, number: expected, risks_two_holders } = order;
        let Some(key) = self.state().participants().queue(&lock).next() else {
            return Err(RequestRefusal::NotHeld(lock));
        };
        let holder = self.lock_place(&lock, key)?;
        let number = self.state().participants().get(key)?.number;
        if expected.is_some_and(|expected| expected != number) {
            return Err(RequestRefusal::OtherHolder { lock, holder: holder.name, number });
        }
        if !self.followers_read_floors() {
            return Err(RequestRefusal::FollowerKnowsNoDismissal);
        }
        info!(%lock, name = %holder.name, risks_two_holders, "the owner has ended the holder of a lock");
        if holder.state == PlaceState::Holds {
            self.record(Participation::Dismissed { participant: key, by }.into());
        }
        if risks_two_holders {
            self.end_participant(key, Departure::Forced)?;
        }
        Ok(holder)
    }
}
