//! Tests `is_prime` and `powmod` of long numbers: their answers, their allowance, and how searches among them are shared.
//!
//! The known primes come from the OEIS.

use std::sync::{Arc, Mutex};

use arithmetic::{
    control::{Cancelled, Control, FaultDrill, Site},
    modular::{Power, PowerEngine},
};
use evaluator::{
    answer::{AnswerRules, answer},
    choices::Choices,
    scan::scan_block,
};
use job::{
    answers::Version,
    expressions::{Answer, BlockEnd},
};
use rug::{Integer, integer::IsPrime, ops::Pow};

use crate::shared_lines::{first_task, request};

const RULES: AnswerRules = AnswerRules { agree_digits: 100, choices: Choices::of(Version::NEWEST), work: 1 };

fn ask(text: &str) -> String {
    answer(text, RULES, &Control::default()).unwrap().to_string()
}

fn assert_primality(expected: &str, numbers: &[&str]) {
    for number in numbers {
        assert_eq!(ask(&format!("is_prime({number})")), expected, "{number}");
    }
}

/// Notes the length of each modulus. It cancels the computation at one that would take long.
#[derive(Debug, Default)]
struct NotingEngine(Mutex<Vec<u32>>);

impl PowerEngine for NotingEngine {
    fn residues(&self, power: &Power, pieces: u32, control: &Control) -> Result<Vec<Integer>, Cancelled> {
        let bits = power.modulus.significant_bits();
        self.0.lock().unwrap().push(bits);
        if bits > 50_000 { Err(Cancelled) } else { power.residues_on_cpu(pieces, control) }
    }
}

/// Returns the answer, and the lengths of the moduli of its long powers.
fn ask_noting(text: &str, work: u32) -> (Result<Answer, Cancelled>, Vec<u32>) {
    let engine = Arc::new(NotingEngine::default());
    let control = Control::default();
    control.set_power_engine(engine.clone());
    let found = answer(text, AnswerRules { work, ..RULES }, &control);
    (found, engine.0.lock().unwrap().clone())
}

#[test]
fn known_primes_of_each_form_are_proven() {
    assert_primality("true", &["2^521 - 1", "2^4423 - 1", "2^9689 - 1", "2^11213 - 1"]);
    assert_primality(
        "true",
        &["3*2^534 + 1", "3*2^3912 + 1", "3*2^7559 - 1", "3*2^12676 - 1", "5312*2^5312 - 1"],
    );
    assert_primality("true", &["427! + 1", "469! - 1", "872! + 1", "278^256 + 1", "824^1024 + 1"]);
    assert_primality("true", &["product(p in 2..=2657 if is_prime(p): p) + 1"]);
    assert_primality("true", &["10^100 + 267", "10^150 + 67", "(2^701 + 1)/3", "fib(569)"]);
}

/// Each length of transform from 6,000 bits up to the default allowance squares modulo one of these numbers.
#[test]
#[ignore = "long: eight minutes"]
fn known_primes_are_found_at_every_length_of_transform() {
    let mersenne = [19_937, 23_209, 44_497, 86_243, 110_503, 132_049, 216_091].map(|p| format!("2^{p} - 1"));
    let proth = [34_350, 54_792, 59_973, 80_190, 157_169].map(|n| format!("3*2^{n} + 1"));
    let riesel =
        [14_898, 26_459, 41_628, 51_387, 71_783, 97_063, 123_630, 164_987].map(|n| format!("3*2^{n} - 1"));
    let others = ["9*2^67943 + 1", "9*2^145247 + 1", "1477! + 1", "1963! - 1", "3507! - 1", "1534^4096 + 1"];
    let longest = ["7*2^207084 + 1", "7*2^283034 + 1", "3*2^303093 + 1"];
    let others = others.into_iter().chain(longest);
    for number in mersenne.iter().chain(&proth).chain(&riesel).map(String::as_str).chain(others) {
        assert_primality("true", &[number]);
    }
    for index in [9_311, 14_431, 25_561, 37_511, 50_833, 81_839, 104_911] {
        assert_primality("probably prime", &[&format!("fib({index})")]);
    }
    assert_primality("probably prime", &["(10^49081 - 1)/9", "(2^42737 + 1)/3"]);
}

#[test]
fn pseudoprimes_are_composite() {
    // These pass the strong test to the base 2.
    assert_primality("false", &["2^1277 - 1", "2^(2^13) + 1", "(2^1061 + 1)/3", "(2^(2^11) + 1)/319489"]);
    // This passes it to every prime base below 307 (Arnault, 1995).
    let p = "29674495668685510550154174642905332730771991799853043350995075531276838753171770199594238596428121188033664754218345562493168782883";
    assert_eq!(ask(&format!("let p = {p}: is_prime(p*(313*(p - 1) + 1)*(353*(p - 1) + 1))")), "false");
    // A square has no non-residue. The last number has only factors that trial division finds together.
    assert_primality("false", &["(2^521 - 1)^2", "(2^521 - 1)^3", "-(2^521 - 1)"]);
    assert_primality("false", &["product(p in 257..=1000 if is_prime(p): p)"]);
}

/// For each k, all three factors are prime, and their product passes Fermat's test to every coprime base.
#[test]
fn long_carmichael_numbers_are_composite() {
    let factors = |k: &Integer| [6, 12, 18].map(|times: u32| Integer::from(k * times) + 1_u32);
    let starts = (0_u32..).map(|offset| (Integer::from(1) << 170_u32) + offset);
    let is_prime = |n: &Integer| n.is_probably_prime(25) != IsPrime::No;
    for k in starts.filter(|k| factors(k).iter().all(is_prime)).take(3) {
        assert_primality("false", &[&factors(&k).iter().product::<Integer>().to_string()]);
    }
}

#[test]
fn candidates_around_the_least_long_length_agree_with_gmp() {
    for (multiplier, addend) in [(3, 1), (3, -1), (1, 3), (1, -129_437), (1_000_003, 1)] {
        for shift in 480..=600_u32 {
            let n: Integer = (Integer::from(multiplier) << shift) + addend;
            let expected = n.is_probably_prime(25) != IsPrime::No;
            assert_primality(&expected.to_string(), &[&n.to_string()]);
        }
    }
}

#[test]
fn a_prime_beyond_the_allowance_for_proofs_stays_probable() {
    let (found, powers) = ask_noting("is_prime(2^4096 + 1761) and is_prime(2^4096 + 1761)", 1);
    assert_eq!(found.unwrap().to_string(), "probably prime");
    assert_eq!(
        powers.iter().filter(|bits| **bits == 4097).count(),
        2,
        "Euler's test and the base 2, each once"
    );
}

#[test]
fn neighbours_and_factors_may_have_hundreds_of_digits() {
    assert_eq!(ask("next_prime(10^100) - 10^100"), "267");
    assert_eq!(ask("10^160 - previous_prime(10^160)"), "257");
    assert_eq!(ask("omega(6 * (10^150 + 67))"), "3");
}

#[test]
fn a_proth_prime_takes_one_power_and_a_number_with_a_small_factor_none() {
    assert_eq!(ask_noting("is_prime(3*2^3912 + 1)", 1).1, [3914]);
    for text in ["is_prime(3*2^4000002 + 1)", "is_prime(1000003 * (2^19937 - 1))"] {
        let (found, powers) = ask_noting(text, 1);
        assert_eq!((found.unwrap().to_string().as_str(), powers), ("false", Vec::new()), "{text}");
    }
}

#[test]
fn a_longer_test_is_refused_before_it_begins_and_the_advised_work_suffices() {
    for (text, bits, time, work) in [
        ("is_prime(2^756839 - 1)", 756_839, "6 minutes", 10),
        ("powmod(3, 2^(10^6), 10^30000 + 7) == 1", 99_658, "2 minutes", 5),
    ] {
        let (refusal, powers) = ask_noting(text, 1);
        let refusal = refusal.unwrap().to_string();
        assert!(refusal.contains(&format!("of {bits} bits takes about {time} on one core")), "{refusal}");
        assert!(refusal.contains(&format!("`work = {work}`")), "{refusal}");
        assert_eq!(powers, [0_u32; 0]);
        assert_eq!(ask_noting(text, work), (Err(Cancelled), vec![bits]));
    }
}

/// Building each of these numbers takes more than the budget of one value among a thousand.
#[test]
fn a_value_of_a_long_range_gets_the_budget_for_building_its_long_number() {
    let first_value = |text: &str| {
        let task = first_task(text, &request(text));
        scan_block(&task, 0..=0, 0, &Control::default()).unwrap()
    };
    let refusal = |text: &str| match first_value(text).end {
        Some(BlockEnd::Refused(_, refusal)) => refusal.message.to_string(),
        end => panic!("{text}: {end:?}"),
    };

    // 2 has the order 756839, which divides this exponent.
    assert_eq!(first_value("find a in 2..=1000: powmod(a, 756839 * 2^50, 2^756839 - 1) == 1").hits, 1);
    // 5 divides this number.
    assert_eq!(first_value("find n in 3000003..=3001000: not is_prime(3*2^n + 1)").hits, 1);
    let too_long = refusal("find a in 3..=1000: powmod(a, 2^756839 - 2, 2^756839 - 1) == 1");
    assert!(too_long.contains("takes about 6 minutes") && too_long.contains("`work = 10`"), "{too_long}");
    // A test of a short number earns no such budget.
    let costly = refusal("find n in 3000003..=3001000: is_prime(isqrt(3^n) % 1000)");
    assert!(costly.contains("limit of 20000000 units"), "{costly}");
}

/// The engine skips the powers, so the minute of this allowance does not pass.
#[test]
fn many_tests_together_exhaust_the_allowance() {
    #[derive(Debug)]
    struct Skipping;
    impl PowerEngine for Skipping {
        fn residues(&self, _: &Power, _: u32, _: &Control) -> Result<Vec<Integer>, Cancelled> {
            Ok(vec![Integer::from(2)])
        }
    }
    let control = Control::default();
    control.set_power_engine(Arc::new(Skipping));
    let shown = |count| {
        answer(&vec!["is_prime(2^44497 - 1)"; count].join(" or "), RULES, &control).unwrap().to_string()
    };
    assert_eq!(shown(10), "false");
    assert!(shown(100).contains("more than the limit of 60000000000 units of work"));
}

#[test]
fn long_powers_are_those_of_gmp() {
    let exponent = Integer::from(7).pow(300);
    for modulus in [
        (Integer::from(1) << 1_500_u32) - 129_437,
        Integer::from(10).pow(2_000),
        Integer::from(3).pow(4_000) + 2,
    ] {
        for base in [Integer::from(-11), Integer::from(10), Integer::from(13).pow(3_000)] {
            for exponent in [exponent.clone(), -exponent.clone()] {
                let Ok(power) = base.clone().pow_mod(&exponent, &modulus) else {
                    assert!(ask(&format!("powmod({base}, {exponent}, {modulus})")).contains("inverse"));
                    continue;
                };
                assert_eq!(ask(&format!("powmod({base}, {exponent}, {modulus}) == {power}")), "true");
                if exponent > 0 {
                    assert_eq!(ask(&format!("({base})^{exponent} % {modulus} == {power}")), "true");
                }
            }
        }
    }
}

#[test]
fn a_flipped_bit_changes_no_answer() {
    for (site, text) in
        [(Site::ModularPower, "is_prime(3*2^3912 + 1)"), (Site::Arithmetic, "is_prime(2^2203 - 1)")]
    {
        let drill = FaultDrill { site, result_index: 20, bit: 99, repeats: false, checks_enabled: true };
        let shown = |drill| answer(text, RULES, &Control::with_drill(drill)).map(|found| found.to_string());
        assert_eq!(shown(drill).unwrap(), "true");
        assert_eq!(shown(FaultDrill { checks_enabled: false, ..drill }).unwrap(), "false");
        assert_eq!(shown(FaultDrill { repeats: true, ..drill }), Err(Cancelled));
    }
}

#[test]
fn a_search_is_measured_without_any_of_its_tests() {
    let (found, powers) = ask_noting("find n in 200000..=200100: is_prime(3*2^n + 1)", 1);
    let Ok(Answer::Needs(measured)) = found else { panic!("{found:?}") };
    assert_eq!(powers, [0_u32; 0]);
    // One test takes about twenty seconds, and one candidate in ten needs it.
    assert!((1_000_000_000..5_000_000_000).contains(&measured.position_units), "{}", measured.position_units);
}

#[test]
fn a_reducer_of_long_tests_is_requested_within_a_formula() {
    assert_eq!(request("1 + count(n in 9000..=12000: is_prime(3*2^n + 1))").sides, [(9_000, 12_000)]);
    assert_eq!(ask("1 + count(n in 500..=2300: is_prime(3*2^n + 1))"), "3");
}
