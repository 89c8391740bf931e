//! Decides whether a card or the cores compute a task. Each card is a *lane*, and all cores together are another.
//!
//! A replica goes to the lane in which it ends first, by the measured rates and the work that is there already. The cores
//! begin a new routine. If it keeps them busy, samples measure the cards meanwhile, and running tasks move to a card that
//! is much faster. A short job thus waits for no shader. Samples mislead if the first points of a task are cheap, so a task
//! also returns from a card that proves slow.
//!
//! For decimals, a routine is a value and a formula at about one size, since the gain of a card grows with the size.
//!
//! The workers of an embedded cluster share one [`Placer`], which gives the replicas of a task different cards.

mod audits;
mod board;
mod forecast;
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
    request::{ComputeLane, LaneRequest},
};
use self::{board::LaneBoard, probe::Probe};
use crate::{
    load::cards::CardMeter,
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
}

impl PlacerOptions {
    /// Returns `None` if no card may compute the lease. The coordinator has chosen among the `introduced` engines.
    pub(crate) fn need_of(self, lease: &Lease, introduced: &[EngineIntroduction]) -> Option<GpuNeed> {
        match lease.engine {
            Engine::Gpu if lease.cpu_suffices && !self.prefers_cards => Some(GpuNeed::Optional),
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
    pub(crate) meter: CardMeter,
    /// Why an embedded cluster has not listed the card that its machine seems to have.
    pub(crate) closed_cards: Option<IdleCardCause>,
    board: Mutex<LaneBoard>,
    /// Wakes the replicas after the lanes were chosen anew.
    assigned: watch::Sender<()>,
}

impl Default for Placer {
    fn default() -> Self {
        Self::new(PlacerOptions::default())
    }
}

impl Placer {
    #[must_use]
    pub fn new(options: PlacerOptions) -> Self {
        let board = Mutex::new(LaneBoard::new(options.prefers_cards, Instant::now()));
        Self {
            options,
            meter: CardMeter::default(),
            closed_cards: None,
            board,
            assigned: watch::Sender::default(),
        }
    }

    /// Makes the workers give this cause with their ballots, for as long as they know no card.
    #[must_use]
    pub fn with_closed_cards(self, closed_cards: Option<IdleCardCause>) -> Self {
        Self { closed_cards, ..self }
    }

    pub(crate) fn enter(self: &Arc<Self>, request: LaneRequest, gpus: &Arc<dyn Gpus>) -> LaneTicket {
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
        board.advance(gpus.in_service(), Instant::now());
        let value = change(&mut board);
        board.assign();
        drop(board);
        self.assigned.send_replace(());
        value
    }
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

    /// Waits until the replica's lane is no longer `lane`, but at most for [`REVIEW_INTERVAL`].
    pub(crate) async fn wait_in(&self, lane: Option<ComputeLane>) {
        let is_review_due = self.placer.board().now.elapsed() >= REVIEW_INTERVAL;
        if is_review_due {
            self.placer.change(&*self.gpus, |_| {});
        }
        let mut assigned = self.placer.assigned.subscribe();
        drop(timeout(REVIEW_INTERVAL, assigned.wait_for(|()| self.lane() != lane)).await);
    }

    pub(crate) fn report_progress(&self, lane: ComputeLane, permille: u16) {
        self.placer.board().report_progress(self.number, lane, f64::from(permille) / 1000.0);
    }

    /// Begins to measure the cards whose rate for `task` is wanted.
    pub(crate) fn measure_cards(&self, task: &Arc<Task>, formula: Formula, threads: NonZeroUsize) {
        for order in std::iter::from_fn(|| self.placer.board().begin_probe(self.number)) {
            let placer = Arc::clone(&self.placer);
            let gpus = Arc::clone(&self.gpus);
            let task = Arc::clone(task);
            task::spawn(async move {
                let probe =
                    Probe { gpus: Arc::clone(&gpus), card: order.card, cores_s: order.cores_s, threads };
                let card_s = tokio::select! {
                    card_s = probe.task_s(task, formula) => card_s,
                    () = released(&*gpus) => None,
                };
                if gpus.is_released() {
                    return placer.board().cancel_probe(&order);
                }
                debug!(card = %order.card, card_s, cores_s = order.cores_s, "measured the time of a task");
                placer.change(&*gpus, |board| board.end_probe(order, card_s));
            });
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
