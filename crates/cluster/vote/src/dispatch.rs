//! Decides whether a worker may take a seat on a task, and chooses its engine and formula so that the winners
//! can be as diverse as the policy requires.
//!
//! A seat is a place for one worker in the vote on a task. The spread is the number of different operators,
//! engines, formulas or devices that the winners must have. A worker gets a seat only if the remaining seats
//! can still provide that spread. If the policy names the operator or device axis, workers with the same
//! operator or device never share a task. Engines and formulas are balanced over the seats.

use std::{collections::BTreeSet, sync::Arc};

use job::capability::Lack;
use job::task::Weight;
use wire::{
    domain::{Axis, Engine},
    formula::Formula,
    identity::NodeId,
    ticket::Ticket,
};

use crate::{
    roster::{Worker, WorkerRoster},
    tally::{AuditTrial, Placement, Tally},
};

/// Why a worker cannot take a seat.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Unfit {
    /// The worker has already voted on this task, holds a lease on it, or has failed it.
    AlreadyAsked,
    /// The worker would not differ from the seated workers on this axis.
    NotDistinct(Axis),
    /// The worker reported too little memory for this task.
    OutOfMemory,
    /// The worker lacks a capability that the task needs.
    Lacks(Lack),
    /// All of the worker's suitable engines are quarantined.
    Quarantined,
    /// The worker is draining or paused.
    OffDuty,
}

/// Chooses how `worker` would compute the next replica of a task.
///
/// # Errors
/// Returns the reason if the worker cannot take a seat.
pub(crate) fn place(tally: &Tally, id: &NodeId, worker: &Worker) -> Result<Placement, Unfit> {
    if worker.is_off_duty() {
        return Err(Unfit::OffDuty);
    }
    // A task with a fallback asks a worker that is too small again, because only a refusal ends its wait.
    if worker.too_large.get(&tally.terms().id).is_some_and(|lack| tally.waits_out(*lack)) {
        return Err(Unfit::OutOfMemory);
    }
    if let Some(lack) = tally.terms().needs.iter().find_map(|need| need.lack(&worker.capabilities)) {
        return Err(Unfit::Lacks(lack));
    }
    if let Some(trial) = tally.trial().filter(|_| tally.is_open()) {
        return place_auditor(tally, trial, id, worker);
    }
    if !tally.may_ask(id) {
        return Err(Unfit::AlreadyAsked);
    }
    // A replica that only recomputes the outcome of a decided task does not affect the vote, so no spread is
    // required.
    let spread: &[(Axis, u32)] = if tally.is_open() { &tally.rules().acceptance.spread } else { &[] };
    let named = |axis: Axis| spread.iter().any(|(named, _)| *named == axis);
    if named(Axis::Operator) && tally.has_value_on(Axis::Operator, &worker.operator) {
        return Err(Unfit::NotDistinct(Axis::Operator));
    }
    let is_able = |engine: &Engine| tally.terms().engines.contains(engine);
    if !worker.usable_engines().any(|(engine, _)| is_able(engine))
        && worker.engines.iter().any(|(engine, _)| is_able(engine))
    {
        return Err(Unfit::Quarantined);
    }
    // On the GPU, a light task would queue behind the running heavy task. That wait is unavoidable if the
    // policy needs a GPU ballot, because a worker votes only once.
    let avoids_gpu =
        !tally.may_need_gpu() && tally.terms().weight != Weight::Heavy && worker.has_heavy_lease();
    let engine = worker
        .usable_engines()
        .filter(|(engine, _)| is_able(engine))
        .filter(|(_, device)| !named(Axis::Device) || !tally.has_value_on(Axis::Device, device))
        .min_by_key(|(engine, _)| {
            let uses =
                named(Axis::Engine).then(|| AxisUse::of(tally, Axis::Engine).count(&engine.to_string()));
            // Ties go to the GPU, unless a heavy task would delay this one there.
            (uses, (*engine == Engine::Cpu) != avoids_gpu)
        })
        .ok_or(Unfit::NotDistinct(Axis::Device))?;
    let formula = if named(Axis::Formula) { least_used_formula(tally) } else { tally.formulas().next() };
    let placement = Placement {
        engine: engine.0,
        device: Arc::clone(&engine.1),
        formula: formula.unwrap_or(Formula::Direct),
        audit: None,
    };
    leaves_room_for_spread(tally, spread, &placement)?;
    Ok(placement)
}

/// The values that the replicas of a task have on one axis.
struct AxisUse {
    counted: Vec<String>,
    unawaited: Vec<String>,
}

impl AxisUse {
    fn of(tally: &Tally, axis: Axis) -> Self {
        Self { counted: tally.values_on(axis), unawaited: tally.unawaited_values_on(axis) }
    }

    /// Returns how many of the replicas that the task counts on have this value, and how many late or absent ones. The
    /// second number breaks ties, or workers that are never on together would all get the same value.
    fn count(&self, value: &str) -> (usize, usize) {
        let occurrences = |values: &[String]| values.iter().filter(|used| *used == value).count();
        (occurrences(&self.counted), occurrences(&self.unawaited))
    }
}

/// Among equally used formulas, chooses one that the quorum would get, because later ones may be much slower.
fn least_used_formula(tally: &Tally) -> Option<Formula> {
    let used = AxisUse::of(tally, Axis::Formula);
    let least_used = (0..).zip(tally.formulas()).min_by_key(|(rank, formula)| {
        let (counted, unawaited) = used.count(formula.name());
        (counted, *rank >= tally.rules().acceptance.quorum, unawaited)
    });
    least_used.map(|(_, formula)| formula)
}

/// Returns whether `worker` has a free slot for a replica that is placed so.
pub(crate) fn has_slot(tally: &Tally, worker: &Worker, placement: &Placement) -> bool {
    worker.has_slot(tally.terms(), placement.audit.is_none().then_some(placement.engine))
}

/// Checks that `worker` may audit the outcome on trial. Of the worker's engines, chooses the one with the
/// fewest auditors so far.
pub(crate) fn place_auditor(
    tally: &Tally,
    trial: &AuditTrial,
    id: &NodeId,
    worker: &Worker,
) -> Result<Placement, Unfit> {
    if !tally.may_audit(id, trial, trial.insiders) {
        return Err(Unfit::AlreadyAsked);
    }
    let is_named = |axis: Axis| tally.rules().acceptance.spread.iter().any(|(named, _)| *named == axis);
    if is_named(Axis::Operator) && tally.trial_has_value_on(trial, Axis::Operator, &worker.operator) {
        return Err(Unfit::NotDistinct(Axis::Operator));
    }
    let is_able = |engine: &Engine| tally.engines_wanted().contains(engine);
    let able = worker.engines.iter().filter(|(engine, _)| is_able(engine)).count();
    let usable: Vec<_> = worker.usable_engines().filter(|(engine, _)| is_able(engine)).collect();
    if usable.is_empty() {
        return Err(if able > 0 { Unfit::Quarantined } else { Unfit::AlreadyAsked });
    }
    let (engine, device) = usable
        .into_iter()
        .filter(|(_, device)| {
            !is_named(Axis::Device) || !tally.trial_has_value_on(trial, Axis::Device, device)
        })
        .min_by_key(|(engine, _)| (tally.auditors_on(trial, *engine), *engine == Engine::Cpu))
        .ok_or(Unfit::NotDistinct(Axis::Device))?;
    Ok(Placement {
        engine: *engine,
        device: Arc::clone(device),
        formula: Formula::Audit,
        audit: Some(trial.order),
    })
}

/// Lets the workers that computed the outcome on trial audit it, but only if no other present worker can.
pub(crate) fn admit_insiders(tally: &mut Tally, roster: &WorkerRoster) {
    let Some(trial) = tally.trial().filter(|trial| !trial.insiders) else { return };
    let is_at_work =
        |worker: &Worker| worker.is_present() && !worker.is_off_duty() && !worker.failures.is_resting();
    let mut present = roster.iter().filter(|(_, worker)| is_at_work(worker));
    let is_outsider_left = tally.awaited_audits(trial).next().is_some()
        || present.any(|(id, worker)| place_auditor(tally, trial, id, worker).is_ok());
    if !is_outsider_left && let Some(trial) = tally.trial_mut() {
        trial.insiders = true;
    }
}

/// Returns whether a worker could compute the task, whatever it has done on it so far.
pub(crate) fn is_capable(tally: &Tally, worker: &Worker) -> bool {
    let terms = tally.terms();
    !worker.is_off_duty()
        && !worker.too_large.contains_key(&terms.id)
        && terms.needs.iter().all(|need| need.lack(&worker.capabilities).is_none())
        && worker.usable_engines().any(|(engine, _)| terms.engines.contains(engine))
}

/// Returns whether a worker could be company for a late replica. The late one does not count towards the spread.
pub(crate) fn may_accompany(tally: &Tally, id: &NodeId, worker: &Worker) -> bool {
    match place(tally, id, worker) {
        Ok(_) | Err(Unfit::NotDistinct(Axis::Engine | Axis::Formula)) => true,
        Err(_) => false,
    }
}

/// Returns whether a worker can compute a replica now, as it was placed earlier.
pub(crate) fn can_take(tally: &Tally, worker: &Worker, placement: &Placement) -> bool {
    is_capable(tally, worker)
        && worker.has_device(placement.engine, &placement.device)
        && has_slot(tally, worker, placement)
}

/// Returns the placement of a replica that an earlier leader has leased, if the task still has a use for it. The worker
/// needs no free slot, because it has begun or finished the work. `workers` is the number of workers that the leader expects.
pub(crate) fn place_as_before(
    tally: &Tally,
    id: &NodeId,
    worker: &Worker,
    ticket: &Ticket,
    workers: u32,
) -> Option<Placement> {
    let Ticket { engine, formula, seat, .. } = *ticket;
    let (_, device) = worker.usable_engines().find(|(own, _)| *own == engine)?;
    let placement = Placement { engine, device: Arc::clone(device), formula, audit: None };
    let fits = tally.terms().needs.iter().all(|need| need.lack(&worker.capabilities).is_none())
        && tally.formulas().any(|allowed| allowed == formula)
        && tally.may_ask(id)
        && tally.may_adopt(seat)
        && leaves_workers_for_spread(tally, &placement, workers);
    fits.then_some(placement)
}

/// Returns the engine or the formula of a placement, and `None` for an axis on which replicas never share a value.
fn balanced_value(placement: &Placement, axis: Axis) -> Option<String> {
    match axis {
        Axis::Engine => Some(placement.engine.to_string()),
        Axis::Formula => Some(placement.formula.to_string()),
        Axis::Operator | Axis::Device => None,
    }
}

/// Returns whether enough seats and workers remain for the spread if this placement is taken over. Several leaders may have
/// chosen the same formula, each for another worker, and a worker votes only once.
fn leaves_workers_for_spread(tally: &Tally, placement: &Placement, workers: u32) -> bool {
    let voters_max = workers.min(tally.rules().seats) as usize;
    tally.rules().acceptance.spread.iter().all(|(axis, needed)| {
        let Some(value) = balanced_value(placement, *axis) else { return true };
        let AxisUse { counted, unawaited } = AxisUse::of(tally, *axis);
        let voters = counted.len() + unawaited.len() + 1;
        let values: BTreeSet<String> = counted.into_iter().chain(unawaited).collect();
        let missing = (*needed as usize).saturating_sub(values.len());
        missing == 0 || !values.contains(&value) || voters + missing <= voters_max
    })
}

/// Rejects a placement that adds no new value on an axis, unless the other vacant seats can provide the
/// missing values.
fn leaves_room_for_spread(tally: &Tally, spread: &[(Axis, u32)], placement: &Placement) -> Result<(), Unfit> {
    for (axis, needed) in spread {
        let Some(value) = balanced_value(placement, *axis) else { continue };
        let mut used = tally.values_on(*axis);
        used.sort_unstable();
        used.dedup();
        if used.contains(&value) {
            let missing = (*needed as usize).saturating_sub(used.len());
            if missing >= tally.vacant_seats() as usize {
                return Err(Unfit::NotDistinct(*axis));
            }
        }
    }
    Ok(())
}
