//! Records the arrival and the departure of participants, and passes their shards and locks on.

use record::{
    participation::{Departure, Joined, Left, Participation, ParticipationError, check_application},
    state::participants::Participant,
};
use shards::assignment;
use tokio::sync::oneshot;
use tracing::{debug, info};
use wire::{
    identity::NodeId,
    limits::{PARTICIPANTS, SHARDS_MAX},
    participant::{Application, LockQueue, Place, Subject},
    shards::{PrefixUpdate, Shard, UpdateKind},
};

use crate::server::{
    core::{
        Core,
        event::{Attendance, FeedStep, Requester},
    },
    queries::operator_of,
    refusal::RequestRefusal,
};

impl Core {
    /// Admits a participant. A repeated request gets the place that the participant has.
    pub(super) fn join(
        &mut self,
        key: NodeId,
        application: Application,
        client: NodeId,
    ) -> Result<Place, RequestRefusal> {
        match self.state().participants().get(key) {
            Ok(known) if known.application == application => {}
            Ok(_) => return Err(ParticipationError::JoinedAgain(key).into()),
            Err(_) => self.admit(key, application, client)?,
        }
        self.hear(key)?;
        self.place_of(key)
    }

    fn admit(&mut self, key: NodeId, application: Application, client: NodeId) -> Result<(), RequestRefusal> {
        check_application(&application)?;
        self.check_followers_read_participants()?;
        self.check_room_for_participant(client)?;
        self.room.gate.check()?;
        self.raise_floor_if_due();
        let subject = application.subject.clone();
        let mut shards = Vec::new();
        if let Subject::Prefix(prefix) = &subject {
            // A gateway may connect with the owner's key, so joining never gives the owner's rights.
            self.shard(prefix, Requester { key: client, is_owner: false })?;
            let current = self.state().participants().prefix(prefix)?.shards();
            if current.len() >= SHARDS_MAX {
                return Err(RequestRefusal::TooManyShards(prefix.clone()));
            }
            shards = assignment::split(current, key, self.next_number());
        }
        debug!(participant = %key.short(), name = %application.name, %subject, "a participant joined");
        let joined = Joined { participant: key, client, application, shards: shards.clone() };
        self.record(Participation::Joined(joined).into());
        if let Subject::Prefix(prefix) = subject {
            self.announce_shards(prefix, &shards, None);
        }
        self.participants.arrivals.notify_one();
        Ok(())
    }

    /// The clients of one operator count together.
    fn check_room_for_participant(&self, client: NodeId) -> Result<(), RequestRefusal> {
        let state = self.state();
        let all = state.participants().all().len();
        if all < PARTICIPANTS.shared {
            return Ok(());
        }
        let operator = operator_of(state, client);
        let own = state
            .participants()
            .all()
            .filter(|(_, other)| operator_of(state, other.client) == operator)
            .count();
        if PARTICIPANTS.allows(all + 1, own + 1) {
            return Ok(());
        }
        Err(RequestRefusal::TooManyParticipants { all, operator: operator.to_owned(), own })
    }

    /// Returns a participant whose lease may be renewed.
    fn living(&self, key: NodeId) -> Result<&Participant, ParticipationError> {
        let participant = self.state().participants().get(key)?;
        if participant.is_dismissed { Err(ParticipationError::Dismissed) } else { Ok(participant) }
    }

    pub(super) fn hear(&mut self, key: NodeId) -> Result<(), RequestRefusal> {
        let ttl_ms = self.living(key)?.application.ttl_ms;
        self.participants.heartbeats.hear(key, ttl_ms, self.clock.now_ms());
        Ok(())
    }

    fn place_of(&self, key: NodeId) -> Result<Place, RequestRefusal> {
        let participants = self.state().participants();
        let participant = self.living(key)?;
        let mut waits_for = None;
        if let Subject::Lock(lock) = &participant.application.subject {
            let mut ahead = participants.queue(lock).take_while(|other| *other != key);
            if let Some(holder) = ahead.next() {
                let holder = participants.get(holder)?.application.name.clone();
                waits_for = Some(LockQueue { holder, waiters: ahead.count() as u64 });
            }
        }
        Ok(Place::new(key, participant.number, participant.application.ttl_ms, waits_for))
    }

    /// Replies once the participant holds its lock or has ended. A second request replaces the first.
    pub(super) fn await_lock(&mut self, key: NodeId, reply: oneshot::Sender<Result<Place, RequestRefusal>>) {
        let subject =
            self.state().participants().get(key).map(|participant| &participant.application.subject);
        if let Ok(Subject::Prefix(_)) = subject {
            return self.reply(reply, Err(RequestRefusal::NoLock));
        }
        match self.place_of(key) {
            Ok(Place { waits_for: Some(_), .. }) => drop(self.participants.lock_waiters.insert(key, reply)),
            answer => self.reply(reply, answer),
        }
    }

    pub(super) fn leave_on_request(&mut self, key: NodeId) -> Result<(), RequestRefusal> {
        self.end_participant(key, Departure::Requested)
    }

    pub(super) fn attendance(&mut self) -> Attendance {
        if self.state().participants().all().len() == 0 {
            Attendance::Nobody
        } else if self.participants.heartbeats.overdue(self.clock.now_ms()).is_empty() {
            Attendance::AllHeard
        } else {
            Attendance::SomeSilent
        }
    }

    pub(super) fn end_silent(&mut self) {
        for key in self.participants.heartbeats.overdue(self.clock.now_ms()) {
            if let Ok(silent) = self.state().participants().get(key) {
                let Application { name, subject, .. } = &silent.application;
                info!(participant = %key.short(), %name, %subject, "a participant has ended without heartbeats");
            }
            if self.end_participant(key, Departure::Silent).is_err() {
                self.participants.forget(key);
            }
        }
    }

    pub(super) fn end_participant(&mut self, key: NodeId, cause: Departure) -> Result<(), RequestRefusal> {
        let subject = self.state().participants().get(key)?.application.subject.clone();
        self.raise_floor_if_due();
        let participants = self.state().participants();
        let shards = match &subject {
            Subject::Prefix(prefix) => {
                assignment::merge(participants.prefix(prefix)?.shards(), key, self.next_number())
            }
            Subject::Lock(_) => Vec::new(),
        };
        self.record(Participation::Left(Left { participant: key, cause, shards: shards.clone() }).into());
        self.participants.forget(key);
        match subject {
            Subject::Prefix(prefix) => self.announce_shards(prefix, &shards, Some(key)),
            Subject::Lock(lock) => {
                let holder = self.state().participants().queue(&lock).next();
                for waiter in holder.into_iter().chain([key]) {
                    if let Some(reply) = self.participants.lock_waiters.remove(&waiter) {
                        self.await_lock(waiter, reply);
                    }
                }
            }
        }
        Ok(())
    }

    fn announce_shards(&mut self, prefix: String, changed: &[Shard], departed: Option<NodeId>) {
        let mut update = PrefixUpdate::new(UpdateKind::Next, self.state().size());
        update.shards = changed.iter().map(|shard| self.named(shard)).collect();
        update.departed.extend(departed);
        self.feed(prefix, FeedStep::Update(update));
    }
}
