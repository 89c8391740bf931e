//! Turns a comparison with the reference evaluator into a ballot: the worker's own objection to a task, or its
//! repetition of the comparison to which another worker objects.

use std::time::{Duration, Instant};

use compute::engine;
use job::{
    answers::Version,
    comparison::{ComparedPlace, Difference, Finding},
    outcome::Outcome,
    task::Task,
};
use tracing::warn;
use transport::Connection;
use wire::{codec, formula::Formula, limits::FINDING_BYTES_MAX};

use super::{Computed, Executor, NotComputed, OutcomeOrigin, ReplicaWork};
use crate::{activity::TaskNote, machine::scan_memory::ScanMemory};

/// Returns the ballot that objects to a task. The replica of an older job just fails.
pub(super) fn objection(
    task: &Task,
    formula: Formula,
    difference: Box<Difference>,
    elapsed: Duration,
) -> Result<Computed, NotComputed> {
    if !Version::allows_objections(&task.needs()) {
        return Err(NotComputed::Differs(difference));
    }
    warn!(task = %task.id(), %difference, "objecting to a task; other workers will compare there");
    ballot_on(&Finding::new(Some(*difference)), formula, elapsed)
}

fn ballot_on(finding: &Finding, formula: Formula, elapsed: Duration) -> Result<Computed, NotComputed> {
    let bytes = finding.to_bytes();
    if let Some(difference) = finding.difference().filter(|_| bytes.len() > FINDING_BYTES_MAX) {
        return Err(NotComputed::Differs(Box::new(difference.clone())));
    }
    let OutcomeOrigin { engine, unit, note } = OutcomeOrigin::cpu(None);
    Ok(Computed {
        digest: Outcome::digest_of_bytes(&bytes),
        short: Some(bytes),
        contradiction: None,
        formula,
        engine,
        unit,
        note,
        idle_card: None,
        elapsed,
        audited: None,
        stderr: Vec::new(),
        holds: Vec::new(),
    })
}

impl Executor {
    /// Compares at an encoded place, as soon as memory and a slot are free.
    pub(super) async fn compare(
        self,
        work: ReplicaWork,
        place: Vec<u8>,
        task_bytes: Option<Vec<u8>>,
        connection: Connection,
    ) -> Result<Computed, NotComputed> {
        let place: ComparedPlace = codec::decode("place of a comparison", &place, FINDING_BYTES_MAX)
            .map_err(|error| NotComputed::Failed(error.to_string()))?;
        let task = self.obtain_task(work.replica.task, task_bytes, &connection).await?;
        let memory = self.reserve_for(&task, &work).await?;
        let weight = task.weight();
        let control = work.control.clone();
        let executor = self.clone();
        let compare = move || {
            let _computing = executor.monitor.note(work.replica.task, TaskNote::Computing);
            let _cache_memory = ScanMemory::new(executor.threads).attach_for(&task, &work.control);
            let start = Instant::now();
            let difference = executor.on_pool(|| engine::compare_at(&task, &place, &work.control));
            let finding = Finding::new(difference.map_err(|_| NotComputed::Cancelled)?);
            ballot_on(&finding, work.formula, start.elapsed())
        };
        self.in_slot(weight, memory, control, compare).await
    }
}
