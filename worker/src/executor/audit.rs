//! Runs audits: fetches another worker's outcome and witness, then draws a random challenge and tests the
//! outcome with it. If the lease is for a GPU, a card sums the series, provided that it is required or sums a sample
//! faster than the cores. The ballot says `gpu` if a card has summed any.

use std::{ops::Range, time::Instant};

use arithmetic::{
    control::Control,
    hashing,
    residues::{HypergeometricSeries, Modulus, RangeResidues, SeriesResiduesError},
};
use bytes::Bytes;
use compute::{
    audit::{self, AuditFinding, CpuSeriesSums, SeriesSums},
    engine,
};
use job::task::{AuditMethod, Task};
use tracing::{info, warn};
use transport::Connection;
use wire::{
    audited::Audited,
    digest::Domain,
    domain::Engine,
    formula::Formula,
    message::{AuditOrder, BlobName},
    unit::Unit,
};

use super::{Computed, Executor, NotComputed, OutcomeOrigin, ReplicaWork, comparison::objection};
use crate::{
    activity::TaskNote,
    handover::Evidence,
    load::cards::{CardMeter, WorkRoute},
    machine::gpus::{GpuNeed, Gpus},
    placement::is_card_faster,
};

/// An audit counts its work in terms of a series. Reducing this many bytes takes about as many products as a term.
const BYTES_PER_TERM: usize = 64;

/// The outcome under audit, with everything needed to test it.
struct AuditInput {
    task: Task,
    order: AuditOrder,
    evidence: Evidence,
}

impl Executor {
    /// Fetches the outcome and its witness, and tests them as soon as a slot is free.
    pub(super) async fn audit(
        self,
        work: ReplicaWork,
        order: AuditOrder,
        bytes: Option<Vec<u8>>,
        connection: Connection,
    ) -> Result<Computed, NotComputed> {
        let task = self.obtain_task(work.replica.task, bytes, &connection).await?;
        let fetching_bytes = engine::audit_memory_bytes(&task, order.formula);
        let (memory, evidence) = if let Some(handover) = &self.handover {
            let held_bytes =
                audit::witness_bytes_max(&task, order.formula).saturating_add(task.outcome_bytes_max());
            let memory = self.reserve(fetching_bytes.saturating_sub(held_bytes), &work).await?;
            let lost = || NotComputed::Failed("the witness of the outcome to be audited is lost".to_owned());
            (memory, handover.get(order.outcome, order.prover).ok_or_else(lost)?)
        } else {
            let memory = self.reserve(fetching_bytes, &work).await?;
            let name = BlobName::Outcome(order.outcome);
            let outcome =
                self.fetch(&connection, "outcome to be audited", name, task.outcome_bytes_max()).await?;
            let witness = self.fetch_witness(&task, order, &connection).await?;
            (memory, Evidence { outcome, witness: witness.map(|whole| vec![whole]) })
        };
        let weight = task.weight();
        let control = work.control.clone();
        let input = AuditInput { task, order, evidence };
        let executor = self.clone();
        self.in_slot(weight, memory, control, move || executor.test(&input, &work)).await
    }

    /// Returns `None` if the audit needs no witness, or can do without one that has not arrived.
    async fn fetch_witness(
        &self,
        task: &Task,
        order: AuditOrder,
        connection: &Connection,
    ) -> Result<Option<Bytes>, NotComputed> {
        let method = task.audits();
        if !method.needs_witness() {
            return Ok(None);
        }
        let name = BlobName::Witness(task.witness_name(order.outcome), order.prover);
        let subject = "witness of the outcome to be audited";
        match self.fetch(connection, subject, name, task.witness_bytes_max()).await {
            Err(NotComputed::Failed(reason)) if method == AuditMethod::Chains => {
                info!(%reason, "the audit computes all tests of primality itself");
                Ok(None)
            }
            fetched => fetched.map(Some),
        }
    }

    fn test(&self, input: &AuditInput, work: &ReplicaWork) -> Result<Computed, NotComputed> {
        let AuditInput { task, order, evidence: Evidence { outcome, witness } } = input;
        let _computing = self.monitor.note(work.replica.task, TaskNote::Computing);
        work.control.check().map_err(|_| NotComputed::Cancelled)?;
        let start = Instant::now();
        // A fetch has compared the digest already.
        let hash = || hashing::digest(Domain::Outcome, &[outcome], hashing::SHARE_BYTES);
        if self.handover.is_some() && self.on_pool(hash) != order.outcome {
            return Err(NotComputed::Failed("the outcome to be audited does not have its digest".to_owned()));
        }
        // The seed is drawn after the outcome and witness have arrived, so the prover cannot predict it.
        let mut seed = [0; 32];
        getrandom::fill(&mut seed).map_err(|error| {
            NotComputed::Failed(format!("no random bytes for the challenge of an audit: {error}"))
        })?;
        self.attach_programs(task, work);
        let _cache_memory = self.scans.attach_for(task, &work.control);
        let card = work.gpu_need.and_then(|need| {
            let suitable = self.usable_cards().filter(|card| need == GpuNeed::Required || card.is_hardware);
            self.placer.card_for_audit(work.replica, suitable)
        });
        let sums = AuditSummer {
            gpus: &*self.gpus,
            meter: &self.placer.meter,
            card: card.as_ref().map(|card| card.unit),
            needs_card: work.gpu_need == Some(GpuNeed::Required),
        };
        let _routed = self.placer.meter.enter(WorkRoute::Audit);
        let pieces: Option<Vec<&[u8]>> =
            witness.as_ref().map(|pieces| pieces.iter().map(AsRef::as_ref).collect());
        let slices = pieces.as_deref();
        let finding = self
            .on_pool(|| audit::audit_with(&sums, task, order.formula, outcome, slices, &seed, &work.control));
        let elapsed = start.elapsed();
        if !matches!(finding, Ok(AuditFinding::Passed { .. }) | Err(audit::AuditError::Cancelled(_))) {
            // The fault may lie in this worker's cache.
            self.scans.clear();
        }
        let finding = match finding {
            Ok(finding) => finding,
            Err(audit::AuditError::Cancelled(_)) => {
                return Err(work.control.fault().map_or(NotComputed::Cancelled, NotComputed::Hardware));
            }
            Err(audit::AuditError::Differs(difference)) => {
                return objection(task, work.formula, difference, elapsed);
            }
            Err(audit::AuditError::Impossible(reason)) => return Err(NotComputed::Failed(reason)),
        };
        let prover = order.prover.short();
        let index = work.replica.index;
        let passed = match finding {
            AuditFinding::Passed { .. } => {
                info!(%prover, index, ?elapsed, "an outcome passed its audit");
                true
            }
            AuditFinding::Failed(fault) => {
                warn!(%prover, index, %fault, "an outcome failed its audit");
                false
            }
        };
        let audited = Audited { outcome: order.outcome, prover: order.prover, seed };
        let reports_pass = passed != self.behaviour.inverts_audits;
        let reduced_bytes = outcome.len() + witness.iter().flatten().map(Bytes::len).sum::<usize>();
        work.control.count_work(Engine::Cpu, (reduced_bytes / BYTES_PER_TERM) as u64);
        let OutcomeOrigin { engine, unit, note } = match card {
            Some(card) if work.control.card_share_permille().is_some() => self.origin_on(card, &work.control),
            _ => OutcomeOrigin::cpu(None),
        };
        Ok(Computed {
            short: None,
            digest: if reports_pass { order.outcome } else { audited.rejection() },
            contradiction: None,
            formula: Formula::Audit,
            engine,
            unit,
            note,
            idle_card: None,
            elapsed,
            audited: Some(audited),
            stderr: Vec::new(),
            holds: Vec::new(),
        })
    }
}

/// Sums the series of one audit, on its card if possible, and counts each engine's terms.
struct AuditSummer<'g> {
    gpus: &'g dyn Gpus,
    meter: &'g CardMeter,
    card: Option<Unit>,
    needs_card: bool,
}

impl SeriesSums for AuditSummer<'_> {
    fn series_residues(
        &self,
        series: &HypergeometricSeries,
        range: Range<u64>,
        moduli: &[Modulus],
        control: &Control,
    ) -> Result<Vec<RangeResidues>, SeriesResiduesError> {
        let terms = range.end.saturating_sub(range.start).max(1);
        let is_faster = |card: &Unit| {
            // Samples do not count as progress.
            let sampling = control.aside();
            let on_cores = |terms| CpuSeriesSums.series_residues(series, terms, moduli, &sampling).is_ok();
            let on_card = |terms| {
                matches!(self.gpus.series_residues(*card, series, terms, moduli, &sampling), Ok(Some(_)))
            };
            is_card_faster(range.clone(), self.gpus.is_open(*card), timed(on_cores), timed(on_card))
        };
        if let Some(card) = self.card.filter(|card| self.needs_card || is_faster(card)) {
            let _routed = self.meter.enter(WorkRoute::Card(card));
            if let Some(residues) = self.gpus.series_residues(card, series, range.clone(), moduli, control)? {
                control.count_work(Engine::Gpu, terms);
                return Ok(residues);
            }
        }
        control.count_work(Engine::Cpu, terms);
        CpuSeriesSums.series_residues(series, range, moduli, control)
    }
}

/// Turns a sum into its seconds, which are `None` if it fails.
fn timed(sum: impl Fn(Range<u64>) -> bool) -> impl Fn(Range<u64>) -> Option<f64> {
    move |terms| {
        let start = Instant::now();
        sum(terms).then(|| start.elapsed().as_secs_f64())
    }
}
