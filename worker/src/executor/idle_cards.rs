//! Says why the cores have computed a task, and no card. The job's result shows that cause.

use job::task::{Task, Weight};
use wire::{domain::Engine, idle_card::IdleCardCause};

use super::Executor;
use crate::machine::gpus::GpuNeed;

impl Executor {
    /// Returns `None` if the worker knows of no card. For a task that was placed, only the board knows more than
    /// [`IdleCardCause::NotTimed`].
    pub(super) fn idle_card_cause(&self, task: &Task, need: Option<GpuNeed>) -> Option<IdleCardCause> {
        let is_opening = self.gpus.is_opening();
        if self.gpus.cards().is_empty() {
            return Some(match self.placer.closed_cards? {
                IdleCardCause::NotOpen if !is_opening => IdleCardCause::Absent,
                IdleCardCause::NotOpen if !task.engines().contains(&Engine::Gpu) => IdleCardCause::NoKernel,
                cause => cause,
            });
        }
        let options = self.placer.options;
        let is_small = task.weight() != Weight::Heavy && !options.prefers_cards;
        Some(match need {
            _ if !task.engines().contains(&Engine::Gpu) => IdleCardCause::NoKernel,
            _ if self.usable_cards().next().is_none() => self.unusable_cause(is_opening),
            None | Some(GpuNeed::Optional) if is_small => IdleCardCause::TooSmall,
            None => IdleCardCause::LeasedForCores,
            Some(_) => IdleCardCause::NotTimed,
        })
    }

    fn unusable_cause(&self, is_opening: bool) -> IdleCardCause {
        let avoided = self.units.avoided();
        if self.gpus.cards().iter().all(|card| avoided.contains(&card.unit)) {
            IdleCardCause::Quarantined
        } else if is_opening {
            IdleCardCause::NotOpen
        } else {
            IdleCardCause::OutOfService
        }
    }
}
