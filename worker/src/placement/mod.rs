//! Decides whether a card or the cores compute a task. Each card is a *lane*, and all cores together are another.
//!
//! A replica goes to the lane in which it ends first, by the measured rates and the work that is there already. The cores
//! begin a new routine. If it keeps them busy, samples measure the cards meanwhile, and running tasks move to a card that
//! is much faster. A short job thus waits for no shader. Samples mislead if the first points of a task are cheap, so a task
//! also returns from a card that proves slow.
//!
//! The rates are [recorded](crate::machine::card_records) for later processes. A card with a known rate is not sampled.
//! It is opened and tested once a routine proves long or is forecast to be, and a long task waits briefly for that.
//!
//! For decimals, a routine is a value and a formula at about one size, since the gain of a card grows with the size.
//!
//! Long powers are placed batch by batch, and not task by task (`powers`).
//!
//! The workers of an embedded cluster share one [`Placer`], which gives the replicas of a task different cards.

mod audits;
mod board;
mod forecast;
mod powers;
mod probe;
mod rates;
mod request;
#[cfg(test)]
mod tests;

use std::{
    num::NonZeroUsize,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use job::task::Task;
use tokio::{sync::watch, time::timeout};
use tracing::debug;
use transport::task;
use wire::{
    ballot::ReplicaId,
    domain::Engine,
    formula::Formula,
    idle_card::IdleCardCause,
    message::{EngineIntroduction, Lease},
};

pub(crate) use self::{
    audits::is_card_faster,
    powers::{CardHost, PowerCardChoice, PowerQueues},
    request::{ComputeLane, LaneRequest},
};
use self::{
    board::{LaneBoard, ProbeKind, ProbeOrder},
    probe::Probe,
    rates::NewRate,
};
use crate::{
    load::cards::CardMeter,
    machine::card_records::CardRecords,
    machine::gpus::{GpuNeed, Gpus, ServingCard},
};

/// How often the lanes are chosen anew while no replica arrives or ends.
const REVIEW_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Debug, Clone, Copy, Default)]
pub struct PlacerOptions {
    /// Whether a card gets every task that it can compute, however slowly.
    pub prefers_cards: bool,
    /// Whether the cards are those of an embedded cluster. Ballots then give their numbers.
    pub is_embedded: bool,
    /// Whether the cards open while a job runs. Its policy must ask for no particular engine.
    pub opens_late: bool,
    /// `None` if the rates are not kept.
    pub records: Option<&'static CardRecords>,
}

impl PlacerOptions {
    /// Returns `None` if no card may compute the lease. The coordinator has chosen among the `introduced` engines.
    pub(crate) fn need_of(self, lease: &Lease, introduced: &[EngineIntroduction]) -> Option<GpuNeed> {
        match lease.engine {
            _ if lease.cpu_suffices && !self.prefers_cards => Some(GpuNeed::Optional),
            Engine::Cpu if lease.cpu_suffices => Some(GpuNeed::Required),
            Engine::Gpu => Some(GpuNeed::Required),
            Engine::Cpu => {
                let is_before_cards =
                    self.opens_late && introduced.iter().all(|known| known.engine == Engine::Cpu);
                is_before_cards.then_some(GpuNeed::Optional)
            }
        }
    }
}

#[derive(Debug)]
pub struct Placer {
    pub(crate) options: PlacerOptions,
    pub(crate) meter: Arc<CardMeter>,
    pub(crate) power_queues: Arc<PowerQueues>,
    /// Why an embedded cluster has not listed the card that its machine seems to have.
    pub(crate) closed_cards: Option<IdleCardCause>,
    board: Mutex<LaneBoard>,
    /// Wakes the replicas after the lanes were chosen anew.
    assigned: watch::Sender<()>,
    /// While the cards are still to be opened, a task that is forecast to be long.
    long_task: watch::Sender<Option<Arc<Task>>>,
}

impl Default for Placer {
    fn default() -> Self {
        Self::new(PlacerOptions::default())
    }
}

impl Placer {
    #[must_use]
    pub fn new(options: PlacerOptions) -> Self {
        let mut board = LaneBoard::new(options.prefers_cards, Instant::now());
        board.expects_cards = options.opens_late;
        let meter = Arc::<CardMeter>::default();
        Self {
            options,
            power_queues: PowerQueues::new(Arc::clone(&meter)),
            meter,
            closed_cards: None,
            board: Mutex::new(board),
            assigned: watch::Sender::default(),
            long_task: watch::Sender::default(),
        }
    }

    /// Makes the workers give this cause with their ballots, for as long as they know no card.
    #[must_use]
    pub fn with_closed_cards(self, closed_cards: Option<IdleCardCause>) -> Self {
        Self { closed_cards, ..self }
    }

    /// Waits for a task that is worth opening the cards at once. Only for cards that [open late](PlacerOptions).
    pub async fn long_task(&self) -> Option<Arc<Task>> {
        self.long_task.subscribe().wait_for(Option::is_some).await.ok()?.clone()
    }

    /// Notes that the cards that open late have entered service or failed, so no task waits for them any longer.
    pub fn stop_expecting_cards(&self, gpus: &dyn Gpus) {
        self.change(gpus, |board| board.expects_cards = false);
    }

    pub(crate) fn enter(self: &Arc<Self>, mut request: LaneRequest, gpus: &Arc<dyn Gpus>) -> LaneTicket {
        let records = self.options.records.filter(|_| self.board().expects_cards);
        request.expected_card_step_s = records.and_then(|records| records.best_card_step_s(&request.routine));
        let number = self.change(&**gpus, |board| board.enter(request));
        LaneTicket { placer: Arc::clone(self), gpus: Arc::clone(gpus), number }
    }

    /// Chooses among `cards`. An audit is short, so it waits for no lane.
    pub(crate) fn card_for_audit(
        &self,
        replica: ReplicaId,
        cards: impl Iterator<Item = ServingCard>,
    ) -> Option<ServingCard> {
        self.board().card_for_audit((replica.job, replica.index), cards)
    }

    fn board(&self) -> MutexGuard<'_, LaneBoard> {
        self.board.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Applies a change at the present time, and chooses the lanes anew.
    fn change<T>(&self, gpus: &dyn Gpus, change: impl FnOnce(&mut LaneBoard) -> T) -> T {
        let mut board = self.board();
        let cards = gpus.in_service();
        for card in cards.iter().filter(|card| !gpus.is_open(card.unit)) {
            board.note_closed(card.unit);
        }
        board.advance(cards, Instant::now());
        let value = change(&mut board);
        if let Some(records) = self.options.records {
            board.recall(|(routine, lane)| match lane {
                ComputeLane::Cores => records.rate(routine, None),
                ComputeLane::Card(card) => records.rate(routine, Some(&gpus.record_name(*card)?)),
            });
        }
        board.assign();
        let measured = board.take_unrecorded();
        drop(board);
        for rate in &measured {
            self.record(gpus, rate);
        }
        self.assigned.send_replace(());
        value
    }

    fn record(&self, gpus: &dyn Gpus, rate: &NewRate) {
        let Some(records) = self.options.records else { return };
        let (routine, lane) = &rate.key;
        match lane {
            ComputeLane::Cores => records.add_rate(routine, None, rate.source, rate.step_s),
            ComputeLane::Card(card) => {
                if let Some(name) = gpus.record_name(*card) {
                    records.add_rate(routine, Some(&name), rate.source, rate.step_s);
                }
            }
        }
    }

    async fn run_probe(&self, probe: &Probe, order: ProbeOrder, task: Arc<Task>, formula: Formula) {
        let gpus = &*probe.gpus;
        let finding = async {
            match order.kind {
                ProbeKind::SampleCard(card) => ProbeFinding::Time(probe.card_s(card, &task, formula).await),
                ProbeKind::SampleCores => ProbeFinding::Time(probe.sampled_cores_s(&task, formula).await),
                ProbeKind::PrepareCard(card) => {
                    let is_open = probe.prepare(card, Arc::clone(&task)).await;
                    if is_open { ProbeFinding::Ready } else { ProbeFinding::Time(None) }
                }
            }
        };
        let finding = tokio::select! {
            finding = finding => Some(finding),
            () = released(gpus) => None,
        };
        match finding.filter(|_| !gpus.is_released()) {
            Some(ProbeFinding::Time(task_s)) => {
                debug!(probe = ?order.kind, task_s, cores_s = order.cores_s, "measured the time of a task");
                self.change(gpus, |board| board.end_probe(order, task_s));
            }
            Some(ProbeFinding::Ready) => self.change(gpus, |board| board.end_preparation(order)),
            None => self.board().cancel_probe(&order),
        }
    }
}

enum ProbeFinding {
    /// The lane's time for the task, or `None` if it cannot compute it.
    Time(Option<f64>),
    Ready,
}

/// Waits until the cards are released.
async fn released(gpus: &dyn Gpus) {
    while !gpus.is_released() {
        tokio::time::sleep(REVIEW_INTERVAL).await;
    }
}

/// A replica's entry on the board. Dropping it frees the lane.
#[derive(Debug)]
pub(crate) struct LaneTicket {
    placer: Arc<Placer>,
    gpus: Arc<dyn Gpus>,
    number: u64,
}

impl LaneTicket {
    /// Returns `None` while the replica waits for a card.
    pub(crate) fn lane(&self) -> Option<ComputeLane> {
        self.placer.board().lane(self.number)
    }

    /// Waits until the replica's lane is no longer `lane` or late cards have opened, but at most for [`REVIEW_INTERVAL`].
    pub(crate) async fn wait_in(&self, lane: Option<ComputeLane>) {
        let expected_cards = self.placer.board().expects_cards;
        let is_review_due = self.placer.board().now.elapsed() >= REVIEW_INTERVAL;
        if is_review_due {
            self.placer.change(&*self.gpus, |_| {});
        }
        let mut assigned = self.placer.assigned.subscribe();
        let has_changed = |(): &()| {
            let board = self.placer.board();
            board.lane(self.number) != lane || board.expects_cards != expected_cards
        };
        drop(timeout(REVIEW_INTERVAL, assigned.wait_for(has_changed)).await);
    }

    pub(crate) fn report_progress(&self, lane: ComputeLane, permille: u16) {
        self.placer.board().report_progress(self.number, lane, f64::from(permille) / 1000.0);
    }

    /// Begins to open, prepare or measure the lanes that `task` wants.
    #[expect(clippy::cast_precision_loss, reason = "an estimate")]
    pub(crate) fn probe_lanes(&self, task: &Arc<Task>, formula: Formula, threads: NonZeroUsize) {
        let board = self.placer.board();
        let wants_cards = board.expects_cards && board.is_long(self.number, threads.get() as f64);
        drop(board);
        if wants_cards {
            self.placer.long_task.send_replace(Some(Arc::clone(task)));
        }
        for order in std::iter::from_fn(|| self.placer.board().begin_probe(self.number)) {
            let placer = Arc::clone(&self.placer);
            let task = Arc::clone(task);
            let probe = Probe { gpus: Arc::clone(&self.gpus), cores_s: order.cores_s, threads };
            task::spawn(async move { placer.run_probe(&probe, order, task, formula).await });
        }
    }

    /// Says why the replica runs on the cores, although a card is in service.
    pub(crate) fn idle_card_cause(&self) -> IdleCardCause {
        self.placer.board().idle_card_cause(self.number)
    }

    pub(crate) fn decline(&self, lane: ComputeLane) {
        self.placer.change(&*self.gpus, |board| board.decline(self.number, lane));
    }

    pub(crate) fn finish(&self, lane: ComputeLane) {
        self.placer.change(&*self.gpus, |board| board.finish(self.number, lane));
    }
}

impl Drop for LaneTicket {
    fn drop(&mut self) {
        self.placer.change(&*self.gpus, |board| board.remove(self.number));
    }
}
