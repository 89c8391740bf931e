//! Tests that the audit detects a single flipped bit anywhere in a computation whose own checks are disabled.

use std::collections::BTreeMap;

use arithmetic::control::{Control, FaultDrill, Site};
use compute::{
    audit::{AuditFinding, CpuSeriesSums, Witness, audit_with, is_auditable},
    engine::{EngineError, run_on_cpu_with_witness},
};
use job::{
    digits::{Constant, Digits},
    outcome::Outcome,
    series::{Hypergeometric, Polynomial, SeriesDigits, SeriesFormula, SeriesRatio, Summand},
    task::Task,
};
use rayon::prelude::*;
use wire::formula::Formula;

const TRIALS: u64 = 13_000;
/// Sizes that cover one block of the radix conversion, several blocks, and a few levels of merges.
const DECIMALS: [u64; 5] = [12, 50, 150, 420, 800];

const CONSTANTS: [Constant; 9] = [
    Constant::Pi,
    Constant::E,
    Constant::Sqrt(7),
    Constant::Sqrt(4_294_967_291),
    Constant::Ln2,
    Constant::Ln(10),
    Constant::Zeta3,
    Constant::Catalan,
    Constant::Lemniscate,
];

/// A deterministic pseudorandom number, derived from the trial and a purpose.
fn pseudorandom(trial: u64, purpose: u64) -> u64 {
    let mut state = trial.wrapping_mul(0x9e37_79b9_7f4a_7c15) ^ purpose.wrapping_mul(0xbf58_476d_1ce4_e5b9);
    for _ in 0..3 {
        state = (state ^ (state >> 29)).wrapping_mul(0x94d0_49bb_1331_11eb) ^ (state >> 32);
    }
    state
}

/// A user-defined formula with every feature: a root, a reciprocal and several series.
fn full_formula() -> SeriesFormula {
    let polynomial = |text| Polynomial::parse(text).unwrap();
    let series = |plus, p, q, a, b| Hypergeometric {
        first: 1,
        plus,
        p: polynomial(p),
        q: polynomial(q),
        a: polynomial(a),
        b: polynomial(b),
    };
    let ratio = |numerator, denominator| SeriesRatio { numerator, denominator };
    SeriesFormula {
        times: ratio(7, 3),
        root: 11,
        inverts: true,
        summands: vec![
            Summand { times: ratio(-2, 5), series: series(-3, "-k", "9*(2*k+1)", "1", "1") },
            Summand { times: ratio(4, 3), series: series(2, "1", "k", "k^2+1", "2*k+1") },
            Summand { times: ratio(1, 9), series: series(1, "-(2*k-1)", "5*k", "3-k", "1") },
        ],
    }
}

/// The auditable tasks and formulas under test.
fn computations() -> Vec<(Task, Formula)> {
    let mut all = Vec::new();
    for decimals in DECIMALS {
        for constant in CONSTANTS {
            let task = Task::Digits(Digits { constant, decimals });
            all.extend(constant.formulas().iter().map(|formula| (task.clone(), *formula)));
        }
        let formulas = Box::new([full_formula(), full_formula()]);
        let task = Task::Series(SeriesDigits { formulas, decimals });
        all.extend([(task.clone(), Formula::FirstSeries), (task, Formula::SecondSeries)]);
    }
    all.retain(|(task, formula)| is_auditable(task, *formula));
    all
}

/// The results of a computation without faults.
struct FaultFreeRun {
    outcome: Outcome,
    /// The number of results at each site.
    results: BTreeMap<&'static str, u64>,
}

fn unchecked_drill(site: Site, result_index: u64, bit: u64) -> Control {
    Control::with_drill(FaultDrill { site, result_index, bit, repeats: true, checks_enabled: false })
}

fn fault_free_run(task: &Task, formula: Formula) -> FaultFreeRun {
    let mut results = BTreeMap::new();
    let mut outcomes = Site::ALL.map(|site| {
        let control = unchecked_drill(site, u64::MAX, 0);
        let (outcome, _) = run_on_cpu_with_witness(task, formula, &control).unwrap();
        results.insert(site.name(), control.drilled_results());
        outcome
    });
    outcomes.rotate_left(1);
    let [outcome, others @ ..] = outcomes;
    assert!(others.iter().all(|other| *other == outcome));
    FaultFreeRun { outcome, results }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum TrialResult {
    /// The computation itself failed.
    NoOutcome,
    WrongAndFailed,
    RightAndPassed,
    /// The digits are correct, and only the witness is corrupted.
    RightAndFailed,
    WrongAndPassed,
}

fn trial(number: u64, computations: &[((Task, Formula), FaultFreeRun)]) -> (&'static str, TrialResult) {
    // The sites and the stored outcome take turns, because only a few computations have a root.
    let site = Site::ALL.get(usize::try_from(number).unwrap() % (Site::ALL.len() + 1));
    let reaches_site = |baseline: &FaultFreeRun| site.is_none_or(|site| baseline.results[site.name()] > 0);
    let candidates: Vec<_> = computations.iter().filter(|(_, baseline)| reaches_site(baseline)).collect();
    let index = usize::try_from(pseudorandom(number, 1) % candidates.len() as u64).unwrap();
    let ((task, formula), baseline) = candidates[index];
    let seed: [u8; 32] = std::array::from_fn(|byte| pseudorandom(number, 100 + byte as u64).to_le_bytes()[0]);
    let run = |control: &Control| run_on_cpu_with_witness(task, *formula, control);
    let (name, outcome, witness) = if let Some(site) = site {
        let control = unchecked_drill(
            *site,
            pseudorandom(number, 3) % baseline.results[site.name()],
            pseudorandom(number, 4),
        );
        match run(&control) {
            Ok((outcome, witness)) => (site.name(), outcome.to_bytes(), witness),
            Err(EngineError::Cancelled(_)) => panic!("unexpected cancellation"),
            Err(_) => return (site.name(), TrialResult::NoOutcome),
        }
    } else {
        let (outcome, witness) = run(&Control::default()).unwrap();
        let mut outcome = outcome.to_bytes();
        let bit = usize::try_from(pseudorandom(number, 4) % (8 * outcome.len() as u64)).unwrap();
        outcome[bit / 8] ^= 1 << (bit % 8);
        ("stored outcome", outcome, witness)
    };
    let slices = witness.as_ref().map(Witness::slices);
    let finding =
        audit_with(&CpuSeriesSums, task, *formula, &outcome, slices.as_deref(), &seed, &Control::default())
            .unwrap();
    let result = match (outcome == baseline.outcome.to_bytes(), finding) {
        (true, AuditFinding::Passed { .. }) => TrialResult::RightAndPassed,
        (true, AuditFinding::Failed(_)) => TrialResult::RightAndFailed,
        (false, AuditFinding::Failed(_)) => TrialResult::WrongAndFailed,
        (false, AuditFinding::Passed { .. }) => TrialResult::WrongAndPassed,
    };
    (name, result)
}

#[test]
fn a_single_wrong_bit_anywhere_is_caught_if_it_reaches_the_digits() {
    let computations: Vec<_> = computations()
        .into_par_iter()
        .map(|(task, formula)| {
            let baseline = fault_free_run(&task, formula);
            ((task, formula), baseline)
        })
        .collect();
    let trial_results: Vec<_> =
        (0..test_scale::cases(TRIALS)).into_par_iter().map(|number| trial(number, &computations)).collect();
    let mut counts: BTreeMap<(&str, TrialResult), u64> = BTreeMap::new();
    for result in trial_results {
        *counts.entry(result).or_default() += 1;
    }
    println!("{counts:#?}");
    let count = |wanted: TrialResult| -> u64 {
        counts.iter().filter(|((_, result), _)| *result == wanted).map(|(_, count)| count).sum()
    };
    assert_eq!(count(TrialResult::WrongAndPassed), 0, "{counts:?}");
    // Make sure that the trials have coverage: faults at every site must have produced wrong digits.
    for site in Site::ALL.map(Site::name).into_iter().chain(["stored outcome"]) {
        let caught = counts.get(&(site, TrialResult::WrongAndFailed)).copied().unwrap_or(0);
        assert!(
            caught >= test_scale::cases(100).min(100),
            "only {caught} wrong outcomes by a fault at {site}: {counts:?}"
        );
    }
    assert!(count(TrialResult::RightAndPassed) >= test_scale::cases(10).min(10), "{counts:?}");
}
