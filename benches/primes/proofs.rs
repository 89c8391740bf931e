//! Compares the processor time of proofs by elliptic curves with that of PARI/GP's `primecert`, on one thread.
//!
//! Our time is that of the whole answer, with the tests before the proof and the check of each step. The time of PARI/GP has
//! neither its start nor a check of its proofs.

use std::{
    error::Error,
    fs::{self, File},
    iter::successors,
    process::Command,
};

use arithmetic::control::Control;
use evaluator::answer::{AnswerRules, answer};
use job::expressions::Answer;
use quorate_benches::{
    executable::{own_cpu_s, run},
    timing::Rounds,
};
use rug::{Integer, ops::Pow};

const PRIMES_PER_ROW: usize = 10;
const ROUNDS: usize = 3;
const RATIO_MAX: f64 = 2.0;
const AGREE_DIGITS: u32 = 100;

/// Prints a row for each length and kind of prime.
///
/// # Errors
/// Fails if a prime is not proven, or if PARI/GP fails.
pub(crate) fn rows() -> Result<(), Box<dyn Error>> {
    let has_gp = run(Command::new("gp").arg("--version-short")).is_ok();
    for digits in [100, 300] {
        let start = Integer::from(10).pow(digits - 1);
        let following =
            successors(Some(start.clone().next_prime()), |prime| Some(prime.clone().next_prime()));
        print_row(&format!("proofs of the ten primes after 10^{}", digits - 1), following, has_gp)?;
        let scattered = (0_u32..).map(|seed| scattered_prime(&start, seed));
        print_row(&format!("proofs of ten random primes of {digits} digits"), scattered, has_gp)?;
    }
    Ok(())
}

/// Returns a prime with as many digits as `start`, which is a power of ten.
fn scattered_prime(start: &Integer, seed: u32) -> Integer {
    let mut bytes = vec![0; start.significant_digits::<u8>() + 8];
    blake3::Hasher::new().update(&seed.to_le_bytes()).finalize_xof().fill(&mut bytes);
    let random = Integer::from_digits(&bytes, rug::integer::Order::Lsf);
    (random % (start.clone() * 9_u32) + start).next_prime()
}

fn print_row(title: &str, primes: impl Iterator<Item = Integer>, has_gp: bool) -> Result<(), Box<dyn Error>> {
    let primes: Vec<Integer> = primes.take(PRIMES_PER_ROW).collect();
    let mut rounds = Rounds::default();
    for _ in 0..ROUNDS {
        rounds.push(vec![Some(our_seconds(&primes)?), has_gp.then(|| gp_seconds(&primes)).transpose()?]);
    }
    let ours = rounds.median(0).ok_or("no round has run")?;
    match rounds.median(1).zip(rounds.ratio(0, 1)) {
        Some((theirs, ratio)) => {
            println!("{title}: {ours:.2} s, PARI/GP {theirs:.2} s, ratio {ratio:.2} (at most {RATIO_MAX})");
        }
        None => println!("{title}: {ours:.2} s, PARI/GP not measured: `scripts/setup pari` installs it"),
    }
    Ok(())
}

fn our_seconds(primes: &[Integer]) -> Result<f64, Box<dyn Error>> {
    let control = Control::default();
    let start_s = own_cpu_s()?;
    for prime in primes {
        let question = format!("is_prime({prime})");
        let found = answer(&question, AnswerRules::newest(AGREE_DIGITS), &control)?;
        if !matches!(found, Answer::True { .. }) {
            return Err(format!("{question} has the answer {found}").into());
        }
    }
    Ok(own_cpu_s()? - start_s)
}

fn gp_seconds(primes: &[Integer]) -> Result<f64, Box<dyn Error>> {
    let list: Vec<String> = primes.iter().map(Integer::to_string).collect();
    let program = format!(
        "default(nbthreads, 1);\nstart = getabstime(); apply(primecert, [{}]); print(getabstime() - start)\n",
        list.join(", ")
    );
    let script = tempfile::NamedTempFile::new()?;
    fs::write(&script, program)?;
    let arguments = ["--quiet", "--fast", "--stacksize", "256M"];
    let printed = run(Command::new("gp").args(arguments).stdin(File::open(&script)?))?;
    Ok(String::from_utf8(printed)?.trim().parse::<f64>()? / 1000.0)
}
