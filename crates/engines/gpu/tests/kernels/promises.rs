//! Compares what `coordinator check` says of a statement with what a card does.

use arithmetic::control::Control;
use evaluator::scan::{card_limit, has_long_powers, is_beyond_cards};
use gpu::GpuError;
use job::{
    JobSpec,
    expressions::{ExpressionPlan, ScanTask, StatementForecast},
    plan::Plan,
    task::Task,
};

use crate::{adapters::engines, random_statements::whole_task};

/// A card computes this many points from the middle of each range.
const POINTS: u128 = 5000;

fn plan(statement: &str) -> Plan {
    let text = format!("name = \"j\"\nkind = \"expressions\"\n[expressions]\ncheck = [\"{statement}\"]\n");
    Plan::new(&JobSpec::parse(&text).expect("a job"), None).expect("a plan")
}

fn forecast(statement: &str) -> StatementForecast {
    plan(statement).task_list::<ExpressionPlan>().expect("expressions").forecasts(1, card_limit).0.remove(0)
}

/// Checks that the last note of the forecast has `words`, and that a card runs the statement if the forecast says so.
fn check(statement: &str, words: &str, points: u128) {
    let forecast = forecast(statement);
    let note = forecast.notes.last().expect("a note");
    assert!(note.contains(words), "{statement}: {note}");
    let whole = whole_task(statement);
    let first = whole.last / 2;
    let task = ScanTask { first, last: whole.last.min(first + points - 1), ..whole };
    // A worker does not offer such a task to its cards.
    if is_beyond_cards(&task, &Control::default()) {
        return assert!(!forecast.gpu, "{statement}: {note}");
    }
    let task = Task::Scan(task);
    for engine in engines().iter().take(1) {
        match engine.run(&task, &Control::default()) {
            Ok(_) => assert!(forecast.gpu, "{statement}: {note}"),
            Err(error) => assert!(!forecast.gpu && error == GpuError::NoKernel, "{statement}: {error}"),
        }
    }
}

#[test]
fn a_card_runs_what_is_promised() {
    for statement in [
        "find p in 2^64..=2^64 + 10^7 if is_prime(p): fib(p - kronecker(5, p)) % p^2 == 0",
        "find n in 10^12..=10^12 + 10^7: sigma(n) == 2*n",
        "for n in 2^71..=2^71 + 10^6: iterate(x = n, x >= n, if(x % 2 == 0, x / 2, 3*x + 1)) < n",
        "for n in 5041..=10^9: sigma(n) < exp(euler_gamma)*n*ln(ln(n))",
    ] {
        check(statement, "run on a GPU, where a worker has one", POINTS);
    }
}

#[test]
fn a_card_runs_moduli_of_256_bits_however_they_are_written() {
    // The first four share one kernel.
    for statement in [
        "count(n in 1..=10^7: powmod(n, (2^256 - 2^32 - 978) // 2, 2^256 - 2^32 - 977) == 1)",
        "count(n in 1..=10^7: powmod(n, (2^256 - 2^32 - 978) // 2, \
         115792089237316195423570985008687907853269984665640564039457584007908834671663) == 1)",
        "count(n in 1..=10^7: powmod(n, (2^256 - 2^32 - 978) // 2, \
         0xFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFEFFFFFC2F) == 1)",
        "let p = 2^256 - 2^32 - 977: count(n in 1..=10^7: powmod(n, (p - 1) / 2, p) == 1)",
        "count(n in 1..=10^7: let m = 2^256 - n: powmod(3, n, m) > m // 2)",
        "count(n in 1..=10^7: (-n)^3 % (2^256 - 2^32 - 977) > 2^255)",
        "find n in 1..=10^7: is_prime(2^256 - n)",
    ] {
        check(statement, "run on a GPU, where a worker has one", POINTS);
    }
}

#[test]
fn a_forecast_names_what_keeps_a_statement_off_the_card() {
    let amicable = "find n in 10^12..=10^12 + 10^5: let m = sigma(n) - n: m > n and sigma(m) == m + n";
    for (statement, words, points) in [
        // A card could settle just over three quarters of these points.
        (amicable, "`sigma` gets numbers that are too large", POINTS),
        ("find n in 500..=600: is_prime(3*2^n + 1)", "`^` gives a number of more than 127 bits", POINTS),
        // A card could settle most of these points one by one.
        ("find p in 700..=1000 if is_prime(p): powmod(3, 2^p - 2, 2^p - 1) == 1", "`^` gives a number", 4),
        ("count(n in 1..=10^7: powmod(3, n, 2^287 - n) == 1)", "an integer that is too long for a kernel", 4),
        (
            "find n in 2^70..=2^71: gcd(n^2 + 1, n + 9) == 41",
            "`gcd` gets a number of more than 127 bits",
            POINTS,
        ),
        (
            "find n in 1..=10^6: powmod(2, n, 10^90 + 7) == 1",
            "an integer that is too long for a kernel",
            POINTS,
        ),
        ("find p in 2^90..=2^91: next_prime(p) - p > 900", "`next_prime` meets primes beyond 3.3*10^24", 100),
        ("find n in 10^15..=10^16: totient(n) == n - 1", "`totient` gets numbers that are too large", 100),
        ("find n in 10^5..=10^6: count(k in 1..=n: n % k == 1) == 1", "its loops take too many turns", 16),
        (
            "find p in 5..=20000 if is_prime(p): ((p - 1)! + 1) % p^2 == 0",
            "no kernel computes `factorial`",
            9,
        ),
    ] {
        check(statement, "not run on a GPU", points);
        assert!(forecast(statement).notes.concat().contains(words), "{:?}", forecast(statement).notes);
    }
}

#[test]
fn a_forecast_tells_if_a_card_takes_only_a_part_of_the_range() {
    for (end, words, is_promised) in [(7, "but not throughout", true), (12, "only in part", false)] {
        // The power exceeds 255 bits from about n = 6.2 * 10^12 on.
        let statement = format!("find n in 1..={end} * 10^12: n^6 == 7");
        let forecast = forecast(&statement);
        assert!(
            forecast.gpu == is_promised && forecast.notes.concat().contains(words),
            "{:?}",
            forecast.notes
        );
    }
}

#[test]
fn a_forecast_offers_a_card_only_the_long_powers_of_numbers_that_no_kernel_holds() {
    const WORDS: &str = "its long powers can go to a GPU";
    for (statement, is_offered) in [
        ("find p in 9000..=9700 if is_prime(p): powmod(3, 2^p - 2, 2^p - 1) == 1", true),
        ("find n in 1..=5000: is_prime(3*2^n + 1)", true),
        ("find n in 300..=400: is_prime(n! + 1)", true),
        ("is_prime(2^44497 - 1)", true),
        ("first(n in 1..: is_prime(3*2^n - 1))", true),
        ("first(n in 3913..: is_prime(3*2^n + 1))", true),
        ("first(n in 600..: is_prime(n! + 1))", true),
        ("find n in 1000000..=1000100: is_prime(3*2^n + 1)", true),
        ("find n in 30..=100: is_prime(n! + 1)", false),
        ("find n in 2000..=3000: powmod(3, n, 2^n + 1) == 1", false),
    ] {
        let notes = forecast(statement).notes.concat();
        assert_eq!(notes.contains(WORDS), is_offered, "{statement}: {notes}");
        assert!(!notes.contains("where a worker has one"), "{statement}: {notes}");
    }
}

#[test]
fn a_result_gives_the_reason_of_the_forecast() {
    let statement = "find n in 500..=600: is_prime(3*2^n + 1)";
    let reason = plan(statement).with_card_trial(card_limit).tried_obstacle().expect("a reason");
    let cause = reason.strip_prefix("the statement has no kernel: ").expect("its form");
    assert_eq!(forecast(statement).notes.last(), Some(&format!("not run on a GPU, since {cause}")));
    assert_eq!(
        plan("find n in 5..=60: is_prime(2*n + 1)").with_card_trial(card_limit).tried_obstacle(),
        None
    );
}

/// `worker compute` gathers a batch from consecutive tasks with long powers, and most single candidates have a tiny factor.
#[test]
fn a_task_whose_only_candidate_has_a_tiny_factor_belongs_to_the_batch_of_its_neighbours() {
    let whole = whole_task("find n in 200000..=200011: is_prime(3*2^n + 1)");
    for position in whole.first..=whole.last {
        let task = ScanTask { first: position, last: position, ..whole.clone() };
        assert!(has_long_powers(&task, &Control::default()), "position {position}");
    }
}
