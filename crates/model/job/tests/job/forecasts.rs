//! Tests what a user is told about how the workers will compute each statement.

use job::{
    JobSpec,
    expressions::{ExpressionPlan, StatementForecast},
    plan::Plan,
};

fn forecasts(lines: &[&str], count: usize) -> (Vec<StatementForecast>, u64) {
    let text = format!("name = 'forecast'\nkind = 'expressions'\n[expressions]\ncheck = {lines:?}\n");
    let plan = Plan::new(&JobSpec::parse(&text).expect("a valid job"), None).expect("valid lines");
    plan.task_list::<ExpressionPlan>().expect("a job of expressions").forecasts(count, |_, _| None)
}

fn forecast(line: &str) -> StatementForecast {
    forecasts(&[line], 1).0.remove(0)
}

#[test]
fn a_statement_is_told_to_be_shared_sieved_and_run_on_a_gpu_or_else_why_not() {
    for (line, expected, said) in [
        ("2^10 == 1024", (Some(false), false, false), "since it has no range"),
        ("sum(k in 1..=100: 1/k)", (Some(false), false, false), "has only about 100 values"),
        (
            "count(p in 1..=10^12 if is_prime(p): is_prime(p + 2))",
            (Some(true), true, true),
            "sieved for `is_prime`",
        ),
        ("find n in 1..=10^9: is_prime(n^2 + 1)", (Some(true), false, true), "near a linear function of n"),
        ("for n in 1..=10^9: sin(n) < 2", (Some(true), false, false), "since no kernel computes `sin`"),
        ("sum(k in 1..=10^5: 1/k)", (None, false, false), "if it proves too long for one worker"),
        ("for n in 1..=10^9: sum(k in 1..=n: moebius(k))^2 <= n", (Some(true), true, true), "in two passes"),
        (
            "find n in 1..=10^6 with s = 0 then s + n: s == 6",
            (Some(true), false, false),
            "one task after another",
        ),
        ("first(n in 1..: n^2 % 1000003 == 2)", (None, false, true), "grows by stages"),
        ("first(n in 1..=10^30: n^2 % 1000003 == 2)", (None, false, true), "grows by stages"),
        ("for n in 1..=10^30: n^2 < 10^6", (Some(true), false, true), "grows by stages"),
        ("for n in 1..=10^100: n^2 < 10^6", (Some(true), false, true), "grows by stages"),
    ] {
        let StatementForecast { shared, sieved, gpu, notes, .. } = forecast(line);
        assert_eq!((shared, sieved, gpu), expected, "{line}: {notes:?}");
        assert!(notes.iter().any(|note| note.contains(said)), "{line}: {notes:?}");
    }
}

#[test]
fn the_first_statements_are_numbered_as_in_the_value_and_see_their_definitions() {
    let lines = ["1", "let twin(p) = is_prime(p + 2)", "2", "count(p in 1..=10^9: twin(p))", "3", "4"];
    let (first, others) = forecasts(&lines, 3);
    let told: Vec<_> = first.iter().map(|it| (it.expression, it.statement.as_str(), it.sieved)).collect();
    assert_eq!(told, [(1, "1", false), (2, "2", false), (3, lines[3], true)]);
    assert_eq!(others, 2);
}
