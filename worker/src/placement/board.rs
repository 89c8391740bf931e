//! Holds the replicas that a card may compute, with their lanes and times. It reads no clock and computes no task.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
    time::Instant,
};

use wire::{idle_card::IdleCardCause, unit::Unit};

use super::{
    forecast::{COMPILATION_S, LONG_S, LaneFacts, LaneForecast},
    rates::{LaneRates, NewRate, RoutineInLane, TELLING_S},
    request::{CardTaskClass, CardVisit, ComputeLane, JobTaskIndex, LaneRequest, PlacedReplica},
};
use crate::machine::{
    card_records::{RateSource, RecordedRate},
    gpus::{GpuNeed, ServingCard},
};

/// The board remembers the cards of this many finished replicas, since one worker may be many tasks ahead of another.
const VISITS_MAX: usize = 4096;
/// The time that a fast core is assumed to take for a step of decimals, until it is measured.
const DECIMALS_STEP_S: f64 = 1e-6;

/// What a lane needs before the board can rely on its rate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ProbeKind {
    SampleCard(Unit),
    /// The card's rate is known, so it only opens and runs its known answers.
    PrepareCard(Unit),
    /// Only a record says that the cores are slower than the card, and they may have had other load then.
    SampleCores,
}

impl ProbeKind {
    fn lane(self) -> ComputeLane {
        match self {
            Self::SampleCard(card) | Self::PrepareCard(card) => ComputeLane::Card(card),
            Self::SampleCores => ComputeLane::Cores,
        }
    }
}

/// Asks for a lane to be measured or prepared with a task.
#[derive(Debug)]
pub(super) struct ProbeOrder {
    pub(super) kind: ProbeKind,
    /// The time that the cores take for the whole task.
    pub(super) cores_s: f64,
    routine: Arc<str>,
    steps: f64,
}

#[derive(Debug)]
pub(super) struct LaneBoard {
    prefers_cards: bool,
    /// Whether further cards may enter service soon.
    pub(super) expects_cards: bool,
    pub(super) now: Instant,
    cards: Vec<ServingCard>,
    /// By number, which is the order of arrival.
    replicas: BTreeMap<u64, PlacedReplica>,
    arrivals: u64,
    rates: LaneRates,
    visits: VecDeque<CardVisit>,
    /// The lanes that are being measured or prepared.
    probed: BTreeSet<ComputeLane>,
}

impl LaneBoard {
    pub(super) fn new(prefers_cards: bool, now: Instant) -> Self {
        Self {
            prefers_cards,
            expects_cards: false,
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
                None => replica.waited_s += elapsed_s,
            }
        }
    }

    /// Keeps optional tasks off a card until it is prepared for their routine.
    pub(super) fn note_closed(&mut self, card: Unit) {
        self.rates.cool(ComputeLane::Card(card));
    }

    /// Asks `recorded` for each rate that a replica needs, and that is not known.
    pub(super) fn recall(&mut self, recorded: impl Fn(&RoutineInLane) -> Option<RecordedRate>) {
        let requests = self.replicas.values().map(|replica| &replica.request);
        let routines: BTreeSet<_> = requests
            .filter(|request| request.work != CardTaskClass::Light)
            .map(|request| &request.routine)
            .collect();
        for routine in routines {
            let cards = self.cards.iter().map(|card| ComputeLane::Card(card.unit));
            for key in cards.chain([ComputeLane::Cores]).map(|lane| (Arc::clone(routine), lane)) {
                if !self.rates.is_known(&key)
                    && let Some(rate) = recorded(&key)
                {
                    self.rates.recall(key, rate, self.now);
                }
            }
        }
    }

    pub(super) fn take_unrecorded(&mut self) -> Vec<NewRate> {
        self.rates.take_unrecorded()
    }

    /// Returns the time that the cores would take for all unfinished replicas of a routine.
    fn work_s(&self, routine: &Arc<str>) -> Option<f64> {
        let step_s = self.rates.step_s(&(Arc::clone(routine), ComputeLane::Cores))?;
        let replicas = self.replicas.values().filter(|replica| replica.request.routine == *routine);
        Some(replicas.map(|replica| step_s * replica.request.steps * (1.0 - replica.progress)).sum())
    }

    /// Returns whether the work on this replica's routine is forecast to be long, on cores with so many `threads`.
    pub(super) fn is_long(&self, number: u64, threads: f64) -> bool {
        let Some(PlacedReplica { request, .. }) = self.replicas.get(&number) else { return false };
        let assumed_s =
            (request.work == CardTaskClass::Decimals).then(|| DECIMALS_STEP_S * request.steps / threads);
        // Until the cores end a task, a search that reports no progress may end at any moment.
        let is_forecast = self.rates.is_known(&(Arc::clone(&request.routine), ComputeLane::Cores))
            || self.replicas.values().any(|replica| replica.progress > 0.0);
        let work_s = self.work_s(&request.routine).filter(|_| is_forecast).or(assumed_s);
        request.work != CardTaskClass::Light && work_s.is_some_and(|work_s| work_s >= LONG_S)
    }

    /// Starts waiting replicas, and moves running ones between the cores and the cards.
    pub(super) fn assign(&mut self) {
        self.rates.observe(self.replicas.values());
        let facts = LaneFacts {
            cards: &self.cards,
            rates: &self.rates,
            visits: &self.visits,
            prefers_cards: self.prefers_cards,
            expects_cards: self.expects_cards,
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
            self.rates.set(key, RateSource::Tasks, step_s, self.now);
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
        let is_cold = |unit| self.rates.is_cold(&(Arc::clone(&request.routine), ComputeLane::Card(unit)));
        let cause =
            |card: &ServingCard| match (step_s(ComputeLane::Card(card.unit)), step_s(ComputeLane::Cores)) {
                _ if request.avoided.contains(&card.unit) => IdleCardCause::Declined,
                (Some(card_s), _) if card_s.is_infinite() => IdleCardCause::Declined,
                (Some(card_s), Some(cores_s)) if card_s >= cores_s => IdleCardCause::CoresFaster,
                (Some(_), _) if is_cold(card.unit) => IdleCardCause::NotOpen,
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
            self.rates.set(
                (Arc::clone(&replica.request.routine), lane),
                RateSource::Tasks,
                f64::INFINITY,
                self.now,
            );
        }
    }

    /// Returns what should be measured or prepared with this replica's task. The caller must then end that probe.
    pub(super) fn begin_probe(&mut self, number: u64) -> Option<ProbeOrder> {
        let replica =
            self.replicas.get(&number).filter(|replica| replica.request.work != CardTaskClass::Light)?;
        let request = &replica.request;
        let cores_s = self.rates.step_s(&(Arc::clone(&request.routine), ComputeLane::Cores))? * request.steps;
        let suitable = self.cards.iter().filter(|card| request.work.may_gain_from(card));
        let usable = suitable.map(|card| card.unit).filter(|unit| !request.avoided.contains(unit));
        let kind = usable
            .filter_map(|card| self.probe_of_card(request, card))
            .chain(self.doubts_cores(replica).then_some(ProbeKind::SampleCores))
            .find(|kind| !self.probed.contains(&kind.lane()))?;
        let order = ProbeOrder { kind, cores_s, routine: Arc::clone(&request.routine), steps: request.steps };
        self.probed.insert(kind.lane());
        Some(order)
    }

    fn probe_of_card(&self, request: &LaneRequest, card: Unit) -> Option<ProbeKind> {
        if self.wants_preparation(request, card) {
            return Some(ProbeKind::PrepareCard(card));
        }
        let is_fresh =
            self.rates.is_fresh(&(Arc::clone(&request.routine), ComputeLane::Card(card)), self.now);
        // Samples would delay a task for which the card is known to be of use.
        let is_awaited = || self.replicas.values().any(|other| self.wants_preparation(&other.request, card));
        (self.are_cores_busy(request) && !is_fresh && !is_awaited()).then_some(ProbeKind::SampleCard(card))
    }

    fn are_cores_busy(&self, request: &LaneRequest) -> bool {
        self.rates.used_s(&(Arc::clone(&request.routine), ComputeLane::Cores)) >= TELLING_S
    }

    fn wants_preparation(&self, request: &LaneRequest, card: Unit) -> bool {
        let on_card = (Arc::clone(&request.routine), ComputeLane::Card(card));
        let is_of_use = |work_s: f64| {
            let is_sooner = self.rates.step_s(&on_card).is_some_and(|step_s| step_s * request.steps < work_s);
            is_sooner && (work_s >= LONG_S || self.are_cores_busy(request))
        };
        self.rates.is_cold(&on_card)
            && request.work != CardTaskClass::Light
            && !request.avoided.contains(&card)
            && self.cards.iter().any(|serving| serving.unit == card && request.work.may_gain_from(serving))
            && self.work_s(&request.routine).is_some_and(is_of_use)
    }

    /// Returns whether only the cores' recorded rate keeps a replica on a card, and the job is long or the record old.
    fn doubts_cores(&self, replica: &PlacedReplica) -> bool {
        let Some(card @ ComputeLane::Card(_)) = replica.lane else { return false };
        let on_cores = (Arc::clone(&replica.request.routine), ComputeLane::Cores);
        let card_used_s = self.rates.used_s(&(Arc::clone(&replica.request.routine), card));
        replica.request.need == GpuNeed::Optional
            && self.rates.is_recalled(&on_cores)
            && self.rates.used_s(&on_cores) == 0.0
            && (card_used_s >= COMPILATION_S || !self.rates.is_fresh(&on_cores, self.now))
    }

    /// Ends a probe with samples. `task_s` is the lane's time for the whole task, or `None` if it cannot compute it.
    pub(super) fn end_probe(&mut self, order: ProbeOrder, task_s: Option<f64>) {
        let lane = order.kind.lane();
        self.probed.remove(&lane);
        let mut task_s = task_s.unwrap_or(f64::INFINITY);
        if lane == ComputeLane::Cores {
            // Samples are too short to use all cores, so they only show that a record is too slow.
            task_s = task_s.min(order.cores_s);
        }
        self.rates.set((order.routine, lane), RateSource::Samples, task_s / order.steps, self.now);
    }

    pub(super) fn end_preparation(&mut self, order: ProbeOrder) {
        self.probed.remove(&order.kind.lane());
        self.rates.warm(&(order.routine, order.kind.lane()), self.now);
    }

    /// Ends a probe that has measured nothing.
    pub(super) fn cancel_probe(&mut self, order: &ProbeOrder) {
        self.probed.remove(&order.kind.lane());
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
