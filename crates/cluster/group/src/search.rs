//! Keeps a connection to each other member, wherever it is. None of this needs a leader.
//!
//! While a member is missing, one task calls each known address, and the key in the answer says who is there. On an open
//! connection the greeting is repeated, and carries addresses in both directions.

use std::{collections::BTreeMap, future::pending, sync::Arc, time::Duration};

use tokio::{
    sync::mpsc,
    task::{AbortHandle, JoinSet},
    time::{Instant, sleep, timeout},
};
use tracing::debug;
use transport::{
    Backoff, ClientEndpoints, CloseCode, ConnectError, Connection, Opening, Stream, connect_from,
    member_proof::ProvingEnd, task,
};
use wire::{
    group::{GroupRequest, GroupResponse, MemberGreeting},
    limits::GROUP_MEMBERS_MAX,
    message::{Hello, Introduction},
};

use crate::{
    links::{MemberConnections, MemberIdentity, is_credible},
    network::is_addressee,
    seat::{SeatLink, UNKNOWN_RUN},
    view::ViewWatch,
};

/// The time for a handshake, and again for the first greeting.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a starting member waits for an answer at its own recorded address.
const ORIGINAL_TIMEOUT: Duration = Duration::from_millis(1500);
/// The longest pause between later calls to that address.
const LATE_ORIGINAL_PAUSE_MS_MAX: u64 = 1000;
/// How often the search looks for silent connections.
const TICK: Duration = Duration::from_millis(200);
const GREETING_PERIOD: Duration = Duration::from_millis(500);
/// How often a member tries whether the leader takes new connections.
const TEST_CALL_PERIOD: Duration = Duration::from_secs(3);
/// The longest pause before an address is called again at which no missing member has answered.
const WRONG_ADDRESS_PAUSE_MS_MAX: u64 = 3000;

/// A call that a member has answered.
struct AnsweredCall {
    connection: Connection,
    _control: Stream,
    member: u64,
    run: u64,
    run_age_ms: u64,
    last_index: Option<u64>,
}

impl AnsweredCall {
    fn is_other_run_of(&self, own: &MemberIdentity) -> bool {
        self.member == own.member && self.run != own.run
    }
}

/// Why a call has found no member.
enum NoMember {
    Silence,
    /// A coordinator answers that is starting, standalone or superseded.
    WithoutGroup,
    Stranger,
}

#[derive(Clone)]
pub(crate) struct MemberSearch {
    pub(crate) links: MemberConnections,
    pub(crate) views: ViewWatch,
}

impl MemberSearch {
    /// Calls the local member's recorded address, and returns whether another run of this member answers there.
    pub(crate) async fn finds_original(&self, address: &str) -> bool {
        let own = &self.links.own;
        let asked = async {
            let mut endpoints = ClientEndpoints::default();
            let mut backoff = Backoff::between_ms(5, 100);
            loop {
                match self.call(&mut endpoints, address, &[own.member]).await {
                    Ok(answer) => return answer.is_other_run_of(own),
                    Err(NoMember::Stranger) => return false,
                    Err(NoMember::Silence | NoMember::WithoutGroup) => backoff.wait().await,
                }
            }
        };
        timeout(ORIGINAL_TIMEOUT, asked).await.unwrap_or(false)
    }

    /// Goes on calling that address while no other member can tell a copy from its original, since the network may come late.
    /// Returns whether an older run answers there. A younger one is itself the copy, at an address that this member has left.
    pub(crate) async fn finds_original_later(&self, address: &str) -> bool {
        let own = &self.links.own;
        let mut endpoints = ClientEndpoints::default();
        let mut pause = Backoff::between_ms(100, LATE_ORIGINAL_PAUSE_MS_MAX);
        loop {
            pause.wait().await;
            if self.links.book().seats.values().any(|seat| seat.live_link().is_some()) {
                return false;
            }
            match self.call(&mut endpoints, address, &[own.member]).await {
                Ok(answer) => return answer.is_other_run_of(own) && answer.run_age_ms > own.run_age_ms(),
                Err(NoMember::Stranger) => return false,
                Err(NoMember::Silence | NoMember::WithoutGroup) => {}
            }
        }
    }

    /// Runs until Raft stops, or until another member says that the local one is a copy. Returns the original's address then.
    pub(crate) async fn run(mut self) -> Option<String> {
        let (sender, mut seated) = mpsc::channel(GROUP_MEMBERS_MAX);
        let mut tasks = JoinSet::new();
        let mut calls: BTreeMap<String, AbortHandle> = BTreeMap::new();
        let links = Arc::clone(&self.links);
        loop {
            if let Some(original) = links.book().original.take() {
                return Some(original);
            }
            self.update_book();
            let wanted = links.book().addresses_to_call(Instant::now());
            let redial = std::mem::take(&mut links.book().redial);
            calls.retain(|address, call| {
                let is_kept = wanted.contains(address) && !redial.contains(address) && !call.is_finished();
                if !is_kept {
                    call.abort();
                }
                is_kept
            });
            for address in wanted {
                calls.entry(address).or_insert_with_key(|address| {
                    tasks.spawn(task::boxed(self.clone().seek_at(address.clone(), sender.clone())))
                });
            }
            tokio::select! {
                Some(call) = seated.recv() => drop(tasks.spawn(task::boxed(self.clone().keep(call)))),
                Some(_) = tasks.join_next() => {}
                () = links.book_changed.notified() => {}
                () = sleep(TICK) => {}
                is_running = self.views.changed() => if !is_running { return None },
            }
        }
    }

    /// Brings the address book up to date with Raft and with the connections, and publishes the addresses.
    pub(crate) fn update_book(&self) {
        let now = Instant::now();
        let own = self.links.own.member;
        let members = self.views.recorded();
        let mut book = self.links.book();
        book.set_members(own, members, now);
        book.seats.values_mut().for_each(|seat| seat.observe(now));
        let current = book.whereabouts(own);
        drop(book);
        if *self.links.whereabouts.borrow() != current {
            self.links.whereabouts.send_replace(current);
        }
    }

    /// Calls `address` until a seat takes the connection.
    async fn seek_at(self, address: String, seated: mpsc::Sender<AnsweredCall>) {
        let mut endpoints = ClientEndpoints::default();
        // The delay is short because the leader must reach a restarted member before its election timeout.
        let mut retry = Backoff::between_ms(50, 100);
        let mut starting = Backoff::between_ms(25, 1000);
        let mut pause = Backoff::between_ms(100, WRONG_ADDRESS_PAUSE_MS_MAX);
        loop {
            let missing = self.links.book().missing();
            match self.call(&mut endpoints, &address, &missing).await {
                Ok(call) => {
                    // With a reserved place, no abort can come between taking the seat and passing the call on.
                    let Ok(place) = seated.reserve().await else { return };
                    if self.take_seat(&call, &address) {
                        return place.send(call);
                    }
                    let waits_for_seat = missing.contains(&call.member);
                    drop((place, call));
                    if waits_for_seat { sleep(TICK).await } else { pause.wait().await }
                }
                Err(NoMember::Silence) if !missing.is_empty() => retry.wait().await,
                Err(NoMember::WithoutGroup) if !missing.is_empty() => starting.wait().await,
                Err(_) => pause.wait().await,
            }
        }
    }

    fn take_seat(&self, call: &AnsweredCall, address: &str) -> bool {
        let now = Instant::now();
        let acknowledged = self.views.acknowledged(call.member);
        let mut book = self.links.book();
        let Some(seat) = book.seats.get_mut(&call.member) else { return false };
        seat.observe(now);
        let has_moved = seat.holder != Some(call.run) && seat.last_address != address;
        if has_moved && call.last_index.is_some() && call.last_index < acknowledged {
            seat.outdated = Some(call.run);
        }
        seat.offer(call.run, address, &call.connection, now)
    }

    async fn connect(
        &self,
        endpoints: &mut ClientEndpoints,
        address: &str,
    ) -> Result<Connection, ConnectError> {
        let key = &self.links.own.shared_key;
        connect_from(endpoints, key, key.node_id(), address, CONNECT_TIMEOUT, &self.links.config).await
    }

    /// Finds out who is at `address`. A member that knows no greeting is recognised only if it is among `expected`.
    async fn call(
        &self,
        endpoints: &mut ClientEndpoints,
        address: &str,
        expected: &[u64],
    ) -> Result<AnsweredCall, NoMember> {
        let connection = task::boxed(self.connect(endpoints, address)).await.map_err(|error| {
            debug!(%address, %error, "no other coordinator answers");
            if error.is_temporary() { NoMember::Silence } else { NoMember::Stranger }
        })?;
        let identified = timeout(CONNECT_TIMEOUT, self.identify(connection, address, expected)).await;
        identified.unwrap_or(Err(NoMember::Silence))
    }

    async fn identify(
        &self,
        connection: Connection,
        address: &str,
        expected: &[u64],
    ) -> Result<AnsweredCall, NoMember> {
        let introduction = Introduction::Coordinator;
        let hello = Opening::Control(Hello::new(None, introduction));
        let control = connection.open_stream(&hello).await.map_err(|_| NoMember::Silence)?;
        let proof =
            self.links.own.own_key.as_ref().and_then(|key| ProvingEnd::Caller.prove(&connection, key));
        let greeting = MemberGreeting { proof, ..self.links.greeting(&connection, None, &[]) };
        match greet(&connection, greeting).await {
            Some(GroupResponse::Greeted { greeting, last_index, .. }) => {
                let MemberGreeting { member, run, run_age_ms, .. } = *greeting;
                if !is_credible(ProvingEnd::Called, &connection, &greeting) {
                    return Err(NoMember::Stranger);
                }
                Ok(AnsweredCall { connection, _control: control, member, run, run_age_ms, last_index })
            }
            None if connection.close_reason().is_none() => {
                for &member in expected {
                    let is_recorded_there =
                        || self.views.recorded().get(&member).is_some_and(|at| at == address);
                    // The oldest versions do not tell, and refuse Raft's messages if the guess is wrong.
                    let guess = || member != self.links.own.member && is_recorded_there();
                    if is_addressee(&connection, member).await.unwrap_or_else(guess) {
                        let run = UNKNOWN_RUN;
                        return Ok(AnsweredCall {
                            connection,
                            _control: control,
                            member,
                            run,
                            run_age_ms: 0,
                            last_index: None,
                        });
                    }
                }
                Err(NoMember::Stranger)
            }
            Some(_) => Err(NoMember::WithoutGroup),
            None => Err(NoMember::Silence),
        }
    }

    /// Attends to a seat's connection until it is closed.
    async fn keep(self, call: AnsweredCall) {
        tokio::select! {
            lost = call.connection.closed() => debug!(%lost, "the connection to another coordinator is gone"),
            () = self.keep_greeting(&call) => call.connection.close(CloseCode::Finished, "the answer does not fit"),
            () = self.test_calls(&call) => {}
        }
    }

    async fn keep_greeting(&self, call: &AnsweredCall) {
        let connection = &call.connection;
        loop {
            let new_run = self.links.new_run.notified();
            let sent_at = Instant::now();
            match greet(connection, self.links.greeting(connection, Some(call.member), &[])).await {
                Some(GroupResponse::Greeted { greeting, original, .. })
                    if greeting.member == call.member && greeting.run == call.run =>
                {
                    self.links.learn(connection, &greeting);
                    if let Some(original) = original {
                        self.links.book().original = Some(original);
                        self.links.book_changed.notify_one();
                    }
                }
                None if call.run == UNKNOWN_RUN => {}
                _ => return,
            }
            self.with_link(call, |link| link.alive_at = Some(sent_at));
            let _ = timeout(GREETING_PERIOD, new_run).await;
        }
    }

    /// Tries new connections to the leader, because workers and clients need them.
    async fn test_calls(&self, call: &AnsweredCall) {
        let mut endpoints = ClientEndpoints::default();
        let mut has_failed = false;
        loop {
            if !has_failed {
                sleep(TEST_CALL_PERIOD).await;
                if self.views.now().leader != Some(call.member) {
                    continue;
                }
            }
            let Some(address) = self.with_link(call, |link| link.address.clone()) else {
                return pending().await;
            };
            let began = Instant::now();
            let connected = task::boxed(self.connect(&mut endpoints, &address)).await;
            has_failed = matches!(connected, Err(ConnectError::NoAnswer { .. }));
            self.with_link(call, |link| {
                link.refuses_calls = has_failed && (link.refuses_calls || link.heard_at > began);
            });
        }
    }

    /// Runs `work` on the link of `call`. A link that was replaced has a closed connection.
    fn with_link<T>(&self, call: &AnsweredCall, work: impl FnOnce(&mut SeatLink) -> T) -> Option<T> {
        let mut book = self.links.book();
        let link = book.seats.get_mut(&call.member)?.link.as_mut()?;
        call.connection.close_reason().is_none().then(|| work(link))
    }
}

/// Returns `None` if the connection breaks, or if the other side does not know the request and ends the stream.
async fn greet(connection: &Connection, greeting: MemberGreeting) -> Option<GroupResponse> {
    let opening = Opening::Group(GroupRequest::Greet(Box::new(greeting)));
    connection.send_request(&opening, Vec::new()).await.ok()?.reader.require().await.ok()
}
