//! Shares the local member's identity and its address book among the tasks that call, answer and send.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use tokio::{
    sync::{Notify, watch},
    time::Instant,
};
use transport::{Connection, ConnectionConfig, address_list::is_loopback, member_proof::ProvingEnd};
use wire::{
    group::MemberGreeting,
    identity::SecretKey,
    limits::{GROUP_MEMBERS_MAX, TOKEN_ADDRESS_BYTES_MAX},
};

use crate::{
    address_book::AddressBook,
    seat::{CallBack, Seat},
    view::{Originality, Whereabouts},
};

/// This bit is set in the runs of members that have their own key.
const RUN_HAS_KEY: u64 = 1;

/// A member's connections to its members.
pub(crate) type MemberConnections = Arc<MemberTable>;

/// Who the local member is.
pub(crate) struct MemberIdentity {
    pub(crate) member: u64,
    pub(crate) run: u64,
    started_at: Instant,
    pub(crate) shared_key: SecretKey,
    pub(crate) own_key: Option<SecretKey>,
}

impl MemberIdentity {
    /// Draws a new run.
    pub(crate) fn new(member: u64, shared_key: SecretKey, own_key: Option<SecretKey>) -> Self {
        let random = rand::random_range(1..u64::MAX / 2) << 1;
        let run = if own_key.is_some() { random | RUN_HAS_KEY } else { random };
        Self { member, run, started_at: Instant::now(), shared_key, own_key }
    }

    pub(crate) fn run_age_ms(&self) -> u64 {
        u64::try_from(self.started_at.elapsed().as_millis()).unwrap_or(u64::MAX)
    }
}

pub(crate) struct MemberTable {
    pub(crate) own: MemberIdentity,
    pub(crate) config: ConnectionConfig,
    book: Mutex<AddressBook>,
    pub(crate) whereabouts: watch::Sender<Whereabouts>,
    pub(crate) originality: watch::Sender<Originality>,
    /// Wakes the search.
    pub(crate) book_changed: Notify,
    /// Makes every link greet at once, which shows whether its process still runs.
    pub(crate) new_run: Notify,
}

impl MemberTable {
    pub(crate) fn new(own: MemberIdentity, announced: String, config: ConnectionConfig) -> MemberConnections {
        Arc::new(Self {
            own,
            config,
            book: Mutex::new(AddressBook { announced, ..AddressBook::default() }),
            whereabouts: watch::Sender::default(),
            originality: watch::Sender::new(Originality::Unchecked),
            book_changed: Notify::new(),
            new_run: Notify::new(),
        })
    }

    pub(crate) fn book(&self) -> MutexGuard<'_, AddressBook> {
        self.book.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns a watch on the connection to a member. Raft may ask before the search has seen the new membership.
    pub(crate) fn watch(&self, member: u64, recorded: &str) -> watch::Receiver<Option<Connection>> {
        let mut book = self.book();
        book.seats.entry(member).or_insert_with(|| Seat::new(recorded, Instant::now())).connection.subscribe()
    }

    /// Returns a greeting without a proof for the member `to`, which misses the members `sought`.
    pub(crate) fn greeting(
        &self,
        connection: &Connection,
        to: Option<u64>,
        sought: &[u64],
    ) -> MemberGreeting {
        let book = self.book();
        let address_of = |member: u64| {
            let address = book.seats.get(&member)?.callable_at()?;
            is_usable_across(connection, address).then(|| address.to_owned())
        };
        let found =
            sought.iter().take(GROUP_MEMBERS_MAX).filter_map(|member| Some((*member, address_of(*member)?)));
        MemberGreeting {
            member: self.own.member,
            run: self.own.run,
            run_age_ms: self.own.run_age_ms(),
            proof: None,
            address: connection.announced_address(&book.announced),
            calls_at: to.and_then(address_of),
            sought: book.missing(),
            found: found.collect::<BTreeMap<_, _>>(),
        }
    }

    /// Takes what another member's greeting says about the local member and about third ones.
    pub(crate) fn learn(&self, connection: &Connection, greeting: &MemberGreeting) {
        let mut book = self.book();
        let seat = book.seats.get_mut(&greeting.member).filter(|seat| seat.holder == Some(greeting.run));
        let Some(link) = seat.and_then(|seat| seat.link.as_mut()) else { return };
        let address = greeting.calls_at.clone().filter(|address| is_usable_across(connection, address));
        link.call_back = address.map_or(CallBack::Fails, CallBack::At);
        for (member, address) in
            greeting.found.iter().filter(|(_, address)| is_usable_across(connection, address))
        {
            if let Some(seat) = book.seats.get_mut(member) {
                seat.hint(address.clone());
            }
        }
    }

    /// Notes where a run of `member` has called from, and where it wants to be called.
    pub(crate) fn note_caller(&self, member: u64, run: u64, announced: &str, connection: &Connection) {
        let announced = connection.understood_address(announced);
        let mut book = self.book();
        let Some(seat) = book.seats.get_mut(&member).filter(|_| is_usable_across(connection, &announced))
        else {
            return;
        };
        if let Some(source) = connection.source_with_port_of(&announced) {
            seat.hint(source);
        }
        seat.hint(announced.clone());
        let is_new = seat.caller.replace(run) != Some(run);
        if seat.holder == Some(run) {
            seat.announced = Some(announced);
        } else if is_new {
            // A first call is probably just being answered.
            if seat.holder.is_some() || seat.has_long_been_missing(Instant::now()) {
                book.redial.insert(announced);
            }
            self.new_run.notify_waiters();
            self.book_changed.notify_one();
        }
    }

    pub(crate) fn close(&self) {
        self.book().seats.clear();
    }
}

/// Returns whether `address` is short enough to keep, and means the same at both ends of `connection`.
fn is_usable_across(connection: &Connection, address: &str) -> bool {
    address.len() <= TOKEN_ADDRESS_BYTES_MAX && (connection.is_on_loopback() || !is_loopback(address))
}

/// Checks the first greeting from one `end` of a connection. A member without its own key sends no proof, but nobody
/// can use that to pass for a run that has proven one.
pub(crate) fn is_credible(end: ProvingEnd, connection: &Connection, greeting: &MemberGreeting) -> bool {
    match &greeting.proof {
        Some(proof) => end.has_proven(connection, greeting.member, proof),
        None => greeting.run & RUN_HAS_KEY == 0,
    }
}
