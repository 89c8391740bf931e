//! Judges one leader's decisions by the observations that it had.

use roles::{Candidate, PeerObservation, RoleAction, RoleChange, RoleSettings};
use wire::peer::PeerRole;

use crate::invariants::Violation;

/// No peer is passed over for longer than this many times `replace_after_ms`.
pub(super) const PASSED_OVER_PERIODS_MAX: u64 = 8;
/// A stopped reserve keeps its place for this many times `replace_after_ms`.
pub(super) const STOPPED_PERIODS: u64 = 20;
/// Returns within this many times `replace_after_ms` are recent.
const RECENT_PERIODS: u64 = 4;

/// What the leader has seen of one machine while it had a majority.
#[derive(Debug, Clone, Default)]
struct SeenRecord {
    role: Option<PeerRole>,
    was_ever_present: bool,
    is_absent: bool,
    absent_in_all_ms: u64,
    /// The length of its current absence in its current role.
    absent_ms: u64,
    /// Since when it is known to stop, until it is back.
    stopped_ms: Option<u64>,
    /// Its returns from absences that it had not announced.
    returns_ms: Vec<u64>,
    /// When it last returned, failed in a change, or left the group.
    blemish_ms: Option<u64>,
}

#[derive(Debug)]
pub(in crate::peers) struct DecisionChecker {
    settings: RoleSettings,
    now_ms: u64,
    records: Vec<SeenRecord>,
    /// The machine whose change runs.
    changing: Option<usize>,
}

fn require(holds: bool, invariant: &'static str, detail: impl FnOnce() -> String) -> Result<(), Violation> {
    if holds { Ok(()) } else { Err(Violation { invariant, detail: detail() }) }
}

fn is_peer(seen: &PeerObservation) -> bool {
    matches!(seen.id, Candidate::Peer(_))
}

/// Returns whether the leader chooses its role.
fn is_free(seen: &PeerObservation) -> bool {
    is_peer(seen) && seen.pinned_role.is_none()
}

fn shuns_vote(seen: &PeerObservation) -> bool {
    matches!(seen.pinned_role, Some(PeerRole::Reserve | PeerRole::Spare))
}

fn is_fit(seen: &PeerObservation) -> bool {
    seen.is_present && seen.is_ready && seen.has_room && !seen.is_leaving
}

fn voters(peers: &[PeerObservation]) -> impl Iterator<Item = &PeerObservation> {
    peers.iter().filter(|seen| seen.role == PeerRole::Voter)
}

fn is_majority<'a>(voters: impl Iterator<Item = &'a PeerObservation>) -> bool {
    let (present, absent): (Vec<&PeerObservation>, Vec<_>) = voters.partition(|voter| voter.is_present);
    present.len() > absent.len()
}

impl DecisionChecker {
    pub(in crate::peers) fn new(settings: RoleSettings, machines: usize) -> Self {
        Self { settings, now_ms: 0, records: vec![SeenRecord::default(); machines], changing: None }
    }

    pub(in crate::peers) fn observe(&mut self, now_ms: u64, peers: &[PeerObservation]) {
        let elapsed_ms = now_ms - self.now_ms;
        self.now_ms = now_ms;
        let has_majority = is_majority(voters(peers));
        for (record, seen) in self.records.iter_mut().zip(peers) {
            if has_majority {
                if record.is_absent && !seen.is_present {
                    record.absent_ms += elapsed_ms;
                    record.absent_in_all_ms += elapsed_ms;
                } else if record.is_absent && record.was_ever_present && record.stopped_ms.is_none() {
                    record.returns_ms.push(now_ms);
                    record.blemish_ms = Some(now_ms);
                }
                record.is_absent = !seen.is_present;
                record.was_ever_present |= seen.is_present;
            }
            if seen.is_leaving {
                record.stopped_ms.get_or_insert(now_ms);
            } else if record.was_ever_present && !record.is_absent {
                record.stopped_ms = None;
            }
            let has_moved = record.role.replace(seen.role).is_some_and(|role| role != seen.role);
            if has_moved || seen.is_present {
                record.absent_ms = 0;
            }
            if has_moved && seen.role == PeerRole::Spare {
                record.blemish_ms = Some(now_ms);
            }
        }
    }

    pub(in crate::peers) fn note_end(&mut self, now_ms: u64, succeeded: bool) {
        if let Some(machine) = self.changing.take().filter(|_| !succeeded) {
            self.records[machine].blemish_ms = Some(now_ms);
        }
    }

    pub(in crate::peers) fn check_decision(
        &mut self,
        decision: Option<&RoleChange>,
        peers: &[PeerObservation],
    ) -> Result<(), Violation> {
        let Some(change) = decision else { return self.check_inaction(peers) };
        require(self.changing.is_none(), "one change at a time", || {
            "a change begins while another runs".to_owned()
        })?;
        let Some(machine) = peers.iter().position(|seen| seen.id == change.peer) else {
            return require(false, "a change fits its peer", || "the peer is unknown".to_owned());
        };
        self.changing = Some(machine);
        let seen = &peers[machine];
        let fits = match change.action {
            RoleAction::Recruit => seen.role == PeerRole::Spare && is_peer(seen) && is_fit(seen),
            RoleAction::Promote => seen.role == PeerRole::Reserve && is_peer(seen) && is_fit(seen),
            RoleAction::Demote => seen.role == PeerRole::Voter && is_peer(seen) && !seen.leads,
            RoleAction::Remove => seen.role != PeerRole::Spare && is_peer(seen) && !seen.leads,
            RoleAction::Lead => {
                seen.role == PeerRole::Voter
                    && seen.is_present
                    && seen.is_ready
                    && !seen.is_leaving
                    && !seen.leads
            }
        };
        require(fits, "a change fits its peer", || {
            format!("{:?} does not fit m{machine}: {}", change.action, facts(seen))
        })?;
        require(is_majority(voters(peers)), "a majority is kept", || {
            "a change begins without a majority".to_owned()
        })?;
        check_pin(machine, seen, change.action)?;
        if change.action == RoleAction::Remove {
            self.check_stopped_member(machine, peers)?;
        }
        match change.action {
            RoleAction::Recruit => {
                let reserves =
                    peers.iter().filter(|seen| seen.role == PeerRole::Reserve && is_free(seen)).count();
                require(reserves < 3 || !is_free(seen), "few peers hold the key", || {
                    format!("m{machine} joins {reserves} reserves")
                })?;
                self.check_steadiness(machine)
            }
            RoleAction::Promote => {
                self.check_steadiness(machine).and_then(|()| self.check_promotion(machine, peers))
            }
            RoleAction::Demote => self.check_removal(machine, peers),
            RoleAction::Remove if seen.role == PeerRole::Voter => self.check_removal(machine, peers),
            RoleAction::Remove | RoleAction::Lead => Ok(()),
        }
    }

    /// A stopped member is removed only as a reserve that is surplus or overdue.
    fn check_stopped_member(&self, machine: usize, peers: &[PeerObservation]) -> Result<(), Violation> {
        let seen = &peers[machine];
        let Some(stopped_ms) = self.records[machine].stopped_ms.filter(|_| seen.is_leaving && is_free(seen))
        else {
            return Ok(());
        };
        let is_counted = |other: &&PeerObservation| {
            other.role == PeerRole::Reserve && matches!(other.pinned_role, None | Some(PeerRole::Spare))
        };
        let is_surplus = peers.iter().filter(is_counted).count() > 2;
        let gone_ms = self.now_ms - stopped_ms;
        let is_overdue = gone_ms >= STOPPED_PERIODS * self.settings.replace_after_ms;
        require(
            seen.role == PeerRole::Reserve && (is_surplus || is_overdue),
            "a restart fetches no ledger",
            || format!("m{machine} is removed {gone_ms} ms after its stop"),
        )
    }

    fn check_steadiness(&self, machine: usize) -> Result<(), Violation> {
        let period_ms = self.settings.replace_after_ms;
        let returns_ms = &self.records[machine].returns_ms;
        let Some(latest_ms) = returns_ms.last() else { return Ok(()) };
        let recent =
            returns_ms.iter().filter(|at_ms| latest_ms - **at_ms < RECENT_PERIODS * period_ms).count();
        let wait_ms = period_ms * recent.min(4) as u64 / 4;
        let back_ms = self.now_ms - latest_ms;
        require(back_ms >= wait_ms, "a flapping peer is waited out", || {
            format!("m{machine} is chosen {back_ms} ms after the last of {recent} recent returns")
        })
    }

    fn check_promotion(&self, machine: usize, peers: &[PeerObservation]) -> Result<(), Violation> {
        let count = voters(peers).count();
        let in_zone = |seen: &PeerObservation| voters(peers).filter(|voter| voter.zone == seen.zone).count();
        let should_go = |(seen, record): (&PeerObservation, &SeenRecord)| {
            let stayed_away = !seen.is_present && record.absent_in_all_ms >= self.settings.replace_after_ms;
            let is_crowded = in_zone(seen) >= in_zone(&peers[machine]) + 2;
            seen.role == PeerRole::Voter
                && is_peer(seen)
                && seen.pinned_role != Some(PeerRole::Voter)
                && (shuns_vote(seen) || stayed_away || seen.is_leaving || !seen.has_room || is_crowded)
        };
        let is_needed =
            count.is_multiple_of(2) || count < usize::from(self.settings.voters) || !is_free(&peers[machine]);
        require(
            is_needed || peers.iter().zip(&self.records).any(should_go),
            "no needless replacement",
            || format!("m{machine} is promoted, but none of {count} voters should go"),
        )
    }

    fn check_removal(&self, machine: usize, peers: &[PeerObservation]) -> Result<(), Violation> {
        let count = voters(peers).count();
        let is_irreplaceable = shuns_vote(&peers[machine]) && self.blameless_reserve(peers).is_none();
        require(
            is_irreplaceable || count.is_multiple_of(2) || count > usize::from(self.settings.voters),
            "promotion precedes removal",
            || format!("m{machine} is removed from {count} voters"),
        )?;
        require(
            is_majority(voters(peers).filter(|voter| voter.id != peers[machine].id)),
            "a majority is kept",
            || format!("without m{machine} the present voters are no majority"),
        )
    }

    /// Returns a reserve that nothing speaks against, if the group could give it a vote.
    fn blameless_reserve(&self, peers: &[PeerObservation]) -> Option<usize> {
        let forgiven_ms = PASSED_OVER_PERIODS_MAX * self.settings.replace_after_ms;
        let reserve = peers.iter().zip(&self.records).position(|(seen, record)| {
            let is_blameless = record.blemish_ms.is_none_or(|at_ms| self.now_ms - at_ms > forgiven_ms);
            seen.role == PeerRole::Reserve && is_free(seen) && is_fit(seen) && is_blameless
        });
        let count = voters(peers).count();
        reserve.filter(|_| {
            count % 2 == 1 && count <= usize::from(self.settings.voters) && is_majority(voters(peers))
        })
    }

    fn check_inaction(&self, peers: &[PeerObservation]) -> Result<(), Violation> {
        let overdue = peers.iter().zip(&self.records).position(|(seen, record)| {
            seen.role == PeerRole::Voter && is_free(seen) && record.absent_ms > self.settings.replace_after_ms
        });
        let Some(voter) = overdue.filter(|_| self.changing.is_none()) else { return Ok(()) };
        let Some(reserve) = self.blameless_reserve(peers) else { return Ok(()) };
        require(false, "a lost voter is replaced in time", || {
            format!(
                "m{voter} has been away for {} ms, and m{reserve} is ready",
                self.records[voter].absent_ms
            )
        })
    }

    pub(in crate::peers) fn check_release(
        &self,
        machine: usize,
        peers: &[PeerObservation],
    ) -> Result<(), Violation> {
        let seen = &peers[machine];
        if seen.role != PeerRole::Voter || !is_majority(voters(peers)) {
            return Ok(());
        }
        let invariant = "a peer hands over before it stops";
        let has_heir = seen.leads && voters(peers).any(|voter| is_fit(voter) && !shuns_vote(voter));
        require(!has_heir, invariant, || format!("m{machine} is released while it leads"))?;
        if seen.pinned_role == Some(PeerRole::Voter) {
            return Ok(());
        }
        require(voters(peers).count() % 2 == 1, invariant, || {
            format!("m{machine} is released as one of an even number of voters")
        })?;
        let is_needed = !is_majority(voters(peers).filter(|voter| voter.id != seen.id));
        let has_reserve =
            peers.iter().any(|other| other.role == PeerRole::Reserve && is_free(other) && is_fit(other));
        let has_room_for_vote = voters(peers).count() <= usize::from(self.settings.voters);
        require(!(is_needed && has_reserve && has_room_for_vote), invariant, || {
            format!("m{machine} is released although the majority needs it, and a reserve is present")
        })?;
        require(self.blameless_reserve(peers).is_none(), invariant, || {
            format!("m{machine} is released with its vote, and a reserve is ready")
        })
    }
}

/// Every change of a pinned peer leads towards its role.
fn check_pin(machine: usize, seen: &PeerObservation, action: RoleAction) -> Result<(), Violation> {
    let Some(pinned) = seen.pinned_role else { return Ok(()) };
    let allowed: &[RoleAction] = match pinned {
        PeerRole::Voter => &[RoleAction::Recruit, RoleAction::Promote, RoleAction::Lead],
        PeerRole::Reserve => &[RoleAction::Recruit, RoleAction::Demote],
        PeerRole::Spare => &[RoleAction::Remove],
    };
    require(allowed.contains(&action), "a pinned role is kept", || {
        format!("{action:?} of m{machine}, which is pinned as a {}", pinned.name())
    })
}

fn facts(seen: &PeerObservation) -> String {
    let flaws = [
        (!is_peer(seen), ", no peer"),
        (seen.leads, ", the leader"),
        (!seen.is_present, ", absent"),
        (!seen.is_ready, ", not ready"),
        (!seen.has_room, ", without room"),
        (seen.is_leaving, ", leaving"),
    ];
    let flaws: String = flaws.iter().filter_map(|(applies, flaw)| applies.then_some(*flaw)).collect();
    format!("a {}{flaws}", seen.role.name())
}
