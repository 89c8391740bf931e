//! Ends a screening: decides what is still open, and says of each unit what keeps it from passing.

use job::screening::{UNATTRIBUTED_ERROR, UnitReport, UntestedPart};
use wire::unit::Unit;

use super::{
    account::{TestAccount, UnitAccount, UnitActivity},
    board::ScreenedUnits,
    orders::ScreeningState,
    processor::core_list,
    siblings::UnitIndex,
    whole_cpu,
};

/// A card that was wrong in this many batches, all driven by one core among several, may be that core's victim.
const BATCHES_ON_ONE_HOST_MAX: u64 = 8;

/// Why a screening has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ScreeningEnd {
    Finished,
    /// Other jobs had work when the time was up.
    Yielded,
    Cancelled,
}

/// The reports of the units, and what was left out on all of them.
pub(super) struct ClosedUnits {
    pub units: Vec<UnitReport>,
    pub untested: Vec<UntestedPart>,
}

/// `quota` is the CPU quota in cores, if one limits the process.
pub(super) fn close(
    state: &mut ScreeningState,
    end: ScreeningEnd,
    can_pin: bool,
    quota: Option<f64>,
) -> ClosedUnits {
    for unit in 0..state.units.accounts.len() {
        let trouble = unfinished(state, &state.units.accounts[unit], end, quota);
        let account = &mut state.units.accounts[unit];
        account.trouble = account.trouble.take().or(trouble);
    }
    let has_several_hosts = state.hosts().len() > 1;
    let units = &mut state.units;
    for board in &mut state.boards {
        board.close(units);
    }
    if !can_pin {
        blame_differing_threads(units);
    }
    for unit in units.failed.clone() {
        if let Some(doubt) = doubt_about_blame(units, unit, can_pin, has_several_hosts) {
            units.accounts[unit].withdraw_blame(doubt);
            units.failed.remove(&unit);
        }
    }
    for unit in 0..units.accounts.len() {
        let account = &units.accounts[unit];
        let differences = account.tests.values().filter_map(|test| disagreement(units, unit, test, can_pin));
        let troubles = account.trouble.clone().into_iter().chain(differences);
        units.accounts[unit].trouble = UnitReport::gravest_trouble(troubles);
    }
    let is_reported = |account: &&UnitAccount| {
        !account.is_helper
            || !account.wrong_rounds.is_empty()
            || account.tests.values().any(|test| test.disagreement.is_some())
    };
    let reports = units.accounts.iter().filter(is_reported).map(UnitAccount::report).collect();
    let reports = if can_pin { reports } else { whole_cpu::join_threads(reports) };
    ClosedUnits { units: reports, untested: left_out(units, can_pin) }
}

/// Counts a wrong round for threads that are not pinned and differ, because the CPU was wrong in either case.
fn blame_differing_threads(units: &mut ScreenedUnits) {
    let threads = units.accounts.partition_point(|account| account.core().is_some());
    for (thread, account) in units.accounts[..threads].iter_mut().enumerate() {
        for test in account.tests.values_mut() {
            if test.disagreement.as_ref().is_some_and(|open| open.opponents.range(..thread).next().is_some())
            {
                test.rounds += 1;
                test.wrong_rounds += 1;
                units.failed.insert(thread);
            }
        }
    }
}

/// Says why a unit has not completed its work.
fn unfinished(
    state: &ScreeningState,
    account: &UnitAccount,
    end: ScreeningEnd,
    quota: Option<f64>,
) -> Option<String> {
    let is_complete = !account.is_unopened()
        && account
            .own_tests()
            .all(|(board, test)| test.next_round.is_some() && state.boards[board].is_first_round_settled());
    let is_late = !is_complete || account.activity == UnitActivity::Working;
    if let Some(quota) = quota.filter(|_| is_late && end == ScreeningEnd::Finished) {
        return Some(format!("it hangs, or a CPU quota of {quota:.2} cores starves it; raise the limit"));
    }
    let trouble = match (account.activity, end) {
        (UnitActivity::Working, _) => "it hangs or is starved: its last round did not end in time",
        (UnitActivity::Opening, ScreeningEnd::Finished) => "it hangs or is starved: it did not start in time",
        _ if is_complete && account.tests.is_empty() && !account.is_helper => "it can run no test",
        _ if is_complete => return None,
        (_, ScreeningEnd::Finished) => "the time was up before each test had a checked round",
        (_, ScreeningEnd::Yielded) => "other jobs had work, so not every test ran",
        (_, ScreeningEnd::Cancelled) => "the screening was interrupted before every test had run",
    };
    Some(trouble.to_owned())
}

/// Says why the wrong results of a unit may be another's.
fn doubt_about_blame(
    units: &ScreenedUnits,
    unit: UnitIndex,
    can_pin: bool,
    has_several_hosts: bool,
) -> Option<String> {
    let account = &units.accounts[unit];
    let wrong = account.wrong_rounds.first()?;
    if account.core().is_some() {
        return None;
    }
    let what = format!("{UNATTRIBUTED_ERROR}round {} of {} was wrong", wrong.round, wrong.test);
    if !can_pin {
        let has_cpu_failed = units.failed.iter().any(|other| units.accounts[*other].core().is_some());
        return has_cpu_failed.then(|| format!("{what}, but the cause may be the CPU"));
    }
    let hosts: Vec<u16> = account.hosts_when_wrong.keys().copied().collect();
    let has_failed =
        |host: &u16| units.failed.iter().any(|other| units.accounts[*other].core() == Some(*host));
    let batches: u64 = account.hosts_when_wrong.values().sum();
    let is_tied_to_host = has_several_hosts && hosts.len() == 1 && batches >= BATCHES_ON_ONE_HOST_MAX;
    if hosts.is_empty() {
        return Some(format!("{what}, but the cause may be a core, since different cores drove the card"));
    }
    (is_tied_to_host || hosts.iter().all(has_failed)).then(|| {
        format!("{what}, but the cause may be {}, which drove the card each time", core_list(&hosts))
    })
}

/// Describes a difference in a test that was not attributed, unless the opponents have failed otherwise.
fn disagreement(units: &ScreenedUnits, unit: UnitIndex, test: &TestAccount, can_pin: bool) -> Option<String> {
    let open = test.disagreement.as_ref()?;
    let own_checksums = || units.accounts[unit].checksums.iter().filter(|own| own.test == test.shape.name);
    // Whoever compares the checksums sees such a difference too, and may have more cards to attribute it.
    let shows_in_checksums = |other: &UnitAccount| {
        !test.shape.has_reference
            && other.checksums.iter().any(|theirs| {
                own_checksums().any(|own| {
                    own.test == theirs.test && own.rounds == theirs.rounds && own.hash != theirs.hash
                })
            })
    };
    let opponents = open.opponents.iter().filter(|other| **other != unit && !units.failed.contains(other));
    let opponent = opponents.map(|other| &units.accounts[*other]).find(|other| !shows_in_checksums(other))?;
    // Without a reference, nothing says that two cards must agree.
    let error = if test.shape.has_reference { UNATTRIBUTED_ERROR } else { "" };
    Some(format!(
        "{error}this unit differs from {} in round {} of {}, and nothing could tell which is wrong",
        reported_unit(opponent, can_pin),
        open.round,
        test.shape.name
    ))
}

fn reported_unit(account: &UnitAccount, can_pin: bool) -> Unit {
    if can_pin || account.core().is_none() { account.identity.unit } else { Unit::Cpu }
}

/// Lists what the screening left out on several units.
fn left_out(units: &ScreenedUnits, can_pin: bool) -> Vec<UntestedPart> {
    let accounts = &units.accounts;
    let reported = |account| reported_unit(account, can_pin);
    let part = |part: String, reason: &str| UntestedPart { part, reason: reason.to_owned() };
    let mut parts = Vec::new();
    let unselected = unit_list(
        accounts.iter().filter(|account| account.is_helper && !account.untested.is_empty()).map(reported),
    );
    parts.extend(unselected.map(|units| part(units, "--test names no test of theirs")));
    let has_run = |account: &&UnitAccount| account.own_tests().any(|(_, test)| test.rounds > 0);
    let was_never_alone = |account: &&UnitAccount| account.tests.values().all(|test| test.rounds_alone == 0);
    let never_alone = unit_list(accounts.iter().filter(has_run).filter(was_never_alone).map(reported));
    parts.extend(
        never_alone.map(|units| part(format!("{units} alone"), "the time did not suffice for a turn each")),
    );
    let cores =
        || (0..accounts.len()).filter(|unit| has_run(&&accounts[*unit]) && accounts[*unit].core().is_some());
    if !can_pin {
        parts.push(whole_cpu::untested_part());
    } else if !units.siblings.has_two_separate(cores())
        && let Some(only) = unit_list(cores().map(|unit| accounts[unit].identity.unit))
    {
        let reason = "no other physical core ran, so it computed its own references";
        parts.push(part(format!("{only} against another core"), reason));
    }
    parts
}

/// Names units, such as `cores 0-7, gpu 1`. Returns `None` for none.
fn unit_list(units: impl Iterator<Item = Unit>) -> Option<String> {
    let mut cores = Vec::new();
    let mut names = Vec::new();
    for unit in units {
        match unit {
            Unit::Core(core) => cores.push(core),
            Unit::Cpu | Unit::Gpu(_) => names.push(unit.to_string()),
        }
    }
    names.dedup();
    if !cores.is_empty() {
        names.insert(0, core_list(&cores));
    }
    (!names.is_empty()).then(|| names.join(", "))
}
