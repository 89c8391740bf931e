//! Compares the answers of all units to the tasks of a user's job, and writes the result into their reports.
//!
//! The majority is that of `comparison.rs`. An outvoted answer becomes a wrong round. An answer counts as checked if it
//! wins, or if another unit gave it and none contradicts it. A physical core whose threads differ is wrong even without a
//! majority, and so is a machine whose units differ.

use std::collections::{BTreeMap, BTreeSet};

use wire::{
    domain::Engine,
    limits::{TEXT_BYTES_MAX, WORKLOAD_TASKS_MAX, WRONG_ROUNDS_REPORTED_MAX},
    thousands::{counted, with_commas},
    topology::CoreTopology,
};

use super::{
    comparison::{HashVotes, PhysicalUnit},
    report::{MachineReport, RoundOracle, UNATTRIBUTED_ERROR, UnitReport, WrongRound},
    workload::{WORKLOAD_TEST, WorkloadAnswer},
};
use crate::answers::Version;

/// A machine whose report is [well formed](is_well_formed).
#[derive(Debug)]
pub(super) struct AnsweringMachine<'r> {
    pub(super) report: &'r mut MachineReport,
    pub(super) topology: &'r CoreTopology,
}

/// One unit's answer to one task.
#[derive(Debug, Clone, Copy)]
struct UnitAnswer<'r> {
    voter: PhysicalUnit,
    /// The unit's position in its report.
    position: usize,
    answer: &'r WorkloadAnswer,
}

/// What the comparison says about one unit's answers.
#[derive(Debug, Clone, Default)]
struct AnswerTally {
    answered: u64,
    confirmed: u64,
    outvoted: u64,
    /// The first few of the outvoted answers.
    wrong_rounds: Vec<WrongRound>,
    /// A task on which it differs from other units, without a majority.
    disputed: Option<u64>,
    /// Such a task on which the units of its own machine differ.
    disputed_in_machine: Option<u64>,
}

/// Returns whether a report names each unit at most once for each task, and no other units or more tasks than there are.
pub(super) fn is_well_formed(report: &MachineReport) -> bool {
    let Some(workload) = &report.workload else { return true };
    let mut answered: BTreeMap<u64, BTreeSet<usize>> = BTreeMap::new();
    workload.answers.iter().all(|answer| {
        let units = answered.entry(answer.task).or_default();
        let names_new_units = (1..=report.units.len().div_ceil(8)).contains(&answer.units.len())
            && answer
                .unit_positions()
                .all(|position| position < report.units.len() && units.insert(position));
        let is_short = answer.difference.as_ref().is_none_or(|text| text.len() <= TEXT_BYTES_MAX);
        names_new_units && is_short && answered.len() <= WORKLOAD_TASKS_MAX
    })
}

/// Updates the units in the machines' reports.
pub(super) fn settle(machines: &mut [AnsweringMachine<'_>], version: Version) {
    let tallies = tally(machines, version);
    for (AnsweringMachine { report, .. }, tallies) in machines.iter_mut().zip(tallies) {
        let tasks = report.workload.as_ref().map_or(0, |workload| workload.tasks);
        for (unit, tally) in report.units.iter_mut().zip(tallies) {
            apply(unit, tally, tasks);
        }
        spare_cards_of_faulty_cores(&mut report.units);
    }
}

fn tally(machines: &[AnsweringMachine<'_>], version: Version) -> Vec<Vec<AnswerTally>> {
    let voter = |machine: usize, position: usize| {
        let AnsweringMachine { report, topology } = &machines[machine];
        PhysicalUnit { machine, unit: topology.physical(report.units[position].identity.unit) }
    };
    let mut by_task: BTreeMap<u64, Vec<(usize, &WorkloadAnswer)>> = BTreeMap::new();
    let mut wrong = BTreeSet::new();
    for (machine, AnsweringMachine { report, .. }) in machines.iter().enumerate() {
        for answer in report.workload.iter().flat_map(|workload| &workload.answers) {
            by_task.entry(answer.task).or_default().push((machine, answer));
        }
        let positions = (0..report.units.len()).filter(|position| report.units[*position].has_wrong_round());
        wrong.extend(positions.map(|position| voter(machine, position)));
    }
    let mut tallies: Vec<Vec<AnswerTally>> = Vec::new();
    // The first count finds wrong units, and the second is held without them.
    for _ in 0..2 {
        tallies =
            machines.iter().map(|machine| vec![AnswerTally::default(); machine.report.units.len()]).collect();
        for answers in by_task.values() {
            let of_units = answers.iter().flat_map(|&(machine, answer)| {
                answer.unit_positions().map(move |position| UnitAnswer {
                    voter: voter(machine, position),
                    position,
                    answer,
                })
            });
            count_task(&of_units.collect::<Vec<_>>(), &wrong, &mut tallies, version);
        }
        for (machine, units) in tallies.iter().enumerate() {
            let positions = (0..units.len()).filter(|position| units[*position].outvoted > 0);
            wrong.extend(positions.map(|position| voter(machine, position)));
        }
    }
    tallies
}

fn count_task(
    answers: &[UnitAnswer<'_>],
    wrong: &BTreeSet<PhysicalUnit>,
    tallies: &mut [Vec<AnswerTally>],
    version: Version,
) {
    let votes = || answers.iter().map(|given| (given.voter, given.answer.hash));
    let all = HashVotes::new(votes());
    let sound = HashVotes::new(votes().filter(|(voter, _)| !wrong.contains(voter)));
    // Two sound units that agree suffice against one that is known to be wrong.
    let winner = sound.winner().or_else(|| sound.unanimous()).or_else(|| all.unanimous());
    let sound_units_differ = sound.differ();
    let any_differ = all.differ();
    let divided_machines =
        if version.fails_divided_machines() { all.divided_machines() } else { BTreeSet::new() };
    for given in answers {
        let is_disputed = if wrong.contains(&given.voter) { any_differ } else { sound_units_differ };
        let tally = &mut tallies[given.voter.machine][given.position];
        let task = Some(given.answer.task);
        tally.answered += 1;
        match winner {
            Some(hash) if hash == given.answer.hash => tally.confirmed += 1,
            Some(_) => tally.count_wrong(given.answer, RoundOracle::OtherUnits),
            None if all.contradictory.contains(&given.voter) => {
                tally.count_wrong(given.answer, RoundOracle::Repetition);
            }
            None if is_disputed && divided_machines.contains(&given.voter.machine) => {
                tally.disputed_in_machine = tally.disputed_in_machine.or(task);
            }
            None if is_disputed => tally.disputed = tally.disputed.or(task),
            None => {}
        }
    }
}

impl AnswerTally {
    fn count_wrong(&mut self, answer: &WorkloadAnswer, oracle: RoundOracle) {
        self.outvoted += 1;
        if self.wrong_rounds.len() < WRONG_ROUNDS_REPORTED_MAX {
            let place = answer.difference.as_ref().map(|text| text.replace(char::is_control, " "));
            self.wrong_rounds.push(WrongRound::of_task(answer.task, oracle, place));
        }
    }
}

fn apply(unit: &mut UnitReport, tally: AnswerTally, tasks: u64) {
    // A report of the built-in tests does not show that the unit can compute the job.
    if unit.tests.iter().any(|test| test.test != WORKLOAD_TEST) {
        unit.trouble = Some("it ran other tests than the job".to_owned());
    }
    let Some(test) = unit.tests.iter_mut().find(|test| test.test == WORKLOAD_TEST) else { return };
    let compared = tally.confirmed + tally.outvoted;
    // A unit repeats its tasks in turn, so each has an equal share of the runs.
    let share = |runs: u64, part: u64| runs.saturating_mul(part).checked_div(tally.answered).unwrap_or(0);
    let usual_runs = test.rounds.saturating_sub(test.wrong_rounds);
    let outvoted_runs = share(usual_runs, tally.outvoted).max(tally.outvoted);
    test.wrong_rounds = test.wrong_rounds.saturating_add(outvoted_runs);
    test.rounds = share(test.rounds, compared).max(test.wrong_rounds);
    test.rounds_alone = 0;
    test.operations = test.rounds;
    test.extent = Some(format!("{} of the job's {}", with_commas(compared), counted(tasks, "task")));
    unit.wrong_rounds.extend(tally.wrong_rounds);
    unit.wrong_rounds.truncate(WRONG_ROUNDS_REPORTED_MAX);
    let doubt = match tally.disputed {
        Some(task) => Some(format!("the answers to task {task} differ, and no majority says which is right")),
        None if compared == 0 && tally.answered > 0 => Some("no other unit computed its tasks".to_owned()),
        None => None,
    };
    let error = tally.disputed_in_machine.map(|task| {
        format!("{UNATTRIBUTED_ERROR}its units differ on task {task}, and no majority says which is right")
    });
    unit.trouble = error.or(unit.trouble.take()).or(doubt);
}

/// A core prepares and completes each task of a card, so its error could pass for the card's.
fn spare_cards_of_faulty_cores(units: &mut [UnitReport]) {
    let is_core = |unit: &UnitReport| unit.identity.unit.engine() == Engine::Cpu;
    let Some(core) = units.iter().find(|unit| is_core(unit) && unit.has_wrong_round()) else { return };
    let trouble = format!("it had wrong answers, but they may have passed through {}", core.identity.unit);
    for card in units.iter_mut().filter(|unit| !is_core(unit) && unit.has_wrong_round()) {
        card.wrong_rounds.clear();
        card.tests.iter_mut().for_each(|test| test.wrong_rounds = 0);
        card.trouble = Some(trouble.clone());
    }
}

impl WrongRound {
    /// Describes a wrong answer to the task with this index.
    #[must_use]
    pub fn of_task(task: u64, oracle: RoundOracle, place: Option<String>) -> Self {
        Self {
            test: WORKLOAD_TEST.to_owned(),
            round: task,
            after_ms: 0,
            was_alone: false,
            oracle,
            wrong_words: 0,
            first: None,
            lanes: Vec::new(),
            bits: 0,
            place,
            replays: Vec::new(),
        }
    }
}
