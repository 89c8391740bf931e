//! Checks that no test sleeps. Tests must wait for events instead.

use crate::{
    repository,
    rust_source::{Mention, RustSource},
    violation::{LintViolation, assert_no_violations},
};

fn sleeping_tests(source: &RustSource) -> Vec<LintViolation> {
    const SLEEPS: [&str; 4] = ["thread::sleep", "time::sleep", "time::sleep_until", "thread::park_timeout"];
    let sleeps = |mention: &&Mention| {
        source.is_test_line(mention.line) && SLEEPS.iter().any(|sleep| mention.ends_with(sleep))
    };
    let violation = |mention: &Mention| {
        let message = format!(
            "`{}`: a test waits for an event (a channel, a line of output, a process that ends), never for time to pass",
            mention.path
        );
        LintViolation::new(&source.file, mention.line, message)
    };
    source.mentions.iter().filter(sleeps).map(violation).collect()
}

#[test]
fn no_test_sleeps() {
    assert_no_violations("sleep", repository::rust_sources().iter().flat_map(sleeping_tests));
}

#[test]
fn a_sleeping_test_is_caught_and_a_sleeping_program_is_not() {
    let lines = |file: &str, text: &str| -> Vec<usize> {
        let source = RustSource::read(file, text).unwrap();
        sleeping_tests(&source).into_iter().map(|violation| violation.line).collect()
    };
    let sleep = "use std::thread;\nfn f() { thread::sleep(d); }";
    assert_eq!(lines("a/tests/b.rs", sleep), [2]);
    assert!(lines("a/src/b.rs", sleep).is_empty());
    let inside = "#[cfg(test)]\nmod tests {\n    async fn f() { tokio::time::sleep(d).await }\n}";
    assert_eq!(lines("a/src/b.rs", inside), [3]);
    assert_eq!(lines("a/tests/b.rs", "use tokio::time::{timeout, sleep};"), [1]);
}
