//! Compares the checked multiply-adds of one core with its unchecked peak, in its widest `f64` and `f32` vectors.
//!
//! The checked rate is that of a whole `worker screen --test` on all cores. Its time includes the operands, the
//! references, and the turns in which the core rests. The peak is the best 20 ms of `peak.c`, alone on the machine.

use std::{error::Error, process::Command, time::Duration};

use quorate_benches::{executable::run, timing::Rounds};
use screening::{CoreTester, TestShape, UnitTester};
use wire::unit::Unit;

use crate::machine::{PrintedScreening, ScreenedMachine};

const DURATION: Duration = Duration::from_secs(3);
/// Column indices in `Rounds`.
const CHECKED: usize = 0;
const PEAK: usize = 1;

pub(crate) fn measure(machine: &ScreenedMachine, rounds: usize) -> Result<(), Box<dyn Error>> {
    let core = machine.cores[0];
    let tester = CoreTester::new(None);
    println!("10^9 multiply-adds a second on core {core}, medians of {rounds}; target: a ratio of 0.5");
    for (float, bits) in [("double", 64), ("float", 32)] {
        let shapes = tester.tests().iter().map(|test| test.shape());
        let widest = shapes.filter(|shape| shape.float_bits == Some(bits)).max_by_key(|shape| shape.lanes);
        let shape = widest.ok_or("this CPU has no fused multiply-add")?;
        let definitions = [format!("-DFLOAT={float}"), format!("-DLANES={}", shape.lanes)];
        let peak = machine
            .compile("peak", &["-march=native", "-ffp-contract=fast", &definitions[0], &definitions[1]])?;
        let mut rates = Rounds::default();
        for round in 0..rounds {
            let checked = checked_per_s(machine, shape, core, round)?;
            let peak: f64 = serde_json::from_slice(&run(Command::new(&peak).arg(core.to_string()))?)?;
            rates.push(vec![Some(checked / 1e9), Some(peak / 1e9)]);
        }
        println!(
            "  {:12} checked {:6.1}   unchecked peak {:6.1}   ratio {:.2}",
            shape.name,
            rates.median(CHECKED).unwrap_or(f64::NAN),
            rates.median(PEAK).unwrap_or(f64::NAN),
            rates.ratio(CHECKED, PEAK).unwrap_or(f64::NAN),
        );
    }
    Ok(())
}

#[expect(clippy::cast_precision_loss, reason = "a rate needs few digits")]
fn checked_per_s(
    machine: &ScreenedMachine,
    shape: &TestShape,
    core: u16,
    seed: usize,
) -> Result<f64, Box<dyn Error>> {
    let screening = PrintedScreening::of(machine.screen(DURATION, seed)?.args(["--test", shape.name]))?;
    let tests = &screening.unit(Unit::Core(core))?.tested;
    let test = tests.iter().find(|test| test.test == shape.name).ok_or("the report lacks the test")?;
    Ok(test.operations as f64 / (screening.machines[0].elapsed_ms / 1e3))
}
