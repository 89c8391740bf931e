//! Drives a keeper over peers whose changes succeed at once. A peer is named by its index.

use roles::{Candidate, PeerObservation, RoleAction, RoleChange, RoleKeeper, RoleSettings};
use wire::{identity::NodeId, peer::PeerRole};

const STEP_MS: u64 = 250;

pub(crate) fn peer(index: u8) -> Candidate {
    Candidate::Peer(NodeId([index; 32]))
}

pub(crate) struct KeptCluster {
    settings: RoleSettings,
    pub(crate) keeper: RoleKeeper,
    pub(crate) now_ms: u64,
    pub(crate) peers: Vec<PeerObservation>,
}

impl KeptCluster {
    /// `roles` has a letter for each peer: `v`, `r` or `s`, or a capital for a member that is no peer. The first one
    /// leads, and each is farther away than the one before.
    pub(crate) fn new(voters: u8, roles: &str) -> Self {
        let observe = |index: u8, letter: char| PeerObservation {
            id: if letter.is_uppercase() { Candidate::Fixed(index.into()) } else { peer(index) },
            role: match letter {
                'v' | 'V' => PeerRole::Voter,
                'r' | 'R' => PeerRole::Reserve,
                _ => PeerRole::Spare,
            },
            pinned_role: None,
            leads: index == 0,
            zone: None,
            is_present: true,
            is_ready: true,
            has_room: true,
            is_leaving: false,
            round_trip_us: Some(index.into()),
        };
        let settings = RoleSettings { voters, ..RoleSettings::default() };
        let peers = (0..).zip(roles.chars()).map(|(index, letter)| observe(index, letter)).collect();
        Self { settings, keeper: RoleKeeper::new(settings), now_ms: 1_000_000, peers }
    }

    pub(crate) fn in_zones(mut self, zones: &str) -> Self {
        for (seen, zone) in self.peers.iter_mut().zip(zones.chars()) {
            seen.zone = Some(zone.to_string());
        }
        self
    }

    /// `roles` has a letter for each pinned peer, and `-` for the others.
    pub(crate) fn pinned(mut self, roles: &str) -> Self {
        for (seen, letter) in self.peers.iter_mut().zip(roles.chars()) {
            let all = [PeerRole::Voter, PeerRole::Reserve, PeerRole::Spare];
            seen.pinned_role = all.into_iter().find(|role| role.name().starts_with(letter));
        }
        self
    }

    pub(crate) fn ask(&mut self) -> Option<RoleChange> {
        self.now_ms += STEP_MS;
        self.keeper.next_change(self.now_ms, &self.peers)
    }

    pub(crate) fn may_stop(&self, index: u8) -> bool {
        self.keeper.may_stop(peer(index), &self.peers)
    }

    /// Returns the changes of the next seconds, as in `Promote 3, Remove 1`.
    pub(crate) fn run(&mut self, seconds: u64) -> String {
        let mut changes = Vec::new();
        for _ in 0..seconds * 1000 / STEP_MS {
            let Some(change) = self.ask() else { continue };
            let index = self.peers.iter().position(|seen| seen.id == change.peer).unwrap();
            changes.push(format!("{:?} {index}", change.action));
            self.keeper.finished(self.now_ms, true);
            match change.action {
                RoleAction::Recruit | RoleAction::Demote => self.peers[index].role = PeerRole::Reserve,
                RoleAction::Promote => self.peers[index].role = PeerRole::Voter,
                RoleAction::Remove => self.peers[index].role = PeerRole::Spare,
                RoleAction::Lead => {
                    for seen in &mut self.peers {
                        seen.leads = seen.id == change.peer;
                    }
                    self.keeper = RoleKeeper::new(self.settings);
                }
            }
        }
        changes.join(", ")
    }

    /// Returns the changes while a peer is away.
    pub(crate) fn run_without(&mut self, index: usize, seconds: u64) -> String {
        self.peers[index].is_present = false;
        let changes = self.run(seconds);
        self.peers[index].is_present = true;
        changes
    }

    pub(crate) fn roles(&self) -> String {
        self.peers.iter().map(|seen| &seen.role.name()[..1]).collect()
    }
}
