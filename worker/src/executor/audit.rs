//! Runs audits: fetches another worker's outcome and witness, then draws a random challenge and tests the
//! outcome with it. If the lease asks for a GPU, series are summed there. Otherwise, or if no GPU is
//! available, the CPU sums them. The ballot names the engine that was used.

use std::{
    ops::Range,
    sync::{Mutex, PoisonError},
    time::Instant,
};

use bytes::Bytes;
use compute::{
    audit::{self, Finding, Processor, SeriesSums},
    control::Control,
    engine,
    residues::{HypergeometricSeries, Modulus, SeriesResiduesError, StretchResidues},
};
use job::task::Task;
use tracing::{info, warn};
use transport::{
    Connection,
    blob::{self, BlobError},
};
use wire::{
    audited::Audited,
    domain::Engine,
    formula::Formula,
    message::{AuditOrder, BlobName, EngineIntroduction},
};

use super::{Computed, Executor, NotComputed, Work, obtain_task};
use crate::gpus::Gpus;

/// The outcome under audit, with everything needed to test it.
struct Evidence {
    task: Task,
    order: AuditOrder,
    outcome: Bytes,
    witness: Option<Bytes>,
}

impl Executor {
    /// Fetches the outcome and its witness, and tests them as soon as a slot is free.
    pub(super) async fn audit(
        self,
        work: Work,
        order: AuditOrder,
        bytes: Option<Vec<u8>>,
        connection: Connection,
    ) -> Result<Computed, NotComputed> {
        let failed =
            |what: &str, error: BlobError| NotComputed::Failed(format!("the {what} did not arrive: {error}"));
        let task = obtain_task(work.replica.task, bytes, &connection).await?;
        // The reservation also covers the fetched blobs.
        let memory = self.reserve(engine::audit_memory_bytes(&task), &work.control).await?;
        let name = BlobName::Outcome(order.outcome);
        let outcome = blob::fetch(&connection, name, task.outcome_bytes_max()).await;
        let outcome = outcome.map_err(|error| failed("outcome to be audited", error))?;
        let witness = if task.audits().need_witness() {
            let name = BlobName::Witness(order.outcome, order.prover);
            let witness = blob::fetch(&connection, name, task.witness_bytes_max()).await;
            Some(witness.map_err(|error| failed("witness of the outcome to be audited", error))?)
        } else {
            None
        };
        let (weight, engine, control) = (task.weight(), work.way.0, work.control.clone());
        let evidence = Evidence { task, order, outcome, witness };
        let executor = self.clone();
        self.in_slot((weight, memory), engine, control, move || executor.test(&evidence, &work)).await
    }

    fn test(&self, evidence: &Evidence, work: &Work) -> Result<Computed, NotComputed> {
        let Evidence { task, order, outcome, witness } = evidence;
        work.control.check().map_err(|_| NotComputed::Cancelled)?;
        let start = Instant::now();
        // The seed is drawn after the outcome and witness have arrived, so the prover cannot predict it.
        let mut seed = [0; 32];
        getrandom::fill(&mut seed).map_err(|error| {
            NotComputed::Failed(format!("no random bytes for the challenge of an audit: {error}"))
        })?;
        self.lend_programs(task, work);
        let sums = Sums { gpus: (work.way.0 == Engine::Gpu).then_some(&*self.gpus), by: Mutex::default() };
        let witness: Option<&[u8]> = witness.as_deref();
        let evidence = (&**outcome, witness.as_ref().map(std::slice::from_ref));
        let finding =
            self.on_crew(|| audit::audit_by(&sums, task, order.formula, evidence, &seed, &work.control));
        let finding = finding.map_err(|error| match error {
            audit::AuditError::Cancelled(_) => NotComputed::Cancelled,
            audit::AuditError::Impossible(reason) => NotComputed::Failed(reason),
        })?;
        let elapsed = start.elapsed();
        let (prover, index) = (order.prover.short(), work.replica.index);
        let is_right = match finding {
            Finding::Passed { .. } => {
                info!(%prover, index, ?elapsed, "an outcome passed its audit");
                true
            }
            Finding::Failed(fault) => {
                warn!(%prover, index, %fault, "an outcome failed its audit");
                false
            }
        };
        let audited = Audited { outcome: order.outcome, prover: order.prover, seed };
        let says_right = is_right != self.conduct.inverts_audits;
        Ok(Computed {
            short: None,
            digest: if says_right { order.outcome } else { audited.rejection() },
            contradiction: None,
            formula: Formula::Audit,
            engine: sums.engine(),
            elapsed,
            audited: Some(audited),
            stderr: Vec::new(),
        })
    }
}

/// Sums the series of one audit, on a GPU if possible, and records which engine did so.
struct Sums<'g> {
    /// `None` unless the lease asks for a GPU.
    gpus: Option<&'g dyn Gpus>,
    by: Mutex<By>,
}

/// The engine that has summed the series so far.
#[derive(Default)]
enum By {
    #[default]
    Nobody,
    /// A GPU computed every sum.
    Gpu(String),
    /// The CPU computed at least one sum.
    Processor,
}

impl Sums<'_> {
    fn engine(self) -> EngineIntroduction {
        match self.by.into_inner().unwrap_or_else(PoisonError::into_inner) {
            By::Gpu(device) => EngineIntroduction { engine: Engine::Gpu, device },
            By::Nobody | By::Processor => {
                EngineIntroduction { engine: Engine::Cpu, device: compute::engine::processor_name() }
            }
        }
    }
}

impl SeriesSums for Sums<'_> {
    fn series_residues(
        &self,
        series: &HypergeometricSeries,
        stretch: Range<u64>,
        moduli: &[Modulus],
        control: &Control,
    ) -> Result<Vec<StretchResidues>, SeriesResiduesError> {
        let on_gpu = match self.gpus {
            Some(gpus) => gpus.series_residues(series, stretch.clone(), moduli, control)?,
            None => None,
        };
        let mut by = self.by.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((residues, device)) = on_gpu {
            if !matches!(*by, By::Processor) {
                *by = By::Gpu(device);
            }
            return Ok(residues);
        }
        *by = By::Processor;
        drop(by);
        Processor.series_residues(series, stretch, moduli, control)
    }
}
