//! Measures the audit of a long composite number against its test, in processor time of one thread.

use std::error::Error;

use arithmetic::control::Control;
use compute::{
    audit::{AuditFinding, Strength, audit},
    engine::{run_on_cpu, run_on_cpu_with_witness},
};
use job::{answers::Version, expressions::Batch, task::Task};
use quorate_benches::executable::own_cpu_s;
use wire::formula::Formula;

/// This number is composite, and trial division finds no factor of it.
const STATEMENT: &str = "is_prime(3*2^330000 + 1)";
const RATIO_MAX: f64 = 0.12;

/// Prints a row for one audit, with its trial division, and one for the test that keeps the witness.
///
/// # Errors
/// Fails if the test leaves no witness, or if the audit does not pass.
pub(crate) fn rows() -> Result<(), Box<dyn Error>> {
    let expressions = [STATEMENT].into_iter().collect();
    let task = Task::from(Batch {
        agree_digits: 20,
        expressions,
        answers: Version::NEWEST,
        work: 10,
        known: Vec::new(),
    });
    let formula = Formula::Direct;
    let (outcome, baseline_seconds) = timed(|control| run_on_cpu(&task, formula, control))?;
    let ((_, witness), keeping_seconds) = timed(|control| run_on_cpu_with_witness(&task, formula, control))?;
    let witness = witness.map(|witness| witness.to_bytes()).filter(|bytes| !bytes.is_empty());
    let witness = witness.ok_or("the test has left no witness")?;
    let outcome = outcome.to_bytes();
    let (finding, seconds) =
        timed(|control| audit(&task, formula, &outcome, Some(&witness), &[1; 32], control))?;
    if !matches!(finding, AuditFinding::Passed { strength: Strength::ErrorBelow { .. } }) {
        return Err(format!("unexpected audit result: {finding:?}").into());
    }
    println!(
        "the audit of a composite of 330,000 bits: {seconds:.2} s against {baseline_seconds:.2} s for its test, a ratio of \
         {:.3} (at most {RATIO_MAX})",
        seconds / baseline_seconds
    );
    println!(
        "that test with a witness of {} bytes: {keeping_seconds:.2} s, a ratio of {:.3}",
        witness.len(),
        keeping_seconds / baseline_seconds
    );
    Ok(())
}

/// Runs `work` with a fresh control, and returns its result and its seconds.
fn timed<T, E: Error + 'static>(
    work: impl FnOnce(&Control) -> Result<T, E>,
) -> Result<(T, f64), Box<dyn Error>> {
    let start = own_cpu_s()?;
    let result = work(&Control::default())?;
    Ok((result, own_cpu_s()? - start))
}
