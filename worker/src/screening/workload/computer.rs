//! Computes the tasks of a user's job on one core or one card.

use std::{num::NonZeroUsize, sync::Arc};

use arithmetic::control::Control;
use compute::{
    engine::{self, EngineError},
    programs::attach_runner,
};
use job::{
    drill::DrillBehaviour, outcome::Outcome, pieces::PieceSource, plan::Plan, screening::Workload, task::Task,
};
use screening::machine::cores;
use wire::{domain::Engine, formula::Formula, unit::Unit};

use crate::{
    machine::{gpus::Gpus, memory, scan_memory::ScanMemory},
    programs::{LocalPrograms, Sandboxes},
};

/// What a worker lends to a screening with a user's job.
#[derive(Debug, Clone)]
pub(in crate::screening) struct WorkloadTools {
    pub(in crate::screening) pieces: Arc<dyn PieceSource>,
    pub(in crate::screening) gpus: Arc<dyn Gpus>,
    /// `None` if the worker runs no programs.
    pub(in crate::screening) sandboxes: Option<Arc<Sandboxes>>,
    pub(in crate::screening) behaviour: DrillBehaviour,
}

/// Why a unit has no answer to a task.
#[derive(Debug)]
pub(super) enum Unanswered {
    /// The task was cancelled, or must wait for memory.
    Postponed,
    /// The card cannot compute it.
    Unsuited,
    /// The worker's own checks found a wrong result.
    Refuted,
    Trouble(String),
}

#[derive(Debug)]
pub(super) struct UnitComputer {
    unit: Unit,
    tools: WorkloadTools,
    programs: Option<Arc<LocalPrograms>>,
}

impl UnitComputer {
    /// Must be called on the only thread of a rayon pool. For a core it pins that thread.
    pub(super) fn open(unit: Unit, plan: &Plan, tools: WorkloadTools) -> Result<Self, String> {
        if let Unit::Core(core) = unit {
            cores::pin_to(core).map_err(|error| error.to_string())?;
        }
        let mut programs = None;
        if unit.engine() == Engine::Cpu && plan.runs_programs() {
            let sandboxes = tools.sandboxes.as_ref().ok_or("the worker was not started with --programs")?;
            programs =
                LocalPrograms::in_sandboxes(plan, Arc::clone(&tools.pieces), sandboxes.on_core(unit.core()));
        }
        Ok(Self { unit, tools, programs })
    }

    pub(super) fn compute(&self, task: &Task, control: &Control) -> Result<Outcome, Unanswered> {
        control.set_pieces(Arc::clone(&self.tools.pieces));
        match self.unit {
            Unit::Core(_) | Unit::Cpu => self.on_core(task, control),
            Unit::Gpu(_) => self.on_card(task, control),
        }
    }

    fn on_core(&self, task: &Task, control: &Control) -> Result<Outcome, Unanswered> {
        if let Some(programs) = &self.programs {
            attach_runner(control, Arc::<LocalPrograms>::clone(programs));
        }
        let formula = task.formulas().first().copied().unwrap_or(Formula::Direct);
        let bytes = engine::memory_bytes(task, formula, false, NonZeroUsize::MIN);
        let reserved = memory::reserve_now(bytes, NonZeroUsize::MIN);
        let reserved = reserved.map_err(|error| {
            if memory::is_held_by_others(&error) {
                Unanswered::Postponed
            } else {
                Unanswered::Trouble(memory::explain(&error))
            }
        })?;
        if bytes > 0 && reserved.is_none() {
            return Err(Unanswered::Postponed);
        }
        // Each core must compute everything itself, so each task gets an empty cache.
        let _cache_memory = ScanMemory::new(NonZeroUsize::MIN).attach_for(task, control);
        let computed = engine::run_on_cpu(task, formula, control);
        if self.unit.core().is_some_and(|core| cores::current_core() != Some(core)) {
            return Err(Unanswered::Trouble("its thread was moved to another core".to_owned()));
        }
        match computed {
            // The computation has repeated a step whose check failed.
            _ if control.failed_checks() > 0 => Err(Unanswered::Refuted),
            Ok(outcome) => Ok(outcome),
            Err(EngineError::Hardware(_)) => Err(Unanswered::Refuted),
            Err(_) if control.check().is_err() => Err(Unanswered::Postponed),
            Err(error) => Err(Unanswered::Trouble(format!("a task cannot be computed: {error}"))),
        }
    }

    fn on_card(&self, task: &Task, control: &Control) -> Result<Outcome, Unanswered> {
        if !Workload::suits_a_card(task) {
            return Err(Unanswered::Unsuited);
        }
        let gpus = &self.tools.gpus;
        match gpus.run(self.unit, task, control) {
            Ok(Some(outcome)) => Ok(outcome),
            Ok(None) if gpus.wrong_cards().contains(&self.unit) => Err(Unanswered::Refuted),
            Ok(None) => Err(Unanswered::Unsuited),
            Err(_) => Err(Unanswered::Postponed),
        }
    }
}
