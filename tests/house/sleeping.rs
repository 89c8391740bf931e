//! Checks that no test waits a fixed time, and that a poll pauses instead of yielding.

use crate::{
    repository,
    rust_source::{Mention, RustSource},
    violation::{LintViolation, assert_no_violations},
};

const SLEEPS: [&str; 4] = ["thread::sleep", "time::sleep", "time::sleep_until", "thread::park_timeout"];
const SPINS: [&str; 2] = ["yield_now", "spin_loop"];
/// This file sleeps for the loops of other files.
const POLLING_FILE: &str = "tests/src/poll.rs";

fn wrong_waits(source: &RustSource) -> Vec<LintViolation> {
    let violation = |mention: &Mention| {
        let is_one_of = |paths: &[&str]| paths.iter().any(|path| mention.ends_with(path));
        let is_poll = source.is_loop_line(mention.line) || source.file == POLLING_FILE;
        let advice = if is_poll && is_one_of(&SPINS) {
            "a poll sleeps between its looks, or it takes the processor from the work that it waits for"
        } else if !is_poll && is_one_of(&SLEEPS) {
            "a test waits for an event (a channel, a line of output, a process that ends), or polls in a loop"
        } else {
            return None;
        };
        Some(LintViolation::new(&source.file, mention.line, format!("`{}`: {advice}", mention.path)))
    };
    source.mentions.iter().filter(|mention| source.is_test_line(mention.line)).filter_map(violation).collect()
}

fn lines(file: &str, text: &str) -> Vec<usize> {
    let source = RustSource::read(file, text).expect("valid Rust");
    wrong_waits(&source).into_iter().map(|violation| violation.line).collect()
}

#[test]
fn no_test_waits_a_fixed_time_or_spins() {
    assert_no_violations("sleep", repository::rust_sources().iter().flat_map(wrong_waits));
}

#[test]
fn a_poll_may_sleep_and_may_not_spin() {
    assert!(lines("a/tests/b.rs", "fn f() { while g() { thread::sleep(d); } }").is_empty());
    assert_eq!(lines("a/tests/b.rs", "fn f() { loop { thread::yield_now(); } }"), [1]);
}

#[test]
fn a_sleeping_test_is_caught_and_a_sleeping_program_is_not() {
    let sleep = "use std::thread;\nfn f() { thread::sleep(d); }";
    assert_eq!(lines("a/tests/b.rs", sleep), [2]);
    assert!(lines("a/src/b.rs", sleep).is_empty());
    let inside = "#[cfg(test)]\nmod tests {\n    async fn f() { tokio::time::sleep(d).await }\n}";
    assert_eq!(lines("a/src/b.rs", inside), [3]);
    assert_eq!(lines("a/tests/b.rs", "use tokio::time::{timeout, sleep};"), [1]);
}
