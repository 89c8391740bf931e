//! Decides whether a report can be believed, and makes its texts safe to print.

use std::collections::BTreeSet;

use wire::{
    domain::Engine,
    limits::{
        CARDS_MAX, CORES_MAX, NAME_BYTES_MAX, REPORTED_LANES_MAX, REPORTED_ROUNDS_MAX, REPORTED_TESTS_MAX,
        REPORTED_TEXT_BYTES_MAX, TEXT_BYTES_MAX, WRONG_ROUNDS_REPORTED_MAX,
    },
};

use super::{
    report::{MachineReport, TestCoverage, UnitReport, UntestedPart, WrongRound},
    workload_vote,
};

/// Why a report is not believed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum ReportFlaw {
    #[error("it has another seed")]
    OtherSeed,
    #[error("it has no units")]
    NoUnits,
    #[error("it repeats a unit, a test or a checksum")]
    Duplicate,
    #[error("it has impossible counts")]
    Counts,
    #[error("it has a text that is too long")]
    LongText,
    #[error("it has a test with an invalid name")]
    TestName,
    #[error("it has a result of a test that the unit does not list")]
    UnlistedTest,
}

fn require(condition: bool, flaw: ReportFlaw) -> Result<(), ReportFlaw> {
    if condition { Ok(()) } else { Err(flaw) }
}

/// Returns the report with its units in order, and each text as one short line.
pub(super) fn believed(mut report: MachineReport, seed: u32) -> Result<MachineReport, ReportFlaw> {
    require(report.seed == seed, ReportFlaw::OtherSeed)?;
    require(!report.units.is_empty(), ReportFlaw::NoUnits)?;
    // Answers refer to units by their positions.
    if report.workload.is_none() {
        report.units.sort_by_key(|unit| unit.identity.unit);
    }
    let is_ascending = report.units.is_sorted_by(|one, next| one.identity.unit < next.identity.unit);
    require(is_ascending, ReportFlaw::Duplicate)?;
    let cores = report.units.partition_point(|unit| unit.identity.unit.engine() == Engine::Cpu);
    require(cores <= CORES_MAX && report.units.len() - cores <= CARDS_MAX, ReportFlaw::Counts)?;
    require(workload_vote::is_well_formed(&report), ReportFlaw::Counts)?;
    clean(&mut report.cpu)?;
    clean_untested(&mut report.untested)?;
    for unit in &mut report.units {
        check_unit(unit)?;
        clean_unit(unit)?;
    }
    Ok(report)
}

fn check_unit(unit: &UnitReport) -> Result<(), ReportFlaw> {
    require(unit.tests.len() <= REPORTED_TESTS_MAX, ReportFlaw::Counts)?;
    require(unit.wrong_rounds.len() <= WRONG_ROUNDS_REPORTED_MAX, ReportFlaw::Counts)?;
    let mut tests = BTreeSet::new();
    for test in &unit.tests {
        check_test(test)?;
        require(tests.insert(test.test.as_str()), ReportFlaw::Duplicate)?;
    }
    for round in &unit.wrong_rounds {
        require(tests.contains(round.test.as_str()), ReportFlaw::UnlistedTest)?;
        check_wrong_round(round)?;
    }
    let mut checksums = BTreeSet::new();
    for checksum in &unit.checksums {
        require(tests.contains(checksum.test.as_str()), ReportFlaw::UnlistedTest)?;
        require(checksums.insert((checksum.rounds, checksum.test.as_str())), ReportFlaw::Duplicate)?;
        require((1..=REPORTED_ROUNDS_MAX).contains(&checksum.rounds), ReportFlaw::Counts)?;
        require(checksum.lanes.len() <= REPORTED_LANES_MAX, ReportFlaw::Counts)?;
    }
    Ok(())
}

/// A test's name becomes part of a command that users paste into a shell.
fn check_test(test: &TestCoverage) -> Result<(), ReportFlaw> {
    let is_plain = test.test.len() <= NAME_BYTES_MAX
        && test.test.starts_with(|first: char| first.is_ascii_alphanumeric())
        && test.test.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
    require(is_plain, ReportFlaw::TestName)?;
    let is_possible =
        test.rounds <= REPORTED_ROUNDS_MAX && test.wrong_rounds.max(test.rounds_alone) <= test.rounds;
    require(is_possible, ReportFlaw::Counts)
}

fn check_wrong_round(round: &WrongRound) -> Result<(), ReportFlaw> {
    let is_possible = round.lanes.len() <= REPORTED_LANES_MAX
        && round.replays.len() <= CORES_MAX + CARDS_MAX
        && round.replays.iter().all(|replay| replay.wrong_runs <= replay.runs);
    require(is_possible, ReportFlaw::Counts)
}

fn clean_unit(unit: &mut UnitReport) -> Result<(), ReportFlaw> {
    clean_untested(&mut unit.untested)?;
    if let Some(card) = &mut unit.identity.card {
        card.bus_address.iter_mut().chain(&mut card.uuid).chain([&mut card.model]).try_for_each(clean)?;
    }
    for test in &mut unit.tests {
        test.extent.iter_mut().chain([&mut test.operation]).try_for_each(clean)?;
    }
    let places = unit.wrong_rounds.iter_mut().filter_map(|round| round.place.as_mut());
    places.chain(&mut unit.trouble).try_for_each(clean)
}

fn clean_untested(parts: &mut [UntestedPart]) -> Result<(), ReportFlaw> {
    require(parts.len() <= REPORTED_TESTS_MAX, ReportFlaw::Counts)?;
    parts.iter_mut().flat_map(|part| [&mut part.part, &mut part.reason]).try_for_each(clean)
}

/// A driver's message may have several lines and be long. That must not hide a wrong round of an honest worker.
fn clean(text: &mut String) -> Result<(), ReportFlaw> {
    require(text.len() <= REPORTED_TEXT_BYTES_MAX, ReportFlaw::LongText)?;
    if text.len() > TEXT_BYTES_MAX {
        text.truncate(text.floor_char_boundary(TEXT_BYTES_MAX));
        text.push('…');
    }
    if text.contains(char::is_control) {
        *text = text.replace(char::is_control, " ");
    }
    Ok(())
}
