//! Builds one seed for each message between peers and their leader.

use wire::{
    key_change::KeyChange,
    key_request::{KeyRequest, KeyResponse},
    peer::{
        GossipMessage, PeerIntroduction, PeerOrder, PeerReport, PeerRole, PeerStatus, RoleChangeNote, Roster,
        RosterEntry,
    },
    token::{Credential, Grant, Role, Token},
};

use super::{coordinator, worker};

#[must_use]
pub fn reports() -> Vec<PeerReport> {
    let member = PeerReport {
        member: Some(7),
        was_admitted: true,
        holds_key: true,
        free_disk_bytes: Some(1 << 40),
        is_leaving: true,
        sent_bytes: 1000,
        received_bytes: 2000,
        pinned_role: Some(PeerRole::Reserve),
    };
    vec![member, PeerReport::default()]
}

#[must_use]
pub fn introduction() -> PeerIntroduction {
    PeerIntroduction {
        name: "ada".to_owned(),
        address: "0.0.0.0:7676".to_owned(),
        zone: Some("cellar".to_owned()),
        report: PeerReport::default(),
    }
}

#[must_use]
pub fn pass() -> Credential {
    Credential::issue_pass(&coordinator(), worker(1).node_id(), "alice".to_owned())
}

#[must_use]
pub fn roster() -> Roster {
    let voter = RosterEntry {
        key: Some(worker(1).node_id()),
        name: "ada".to_owned(),
        address: "ada.example:7676,tcp://ada.example:443/".to_owned(),
        zone: Some("cellar".to_owned()),
        role: PeerRole::Voter,
        member: Some(7),
        last_change: Some(RoleChangeNote { at_ms: 5, reason: "replaces bea, which stayed away".to_owned() }),
        pinned_role: Some(PeerRole::Voter),
        is_stopped: true,
    };
    let fixed = RosterEntry {
        key: None,
        name: String::new(),
        address: "[2001:db8::1]:7676".to_owned(),
        zone: None,
        role: PeerRole::Reserve,
        member: Some(8),
        last_change: None,
        pinned_role: None,
        is_stopped: false,
    };
    let spare =
        RosterEntry { key: Some(worker(2).node_id()), role: PeerRole::Spare, member: None, ..fixed.clone() };
    Roster { version: 9, leader: voter.address.clone(), entries: vec![voter, fixed, spare] }
}

#[must_use]
pub fn orders() -> Vec<PeerOrder> {
    let grant =
        Grant { role: Role::Coordinator, operator: "owner".to_owned(), expires_unix_s: 2_000_000_000 };
    let token = Token::issue("ada.example:7676".to_owned(), &coordinator(), grant);
    vec![
        PeerOrder::Admitted {
            pass: pass(),
            worker: Credential::from(&token),
            address: "192.0.2.1:7676".to_owned(),
        },
        PeerOrder::Roster(roster().sign(&coordinator())),
        PeerOrder::Join(token),
        PeerOrder::Leave { member: 7 },
        PeerOrder::Released,
    ]
}

fn key_change() -> KeyChange {
    KeyChange::new(&coordinator(), &worker(1), [7].into())
}

#[must_use]
pub fn key_request() -> KeyRequest {
    KeyRequest::Approve(key_change().succession)
}

#[must_use]
pub fn key_responses() -> Vec<KeyResponse> {
    vec![
        KeyResponse::Change(Box::new(key_change())),
        KeyResponse::Approved(key_change().succession.approve(&worker(2))),
        KeyResponse::Secret([3; 32]),
        KeyResponse::NoMember,
        KeyResponse::Done,
        KeyResponse::Refused("it is catching up".to_owned()),
    ]
}

#[must_use]
pub fn gossip() -> Vec<GossipMessage> {
    vec![GossipMessage::Version(9), GossipMessage::Roster(roster().sign(&coordinator()))]
}

#[must_use]
pub fn statuses() -> Vec<PeerStatus> {
    let status = |entry| PeerStatus {
        entry,
        leads: false,
        reached: true,
        round_trip_us: Some(300),
        sent_bytes: Some(1000),
        received_bytes: None,
        obstacle: Some("its disk is too full".to_owned()),
        delay: Some("it was stopped".to_owned()),
    };
    roster().entries.into_iter().map(status).collect()
}
