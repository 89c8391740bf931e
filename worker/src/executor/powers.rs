//! Executes a task whose long powers a card may compute.
//!
//! The task takes a slot twice: for its dry run, and for its evaluation. Between them it waits for the card without a
//! slot. So the worker foresees the powers of all tasks that it holds, however few threads it has.

use std::{
    sync::{Arc, OnceLock},
    time::{Duration, Instant},
};

use arithmetic::{
    control::Whereabouts,
    modular::card::{CardDemand, TaskPowers},
};
use compute::engine::{has_long_powers, power_source};
use job::task::Task;
use transport::task;
use wire::{idle_card::IdleCardCause, unit::Unit};

use super::{CANCEL_POLL_INTERVAL, Computed, Executor, NotComputed, ReplicaWork, has_checkpoints};
use crate::{
    activity::TaskNote,
    config::threads_available,
    machine::gpus::{GpuNeed, ServingCard, card_percent},
    placement::{CardHost, PowerCardChoice},
};

/// What is known about the long powers of a task before it runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum LongPowers {
    /// It has none, or no card may compute them.
    Excluded,
    Possible,
    Found,
}

impl Executor {
    pub(super) async fn long_powers_of(&self, task: &Arc<Task>, work: &ReplicaWork) -> LongPowers {
        let has_cards = || !self.gpus.cards().is_empty() || self.gpus.is_opening();
        if work.gpu_need.is_none() || !has_cards() || !task.may_have_long_powers() {
            return LongPowers::Excluded;
        }
        let task = Arc::clone(task);
        let control = work.control.aside();
        match task::spawn_blocking(move || has_long_powers(&task, &control)).await {
            Ok(true) => LongPowers::Found,
            Ok(false) | Err(_) => LongPowers::Possible,
        }
    }

    pub(super) async fn execute_with_powers(
        &self,
        task: Arc<Task>,
        work: ReplicaWork,
        long_powers: LongPowers,
    ) -> Result<Computed, NotComputed> {
        let control = work.control.clone();
        let chosen = Arc::<OnceLock<ServingCard>>::default();
        let powers = self.attach_powers(&task, &work, &chosen);
        let checkpoints = has_checkpoints(&task)
            .then(|| self.checkpoints.attach(&control, &work.replica.task, work.formula));
        let _cache_memory = self.scans.attach_for(&task, &control);
        let mut foreseeing = Duration::ZERO;
        // Only the evaluation knows where it resumes.
        let is_resuming = checkpoints.as_ref().is_some_and(|checkpoints| checkpoints.is_resuming);
        if long_powers == LongPowers::Found && !is_resuming {
            let foresee = {
                let powers = Arc::clone(&powers);
                let control = control.clone();
                move || {
                    let start = Instant::now();
                    powers.foresee(&control);
                    Ok(start)
                }
            };
            let start = self.in_slot(task.weight(), None, control.clone(), foresee).await?;
            let _computing = self.monitor.note(work.replica.task, TaskNote::Computing);
            control.set_whereabouts(Whereabouts { unit: chosen.get().map(|card| card.unit), phase: None });
            let mut interval = CANCEL_POLL_INTERVAL / 64;
            while powers.is_pending(&control) {
                control.check().map_err(|_| NotComputed::Cancelled)?;
                tokio::time::sleep(interval).await;
                interval = CANCEL_POLL_INTERVAL.min(2 * interval);
            }
            control.set_whereabouts(Whereabouts { unit: Some(Unit::Cpu), phase: None });
            foreseeing = start.elapsed();
        }
        let mut computed = self.execute_on_cores(task, work).await?;
        computed.elapsed += foreseeing;
        let Some(card) = chosen.get() else {
            let is_software = |cause| cause == IdleCardCause::NotTimed && long_powers == LongPowers::Found;
            computed.idle_card = computed
                .idle_card
                .map(|cause| if is_software(cause) { IdleCardCause::CoresFaster } else { cause });
            return Ok(computed);
        };
        // Other threads have taken part.
        computed.unit = None;
        if self.usable_cards().all(|usable| usable.unit != card.unit) {
            // The CPU has checked whatever that card computed, and no ballot may name it.
            computed.idle_card = Some(IdleCardCause::OutOfService);
        } else if card_percent(&control).is_none() {
            let has_powers = control.host_work() > 0;
            computed.idle_card =
                Some(if has_powers { IdleCardCause::CoresFaster } else { IdleCardCause::TooSmall });
        } else if computed.audited.is_none() {
            let origin = self.origin_on(card.clone(), &control);
            computed.engine = origin.engine;
            computed.note = origin.note;
            computed.idle_card = None;
        }
        Ok(computed)
    }

    fn attach_powers(
        &self,
        task: &Arc<Task>,
        work: &ReplicaWork,
        chosen: &Arc<OnceLock<ServingCard>>,
    ) -> Arc<TaskPowers> {
        let demand =
            if work.gpu_need == Some(GpuNeed::Required) { CardDemand::Forced } else { CardDemand::IfFaster };
        // The workers of an embedded cluster divide the cores, and share the queues.
        let cores = if self.placer.options.is_embedded { threads_available() } else { self.threads };
        let pools = Arc::clone(&self.pools);
        let choice = PowerCardChoice {
            queues: Arc::clone(&self.placer.power_queues),
            gpus: Arc::clone(&self.gpus),
            host: CardHost {
                cores: cores.get().try_into().unwrap_or(u32::MAX),
                start_threads: Arc::new(move || pools.beside_card().ok()),
            },
            demand,
            avoided: self.units.avoided(),
            turn: work.replica.index.wrapping_add(work.replica.number.into()),
            control: work.control.aside(),
            chosen: Arc::clone(chosen),
        };
        TaskPowers::attach(
            Box::new(choice),
            demand,
            power_source(Arc::clone(task), work.witness),
            &work.control,
        )
    }
}
