//! Holds the leader's view of one worker (operator, engines, liveness and leases) and computes its free
//! capacity.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use job::task::Weight;
use record::state::standings::{QuarantinedEngines, Standing};
use wire::{
    ballot::ReplicaId, capability::Capabilities, domain::Engine, ids::TaskId, limits::SLOTS_MAX,
    message::EngineIntroduction, status::Liveness,
};

use super::{
    cards::{CardSlots, takes_card_slot, takes_shared_slot},
    failures::FailureRecord,
    units::NamedUnits,
};
use crate::{
    input::{TaskKey, TaskTerms},
    liveness::FailureDetector,
    tally::MemoryLack,
};

/// The maximum number of light leases per slot. One heavy lease fills a slot.
pub(crate) const LIGHT_PER_HEAVY: u32 = 64;
/// Each slot gets enough light leases for this much work, at the pace of the worker's recent ballots.
const LIGHT_AHEAD_US: u64 = 2_000_000;
/// The minimum number of light leases per slot, so that one task runs while the next is in transit. A worker
/// whose slots are all taken by heavy tasks still has capacity for this many.
const LIGHT_MIN: u32 = 2;
/// The compute time up to which a task is quick, that is, cheaper than its messages. A worker gets extra
/// leases for quick tasks, so that it computes one frame while the coordinator counts another.
const QUICK_US: u64 = 50;
/// A worker with one slot then has leases for two full frames.
const EXTRA_LEASES_MAX: u32 = 192;
/// The number of quick ballots after which extra leases start. A short job would gain nothing from them.
const BALLOTS_BEFORE_EXTRA: u32 = 256;
/// The number of quick ballots that earn one extra lease. Workers that got many extra leases at once would
/// share the same run of tasks.
const BALLOTS_PER_EXTRA: u32 = 16;
/// The minimum capacity for light questions, in addition to the slots.
const QUESTIONS_MIN: u32 = 8;

/// The maximum number of tasks that are remembered as too large for a worker. If one is evicted, the worker
/// declines it again.
const TOO_LARGE_MAX: usize = 4096;

fn devices(engines: Vec<EngineIntroduction>) -> Vec<(Engine, Arc<str>)> {
    engines.into_iter().map(|introduced| (introduced.engine, introduced.device.into())).collect()
}

/// The time since which a worker is disconnected or on standby.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Absence {
    pub(crate) since_ms: u64,
    /// Whether the worker has said goodbye.
    pub(crate) is_orderly: bool,
}

/// A worker, connected or not.
#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(crate) struct Worker {
    pub(crate) operator: Arc<str>,
    /// Each engine with its device.
    pub(crate) engines: Vec<(Engine, Arc<str>)>,
    pub(crate) connected: bool,
    pub(crate) liveness: Liveness,
    pub(crate) quarantined: QuarantinedEngines,
    pub(crate) units: NamedUnits,
    /// `None` while the worker is disconnected, or if failure detection is off.
    pub(crate) detector: Option<FailureDetector>,
    /// The deadline of the liveness timer.
    pub(crate) liveness_timer_ms: Option<u64>,
    /// `None` while the worker is present.
    pub(crate) absence: Option<Absence>,
    /// Whether the worker has connected to this leader.
    pub(crate) has_joined: bool,
    /// The number of the worker's process, if it names one.
    pub(crate) process: Option<u64>,
    /// Whether the worker can be asked for rarer heartbeats.
    pub(super) follows_pace: bool,
    /// The interrupted replicas that the worker gets again when it is back.
    pub(super) claims: BTreeSet<ReplicaId>,
    /// The tasks in which the worker has given up a seat with a ticket. Some may be closed by now.
    pub(super) forfeits: Vec<TaskKey>,
    pub(crate) failures: FailureRecord,
    /// Tasks whose correction was resent and is not acknowledged yet. The worker gets no new leases until
    /// this set is empty.
    pub(crate) catching_up: BTreeSet<TaskKey>,
    pub(crate) leases: BTreeSet<ReplicaId>,
    /// Tasks that the worker has declined for lack of memory since it last joined.
    pub(crate) too_large: BTreeMap<TaskId, MemoryLack>,
    pub(crate) capabilities: Capabilities,
    /// The slots of the threads.
    slots: u32,
    pub(crate) card_slots: CardSlots,
    /// The number of leases of each weight.
    heavy: u32,
    light: u32,
    questions: u32,
    /// How many light leases fill a slot at the worker's pace.
    light_per_slot: u32,
    /// A draining worker gets no new leases.
    pub(crate) is_draining: bool,
    /// Set while its owner has paused the worker. It stays set after a disconnection.
    pub(super) paused_since_ms: Option<u64>,
    /// The moving average of the compute time of light tasks. `None` before the first such ballot.
    pace_us: Option<u64>,
    /// Determines the number of extra leases. A quick ballot adds one, and a slower ballot subtracts the
    /// equivalent of one extra lease.
    quick_ballots: u32,
}

/// A summary of a worker's status and voting history.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WorkerRecord {
    pub connected: bool,
    pub liveness: Liveness,
    /// A draining worker gets no new leases.
    pub draining: bool,
    /// Whether the worker is connected, and its owner has paused it.
    pub paused: bool,
    pub leases: u64,
    /// Ballots counted.
    pub ballots: u64,
    /// Ballots against an accepted digest.
    pub dissents: u64,
    /// How often the worker cast two different ballots for one replica.
    pub equivocations: u64,
}

/// An exponential moving average in which the new value has weight 1/8.
pub(crate) fn smoothed(before: u64, now: u64) -> u64 {
    before - before / 8 + now / 8
}

impl Worker {
    /// A placeholder for a worker that has never connected.
    pub(super) fn unknown() -> Self {
        Self {
            operator: "".into(),
            engines: Vec::new(),
            connected: false,
            liveness: Liveness::Standby,
            quarantined: QuarantinedEngines::default(),
            units: NamedUnits::default(),
            detector: None,
            liveness_timer_ms: None,
            absence: Some(Absence { since_ms: 0, is_orderly: true }),
            has_joined: false,
            process: None,
            follows_pace: false,
            claims: BTreeSet::new(),
            forfeits: Vec::new(),
            failures: FailureRecord::default(),
            catching_up: BTreeSet::new(),
            leases: BTreeSet::new(),
            too_large: BTreeMap::new(),
            capabilities: Capabilities::default(),
            slots: 1,
            card_slots: CardSlots::default(),
            heavy: 0,
            questions: 0,
            light_per_slot: LIGHT_PER_HEAVY,
            is_draining: false,
            paused_since_ms: None,
            light: 0,
            pace_us: None,
            quick_ballots: 0,
        }
    }

    pub(super) fn introduce(&mut self, operator: String, engines: Vec<EngineIntroduction>, slots: u32) {
        self.operator = operator.into();
        self.engines = devices(engines);
        self.slots = slots.clamp(1, SLOTS_MAX);
        self.too_large.clear();
    }

    /// Gives a slot to each card that is in service and outside quarantine. A worker that names no cards has none.
    pub(super) fn count_card_slots(&mut self) {
        let in_service = self.usable_engines().filter(|(engine, _)| *engine == Engine::Gpu).count();
        self.card_slots.total = in_service.min(self.units.usable(Engine::Gpu).count());
    }

    pub(super) fn note_too_large(&mut self, task: TaskId, lack: MemoryLack) {
        if self.too_large.len() >= TOO_LARGE_MAX {
            self.too_large.pop_first();
        }
        self.too_large.insert(task, lack);
    }

    pub(crate) fn is_present(&self) -> bool {
        self.connected && self.liveness != Liveness::Standby
    }

    pub(crate) fn is_alive(&self) -> bool {
        self.connected && self.liveness == Liveness::Alive
    }

    pub(crate) fn is_paused(&self) -> bool {
        self.paused_since_ms.is_some()
    }

    /// A pause that goes on keeps its beginning.
    pub(super) fn set_paused(&mut self, is_paused: bool, now_ms: u64) {
        self.paused_since_ms = is_paused.then(|| self.paused_since_ms.unwrap_or(now_ms));
    }

    /// Returns whether the worker is draining or paused.
    pub(crate) fn is_off_duty(&self) -> bool {
        self.is_draining || self.is_paused()
    }

    /// The time since which the worker is absent or paused.
    pub(crate) fn away_since_ms(&self) -> Option<u64> {
        self.absence.map(|absence| absence.since_ms).or(self.paused_since_ms)
    }

    pub(crate) fn has_device(&self, engine: Engine, device: &str) -> bool {
        self.engines.iter().any(|(own, on)| *own == engine && **on == *device)
    }

    /// Returns whether an engine is in quarantine, or all of its units are.
    pub(crate) fn is_quarantined(&self, engine: Engine) -> bool {
        self.quarantined.contains(engine) || self.units.is_exhausted(engine)
    }

    /// The engines that are not quarantined.
    pub(crate) fn usable_engines(&self) -> impl Iterator<Item = &(Engine, Arc<str>)> {
        self.engines.iter().filter(|(engine, _)| !self.is_quarantined(*engine))
    }

    /// Returns whether the worker can vote: it is alive, is neither off duty nor resting, and has an engine
    /// outside quarantine.
    pub(crate) fn is_elector(&self) -> bool {
        self.is_alive()
            && !self.is_off_duty()
            && !self.failures.is_resting()
            && self.usable_engines().next().is_some()
    }

    /// Returns whether the worker may get new leases: it is an elector and has acknowledged the corrections
    /// that it missed.
    pub(crate) fn takes_leases(&self) -> bool {
        self.is_elector() && self.catching_up.is_empty()
    }

    /// Returns whether some task of this weight may be leased to the worker now.
    pub(crate) fn has_capacity(&self, weight: Weight) -> bool {
        self.has_any_slot(weight, weight == Weight::Heavy)
    }

    fn has_any_slot(&self, weight: Weight, counts_cards: bool) -> bool {
        let has_card_slot = || self.card_slots.has_free() || self.card_slots.has_free_shared();
        (self.fits(weight) || counts_cards && has_card_slot()) && self.takes_leases()
    }

    /// Returns whether a task may be leased to the worker now. `engine` would compute it, and is `None` for an audit.
    pub(crate) fn has_slot(&self, terms: &TaskTerms, engine: Option<Engine>) -> bool {
        let fits_card = |engine| {
            (takes_card_slot(terms, engine) && self.card_slots.has_free())
                || (takes_shared_slot(terms, engine) && self.card_slots.has_free_shared())
        };
        (self.fits(terms.weight) || engine.is_some_and(fits_card)) && self.takes_leases()
    }

    /// Returns whether the worker may take a task from the queue for this weight. The queue of light tasks has the heavy
    /// ones too, and a free card can take one while light tasks fill the threads.
    pub(crate) fn serves_queue(&self, weight: Weight) -> bool {
        self.has_any_slot(weight, weight != Weight::Question)
    }

    pub(crate) fn has_heavy_lease(&self) -> bool {
        self.heavy > 0
    }

    pub(crate) fn has_any_capacity(&self) -> bool {
        self.free_weights().next().is_some()
    }

    /// The weights for which the worker has free capacity.
    pub(crate) fn free_weights(&self) -> impl Iterator<Item = Weight> {
        [Weight::Question, Weight::Light, Weight::Heavy]
            .into_iter()
            .filter(|weight| self.has_capacity(*weight))
    }

    /// A heavy task may take a slot as soon as one light task leaves it. If it waited for all of them, a job
    /// of light tasks would never release the slot.
    fn fits(&self, weight: Weight) -> bool {
        let free_slots = self.slots.saturating_sub(self.heavy.saturating_sub(self.card_slots.taken()));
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

    /// Updates the worker's capacity from the compute time of a light task.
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

    /// Adds a lease. Returns whether it is new.
    pub(super) fn add_lease(&mut self, replica: ReplicaId, weight: Weight) -> bool {
        let is_new = self.leases.insert(replica);
        if is_new {
            *self.count_of(weight) += 1;
        }
        is_new
    }

    /// Removes a lease. Returns whether the worker held it.
    pub(super) fn remove_lease(&mut self, replica: &ReplicaId, weight: Weight) -> bool {
        let was_leased = self.leases.remove(replica);
        if was_leased {
            self.card_slots.leases.remove(replica);
            self.card_slots.shared_leases.remove(replica);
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
            paused: self.connected && self.is_paused(),
            leases: self.leases.len() as u64,
            ballots: standing.ballots + open_ballots,
            dissents: standing.dissents,
            equivocations: standing.equivocations(),
        }
    }
}
