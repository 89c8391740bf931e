//! Measures the cost of running a program in the deterministic sandbox:
//! `cargo bench -p quorate-benches --bench programs`.
//!
//! The same C source is compiled natively with `cc -O2` and to WebAssembly with `clang -O2`, which needs
//! clang, lld and wasi-libc. The two builds run alternately. `collatz.c` uses integers, and `planets.c` uses
//! floating point. An empty program then measures the fixed cost of a run, both as a task of its own and as
//! one of many runs in a task. Options: `--rounds N` (default 5).

use std::{
    error::Error,
    fs,
    path::Path,
    process::{Command, ExitCode},
    time::Instant,
};

use job::programs::{Bounds, Code, Run, RunInput};
use quorate_benches::{
    arguments::measure_with,
    program::{build_with, command, run},
    timing::Rounds,
};
use worker::programs::Sandboxes;

/// Each program's name and argument.
const PROGRAMS: [(&str, &str); 2] = [("collatz", "3000000"), ("planets", "5000000")];
/// A WebAssembly module that does nothing.
const IDLE: &[u8] = b"(module (memory (export \"memory\") 1) (func (export \"_start\")))";
const BOUNDS: Bounds = Bounds { instructions: 1_000_000_000_000, memory_mib: 64, output_kib: 64 };

fn main() -> ExitCode {
    measure_with("programs", 10_000, measure)
}

fn measure(rounds: usize, items: u32) -> Result<(), Box<dyn Error>> {
    build_with(&["quorate-sandbox"])?;
    let sandboxes = Sandboxes::of(command("quorate-sandbox")?.get_program().into())?;
    let dir = tempfile::tempdir()?;
    println!("programs in the sandbox, medians of {rounds}");
    for (name, argument) in PROGRAMS {
        let code = compile(name, dir.path())?;
        let native_path = dir.path().join(name);
        // The first run compiles the module, so it is not measured.
        in_sandbox(&sandboxes, &code, &[name, "1"], 1)?;
        let mut times = Rounds::default();
        for _ in 0..rounds {
            let started = Instant::now();
            let expected = run(Command::new(&native_path).arg(argument))?;
            let native = started.elapsed().as_secs_f64();
            let started = Instant::now();
            let runs = in_sandbox(&sandboxes, &code, &[argument], 1)?;
            times.push(vec![Some(native), Some(started.elapsed().as_secs_f64())]);
            if runs.first() != Some(&Run::Ended { code: 0, output: expected }) {
                return Err(format!("{name} gives a different output in the sandbox: {runs:?}").into());
            }
        }
        let speed = times.ratio(0, 1).unwrap_or(f64::NAN);
        println!("  {name:8} {speed:.2} of the speed of the same C compiled by cc -O2");
    }
    let idle = Code::new(IDLE.to_vec());
    in_sandbox(&sandboxes, &idle, &[], 1)?;
    let tasks = items / 10;
    let started = Instant::now();
    for _ in 0..tasks {
        in_sandbox(&sandboxes, &idle, &[], 1)?;
    }
    println!(
        "  a task of one run that does nothing: {:.0} us",
        1e6 * started.elapsed().as_secs_f64() / f64::from(tasks)
    );
    let started = Instant::now();
    in_sandbox(&sandboxes, &idle, &[], items)?;
    println!(
        "  one of {items} such runs in a task: {:.0} us",
        1e6 * started.elapsed().as_secs_f64() / f64::from(items)
    );
    Ok(())
}

/// Compiles a program natively into `dir`, and returns its WebAssembly build.
fn compile(name: &str, dir: &Path) -> Result<Code, Box<dyn Error>> {
    let source = format!("{}/peers/{name}.c", env!("CARGO_MANIFEST_DIR"));
    let (native_path, wasm_path) = (dir.join(name), dir.join("program.wasm"));
    run(Command::new("cc").args(["-O2", "-o"]).arg(native_path).args([&source, "-lm"]))?;
    let target = ["--target=wasm32-wasi", "--sysroot=/usr", "-O2", "-o"];
    let compiled = run(Command::new("clang").args(target).arg(&wasm_path).arg(&source));
    compiled.map_err(|error| {
        format!("{error}\n(on Debian: apt install clang lld wasi-libc libclang-rt-14-dev-wasm32)")
    })?;
    Ok(Code::new(fs::read(wasm_path)?))
}

fn in_sandbox(
    sandboxes: &Sandboxes,
    code: &Code,
    arguments: &[&str],
    runs: u32,
) -> Result<Vec<Run>, Box<dyn Error>> {
    let arguments = arguments.iter().map(|text| (*text).to_owned()).collect();
    let input = RunInput { arguments, input: Vec::new(), seed: [0; 32] };
    let report = sandboxes.run(code, BOUNDS, vec![input; runs as usize], &|| true)?;
    Ok(report.into_iter().map(|report| report.run).collect())
}
