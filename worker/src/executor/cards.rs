//! Executes a task in the lane that [`crate::placement`] chooses, and begins it anew if that choice changes.
//!
//! Each attempt has its own [`Control`], so it can be cancelled alone, and no card's work enters a ballot of the CPU.

use std::{sync::Arc, time::Instant};

use arithmetic::control::{Control, Whereabouts};
use compute::engine::is_beyond_cards;
use job::{comparison::ComparedPlace, pieces::PieceSource, task::Task};
use tokio::sync::oneshot;
use transport::task;
use wire::{
    card_note::CardNote, domain::Engine, idle_card::IdleCardCause, message::EngineIntroduction, unit::Unit,
};

use super::{
    Computed, Executor, NotComputed, OutcomeOrigin, ReplicaWork, TracedOutcome, comparison::objection,
    control_of, has_checkpoints, panicked, units::StayCheck,
};
use crate::{
    activity::TaskNote,
    load::cards::WorkRoute,
    machine::gpus::{GpuNeed, ServingCard, attach_card, card_percent},
    placement::{ComputeLane, LaneRequest},
};

/// `Ok(None)` if the card has declined the task, or has failed at it.
type AttemptResult = Result<Option<Computed>, NotComputed>;

impl Executor {
    pub(super) async fn execute_where_placed(
        &self,
        task: Arc<Task>,
        work: ReplicaWork,
        need: GpuNeed,
        pieces: Option<Arc<dyn PieceSource>>,
    ) -> Result<Computed, NotComputed> {
        let request =
            LaneRequest::new(&task, work.formula, work.replica, self.worker, need, self.units.avoided());
        let ticket = self.placer.enter(request, &self.gpus);
        let mut declined = None;
        loop {
            work.control.check().map_err(|_| NotComputed::Cancelled)?;
            let Some(lane) = ticket.lane() else {
                ticket.probe_lanes(&task, work.formula, self.threads);
                ticket.wait_in(None).await;
                continue;
            };
            let control = control_of(&self.behaviour);
            if let Some(pieces) = &pieces {
                control.set_pieces(Arc::clone(pieces));
            }
            let mut ended =
                self.spawn_attempt(lane, Arc::clone(&task), ReplicaWork { control: control.clone(), ..work });
            let unit = Some(if let ComputeLane::Card(card) = lane { card } else { Unit::Cpu });
            work.control.set_whereabouts(Whereabouts { unit, phase: None });
            while ticket.lane() == Some(lane) && work.control.check().is_ok() {
                ticket.probe_lanes(&task, work.formula, self.threads);
                tokio::select! {
                    result = &mut ended => {
                        if let Some(mut computed) = result.map_err(|_| panicked())?? {
                            if computed.idle_card == Some(IdleCardCause::NotTimed) {
                                computed.idle_card = Some(ticket.idle_card_cause());
                            } else if lane != ComputeLane::Cores && computed.engine.engine == Engine::Cpu {
                                computed.idle_card = Some(IdleCardCause::Declined);
                            }
                            ticket.finish(lane);
                            return Ok(computed);
                        }
                        // A card that was released for a pause has not failed at the task.
                        work.control.check().map_err(|_| NotComputed::Cancelled)?;
                        ticket.decline(lane);
                        declined.get_or_insert_with(|| self.placer.meter.enter(WorkRoute::Declined));
                        break;
                    }
                    () = ticket.wait_in(Some(lane)) => {
                        work.control.set_permille(control.permille());
                        work.control.set_whereabouts(Whereabouts { unit, ..control.whereabouts() });
                        ticket.report_progress(lane, control.permille());
                    }
                }
            }
            control.cancel();
        }
    }

    /// The attempt runs on its own, so that the next one need not wait until it has noticed a cancellation.
    fn spawn_attempt(
        &self,
        lane: ComputeLane,
        task: Arc<Task>,
        work: ReplicaWork,
    ) -> oneshot::Receiver<AttemptResult> {
        let (done, ended) = oneshot::channel();
        let executor = self.clone();
        task::spawn(async move {
            let result = match lane {
                ComputeLane::Cores => executor.execute_on_cores(task, work).await.map(Some),
                ComputeLane::Card(unit) => executor.execute_on_card(unit, task, work).await,
            };
            // The receiver is gone if the attempt was cancelled.
            let _ = done.send(result);
        });
        ended
    }

    async fn execute_on_card(&self, unit: Unit, task: Arc<Task>, work: ReplicaWork) -> AttemptResult {
        let memory = self.reserve_for(&task, &work).await?;
        let Some(card) = self.usable_cards().find(|card| card.unit == unit) else { return Ok(None) };
        let executor = self.clone();
        // Waiting for a GPU must not occupy a compute thread.
        let computed = task::spawn_blocking(move || {
            let _memory = memory;
            let _computing = executor.monitor.note(work.replica.task, TaskNote::Computing);
            if task.execution().is_long_arithmetic {
                executor.compute_long_arithmetic(card, &task, &work)
            } else if work.gpu_need != Some(GpuNeed::Required) && is_beyond_cards(&task, &work.control) {
                // A vote that needs this card's ballot still lets it try.
                Ok(None)
            } else {
                executor.compute_with_kernel(card, &task, &work)
            }
        })
        .await;
        self.delay().await;
        computed.map_err(|_| panicked())?
    }

    fn compute_with_kernel(&self, card: ServingCard, task: &Task, work: &ReplicaWork) -> AttemptResult {
        let ReplicaWork { replica, formula, ref control, .. } = *work;
        let mut checkpoints =
            has_checkpoints(task).then(|| self.checkpoints.attach(control, &replica.task, formula));
        let _routed = self.placer.meter.enter(WorkRoute::Card(card.unit));
        let start = Instant::now();
        let outcome = self.gpus.run(card.unit, task, control).map_err(|_| NotComputed::Cancelled)?;
        let Some(outcome) = outcome else {
            // The cores' own sample might miss a difference that the card's process has met.
            let repeat = |place| self.on_pool(|| compute::engine::compare_at(task, place, control));
            let repeated = control.extension::<ComparedPlace>().map(repeat).transpose();
            let difference = repeated.map_err(|_| NotComputed::Cancelled)?.flatten();
            let object = |difference| objection(task, formula, Box::new(difference), start.elapsed());
            return difference.map(object).transpose();
        };
        // Any card may have written the checkpoints.
        let unit =
            checkpoints.as_ref().is_none_or(|checkpoints| !checkpoints.is_resuming).then_some(card.unit);
        let origin = OutcomeOrigin { unit, ..self.origin_on(card, control) };
        if let Some(checkpoints) = &mut checkpoints {
            checkpoints.yield_room();
        }
        self.store_traced(task, work, TracedOutcome { outcome, witness: None, origin }, start.elapsed())
            .map(Some)
    }

    fn compute_long_arithmetic(&self, card: ServingCard, task: &Task, work: &ReplicaWork) -> AttemptResult {
        let ReplicaWork { replica, formula, ref control, .. } = *work;
        let Some(long_card) = self.gpus.long_card(card.unit) else { return Ok(None) };
        let Ok(host) = self.pools.beside_card() else { return Ok(None) };
        control.check().map_err(|_| NotComputed::Cancelled)?;
        let mut checkpoints = self.checkpoints.attach(control, &replica.task, formula);
        attach_card(control, long_card);
        let _routed = self.placer.meter.enter(WorkRoute::Card(card.unit));
        let start = Instant::now();
        let mut traced = host.install(|| self.compute_on_cpu(task, work, StayCheck::ForTask))?;
        // Any unit may have written the checkpoints.
        traced.origin.unit.take_if(|_| checkpoints.is_resuming);
        if card_percent(control).is_some() {
            // The computation goes on after its card has failed, but no ballot may name such a card.
            if self.usable_cards().all(|usable| usable.unit != card.unit) {
                return Ok(None);
            }
            // The CPU checks the card's results, so a wrong outcome does not point to the card.
            traced.origin = self.origin_on(card, control);
        }
        checkpoints.yield_room();
        host.install(|| self.store_traced(task, work, traced, start.elapsed())).map(Some)
    }

    /// Returns the cards that are in service and outside quarantine.
    pub(super) fn usable_cards(&self) -> impl Iterator<Item = ServingCard> {
        let avoided = self.units.avoided();
        self.gpus.in_service().into_iter().filter(move |card| !avoided.contains(&card.unit))
    }

    /// Describes a finished computation that has used `card`. The origin blames no unit.
    pub(super) fn origin_on(&self, card: ServingCard, control: &Control) -> OutcomeOrigin {
        let shared_card = match card.unit {
            Unit::Gpu(number) if self.placer.options.is_embedded => Some(number),
            _ => None,
        };
        OutcomeOrigin {
            engine: EngineIntroduction { engine: Engine::Gpu, device: card.device },
            unit: None,
            note: CardNote { percent: Some(card_percent(control).unwrap_or(0)), shared_card },
        }
    }
}
