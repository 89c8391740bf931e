//! Decides whether a worker may take a seat on a task, and chooses its engine and formula so that the winners
//! can be as diverse as the policy requires.
//!
//! A seat is a place for one worker in the vote on a task. The spread is the number of different operators,
//! engines, formulas or devices that the winners must have. A worker gets a seat only if the remaining seats
//! can still provide that spread. If the policy names the operator or device axis, workers with the same
//! operator or device never share a task. Engines and formulas are balanced over the seats.

use std::sync::Arc;

use job::capability::Lack;
use job::task::Weight;
use wire::{
    domain::{Axis, Engine},
    formula::Formula,
    identity::NodeId,
    ticket::Ticket,
};

use crate::{
    roster::{Worker, WorkerRoster, takes_card_slot},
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
    Draining,
}

/// Chooses how `worker` would compute the next replica of a task.
///
/// # Errors
/// Returns the reason if the worker cannot take a seat.
pub(crate) fn place(tally: &Tally, id: &NodeId, worker: &Worker) -> Result<Placement, Unfit> {
    if worker.is_draining {
        return Err(Unfit::Draining);
    }
    // A task with a fallback asks the worker again, because only a refusal ends its wait.
    if worker.too_large.contains(&tally.terms().id) && !tally.has_fallback {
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
            let used = || occurrences(&tally.values_on(Axis::Engine), &engine.to_string());
            // Ties go to the GPU, unless a heavy task would delay this one there.
            (if named(Axis::Engine) { used() } else { 0 }, (*engine == Engine::Cpu) != avoids_gpu)
        })
        .ok_or(Unfit::NotDistinct(Axis::Device))?;
    let mut formulas = tally.formulas();
    let formula = if named(Axis::Formula) {
        let used = tally.values_on(Axis::Formula);
        formulas.min_by_key(|formula| occurrences(&used, formula.name()))
    } else {
        formulas.next()
    };
    let placement = Placement {
        engine: engine.0,
        device: Arc::clone(&engine.1),
        formula: formula.unwrap_or(Formula::Direct),
        audit: None,
    };
    leaves_room_for_spread(tally, spread, &placement)?;
    Ok(placement)
}

/// Returns whether `worker` has a free slot for a replica that is placed so.
pub(crate) fn has_slot(tally: &Tally, worker: &Worker, placement: &Placement) -> bool {
    let terms = tally.terms();
    worker.has_slot(terms.weight, placement.audit.is_none() && takes_card_slot(terms, placement.engine))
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
    let mut present = roster.iter().filter(|(_, worker)| worker.is_present() && !worker.is_draining);
    let is_outsider_left = tally.awaited_audits(trial).next().is_some()
        || present.any(|(id, worker)| place_auditor(tally, trial, id, worker).is_ok());
    if !is_outsider_left && let Some(trial) = tally.trial_mut() {
        trial.insiders = true;
    }
}

/// Returns whether a worker could compute the task, whatever it has done on it so far.
pub(crate) fn is_capable(tally: &Tally, worker: &Worker) -> bool {
    let terms = tally.terms();
    !worker.is_draining
        && !worker.too_large.contains(&terms.id)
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
/// needs no free slot, because it has begun or finished the work.
pub(crate) fn place_as_before(
    tally: &Tally,
    id: &NodeId,
    worker: &Worker,
    ticket: &Ticket,
) -> Option<Placement> {
    let Ticket { engine, formula, seat, .. } = *ticket;
    let (_, device) = worker.usable_engines().find(|(own, _)| *own == engine)?;
    let fits = tally.terms().needs.iter().all(|need| need.lack(&worker.capabilities).is_none())
        && tally.formulas().any(|allowed| allowed == formula)
        && tally.may_ask(id)
        && tally.may_adopt(seat);
    fits.then(|| Placement { engine, device: Arc::clone(device), formula, audit: None })
}

fn occurrences(values: &[String], value: &str) -> usize {
    values.iter().filter(|used| *used == value).count()
}

/// Rejects a placement that adds no new value on an axis, unless the other vacant seats can provide the
/// missing values.
fn leaves_room_for_spread(tally: &Tally, spread: &[(Axis, u32)], placement: &Placement) -> Result<(), Unfit> {
    for (axis, needed) in spread {
        let value = match axis {
            Axis::Engine => placement.engine.to_string(),
            Axis::Formula => placement.formula.to_string(),
            Axis::Operator | Axis::Device => continue,
        };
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
