//! Holds what one leader has learnt about the peers, and lets one change run at a time.

use std::collections::BTreeMap;

use wire::peer::PeerRole;

use crate::{
    attendance::PeerAttendance,
    change::{RoleAction, RoleChange},
    delay::RoleDelay,
    observation::{Candidate, PeerObservation},
    settings::RoleSettings,
    situation::{JudgedPeer, Situation, has_majority},
};

/// Chooses the changes of roles for one term of one leader. All times are monotonic.
#[derive(Debug)]
pub struct RoleKeeper {
    settings: RoleSettings,
    attendance: BTreeMap<Candidate, PeerAttendance>,
    progress: ChangeProgress,
    /// The time of the first observation.
    started_ms: Option<u64>,
    /// The time of the latest observation.
    now_ms: u64,
    /// Since when the number of voters has been even.
    even_since_ms: Option<u64>,
}

#[derive(Debug)]
enum ChangeProgress {
    Idle,
    Running(RoleChange),
    /// The change has succeeded, but the observations may not show it yet. A decision on them would make it twice.
    Unobserved {
        change: RoleChange,
        until_ms: u64,
    },
}

impl RoleKeeper {
    #[must_use]
    pub fn new(settings: RoleSettings) -> Self {
        Self {
            settings,
            attendance: BTreeMap::new(),
            progress: ChangeProgress::Idle,
            started_ms: None,
            now_ms: 0,
            even_since_ms: None,
        }
    }

    /// Records the observations, and returns the change to carry out now. `peers` lists every member, the leader too, and
    /// every known spare. After a change it returns `None` until [`RoleKeeper::finished`] is called.
    pub fn next_change(&mut self, now_ms: u64, peers: &[PeerObservation]) -> Option<RoleChange> {
        self.observe(now_ms, peers);
        if self.awaited_change(peers).is_some() {
            return None;
        }
        let change = self.situation(peers).next_change();
        self.progress = change.clone().map_or(ChangeProgress::Idle, ChangeProgress::Running);
        change
    }

    /// Ends the running change, if there is one. A peer whose change failed is passed over for a while.
    pub fn finished(&mut self, now_ms: u64, succeeded: bool) {
        let ChangeProgress::Running(change) = &self.progress else { return };
        if succeeded {
            let until_ms = now_ms.saturating_add(self.settings.pause_ms());
            self.progress = ChangeProgress::Unobserved { change: change.clone(), until_ms };
            return;
        }
        if let Some(attendance) = self.attendance.get_mut(&change.peer) {
            attendance.note_failure(self.settings, now_ms);
        }
        self.progress = ChangeProgress::Idle;
    }

    /// Returns whether the leaving `peer` has handed over all that can be. A member for which there is no replacement may
    /// stop, and keeps its role. The answer can stay `false` while a reserve catches up, so the peer needs a time limit.
    #[must_use]
    pub fn may_stop(&self, peer: Candidate, peers: &[PeerObservation]) -> bool {
        let is_voter = peers.iter().any(|seen| seen.id == peer && seen.role == PeerRole::Voter);
        let is_needed = self
            .awaited_change(peers)
            .is_some_and(|change| change.peer == peer || (is_voter && change.action != RoleAction::Recruit));
        !is_needed && !self.situation(peers).can_relieve(peer)
    }

    /// Returns the reason for each peer that could fill a vacant vote, or lacks its pinned role.
    #[must_use]
    pub fn delays(&self, peers: &[PeerObservation]) -> BTreeMap<Candidate, RoleDelay> {
        self.situation(peers).delays(self.awaited_change(peers))
    }

    fn awaited_change(&self, peers: &[PeerObservation]) -> Option<&RoleChange> {
        match &self.progress {
            ChangeProgress::Idle => None,
            ChangeProgress::Running(change) => Some(change),
            ChangeProgress::Unobserved { change, until_ms } => {
                (self.now_ms < *until_ms && !shows(change, peers)).then_some(change)
            }
        }
    }

    fn observe(&mut self, now_ms: u64, peers: &[PeerObservation]) {
        let settings = self.settings;
        let now_ms = now_ms.max(self.now_ms);
        let elapsed_ms = now_ms - self.now_ms;
        self.now_ms = now_ms;
        self.started_ms.get_or_insert(now_ms);
        let voters = peers.iter().filter(|peer| peer.role == PeerRole::Voter).count();
        self.even_since_ms = voters.is_multiple_of(2).then(|| self.even_since_ms.unwrap_or(now_ms));

        // A leader without a majority is probably cut off itself, and learns nothing about the others.
        let is_witness = has_majority(peers.iter());
        for seen in peers {
            let attendance =
                self.attendance.entry(seen.id).or_insert_with(|| PeerAttendance::new(seen.role, now_ms));
            if is_witness {
                let known_ms = elapsed_ms.min(now_ms - attendance.listed_at_ms);
                attendance.note_presence(settings, now_ms, known_ms, seen.is_present);
            }
            attendance.note_leaving(now_ms, seen.is_leaving);
            attendance.note_role(settings, now_ms, seen.role);
        }
        self.attendance.retain(|_, attendance| {
            let unlisted_ms = now_ms - attendance.listed_at_ms;
            if unlisted_ms > 0 && is_witness {
                attendance.note_presence(settings, now_ms, elapsed_ms, false);
            }
            unlisted_ms <= settings.memory_ms()
        });
    }

    fn situation<'a>(&self, peers: &'a [PeerObservation]) -> Situation<'a> {
        let age_ms = |since_ms: Option<u64>| since_ms.map_or(0, |since_ms| self.now_ms - since_ms);
        let judge = |seen: &'a PeerObservation| {
            let known = self.attendance.get(&seen.id).copied();
            let attendance = known.unwrap_or_else(|| PeerAttendance::new(seen.role, self.now_ms));
            JudgedPeer::new(self.settings, self.now_ms, seen, &attendance)
        };
        Situation {
            voters_asked: self.settings.voters,
            peers: peers.iter().map(judge).collect(),
            is_settled: age_ms(self.started_ms) >= self.settings.pause_ms(),
            even_periods: age_ms(self.even_since_ms) / self.settings.replace_after_ms.max(1),
        }
    }
}

/// Returns whether the observations show the effect of `change`.
fn shows(change: &RoleChange, peers: &[PeerObservation]) -> bool {
    peers.iter().find(|seen| seen.id == change.peer).is_none_or(|seen| match change.action {
        RoleAction::Recruit => seen.role != PeerRole::Spare,
        RoleAction::Promote => seen.role == PeerRole::Voter,
        RoleAction::Demote => seen.role != PeerRole::Voter,
        RoleAction::Remove => seen.role == PeerRole::Spare,
        RoleAction::Lead => seen.leads,
    })
}
