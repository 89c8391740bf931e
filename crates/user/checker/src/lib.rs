//! Checks a job before it runs ([`job_check`]) and a certificate afterwards ([`verification`]), on this machine
//! and without a cluster. The coordinator's commands and the gateway show the same sentences, which are here.
#![forbid(unsafe_code)]

mod comparison;
pub mod job_check;
mod kinds;
pub mod memory;
mod recheck;
mod sample;
pub mod verification;

pub use worker::alone::spot_check::card_limit;
