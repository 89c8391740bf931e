//! The roster: which workers are here and heard, what they hold, and which of their engines are in quarantine.
//!
//! Each worker has one timer, set to the moment at which its silence would make it suspect. A word of the worker does not
//! move the timer, which would cost something at each ballot: a timer that goes off too early looks when it is due now, and
//! is set again.

mod summary;
mod worker;

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
};

use job::task::Weight;
use record::standing::{QuarantineReason, Quarantined};
use wire::{
    ballot::ReplicaId,
    domain::Engine,
    identity::NodeId,
    message::EngineIntroduction,
    names::{JobId, TaskId},
    status::Liveness,
};

use crate::{
    input::{Abilities, Output, Outputs, Rejected, TaskKey},
    liveness::{Rhythm, Watch},
    standing::{Finding, Standings},
    tally::Effect,
};
pub(crate) use summary::RosterSummary;
pub use worker::WorkerRecord;
pub(crate) use worker::{Worker, smoothed};

const ENGINES: [Engine; 2] = [Engine::Cpu, Engine::Gpu];

/// Something that happens to a worker when time passes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Due {
    /// It may have been silent for too long.
    Liveness(NodeId),
    /// The quarantine of an engine is over.
    Quarantine(NodeId, Engine),
}

/// Every worker that is known.
#[derive(Debug)]
pub(crate) struct Roster {
    workers: BTreeMap<NodeId, Worker>,
    /// How many of them are electors.
    electors: u32,
    /// How many replicas are under lease and computed.
    leased: usize,
    standings: Standings,
    /// How workers are watched, where they are.
    rhythm: Option<Rhythm>,
    /// Whether engines are put in quarantine.
    quarantines: bool,
    timers: BTreeSet<(u64, Due)>,
    /// Of whom something was noted, in which job: they may have to be put in quarantine.
    noted: BTreeSet<(NodeId, Option<JobId>)>,
    /// Those who may have more room than before, or less.
    stirred: Vec<NodeId>,
}

impl Roster {
    pub(crate) fn new(rhythm: Option<Rhythm>, quarantines: bool) -> Self {
        Self {
            workers: BTreeMap::new(),
            electors: 0,
            leased: 0,
            standings: Standings::default(),
            rhythm,
            quarantines,
            timers: BTreeSet::new(),
            noted: BTreeSet::new(),
            stirred: Vec::new(),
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

    /// How many workers belong to electorates.
    pub(crate) fn electors(&self) -> u32 {
        self.electors
    }

    /// How many replicas are under lease and computed.
    pub(crate) fn leased(&self) -> usize {
        self.leased
    }

    pub(crate) fn standings(&self) -> &Standings {
        &self.standings
    }

    /// Whether a worker is there, as far as anybody knows.
    pub(crate) fn is_present(&self, id: &NodeId) -> bool {
        self.workers.get(id).is_some_and(Worker::is_present)
    }

    /// Those who may have more room than when this was asked last, or less.
    pub(crate) fn take_stirred(&mut self) -> Vec<NodeId> {
        mem::take(&mut self.stirred)
    }

    /// Changes what decides whether a worker is an elector.
    fn change(&mut self, id: &NodeId, change: impl FnOnce(&mut Worker)) {
        let Some(worker) = self.workers.get_mut(id) else { return };
        self.electors -= u32::from(worker.is_elector());
        change(worker);
        self.electors += u32::from(worker.is_elector());
        self.stirred.push(*id);
    }

    /// Keeps the number of known workers below a bound, where enough of them are away and owed nothing.
    pub(crate) fn forget_absent(&mut self, known_max: usize, is_owed: impl Fn(&NodeId) -> bool) {
        if self.workers.len() >= known_max {
            self.workers.retain(|id, worker| worker.connected || is_owed(id));
        }
    }

    /// A worker was here in an earlier life of the coordinator.
    pub(crate) fn enrol(&mut self, id: NodeId, operator: String, engines: Vec<EngineIntroduction>) {
        let worker = self.workers.entry(id).or_insert_with(Worker::unknown);
        worker.introduce(operator, engines, 1);
        worker.shut = self.standings.shut(&id);
    }

    /// A worker is here, perhaps with other engines than before.
    pub(crate) fn join(
        &mut self,
        id: NodeId,
        operator: String,
        engines: Vec<EngineIntroduction>,
        (slots, abilities): (u32, Abilities),
        now_ms: u64,
    ) {
        let shut = self.standings.shut(&id);
        self.workers.entry(id).or_insert_with(Worker::unknown);
        self.change(&id, |worker| {
            worker.introduce(operator, engines, slots);
            worker.abilities = abilities;
            (worker.connected, worker.liveness) = (true, Liveness::Alive);
            worker.owes_inventory = false;
            worker.shut = shut;
        });
        self.unwatch(&id);
        let Some(rhythm) = self.rhythm else { return };
        let Some(worker) = self.workers.get_mut(&id) else { return };
        let watch = Watch::new(rhythm, now_ms);
        let due_ms = watch.suspect_at_ms();
        worker.watch = Some(watch);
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

    /// The connection of a worker is gone.
    pub(crate) fn lose(&mut self, id: &NodeId) -> Result<(), Rejected> {
        if !self.workers.contains_key(id) {
            return Err(Rejected::UnknownWorker(*id));
        }
        self.change(id, |worker| (worker.connected, worker.liveness) = (false, Liveness::Standby));
        self.unwatch(id);
        Ok(())
    }

    fn unwatch(&mut self, id: &NodeId) {
        let Some(worker) = self.workers.get_mut(id) else { return };
        worker.watch = None;
        if let Some(due_ms) = worker.watch_timer_ms.take() {
            self.timers.remove(&(due_ms, Due::Liveness(*id)));
        }
    }

    fn set_timer(&mut self, id: NodeId, due_ms: u64) {
        let Some(worker) = self.workers.get_mut(&id) else { return };
        if let Some(before_ms) = worker.watch_timer_ms.replace(due_ms) {
            self.timers.remove(&(before_ms, Due::Liveness(id)));
        }
        self.timers.insert((due_ms, Due::Liveness(id)));
    }

    fn set_liveness(&mut self, id: NodeId, liveness: Liveness, outputs: &mut Outputs) {
        self.change(&id, |worker| worker.liveness = liveness);
        outputs.push_back(Output::Note { worker: id, liveness });
    }

    /// A worker said something, and is alive if it was not; whether it was on standby.
    pub(crate) fn hear(&mut self, id: NodeId, now_ms: u64, outputs: &mut Outputs) -> bool {
        if self.rhythm.is_none() {
            return false;
        }
        let Some(worker) = self.workers.get_mut(&id) else { return false };
        let Some(watch) = &mut worker.watch else { return false };
        watch.heard(now_ms);
        let (before, due_ms) = (worker.liveness, watch.suspect_at_ms());
        if before == Liveness::Alive {
            return false;
        }
        self.set_liveness(id, Liveness::Alive, outputs);
        self.set_timer(id, due_ms);
        before == Liveness::Standby
    }

    pub(crate) fn next_timer_ms(&self) -> Option<u64> {
        self.timers.first().map(|(at_ms, _)| *at_ms)
    }

    pub(crate) fn timers(&self) -> usize {
        self.timers.len()
    }

    /// Whether something was noted since it was looked for faults.
    pub(crate) fn has_noted(&self) -> bool {
        !self.noted.is_empty()
    }

    pub(crate) fn take_timer(&mut self) -> Option<(u64, Due)> {
        self.timers.pop_first()
    }

    /// The timer of a worker went off, which was due at `due_ms`; whether the worker is on standby now.
    pub(crate) fn liveness_due(
        &mut self,
        id: NodeId,
        due_ms: u64,
        now_ms: u64,
        outputs: &mut Outputs,
    ) -> bool {
        let Some(worker) = self.workers.get_mut(&id) else { return false };
        worker.watch_timer_ms = None;
        let Some(watch) = &mut worker.watch else { return false };
        if let Some(rhythm) = self.rhythm
            && now_ms.saturating_sub(due_ms) > rhythm.pause_ms()
        {
            // Nobody drove this machine when the timer was due, so nobody can have been heard: a coordinator that slept
            // does not blame its workers.
            watch.excuse(now_ms);
        }
        let (suspect_at_ms, standby_at_ms) = (watch.suspect_at_ms(), watch.standby_at_ms());
        match worker.liveness {
            Liveness::Alive if suspect_at_ms > now_ms => self.set_timer(id, suspect_at_ms),
            Liveness::Suspect if standby_at_ms > now_ms => self.set_timer(id, standby_at_ms),
            Liveness::Alive => {
                self.set_liveness(id, Liveness::Suspect, outputs);
                self.set_timer(id, standby_at_ms.max(now_ms + 1));
            }
            Liveness::Suspect => {
                self.set_liveness(id, Liveness::Standby, outputs);
                return true;
            }
            Liveness::Standby => {}
        }
        false
    }

    /// A worker is away: it will say what it still computes when it is back.
    pub(crate) fn expect_inventory(&mut self, id: &NodeId) {
        if let Some(worker) = self.workers.get_mut(id) {
            worker.owes_inventory = true;
        }
    }

    /// Whether a worker that says what it computes owed that.
    pub(crate) fn take_inventory(&mut self, id: &NodeId) -> bool {
        self.workers.get_mut(id).is_some_and(|worker| mem::take(&mut worker.owes_inventory))
    }

    /// A worker is leased a replica.
    pub(crate) fn take_lease(&mut self, id: &NodeId, replica: ReplicaId, weight: Weight) {
        if let Some(worker) = self.workers.get_mut(id) {
            self.leased += usize::from(worker.take(replica, weight));
        }
    }

    /// A replica is over for a worker.
    pub(crate) fn end_lease(&mut self, id: &NodeId, replica: &ReplicaId, weight: Weight) {
        if let Some(worker) = self.workers.get_mut(id) {
            self.leased -= usize::from(worker.release(replica, weight));
            self.stirred.push(*id);
        }
    }

    /// What a worker is leased.
    pub(crate) fn leases(&self, id: &NodeId) -> Vec<ReplicaId> {
        self.workers.get(id).into_iter().flat_map(|worker| &worker.leases).copied().collect()
    }

    /// A worker is told of a verdict that it missed, and gets no new leases before it has acknowledged that.
    pub(crate) fn catch_up(&mut self, id: &NodeId, task: TaskKey) {
        if let Some(worker) = self.workers.get_mut(id) {
            worker.catching_up.insert(task);
            self.stirred.push(*id);
        }
    }

    /// A worker is not waited for any more because of a verdict that it missed.
    pub(crate) fn caught_up(&mut self, id: &NodeId, task: TaskKey) {
        if let Some(worker) = self.workers.get_mut(id)
            && worker.catching_up.remove(&task)
            && worker.catching_up.is_empty()
        {
            self.stirred.push(*id);
        }
    }

    pub(crate) fn note_ballot(&mut self, id: &NodeId, effect: Effect) {
        if let Some(worker) = self.workers.get_mut(id) {
            match effect {
                Effect::Counted => worker.ballots += 1,
                Effect::Equivocated => worker.equivocations += 1,
                Effect::Repeated => {}
            }
        }
    }

    pub(crate) fn note_dissent(&mut self, id: &NodeId) {
        if let Some(worker) = self.workers.get_mut(id) {
            worker.dissents += 1;
        }
    }

    /// A ballot tells how long a light task takes this worker.
    pub(crate) fn note_pace(&mut self, id: &NodeId, weight: Weight, compute_us: u64) {
        if let Some(worker) = self.workers.get_mut(id).filter(|_| weight == Weight::Light) {
            worker.note_pace(compute_us);
        }
    }

    /// A worker said that it has too little memory for a task.
    pub(crate) fn note_too_large(&mut self, id: &NodeId, task: TaskId) {
        if let Some(worker) = self.workers.get_mut(id) {
            worker.note_too_large(task);
        }
    }

    /// A verdict says something of an engine; `job` is none while a ledger is read, which has what followed from it.
    pub(crate) fn note_finding(
        &mut self,
        (worker, engine, finding): (NodeId, Engine, Finding),
        job: Option<JobId>,
    ) {
        self.standings.note(worker, engine, finding);
        if self.quarantines && job.is_some() {
            self.noted.insert((worker, job));
        }
    }

    /// The ledger was read: whoever is to be in quarantine and is not, because a crash came between, is looked at again.
    pub(crate) fn look_at_all(&mut self) {
        if self.quarantines {
            self.noted.extend(self.standings.iter().map(|(worker, _)| (*worker, None)));
        }
    }

    /// The next engine that is to be put in quarantine for what was noted.
    pub(crate) fn next_fault(&mut self) -> Option<Quarantined> {
        while let Some((worker, job)) = self.noted.first().copied() {
            let standing = self.standings.get(&worker);
            let fault = |engine| Some((engine, standing?.with(engine).fault()?));
            if let Some((engine, reason)) = ENGINES.into_iter().find_map(fault) {
                return Some(Quarantined { worker, engine, reason, job });
            }
            self.noted.pop_first();
        }
        None
    }

    /// An engine is in quarantine; whether it was open before.
    pub(crate) fn shut_out(
        &mut self,
        worker: NodeId,
        engine: Engine,
        reason: QuarantineReason,
        now_ms: u64,
    ) -> bool {
        self.end_quarantine(worker, engine);
        let until_ms = self.standings.quarantine(worker, engine, reason, now_ms);
        self.timers.insert((until_ms, Due::Quarantine(worker, engine)));
        self.take_standing(&worker)
    }

    /// An engine begins anew; whether it was in quarantine.
    pub(crate) fn end_quarantine(&mut self, worker: NodeId, engine: Engine) -> bool {
        let standing = self.standings.get(&worker);
        let Some(quarantine) = standing.and_then(|standing| standing.with(engine).quarantine) else {
            return false;
        };
        self.timers.remove(&(quarantine.until_ms, Due::Quarantine(worker, engine)));
        self.standings.readmit(worker, engine);
        self.take_standing(&worker)
    }

    /// The engines of a worker that are in quarantine.
    pub(crate) fn shut_engines(&self, worker: &NodeId) -> impl Iterator<Item = Engine> + use<> {
        let shut = self.standings.shut(worker);
        ENGINES.into_iter().filter(move |engine| shut.has(*engine))
    }

    fn take_standing(&mut self, id: &NodeId) -> bool {
        let shut = self.standings.shut(id);
        let is_changed = self.workers.get(id).is_some_and(|worker| worker.shut != shut);
        if is_changed {
            self.change(id, |worker| worker.shut = shut);
        }
        is_changed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WORKER: NodeId = NodeId([7; 32]);

    fn introduced() -> Vec<EngineIntroduction> {
        ENGINES.map(|engine| EngineIntroduction { engine, device: format!("{engine} device") }).to_vec()
    }

    fn joined(rhythm: Option<Rhythm>) -> Roster {
        let mut roster = Roster::new(rhythm, true);
        roster.join(WORKER, "alice".to_owned(), introduced(), (2, Abilities::default()), 0);
        roster
    }

    #[test]
    fn whoever_is_silent_is_suspect_then_on_standby_and_an_elector_again_once_it_is_heard() {
        let (mut roster, mut outputs) = (joined(Some(Rhythm::default())), Outputs::new());
        assert_eq!(roster.electors(), 1);
        let mut went_away = false;
        while !went_away {
            let (at_ms, due) = roster.take_timer().expect("a worker is watched until it is away");
            let Due::Liveness(id) = due else { panic!("nobody is in quarantine") };
            went_away = roster.liveness_due(id, at_ms, at_ms, &mut outputs);
        }
        assert_eq!((roster.electors(), roster.is_present(&WORKER)), (0, false));
        assert!(roster.hear(WORKER, 1_000_000, &mut outputs), "it was on standby");
        assert_eq!((roster.electors(), roster.is_present(&WORKER)), (1, true));
        let noted = outputs.iter().map(|output| match output {
            Output::Note { liveness, .. } => *liveness,
            other => panic!("{other:?} is no note"),
        });
        assert_eq!(noted.collect::<Vec<_>>(), [Liveness::Suspect, Liveness::Standby, Liveness::Alive]);
    }

    #[test]
    fn an_engine_that_equivocated_is_to_be_shut_out_once_and_a_worker_without_open_engines_is_no_elector() {
        let (mut roster, job) = (joined(None), Some(JobId([1; 16])));
        roster.note_finding((WORKER, Engine::Cpu, Finding::Equivocated), job);
        let mut shut = 0;
        while let Some(Quarantined { worker, engine, reason, job: found }) = roster.next_fault() {
            assert_eq!((worker, found), (WORKER, job));
            assert!(roster.shut_out(worker, engine, reason, 0));
            shut += 1;
        }
        assert_eq!((shut, roster.electors()), (2, 0), "whoever runs it has both engines");
        let Some((_, Due::Quarantine(worker, engine))) = roster.take_timer() else {
            panic!("a quarantine ends by itself")
        };
        assert!(roster.end_quarantine(worker, engine));
        assert_eq!((roster.electors(), roster.shut_engines(&WORKER).count()), (1, 1));
    }

    #[test]
    fn beyond_the_bound_only_those_are_known_who_are_here_or_owed_something() {
        let mut roster = joined(None);
        let (owed, gone) = (NodeId([1; 32]), NodeId([2; 32]));
        for id in [owed, gone] {
            roster.enrol(id, "bob".to_owned(), introduced());
        }
        roster.forget_absent(4, |id| *id == owed);
        assert_eq!(roster.len(), 3, "there is room");
        roster.forget_absent(3, |id| *id == owed);
        assert!(roster.get(&gone).is_none() && roster.get(&owed).is_some() && roster.is_present(&WORKER));
    }
}
