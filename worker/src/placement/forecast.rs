//! Predicts when each lane will be free, and chooses for one replica after the other the lane in which it ends first.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use wire::unit::Unit;

use super::{
    rates::LaneRates,
    request::{CardTaskClass, CardVisit, ComputeLane, JobTaskIndex, LaneRequest, PlacedReplica},
};
use crate::machine::gpus::{GpuNeed, ServingCard};

/// The time that is assumed for a task before anything is measured.
const ASSUMED_S: f64 = 1.0;
/// A task gives up its progress only if its lane would take this many times as long as another.
const MOVE_GAIN_MIN: f64 = 1.5;
/// The same for a task that shares the cores, because the tasks that stay there gain too.
const SHARED_MOVE_GAIN_MIN: f64 = 1.1;
/// A task stays on a card at least this long, because it may be waiting for its shader.
pub(super) const COMPILATION_S: f64 = 2.0;
/// Work that takes the cores this long is worth opening a card at once.
pub(super) const LONG_S: f64 = 1.0;
/// A task waits at most this long for a card to open, and at most this share of its time on the cores.
const OPENING_WAIT_S_MAX: f64 = 3.0;
const OPENING_WAIT_SHARE_MAX: f64 = 0.25;

/// What the forecast starts from.
#[derive(Clone, Copy)]
pub(super) struct LaneFacts<'b> {
    pub(super) cards: &'b [ServingCard],
    pub(super) rates: &'b LaneRates,
    pub(super) visits: &'b VecDeque<CardVisit>,
    pub(super) prefers_cards: bool,
    /// Whether further cards may enter service soon.
    pub(super) expects_cards: bool,
}

impl LaneFacts<'_> {
    fn measured_s(&self, request: &LaneRequest, lane: ComputeLane) -> Option<f64> {
        Some(self.rates.step_s(&(Arc::clone(&request.routine), lane))? * request.steps)
    }

    /// Returns the time that the task takes if it has the cores to itself.
    fn cores_s(&self, request: &LaneRequest) -> f64 {
        self.measured_s(request, ComputeLane::Cores).unwrap_or(ASSUMED_S)
    }

    /// Returns the same for a card. `None` until the card is measured.
    fn card_s(&self, request: &LaneRequest, unit: Unit) -> Option<f64> {
        let card = self.cards.iter().find(|card| card.unit == unit)?;
        if request.work.may_gain_from(card) {
            self.measured_s(request, ComputeLane::Card(unit))
        } else {
            Some(f64::INFINITY)
        }
    }

    /// Returns a finite time for a task that runs in `lane` in any case.
    fn expected_s(&self, request: &LaneRequest, lane: ComputeLane) -> f64 {
        let ComputeLane::Card(unit) = lane else { return self.cores_s(request) };
        let finite = |time_s: Option<f64>| time_s.filter(|time_s| time_s.is_finite());
        finite(self.card_s(request, unit))
            .or_else(|| finite(self.measured_s(request, lane)))
            .unwrap_or(ASSUMED_S)
    }

    fn is_cold(&self, request: &LaneRequest, unit: Unit) -> bool {
        self.rates.is_cold(&(Arc::clone(&request.routine), ComputeLane::Card(unit)))
    }

    /// Returns whether a long task leaves the cores idle, because a much faster card is being opened.
    fn awaits_opening(&self, replica: &PlacedReplica) -> bool {
        let request = &replica.request;
        let Some(cores_s) = self.measured_s(request, ComputeLane::Cores) else { return false };
        let usable = self.cards.iter().map(|card| card.unit).filter(|unit| !request.avoided.contains(unit));
        let cold_s =
            usable.filter(|unit| self.is_cold(request, *unit)).filter_map(|unit| self.card_s(request, unit));
        let expected_s =
            request.expected_card_step_s.filter(|_| self.expects_cards).map(|step_s| step_s * request.steps);
        cores_s >= LONG_S
            && replica.waited_s < OPENING_WAIT_S_MAX.min(OPENING_WAIT_SHARE_MAX * cores_s)
            && cold_s.chain(expected_s).any(|card_s| card_s * MOVE_GAIN_MIN < cores_s)
    }

    /// Returns the card of each replica of the task that another worker has finished on one.
    fn visited(&self, request: &LaneRequest) -> Vec<Unit> {
        let of_others =
            self.visits.iter().filter(|visit| visit.task == request.task && visit.worker != request.worker);
        of_others.map(|visit| visit.card).collect()
    }
}

/// The card on which a replica would end first.
struct CardOffer {
    unit: Unit,
    end_s: f64,
    /// Whether the replica must take a card.
    is_binding: bool,
    /// Whether the card has had the task, and another replica is unfinished. This one then waits, so that ballots of
    /// different cards decide.
    awaits_others: bool,
}

pub(super) struct LaneForecast<'b> {
    facts: LaneFacts<'b>,
    /// The time until each lane has done its work.
    backlogs_s: BTreeMap<ComputeLane, f64>,
    running: BTreeMap<(Unit, CardTaskClass), usize>,
    /// For each task, the cards on which its replicas run or for which they wait.
    booked: BTreeMap<JobTaskIndex, Vec<Unit>>,
}

impl<'b> LaneForecast<'b> {
    pub(super) fn new<'r>(facts: LaneFacts<'b>, replicas: impl Iterator<Item = &'r PlacedReplica>) -> Self {
        let mut forecast =
            Self { facts, backlogs_s: BTreeMap::new(), running: BTreeMap::new(), booked: BTreeMap::new() };
        for replica in replicas {
            let Some(lane) = replica.lane else { continue };
            forecast.book(replica, lane);
            if let ComputeLane::Card(unit) = lane {
                *forecast.running.entry((unit, replica.request.work)).or_default() += 1;
            }
        }
        forecast
    }

    /// Starts a waiting replica, unless it ends sooner by waiting for a card.
    pub(super) fn place(&mut self, replica: &mut PlacedReplica) {
        let on_cores_s = self.backlog_s(ComputeLane::Cores) + self.facts.cores_s(&replica.request);
        let is_taken = |offer: &CardOffer| offer.is_binding || offer.end_s < on_cores_s;
        if let Some(offer) = self.best_card(&replica.request).filter(is_taken) {
            self.accept(replica, &offer);
        } else if !self.facts.awaits_opening(replica) {
            replica.lane = Some(ComputeLane::Cores);
            self.book(replica, ComputeLane::Cores);
        }
    }

    /// Takes a replica out of `lane` if another ends it much sooner from its beginning. Returns whether it did.
    pub(super) fn reconsider(&mut self, replica: &mut PlacedReplica, lane: ComputeLane) -> bool {
        let staying_s = self.backlog_s(lane);
        let left_s = staying_s - self.remaining_s(replica, lane);
        let shares_cores = lane == ComputeLane::Cores && 3.0 * left_s > staying_s;
        let gain_min = if shares_cores { SHARED_MOVE_GAIN_MIN } else { MOVE_GAIN_MIN };
        let is_sooner = |end_s: f64| replica.may_move() && end_s * gain_min < staying_s;
        if lane == ComputeLane::Cores {
            let is_taken = |offer: &CardOffer| offer.is_binding || is_sooner(offer.end_s);
            let Some(offer) = self.best_card(&replica.request).filter(is_taken) else { return false };
            replica.give_up_attempt();
            self.accept(replica, &offer);
        } else {
            let is_free = replica.request.need == GpuNeed::Optional && replica.used_s >= COMPILATION_S;
            let cores_s = self.facts.cores_s(&replica.request);
            // The card's backlog includes the tasks that wait for this one, so its own time must be long too.
            let is_slow = self.remaining_s(replica, lane) > cores_s;
            if !(is_free && is_slow && is_sooner(self.backlog_s(ComputeLane::Cores) + cores_s)) {
                return false;
            }
            replica.give_up_attempt();
            replica.lane = Some(ComputeLane::Cores);
            self.book(replica, ComputeLane::Cores);
        }
        self.backlogs_s.insert(lane, left_s);
        true
    }

    fn best_card(&self, request: &LaneRequest) -> Option<CardOffer> {
        let facts = &self.facts;
        let usable =
            || facts.cards.iter().map(|card| card.unit).filter(|unit| !request.avoided.contains(unit));
        let visited = facts.visited(request);
        // Once every card has voted, a further ballot of a card adds no engine and no device.
        let is_binding = request.need == GpuNeed::Required
            && (facts.prefers_cards || usable().any(|unit| !visited.contains(&unit)));
        let booked = self.booked.get(&request.task).map_or(&[][..], Vec::as_slice);
        let uses = |unit: Unit| visited.iter().chain(booked).filter(|used| **used == unit).count();
        // No card gets the task again before the others have had it, except for cards slower than the cores.
        let cores_s = facts.cores_s(request);
        let counts =
            |unit: &Unit| is_binding || facts.card_s(request, *unit).is_none_or(|card_s| card_s < cores_s);
        let uses_max = usable().filter(counts).map(uses).min().unwrap_or(0);
        let is_ready = |unit: Unit| {
            facts.card_s(request, unit).is_some_and(f64::is_finite) && !facts.is_cold(request, unit)
        };
        let is_able = |unit: Unit| is_binding || is_ready(unit);
        let offers = usable().filter(|unit| uses(*unit) <= uses_max && is_able(*unit)).map(|unit| {
            let lane = ComputeLane::Card(unit);
            let end_s = self.backlog_s(lane) + facts.expected_s(request, lane);
            CardOffer { unit, end_s, is_binding, awaits_others: uses(unit) > 0 && !booked.is_empty() }
        });
        offers.min_by(|one, other| one.end_s.total_cmp(&other.end_s))
    }

    fn accept(&mut self, replica: &mut PlacedReplica, offer: &CardOffer) {
        let work = replica.request.work;
        let running = self.running.entry((offer.unit, work)).or_default();
        if *running < work.at_once() && !offer.awaits_others {
            *running += 1;
            replica.lane = Some(ComputeLane::Card(offer.unit));
        }
        self.book(replica, ComputeLane::Card(offer.unit));
    }

    fn book(&mut self, replica: &PlacedReplica, lane: ComputeLane) {
        self.backlogs_s.insert(lane, self.backlog_s(lane) + self.remaining_s(replica, lane));
        if let ComputeLane::Card(unit) = lane {
            self.booked.entry(replica.request.task).or_default().push(unit);
        }
    }

    fn remaining_s(&self, replica: &PlacedReplica, lane: ComputeLane) -> f64 {
        self.facts.expected_s(&replica.request, lane) * (1.0 - replica.progress)
    }

    fn backlog_s(&self, lane: ComputeLane) -> f64 {
        self.backlogs_s.get(&lane).copied().unwrap_or(0.0)
    }
}
