//! Collects a simulated worker's outgoing messages during one step and sends them as one batch.
//!
//! The ballots form one bundle under one signature. Faulty workers add duplicates, old ballots and ballots
//! for other workers' leases, none of which may affect the good ballots in the bundle.

use wire::{ballot::Ballot, bundle::BundleItem};

use super::{
    Eavesdroppers, World,
    message::{SimBundle, SimEvent, SimWorkerMessage},
};
use crate::{behaviour::Behaviour, decider::SimDecider, network::Direction, values};

/// The probability that a worker replays another worker's whole bundle.
const FOREIGN_REPLAY_PER_MILLION: u32 = 50_000;
/// The probability of each kind of addition to a bundle.
const ADDED_PER_MILLION: u32 = 250_000;

#[derive(Debug, Default)]
pub(super) struct SimOutbox {
    ballots: Vec<BundleItem<Ballot>>,
    others: Vec<SimWorkerMessage>,
}

impl SimOutbox {
    pub(super) fn cast(&mut self, item: BundleItem<Ballot>) {
        self.ballots.push(item);
    }

    /// Queues a message other than a ballot.
    pub(super) fn push(&mut self, message: SimWorkerMessage) {
        self.others.push(message);
    }

    fn is_empty(&self) -> bool {
        self.ballots.is_empty() && self.others.is_empty()
    }
}

impl<D: SimDecider> World<D> {
    /// Sends a worker's queued messages as one batch, or drops them if the worker is disconnected.
    pub(super) fn flush_worker(&mut self, number: u32) {
        let worker = &mut self.workers[number as usize];
        if worker.outbox.is_empty() {
            return;
        }
        // Draining preserves the buffer's allocation.
        let ballots: Vec<_> = std::mem::take(&mut worker.outbox.ballots);
        let mut messages = std::mem::take(&mut worker.outbox.others);
        let Some(session) = worker.session else { return };
        if !ballots.is_empty() {
            self.add_bundle(number, ballots, &mut messages);
        }
        let event = SimEvent::ToCoordinator { worker: number, session, messages };
        let sent = self.network.send(number, Direction::ToCoordinator, event);
        self.note_sent(sent, number, session);
    }

    /// Bundles the ballots, and adds the replays or bad ballots that the worker's behaviour calls for.
    fn add_bundle(
        &mut self,
        number: u32,
        mut ballots: Vec<BundleItem<Ballot>>,
        messages: &mut Vec<SimWorkerMessage>,
    ) {
        let behaviour = self.workers[number as usize].member.behaviour;
        if behaviour == Behaviour::Mixes {
            self.mix(number, &mut ballots);
        }
        let bundle = SimBundle { ballots, signed_by: number };
        if matches!(behaviour, Behaviour::Mixes | Behaviour::Replays) {
            let earlier = self.workers[number as usize].last_sent.replace(bundle.clone());
            let foreign = self.last_sent.clone().filter(|_| self.rng.happens(FOREIGN_REPLAY_PER_MILLION));
            if behaviour == Behaviour::Replays {
                messages.extend(earlier.into_iter().chain(foreign).map(SimWorkerMessage::Cast));
            }
        }
        if self.eavesdroppers == Eavesdroppers::Replay {
            self.last_sent = Some(bundle.clone());
        }
        messages.push(SimWorkerMessage::Cast(bundle));
    }

    /// Randomly inserts a duplicate, an old ballot, and a ballot for another worker's lease among the good
    /// ballots.
    fn mix(&mut self, number: u32, ballots: &mut Vec<BundleItem<Ballot>>) {
        let mut others = Vec::new();
        let own = self.workers[number as usize].last_sent.as_ref();
        for source in [
            Some(&*ballots),
            own.map(|bundle| &bundle.ballots),
            self.last_sent.as_ref().map(|bundle| &bundle.ballots),
        ] {
            let Some(source) = source.filter(|source| !source.is_empty()) else { continue };
            if self.rng.happens(ADDED_PER_MILLION) {
                let drawn = usize::try_from(self.rng.in_range(0..=source.len() as u64 - 1)).unwrap_or(0);
                others.extend(source.get(drawn).cloned());
            }
        }
        for mut item in others {
            item.ballot.worker = values::node_id(number);
            let position = usize::try_from(self.rng.in_range(0..=ballots.len() as u64)).unwrap_or(0);
            ballots.insert(position, item);
        }
    }
}
