//! Compares long powers and tests of primality with GMP's, and requires the same results.

use std::error::Error;

use arithmetic::{control::Control, modular::Power, product::sample};
use evaluator::{
    answer::{AnswerRules, answer},
    scan::scan_block,
};
use job::{
    answers::Version,
    expressions::{Answer, RequestedPart, ScanPass, ScanTask},
};
use quorate_benches::{executable::own_cpu_s, timing::Rounds};
use rug::{
    Assign, Integer,
    integer::{IsPrime, Order},
};

const AGREE_DIGITS: u32 = 100;
/// With this many rounds, GMP runs trial division and the test of Baillie and PSW.
const BAILLIE_PSW_ROUNDS: u32 = 24;
/// The candidates 3 * 2^n + 1 of the search.
const SEARCH_END: u32 = 5_000;
const MERSENNE_EXPONENT: u32 = 1_257_787;
/// So many squarings of its test are timed. Their check costs a larger share than in the whole test.
const MERSENNE_SQUARINGS: u32 = 2_500;

type Measured = Result<(), Box<dyn Error>>;

/// Prints the rows.
///
/// # Errors
/// Fails if a result differs from GMP's.
pub(crate) fn rows(rounds: usize) -> Measured {
    let control = Control::default();
    for (bits, exponent_bits, ratio_max) in [(20_000, 20_000, 0.4), (110_000, 10_000, 0.25)] {
        let modulus = random(bits, 1) | 1_u32;
        let power = Power { base: random(bits - 1, 2), exponent: random(exponent_bits, 3), modulus };
        let title = format!("a power with a general modulus of {bits} bits, against `pow_mod`");
        compare(&title, ratio_max, rounds, || power.value(&control).ok(), || by_gmp(&power))?;
    }

    let proth = |n: u32| (Integer::from(3) << n) + 1_u32;
    let fermat = Power { base: 5.into(), exponent: proth(20_909) - 1_u32, modulus: proth(20_909) };
    let title = "`is_prime(3*2^20909 + 1)`, against one `pow_mod`";
    compare(
        title,
        0.25,
        rounds,
        || is_true("is_prime(3*2^20909 + 1)"),
        || by_gmp(&fermat) == Some(1.into()),
    )?;

    // A long base makes the first squarings as long as the others. The exponent has no other bit that would multiply by it.
    let modulus = (Integer::from(1) << MERSENNE_EXPONENT) - 1_u32;
    let squarings = Power {
        base: random(MERSENNE_EXPONENT - 1, 4),
        exponent: Integer::from(1) << MERSENNE_SQUARINGS,
        modulus,
    };
    let title = "a checked squaring modulo 2^1257787 - 1, against GMP's square and fold";
    compare(title, 0.25, rounds, || squarings.value(&control).ok(), || Some(folded_squares(&squarings)))?;

    let hits_by_gmp = || {
        let hits =
            (1..=SEARCH_END).filter(|n| proth(*n).is_probably_prime(BAILLIE_PSW_ROUNDS) != IsPrime::No);
        hits.collect::<Vec<_>>()
    };
    let title = "`find n in 1..=5000: is_prime(3*2^n + 1)`, against GMP's probable primes";
    compare(title, 0.6, rounds, || search(&control).unwrap_or_default(), hits_by_gmp)
}

fn compare<T: PartialEq>(
    title: &str,
    ratio_max: f64,
    rounds: usize,
    ours: impl Fn() -> T,
    theirs: impl Fn() -> T,
) -> Measured {
    let mut times = Rounds::default();
    for _ in 0..rounds {
        let (our_result, our_seconds) = timed(&ours)?;
        let (their_result, their_seconds) = timed(&theirs)?;
        if our_result != their_result {
            return Err(format!("{title}: the results differ").into());
        }
        times.push(vec![Some(our_seconds), Some(their_seconds)]);
    }
    let (seconds, ratio) = times.median(0).zip(times.ratio(0, 1)).ok_or("no round has run")?;
    println!("{title}: {seconds:.2} s, ratio {ratio:.2} (at most {ratio_max})");
    Ok(())
}

fn timed<T>(compute: impl Fn() -> T) -> Result<(T, f64), Box<dyn Error>> {
    let start_s = own_cpu_s()?;
    let result = compute();
    Ok((result, own_cpu_s()? - start_s))
}

/// Returns a number of exactly `bits` bits.
fn random(bits: u32, seed: u64) -> Integer {
    let number = Integer::from_digits(&sample(bits.div_ceil(64) as usize, seed << 32), Order::Lsf);
    number.keep_bits(bits) | (Integer::from(1) << (bits - 1))
}

fn by_gmp(power: &Power) -> Option<Integer> {
    power.base.pow_mod_ref(&power.exponent, &power.modulus).map(Integer::from)
}

fn folded_squares(squarings: &Power) -> Integer {
    let mut residue = squarings.base.clone();
    let mut square = Integer::new();
    for _ in 0..MERSENNE_SQUARINGS {
        square.assign(residue.square_ref());
        residue.assign(&square >> MERSENNE_EXPONENT);
        square.keep_bits_mut(MERSENNE_EXPONENT);
        residue += &square;
        if residue >= squarings.modulus {
            residue -= &squarings.modulus;
        }
    }
    residue
}

fn is_true(question: &str) -> bool {
    matches!(
        answer(question, AnswerRules::newest(AGREE_DIGITS), &Control::default()),
        Ok(Answer::True { .. })
    )
}

/// Answers the search as a worker does: measures it, and scans it as one task. Returns the hits.
fn search(control: &Control) -> Option<Vec<u32>> {
    let text = format!("find n in 1..={SEARCH_END}: is_prime(3*2^n + 1)");
    let rules = AnswerRules::newest(AGREE_DIGITS);
    let Answer::Needs(request) = answer(&text, rules, control).ok()? else { return None };
    let task = ScanTask {
        agree_digits: AGREE_DIGITS,
        statement: text.into(),
        first: 0,
        last: u128::from(SEARCH_END) - 1,
        work: 1,
        hits: SEARCH_END,
        answers: Version::NEWEST,
        requested: Some(RequestedPart { request: (*request).into(), pass: ScanPass::Points(Vec::new()) }),
        looks_on: false,
    };
    let block = scan_block(&task, task.first..=task.last, 0, control).ok()?;
    block.listed.iter().map(|point| u32::try_from(point[0]).ok()).collect()
}
