//! Prepares programs under version 2 of the sandbox rules. It calls `prepare` once, within the limits of a run, so the
//! result may depend on those limits.

use job::programs::{Code, LongFiles, ProgramTask};
use wire::{
    codec,
    digest::{Digest, Domain},
};

use crate::programs::Preparation;

pub(super) fn preparation(task: &ProgramTask, code: &Code, long: &LongFiles) -> Preparation {
    let data: Vec<_> = long.data.iter().map(|data| (&data.name, &data.list.digests)).collect();
    let key = Digest::of(Domain::Checkpoint, &codec::encode(&(code.digest, data, task.bounds)));
    Preparation { key, arguments: Vec::new(), input: Vec::new(), data_files: long.data.len() }
}
