//! Tests that a long scan is measured, that its work decides its tasks, and that it keeps its answer.

use arithmetic::control::Control;
use evaluator::answer::{AnswerRules, answer};
use job::{
    JobSpec, Stage,
    answers::Version,
    expressions::{Answer, LineAction, ScanRequest},
    outcome::Outcome,
    plan::Plan,
};

use crate::released_answers::ask_in;

fn request_of(statement: &str, work: u32) -> ScanRequest {
    match answer(statement, AnswerRules { work, ..AnswerRules::newest(100) }, &Control::default()).unwrap() {
        Answer::Needs(request) => *request,
        other => panic!("`{statement}` is answered: {other}"),
    }
}

/// Returns the number of tasks of the first stage.
fn first_tasks(statement: &str, work: u32) -> u128 {
    let text =
        format!("name = 'n'\nkind = 'expressions'\n[expressions]\nwork = {work}\ncheck = ['{statement}']");
    let plan = Plan::new(&JobSpec::parse(&text).unwrap(), None).unwrap();
    let request = Answer::Needs(Box::new(request_of(statement, work)));
    let Some(Stage::Lines(stage)) = plan.next_stage(&[Some(Outcome::Answers(vec![request]))]) else {
        panic!("`{statement}` has no stage")
    };
    let LineAction::Points(span, _) = &stage.0[0].action else { panic!("`{statement}` has two passes") };
    (span.last - span.first + 1).div_ceil(span.task_positions.into())
}

#[test]
fn a_long_scan_keeps_the_answer_that_version_9_gives() {
    // The factor of work makes these scans long.
    for statement in [
        "for n in 1..=999: n^2 < 500000",
        "for n in 1..=999: 1 // (n - 7) < 2 and n != 900",
        "let m = 7: find n in 1..=999 if is_prime(n): n % 100 == m",
        "find a in 1..=300, b in a..=300: a^2 + b^2 == 325^2",
        "count(n in 1..=999 if n > 1000: n > 0)",
        "count(n in 1..=999: n % 6 == 1) == 169",
        "100 * pi > count(n in 1..=999: n % 6 == 1)",
        "let f(n) = n^2: sum(n in 1..=20000: f(n))",
        "let N = 20000: sum(n in 1..=N: n) == N * (N + 1) / 2",
        "max(n in 1..=20000: 1 // (n - 500))",
        "min(n in 1..=20000 if n < 0: n)",
        "first(n in 1..=20000: n^2 > 10^6)",
        "first(n in 1..=20000: n < 0)",
        "exists(n in 1..=20000: n == 7)",
        "all(n in 1..=20000: n != 7)",
        "let z = 1 // 0: sum(n in 1..=20000: n + z)",
    ] {
        request_of(statement, 1_000_000);
        let [released, newest] =
            [Version::Ninth, Version::NEWEST].map(|answers| ask_in(answers, "work = 1_000_000", statement));
        assert_eq!(newest, released, "{statement}");
    }
}

#[test]
fn the_units_follow_what_a_task_spends_on_a_position() {
    for (statement, units) in [
        ("count(p in 10^12..=10^13 if is_prime(p): is_prime(p + 2))", 1..4),
        ("for n in 2..=5*10^9: exists(p in 2..=n: is_prime(p) and is_prime(2*n - p))", 20..400),
        ("max(n in 2..=5*10^9: iterate(p = 2, not is_prime(2*n - p), next_prime(p)))", 20..400),
        ("first(n in 2..=10^12: sum(k in 1..=n: (-1)^big_omega(k)) > 0)", 2..40),
        ("for n in 5041..=10^10: sigma(n) < exp(euler_gamma) * n * ln(ln(n))", 10..400),
        ("for n in 2..=10^10: prime_pi(2*n) > prime_pi(n)", 10..400),
        ("for n in 1..=10^9: max(k in 1..=n: k % 1000) < 1000", 1..100),
        ("for n in 1..=10^12: n^5 % 30 == n % 30", 2..40),
        ("find p in 10^15..=2*10^15 if is_prime(p): powmod(2, p - 1, p^2) == 1", 5..100),
        ("for n in 2..=10^10: steps(x = n, x > 1, if(x % 2 == 0, x / 2, 3*x + 1)) < 99 * ln(n)", 500..9000),
        ("count(a in 1..=10^5, b in 1..=a: gcd(a, b) == 1)", 100_000..10_000_000),
        ("find n in 1..=10^6: is_prime(10^300 + n)", 10_000..10_000_000),
    ] {
        let measured = request_of(statement, 1).position_units;
        assert!(units.contains(&measured), "{statement}: {measured}");
    }
}

#[test]
fn a_few_hundred_costly_values_are_shared_and_cheap_ones_are_not() {
    let costly = "find p in 90000..=90700 if is_prime(p): powmod(3, 2^p - 2, 2^p - 1) == 1";
    assert!(first_tasks(costly, 100) > 200);
    assert!(first_tasks("find n in 9000..=floor(sqrt(9*10^7)): powmod(3, 2^n, 2^n + 1) == 1", 1) > 100);
    assert_eq!(first_tasks("find n in 9000..=floor(sqrt(9*10^7)): powmod(3, n, n + 1) == 1", 1), 1);
}

#[test]
fn an_endless_search_is_measured_where_its_values_have_grown() {
    let growing = request_of("find n in 1..: powmod(3, 2^n, 2^n + 1) == 1", 1).position_units;
    let level = request_of("find n in 1..: powmod(3, n, n + 1) == 1", 1).position_units;
    assert!(growing > 1_000_000 && level < 1000, "{growing} {level}");
}
