//! Provides the libFuzzer entry point of every target. The binary's name selects the target.
#![no_main]

use fuzz::{FuzzResult, target};
use libfuzzer_sys::{Corpus, fuzz_target};

fuzz_target!(|bytes: &[u8]| -> Corpus {
    let target = target(env!("CARGO_BIN_NAME")).expect("a binary is named after its target");
    match (target.read)(bytes) {
        FuzzResult::Value | FuzzResult::Refused => Corpus::Keep,
    }
});
