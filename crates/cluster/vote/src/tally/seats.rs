//! Assigns the replicas of a task to the seats of its vote, and counts the seats that need a worker.
//!
//! A seat casts one ballot, and counts against every answer until it has. Several replicas may share a seat: a late or
//! absent one, and its *company*. The first of them to answer casts the seat's ballot. A worker that stalls or leaves
//! therefore draws further workers to its own seat at most, and gains no second seat for its partners.
//!
//! A *lean* tally fills only as many seats as its leading answer needs, and keeps the others in reserve. Company takes a
//! seat in reserve before it shares one. The same seats decide as in a full tally, only in another order.

use wire::domain::Axis;

use super::{IssuedReplica, Tally, TallyState, replica::ReplicaState};

/// What one seat holds.
#[derive(Debug, Clone, Copy, Default)]
struct SeatUse {
    is_taken: bool,
    /// The workers with a claim to the seat.
    holders: u32,
    has_same_operator: bool,
}

impl Tally {
    /// Returns whether the task is decided by a majority of its seats. Otherwise audits decide it, and any ballot counts.
    fn votes_by_seats(&self) -> bool {
        self.audit_tally().is_none_or(|audits| audits.needs_majority())
    }

    /// The seats that have cast their ballot.
    fn voted_seats(&self) -> impl Iterator<Item = u32> {
        let numbers = self.ballots.values().map(|cast| cast.ballot.ballot().replica.number);
        numbers.filter_map(|number| Some(self.replica(number)?.seat))
    }

    /// Returns whether a ballot for this seat would count.
    pub(crate) fn is_seat_open(&self, seat: u32) -> bool {
        !self.shares_seats || !self.voted_seats().any(|voted| voted == seat) || !self.votes_by_seats()
    }

    /// Returns whether a later leader may give this seat back to a worker. That adds no seat.
    pub(crate) fn may_adopt(&self, seat: u32) -> bool {
        self.is_open()
            && self.trial().is_none()
            && seat < self.seats
            && !self.voted_seats().any(|voted| voted == seat)
            && self.has_room()
    }

    /// Returns whether one more worker may compute the task at once.
    pub(crate) fn has_room(&self) -> bool {
        self.outstanding_count() < self.rules.seats_max
    }

    /// Returns whether the tally enters a ballot for this replica. After the verdict any ballot is evidence, and so is a
    /// second ballot of a worker.
    pub(crate) fn takes_ballot(&self, number: u32) -> bool {
        // A refuted objection may come from the lease of an earlier leader.
        let Some(issued) = self.replica(number) else { return true };
        let has_claim = !matches!(issued.state, ReplicaState::Forfeited | ReplicaState::Failed);
        !self.is_open()
            || issued.audit.is_some()
            || has_claim && self.is_seat_open(issued.seat)
            || self.ballots.contains_key(&issued.worker)
            || self.equivocations.contains_key(&issued.worker)
    }

    /// The replicas that share a seat with this one, once that seat has cast its ballot.
    pub(crate) fn outrun_by(&self, number: u32) -> Vec<u32> {
        let voted = self.replica(number).filter(|issued| !self.is_seat_open(issued.seat));
        let Some(seat) = voted.map(|issued| issued.seat) else { return Vec::new() };
        let sharing = self.numbered().filter(|(_, issued)| issued.holds_seat() && issued.seat == seat);
        sharing.map(|(number, _)| number).collect()
    }

    /// Counts the seats of the computations that `is_counted` selects.
    fn count_seats(&self, is_counted: impl Fn(&IssuedReplica) -> bool) -> u32 {
        let counted = self.issued.iter().filter(|issued| issued.audit.is_none() && is_counted(issued));
        let count = if self.shares_seats && self.is_open() && self.votes_by_seats() {
            let mut seats: Vec<u32> = counted.map(|issued| issued.seat).collect();
            seats.sort_unstable();
            seats.dedup();
            seats.len()
        } else {
            counted.count()
        };
        u32::try_from(count).unwrap_or(u32::MAX)
    }

    /// The number of seats for which a worker is computing.
    pub(super) fn running_seats(&self) -> u32 {
        self.count_seats(IssuedReplica::is_leased)
    }

    /// The number of seats with a computation that the tally waits for. If workers compute one after another, stalled
    /// ones are excluded.
    pub(super) fn awaited_seats(&self) -> u32 {
        let skips_stalled = self.issued.iter().any(IssuedReplica::is_stalled) && !self.votes_by_seats();
        self.count_seats(|issued| issued.is_awaited() && !(skips_stalled && issued.is_stalled()))
    }

    /// The number of further replicas that the task needs now. After the verdict, those are for recomputing the outcome.
    pub fn vacant_seats(&self) -> u32 {
        let wanted = match &self.state {
            TallyState::Collecting | TallyState::Disputed => match self.trial() {
                Some(trial) => return self.vacant_audits(trial),
                None if self.is_hopeless() => 0,
                None => self.seats_to_fill(),
            },
            TallyState::Decided(decision) if decision.rerun && !decision.held && self.may_rerun() => {
                // A quorum of workers includes an honest one, so the others cannot block the outcome by never
                // answering.
                self.rules.acceptance.quorum.saturating_sub(self.awaited_seats())
            }
            TallyState::Decided(_) | TallyState::Reconciled(_) | TallyState::Exhausted(_) => 0,
        };
        wanted.min(self.rules.seats_max.saturating_sub(self.outstanding_count()))
    }

    /// The fewest further workers that can decide the task. If they all agree, a quorum does without the other seats.
    pub(crate) fn workers_needed(&self) -> u32 {
        let vacant = self.vacant_seats();
        if self.was_disputed() || self.trial().is_some() || !self.is_open() {
            return vacant;
        }
        let asked = self.cast_count() + self.awaited_seats();
        vacant.min(self.rules.acceptance.quorum.saturating_sub(asked).max(1))
    }

    fn seats_to_fill(&self) -> u32 {
        let awaited = self.awaited_seats();
        let free = self.seats.saturating_sub(self.cast_count() + awaited);
        if !self.is_lean {
            return free;
        }
        self.ballots_lacking().saturating_sub(awaited).max(self.leading_spread_missing()).min(free)
    }

    /// The number of further ballots with which the leading answer wins.
    pub(crate) fn ballots_lacking(&self) -> u32 {
        let leading = self.digests().into_iter().map(|(_, agreeing)| agreeing).max().unwrap_or(0);
        let others = self.cast_count() - leading;
        let open = self.seats.saturating_sub(self.cast_count());
        let wins =
            |more: &u32| self.rules.acceptance.check_counts(leading + more, others, open - more).is_ok();
        (0..=open).find(wins).unwrap_or(open)
    }

    /// Chooses the seat of a new computation: one that nobody holds, if there is any.
    pub(super) fn choose_seat(&mut self, operator: &str) -> u32 {
        let filled = self.seats_used;
        if !self.shares_seats && filled < self.seats {
            self.seats_used += 1;
            // Each leader begins at another seat, so that the holders of earlier leaders' tickets spread over all.
            let first = self.rules.first_number % self.rules.seats;
            return if filled < self.rules.seats { (first + filled) % self.rules.seats } else { filled };
        }
        self.shares_seats = true;
        let has_one_voice = self.rules.acceptance.spread.iter().any(|(axis, _)| *axis == Axis::Operator);
        let mut uses = vec![SeatUse::default(); self.seats as usize];
        for issued in self.issued.iter().filter(|issued| issued.holds_seat()) {
            let Some(seat) = uses.get_mut(issued.seat as usize) else { continue };
            seat.holders += 1;
            seat.is_taken |= issued.is_awaited();
            seat.has_same_operator |= has_one_voice && *issued.operator == *operator;
        }
        for voted in self.voted_seats() {
            if let Some(seat) = uses.get_mut(voted as usize) {
                seat.is_taken = true;
            }
        }
        let rank = |(_, seat): &(u32, SeatUse)| (seat.is_taken, !seat.has_same_operator, seat.holders);
        (0..).zip(uses).min_by_key(rank).map_or(0, |(seat, _)| seat)
    }

    /// Fills the seats in reserve too.
    pub(crate) fn fill_all_seats(&mut self) {
        self.is_lean = false;
    }

    pub(crate) fn is_lean(&self) -> bool {
        self.is_lean
    }

    pub(crate) fn grow(&mut self, more: u32) {
        self.seats = self.seats.max(self.cast_count() + self.running_seats()) + more;
    }

    /// Abandons the vacant seats when no worker can take them.
    pub(crate) fn give_up_vacant_seats(&mut self) {
        self.seats = self.cast_count() + self.running_seats();
        self.shares_seats = true;
    }
}
