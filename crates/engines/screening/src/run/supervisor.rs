//! Starts a thread for each unit, keeps the time, and ends the screening whatever the units do.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex},
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use job::{
    drill::PlantedFault,
    screening::{MachineReport, UntestedPart},
};
use wire::{
    topology::CoreTopology,
    unit::{Unit, UnitIdentity},
};

use super::{
    account::{UnitAccount, milliseconds},
    closing::{self, ScreeningEnd},
    orders::{ScreeningPhase, ScreeningState},
    processor::{LocalProcessor, ScreenedProcessor, untested_cores},
    request::{CardOpener, ScreeningProgress, ScreeningRequest, ScreeningSignals},
    siblings::UnitIndex,
    unit_thread::{SharedScreening, UnitThread},
};

/// How often the supervisor reads the signals, and wakes the units that have work.
const TICK: Duration = Duration::from_millis(10);
const TICK_WHILE_YIELDING: Duration = Duration::from_millis(100);
/// If two ticks are further apart, the process was stopped or starved.
const TICK_GAP_MAX: Duration = Duration::from_secs(1);
/// How long a cancelled screening waits for the rounds that are running.
const GRACE_AFTER_CANCEL: Duration = Duration::from_secs(1);
/// The part of the grace that is kept for writing the report.
const CLOSING_TIME: Duration = Duration::from_millis(50);
/// A screening repeats a cycle of at most this length: all units at once, and then each alone.
const CYCLE_MAX: Duration = Duration::from_secs(20);
/// The units take turns alone for one of this many parts of a cycle.
const PARTS_OF_CYCLE: u32 = 4;
/// The shortest turn alone. The units that get none in a cycle are the first in the next.
const TURN_MIN: Duration = Duration::from_millis(50);
/// The number of cores that compute the references if only cards are tested. Two can confirm each other.
const HELPERS: usize = 2;

/// Screens this machine. Returns within the request's duration and grace, and leaves behind the thread of a unit that
/// hangs.
#[must_use]
pub fn run(request: ScreeningRequest, signals: &ScreeningSignals) -> MachineReport {
    run_on(Arc::new(LocalProcessor), request, signals)
}

/// Like [`run`], with the cores of `processor`.
#[must_use]
pub fn run_on(
    processor: Arc<dyn ScreenedProcessor>,
    mut request: ScreeningRequest,
    signals: &ScreeningSignals,
) -> MachineReport {
    let started = Instant::now();
    let allowed = processor.allowed_cores();
    let can_pin = !allowed.is_empty();
    let mut untested = std::mem::take(&mut request.untested);
    untested.extend(processor.withheld());
    let unasked: Vec<u16> = allowed.iter().copied().filter(|core| !request.cores.contains(core)).collect();
    untested.extend(untested_cores(&unasked, "the screening was not asked for them"));
    let topology = processor.topology();
    let quota = processor.quota();
    let (accounts, openers) = list_units(&processor, &allowed, &topology, &mut request);
    let cores: Vec<Option<u16>> = accounts.iter().map(UnitAccount::core).collect();
    let state = ScreeningState::new(accounts, request.seed, request.selection.clone(), &topology);
    let shared = Arc::new(SharedScreening {
        state: Mutex::new(state),
        started,
        seed: request.seed,
        is_idle: request.is_idle,
        processor,
        can_pin,
    });
    let spawn = |(unit, open): (UnitIndex, CardOpener)| {
        let work = UnitThread::new(shared.clone(), unit, cores[unit], open);
        let thread = thread::Builder::new().name("screening".to_owned()).spawn(move || {
            system::priority::mark_computing_thread();
            work.run();
        });
        thread.map_err(|error| shared.lock().give_up(unit, format!("its thread cannot start: {error}"))).ok()
    };
    let threads = openers.into_iter().enumerate().map(spawn).collect();
    let mut supervisor = ScreeningSupervisor {
        shared: &shared,
        threads,
        request: &request,
        signals,
        now: Duration::ZERO,
        screened: Duration::ZERO,
        deadline: request.duration.saturating_add(request.grace),
        is_finishing: false,
    };
    let end = supervisor.supervise();
    let closed = closing::close(&mut shared.lock(), end, can_pin, quota);
    supervisor.wait_for_threads();
    untested.extend(closed.untested);
    if let Some(round) = request.selection.round {
        untested.push(UntestedPart { part: format!("all rounds but {round}"), reason: "--round".to_owned() });
    }
    let rest = request.duration.saturating_sub(supervisor.now);
    if end == ScreeningEnd::Cancelled && !rest.is_zero() {
        let rest = humantime::format_duration(Duration::from_secs(rest.as_secs().saturating_add(1)));
        untested.push(UntestedPart { part: format!("the last {rest}"), reason: "interrupted".to_owned() });
    }
    MachineReport {
        seed: request.seed,
        elapsed_ms: milliseconds(supervisor.screened),
        cpu: shared.processor.model(),
        units: closed.units,
        untested,
        workload: None,
    }
}

/// Returns the units in ascending order, and what opens each.
fn list_units(
    processor: &Arc<dyn ScreenedProcessor>,
    allowed: &[u16],
    topology: &CoreTopology,
    request: &mut ScreeningRequest,
) -> (Vec<UnitAccount>, Vec<CardOpener>) {
    let mut cores = request.cores.clone();
    let are_helpers = cores.is_empty() && !allowed.is_empty();
    if are_helpers {
        let mut seen = BTreeSet::new();
        let separate = allowed.iter().filter(|core| seen.insert(topology.physical(Unit::Core(**core))));
        cores.extend(separate.take(if request.cards.is_empty() { 0 } else { HELPERS }));
    } else if cores.is_empty() {
        cores.extend((0..).take(std::thread::available_parallelism().map_or(1, usize::from)));
    }
    cores.sort_unstable();
    cores.dedup();
    let mut accounts = Vec::new();
    let mut openers: Vec<CardOpener> = Vec::new();
    for unit in cores.into_iter().map(Unit::Core) {
        let processor = processor.clone();
        // Of threads that are not pinned, the first takes the fault.
        let is_struck = |fault: &PlantedFault| {
            if allowed.is_empty() {
                accounts.is_empty() && fault.strikes(Unit::Cpu)
            } else {
                fault.strikes(unit)
            }
        };
        let planted = request.planted.filter(is_struck);
        accounts.push(UnitAccount::new(UnitIdentity { unit, card: None }, are_helpers));
        openers.push(Box::new(move || Ok(processor.tester(planted))));
    }
    request.cards.sort_by_key(|card| card.identity.unit);
    for card in request.cards.drain(..) {
        accounts.push(UnitAccount::new(card.identity, false));
        openers.push(card.open);
    }
    for account in &mut accounts {
        account.is_known_faulty =
            request.known_faulty.iter().any(|held| topology.share_hardware(*held, account.identity.unit));
    }
    (accounts, openers)
}

struct ScreeningSupervisor<'a> {
    shared: &'a SharedScreening,
    /// For each unit, unless it could not start.
    threads: Vec<Option<JoinHandle<()>>>,
    request: &'a ScreeningRequest,
    signals: &'a ScreeningSignals,
    /// The time of the last tick.
    now: Duration,
    /// The time so far without the time yielded or stopped.
    screened: Duration,
    /// The end of the grace.
    deadline: Duration,
    is_finishing: bool,
}

impl ScreeningSupervisor<'_> {
    /// Steers the units until they are done, or the grace is over.
    fn supervise(&mut self) -> ScreeningEnd {
        loop {
            let mut state = self.shared.lock();
            let now = self.shared.started.elapsed();
            if !matches!(state.phase, ScreeningPhase::Yielding | ScreeningPhase::FinishingInquiries) {
                self.screened += time_screened(now.saturating_sub(self.now));
            }
            self.now = now;
            state.advance(now);
            state.phase = self.phase(&state);
            self.signals.set_progress(ScreeningProgress {
                rounds: state.runs,
                failed_units: state.units.failed.len(),
            });
            let has_work = |unit: &UnitIndex| state.next_order(*unit, now).is_some();
            let called: Vec<UnitIndex> = (0..self.threads.len()).filter(has_work).collect();
            let is_ending = self.is_finishing || state.phase == ScreeningPhase::Over;
            let is_done = is_ending && called.is_empty() && !state.is_anyone_working();
            if is_done || self.is_overdue() {
                let end = match state.phase {
                    ScreeningPhase::Over => ScreeningEnd::Cancelled,
                    ScreeningPhase::FinishingInquiries => ScreeningEnd::Yielded,
                    _ => ScreeningEnd::Finished,
                };
                state.phase = ScreeningPhase::Over;
                return end;
            }
            let tick = if state.phase == ScreeningPhase::Yielding { TICK_WHILE_YIELDING } else { TICK };
            drop(state);
            for thread in called.into_iter().filter_map(|unit| self.threads[unit].as_ref()) {
                thread.thread().unpark();
            }
            thread::sleep(tick.min(self.deadline.saturating_sub(now + CLOSING_TIME)));
        }
    }

    fn is_overdue(&self) -> bool {
        self.shared.started.elapsed() + CLOSING_TIME >= self.deadline
    }

    fn phase(&mut self, state: &ScreeningState) -> ScreeningPhase {
        if self.signals.is_cancelled() {
            self.deadline = self.deadline.min(self.now + GRACE_AFTER_CANCEL);
            return ScreeningPhase::Over;
        }
        let units = state.tested_units();
        self.is_finishing |= self.signals.is_finishing()
            || self.now >= self.request.duration
            || units.is_empty()
            || (self.request.is_idle && state.has_new_fault());
        if self.is_finishing {
            self.deadline = self.deadline.min(self.now.saturating_add(self.request.grace));
        }
        match (self.is_finishing, self.signals.is_yielding()) {
            (true, true) => ScreeningPhase::FinishingInquiries,
            (true, false) => ScreeningPhase::Finishing,
            (false, true) => ScreeningPhase::Yielding,
            (false, false) => turn_at(self.screened, self.request.duration.min(CYCLE_MAX), units.len())
                .map_or(ScreeningPhase::Together, |turn| ScreeningPhase::Alone(units[turn])),
        }
    }

    /// Waits until the threads have closed their units, because a driver may crash if the process exits under it.
    fn wait_for_threads(&self) {
        let threads = || self.threads.iter().flatten();
        threads().for_each(|thread| thread.thread().unpark());
        while !threads().all(JoinHandle::is_finished) && !self.is_overdue() {
            thread::sleep(TICK);
        }
    }
}

/// Returns how much of the time between two ticks counts as screened.
fn time_screened(gap: Duration) -> Duration {
    if gap > TICK_GAP_MAX { Duration::ZERO } else { gap }
}

/// Returns which of `units` runs alone at a time, or `None` if all run.
fn turn_at(time: Duration, cycle: Duration, units: usize) -> Option<usize> {
    let alone_ns = (cycle / PARTS_OF_CYCLE).as_nanos();
    let turns = (alone_ns / TURN_MIN.as_nanos()).min(units as u128);
    if turns == 0 || units < 2 {
        return None;
    }
    let cycles = time.as_nanos() / cycle.as_nanos();
    let into_turns_ns = (time.as_nanos() % cycle.as_nanos()).checked_sub(cycle.as_nanos() - alone_ns)?;
    usize::try_from((cycles * turns + into_turns_ns * turns / alone_ns) % units as u128).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn turns(seconds: u64, units: usize) -> Vec<usize> {
        let cycle = Duration::from_secs(seconds).min(CYCLE_MAX);
        let times = (0..seconds * 100).map(|tick| Duration::from_millis(tick * 10));
        let mut turns: Vec<usize> = times.filter_map(|time| turn_at(time, cycle, units)).collect();
        turns.dedup();
        turns
    }

    #[test]
    fn the_time_in_which_the_process_was_stopped_is_not_screened() {
        assert_eq!(time_screened(3 * TICK), 3 * TICK);
        assert_eq!(time_screened(Duration::from_secs(4)), Duration::ZERO);
    }

    #[test]
    fn units_take_turns_as_far_as_the_time_allows() {
        assert_eq!(turns(2, 3), [0, 1, 2]);
        assert_eq!(turns(2, 256), (0..10).collect::<Vec<_>>());
        assert_eq!(turns(60, 256)[..256], (0..256).collect::<Vec<_>>());
        assert!(turns(2, 1).is_empty());
    }
}
