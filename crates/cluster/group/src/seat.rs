//! Decides which process counts as one other member, and where that member is.
//!
//! A copy of a state directory has the member's key too, so each start of a member draws a number, its *run*. One run at a
//! time holds the seat, and keeps it for as long as it answers.

use std::{collections::VecDeque, time::Duration};

use tokio::{sync::watch, time::Instant};
use transport::{
    CloseCode, Connection,
    address_list::{is_loopback, is_name},
};

/// The run of every member whose version sends no greeting.
pub(crate) const UNKNOWN_RUN: u64 = 0;
/// A member is sought once its connection has received nothing for this long. The connection stays until another is found.
const SILENCE_MAX: Duration = Duration::from_secs(2);
/// How long a new run at a new address waits for the seat, so that an original at the old address answers first.
const ORIGINAL_HEAD_START: Duration = Duration::from_millis(1500);
/// How long a missing member is sought only at its own addresses.
const WIDE_SEARCH_AFTER: Duration = Duration::from_millis(500);
const HINTS_MAX: usize = 4;

/// A connection that the local member has opened to the holder of a seat.
pub(crate) struct SeatLink {
    pub(crate) connection: Connection,
    pub(crate) address: String,
    pub(crate) opened_at: Instant,
    /// When the last greeting was sent that the holder has answered.
    pub(crate) alive_at: Option<Instant>,
    /// Whether a new connection has failed while this one works, as behind a firewall that was switched on later.
    pub(crate) refuses_calls: bool,
    pub(crate) call_back: CallBack,
    /// When the last packet was noticed.
    pub(crate) heard_at: Instant,
    received_bytes: u64,
}

/// What the holder of a seat says about its own calls to the local member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum CallBack {
    Unknown,
    Fails,
    At(String),
}

impl Drop for SeatLink {
    fn drop(&mut self) {
        self.connection.close(CloseCode::Finished, "this connection is no longer used");
    }
}

pub(crate) struct Seat {
    /// The address in Raft's membership.
    pub(crate) recorded: String,
    /// Where the member last answered, or `recorded` if that is newer.
    pub(crate) last_address: String,
    /// Where the holder wants to be called.
    pub(crate) announced: Option<String>,
    /// Unproven addresses, the newest first.
    pub(crate) hints: VecDeque<String>,
    pub(crate) holder: Option<u64>,
    /// The run that has greeted last.
    pub(crate) caller: Option<u64>,
    /// A run that lacks entries which this member has acknowledged.
    pub(crate) outdated: Option<u64>,
    /// The run that waits for the seat, and since when.
    challenger: Option<(u64, Instant)>,
    pub(crate) link: Option<SeatLink>,
    pub(crate) connection: watch::Sender<Option<Connection>>,
    /// `None` while the holder answers.
    pub(crate) missing_since: Option<Instant>,
}

impl Seat {
    pub(crate) fn new(recorded: &str, now: Instant) -> Self {
        Self {
            recorded: recorded.to_owned(),
            last_address: recorded.to_owned(),
            announced: None,
            hints: VecDeque::new(),
            holder: None,
            caller: None,
            outdated: None,
            challenger: None,
            link: None,
            connection: watch::Sender::new(None),
            missing_since: Some(now),
        }
    }

    pub(crate) fn record(&mut self, address: &str) {
        if self.recorded != address {
            address.clone_into(&mut self.recorded);
            if self.live_link().is_none() {
                let earlier = std::mem::replace(&mut self.last_address, address.to_owned());
                self.hint(earlier);
            }
        }
    }

    pub(crate) fn hint(&mut self, address: String) {
        self.hints.retain(|known| *known != address);
        self.hints.push_front(address);
        self.hints.truncate(HINTS_MAX);
    }

    /// Finds out whether the holder still answers.
    pub(crate) fn observe(&mut self, now: Instant) {
        if self.link.take_if(|link| link.connection.close_reason().is_some()).is_some() {
            self.connection.send_replace(None);
        }
        if let Some(link) = &mut self.link {
            let received_bytes = link.connection.traffic().received_bytes;
            if std::mem::replace(&mut link.received_bytes, received_bytes) != received_bytes {
                link.heard_at = now;
                self.challenger = None;
            }
        }
        let answers = self.link.as_ref().is_some_and(|link| now - link.heard_at < SILENCE_MAX);
        self.missing_since = if answers { None } else { self.missing_since.or(Some(now)) };
    }

    pub(crate) fn has_long_been_missing(&self, now: Instant) -> bool {
        self.missing_since.is_some_and(|since| now - since >= WIDE_SEARCH_AFTER)
    }

    pub(crate) fn live_link(&self) -> Option<&SeatLink> {
        self.link.as_ref().filter(|_| self.missing_since.is_none())
    }

    /// Returns the address at which the holder takes calls.
    pub(crate) fn callable_at(&self) -> Option<&str> {
        self.live_link().filter(|link| !link.refuses_calls).map(|link| link.address.as_str())
    }

    /// Returns the announced address if the link uses another one. Without a run, a copy may have announced it.
    pub(crate) fn better_address(&self) -> Option<&str> {
        let announced = self.announced.as_deref().filter(|_| self.holder != Some(UNKNOWN_RUN))?;
        let is_worse = is_loopback(announced) && !is_loopback(&self.last_address);
        (announced != self.last_address && !is_worse).then_some(announced)
    }

    /// Returns the address to list. A host name stays while it does not resolve yet, because it outlasts an IP address.
    pub(crate) fn listed_address(&self) -> &str {
        let keeps_name = is_name(&self.recorded)
            && self.announced.as_ref().is_none_or(|announced| *announced == self.recorded);
        if keeps_name { &self.recorded } else { &self.last_address }
    }

    /// Gives the seat to `run` if it may have it. `address` is where that run has answered a call, if it has.
    pub(crate) fn claim(&mut self, run: u64, address: Option<&str>, now: Instant) -> bool {
        if self.holder == Some(run) {
            return true;
        }
        if self.outdated == Some(run) {
            return false;
        }
        if address != Some(&self.last_address) {
            self.challenger.take_if(|(challenger, _)| *challenger != run);
            let (_, since) = *self.challenger.get_or_insert((run, now));
            if now - since < ORIGINAL_HEAD_START {
                return false;
            }
        }
        if self.live_link().is_some() {
            return false;
        }
        self.holder = Some(run);
        self.challenger = None;
        self.announced = None;
        self.link = None;
        self.connection.send_replace(None);
        true
    }

    /// Uses `connection`, on which `run` has answered at `address`, unless the seat has a better one.
    pub(crate) fn offer(&mut self, run: u64, address: &str, connection: &Connection, now: Instant) -> bool {
        if !self.claim(run, Some(address), now)
            || self.live_link().is_some() && self.better_address() != Some(address)
        {
            return false;
        }
        self.link = Some(SeatLink {
            connection: connection.clone(),
            address: address.to_owned(),
            opened_at: now,
            alive_at: None,
            refuses_calls: false,
            call_back: CallBack::Unknown,
            heard_at: now,
            received_bytes: 0,
        });
        address.clone_into(&mut self.last_address);
        self.missing_since = None;
        self.connection.send_replace(Some(connection.clone()));
        true
    }

    /// Returns the original's address if `run`, which was running at `since`, is certainly a copy.
    pub(crate) fn original_of(&self, run: u64, since: Instant) -> Option<String> {
        let runs_beside =
            self.holder != Some(run) && self.link.as_ref().is_some_and(|link| link.alive_at > Some(since));
        (runs_beside || self.outdated == Some(run)).then(|| self.last_address.clone())
    }
}
