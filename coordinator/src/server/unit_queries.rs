//! Builds the statuses of cores and cards from the ledger's state, and from what only a leader knows.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound,
};

use record::state::{State, units::UnitRecord};
use wire::{
    identity::NodeId,
    limits::FAULTY_UNITS_LISTED_MAX,
    topology::CoreTopology,
    unit::{Unit, UnitIdentity, UnitStatus},
};

/// What a leader knows about a worker's units beyond the state. A follower has the default.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct LiveUnits<'a> {
    /// The units of its hello, sorted. `None` while it is disconnected.
    pub(super) named: Option<&'a [UnitIdentity]>,
    pub(super) topology: Option<&'a CoreTopology>,
    pub(super) unwritten_ballots: Option<&'a BTreeMap<Unit, u64>>,
}

/// Lists the units of one worker, or of all listed workers.
pub(super) fn units<'a>(
    state: &State,
    only: Option<NodeId>,
    live_units: impl Fn(NodeId) -> LiveUnits<'a>,
) -> Vec<UnitStatus> {
    let members = state.members();
    let wanted = only
        .map_or((Bound::Unbounded, Bound::Unbounded), |only| (Bound::Included(only), Bound::Included(only)));
    let workers = members.workers.range(wanted).map(|(worker, _)| *worker);
    let mut statuses = Vec::new();
    for worker in workers.filter(|worker| !members.unlisted.contains(worker)) {
        let live = live_units(worker);
        let listed = listed_units(state, worker, live);
        statuses.extend(listed.into_iter().map(|unit| status(state, worker, unit, live)));
    }
    statuses
}

/// A connected worker has the units that it names now, because a screening expects a report on each listed unit. Any
/// other has those that are on record.
fn listed_units(state: &State, worker: NodeId, live: LiveUnits<'_>) -> BTreeSet<Unit> {
    if let Some(named) = live.named {
        named.iter().map(|identity| identity.unit).collect()
    } else {
        let voters = live.unwritten_ballots.into_iter().flat_map(BTreeMap::keys).copied();
        state.units().of_worker(&worker).map(|(unit, _)| unit).chain(voters).collect()
    }
}

/// Lists the first units of a worker that have made an error, beginning with those in quarantine.
pub(super) fn faulty_units(state: &State, worker: NodeId, live: LiveUnits<'_>) -> Vec<UnitStatus> {
    let mut faulty: Vec<_> =
        state.units().of_worker(&worker).filter(|(_, record)| record.errors.is_some()).collect();
    faulty.sort_by_key(|(_, record)| record.quarantine().is_none());
    faulty.truncate(FAULTY_UNITS_LISTED_MAX);
    faulty.into_iter().map(|(unit, _)| status(state, worker, unit, live)).collect()
}

fn status(state: &State, worker: NodeId, unit: Unit, live: LiveUnits<'_>) -> UnitStatus {
    let blank = UnitRecord::default();
    let record = state.units().get(&worker, unit).unwrap_or(&blank);
    let errors = record.errors.as_deref();
    let named = live.named.unwrap_or_default();
    let identity =
        named.binary_search_by_key(&unit, |identity| identity.unit).ok().map(|index| &named[index]);
    let unwritten = live.unwritten_ballots.and_then(|ballots| ballots.get(&unit)).copied().unwrap_or(0);
    UnitStatus {
        worker,
        unit,
        card: identity.and_then(|identity| identity.card.clone()),
        verdict: record.screened.map(|(verdict, _)| verdict),
        screened_ms: record.screened.map(|(_, at_ms)| at_ms),
        rounds: record.rounds,
        wrong_rounds: errors.map_or(0, |errors| errors.wrong_rounds),
        ballots: record.ballots.saturating_add(unwritten),
        dissents: errors.map_or(0, |errors| errors.dissents),
        first_error_ms: errors.map(|errors| errors.first_ms),
        last_error_ms: errors.map(|errors| errors.last_ms),
        quarantine: record.quarantine().map(|quarantine| quarantine.reason.to_string()),
        first_thread: identity.and(live.topology).and_then(|topology| topology.first_thread(unit)),
    }
}
