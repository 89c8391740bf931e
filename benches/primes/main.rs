//! Measures tests, proofs and audits of large primes, in processor time of one thread.
//!
//! `--only TEXT` chooses among the parts `powers`, `proofs`, `audits` and `cards`.

mod audits;
mod cards;
mod powers;
mod proofs;

use std::{error::Error, process::ExitCode};

use quorate_benches::arguments::measure_rows_with;

fn main() -> ExitCode {
    measure_rows_with("primes", 0, |rounds, _, only| {
        let is_wanted = |part: &str| only.is_empty() || only.iter().any(|text| part.contains(text));
        let one_thread = rayon::ThreadPoolBuilder::new().num_threads(1).use_current_thread().build()?;
        let on_one_thread = |rows: &(dyn Fn() -> Result<(), Box<dyn Error>> + Sync)| {
            one_thread.install(|| rows().map_err(|error| error.to_string()))
        };
        if is_wanted("powers") {
            on_one_thread(&|| powers::rows(rounds))?;
        }
        if is_wanted("proofs") {
            on_one_thread(&proofs::rows)?;
        }
        if is_wanted("audits") {
            on_one_thread(&audits::rows)?;
        }
        if is_wanted("cards") {
            on_one_thread(&cards::rows)?;
        }
        Ok(())
    })
}
