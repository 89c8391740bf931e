//! Lets a card foresee the long powers of a task.

use std::sync::Arc;

use arithmetic::{
    control::Control,
    modular::card::{DryRun, PowerSource},
};
use job::task::Task;

use crate::kinds;

#[derive(Debug)]
struct TaskSource {
    task: Arc<Task>,
    with_witness: bool,
}

impl PowerSource for TaskSource {
    fn positions(&self) -> u128 {
        kinds::of(&self.task).foreseeable_positions()
    }

    fn dry_run(&self, first: u128, run: &DryRun, task: &Control) -> u128 {
        kinds::of(&self.task).dry_run(first, self.with_witness, run, task)
    }
}

/// `with_witness` says whether [`run_on_cpu_with_witness`](super::run_on_cpu_with_witness) will compute the task.
#[must_use]
pub fn power_source(task: Arc<Task>, with_witness: bool) -> Box<dyn PowerSource> {
    Box::new(TaskSource { task, with_witness })
}

/// Returns whether a short trial finds long powers in the task. If not, its evaluation may still meet some.
#[must_use]
pub fn has_long_powers(task: &Task, control: &Control) -> bool {
    task.may_have_long_powers() && kinds::of(task).has_long_powers(control)
}
