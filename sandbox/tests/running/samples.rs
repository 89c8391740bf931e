//! Checks the programs of the bundled jobs against known results.

use job::programs::{Bounds, SandboxResponse};

use crate::{SandboxChild, input, output_of, request};

const PROGRAMS: &[u8] = include_bytes!("../../../jobs/programs.wat");

#[test]
fn the_longest_collatz_trajectories_match_known_values() {
    assert_eq!(output_of(PROGRAMS, input(&["collatz", "1", "99"], "")), "97 118\n");
    assert_eq!(output_of(PROGRAMS, input(&["collatz", "1", "99999"], "")), "77031 350\n");
    assert_eq!(output_of(PROGRAMS, input(&["collatz", "fold"], "97 118\n871 178\n703 170\n")), "871 178\n");
}

#[test]
fn primes_are_counted_correctly_for_any_range_bounds() {
    let count = |first: u32, last: u32| -> u32 {
        let numbers = [first.to_string(), last.to_string()];
        output_of(PROGRAMS, input(&["sieve", &numbers[0], &numbers[1]], "")).trim().parse().expect("a number")
    };
    let is_prime = |number: u32| {
        number > 1 && (2..number).take_while(|d| d * d <= number).all(|d| !number.is_multiple_of(d))
    };
    for (first, last) in [(1, 1), (1, 2), (2, 2), (2, 3), (4, 4), (8, 10), (1, 100), (90, 1000), (1000, 1013)]
    {
        let expected = (first..=last).filter(|number| is_prime(*number)).count();
        assert_eq!(count(first, last) as usize, expected, "from {first} to {last}");
    }
    assert_eq!(count(1, 1_000_000), 78_498);
    assert_eq!(count(999_000_001, 1_000_000_000), 47_957);
    assert_eq!(output_of(PROGRAMS, input(&["sieve", "fold"], "168\n1061\n")), "1229\n");
}

#[test]
fn baseline_cpu_features_give_the_same_bits() {
    let order = request(PROGRAMS, Bounds::default(), vec![input(&["planets", "20000"], "")]);
    let [all, plain] =
        [&[][..], &["--plain"]].map(|arguments| SandboxChild::start_with(arguments).send(&order));
    assert!(matches!(&all, SandboxResponse::Done(reports) if reports[0].run.result().is_some()), "{all:?}");
    assert_eq!(all, plain);
}

/// The expected energies are from the Computer Language Benchmarks Game.
#[test]
fn the_n_body_energies_match_known_values() {
    let written = output_of(PROGRAMS, input(&["planets", "1000"], ""));
    let energies: Vec<&str> = written.lines().filter_map(|line| line.split(' ').next()).collect();
    assert_eq!(energies, ["-0.169075164", "-0.169087605"]);
}
