//! Keeps the states that programs' preparations leave, for all sandboxes of one worker. They end with its process, so
//! every replica and every recheck computes its own.
//!
//! A program cannot see its limits, so a preparation that returns leaves the same state under all of them. The state
//! serves every job whose limits it fits. Under other limits the preparation runs again, and its refusal is kept for
//! those limits alone.

use std::{
    collections::VecDeque,
    path::PathBuf,
    sync::{Arc, Mutex, PoisonError},
};

use compute::programs::{NotRun, Preparation, ProgramLaunch};
use job::programs::{Bounds, RunInput, RunReport, SandboxAction};
use wire::{digest::Digest, limits::PROGRAM_STATES_BYTES_MAX};

use super::{
    pool::{PooledProgram, SandboxPool},
    process::unexpected,
    shared_file::SharedFile,
    shared_work::SharedWork,
};
use crate::machine::memory;

/// The maximum number of states that a worker keeps. Each is an open file.
const STATES_MAX: usize = 64;

/// The result of one preparation.
#[derive(Debug)]
pub(super) struct KeptState {
    pub(super) report: RunReport,
    /// `None` if the preparation was refused.
    pub(super) file: Option<SharedFile>,
}

impl KeptState {
    pub(super) fn path(&self) -> Option<PathBuf> {
        self.file.as_ref().map(|file| file.path().to_owned())
    }
}

#[derive(Debug)]
struct StateEntry {
    key: Digest,
    /// The limits under which the preparation runs.
    bounds: Bounds,
    work: Arc<SharedWork<KeptState>>,
}

impl StateEntry {
    fn bytes(&self) -> u64 {
        self.work.value().and_then(|state| state.file.as_ref().map(SharedFile::bytes)).unwrap_or(0)
    }

    /// Returns whether the preparation would end in the same way under `bounds`.
    fn holds_under(&self, bounds: Bounds) -> bool {
        if self.bounds.instructions == bounds.instructions && self.bounds.memory_mib == bounds.memory_mib {
            return true;
        }
        // A count that equals its limit may have gone beyond it.
        self.work.value().is_some_and(|state| {
            state.file.is_some()
                && state.report.instructions < self.bounds.instructions.min(bounds.instructions)
                && state.report.memory_bytes <= u64::from(bounds.memory_mib) << 20
        })
    }
}

/// The most recently used states, newest first.
#[derive(Debug, Default)]
pub(super) struct PreparedStates(Mutex<VecDeque<StateEntry>>);

impl PreparedStates {
    /// Returns the result of `step` under the limits of `launch`, and runs it from the state `before` if it is not known.
    pub(super) fn after(
        &self,
        pool: &Arc<SandboxPool>,
        launch: ProgramLaunch<'_>,
        step: &Preparation,
        before: Option<&Arc<KeptState>>,
        is_wanted: &dyn Fn() -> bool,
    ) -> Result<Arc<KeptState>, NotRun> {
        let mut entries = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        entries.retain(|entry| !entry.work.has_failed());
        let known =
            entries.iter().position(|entry| entry.key == step.key && entry.holds_under(launch.bounds));
        let entry = match known.and_then(|position| entries.remove(position)) {
            Some(entry) => entry,
            None => start(pool, launch, step, before.cloned())?,
        };
        let work = Arc::clone(&entry.work);
        entries.push_front(entry);
        drop(entries);
        let was_ready = work.value().is_some();
        let state = work.wait(is_wanted);
        if !was_ready {
            self.evict(launch.preparations);
        }
        state
    }

    pub(super) fn bytes(&self) -> u64 {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).iter().map(StateEntry::bytes).sum()
    }

    /// Drops the oldest states that exceed the room, but none of `in_use`.
    fn evict(&self, in_use: &[Preparation]) {
        let bytes_max = memory::sandbox_cache_bytes(PROGRAM_STATES_BYTES_MAX);
        let mut count = 0;
        let mut bytes = 0;
        self.0.lock().unwrap_or_else(PoisonError::into_inner).retain(|entry| {
            count += 1;
            bytes += entry.bytes();
            let is_in_use = count <= in_use.len() && in_use.iter().any(|step| step.key == entry.key);
            is_in_use || (count <= STATES_MAX && bytes <= bytes_max)
        });
    }
}

fn start(
    pool: &Arc<SandboxPool>,
    launch: ProgramLaunch<'_>,
    step: &Preparation,
    before: Option<Arc<KeptState>>,
) -> Result<StateEntry, NotRun> {
    let file = SharedFile::create()
        .map_err(|error| NotRun::Failed(format!("cannot create a file for the prepared state: {error}")))?;
    let program = PooledProgram::of(launch);
    let mut request = pool.request(&program, launch);
    request.action = SandboxAction::PrepareInto(file.path().to_owned());
    request.data.truncate(step.data_files);
    let arguments = step.arguments.clone();
    request.runs = vec![RunInput {
        arguments,
        input: step.input.clone(),
        input_path: None,
        files: Vec::new(),
        seed: [0; 32],
    }];
    let pool = Arc::clone(pool);
    let work = SharedWork::start(move |is_wanted| {
        request.state = before.as_ref().and_then(|before| before.path());
        let report = pool.execute(&program, request, is_wanted)?.pop().ok_or_else(unexpected)?;
        Ok(KeptState { file: report.run.result().is_some().then_some(file), report })
    })?;
    Ok(StateEntry { key: step.key, bounds: launch.bounds, work })
}
