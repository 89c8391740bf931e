//! What is known of a worker: who runs it, what it computes with, how much it can take and has taken.

use std::{collections::BTreeSet, sync::Arc};

use job::task::Weight;
use record::state::standings::{Shut, Standing};
use wire::{
    ballot::ReplicaId, domain::Engine, limits::SLOTS_MAX, message::EngineIntroduction, names::TaskId,
    status::Liveness,
};

use crate::{
    input::{Abilities, TaskKey},
    liveness::Watch,
};

/// How many light tasks weigh as much as a heavy one.
const LIGHT_PER_HEAVY: u32 = 64;
/// A worker is leased as many light tasks as it computes in so many microseconds, by its last ballots.
const LIGHT_AHEAD_US: u64 = 2_000_000;
/// The fewest light leases for a slot, so that one is computed while the next travels. A worker whose slots are all taken
/// by heavy tasks still has room for this many.
const LIGHT_MIN: u32 = 2;
/// Tasks this quick take less time than their messages. A worker gets extra leases of them, so that it computes one frame while
/// the coordinator counts another.
const QUICK_US: u64 = 50;
const EXTRA_LEASES_MAX: u32 = 64;
/// A short job gains nothing from them.
const BALLOTS_BEFORE_EXTRA: u32 = 256;
/// Extra leases come one at a time. Workers that got many at once would share the same run of tasks.
const BALLOTS_PER_EXTRA: u32 = 16;
/// The fewest places for light questions. They come on top of the slots.
const QUESTIONS_MIN: u32 = 8;

/// For how many tasks it is known that a worker has too little memory; of one that is forgotten, it says so again.
const TOO_LARGE_MAX: usize = 4096;

fn devices(engines: Vec<EngineIntroduction>) -> Vec<(Engine, Arc<str>)> {
    engines.into_iter().map(|introduced| (introduced.engine, introduced.device.into())).collect()
}

/// A worker, connected or not.
#[derive(Debug)]
pub(crate) struct Worker {
    pub(crate) operator: Arc<str>,
    /// What it computes with, and on which device.
    pub(crate) engines: Vec<(Engine, Arc<str>)>,
    pub(crate) connected: bool,
    pub(crate) liveness: Liveness,
    /// Which of its engines are in quarantine.
    pub(crate) shut: Shut,
    /// How it is usually heard, while it is connected and where liveness is watched.
    pub(crate) watch: Option<Watch>,
    /// When the timer that looks after its liveness goes off.
    pub(crate) watch_timer_ms: Option<u64>,
    /// It was on standby and has not said since what it still computes.
    pub(crate) owes_inventory: bool,
    /// Verdicts that it missed and was told, and has not acknowledged: they come before new leases.
    pub(crate) catching_up: BTreeSet<TaskKey>,
    /// Replicas under lease.
    pub(crate) leases: BTreeSet<ReplicaId>,
    /// Tasks for which it has too little memory, as it said since it joined last.
    pub(crate) too_large: BTreeSet<TaskId>,
    pub(crate) abilities: Abilities,
    slots: u32,
    /// Its leases, counted by weight.
    heavy: u32,
    light: u32,
    questions: u32,
    /// How many light leases fill a slot at its pace.
    light_per_slot: u32,
    /// Whether it gets no new leases.
    pub(crate) is_draining: bool,
    /// How long light tasks take it, in microseconds, once a ballot has told.
    pace_us: Option<u64>,
    /// Each quick ballot adds one, and each slower one takes an extra lease away.
    quick_ballots: u32,
}

/// What a worker's record says.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WorkerRecord {
    /// Whether it is connected.
    pub connected: bool,
    /// Whether it is heard.
    pub liveness: Liveness,
    /// Whether it gets no new leases.
    pub draining: bool,
    /// Replicas under lease.
    pub leases: u64,
    /// Ballots counted.
    pub ballots: u64,
    /// Of those, against an accepted digest.
    pub dissents: u64,
    /// Two different ballots for one replica.
    pub equivocations: u64,
}

/// An average in which the last few values count most.
pub(crate) fn smoothed(before: u64, now: u64) -> u64 {
    before - before / 8 + now / 8
}

impl Worker {
    /// One that was never here.
    pub(super) fn unknown() -> Self {
        Self {
            operator: "".into(),
            engines: Vec::new(),
            connected: false,
            liveness: Liveness::Standby,
            shut: Shut::default(),
            watch: None,
            watch_timer_ms: None,
            owes_inventory: false,
            catching_up: BTreeSet::new(),
            leases: BTreeSet::new(),
            too_large: BTreeSet::new(),
            abilities: Abilities { answers: 1, programs: 0 },
            slots: 1,
            heavy: 0,
            questions: 0,
            light_per_slot: LIGHT_PER_HEAVY,
            is_draining: false,
            light: 0,
            pace_us: None,
            quick_ballots: 0,
        }
    }

    /// It says who runs it, what it computes with, and how much at once.
    pub(super) fn introduce(&mut self, operator: String, engines: Vec<EngineIntroduction>, slots: u32) {
        self.operator = operator.into();
        self.engines = devices(engines);
        self.slots = slots.clamp(1, SLOTS_MAX);
        self.too_large.clear();
    }

    /// It said that it has too little memory for a task.
    pub(super) fn note_too_large(&mut self, task: TaskId) {
        if self.too_large.len() >= TOO_LARGE_MAX {
            self.too_large.pop_first();
        }
        self.too_large.insert(task);
    }

    /// Whether it is there, as far as anybody knows: connected and not on standby.
    pub(crate) fn is_present(&self) -> bool {
        self.connected && self.liveness != Liveness::Standby
    }

    /// Whether it is heard as it should be.
    pub(crate) fn is_alive(&self) -> bool {
        self.connected && self.liveness == Liveness::Alive
    }

    /// Whether it has this engine on this device.
    pub(crate) fn has_device(&self, engine: Engine, device: &str) -> bool {
        self.engines.iter().any(|(own, on)| *own == engine && **on == *device)
    }

    /// The engines that get leases.
    pub(crate) fn open_engines(&self) -> impl Iterator<Item = &(Engine, Arc<str>)> {
        self.engines.iter().filter(|(engine, _)| !self.shut.has(*engine))
    }

    /// Whether it belongs to electorates: it is alive, does not drain, and has an engine outside quarantine.
    pub(crate) fn is_elector(&self) -> bool {
        self.is_alive() && !self.is_draining && self.open_engines().next().is_some()
    }

    /// Whether it is asked at all: it is an elector, and knows every verdict that it missed.
    pub(crate) fn takes_leases(&self) -> bool {
        self.is_elector() && self.catching_up.is_empty()
    }

    /// Whether a task of this weight may be leased to it now.
    pub(crate) fn has_room(&self, weight: Weight) -> bool {
        self.fits(weight) && self.takes_leases()
    }

    pub(crate) fn has_heavy_lease(&self) -> bool {
        self.heavy > 0
    }

    pub(crate) fn has_any_room(&self) -> bool {
        self.room().next().is_some()
    }

    /// The weights for which it has room.
    pub(crate) fn room(&self) -> impl Iterator<Item = Weight> {
        [Weight::Question, Weight::Light, Weight::Heavy].into_iter().filter(|weight| self.has_room(*weight))
    }

    /// A heavy task may take a slot as soon as one light task leaves it. If it waited for all of them, a job of light tasks
    /// would never give the slot up.
    fn fits(&self, weight: Weight) -> bool {
        let free_slots = self.slots.saturating_sub(self.heavy);
        let may_have_extra = free_slots > 0 && self.light_per_slot == LIGHT_PER_HEAVY;
        let extra = if may_have_extra {
            self.quick_ballots.saturating_sub(BALLOTS_BEFORE_EXTRA) / BALLOTS_PER_EXTRA
        } else {
            0
        };
        let light_max = free_slots * self.light_per_slot + extra;
        match weight {
            Weight::Question => self.questions < QUESTIONS_MIN.max(self.slots * LIGHT_MIN),
            Weight::Light => self.light < light_max.max(LIGHT_MIN),
            Weight::Heavy => self.light < light_max,
        }
    }

    fn count_of(&mut self, weight: Weight) -> &mut u32 {
        match weight {
            Weight::Question => &mut self.questions,
            Weight::Light => &mut self.light,
            Weight::Heavy => &mut self.heavy,
        }
    }

    /// A light task took it so long.
    pub(super) fn note_pace(&mut self, compute_us: u64) {
        let pace_us = smoothed(self.pace_us.unwrap_or(compute_us), compute_us);
        self.pace_us = Some(pace_us);
        self.quick_ballots = if compute_us <= QUICK_US {
            (self.quick_ballots + 1).min(BALLOTS_BEFORE_EXTRA + EXTRA_LEASES_MAX * BALLOTS_PER_EXTRA)
        } else {
            self.quick_ballots.saturating_sub(BALLOTS_PER_EXTRA)
        };
        let ahead = u32::try_from(LIGHT_AHEAD_US / pace_us.max(1)).unwrap_or(u32::MAX);
        self.light_per_slot = ahead.clamp(LIGHT_MIN, LIGHT_PER_HEAVY);
    }

    /// It is leased a replica; whether it was not before.
    pub(super) fn take(&mut self, replica: ReplicaId, weight: Weight) -> bool {
        let is_new = self.leases.insert(replica);
        if is_new {
            *self.count_of(weight) += 1;
        }
        is_new
    }

    /// A replica is over for it; whether it was leased that.
    pub(super) fn release(&mut self, replica: &ReplicaId, weight: Weight) -> bool {
        let was_leased = self.leases.remove(replica);
        if was_leased {
            let count = self.count_of(weight);
            *count = count.saturating_sub(1);
        }
        was_leased
    }

    pub(crate) fn record(&self, standing: &Standing, open_ballots: u64) -> WorkerRecord {
        WorkerRecord {
            connected: self.connected,
            liveness: self.liveness,
            draining: self.is_draining,
            leases: self.leases.len() as u64,
            ballots: standing.ballots + open_ballots,
            dissents: standing.dissents,
            equivocations: standing.equivocations(),
        }
    }
}
