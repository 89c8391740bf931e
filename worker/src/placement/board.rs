//! Holds the replicas that a card may compute, with their lanes and times. It reads no clock and computes no task.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
    time::Instant,
};

use wire::{idle_card::IdleCardCause, unit::Unit};

use super::{
    forecast::{LaneFacts, LaneForecast},
    rates::{LaneRates, TELLING_S},
    request::{CardTaskClass, CardVisit, ComputeLane, JobTaskIndex, LaneRequest, PlacedReplica},
};
use crate::machine::gpus::ServingCard;

/// The board remembers the cards of this many finished replicas, since one worker may be many tasks ahead of another.
const VISITS_MAX: usize = 4096;

/// Asks for a card to be measured with samples of a task.
#[derive(Debug)]
pub(super) struct ProbeOrder {
    pub(super) card: Unit,
    /// The time that the cores take for the whole task.
    pub(super) cores_s: f64,
    routine: Arc<str>,
    steps: f64,
}

#[derive(Debug)]
pub(super) struct LaneBoard {
    prefers_cards: bool,
    pub(super) now: Instant,
    cards: Vec<ServingCard>,
    /// By number, which is the order of arrival.
    replicas: BTreeMap<u64, PlacedReplica>,
    arrivals: u64,
    rates: LaneRates,
    visits: VecDeque<CardVisit>,
    /// The cards that are being measured.
    probed: BTreeSet<Unit>,
}

impl LaneBoard {
    pub(super) fn new(prefers_cards: bool, now: Instant) -> Self {
        Self {
            prefers_cards,
            now,
            cards: Vec::new(),
            replicas: BTreeMap::new(),
            arrivals: 0,
            rates: LaneRates::default(),
            visits: VecDeque::new(),
            probed: BTreeSet::new(),
        }
    }

    /// Charges the time until `now` to the running replicas, and takes them off the cards that have left service.
    pub(super) fn advance(&mut self, cards: Vec<ServingCard>, now: Instant) {
        let elapsed_s = now.duration_since(self.now).as_secs_f64();
        self.now = now;
        self.cards = cards;
        let mut sharers: BTreeMap<ComputeLane, f64> = BTreeMap::new();
        for lane in self.replicas.values().filter_map(|replica| replica.lane) {
            *sharers.entry(lane).or_default() += 1.0;
        }
        for replica in self.replicas.values_mut() {
            match replica.lane {
                Some(ComputeLane::Card(unit)) if self.cards.iter().all(|card| card.unit != unit) => {
                    // The task may be the cause of the failure.
                    replica.request.avoided.insert(unit);
                    replica.leave_lane();
                }
                Some(lane) => replica.used_s += elapsed_s / sharers[&lane],
                None => {}
            }
        }
    }

    /// Starts waiting replicas, and moves running ones between the cores and the cards.
    pub(super) fn assign(&mut self) {
        self.rates.observe(self.replicas.values());
        let facts = LaneFacts {
            cards: &self.cards,
            rates: &self.rates,
            visits: &self.visits,
            prefers_cards: self.prefers_cards,
        };
        let mut forecast = LaneForecast::new(facts, self.replicas.values());
        for replica in self.replicas.values_mut().filter(|replica| replica.lane.is_none()) {
            forecast.place(replica);
        }
        let mut moved = BTreeMap::new();
        // The newest replica has the least progress to lose.
        for replica in self.replicas.values_mut().rev() {
            if let Some(lane) = replica.lane
                && forecast.reconsider(replica, lane)
            {
                let key = (Arc::clone(&replica.request.routine), lane);
                moved.extend(self.rates.step_s(&key).map(|step_s| (key, step_s)));
            }
        }
        // These lanes may never finish a task of the routine.
        for (key, step_s) in moved {
            self.rates.set(key, step_s, self.now);
        }
    }

    /// Returns the number of the new replica.
    pub(super) fn enter(&mut self, request: LaneRequest) -> u64 {
        self.arrivals += 1;
        self.replicas.insert(self.arrivals, PlacedReplica::new(request));
        self.arrivals
    }

    pub(super) fn remove(&mut self, number: u64) {
        self.replicas.remove(&number);
    }

    pub(super) fn lane(&self, number: u64) -> Option<ComputeLane> {
        self.replicas.get(&number)?.lane
    }

    pub(super) fn report_progress(&mut self, number: u64, lane: ComputeLane, progress: f64) {
        if let Some(replica) = self.replicas.get_mut(&number).filter(|replica| replica.lane == Some(lane)) {
            replica.set_progress(progress);
        }
    }

    /// Says why a replica runs on the cores, by the card that comes closest to taking it.
    pub(super) fn idle_card_cause(&self, number: u64) -> IdleCardCause {
        let Some(PlacedReplica { request, .. }) = self.replicas.get(&number) else {
            return IdleCardCause::Unknown;
        };
        let step_s = |lane| self.rates.step_s(&(Arc::clone(&request.routine), lane));
        let cause =
            |card: &ServingCard| match (step_s(ComputeLane::Card(card.unit)), step_s(ComputeLane::Cores)) {
                _ if request.avoided.contains(&card.unit) => IdleCardCause::Declined,
                (Some(card_s), _) if card_s.is_infinite() => IdleCardCause::Declined,
                (Some(card_s), Some(cores_s)) if card_s >= cores_s => IdleCardCause::CoresFaster,
                (Some(_), Some(_)) => IdleCardCause::CoresAhead,
                _ => IdleCardCause::NotTimed,
            };
        self.cards.iter().map(cause).max().unwrap_or(IdleCardCause::OutOfService)
    }

    /// Removes a replica that `lane` has computed.
    pub(super) fn finish(&mut self, number: u64, lane: ComputeLane) {
        let Some(replica) = self.replicas.remove(&number) else { return };
        let LaneRequest { task, worker, routine, steps, .. } = replica.request;
        if replica.lane == Some(lane) {
            self.rates.add_task((routine, lane), replica.used_s, steps, self.now);
        }
        if let ComputeLane::Card(card) = lane {
            self.visits.push_front(CardVisit { task, worker, card });
            self.visits.truncate(VISITS_MAX);
        }
    }

    /// Notes that a card has not computed a replica. It gets no optional task of the routine until it is measured again.
    pub(super) fn decline(&mut self, number: u64, lane: ComputeLane) {
        let replica = self.replicas.get_mut(&number).filter(|replica| replica.lane == Some(lane));
        let (Some(replica), ComputeLane::Card(card)) = (replica, lane) else { return };
        replica.request.avoided.insert(card);
        replica.leave_lane();
        if replica.request.work != CardTaskClass::Light {
            self.rates.set((Arc::clone(&replica.request.routine), lane), f64::INFINITY, self.now);
        }
    }

    /// Returns a card that should be measured with this replica's task. The caller must then call `end_probe`.
    pub(super) fn begin_probe(&mut self, number: u64) -> Option<ProbeOrder> {
        let request = &self.replicas.get(&number)?.request;
        let key = |lane| (Arc::clone(&request.routine), lane);
        if request.work == CardTaskClass::Light || self.rates.used_s(&key(ComputeLane::Cores)) < TELLING_S {
            return None;
        }
        let cores_s = self.rates.step_s(&key(ComputeLane::Cores))? * request.steps;
        let suitable = self.cards.iter().filter(|card| request.work.may_gain_from(card));
        let card = suitable.map(|card| card.unit).find(|unit| {
            !request.avoided.contains(unit)
                && !self.probed.contains(unit)
                && !self.rates.is_fresh(&key(ComputeLane::Card(*unit)), self.now)
        })?;
        self.probed.insert(card);
        Some(ProbeOrder { card, cores_s, routine: Arc::clone(&request.routine), steps: request.steps })
    }

    /// `task_s` is the card's time for the whole task, or `None` if it cannot compute it.
    pub(super) fn end_probe(&mut self, order: ProbeOrder, task_s: Option<f64>) {
        self.probed.remove(&order.card);
        let step_s = task_s.map_or(f64::INFINITY, |task_s| task_s / order.steps);
        self.rates.set((order.routine, ComputeLane::Card(order.card)), step_s, self.now);
    }

    /// Ends a probe that has measured nothing.
    pub(super) fn cancel_probe(&mut self, order: &ProbeOrder) {
        self.probed.remove(&order.card);
    }

    /// Prefers a card that has not computed the task, and then the least busy one.
    pub(super) fn card_for_audit(
        &self,
        task: JobTaskIndex,
        cards: impl Iterator<Item = ServingCard>,
    ) -> Option<ServingCard> {
        cards.min_by_key(|card| {
            let has_computed = self.visits.iter().any(|visit| visit.task == task && visit.card == card.unit);
            let running =
                self.replicas.values().filter(|replica| replica.lane == Some(ComputeLane::Card(card.unit)));
            (has_computed, running.count())
        })
    }
}
