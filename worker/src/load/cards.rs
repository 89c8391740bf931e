//! Measures the share of the time in which each card has a task, and says why an idle card has none.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use wire::{load::CardLoad, unit::Unit};

use super::window::{BusyWindow, WINDOW, permille};
use crate::machine::gpus::Gpus;

/// Where some work runs, and why, if that is no card. The first that applies explains an idle card.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum WorkRoute {
    Screening,
    Declined,
    CoresSooner,
    LeasedForCores,
    NoKernel,
    Card(Unit),
    Audit,
    Short,
}

impl WorkRoute {
    fn idle_reason(self) -> &'static str {
        match self {
            Self::Screening => "the worker runs a screening, whose tests do not count as tasks",
            Self::Declined => "it could not compute a task of the running job",
            Self::CoresSooner => "the cores are expected to end the running tasks sooner",
            Self::LeasedForCores => "the vote has asked this worker for ballots of its CPU",
            Self::NoKernel => "no kernel computes tasks of this kind or size",
            Self::Card(_) => "the worker's other cards have all its tasks",
            Self::Audit => "the cores run the worker's audits",
            Self::Short => "the running tasks are too short for a card",
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct CardMeter(Mutex<BTreeMap<WorkRoute, RouteUse>>);

#[derive(Debug)]
struct RouteUse {
    tasks: u32,
    /// When `tasks` last changed.
    changed_at: Instant,
    /// The time up to then in which there was a task.
    busy: Duration,
    window: BusyWindow,
}

impl RouteUse {
    fn new(now: Instant) -> Self {
        let mut window = BusyWindow::default();
        // The route was idle until now.
        window.read(Duration::ZERO, now.checked_sub(WINDOW).unwrap_or(now));
        Self { tasks: 0, changed_at: now, busy: Duration::ZERO, window }
    }

    fn busy_until(&self, now: Instant) -> Duration {
        if self.tasks == 0 { self.busy } else { self.busy + (now - self.changed_at) }
    }

    fn is_recent(&self, now: Instant) -> bool {
        self.tasks > 0 || now - self.changed_at < WINDOW
    }
}

/// Counts a task on its route until it is dropped.
#[derive(Debug)]
#[must_use]
pub(crate) struct RoutedTask<'m> {
    meter: &'m CardMeter,
    route: WorkRoute,
}

impl Drop for RoutedTask<'_> {
    fn drop(&mut self) {
        self.meter.count(self.route, -1);
    }
}

impl CardMeter {
    fn routes(&self) -> MutexGuard<'_, BTreeMap<WorkRoute, RouteUse>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn enter(&self, route: WorkRoute) -> RoutedTask<'_> {
        self.count(route, 1);
        RoutedTask { meter: self, route }
    }

    fn count(&self, route: WorkRoute, change: i32) {
        let mut routes = self.routes();
        let now = Instant::now();
        let used = routes.entry(route).or_insert_with(|| RouteUse::new(now));
        used.busy = used.busy_until(now);
        used.changed_at = now;
        used.tasks = used.tasks.saturating_add_signed(change);
    }

    /// Returns the time in which a card has had a task, summed over the cards.
    pub(crate) fn card_time(&self) -> Duration {
        let routes = self.routes();
        let now = Instant::now();
        let of_cards = routes.iter().filter(|(route, _)| matches!(route, WorkRoute::Card(_)));
        of_cards.map(|(_, used)| used.busy_until(now)).sum()
    }

    /// Returns the load of each card. The units in `avoided` are in quarantine.
    pub(crate) fn loads(&self, gpus: &dyn Gpus, avoided: &BTreeSet<Unit>) -> Vec<CardLoad> {
        let cards = gpus.cards();
        let wrong = gpus.wrong_cards();
        let serving = gpus.in_service();
        let mut routes = self.routes();
        let now = Instant::now();
        let other_work = routes.iter().find(|(_, used)| used.is_recent(now)).map(|(route, _)| *route);
        let load = |unit: Unit| {
            let used = routes.get_mut(&WorkRoute::Card(unit));
            let idle_reason = if wrong.contains(&unit) {
                Some("it has computed wrongly, and is out of service")
            } else if serving.iter().all(|card| card.unit != unit) {
                Some("it is out of service; the worker's log has the cause")
            } else if avoided.contains(&unit) {
                Some("it is in quarantine")
            } else if used.as_ref().is_some_and(|used| used.is_recent(now)) {
                None
            } else {
                Some(other_work.map_or("the worker has nothing to compute", WorkRoute::idle_reason))
            };
            let busy_us = used.and_then(|used| used.window.read(used.busy_until(now), now));
            CardLoad {
                unit,
                busy_permille: busy_us.filter(|_| idle_reason.is_none()).map_or(0, permille),
                idle_reason: idle_reason.map(str::to_owned),
            }
        };
        cards.iter().map(|card| card.unit).map(load).collect()
    }
}
