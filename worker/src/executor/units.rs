//! Knows which of the worker's units are in quarantine, and which core has computed an outcome.
//!
//! A dissent counts against the unit that its ballot names, so a ballot names a core only if that is certain: the process
//! may use no other, or one thread computed the outcome without help, without a sandbox, and without changing cores.

use std::{
    collections::BTreeSet,
    num::NonZeroU64,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
};

use arithmetic::parallel::HelpMark;
use job::drill::PlantedFault;
use screening::machine::cores;
use tracing::{info, warn};
use wire::{identity::NodeId, unit::Unit};

use crate::{
    card_processes,
    config::WorkerConfig,
    machine::{confinement::Confinement, core_stay::CoreStay},
    programs::Sandboxes,
};

#[derive(Debug)]
pub(crate) struct WorkerUnits {
    worker: NodeId,
    /// Holds the worker's pools, or its whole process.
    pub(super) threads: Arc<Confinement>,
    sandboxes: Option<Arc<Sandboxes>>,
    avoided: Mutex<BTreeSet<Unit>>,
    /// Set if the process may use only one core.
    only_core: Option<u16>,
    planted: Option<PlantedFault>,
    /// The number of tasks that the unit with the planted fault has computed.
    planted_tasks: AtomicU64,
}

/// Says who checks that a task's thread has stayed on its core.
#[derive(Debug, Clone, Copy)]
pub(super) enum StayCheck {
    /// It is checked right after the task.
    ForTask,
    /// The caller checks this stay after several tasks, and takes back their cores if it has not lasted.
    ByCaller(CoreStay),
    /// Other threads or processes compute a part of the outcome.
    Pointless,
}

impl WorkerUnits {
    pub(super) fn new(config: &WorkerConfig, worker: NodeId) -> Self {
        let threads =
            if config.owns_process { Confinement::of_this_process() } else { Confinement::default() };
        Self {
            worker,
            threads: Arc::new(threads),
            sandboxes: config.sandboxes.clone(),
            avoided: Mutex::default(),
            only_core: <[u16; 1]>::try_from(cores::allowed_cores()).ok().map(|[core]| core),
            planted: config.behaviour().planted(),
            planted_tasks: AtomicU64::new(0),
        }
    }

    pub(super) fn avoided(&self) -> BTreeSet<Unit> {
        self.avoided.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Replaces the units in quarantine, and moves the worker's threads and sandboxes.
    pub(crate) fn avoid(&self, units: &BTreeSet<Unit>) {
        let earlier = std::mem::replace(
            &mut *self.avoided.lock().unwrap_or_else(PoisonError::into_inner),
            units.clone(),
        );
        if earlier == *units {
            return;
        }
        // The coordinator names the other threads of a physical core in a later message, or never if it is older.
        let mut held = cores::allowed_cores();
        held.retain(|core| {
            units.iter().any(|unit| cores::topology().share_hardware(*unit, Unit::Core(*core)))
        });
        for confinement in self.confinements() {
            confinement.avoid(self.worker, held.iter().copied().collect());
        }
        for unit in units.difference(&earlier) {
            warn!(%unit, "a unit is in quarantine: it computes only screenings");
        }
        for unit in earlier.difference(units) {
            info!(%unit, "a unit has left its quarantine");
        }
    }

    /// Moves threads that have returned to a core in quarantine.
    pub(crate) fn enforce(&self) {
        self.confinements().for_each(Confinement::enforce);
    }

    fn confinements(&self) -> impl Iterator<Item = &Confinement> {
        [&*self.threads, &**card_processes::CONFINEMENT]
            .into_iter()
            .chain(self.sandboxes.as_deref().map(Sandboxes::confinement))
    }

    /// Begins a stay for several short tasks, because checking each would slow them. A drill needs each task's core at
    /// once.
    pub(super) fn begin_shared_stay(&self) -> StayCheck {
        if self.only_core.is_some() || self.planted.is_some() {
            return StayCheck::ForTask;
        }
        CoreStay::begin().map_or(StayCheck::Pointless, StayCheck::ByCaller)
    }

    /// Calls `compute`, and returns its value with the core that computed all of it, if one is known to have.
    pub(super) fn with_core<T>(&self, check: StayCheck, compute: impl FnOnce() -> T) -> (T, Option<Unit>) {
        if let Some(core) = self.only_core {
            let value = compute();
            // Somebody may have moved the process.
            return (value, (cores::current_core() == Some(core)).then_some(Unit::Core(core)));
        }
        let stay = match check {
            StayCheck::ForTask => CoreStay::begin(),
            StayCheck::ByCaller(stay) => Some(stay),
            StayCheck::Pointless => None,
        };
        let help = HelpMark::now();
        let value = compute();
        let is_certain = |stay: &CoreStay| {
            help.is_unhelped() && (matches!(check, StayCheck::ByCaller(_)) || stay.has_lasted())
        };
        (value, stay.filter(is_certain).map(|stay| Unit::Core(stay.core)))
    }

    /// Counts a task that `unit` has computed, and returns whether a drill makes its outcome wrong.
    pub(super) fn is_planted_wrong(&self, unit: Unit) -> bool {
        let interval = self.planted.filter(|fault| fault.unit == unit).and_then(|fault| fault.one_task_in);
        let is_due =
            |interval: NonZeroU64| (self.planted_tasks.fetch_add(1, Ordering::Relaxed) + 1) % interval == 0;
        interval.is_some_and(is_due)
    }
}
