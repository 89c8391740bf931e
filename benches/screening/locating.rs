//! Counts the planted faults that `worker screen` locates to their unit, and the healthy units that it blames.
//!
//! Each fault gets a short screening, and then longer ones with other seeds until its unit fails. The time counts all of
//! them, from the start of the first process to the end of the last.

use std::{
    collections::BTreeSet,
    env,
    error::Error,
    path::Path,
    time::{Duration, Instant},
};

use quorate_benches::timing::median;
use screening::machine::cores::topology;
use wire::unit::{Unit, UnitVerdict};

use crate::{
    faults::{BenchFault, FAULT_KINDS},
    machine::{PrintedScreening, ScreenedMachine, with_cards},
    own_first_result::{OwnResultTrial, OwnResultVerdict},
};

/// The lengths of a fault's screenings. The rest of the limit is left for starting and finishing them.
const DURATIONS_MS: [u64; 4] = [400, 2_000, 10_000, 35_000];
const TIME_LIMIT: Duration = Duration::from_mins(1);

struct FaultResult {
    /// The index in [`FAULT_KINDS`].
    kind: usize,
    /// `None` if the fault was not located within the limit.
    located_s: Option<f64>,
    wrongly_blamed: BTreeSet<Unit>,
    own_result: OwnResultVerdict,
}

pub(crate) fn measure(machine: &ScreenedMachine, count: usize) -> Result<(), Box<dyn Error>> {
    let library = machine.compile("outside", &["-shared", "-fPIC", "-fno-builtin", "-U_FORTIFY_SOURCE"])?;
    let mut results = Vec::new();
    for number in 0..count {
        results.push(locate(machine, &library, &BenchFault::numbered(number, &machine.cores)?)?);
    }
    println!(
        "planted faults, on {} cores and lavapipe twice; target: 95 of 100 located within 60 s",
        machine.cores.len()
    );
    println!("{:50}planted  located  median s  longest s   own first result: within 0.001  bit for bit", "");
    for (index, kind) in FAULT_KINDS.iter().enumerate() {
        print_row(kind.name, &results.iter().filter(|result| result.kind == index).collect::<Vec<_>>());
    }
    print_row("all", &results.iter().collect::<Vec<_>>());
    let blamed: usize = results.iter().map(|result| result.wrongly_blamed.len()).sum();
    println!("wrong units blamed: {blamed} (target: 0)");
    Ok(())
}

fn locate(
    machine: &ScreenedMachine,
    library: &Path,
    fault: &BenchFault,
) -> Result<FaultResult, Box<dyn Error>> {
    let started = Instant::now();
    let mut wrongly_blamed = BTreeSet::new();
    let mut attempt = 0;
    loop {
        let duration = Duration::from_millis(DURATIONS_MS[attempt]);
        let mut screen = machine.screen(duration, fault.number * DURATIONS_MS.len() + attempt)?;
        screen.args(fault.drill().iter().flat_map(|drill| ["--misbehave", drill]));
        fault.plant_from_outside(library, &mut screen);
        if matches!(fault.unit, Unit::Gpu(_)) {
            with_cards(&mut screen);
        }
        let screening = PrintedScreening::of(&mut screen)?;
        let elapsed = started.elapsed();
        for other in screening.units.iter().filter(|other| !topology().share_hardware(other.unit, fault.unit))
        {
            if other.verdict == UnitVerdict::Fail && wrongly_blamed.insert(other.unit) {
                println!(
                    "{fault}: {} was blamed: {}",
                    other.unit,
                    other.reason.as_deref().unwrap_or_default()
                );
            }
        }
        let unit = screening.unit(fault.unit)?;
        attempt += 1;
        if unit.verdict != UnitVerdict::Fail && attempt < DURATIONS_MS.len() && elapsed < TIME_LIMIT {
            continue;
        }
        let is_located = unit.verdict == UnitVerdict::Fail && elapsed <= TIME_LIMIT;
        if !is_located {
            println!("{fault}: not located; the verdict after {elapsed:.0?} is {}", unit.verdict);
        }
        let mut rival = machine.command(&env::current_exe()?)?;
        fault.plant_from_outside(library, &mut rival);
        let trial = OwnResultTrial::after(unit, screening.seed, fault.drill(), duration);
        return Ok(FaultResult {
            kind: fault.number % FAULT_KINDS.len(),
            located_s: is_located.then_some(elapsed.as_secs_f64()),
            wrongly_blamed,
            own_result: trial.run_in(&mut rival)?,
        });
    }
}

fn print_row(name: &str, results: &[&FaultResult]) {
    let times: Vec<f64> = results.iter().filter_map(|result| result.located_s).collect();
    let shown = |seconds: Option<f64>| seconds.map_or("-".to_owned(), |seconds| format!("{seconds:.1}"));
    let seen = |least| results.iter().filter(|result| result.own_result >= least).count();
    println!(
        "  {name:48}{:>7}{:>9}{:>10}{:>11}{:>33}{:>13}",
        results.len(),
        times.len(),
        shown(median(times.clone())),
        shown(times.iter().copied().reduce(f64::max)),
        seen(OwnResultVerdict::BeyondTolerance),
        seen(OwnResultVerdict::WithinTolerance),
    );
}
