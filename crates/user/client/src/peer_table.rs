//! Describes peers, for `coordinator members`, `coordinator top`, the API and the page.
//!
//! Scripts count the words `leads`, `follows` and `away` in the output of `coordinator members`, so a peer's state has
//! other words.

use std::{
    fmt::Write as _,
    iter,
    time::{SystemTime, UNIX_EPOCH},
};

use cli::byte_size::ByteSize;
use serde::Serialize;
use wire::{
    identity::NodeId,
    peer::{PeerRole, PeerStatus},
    thousands::counted,
};

use crate::{Client, columns::aligned, exit::CommandError, job_table::format_duration, summary::printable};

pub const PEER_ROLES: [PeerRole; 3] = [PeerRole::Voter, PeerRole::Reserve, PeerRole::Spare];

pub const PEER_COLUMNS: [&str; 9] =
    ["peer", "address", "zone", "role", "state", "round trip", "sent", "received", "role changed"];

/// Stands for a value that is absent or not known.
const NO_VALUE: &str = "-";

/// A peer, or a member of the peers' group that was started with `coordinator serve`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "Peer"))]
pub struct PeerRow {
    /// The peer's own key; none for a member that is no peer.
    #[cfg_attr(feature = "schemars", schemars(with = "Option<String>"))]
    pub key: Option<NodeId>,
    /// The name of its worker; empty for a member that is no peer.
    pub name: String,
    pub address: String,
    pub zone: Option<String>,
    /// `voter`, `reserve` (holds the ledger without a vote) or `spare`.
    #[cfg_attr(feature = "schemars", schemars(with = "String"))]
    pub role: PeerRole,
    /// The role that its `--role` sets; none if the leader chooses.
    #[cfg_attr(feature = "schemars", schemars(with = "Option<String>"))]
    pub pinned_role: Option<PeerRole>,
    /// Its `number` among the members; none for a spare, and before the group is founded.
    pub member: Option<u64>,
    pub leads: bool,
    /// Whether the leader hears from it; none if a follower answers.
    pub reached: Option<bool>,
    /// To the leader.
    pub round_trip_us: Option<u64>,
    /// What its process has sent to other nodes since it started, without its worker.
    pub sent_bytes: Option<u64>,
    pub received_bytes: Option<u64>,
    /// When it got its role, in milliseconds since the Unix epoch.
    pub role_changed_ms: Option<u64>,
    /// Why it got its role.
    pub role_reason: Option<String>,
    /// What keeps it from becoming a coordinator.
    pub obstacle: Option<String>,
    /// Why it does not have a vacant vote, or its pinned role, yet; none if it has an obstacle.
    pub delay: Option<String>,
    pub words: PeerWords,
}

/// A peer as tables show it. The wording may change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct PeerWords {
    pub name: String,
    pub state: &'static str,
    pub round_trip: String,
    pub sent: String,
    pub received: String,
    /// When and why its role changed; empty if that is not known.
    pub role_change: String,
    /// Empty if it has no obstacle.
    pub obstacle: String,
}

impl PeerRow {
    /// Only the leader measures, so an answer that is not `from_leader` does not tell who leads or who is reached.
    #[must_use]
    pub fn new(status: PeerStatus, from_leader: bool, now_ms: u64) -> Self {
        let words = PeerWords::new(&status, from_leader, now_ms);
        let PeerStatus { entry, leads, reached, round_trip_us, sent_bytes, received_bytes, obstacle, delay } =
            status;
        Self {
            key: entry.key,
            name: entry.name,
            address: entry.address,
            zone: entry.zone,
            role: entry.role,
            pinned_role: entry.pinned_role,
            member: entry.member,
            leads: leads && from_leader,
            reached: from_leader.then_some(reached),
            round_trip_us,
            sent_bytes,
            received_bytes,
            role_changed_ms: entry.last_change.as_ref().map(|change| change.at_ms),
            role_reason: entry.last_change.map(|change| change.reason),
            obstacle,
            delay,
            words,
        }
    }

    #[must_use]
    pub fn is_missing(&self) -> bool {
        self.reached == Some(false)
    }

    /// Returns the cells in the order of [`PEER_COLUMNS`]. Other machines choose these texts, so they lose their control
    /// characters.
    #[must_use]
    pub fn cells(&self) -> [String; 9] {
        let PeerWords { name, state, round_trip, sent, received, role_change, .. } = &self.words;
        let zone = self.zone.as_deref().unwrap_or(NO_VALUE);
        let mark = if self.pinned_role == Some(self.role) { " (pinned)" } else { "" };
        let role = format!("{}{mark}", self.role.name());
        [name, &*self.address, zone, &role, state, round_trip, sent, received, role_change].map(printable)
    }

    /// Returns why the peer lacks the role that it should have.
    fn note(&self) -> Option<String> {
        let obstacle = self.obstacle.as_ref().map(|_| &self.words.obstacle);
        let Some(pinned) = self.pinned_role.filter(|pinned| *pinned != self.role) else {
            return obstacle.cloned().or_else(|| Some(format!("has no vote yet: {}", self.delay.as_ref()?)));
        };
        let reason = self.obstacle.as_ref().or(self.delay.as_ref()).map(|reason| format!(": {reason}"));
        Some(format!(
            "has --role {}, but is still a {}{}",
            pinned.name(),
            self.role.name(),
            reason.unwrap_or_default()
        ))
    }
}

impl PeerWords {
    fn new(status: &PeerStatus, from_leader: bool, now_ms: u64) -> Self {
        let size = |bytes: Option<u64>| {
            bytes.map_or_else(|| NO_VALUE.to_owned(), |bytes| ByteSize(bytes).to_string())
        };
        let role_change = status.entry.last_change.as_ref().map(|change| {
            // The leader's clock may be ahead of this one.
            format!("{} ago: {}", format_duration(now_ms.saturating_sub(change.at_ms)), change.reason)
        });
        let obstacle = status.obstacle.as_ref().map(|obstacle| match status.entry.role {
            PeerRole::Spare => format!("cannot become a coordinator: {obstacle}"),
            PeerRole::Reserve => format!("cannot become a voter: {obstacle}"),
            PeerRole::Voter => format!("is unfit to stay a voter: {obstacle}"),
        });
        Self {
            name: if status.entry.key.is_some() { status.entry.name.clone() } else { "(no peer)".to_owned() },
            state: match status {
                _ if !from_leader => "unknown",
                PeerStatus { leads: true, .. } => "leader",
                PeerStatus { reached: true, .. } => "here",
                _ => "missing",
            },
            round_trip: status.round_trip_us.map_or_else(|| NO_VALUE.to_owned(), format_round_trip),
            sent: size(status.sent_bytes),
            received: size(status.received_bytes),
            role_change: role_change.unwrap_or_default(),
            obstacle: obstacle.unwrap_or_default(),
        }
    }
}

/// Asks for the peers, and describes them at the present time.
///
/// # Errors
/// As [`Client::peers`].
pub async fn peer_rows(client: &Client) -> Result<Vec<PeerRow>, CommandError> {
    let peers = client.peers().await?;
    let from_leader = client.follower_address().is_none();
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let now_ms = u64::try_from(now.as_millis()).unwrap_or(u64::MAX);
    Ok(peers.into_iter().map(|status| PeerRow::new(status, from_leader, now_ms)).collect())
}

/// Counts the roles, as in "peers: 3 voters, 2 reserves, 1 spare; 1 missing".
#[must_use]
pub fn peers_title(peers: &[PeerRow]) -> String {
    let roles = PEER_ROLES
        .map(|role| counted(peers.iter().filter(|peer| peer.role == role).count() as u64, role.name()));
    let missing = match peers.iter().filter(|peer| peer.is_missing()).count() {
        0 => String::new(),
        count => format!("; {count} missing"),
    };
    format!("peers: {}{missing}", roles.join(", "))
}

/// Formats the peers as a table below its title. An obstacle or a delay gets a line of its own.
#[must_use]
pub fn peers_text(peers: &[PeerRow]) -> String {
    let mut rows = vec![PEER_COLUMNS.map(str::to_owned)];
    rows.extend(peers.iter().map(PeerRow::cells));
    let lines = aligned(&rows);
    let mut text = format!("{}\n{}\n", peers_title(peers), lines[0]);
    for (peer, line) in iter::zip(peers, &lines[1..]) {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "{line}");
        if let Some(note) = peer.note() {
            let _ = writeln!(text, "  {}", printable(&note));
        }
    }
    text
}

fn format_round_trip(microseconds: u64) -> String {
    let milliseconds = microseconds / 1000;
    match milliseconds {
        0..10 => format!("{milliseconds}.{:02} ms", microseconds % 1000 / 10),
        _ => format!("{milliseconds} ms"),
    }
}

#[cfg(test)]
mod tests {
    use wire::peer::{RoleChangeNote, RosterEntry};

    use super::*;

    const NOW_MS: u64 = 1_000_000;

    fn status(name: &str, role: PeerRole) -> PeerStatus {
        PeerStatus {
            entry: RosterEntry {
                key: Some(NodeId([1; 32])),
                name: name.to_owned(),
                address: "10.0.0.1:7676".to_owned(),
                zone: None,
                role,
                member: None,
                last_change: None,
                pinned_role: None,
                is_stopped: false,
            },
            leads: false,
            reached: false,
            round_trip_us: None,
            sent_bytes: None,
            received_bytes: None,
            obstacle: None,
            delay: None,
        }
    }

    fn text_of(peers: Vec<PeerStatus>, from_leader: bool) -> String {
        let rows: Vec<_> = peers.into_iter().map(|peer| PeerRow::new(peer, from_leader, NOW_MS)).collect();
        peers_text(&rows)
    }

    #[test]
    fn a_row_has_the_role_its_reason_the_measurements_and_the_obstacle() {
        let mut leader = status("ada", PeerRole::Voter);
        leader.leads = true;
        leader.reached = true;
        leader.round_trip_us = Some(1_059);
        leader.sent_bytes = Some(2_500_000);
        leader.received_bytes = Some(12);
        leader.entry.zone = Some("east".to_owned());
        leader.entry.last_change =
            Some(RoleChangeNote { at_ms: NOW_MS - 65_000, reason: "it founded".to_owned() });
        let mut fixed = status("", PeerRole::Voter);
        fixed.entry.key = None;
        let mut spare = status("bea", PeerRole::Spare);
        spare.reached = true;
        spare.round_trip_us = Some(120_999);
        spare.obstacle = Some("its disk is full".to_owned());
        spare.entry.last_change = Some(RoleChangeNote { at_ms: u64::MAX, reason: "it joined".to_owned() });
        let expected = "\
peers: 2 voters, 0 reserves, 1 spare; 1 missing
peer       address        zone  role   state    round trip  sent    received  role changed
ada        10.0.0.1:7676  east  voter  leader   1.05 ms     2.5 MB  12 bytes  1 min 5 s ago: it founded
(no peer)  10.0.0.1:7676  -     voter  missing  -           -       -
bea        10.0.0.1:7676  -     spare  here     120 ms      -       -         0 s ago: it joined
  cannot become a coordinator: its disk is full
";
        assert_eq!(text_of(vec![leader, fixed, spare], true), expected);
    }

    #[test]
    fn a_follower_calls_nobody_missing_and_nobody_the_leader() {
        let lost_leader = PeerStatus { leads: true, reached: true, ..status("ada", PeerRole::Voter) };
        let text = text_of(vec![lost_leader, status("bea", PeerRole::Spare)], false);
        assert_eq!(text.matches(" unknown ").count(), 2, "{text}");
        assert!(!text.contains("missing") && !text.contains("leader"), "{text}");
    }

    #[test]
    fn texts_of_other_machines_cannot_add_lines_or_steer_the_terminal() {
        let odd = "a\n\x1b[2J\r";
        let mut peer = status(&odd.repeat(20_000), PeerRole::Spare);
        peer.entry.address = odd.to_owned();
        peer.entry.zone = Some(odd.to_owned());
        peer.entry.last_change = Some(RoleChangeNote { at_ms: 0, reason: odd.to_owned() });
        peer.obstacle = Some(odd.to_owned());
        let text = text_of(vec![peer], true);
        assert_eq!(text.matches(char::is_control).collect::<String>(), "\n".repeat(4));
    }
}
