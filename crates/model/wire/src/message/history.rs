//! Encodes a worker's introduction so that version 0.2 reads it, and reads that of version 0.2. That version has a
//! field for each of its two capabilities, and no list.

use serde::{Deserialize, Serialize};

use super::{EngineIntroduction, WorkerContinuity, WorkerIntroduction};
use crate::{
    ballot::ReplicaId,
    capability::Capabilities,
    topology::CoreTopology,
    unit::{Unit, UnitIdentity},
};

const ANSWERS: &str = "answers";
const PROGRAMS: &str = "programs";

/// A [`WorkerIntroduction`] as it travels. `quorate/1` encoded the first five fields by position.
#[derive(Serialize, Deserialize)]
pub(super) struct SentIntroduction {
    name: String,
    engines: Vec<EngineIntroduction>,
    build: String,
    slots: u32,
    resumes: Vec<ReplicaId>,
    #[serde(default)]
    memory_bytes: Option<u64>,
    #[serde(default = "first_answers")]
    answers: u32,
    #[serde(default)]
    programs: u32,
    #[serde(default)]
    capabilities: Option<Capabilities>,
    #[serde(default)]
    units: Vec<UnitIdentity>,
    #[serde(default)]
    wrong_cards: Vec<Unit>,
    #[serde(default)]
    drops_caches: bool,
    #[serde(default)]
    topology: CoreTopology,
    #[serde(default)]
    continuity: WorkerContinuity,
}

const fn first_answers() -> u32 {
    1
}

impl From<WorkerIntroduction> for SentIntroduction {
    fn from(worker: WorkerIntroduction) -> Self {
        Self {
            name: worker.name,
            engines: worker.engines,
            build: worker.build,
            slots: worker.slots,
            resumes: worker.resumes,
            memory_bytes: worker.memory_bytes,
            answers: worker.capabilities.version(ANSWERS).max(first_answers()),
            programs: worker.capabilities.version(PROGRAMS),
            capabilities: Some(worker.capabilities),
            units: worker.units,
            wrong_cards: worker.wrong_cards,
            drops_caches: worker.drops_caches,
            topology: worker.topology,
            continuity: worker.continuity,
        }
    }
}

impl From<SentIntroduction> for WorkerIntroduction {
    fn from(sent: SentIntroduction) -> Self {
        let from_fields = || [(ANSWERS, sent.answers), (PROGRAMS, sent.programs)].into_iter().collect();
        Self {
            name: sent.name,
            engines: sent.engines,
            build: sent.build,
            slots: sent.slots,
            resumes: sent.resumes,
            memory_bytes: sent.memory_bytes,
            capabilities: sent.capabilities.unwrap_or_else(from_fields),
            units: sent.units,
            wrong_cards: sent.wrong_cards,
            drops_caches: sent.drops_caches,
            topology: sent.topology,
            continuity: sent.continuity,
        }
    }
}
