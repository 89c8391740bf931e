//! Decides whether an engine must go into quarantine.
//!
//! An equivocation or a run of wrong answers always suffices. A rare fault that repeats suffices only if the open jobs
//! can do without the engine: the vote already corrects such a worker, so a quarantine that stalls a job would cost
//! more than it saves. Only engines without a recent dissent count as a replacement. Where dissents are widespread, as
//! when colluders outvote honest workers, this rule therefore stops.

use std::collections::BTreeSet;

use record::{standing::QuarantineReason, state::dissents::EngineDissents, units::UnitQuarantineReason};
use wire::{
    domain::{Axis, Engine},
    identity::NodeId,
    ids::JobId,
};

use super::Machine;
use crate::{roster::Worker, tally::Tally};

/// The workers that must remain beyond a quorum. Without one, the next dissent would leave its task undecided until the
/// quarantine ends.
const RESERVE_WORKERS: u32 = 1;

/// An engine that can replace a faulty one.
struct Replacement<'a> {
    id: &'a NodeId,
    worker: &'a Worker,
    engine: Engine,
    device: &'a str,
}

impl Machine {
    /// Returns the reason if an engine must now be put in quarantine. `job` is that of the worker's last ballot, or
    /// `None` at a takeover.
    pub(super) fn engine_fault(
        &self,
        worker: NodeId,
        engine: Engine,
        job: Option<JobId>,
    ) -> Option<QuarantineReason> {
        let record = self.standing(&worker)?.engine(engine);
        let recent = self.state.recent_dissents().of_engine(&worker, engine, self.date_ms());
        match record.fault() {
            Some(QuarantineReason::WrongInARow(_)) if self.is_left_to_cards(&worker, engine, &recent) => {}
            Some(reason) => return Some(reason),
            None => {}
        }
        // Only a new dissent is judged, so an upgrade judges no earlier behaviour.
        if recent.last_ms.is_none_or(|last_ms| last_ms < self.date_ms()) {
            return None;
        }
        let units = self.state.units().quarantined(&worker);
        let earlier = units.filter(|(_, held)| held.reason == UnitQuarantineReason::Dissents);
        let topology = self.topology(&worker).cloned().unwrap_or_default();
        let repeats = recent.faulty_unit(&topology).is_some()
            || recent.blames_engine(earlier.map(|(unit, _)| unit), &topology);
        let wrong = record.total.wrong;
        let answers = wrong.saturating_add(record.total.right);
        (repeats && self.can_spare(job?)).then_some(QuarantineReason::ErrorRate { wrong, answers })
    }

    /// Returns whether the engine's wrong answers all name cards, each of which can go into quarantine alone.
    fn is_left_to_cards(&self, worker: &NodeId, engine: Engine, recent: &EngineDissents) -> bool {
        let has_one_card =
            || self.roster.get(worker).is_some_and(|known| known.units.usable(engine).count() == 1);
        engine == Engine::Gpu && recent.without_unit == 0 && !recent.is_empty() && !has_one_card()
    }

    /// Returns whether the engines without a recent dissent make a quorum of `job` with a reserve, and can decide every
    /// open job.
    fn can_spare(&self, job: JobId) -> bool {
        let mut replacements = Vec::new();
        for (id, worker) in self.roster.iter().filter(|(_, worker)| worker.is_elector()) {
            for (engine, device) in worker.usable_engines() {
                if self.state.recent_dissents().of_engine(id, *engine, self.date_ms()).is_empty() {
                    replacements.push(Replacement { id, worker, engine: *engine, device });
                }
            }
        }
        let quorum = self.jobs.get(&job).map_or(1, |job| job.policy().quorum);
        has_distinct(replacements.iter().map(|replacement| replacement.id), quorum + RESERVE_WORKERS)
            && self.jobs.iter().filter(|(_, job)| !job.is_screening()).all(|(_, job)| {
                let audits = job.policy().auditing.audit;
                job.open_tallies().next().is_none_or(|(_, tally)| can_decide(&replacements, tally, audits))
            })
    }
}

/// Returns whether these engines can decide a task like that of `tally`, which needs this many audits.
fn can_decide(replacements: &[Replacement<'_>], tally: &Tally, audits: u32) -> bool {
    let terms = tally.terms();
    let able = || {
        replacements.iter().filter(|replacement| {
            terms.engines.contains(&replacement.engine)
                && terms.needs.iter().all(|need| need.lack(&replacement.worker.capabilities).is_none())
        })
    };
    let acceptance = &tally.rules().acceptance;
    let workers_min = acceptance.quorum + u32::from(audits > 0) + RESERVE_WORKERS;
    has_distinct(able().map(|replacement| replacement.id), workers_min.max(audits + 1))
        && acceptance.spread.iter().all(|(axis, needed)| match axis {
            Axis::Operator => has_distinct(able().map(|replacement| &*replacement.worker.operator), *needed),
            Axis::Engine => has_distinct(able().map(|replacement| replacement.engine), *needed),
            Axis::Device => has_distinct(able().map(|replacement| replacement.device), *needed),
            // Every worker supports every formula.
            Axis::Formula => true,
        })
}

/// Returns whether there are at least `needed` different values.
fn has_distinct<T: Ord>(mut values: impl Iterator<Item = T>, needed: u32) -> bool {
    let mut seen = BTreeSet::new();
    needed == 0 || values.any(|value| seen.insert(value) && seen.len() >= needed as usize)
}
