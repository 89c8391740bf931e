//! Computes Quorate's side of `make bench-analysis`, whose driver is the Python package in this folder.
//!
//! Reads one expression a line, which a tab and a number of digits may follow. For each it prints the processor time in
//! milliseconds, the answer and the expression, separated by tabs.

use std::{error::Error, io};

use arithmetic::control::Control;
use evaluator::answer::{AnswerRules, answer};
use quorate_benches::executable::own_cpu_s;

const DIGITS_DEFAULT: &str = "100";

fn main() -> Result<(), Box<dyn Error>> {
    let control = Control::default();
    for line in io::stdin().lines() {
        let line = line?;
        let (expression, digits) = line.split_once('\t').unwrap_or((&line, DIGITS_DEFAULT));
        let rules = AnswerRules::newest(digits.parse()?);
        let start_s = own_cpu_s()?;
        let answer = answer(expression, rules, &control)?;
        let time_ms = 1000.0 * (own_cpu_s()? - start_s);
        println!("{time_ms:.3}\t{answer}\t{expression}");
    }
    Ok(())
}
