//! Who is asked next: the choice of engine and formula for a worker on a task, so that the winners can be spread.
//!
//! A seat is given to a worker only if the seats left after it can still bring the spread that the policy asks for.
//! Workers of one operator (or device) never share a task where that axis is named; engines and formulas are
//! balanced over the seats.

use std::sync::Arc;

use job::task::Weight;
use wire::{
    domain::{Axis, Engine},
    formula::Formula,
    identity::NodeId,
};

use crate::{
    roster::{Roster, Worker},
    tally::{Placement, Tally, Trial},
};

/// Why a worker is not asked.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Unfit {
    /// It voted, has a lease, or failed here before.
    Asked,
    /// It would not differ from the others on this axis.
    NotDistinct(Axis),
    /// It has too little memory, as it said.
    TooSmall,
    /// It does not know the version by which the task is answered.
    TooOld,
    /// It does not run programs that jobs bring, or by other rules.
    WithoutPrograms,
    /// The engines of it that could are in quarantine.
    Quarantined,
    /// It gets no new leases.
    Draining,
}

/// How `worker` would compute the next replica of a task, or why it is not asked.
///
/// # Errors
/// [`Unfit`] when it may not take a seat.
pub(crate) fn place(tally: &Tally, id: &NodeId, worker: &Worker) -> Result<Placement, Unfit> {
    if worker.is_draining {
        return Err(Unfit::Draining);
    }
    if worker.too_large.contains(&tally.terms().id) {
        return Err(Unfit::TooSmall);
    }
    if worker.abilities.answers < tally.terms().answers.number() {
        return Err(Unfit::TooOld);
    }
    if tally.terms().rules > 0 && worker.abilities.programs != tally.terms().rules {
        return Err(Unfit::WithoutPrograms);
    }
    if let Some(trial) = tally.trial().filter(|_| tally.is_open()) {
        return place_auditor(tally, trial, id, worker);
    }
    if !tally.may_ask(id) {
        return Err(Unfit::Asked);
    }
    // A replica that is run only for the outcome of a decided task changes no vote: any worker will do.
    let spread: &[(Axis, u32)] = if tally.is_open() { &tally.rules().bar.spread } else { &[] };
    let named = |axis: Axis| spread.iter().any(|(named, _)| *named == axis);
    if named(Axis::Operator) && tally.anyone_on(Axis::Operator, &worker.operator) {
        return Err(Unfit::NotDistinct(Axis::Operator));
    }
    let is_able = |engine: &Engine| tally.terms().engines.contains(engine);
    if !worker.open_engines().any(|(engine, _)| is_able(engine))
        && worker.engines.iter().any(|(engine, _)| is_able(engine))
    {
        return Err(Unfit::Quarantined);
    }
    // A light task would wait at the GPU for the heavy task that runs there. It must wait if the policy needs the GPU's ballot,
    // because a worker votes only once.
    let may_need_gpu = named(Axis::Engine) || named(Axis::Device);
    let avoids_gpu = !may_need_gpu && tally.terms().weight != Weight::Heavy && worker.has_heavy_lease();
    let engine = worker
        .open_engines()
        .filter(|(engine, _)| is_able(engine))
        .filter(|(_, device)| !named(Axis::Device) || !tally.anyone_on(Axis::Device, device))
        .min_by_key(|(engine, _)| {
            let shown = || occurrences(&tally.values_on(Axis::Engine), &engine.to_string());
            // A GPU is preferred where neither is needed more.
            (if named(Axis::Engine) { shown() } else { 0 }, (*engine == Engine::Cpu) != avoids_gpu)
        })
        .ok_or(Unfit::NotDistinct(Axis::Device))?;
    let mut formulas = tally.formulas();
    let formula = if named(Axis::Formula) {
        let shown = tally.values_on(Axis::Formula);
        formulas.min_by_key(|formula| occurrences(&shown, formula.name()))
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

/// Whether `worker` may test what is on trial, and by which engine: of those that it has, one of the kind that the fewest
/// auditors were asked for.
pub(crate) fn place_auditor(
    tally: &Tally,
    trial: &Trial,
    id: &NodeId,
    worker: &Worker,
) -> Result<Placement, Unfit> {
    if !tally.may_audit(id, trial, trial.insiders) {
        return Err(Unfit::Asked);
    }
    let is_named = |axis: Axis| tally.rules().bar.spread.iter().any(|(named, _)| *named == axis);
    if is_named(Axis::Operator) && tally.anyone_in_trial_on(trial, Axis::Operator, &worker.operator) {
        return Err(Unfit::NotDistinct(Axis::Operator));
    }
    let is_able = |engine: &Engine| tally.engines_wanted().contains(engine);
    let able = worker.engines.iter().filter(|(engine, _)| is_able(engine)).count();
    let open: Vec<_> = worker.open_engines().filter(|(engine, _)| is_able(engine)).collect();
    if open.is_empty() {
        return Err(if able > 0 { Unfit::Quarantined } else { Unfit::Asked });
    }
    let engine = open
        .into_iter()
        .filter(|(_, device)| {
            !is_named(Axis::Device) || !tally.anyone_in_trial_on(trial, Axis::Device, device)
        })
        .min_by_key(|(engine, _)| (tally.auditors_on(trial, *engine), *engine == Engine::Cpu))
        .ok_or(Unfit::NotDistinct(Axis::Device))?;
    let (engine, device) = (engine.0, Arc::clone(&engine.1));
    Ok(Placement { engine, device, formula: Formula::Audit, audit: Some(trial.order) })
}

/// Those who computed what is on trial test it only where nobody else is here who could.
pub(crate) fn admit_insiders(tally: &mut Tally, roster: &Roster) {
    let Some(trial) = tally.trial().filter(|trial| !trial.insiders) else { return };
    let mut present = roster.iter().filter(|(_, worker)| worker.is_present() && !worker.is_draining);
    let is_outsider_left = tally.awaited_audits(trial).next().is_some()
        || present.any(|(id, worker)| place_auditor(tally, trial, id, worker).is_ok());
    if !is_outsider_left && let Some(trial) = tally.trial_mut() {
        trial.insiders = true;
    }
}

/// Whether a worker that has nothing to do, and is not this one, could take a seat.
pub(crate) fn somebody_idle_fits(tally: &Tally, roster: &Roster, but: &NodeId) -> bool {
    roster.iter().any(|(id, worker)| {
        id != but
            && worker.leases.is_empty()
            && worker.has_room(tally.terms().weight)
            && place(tally, id, worker).is_ok()
    })
}

fn occurrences(values: &[String], value: &str) -> usize {
    values.iter().filter(|shown| *shown == value).count()
}

/// A seat that adds no new value on an axis is given only if the other vacant seats can bring the missing ones.
fn leaves_room_for_spread(tally: &Tally, spread: &[(Axis, u32)], placement: &Placement) -> Result<(), Unfit> {
    for (axis, needed) in spread {
        let value = match axis {
            Axis::Engine => placement.engine.to_string(),
            Axis::Formula => placement.formula.to_string(),
            Axis::Operator | Axis::Device => continue,
        };
        let mut shown = tally.values_on(*axis);
        shown.sort_unstable();
        shown.dedup();
        if shown.contains(&value) {
            let missing = (*needed as usize).saturating_sub(shown.len());
            if missing >= tally.vacant_seats() as usize {
                return Err(Unfit::NotDistinct(*axis));
            }
        }
    }
    Ok(())
}
