//! Serves participants: their arrivals and departures, their locks, and the writes in their shards.
//!
//! The ledger has who takes part and who owns what. Only the leader knows of heartbeats, so a new leader gives every
//! participant a fresh period.

mod floor;
mod locks;
mod prefixes;
mod presence;
mod writes;

use std::{collections::BTreeMap, sync::Arc};

use client::prefix_feed::PrefixFollowers;
use record::state::participants::Participants;
use shards::{Heartbeats, WriteRate};
use tokio::sync::{Notify, oneshot};
use wire::{identity::NodeId, participant::Place};

use super::{
    Core, DeferredAction,
    event::{FeedStep, FollowedPrefix, ParticipationRequest},
};
use crate::server::refusal::RequestRefusal;

/// What a leader knows of participants beside the ledger.
pub(super) struct LiveParticipants {
    heartbeats: Heartbeats,
    /// Wakes the task that looks for silent participants.
    arrivals: Arc<Notify>,
    rates: BTreeMap<NodeId, WriteRate>,
    lock_waiters: BTreeMap<NodeId, oneshot::Sender<Result<Place, RequestRefusal>>>,
    followers: BTreeMap<String, PrefixFollowers>,
    /// The [start of the term](super::clock::TermClock::start_date_ms) as it was dated at this term's last floor.
    floor_start_ms: Option<u64>,
}

impl LiveParticipants {
    pub(super) fn new(participants: &Participants, arrivals: Arc<Notify>, now_ms: u64) -> Self {
        let ttls = participants.all().map(|(key, participant)| (key, participant.application.ttl_ms));
        Self {
            heartbeats: Heartbeats::new(ttls, now_ms),
            arrivals,
            rates: BTreeMap::new(),
            lock_waiters: BTreeMap::new(),
            followers: BTreeMap::new(),
            floor_start_ms: None,
        }
    }

    fn forget(&mut self, participant: NodeId) {
        self.heartbeats.forget(participant);
        self.rates.remove(&participant);
    }

    /// Runs a step of a feed, after the entries before it are committed.
    pub(super) fn feed(&mut self, prefix: String, step: FeedStep) {
        match step {
            FeedStep::Follow { whole, reply } => {
                let feed = self.followers.entry(prefix).or_default().add();
                drop(reply.send(Ok(FollowedPrefix { whole, feed })));
            }
            FeedStep::Update(update) => {
                if let Some(followers) = self.followers.get_mut(&prefix) {
                    followers.publish(update);
                }
            }
            FeedStep::End => drop(self.followers.remove(&prefix)),
        }
    }
}

impl Core {
    pub(super) fn on_participation(&mut self, request: ParticipationRequest) {
        match request {
            ParticipationRequest::Join { participant, application, client, reply } => {
                let place = self.join(participant, application, client);
                self.reply(reply, place);
            }
            ParticipationRequest::Heartbeat { participant, reply } => match self.hear(participant) {
                // A heartbeat reveals no uncommitted state, so it does not wait for a stalled disk.
                Ok(()) => drop(reply.send(Ok(()))),
                ended => self.reply(reply, ended),
            },
            ParticipationRequest::Leave { participant, reply } => {
                let left = self.leave_on_request(participant);
                self.reply(reply, left);
            }
            ParticipationRequest::AwaitLock { participant, reply } => self.await_lock(participant, reply),
            ParticipationRequest::Write { signed, writes, reply } => {
                let receipt = self.write(signed, writes);
                self.reply(reply, receipt);
            }
            ParticipationRequest::Attendance(reply) => drop(reply.send(self.attendance())),
            ParticipationRequest::EndSilent => self.end_silent(),
            ParticipationRequest::RenewAll => self.participants.heartbeats.renew_all(self.clock.now_ms()),
            ParticipationRequest::Locks { lock, reply } => {
                self.reply(reply, self.lock_places(lock.as_deref()));
            }
            ParticipationRequest::EndHolder { order, by, reply } => {
                let holder = self.end_holder(order, by);
                self.reply(reply, holder);
            }
            ParticipationRequest::Shards { prefix, reply } => {
                let shards = self.shard_statuses(prefix.as_deref());
                self.reply(reply, shards);
            }
            ParticipationRequest::Follow { prefix, reply } => match self.whole_update(&prefix) {
                Ok(whole) => self.feed(prefix, FeedStep::Follow { whole, reply }),
                Err(refusal) => self.reply(reply, Err(refusal)),
            },
            ParticipationRequest::Shard { prefix, by, reply } => {
                let sharded = self.shard(&prefix, by);
                self.reply(reply, sharded);
            }
            ParticipationRequest::Free { prefix, by, reply } => {
                let freed = self.free(prefix, by);
                self.reply(reply, freed);
            }
        }
    }

    fn feed(&mut self, prefix: String, step: FeedStep) {
        self.driver.when_durable(DeferredAction::Feed(prefix, Box::new(step)));
    }

    /// Returns whether floors and dismissals may be written. A ledger with a floor has left earlier releases behind.
    fn followers_read_floors(&self) -> bool {
        self.state().participants().has_floor() || self.followers.all_read_floors()
    }

    /// Refuses the first entry about participants while a coordinator follows that would stop at it.
    fn check_followers_read_participants(&self) -> Result<(), RequestRefusal> {
        let is_safe = !self.state().participants().is_empty() || self.followers.none_rejects_participants();
        if is_safe { Ok(()) } else { Err(RequestRefusal::FollowerKnowsNoParticipants) }
    }
}
