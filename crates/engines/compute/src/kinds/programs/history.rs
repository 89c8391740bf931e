//! Prepares programs under the earlier versions of the sandbox rules. Version 1 never calls `prepare`. Under version 2
//! its result may depend on the limits. Neither lets a run write files.

use job::programs::{Code, LongFiles, ProgramTask};
use wire::{
    codec,
    digest::{Digest, Domain},
};

use crate::programs::Preparation;

/// The version of the rules that calls `prepare` once, within the limits of a run.
const RULES_WITH_SINGLE_PREPARATION: u32 = 2;

/// Returns whether the task has version 3 of the rules, or a later one.
pub(super) fn has_run_setup(task: &ProgramTask) -> bool {
    task.setup.sandbox.rules > RULES_WITH_SINGLE_PREPARATION
}

/// Returns the call of `prepare` under version 2 of the rules.
pub(super) fn preparation(task: &ProgramTask, code: &Code, long: &LongFiles) -> Option<Preparation> {
    (task.setup.sandbox.rules == RULES_WITH_SINGLE_PREPARATION && code.may_prepare()).then(|| {
        let data: Vec<_> = long.data.iter().map(|data| (&data.name, &data.list.digests)).collect();
        let key = Digest::of(Domain::Checkpoint, &codec::encode(&(code.digest, data, task.bounds)));
        Preparation { key, arguments: Vec::new(), input: Vec::new(), data_files: long.data.len() }
    })
}
