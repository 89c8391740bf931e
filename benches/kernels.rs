//! Compiles every GPU kernel in both variants for AMD cards that the machine need not have, and prints what
//! Mesa's RADV reports: instructions, registers, spills, waves that share a unit, and estimated cycles.
//!
//! `cargo bench -p quorate-benches --bench kernels -- [--family NAME]... [--kernel PART-OF-NAME]`
//!
//! The cycles are a compiler's estimates, not measurements. RADV weights each loop and each branch by a fixed
//! factor, so they compare the variants of one kernel, but not two kernels or two shapes of control flow.

use std::{
    env,
    error::Error,
    process::{Command, ExitCode},
};

use evaluator::scan;
use gpu::{
    KernelKey, ScanShader, Variant,
    estimates::{EstimateError, FAMILY_VARIABLE, KernelEstimate, RadvCompiler},
    translation::SpecialisedKernel,
};
use job::{answers::Version, expressions::ScanTask};

const FAMILIES: [&str; 3] = ["vega10", "navi21", "gfx1100"];
const USAGE: &str = "usage: kernels [--family NAME]... [--kernel PART-OF-NAME]";
/// The statements whose generated kernels are listed, each with a name.
const SCANS: [(&str, &str); 6] = [
    ("n > 0", "for n in 0..=4*10^7: n > 0"),
    ("n^5 % 30", "for n in 1..=4*10^7: n^5 % 30 == n % 30"),
    ("n^5 % 30, from 10^12", "for n in 10^12..=10^12 + 4*10^7: n^5 % 30 == n % 30"),
    ("Collatz", "for n in 2..=10^12: iterate(x = n, x >= n, if(x % 2 == 0, x / 2, 3*x + 1)) < n"),
    ("Wieferich", "find p in 3..=4*10^9 if is_prime(p): powmod(2, p - 1, p^2) == 1"),
    ("coprime pairs", "count(a in 1..=10^5, b in 1..=10^5: gcd(a, b) == 1)"),
];

/// A kernel in both variants.
struct ListedKernel {
    name: String,
    variants: Vec<(Variant, SpecialisedKernel)>,
}

fn main() -> ExitCode {
    gpu::quiet_drivers();
    match run() {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::FAILURE
        }
    }
}

fn run() -> Result<(), Box<dyn Error>> {
    let mut families = Vec::new();
    let mut part = String::new();
    let mut args = env::args().skip(1);
    while let Some(arg) = args.next() {
        let mut value = || args.next().ok_or_else(|| format!("{arg} needs a value; {USAGE}"));
        match arg.as_str() {
            "--family" => families.push(value()?.to_lowercase()),
            "--kernel" => part = value()?,
            // Cargo passes this flag to every benchmark.
            "--bench" => {}
            _ => return Err(format!("unknown argument {arg}; {USAGE}").into()),
        }
    }
    if families.is_empty() {
        families = FAMILIES.map(str::to_owned).into();
    }
    let kernels = kernels_with(&part)?;
    if kernels.is_empty() {
        return Err(format!("no kernel has `{part}` in its name; omit --kernel to see them all").into());
    }
    for family in &families {
        if env::var(FAMILY_VARIABLE).is_ok_and(|set| set == *family) {
            print_table(family, &kernels)?;
            continue;
        }
        let mut child = Command::new(env::current_exe()?);
        let status =
            child.args(["--family", family, "--kernel", &part]).env(FAMILY_VARIABLE, family).status()?;
        if !status.success() {
            return Err(format!(
                "compiling for {family} failed ({status}); this Mesa may not know that family"
            )
            .into());
        }
    }
    Ok(())
}

/// Returns the kernels that have `part` in their name.
fn kernels_with(part: &str) -> Result<Vec<ListedKernel>, Box<dyn Error>> {
    let mut kernels = Vec::new();
    let mut list =
        |name: String, specialise: &dyn Fn(Variant) -> Result<SpecialisedKernel, Box<dyn Error>>| {
            if name.contains(part) {
                let variants = Variant::ALL.into_iter().map(|variant| Ok((variant, specialise(variant)?)));
                kernels
                    .push(ListedKernel { name, variants: variants.collect::<Result<_, Box<dyn Error>>>()? });
            }
            Ok::<(), Box<dyn Error>>(())
        };
    for kernel in KernelKey::all() {
        list(kernel.to_string(), &|variant| SpecialisedKernel::new(kernel, variant))?;
    }
    for (name, statement) in SCANS {
        list(format!("scan, {name}"), &|variant| generated(statement, variant))?;
    }
    Ok(kernels)
}

/// Returns the kernel that a GPU tries first for the whole statement.
fn generated(statement: &str, variant: Variant) -> Result<SpecialisedKernel, Box<dyn Error>> {
    let statement = statement.to_owned().into();
    let mut task = ScanTask {
        agree_digits: 20,
        statement,
        first: 0,
        last: 0,
        work: 1,
        hits: 1,
        answers: Version::NEWEST,
        requested: None,
        looks_on: false,
    };
    task.last = task.scan().and_then(expression::Scan::positions).ok_or("no scan")? - 1;
    let routines = scan::routines(&task, task.first..=task.last);
    let shader =
        routines.first().and_then(|routine| ScanShader::generate(routine, variant)).ok_or("no shader")?;
    SpecialisedKernel::of_source(shader.source(), &[])
}

fn print_table(family: &str, kernels: &[ListedKernel]) -> Result<(), EstimateError> {
    let compiler = match RadvCompiler::open(family) {
        // `make bench` goes on with the other benchmarks.
        Err(error @ EstimateError::NoCompiler(_)) => {
            println!("{family}: skipped: {error}");
            return Ok(());
        }
        opened => opened?,
    };
    println!("{family}: estimates of RADV ({}), not measurements on a card", compiler.version());
    println!(
        "{:<52}{:<8}{:>13}{:>10}{:>7}{:>11}{:>9}{:>9}",
        "kernel", "variant", "instructions", "registers", "spills", "waves/unit", "latency", "cycles"
    );
    for ListedKernel { name, variants } in kernels {
        for (variant, kernel) in variants {
            let KernelEstimate { instructions, registers, spills, waves, latency_cycles, cycles } =
                compiler.estimate(kernel)?;
            let variant = variant.to_string();
            println!(
                "{name:<52}{variant:<8}{instructions:>13}{registers:>10}{spills:>7}{waves:>11}\
                 {latency_cycles:>9}{cycles:>9}"
            );
        }
    }
    println!();
    Ok(())
}
