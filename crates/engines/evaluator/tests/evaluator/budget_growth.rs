//! Tests which work gets a larger budget when many digits are compared.

use arithmetic::control::Control;
use evaluator::{
    answer::{AnswerRules, answer},
    choices::Choices,
};
use job::{answers::Version, expressions::budget_growth};

fn ask(statement: &str, agree_digits: u32, answers: Version) -> String {
    let rules = AnswerRules { agree_digits, choices: Choices::of(answers), work: 1 };
    answer(statement, rules, &Control::default()).unwrap().to_string()
}

#[test]
fn the_budget_grows_as_the_manual_says() {
    let factors = [1, 100, 200, 500, 1000, 4000, 10_000].map(|digits| budget_growth(digits, Version::NEWEST));
    assert_eq!(factors, [1, 1, 4, 25, 50, 200, 200]);
}

/// One value of a range has a small budget, which keeps this test short.
#[test]
fn real_numbers_get_the_larger_budget_from_version_nine_on() {
    let statement = "for n in 1..=2: sin(n)^2 + cos(n)^2 == 1";
    assert!(ask(statement, 10_000, Version::Eighth).starts_with("refused"));
    let answer = ask(statement, 10_000, Version::NEWEST);
    assert!(answer.starts_with("agrees to 10000 digits"), "{answer}");
}

#[test]
fn integers_are_refused_at_the_same_limit_whatever_the_digits() {
    for statement in ["prime_pi(10^14)", "for n in 1..=1000: 3^(4 * 10^6 * n) < 0"] {
        let refusal = ask(statement, 100, Version::NEWEST);
        assert!(refusal.contains("--work"), "{refusal}");
        assert_eq!(ask(statement, 10_000, Version::NEWEST), refusal);
    }
}
