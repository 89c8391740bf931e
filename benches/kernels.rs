//! Compiles every GPU kernel in both variants for AMD cards that the machine need not have, and prints what
//! Mesa's RADV reports: instructions, registers, spills, waves that share a unit, and estimated cycles.
//!
//! `cargo bench --bench kernels -- [--family NAME]... [--kernel PART-OF-NAME]`
//!
//! The cycles are a compiler's estimates, not measurements. RADV weights each loop and each branch by a fixed
//! factor, so they compare the variants of one kernel, but not two kernels or two shapes of control flow.

use std::{
    env,
    error::Error,
    process::{Command, ExitCode},
};

use gpu::{
    KernelKey, Variant,
    estimates::{EstimateError, FAMILY_VARIABLE, KernelEstimate, RadvCompiler},
};

const FAMILIES: [&str; 3] = ["vega10", "navi21", "gfx1100"];
const USAGE: &str = "usage: kernels [--family NAME]... [--kernel PART-OF-NAME]";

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
    let mut kernels = KernelKey::all();
    kernels.retain(|kernel| kernel.to_string().contains(&part));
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

fn print_table(family: &str, kernels: &[KernelKey]) -> Result<(), EstimateError> {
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
    for kernel in kernels {
        for variant in Variant::ALL {
            let KernelEstimate { instructions, registers, spills, waves, latency_cycles, cycles } =
                compiler.estimate(*kernel, variant)?;
            let kernel = kernel.to_string();
            let variant = variant.to_string();
            println!(
                "{kernel:<52}{variant:<8}{instructions:>13}{registers:>10}{spills:>7}{waves:>11}\
                 {latency_cycles:>9}{cycles:>9}"
            );
        }
    }
    println!();
    Ok(())
}
