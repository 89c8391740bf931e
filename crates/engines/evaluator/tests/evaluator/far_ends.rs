//! Tests searches whose end no cluster reaches. Each statement runs as a job, with all its stages.

use arithmetic::control::Control;
use evaluator::answer::{AnswerRules, answer};
use job::{answers::Version, expressions::Answer};

use crate::released_answers::{ask, ask_in, assert_answers};

const ENDS: [&str; 5] = ["10^19", "10^24", "10^38", "10^100", "2^1000"];

#[test]
fn a_for_finds_an_early_counterexample_however_far_its_end_is() {
    for (statement, point) in [
        ("for n in 1..=END: n^2 < 10^6", "1000"),
        ("let m = END: for n in -500..m: n^3 < 10^6", "100"),
        ("for n in -10^38..=END: n + 10^38 < 7", "-99999999999999999999999999999999999993"),
        ("for p in 3..=END if is_prime(p): powmod(2, p - 1, p^2) != 1", "1093"),
        ("for n in 1..=END with s = 0 then s + n: s < 5050", "100"),
        ("for n in 1..=END: sum(k in 1..=n: k) < 5050", "100"),
        ("for a in 1..=END, b in 1..=9: a * b != 77", "a = 11, b = 7"),
        ("for a in 1..=END, b in 1..a: a * b != 77", "a = 11, b = 7"),
        ("for a in 1..=9, b in 1..=END: a * b != 77", "a = 1, b = 77"),
        ("for a in 7..=END, b in a..=END: a * b != 77", "a = 7, b = 11"),
        ("for a in [7, 1], b in 1..=END: a * b != 77", "a = 7, b = 11"),
        ("for a in 1..=9 if a > 6, b in 1..=END: a * b != 77", "a = 7, b = 11"),
        ("for a in 1..=END, b in 1..=END, c in 1..=END: a + b + c < 9", "a = 1, b = 1, c = 7"),
        ("for a in 2..=3, b in 1..=END, c in 1..b: a * c < 9", "a = 2, b = 6, c = 5"),
        ("for a in 2..=3, n in 1..=END: sum(k in 1..=n: a * k) < 10100", "a = 2, n = 100"),
        ("for n in 3..=9, b in 1..=END: sum(k in 1..=n: k) > b", "n = 3, b = 6"),
        ("for a in 2..=3, n in 1..=END with s = 0 then s + a * n: s < 10100", "a = 2, n = 100"),
    ] {
        for end in ["10^15"].into_iter().chain(ENDS) {
            assert_answers(&[(
                &statement.replace("END", end),
                &format!("false (smallest counterexample {point})"),
            )]);
        }
    }
}

/// One worker's budget does not reach these hits.
#[test]
#[ignore = "ci: scans 10^8 values"]
fn a_reducer_with_a_far_end_is_shared_wherever_it_stands() {
    for (statement, expected) in [
        ("1 + first(n in 1..=10^100: n == 3 * 10^7)", "30000001"),
        ("not all(n in -9..2^1000: n < 3 * 10^7)", "true"),
        ("exists(a in 1..=10^30, b in a..=10^100: a + b == 3 * 10^7)", "true"),
    ] {
        assert_eq!(ask(statement).answer, expected, "{statement}");
    }
}

#[test]
fn a_find_that_cannot_reach_its_end_stops_at_its_last_hit_and_gives_no_count() {
    for (statement, hits) in [
        ("find n in 1..=END: sigma(n) == 2*n", "6, 28, 496, …"),
        ("find a in 2..=3, b in a..=END: is_square(a * b)", "(2, 2), (2, 8), (2, 18), …"),
    ] {
        for end in ENDS {
            let found = ask_in(Version::NEWEST, "hits = 3", &statement.replace("END", end)).unwrap();
            assert_eq!(found.answer, hits, "{end}");
            assert!(found.note.starts_with("the search has ended after 3 hits"), "{found:?}");
        }
    }
}

#[test]
fn a_for_with_a_far_end_looks_on_after_a_refusal() {
    for end in ENDS {
        let found = ask(&format!("for n in 0..={end}: 9 // n != 1"));
        assert_eq!(found.answer, "false (counterexample 5; not every smaller value is settled)", "{end}");
    }
}

#[test]
fn a_box_that_lacks_points_is_open() {
    for (header, is_open) in [
        ("n in 0..2^64", false),
        ("n in 0..=2^64", true),
        ("n in 2^126 - 2^64 - 1 + 2^126..=2^200", true),
        ("a in 1..=2^32, b in 1..=2^32", false),
        ("a in 0..=2^32, b in 1..=2^32", true),
        ("a in [1, 2], b in 1..=2^41", true),
        ("a in 1..=999, b in a..=2^41", true),
    ] {
        let answer = answer(&format!("for {header}: 1 < 2"), AnswerRules::newest(30), &Control::default());
        let Ok(Answer::Needs(request)) = answer else { panic!("{header}: {answer:?}") };
        assert_eq!(request.is_open, is_open, "{header}");
    }
}

#[test]
fn values_that_no_task_can_visit_refuse_the_search() {
    for statement in [
        "for n in 0x7fff_ffff_ffff_ffff_ffff_ffff_ffff_fff0..=2^200: n < 2^127",
        "find n in 0x7fff_ffff_ffff_ffff_ffff_ffff_ffff_fff0..=2^200: n == 2^127",
        "for a in 0..=1, b in 1..=10^(100 * a): b < 10^50",
    ] {
        let answer = ask(statement).answer;
        assert!(answer.starts_with("refused"), "{statement}: {answer}");
    }
}

#[test]
fn version_8_takes_no_far_end() {
    for end in ["10^24", "10^100"] {
        assert_eq!(ask_in(Version::Eighth, "", &format!("for n in 1..={end}: n < 9")), None);
    }
}
