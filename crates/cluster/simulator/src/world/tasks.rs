//! Plans the tasks of a simulated job for the vote.

use std::collections::BTreeMap;

use job::task::{AuditMethod, Weight};
use record::ledger::{Entry, Record};
use vote::{TaskTerms, Tasks};
use wire::{digest::Digest, domain::Engine, formula::Formula, ids::JobId};

use crate::{
    dependencies::Dependencies,
    scenario::{PlannedJob, Scenario},
    values,
};

/// The engines of every simulated task.
const ENGINES: &[Engine] = &[Engine::Cpu, Engine::Gpu];
const ONE_FORMULA: &[Formula] = &[Formula::Direct];
const TWO_FORMULAS: &[Formula] = &[Formula::Chudnovsky, Formula::GaussLegendre];

struct SimulatedTasks {
    job: JobId,
    planned: PlannedJob,
    accepted: BTreeMap<u64, Digest>,
    formulas: &'static [Formula],
    audits: AuditMethod,
    is_search: bool,
}

impl Tasks for SimulatedTasks {
    fn count(&self) -> u64 {
        self.planned.tasks
    }

    fn terms(&self, index: u64) -> TaskTerms {
        TaskTerms {
            id: values::task_id(
                self.job,
                index,
                self.planned.inputs(index).map(|input| self.accepted(input)),
            ),
            formulas: self.formulas,
            engines: ENGINES,
            weight: Weight::Light,
            is_long: false,
            audits: self.audits,
            needs: Vec::new(),
            is_long_arithmetic: false,
            shares_card: false,
        }
    }

    fn note_accepted(&mut self, index: u64, digest: Digest) {
        if self.planned.dependencies != Dependencies::None {
            self.accepted.insert(index, digest);
        }
    }

    fn accepted(&self, index: u64) -> Option<Digest> {
        self.accepted.get(&index).copied()
    }

    fn may_have_searches(&self) -> bool {
        self.is_search
    }

    fn prerequisites(&self, index: u64) -> u64 {
        self.planned.dependencies.prerequisites(index, self.planned.tasks)
    }
}

/// Returns the tasks of a job, which know the digests that `log` accepts.
pub(super) fn of(scenario: &Scenario, job: JobId, log: &[Entry]) -> Box<dyn Tasks> {
    // With two formulas, one of them sums a series, so an audit needs a proof as well as the outcome.
    let (formulas, audits) = if scenario.two_formulas {
        (TWO_FORMULAS, AuditMethod::Residues)
    } else {
        (ONE_FORMULA, AuditMethod::SampledItems)
    };
    let mut tasks = SimulatedTasks {
        job,
        planned: scenario.job(job),
        accepted: BTreeMap::new(),
        formulas,
        audits,
        is_search: scenario.search(job).is_some(),
    };
    for entry in log {
        if let Record::Decided(decided) = &entry.record
            && let Some(digest) = decided.verdict.accepted().filter(|_| decided.job == job)
        {
            tasks.note_accepted(decided.index, digest);
        }
    }
    Box::new(tasks)
}
