//! Screens this machine with the tasks of a user's job.
//!
//! Each unit computes the same tasks in the same order, on one thread, and then begins again. A unit that contradicts
//! itself is wrong. Everything else is decided when the reports of all machines are compared. Where no core can be
//! named, several threads answer for the whole CPU.

mod account;
mod computer;

use std::{
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    thread,
    time::{Duration, Instant},
};

use arithmetic::control::Control;
use job::{
    UnreadableWorkload,
    drill::DrillBehaviour,
    outcome::Outcome,
    plan::Plan,
    screening::{MachineReport, UntestedPart, Workload},
    task::Task,
};
use wire::{
    formula::Formula,
    unit::{Unit, UnitIdentity},
};

pub(super) use self::computer::WorkloadTools;
use screening::run::{
    LocalProcessor, ScreenedProcessor as _, ScreeningRequest, ScreeningSignals, milliseconds, whole_cpu,
};

use self::{
    account::AnswerBook,
    computer::{Unanswered, UnitComputer},
};
use crate::config::threads_available;

/// How often the signals are read, and a resting unit looks for work.
const TICK: Duration = Duration::from_millis(50);

/// What the threads of one screening share.
#[derive(Debug)]
struct WorkloadRun {
    plan: Plan,
    sample: Vec<u64>,
    behaviour: DrillBehaviour,
    is_idle: bool,
    state: Mutex<WorkloadState>,
}

#[derive(Debug)]
struct WorkloadState {
    book: AnswerBook,
    /// For each thread, the position of its unit in the book.
    positions: Vec<usize>,
    /// For each thread, the control of the task that it computes, or `None` if it has stopped.
    controls: Vec<Option<Control>>,
    is_yielding: bool,
}

/// Returns within the request's duration and grace. After the duration only units without any answer go on.
pub(super) fn run(
    workload: &Workload,
    tools: &WorkloadTools,
    request: &ScreeningRequest,
    signals: &ScreeningSignals,
) -> Result<MachineReport, UnreadableWorkload> {
    let plan = workload.plan(&*tools.pieces)?;
    let sample = Workload::sample(&plan);
    let mut untested = LocalProcessor.withheld();
    untested.extend(request.cores.is_empty().then(whole_cpu::untested_part));
    let mut leave_out = |part: &str, reason: &str| {
        untested.push(UntestedPart { part: part.to_owned(), reason: reason.to_owned() });
    };
    leave_out("the built-in tests", "--job");
    let cores = request.cores.iter().map(|core| UnitIdentity { unit: Unit::Core(*core), card: None });
    let mut units: Vec<UnitIdentity> = cores.collect();
    if units.is_empty() {
        units.push(UnitIdentity { unit: Unit::Cpu, card: None });
    }
    if Workload::uses_cards(&plan) {
        units.extend(request.cards.iter().map(|card| card.identity.clone()));
    } else if !request.cards.is_empty() {
        leave_out("the cards", "no task of the job runs wholly on a card");
    }
    let threads_of =
        |position: usize| if units[position].unit == Unit::Cpu { threads_available().get() } else { 1 };
    let positions: Vec<usize> =
        (0..units.len()).flat_map(|position| std::iter::repeat_n(position, threads_of(position))).collect();
    let state = Mutex::new(WorkloadState {
        book: AnswerBook::new(units.iter().cloned()),
        positions: positions.clone(),
        controls: positions.iter().map(|_| Some(Control::default())).collect(),
        is_yielding: signals.is_yielding(),
    });
    let run =
        Arc::new(WorkloadRun { plan, sample, behaviour: tools.behaviour, is_idle: request.is_idle, state });
    for (thread, position) in positions.into_iter().enumerate() {
        run.start(thread, units[position].unit, tools.clone());
    }
    let elapsed = run.supervise(request, signals);
    let state = run.lock();
    Ok(MachineReport {
        seed: request.seed,
        elapsed_ms: milliseconds(elapsed),
        cpu: LocalProcessor.model(),
        units: state.book.reports(),
        untested,
        workload: Some(state.book.answers(&run.plan)),
    })
}

impl WorkloadState {
    fn stop(&mut self, thread: usize, trouble: Option<String>) {
        // A thread that was stopped already has only been cancelled.
        if let Some(control) = self.controls[thread].take() {
            control.cancel();
            let unit = &mut self.book.units[self.positions[thread]];
            unit.trouble = unit.trouble.take().or(trouble);
        }
    }
}

impl WorkloadRun {
    fn lock(&self) -> MutexGuard<'_, WorkloadState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Gives the unit a pool of one thread, so that no part of a task runs elsewhere.
    fn start(self: &Arc<Self>, thread: usize, unit: Unit, tools: WorkloadTools) {
        let panicked = Arc::clone(self);
        let pool = rayon::ThreadPoolBuilder::new()
            .num_threads(1)
            .thread_name(|_| "screening".to_owned())
            .start_handler(|_| system::priority::mark_computing_thread())
            .panic_handler(move |_| panicked.lock().stop(thread, Some("a task panicked".to_owned())));
        let run = Arc::clone(self);
        match pool.build() {
            Ok(pool) => pool.spawn(move || {
                let trouble = run.compute_on(thread, unit, tools).err();
                run.lock().stop(thread, trouble);
            }),
            Err(error) => self.lock().stop(thread, Some(format!("its thread cannot start: {error}"))),
        }
    }

    /// Computes the sample again and again, until the unit is stopped, refuted or in trouble.
    fn compute_on(&self, thread: usize, unit: Unit, tools: WorkloadTools) -> Result<(), String> {
        if self.is_idle {
            // The screening also yields without a lower priority.
            let _ = system::priority::OsThread::current().lower_priority();
        }
        let computer = UnitComputer::open(unit, &self.plan, tools)?;
        let position = self.lock().positions[thread];
        let mut runs = 0;
        loop {
            let earlier_runs = runs;
            for &index in &self.sample {
                let Some(task) = self.plan.task(index) else { continue };
                let outcome = loop {
                    let Some(control) = self.next_control(thread) else { return Ok(()) };
                    match computer.compute(&task, &control) {
                        Ok(outcome) => break Some(outcome),
                        Err(Unanswered::Unsuited) => break None,
                        Err(Unanswered::Postponed) => thread::sleep(TICK),
                        Err(Unanswered::Trouble(trouble)) => return Err(trouble),
                        Err(Unanswered::Refuted) => {
                            self.lock().book.units[position].refuted_at = Some(index);
                            return Ok(());
                        }
                    }
                };
                if let Some(outcome) = outcome {
                    let answer = self.drilled(outcome, &task, unit, runs).into();
                    self.lock().book.add(&self.plan, position, index, answer);
                    runs += 1;
                }
            }
            if runs == earlier_runs {
                return Err("it is out of service, or can compute none of the tasks".to_owned());
            }
        }
    }

    /// Waits while the screening yields. Returns `None` once the unit is stopped.
    fn next_control(&self, thread: usize) -> Option<Control> {
        loop {
            let mut state = self.lock();
            let is_yielding = state.is_yielding;
            let control = state.controls[thread].as_mut()?;
            if !is_yielding {
                *control = Control::default();
                return Some(control.clone());
            }
            drop(state);
            thread::sleep(TICK);
        }
    }

    /// Falsifies an outcome if a drill asks for it. `earlier` is the number of the unit's earlier answers.
    fn drilled(&self, outcome: Outcome, task: &Task, unit: Unit, earlier: u64) -> Outcome {
        if self.behaviour == DrillBehaviour::HONEST {
            return outcome;
        }
        let formula = task.formulas().first().copied().unwrap_or(Formula::Direct);
        let period =
            self.behaviour.planted().filter(|fault| fault.strikes(unit)).and_then(|fault| fault.one_task_in);
        let is_wrong = period.is_some_and(|period| (earlier + 1) % period == 0)
            || self.behaviour.lies_about(&task.id(), formula, earlier);
        if is_wrong { outcome.falsified() } else { outcome }
    }

    /// Passes the signals on until every unit is stopped. Returns the time that was not yielded.
    fn supervise(&self, request: &ScreeningRequest, signals: &ScreeningSignals) -> Duration {
        let started = Instant::now();
        let mut last_tick = started;
        let mut screened = Duration::ZERO;
        let mut finishing_since = None;
        loop {
            let mut state = self.lock();
            let now = Instant::now();
            if !state.is_yielding {
                screened += now - last_tick;
            }
            last_tick = now;
            state.is_yielding = signals.is_yielding();
            let has_new_fault = (state.book.units.iter()).any(|unit| {
                self.is_idle && unit.is_wrong() && !request.known_faulty.contains(&unit.identity.unit)
            });
            if signals.is_finishing() || has_new_fault || now - started >= request.duration {
                finishing_since.get_or_insert(now);
            }
            let is_overdue = finishing_since.is_some_and(|since| now - since >= request.grace);
            for thread in 0..state.controls.len() {
                let is_done =
                    finishing_since.is_some() && state.book.units[state.positions[thread]].has_answered();
                if is_done || is_overdue || signals.is_cancelled() {
                    state.stop(thread, None);
                } else if let Some(control) = state.controls[thread].as_ref().filter(|_| state.is_yielding) {
                    control.cancel();
                }
            }
            if state.controls.iter().all(Option::is_none) {
                return screened;
            }
            drop(state);
            thread::sleep(TICK);
        }
    }
}
