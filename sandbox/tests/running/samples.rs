//! Checks the programs of the bundled jobs against known results.

use job::programs::{Answer, Bounds};

use crate::{Sandbox, input, order, written};

const PROGRAMS: &[u8] = include_bytes!("../../../jobs/programs.wat");

#[test]
fn the_longest_ways_are_those_that_are_known() {
    assert_eq!(written(PROGRAMS, input(&["collatz", "1", "99"], "")), "97 118\n");
    assert_eq!(written(PROGRAMS, input(&["collatz", "1", "99999"], "")), "77031 350\n");
    assert_eq!(written(PROGRAMS, input(&["collatz", "fold"], "97 118\n871 178\n703 170\n")), "871 178\n");
}

#[test]
fn primes_are_counted_wherever_a_stretch_begins_and_ends() {
    let count = |first: u32, last: u32| -> u32 {
        let numbers = [first.to_string(), last.to_string()];
        written(PROGRAMS, input(&["sieve", &numbers[0], &numbers[1]], "")).trim().parse().expect("a number")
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
    assert_eq!(written(PROGRAMS, input(&["sieve", "fold"], "168\n1061\n")), "1229\n");
}

#[test]
fn a_processor_without_any_optional_instruction_gives_the_same_bits() {
    let order = order(PROGRAMS, Bounds::default(), vec![input(&["planets", "20000"], "")]);
    let [all, plain] = [&[][..], &["--plain"]].map(|arguments| Sandbox::start_with(arguments).ask(&order));
    assert!(matches!(&all, Answer::Done(told) if told[0].run.result().is_some()), "{all:?}");
    assert_eq!(all, plain);
}

/// The expected energies are from the Computer Language Benchmarks Game.
#[test]
fn the_planets_keep_their_energy_to_the_digits_that_are_known() {
    let written = written(PROGRAMS, input(&["planets", "1000"], ""));
    let energies: Vec<&str> = written.lines().filter_map(|line| line.split(' ').next()).collect();
    assert_eq!(energies, ["-0.169075164", "-0.169087605"]);
}
