//! Measures the processor time that candidates of 30,000 bits leave to the host of a card, against one core without a card.
//! It needs Linux, `cc` and Mesa's software driver, and no card.
//!
//! That driver would take hours for a full batch. So the figure is composed of three measured parts:
//!
//! - A candidate's evaluation without its power, which is mostly trial division.
//! - A candidate's part in a stretch: its conversions, its transfers and its check. Two short batches of different sizes give it.
//! - The dispatches of one squaring, which the whole batch shares. Two batches of different lengths give them.
//!
//! `cards/meter.c` meters the threads of `worker compute --gpu` and of the card's process, without those of the driver.

use std::{
    error::Error,
    fs,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
};

use arithmetic::{
    control::{Cancelled, Control},
    modular::{Power, PowerEngine},
    thresholds::Thresholds,
};
use evaluator::answer::{AnswerRules, answer};
use quorate_benches::{
    executable::{build, command, own_cpu_s, run},
    meter::{install_meter, metered_report, on_software_driver, report},
};
use rug::Integer;

/// It has 30,000 bits and no form, and is 1 modulo 6.
const NUMBER: &str = "7^10686";
const STEPS: u32 = 30_000;
const PIECE_BITS: u32 = 24;
/// The odd numbers that are divided, and those of them that a core also tests.
const DIVIDED_NUMBERS: u32 = 400;
const TESTED_NUMBERS: u32 = 60;
/// Powers of 3 with these exponents have about 480 and 4,800 bits.
const SHORT_EXPONENT: u32 = 302;
const LONG_EXPONENT: u32 = 3028;
const ADDED_STEPS: f64 = 4320.0;
const FEW_CHAINS: u32 = 2;
const MANY_CHAINS: u32 = 66;
const BATCHES: [u32; 3] = [64, 256, 1024];
const RATIO_MAX: f64 = 0.05;
const AGREE_DIGITS: u32 = 20;

/// Counts the powers. Unless it computes them, it calls every candidate composite.
#[derive(Debug)]
struct PowerCounter {
    computes: bool,
    powers: AtomicU32,
}

impl PowerEngine for PowerCounter {
    fn residues(&self, power: &Power, pieces: u32, control: &Control) -> Result<Vec<Integer>, Cancelled> {
        self.powers.fetch_add(1, Ordering::Relaxed);
        if self.computes { power.residues_on_cpu(pieces, control) } else { Ok(vec![Integer::new()]) }
    }
}

/// Prints the parts, and a row for each size of batch.
///
/// # Errors
/// Fails if the worker does, or if the card's outcome is not the CPU's.
pub(crate) fn rows() -> Result<(), Box<dyn Error>> {
    if !cfg!(target_os = "linux") {
        println!("candidates on a card: skipped: the meter needs Linux");
        return Ok(());
    }
    build()?;
    let worker = PathBuf::from(command("worker")?.get_program());
    let dir = tempfile::tempdir()?;
    let dir = dir.path();
    install_meter(dir)?;
    let adapters = run(on_software_driver(&worker, dir).arg("gpus")).unwrap_or_default();
    if !String::from_utf8_lossy(&adapters).contains("llvmpipe") {
        println!(
            "candidates on a card: skipped: Mesa's software driver is missing; install mesa-vulkan-drivers"
        );
        return Ok(());
    }
    // The first division also multiplies the small primes.
    survivor_s(TESTED_NUMBERS, false)?;
    let core_s = survivor_s(TESTED_NUMBERS, true)?;
    let division_s = survivor_s(DIVIDED_NUMBERS, false)?;
    let least_s = host_s(&worker, dir, FEW_CHAINS, SHORT_EXPONENT)?;
    let stretch_s =
        (host_s(&worker, dir, MANY_CHAINS, SHORT_EXPONENT)? - least_s) / f64::from(MANY_CHAINS - FEW_CHAINS);
    let step_s = (host_s(&worker, dir, FEW_CHAINS, LONG_EXPONENT)? - least_s) / ADDED_STEPS;
    let checks_s = stretch_s * f64::from(STEPS.div_ceil(PIECE_BITS * Thresholds::TUNED.card_stretch_pieces));
    let dispatches_s = step_s * f64::from(STEPS);
    println!(
        "a candidate of 30,000 bits takes one core {core_s:.3} s; a card leaves the host {division_s:.4} s of division, \
         {checks_s:.4} s of checks, and {dispatches_s:.2} s of dispatches for the whole batch"
    );
    for batch in BATCHES {
        let ratio = (division_s + checks_s + dispatches_s / f64::from(batch)) / core_s;
        println!("the host's time in a batch of {batch}: a ratio of {ratio:.3} (to reach: {RATIO_MAX})");
    }
    Ok(())
}

/// Tests `count` odd numbers on one thread, and returns the seconds for each that survives trial division.
fn survivor_s(count: u32, computes: bool) -> Result<f64, Box<dyn Error>> {
    let counter = Arc::new(PowerCounter { computes, powers: AtomicU32::new(0) });
    let control = Control::default();
    control.set_power_engine(Arc::<PowerCounter>::clone(&counter));
    let test = |index| {
        answer(&format!("is_prime({NUMBER} + 2*{index})"), AnswerRules::newest(AGREE_DIGITS), &control)
            .map(drop)
    };
    let pool = rayon::ThreadPoolBuilder::new().num_threads(1).build()?;
    let start_s = own_cpu_s()?;
    pool.install(|| (1..=count).try_for_each(test))?;
    match counter.powers.load(Ordering::Relaxed) {
        0 => Err("no candidate has survived trial division".into()),
        powers => Ok((own_cpu_s()? - start_s) / f64::from(powers)),
    }
}

/// Returns the host's time for a batch of powers whose exponents are near `3^exponent`.
fn host_s(worker: &Path, dir: &Path, chains: u32, exponent: u32) -> Result<f64, Box<dyn Error>> {
    let statement = format!("count(k in 1..={chains}: powmod(3, 3^{exponent} + k, {NUMBER} + 6*k) % 2 == 1)");
    let job = format!("name = \"job\"\nkind = \"expressions\"\n[expressions]\ncheck = [\"{statement}\"]\n");
    fs::write(dir.join("job.toml"), job)?;
    let compute = || {
        let mut command = on_software_driver(worker, dir);
        command.args(["compute", "job.toml", "--threads", "1"]);
        command
    };
    let on_card = metered_report(compute().arg("--gpu"), dir)?;
    if on_card["digests"] != report(&mut compute())?["digests"] {
        return Err(format!("{statement}: the outcomes differ").into());
    }
    Ok(on_card["host_s"].as_f64().ok_or("the meter has no reading")?)
}
