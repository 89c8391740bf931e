//! Gives the long powers of `worker compute` to its card. Tasks run one after another, so the powers of the next ones are
//! foreseen together with those of the first.

use std::{collections::BTreeMap, num::NonZeroUsize, sync::Arc};

use arithmetic::{
    control::Control,
    modular::card::{CardDemand, ChainQueue, TaskPowers},
};
use compute::engine::{has_long_powers, power_source};
use job::{plan::Plan, task::Task};
use wire::limits::CARD_SHARING_TASKS_MAX;

use crate::{
    machine::gpus::Gpus,
    placement::{CardHost, PowerQueues},
};

/// No further task is foreseen once the exponents have this many bits together.
const AHEAD_BITS_MAX: u64 = 1 << 25;

pub(super) struct PowersAhead {
    queue: Arc<ChainQueue>,
    /// The first task that was not foreseen.
    end: u64,
}

impl PowersAhead {
    /// Returns `None` if no card is in service.
    pub(super) fn on(gpus: &Arc<dyn Gpus>, threads: NonZeroUsize) -> Option<Self> {
        let start_threads = move || {
            let builder = rayon::ThreadPoolBuilder::new().num_threads(threads.get());
            builder.thread_name(|number| format!("compute-{number}")).build().ok()
        };
        let host = CardHost {
            cores: threads.get().try_into().unwrap_or(u32::MAX),
            start_threads: Arc::new(start_threads),
        };
        let queue = PowerQueues::new(Arc::default()).of(gpus, gpus.in_service().pop()?.unit, &host);
        Some(Self { queue, end: 0 })
    }

    /// Gives the card whatever long powers the evaluation of `task` meets.
    pub(super) fn attach(&self, task: &Task, control: &Control) -> Arc<TaskPowers> {
        let source = power_source(Arc::new(task.clone()), false);
        TaskPowers::attach(Box::new(Arc::clone(&self.queue)), CardDemand::Forced, source, control)
    }

    /// Foresees the tasks from `first` on, as long as they have long powers, unless that is done. Each gets an entry in
    /// `prepared`, which `prepare` makes together with the task's control.
    pub(super) fn foresee<T>(
        &mut self,
        plan: &Plan,
        first: u64,
        prepared: &mut BTreeMap<u64, (Control, T)>,
        prepare: impl Fn(&Task) -> (Control, T),
    ) {
        if first < self.end {
            return;
        }
        let _gathering = self.queue.gather();
        let mut bits = 0;
        for index in (first..).take(CARD_SHARING_TASKS_MAX) {
            let is_wanted = |task: &Task| bits < AHEAD_BITS_MAX && has_long_powers(task, &Control::default());
            let Some(task) = plan.task(index).filter(is_wanted) else { break };
            let (control, guards) = prepare(&task);
            let powers = self.attach(&task, &control);
            powers.foresee(&control);
            bits += powers.foreseen_bits();
            prepared.insert(index, (control, guards));
            self.end = index + 1;
        }
    }
}
