//! Tracks every known worker: its connection, liveness, leases and quarantined engines.
//!
//! Each worker has one liveness timer, set to the time at which silence would make it suspect. Messages do
//! not move the timer, because that would add work to every ballot. Instead, a timer that fires too early
//! recomputes its deadline and is set again.

mod cards;
mod failures;
mod units;
mod worker;

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
};

use job::task::Weight;
use record::state::{
    State,
    standings::{QuarantinedEngines, Standing},
    units::UnitRecords,
};
use wire::{
    ballot::ReplicaId, capability::Capabilities, domain::Engine, identity::NodeId, ids::TaskId,
    message::EngineIntroduction, status::Liveness, topology::CoreTopology, unit::Unit,
};

use crate::{
    input::{Output, OutputQueue, Rejected, TaskKey, TaskTerms},
    liveness::{FailureDetector, LivenessConfig},
    tally::MemoryLack,
};
pub(crate) use failures::FailureRecord;
use units::NamedUnits;
pub use worker::WorkerRecord;
pub(crate) use worker::{Absence, LIGHT_PER_HEAVY, Worker, smoothed};

pub(crate) const ENGINES: [Engine; 2] = [Engine::Cpu, Engine::Gpu];

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum RosterTimer {
    /// The worker may have been silent for too long.
    Liveness(NodeId),
    /// The quarantine of an engine ends.
    Quarantine(NodeId, Engine),
    /// The rest of a worker ends.
    Rest(NodeId),
}

#[derive(Debug)]
pub(crate) struct WorkerRoster {
    workers: BTreeMap<NodeId, Worker>,
    /// The number of workers for which `Worker::is_elector` holds.
    electors: u32,
    /// The number of leases of all workers.
    leased: usize,
    /// `None` if failure detection is off.
    liveness: Option<LivenessConfig>,
    timers: BTreeSet<(u64, RosterTimer)>,
    /// The deadline of each quarantine timer.
    quarantine_ends: BTreeMap<(NodeId, Engine), u64>,
    /// Workers whose free capacity may have changed.
    changed: Vec<NodeId>,
    /// The present workers that have claims.
    claimants: BTreeSet<NodeId>,
    /// The number of connected workers.
    connected: usize,
    /// The interval of heartbeats for that many workers.
    pace_ms: u64,
}

/// What a worker brings when it connects.
pub(crate) struct Arrival {
    pub(crate) operator: String,
    pub(crate) engines: Vec<EngineIntroduction>,
    pub(crate) slots: u32,
    pub(crate) capabilities: Capabilities,
    pub(crate) units: Vec<Unit>,
    pub(crate) topology: CoreTopology,
    pub(crate) process: Option<u64>,
    pub(crate) follows_pace: bool,
    pub(crate) is_paused: bool,
}

impl WorkerRoster {
    pub(crate) fn new(config: Option<LivenessConfig>) -> Self {
        Self {
            workers: BTreeMap::new(),
            electors: 0,
            leased: 0,
            liveness: config,
            timers: BTreeSet::new(),
            quarantine_ends: BTreeMap::new(),
            changed: Vec::new(),
            claimants: BTreeSet::new(),
            connected: 0,
            pace_ms: config.map_or(0, |config| config.heartbeat_ms()),
        }
    }

    pub(crate) fn get(&self, id: &NodeId) -> Option<&Worker> {
        self.workers.get(id)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&NodeId, &Worker)> {
        self.workers.iter()
    }

    pub(crate) fn len(&self) -> usize {
        self.workers.len()
    }

    /// The number of workers that can vote.
    pub(crate) fn electors(&self) -> u32 {
        self.electors
    }

    /// The number of leases of all workers.
    pub(crate) fn leased(&self) -> usize {
        self.leased
    }

    /// Returns whether a worker is connected and not on standby.
    pub(crate) fn is_present(&self, id: &NodeId) -> bool {
        self.workers.get(id).is_some_and(Worker::is_present)
    }

    /// Returns the workers whose free capacity may have changed since the last call.
    pub(crate) fn take_changed(&mut self) -> Vec<NodeId> {
        mem::take(&mut self.changed)
    }

    /// Modifies a worker, and keeps the counts of workers and the timer of its rest up to date.
    fn change(&mut self, id: &NodeId, change: impl FnOnce(&mut Worker)) {
        let Some(worker) = self.workers.get_mut(id) else { return };
        let rest_before = worker.failures.rests_until_ms();
        self.electors -= u32::from(worker.is_elector());
        self.connected -= usize::from(worker.connected);
        change(worker);
        self.electors += u32::from(worker.is_elector());
        self.connected += usize::from(worker.connected);
        if let Some(until_ms) = rest_before {
            self.timers.remove(&(until_ms, RosterTimer::Rest(*id)));
        }
        self.timers
            .extend(worker.failures.rests_until_ms().map(|until_ms| (until_ms, RosterTimer::Rest(*id))));
        if worker.is_present() && !worker.claims.is_empty() {
            self.claimants.insert(*id);
        }
        self.changed.push(*id);
    }

    /// Modifies the record of a worker's failures. Returns `None` if the worker is unknown.
    pub(crate) fn change_failures<T>(
        &mut self,
        id: &NodeId,
        change: impl FnOnce(&mut FailureRecord) -> T,
    ) -> Option<T> {
        let mut result = None;
        self.change(id, |worker| result = Some(change(&mut worker.failures)));
        result
    }

    pub(crate) fn is_resting(&self, id: &NodeId) -> bool {
        self.workers.get(id).is_some_and(|worker| worker.failures.is_resting())
    }

    /// See [`FailureRecord::note_completion`].
    pub(crate) fn note_completion(&mut self, id: &NodeId, weight: Weight) -> Vec<TaskKey> {
        match self.workers.get_mut(id) {
            Some(worker) if !worker.failures.is_resting() => worker.failures.note_completion(weight),
            _ => self.change_failures(id, |record| record.note_completion(weight)).unwrap_or_default(),
        }
    }

    /// If at least `known_max` workers are known, evicts the disconnected ones that have no pending
    /// corrections.
    pub(crate) fn evict_absent(&mut self, known_max: usize, has_pending: impl Fn(&NodeId) -> bool) {
        if self.workers.len() >= known_max {
            self.workers.retain(|id, worker| worker.connected || has_pending(id));
        }
    }

    /// Adds the enrolled workers as absent, and sets the timers of their quarantines.
    pub(crate) fn restore(&mut self, state: &State, now_ms: u64) {
        for (id, enrolment) in &state.members().workers {
            self.enrol(*id, enrolment.operator.clone(), enrolment.engines.clone());
            if !state.members().unlisted.contains(id) {
                self.change(id, |worker| {
                    worker.absence = Some(Absence { since_ms: now_ms, is_orderly: true });
                });
            }
        }
        for (id, standing) in state.standings().iter() {
            // The time of a term begins at its date.
            self.sync_standing(*id, standing, now_ms, now_ms);
        }
    }

    fn enrol(&mut self, id: NodeId, operator: String, engines: Vec<EngineIntroduction>) {
        self.workers.entry(id).or_insert_with(Worker::unknown).introduce(operator, engines, 1);
    }

    /// Marks a worker as connected. Its engines may differ from those of its last connection.
    pub(crate) fn join(
        &mut self,
        id: NodeId,
        arrival: Arrival,
        quarantined: QuarantinedEngines,
        now_ms: u64,
    ) {
        let Arrival {
            operator,
            engines,
            slots,
            capabilities,
            units,
            topology,
            process,
            follows_pace,
            is_paused,
        } = arrival;
        self.workers.entry(id).or_insert_with(Worker::unknown);
        self.change(&id, |worker| {
            worker.introduce(operator, engines, slots);
            worker.capabilities = capabilities;
            worker.units = NamedUnits::new(units, topology);
            worker.connected = true;
            worker.liveness = Liveness::Alive;
            worker.absence = None;
            worker.has_joined = true;
            worker.follows_pace = follows_pace;
            worker.set_paused(is_paused, now_ms);
            // The owner may have mended the machine.
            if mem::replace(&mut worker.process, process) != process {
                worker.failures.end_rest();
            }
            worker.quarantined = quarantined;
        });
        self.unwatch(&id);
        let Some(config) = self.liveness else { return };
        let Some(worker) = self.workers.get_mut(&id) else { return };
        let detector = FailureDetector::new(config, now_ms);
        let due_ms = detector.suspect_at_ms();
        worker.detector = Some(detector);
        self.set_timer(id, due_ms);
    }

    /// Starts or ends the drain of a worker, which need not have joined yet. Returns whether that changed anything.
    pub(crate) fn set_draining(&mut self, id: NodeId, is_draining: bool) -> bool {
        let changes = self.workers.get(&id).is_some_and(|worker| worker.is_draining) != is_draining;
        if changes {
            self.workers.entry(id).or_insert_with(Worker::unknown);
            self.change(&id, |worker| worker.is_draining = is_draining);
        }
        changes
    }

    /// Starts or ends the pause of a worker. Returns whether that changed anything.
    pub(crate) fn set_paused(&mut self, id: &NodeId, is_paused: bool, now_ms: u64) -> bool {
        let changes = self.workers.get(id).is_some_and(|worker| worker.is_paused() != is_paused);
        if changes {
            self.change(id, |worker| worker.set_paused(is_paused, now_ms));
        }
        changes
    }

    pub(crate) fn disconnect(&mut self, id: &NodeId, absence: Absence) -> Result<(), Rejected> {
        if !self.workers.contains_key(id) {
            return Err(Rejected::UnknownWorker(*id));
        }
        self.change(id, |worker| {
            worker.connected = false;
            worker.liveness = Liveness::Standby;
            worker.absence = Some(absence);
        });
        self.unwatch(id);
        Ok(())
    }

    fn unwatch(&mut self, id: &NodeId) {
        let Some(worker) = self.workers.get_mut(id) else { return };
        worker.detector = None;
        if let Some(due_ms) = worker.liveness_timer_ms.take() {
            self.timers.remove(&(due_ms, RosterTimer::Liveness(*id)));
        }
    }

    fn set_timer(&mut self, id: NodeId, due_ms: u64) {
        let Some(worker) = self.workers.get_mut(&id) else { return };
        if let Some(before_ms) = worker.liveness_timer_ms.replace(due_ms) {
            self.timers.remove(&(before_ms, RosterTimer::Liveness(id)));
        }
        self.timers.insert((due_ms, RosterTimer::Liveness(id)));
    }

    fn set_liveness(&mut self, id: NodeId, liveness: Liveness, now_ms: u64, outputs: &mut OutputQueue) {
        self.change(&id, |worker| {
            worker.liveness = liveness;
            worker.absence =
                (liveness == Liveness::Standby).then_some(Absence { since_ms: now_ms, is_orderly: false });
        });
        outputs.push_back(Output::LivenessChanged { worker: id, liveness });
    }

    /// Records a message from a worker and marks the worker as alive. Returns whether it was on standby.
    pub(crate) fn record_message(&mut self, id: NodeId, now_ms: u64, outputs: &mut OutputQueue) -> bool {
        if self.liveness.is_none() {
            return false;
        }
        let Some(worker) = self.workers.get_mut(&id) else { return false };
        let Some(detector) = &mut worker.detector else { return false };
        detector.record_message(now_ms);
        let before = worker.liveness;
        let due_ms = detector.suspect_at_ms();
        if before == Liveness::Alive {
            return false;
        }
        self.set_liveness(id, Liveness::Alive, now_ms, outputs);
        self.set_timer(id, due_ms);
        before == Liveness::Standby
    }

    pub(crate) fn next_timer_ms(&self) -> Option<u64> {
        self.timers.first().map(|(at_ms, _)| *at_ms)
    }

    pub(crate) fn timers(&self) -> usize {
        self.timers.len()
    }

    pub(crate) fn take_timer(&mut self) -> Option<(u64, RosterTimer)> {
        self.timers.pop_first()
    }

    /// Handles a liveness timer that was set for `due_ms`. Returns whether the worker has just gone on
    /// standby.
    pub(crate) fn on_liveness_timer(
        &mut self,
        id: NodeId,
        due_ms: u64,
        now_ms: u64,
        outputs: &mut OutputQueue,
    ) -> bool {
        let Some(worker) = self.workers.get_mut(&id) else { return false };
        worker.liveness_timer_ms = None;
        let Some(detector) = &mut worker.detector else { return false };
        if let Some(config) = self.liveness
            && now_ms.saturating_sub(due_ms) > config.pause_ms()
        {
            // The timer fired late, so the coordinator was stalled and could not receive messages. That is
            // not the worker's fault.
            detector.reset_silence(now_ms);
        }
        let suspect_at_ms = detector.suspect_at_ms();
        let standby_at_ms = detector.standby_at_ms();
        match worker.liveness {
            Liveness::Alive if suspect_at_ms > now_ms => self.set_timer(id, suspect_at_ms),
            Liveness::Suspect if standby_at_ms > now_ms => self.set_timer(id, standby_at_ms),
            Liveness::Alive => {
                self.set_liveness(id, Liveness::Suspect, now_ms, outputs);
                self.set_timer(id, standby_at_ms.max(now_ms + 1));
            }
            Liveness::Suspect => {
                self.set_liveness(id, Liveness::Standby, now_ms, outputs);
                return true;
            }
            Liveness::Standby => {}
        }
        false
    }

    /// Asks a worker whose heartbeat has just arrived for the interval that suits the size of the cluster.
    pub(crate) fn pace(&mut self, id: NodeId, now_ms: u64, outputs: &mut OutputQueue) {
        let Some(config) = self.liveness else { return };
        self.pace_ms = config.pace_ms(self.connected, self.pace_ms);
        let heartbeat_ms = self.pace_ms;
        let Some(worker) = self.workers.get_mut(&id).filter(|worker| worker.follows_pace) else { return };
        let Some(detector) =
            worker.detector.as_mut().filter(|detector| detector.heartbeat_ms() != heartbeat_ms)
        else {
            return;
        };
        *detector = FailureDetector::new(config.at_pace(heartbeat_ms), now_ms);
        let due_ms = detector.suspect_at_ms();
        self.set_timer(id, due_ms);
        outputs.push_back(Output::Pace { worker: id, heartbeat_ms });
    }

    /// Lets a worker get an interrupted replica again.
    pub(crate) fn add_claim(&mut self, id: &NodeId, replica: ReplicaId) {
        self.change(id, |worker| {
            worker.claims.insert(replica);
        });
    }

    pub(crate) fn claims(&self, id: &NodeId) -> Vec<ReplicaId> {
        self.workers.get(id).into_iter().flat_map(|worker| &worker.claims).copied().collect()
    }

    /// Removes and returns the claims of the workers that are back. A worker that is paused or catching up keeps its claims.
    pub(crate) fn take_due_claims(&mut self) -> Vec<(NodeId, BTreeSet<ReplicaId>)> {
        let mut due = Vec::new();
        self.claimants.retain(|id| {
            let Some(worker) =
                self.workers.get_mut(id).filter(|worker| worker.is_alive() && !worker.is_paused())
            else {
                return false;
            };
            if worker.catching_up.is_empty() {
                due.push((*id, mem::take(&mut worker.claims)));
            }
            !worker.claims.is_empty()
        });
        due
    }

    pub(crate) fn forfeits_mut(&mut self, id: &NodeId) -> Option<&mut Vec<TaskKey>> {
        self.workers.get_mut(id).map(|worker| &mut worker.forfeits)
    }

    pub(crate) fn add_lease(&mut self, id: &NodeId, replica: ReplicaId, weight: Weight) {
        if let Some(worker) = self.workers.get_mut(id) {
            self.leased += usize::from(worker.add_lease(replica, weight));
        }
    }

    /// Gives a lease that computes a task on `engine` the slot of a card, if it may take one.
    pub(crate) fn put_on_card(&mut self, id: &NodeId, replica: ReplicaId, terms: &TaskTerms, engine: Engine) {
        if let Some(worker) = self.workers.get_mut(id) {
            worker.card_slots.add_lease(replica, terms, engine);
        }
    }

    /// Notes that `engine` has computed a task that [shares a card](TaskTerms::shares_card).
    pub(crate) fn note_sharing_ballot(&mut self, id: &NodeId, engine: Engine, compute_us: u64) {
        if let Some(worker) = self.workers.get_mut(id) {
            worker.card_slots.note_ballot(engine, compute_us);
        }
    }

    pub(crate) fn end_lease(&mut self, id: &NodeId, replica: &ReplicaId, weight: Weight) {
        if let Some(worker) = self.workers.get_mut(id) {
            self.leased -= usize::from(worker.remove_lease(replica, weight));
            self.changed.push(*id);
        }
    }

    pub(crate) fn leases(&self, id: &NodeId) -> Vec<ReplicaId> {
        self.workers.get(id).into_iter().flat_map(|worker| &worker.leases).copied().collect()
    }

    /// Withholds new leases from a worker until it has acknowledged a correction that it missed.
    pub(crate) fn catch_up(&mut self, id: &NodeId, task: TaskKey) {
        if let Some(worker) = self.workers.get_mut(id) {
            worker.catching_up.insert(task);
            self.changed.push(*id);
        }
    }

    /// Stops withholding leases because of this task's correction.
    pub(crate) fn caught_up(&mut self, id: &NodeId, task: TaskKey) {
        if let Some(worker) = self.workers.get_mut(id)
            && worker.catching_up.remove(&task)
            && worker.catching_up.is_empty()
        {
            self.changed.push(*id);
        }
    }

    /// Updates the estimate of how long a light task takes on this worker.
    pub(crate) fn note_pace(&mut self, id: &NodeId, weight: Weight, compute_us: u64) {
        if let Some(worker) = self.workers.get_mut(id).filter(|_| weight == Weight::Light) {
            worker.note_pace(compute_us);
        }
    }

    /// Records that a worker reported too little memory for a task.
    pub(crate) fn note_too_large(&mut self, id: &NodeId, task: TaskId, lack: MemoryLack) {
        if let Some(worker) = self.workers.get_mut(id) {
            worker.note_too_large(task, lack);
        }
    }

    /// Copies the quarantines of a worker's units from the records. Returns whether an engine has lost its last usable
    /// unit, or has one again.
    pub(crate) fn sync_units(&mut self, id: &NodeId, records: &UnitRecords, now_ms: u64) -> bool {
        let mut is_changed = false;
        self.change(id, |worker| {
            let exhausted = |units: &NamedUnits| ENGINES.map(|engine| units.is_exhausted(engine));
            let before = exhausted(&worker.units);
            worker.units.sync(id, records, now_ms);
            worker.count_card_slots();
            is_changed = exhausted(&worker.units) != before;
        });
        is_changed
    }

    /// Updates a worker's usable engines and quarantine timers from its standing. Returns whether the usable
    /// engines changed.
    pub(crate) fn sync_standing(
        &mut self,
        id: NodeId,
        standing: &Standing,
        now_ms: u64,
        date_ms: u64,
    ) -> bool {
        for engine in ENGINES {
            let record = standing.engine(engine);
            let due = RosterTimer::Quarantine(id, engine);
            if let Some(quarantine) = record.quarantine {
                // The clock that began the quarantine may have been ahead.
                let left_ms = quarantine.until_ms.saturating_sub(date_ms).min(record.quarantine_ms());
                let end_ms = now_ms.saturating_add(left_ms);
                self.timers.insert((*self.quarantine_ends.entry((id, engine)).or_insert(end_ms), due));
            } else if let Some(end_ms) = self.quarantine_ends.remove(&(id, engine)) {
                self.timers.remove(&(end_ms, due));
            }
        }
        let is_changed =
            self.workers.get(&id).is_some_and(|worker| worker.quarantined != standing.quarantined_engines());
        if is_changed {
            self.change(&id, |worker| {
                worker.quarantined = standing.quarantined_engines();
                worker.count_card_slots();
            });
        }
        is_changed
    }
}

#[cfg(test)]
mod tests {
    use record::state::standings::{EngineEvidence, Standings};

    use super::*;

    const WORKER: NodeId = NodeId([7; 32]);

    fn introduced() -> Vec<EngineIntroduction> {
        ENGINES.map(|engine| EngineIntroduction { engine, device: format!("{engine} device") }).to_vec()
    }

    fn joined(config: Option<LivenessConfig>) -> WorkerRoster {
        let mut roster = WorkerRoster::new(config);
        let arrival = Arrival {
            operator: "alice".to_owned(),
            engines: introduced(),
            slots: 2,
            capabilities: Capabilities::default(),
            units: Vec::new(),
            topology: CoreTopology::default(),
            process: None,
            follows_pace: false,
            is_paused: false,
        };
        roster.join(WORKER, arrival, QuarantinedEngines::default(), 0);
        roster
    }

    #[test]
    fn a_silent_worker_becomes_suspect_then_standby_and_recovers_on_its_next_message() {
        let mut roster = joined(Some(LivenessConfig::default()));
        let mut outputs = OutputQueue::new();
        assert_eq!(roster.electors(), 1);
        let mut went_away = false;
        while !went_away {
            let (at_ms, due) = roster.take_timer().expect("a worker has a timer until it is on standby");
            let RosterTimer::Liveness(id) = due else { panic!("no engine is in quarantine") };
            went_away = roster.on_liveness_timer(id, at_ms, at_ms, &mut outputs);
        }
        assert_eq!((roster.electors(), roster.is_present(&WORKER)), (0, false));
        assert!(roster.record_message(WORKER, 1_000_000, &mut outputs), "it was on standby");
        assert_eq!((roster.electors(), roster.is_present(&WORKER)), (1, true));
        let noted = outputs.iter().map(|output| match output {
            Output::LivenessChanged { liveness, .. } => *liveness,
            other => panic!("{other:?} is not a liveness change"),
        });
        assert_eq!(noted.collect::<Vec<_>>(), [Liveness::Suspect, Liveness::Standby, Liveness::Alive]);
    }

    #[test]
    fn equivocation_quarantines_each_engine_once_and_a_fully_quarantined_worker_is_no_elector() {
        let mut roster = joined(None);
        let mut standings = Standings::default();
        standings.record_evidence(WORKER, Engine::Cpu, EngineEvidence::Equivocated);
        for engine in ENGINES {
            let reason =
                standings.get(&WORKER).unwrap().engine(engine).fault().expect("both engines are at fault");
            standings.quarantine(WORKER, engine, reason, 0);
            assert_eq!(standings.get(&WORKER).unwrap().engine(engine).fault(), None);
            assert!(roster.sync_standing(WORKER, standings.get(&WORKER).unwrap(), 0, 0));
        }
        assert_eq!(roster.electors(), 0);
        let Some((_, RosterTimer::Quarantine(worker, engine))) = roster.take_timer() else {
            panic!("a quarantine ends by itself")
        };
        standings.readmit(worker, engine);
        assert!(roster.sync_standing(WORKER, standings.get(&WORKER).unwrap(), 0, 0));
        assert_eq!((roster.electors(), roster.timers()), (1, 1));
    }

    #[test]
    fn eviction_spares_connected_workers_and_those_with_pending_corrections() {
        let mut roster = joined(None);
        let owed = NodeId([1; 32]);
        let gone = NodeId([2; 32]);
        for id in [owed, gone] {
            roster.enrol(id, "bob".to_owned(), introduced());
        }
        roster.evict_absent(4, |id| *id == owed);
        assert_eq!(roster.len(), 3, "the limit is not reached");
        roster.evict_absent(3, |id| *id == owed);
        assert!(roster.get(&gone).is_none() && roster.get(&owed).is_some() && roster.is_present(&WORKER));
    }
}
