//! Records how reliable a peer has been in this term.
//!
//! Two measures answer two questions. The *time away* says whether a member is replaced: it grows while the peer is
//! absent, and shrinks at half that rate while it is present. So it reaches `replace_after_ms` after one absence of that
//! length, or after several if the peer is away for more than a third of the time. *Strikes* say whether a peer is
//! chosen: it gets one when it returns, when its change fails, and when it leaves the group. Each strike doubles the time
//! for which it is passed over. A return after an announced stop counts against the peer in neither measure.

use wire::peer::PeerRole;

use crate::settings::{RoleSettings, STRIKES_MAX};

/// This much presence makes up for one unit of absence.
const PRESENCE_PER_ABSENCE: u64 = 2;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PeerSighting {
    /// It has not reached this leader yet, so its arrival is no return.
    Never,
    Present,
    Absent,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct PeerAttendance {
    sighting: PeerSighting,
    role: PeerRole,
    strikes: u32,
    /// When it got its role, or returned to it after a stop.
    pub(crate) role_since_ms: u64,
    /// When this leader learnt that it stops.
    pub(crate) leaving_since_ms: Option<u64>,
    pub(crate) away_ms: u64,
    /// Until this time the peer is neither recruited nor promoted.
    pub(crate) passed_over_until_ms: u64,
    /// Until this time the peer's role is not changed.
    pub(crate) retry_at_ms: u64,
    /// When the observations last listed it.
    pub(crate) listed_at_ms: u64,
}

impl PeerAttendance {
    pub(crate) fn new(role: PeerRole, now_ms: u64) -> Self {
        Self {
            sighting: PeerSighting::Never,
            role,
            strikes: 0,
            role_since_ms: now_ms,
            leaving_since_ms: None,
            away_ms: 0,
            passed_over_until_ms: 0,
            retry_at_ms: 0,
            listed_at_ms: now_ms,
        }
    }

    pub(crate) fn was_seen(&self) -> bool {
        self.sighting != PeerSighting::Never
    }

    /// Records the peer's presence, `elapsed_ms` after the last observation. An interval counts only if both of its ends
    /// agree, so a leader that was suspended does not charge its own pause to others.
    pub(crate) fn note_presence(
        &mut self,
        settings: RoleSettings,
        now_ms: u64,
        elapsed_ms: u64,
        is_present: bool,
    ) {
        match (self.sighting, is_present) {
            (PeerSighting::Present, true) => {
                self.away_ms = self.away_ms.saturating_sub(elapsed_ms.div_ceil(PRESENCE_PER_ABSENCE));
            }
            (PeerSighting::Present, false) => self.sighting = PeerSighting::Absent,
            (PeerSighting::Never, true) => self.sighting = PeerSighting::Present,
            (PeerSighting::Absent, true) => {
                self.sighting = PeerSighting::Present;
                if self.leaving_since_ms.is_none() {
                    self.strike(settings, now_ms);
                }
            }
            (PeerSighting::Never | PeerSighting::Absent, false) => {
                self.away_ms = self.away_ms.saturating_add(elapsed_ms).min(settings.replace_after_ms);
            }
        }
    }

    /// Records the beginning and the end of an announced stop. Call it after [`PeerAttendance::note_presence`].
    pub(crate) fn note_leaving(&mut self, now_ms: u64, is_leaving: bool) {
        if is_leaving {
            self.leaving_since_ms.get_or_insert(now_ms);
        } else if self.sighting == PeerSighting::Present && self.leaving_since_ms.take().is_some() {
            self.away_ms = 0;
            self.role_since_ms = now_ms;
        }
    }

    /// Records the peer's role. The strike for leaving the group lets another spare go first, also after an operator's
    /// `members remove`.
    pub(crate) fn note_role(&mut self, settings: RoleSettings, now_ms: u64, role: PeerRole) {
        self.listed_at_ms = now_ms;
        if role == self.role {
            return;
        }
        if role == PeerRole::Spare {
            self.strike(settings, now_ms);
        } else if self.role == PeerRole::Spare {
            // Only a member's own absences count towards its replacement.
            self.away_ms = 0;
        }
        self.role = role;
        self.role_since_ms = now_ms;
    }

    pub(crate) fn note_failure(&mut self, settings: RoleSettings, now_ms: u64) {
        self.strike(settings, now_ms);
        self.retry_at_ms = now_ms.saturating_add(settings.pause_ms());
    }

    fn strike(&mut self, settings: RoleSettings, now_ms: u64) {
        let forgiven = now_ms.saturating_sub(self.passed_over_until_ms) / settings.strike_life_ms();
        let kept = self.strikes.saturating_sub(u32::try_from(forgiven).unwrap_or(u32::MAX));
        self.strikes = (kept + 1).min(STRIKES_MAX);
        self.passed_over_until_ms = now_ms.saturating_add(settings.passed_over_ms(self.strikes));
    }
}
