//! Defines what the leader remembers of one member, one peer and one link.

use std::time::Duration;

use group::Member;
use ledger::unix_now_ms;
use tokio::time::Instant;
use transport::address_list::udp_of;
use wire::{
    limits::ROLE_REASON_BYTES_MAX,
    peer::{PeerReport, PeerRole, RoleChangeNote, RosterEntry},
};

use super::{link::LinkEnds, reach::RoleObstacle};

/// A peer or a member is present if the leader has heard from it within this time.
pub(super) const PRESENT_WITHIN: Duration = Duration::from_secs(2);
/// Heartbeats are rarer on a slow link, so a member gets this many round trips more.
const PRESENT_WITHIN_ROUND_TRIPS: u32 = 3;
/// A peer that receives this much between two looks is copying the ledger. Its link alone carries far less.
const PROGRESS_BYTES_MIN: u64 = 256 * 1024;
/// How long a peer may take to delete its copy. It keeps one that the leader's ledger does not continue.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(30);

/// A member of the group, or the standalone leader.
pub(super) struct SeenMember {
    pub(super) member: Member,
    /// When its coordinator was last heard. `None` if it was not in this term.
    pub(super) heard_at: Option<Instant>,
    /// When this steward first saw it as a member.
    pub(super) since: Instant,
    pub(super) received_bytes: Option<u64>,
    /// `None` while the leader has no connection to it.
    pub(super) round_trip: Option<Duration>,
    pub(super) is_caught_up: bool,
    /// The version of the last roster that was sent to it, if it has no link.
    pub(super) offered_version: u64,
}

impl SeenMember {
    pub(super) fn new(member: Member, now: Instant) -> Self {
        Self {
            member,
            heard_at: None,
            since: now,
            received_bytes: None,
            round_trip: None,
            is_caught_up: false,
            offered_version: 0,
        }
    }

    pub(super) fn role(&self) -> PeerRole {
        if self.member.votes { PeerRole::Voter } else { PeerRole::Reserve }
    }

    pub(super) fn is_present(&self, now: Instant) -> bool {
        let within = PRESENT_WITHIN + self.round_trip.unwrap_or_default() * PRESENT_WITHIN_ROUND_TRIPS;
        self.heard_at.is_some_and(|at| now - at < within)
    }

    pub(super) fn absence(&self, now: Instant) -> Duration {
        now - self.heard_at.unwrap_or(self.since)
    }
}

/// Whether a spare answers at its address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SpareReach {
    /// It is dialled at `due`. `failure` is the result of the last attempt.
    Unproven {
        due: Instant,
        failure: Option<RoleObstacle>,
    },
    Dialling {
        failure: Option<RoleObstacle>,
    },
    Proven,
}

/// How far the leader has come in sending a peer away from a number that is no member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum LeaveStep {
    Confirming,
    Ordered(Instant),
}

/// What the leader knows of a peer for as long as its link lasts.
pub(super) struct LinkedPeer {
    pub(super) ends: LinkEnds,
    /// Distinguishes the links of one key.
    pub(super) session: u64,
    pub(super) report: PeerReport,
    pub(super) reach: SpareReach,
    pub(super) failed_dials: u32,
    /// When the peer last came closer to joining: it got the order, reported a new number, or received much.
    pub(super) progress_at: Instant,
    progress_bytes: u64,
    /// Whether this leader has told it to join, and has not yet seen it as a member.
    pub(super) was_invited: bool,
    /// Refers to the number in `report`.
    pub(super) leave: Option<LeaveStep>,
    /// Whether the operator was told that its ledger stays because the leader lacks an archive.
    pub(super) awaits_archive: bool,
    pub(super) is_released: bool,
}

impl LinkedPeer {
    pub(super) fn new(ends: LinkEnds, session: u64, now: Instant) -> Self {
        let report = ends.last_report().report;
        Self {
            ends,
            session,
            report,
            reach: SpareReach::Unproven { due: now, failure: None },
            failed_dials: 0,
            progress_at: now,
            progress_bytes: report.received_bytes,
            was_invited: false,
            leave: None,
            awaits_archive: false,
            is_released: false,
        }
    }

    /// Returns whether the peer has not obeyed the order to leave.
    pub(super) fn keeps_its_copy(&self, now: Instant) -> bool {
        matches!(self.leave, Some(LeaveStep::Ordered(at)) if now - at >= LEAVE_TIMEOUT)
    }

    pub(super) fn read_report(&mut self, now: Instant) {
        let report = self.ends.last_report().report;
        let is_new_number = report.member != self.report.member;
        if is_new_number {
            self.leave = None;
            self.was_invited &= report.member.is_some();
            // The peer listens anew, under another key.
            self.reach = SpareReach::Unproven { due: now, failure: None };
            self.failed_dials = 0;
        }
        // A former member receives much too, because it keeps calling for its group.
        let is_copying = !self.report.was_admitted
            && report.received_bytes.saturating_sub(self.progress_bytes) >= PROGRESS_BYTES_MIN;
        if is_new_number || is_copying {
            self.progress_at = now;
            self.progress_bytes = report.received_bytes;
        }
        self.report = report;
    }
}

pub(super) struct KnownPeer {
    pub(super) name: String,
    pub(super) address: String,
    pub(super) zone: Option<String>,
    pub(super) role: PeerRole,
    /// As in its last report, to this leader or an earlier one.
    pub(super) pinned_role: Option<PeerRole>,
    /// Whether that report said that it stops.
    pub(super) is_stopped: bool,
    /// Its number in the census.
    pub(super) member: Option<u64>,
    /// The number that it had until that was removed.
    pub(super) former_member: Option<u64>,
    pub(super) last_change: Option<RoleChangeNote>,
    /// The reason for the change that this leader has begun.
    pub(super) next_reason: Option<String>,
    /// Why the last attempt to change its current role failed.
    pub(super) last_failure: Option<String>,
    pub(super) link: Option<LinkedPeer>,
    /// When its last report arrived, or when this leader learnt of it.
    pub(super) heard_at: Instant,
    pub(super) is_revoked: bool,
}

impl KnownPeer {
    pub(super) fn from_entry(entry: &RosterEntry, now: Instant) -> Self {
        Self {
            name: entry.name.clone(),
            address: udp_of(&entry.address).to_owned(),
            zone: entry.zone.clone(),
            role: entry.role,
            pinned_role: entry.pinned_role,
            is_stopped: entry.is_stopped,
            member: entry.member,
            former_member: None,
            last_change: entry.last_change.clone(),
            next_reason: None,
            last_failure: None,
            link: None,
            heard_at: now,
            is_revoked: false,
        }
    }

    pub(super) fn is_linked(&self, now: Instant) -> bool {
        self.link.is_some() && now - self.heard_at < PRESENT_WITHIN
    }

    /// Returns the member number that the peer reports.
    pub(super) fn claim(&self) -> Option<u64> {
        self.link.as_ref()?.report.member
    }

    pub(super) fn set_role(&mut self, role: PeerRole) {
        if role == self.role {
            return;
        }
        let unexplained = match role {
            PeerRole::Voter => "the operator or an earlier leader gave it a vote",
            PeerRole::Reserve if self.role == PeerRole::Voter => "an earlier leader took its vote",
            PeerRole::Reserve => "the group had too few members",
            PeerRole::Spare => "the operator or an earlier leader removed it",
        };
        let reason = self.next_reason.take().unwrap_or_else(|| unexplained.to_owned());
        let reason = cut(&reason, ROLE_REASON_BYTES_MAX);
        self.last_change = Some(RoleChangeNote { at_ms: unix_now_ms(), reason });
        self.last_failure = None;
        self.role = role;
    }
}

pub(super) fn cut(text: &str, bytes_max: usize) -> String {
    text[..text.floor_char_boundary(bytes_max)].to_owned()
}
