//! Finds out which member has opened a connection, and decides whether its Raft messages count.

use std::{sync::OnceLock, time::Duration};

use tokio::time::Instant;
use transport::{Backoff, Connection, member_proof::ProvingEnd};
use wire::group::{GroupResponse, MemberGreeting};

use crate::{
    Group, GroupError, ViewWatch,
    links::{MemberConnections, is_credible},
    seat::UNKNOWN_RUN,
    view::Originality,
};

/// How long a message waits for the local member's own call to its sender, which may have just started.
const SEAT_TIMEOUT: Duration = Duration::from_millis(300);
/// For this long after the last sign of a working leader, the messages of non-members are refused.
const LED_WITHIN: Duration = Duration::from_secs(2);

/// The other end of an incoming connection, which has proven the key that all members share.
pub struct GroupCaller {
    connection: Connection,
    greeted: OnceLock<GreetedAs>,
}

#[derive(Clone, Copy)]
struct GreetedAs {
    member: u64,
    run: u64,
    at: Instant,
}

/// What the sender of a Raft message claims to be.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum SenderRole {
    Leader,
    Candidate,
}

impl GroupCaller {
    #[must_use]
    pub fn new(connection: Connection) -> Self {
        Self { connection, greeted: OnceLock::new() }
    }

    #[must_use]
    pub fn connection(&self) -> &Connection {
        &self.connection
    }

    /// Returns the caller's run, unless it has greeted as another member.
    fn run_as(&self, member: u64) -> Option<u64> {
        self.greeted
            .get()
            .map_or(Some(UNKNOWN_RUN), |greeted| (greeted.member == member).then_some(greeted.run))
    }

    pub(crate) fn leads(&self, views: &ViewWatch, links: &MemberConnections) -> bool {
        let Some(leader) = views.now().leader else { return false };
        let holder = links.book().seats.get(&leader).and_then(|seat| seat.holder);
        holder.is_some() && holder == self.run_as(leader)
    }
}

impl Group {
    /// Answers a greeting. The first one on a connection fixes who the caller is.
    #[must_use]
    pub fn answer_greeting(&self, caller: &GroupCaller, greeting: &MemberGreeting) -> GroupResponse {
        let MemberGreeting { member, run, .. } = *greeting;
        let connection = &caller.connection;
        if self.views().failed().is_some() {
            return GroupResponse::Wait;
        }
        let is_first = caller.greeted.get().is_none();
        if is_first && !is_credible(ProvingEnd::Caller, connection, greeting) {
            return GroupResponse::Refused(format!("the key of member {member:016x} is not proven"));
        }
        let greeted = *caller.greeted.get_or_init(|| GreetedAs { member, run, at: Instant::now() });
        if caller.run_as(member) != Some(run) {
            return GroupResponse::Refused("this connection belongs to another member".to_owned());
        }
        self.links.note_caller(member, run, &greeting.address, connection);
        if !is_first {
            self.links.learn(connection, greeting);
        }
        let key = self.links.own.own_key.as_ref().filter(|_| is_first);
        let answer = MemberGreeting {
            proof: key.and_then(|key| ProvingEnd::Called.prove(connection, key)),
            ..self.links.greeting(connection, Some(member), &greeting.sought)
        };
        let last_index = self.storage.last().map(|(_, index)| index);
        let original =
            self.links.book().seats.get(&member).and_then(|seat| seat.original_of(run, greeted.at));
        GroupResponse::Greeted { greeting: Box::new(answer), last_index, original }
    }

    /// Takes the address in the probe of a member whose version sends no greeting.
    pub fn note_probe(&self, caller: &GroupCaller, member: u64, address: &str) {
        if caller.greeted.get().is_none() {
            self.links.note_caller(member, UNKNOWN_RUN, address, &caller.connection);
        }
    }

    /// Returns whether `caller` holds the seat of the leader.
    #[must_use]
    pub fn is_leader(&self, caller: &GroupCaller) -> bool {
        caller.leads(&self.views(), &self.links)
    }

    /// Checks that a Raft message which names `sender` comes from that member.
    ///
    /// A candidate must also take calls. Otherwise it hears no leader, and would depose one after the other.
    pub(crate) async fn check_sender(
        &self,
        caller: &GroupCaller,
        sender: u64,
        role: SenderRole,
    ) -> Result<(), GroupError> {
        if sender == self.member {
            return Err(GroupError::WrongSender);
        }
        let run = caller.run_as(sender).ok_or(GroupError::WrongSender)?;
        self.wait_until_original().await?;
        let began = Instant::now();
        let mut backoff = Backoff::between_ms(2, 20);
        loop {
            let counts = self.links.book().seats.get_mut(&sender).map(|seat| match role {
                SenderRole::Leader => seat.claim(run, None, Instant::now()),
                SenderRole::Candidate => seat.holder == Some(run) && seat.callable_at().is_some(),
            });
            match counts {
                Some(true) => return Ok(()),
                Some(false) if began.elapsed() < SEAT_TIMEOUT => backoff.wait().await,
                None if self.may_be_new_member(sender).await => return Ok(()),
                _ => return Err(GroupError::WrongSender),
            }
        }
    }

    /// A member with a short log does not know the newest members, and must still follow one or vote for it.
    async fn may_be_new_member(&self, sender: u64) -> bool {
        let view = self.views().now();
        if view.leader == Some(sender) {
            return true;
        }
        let led_ago = if view.leads {
            self.views().confirmed_ago()
        } else {
            view.leader.map(|_| self.leader_contact.borrow().elapsed())
        };
        if led_ago.is_some_and(|ago| ago < LED_WITHIN) {
            return false;
        }
        let has_departed = self.links.book().departed.contains(&sender);
        // The next leader may discard a removal that is not committed.
        let may_stay = self.raft.with_raft_state(move |state| {
            state.membership_state.committed().membership().get_node(&sender).is_some()
        });
        !has_departed || may_stay.await.unwrap_or(false)
    }

    /// Waits until the local member has looked for another run of itself.
    pub(crate) async fn wait_until_original(&self) -> Result<(), GroupError> {
        let mut originality = self.links.originality.subscribe();
        let checked = originality.wait_for(|originality| *originality != Originality::Unchecked).await;
        checked
            .ok()
            .and_then(|checked| checked.failure())
            .map_or(Ok(()), |reason| Err(GroupError::Stopped(reason)))
    }
}
