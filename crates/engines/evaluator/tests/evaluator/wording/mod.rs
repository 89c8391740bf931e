//! Tests that printed digits, refusals and hints say only what is known, and that released versions keep their words.

use job::answers::Version;

use crate::expression_claims::ask_in;

fn ask(statement: &str) -> String {
    ask_in(Version::NEWEST, statement).0
}

/// Shortens each long run of zeros to `0~`.
fn abridged(answer: &str) -> String {
    let mut text = answer.replace(&"0".repeat(20), "0~");
    while text.contains("~0") || text.contains("~~") {
        text = text.replace("~0", "~").replace("~~", "~");
    }
    text
}

#[test]
fn a_value_that_cannot_be_told_from_a_round_number_is_marked_as_rounded() {
    for (statement, expected, released) in [
        ("1 - exp(-5000)", "≈1.0~", "1.0~…"),
        ("exp(-5000) - 1/4", "≈-0.250~", "-0.250~…"),
        ("10^2000 * (1 - exp(-5000))", "≈1.0~e2000", "1.0~…e2000"),
        ("(1 - exp(-5000)) / 10^9", "≈1.0~e-9", "1.0~…e-9"),
        ("(1 - exp(-5000)) * (2 - 3*i)", "≈2.0~ - ≈3.0~*i", "2.0~… - 3.0~…*i"),
        ("sin(pi) + (1 - exp(-5000))*i", "0… + ≈1.0~*i", "0… + 1.0~…*i"),
        ("integral(x in 0..400: exp(-x))", "≈1.0~", "1.0~…"),
        ("integral(x in 0..: exp(-x))", "≈1.0~", "1.0~…"),
        // These digits are the value's own.
        ("1 + exp(-1000)", "1.0~…", "1.0~…"),
        ("10^2000", "1.0~…e2000", "1.0~…e2000"),
    ] {
        assert_eq!(abridged(&ask(statement)), expected, "{statement}");
        assert_eq!(abridged(&ask_in(Version::Eighth, statement).0), released, "{statement}");
    }
    assert!(ask("1 - exp(-1000)").starts_with("0.9999"));
}

#[test]
fn a_rounded_place_in_a_refusal_is_marked() {
    let statement = "integral(x in 0..pi: tan(x))";
    assert!(ask(statement).contains("at x = ≈1.57079632679,"));
    assert!(ask_in(Version::Eighth, statement).0.contains("at x = 1.57079632679,"));
}

#[test]
fn an_estimate_of_work_is_not_called_enough() {
    let statement = "prime_pi(10^14)";
    assert!(ask(statement).ends_with("`ask --work 10`, which is an estimate and may be too little"));
    assert!(ask_in(Version::Eighth, statement).0.ends_with("`ask --work 10` is enough"));
}

#[test]
fn a_value_that_may_exist_is_not_called_undefined() {
    for (statement, expected) in [
        ("elliptic_e(2)", "cannot compute an elliptic integral"),
        ("hypergeometric([1, 1], [], -1)", "cannot compute `hypergeometric`"),
        ("hypergeometric([1, 1], [2], 3)", "with real numbers"),
        ("fib(-3)", "cannot compute `fib((-3))`"),
        ("fib(-3) % 7", "cannot compute `fib((-3))`"),
        ("ln(-1)", "`ln` of (-1) is not real"),
        ("asin(2)", "`asin` of 2 is not real"),
        ("log(8, -2)", "needs complex numbers"),
        ("acos(pi)", "with real numbers"),
        ("agm(-pi, -e)", "with real numbers"),
        ("(-2)^(2 * ln(e))", "with real numbers"),
        ("ln(-pi) > 0", "with real numbers"),
        ("integral(x in 0..2: elliptic_e(x + 1))", "cannot compute the body of the integral"),
        ("sum(k in 0..: fib(k - 1) / 4^k)", "cannot compute `fib((-1))`"),
        ("for n in 1..=3: elliptic_e(n) > 0", "cannot compute an elliptic integral"),
        ("for n in 1..=3, k in fib(-n)..=9: k > 0", "cannot compute `fib((-1))`"),
        ("let c = ln(-pi): for n in 1..=3: n > c", "with real numbers"),
        ("for n in 1..=3 with s = sqrt(-pi) then s: n > s", "with real numbers"),
        ("li(i)", "computes `li` only of real numbers"),
        ("(1/2)!", "write `gamma(x + 1)`"),
        ("fib(1/2)", "computes `fib` only of exact integers"),
        ("root(8, 3/2)", "write `x^(1/n)`"),
    ] {
        let answer = ask(statement);
        assert!(answer.contains(expected) && !answer.contains("not defined"), "{statement}: {answer}");
        assert!(!ask_in(Version::Eighth, statement).0.contains("Quorate"), "{statement}");
    }
    for statement in ["ln(0)", "log(2, 1)", "(-3)!", "gamma(0)", "pi / 0", "sum(k in 0..: 1/k^2)"] {
        assert!(ask(statement).contains("not defined"), "{statement}");
    }
}

/// Some templates of today stand for several of version 8.
#[test]
fn released_versions_keep_the_words_of_each_refusal() {
    for (statement, expected, released) in [
        ("factorial(1/2)", "`factorial` only of exact integers", "needs integers, but got (1/2)"),
        ("factorial(pi)", "`factorial` only of exact integers", "got a value that is not exact"),
        ("factorial(i)", "`factorial` only of exact integers", "needs real numbers"),
        ("bernoulli(pi)", "`bernoulli` only of exact integers", "got a value that is not exact"),
        ("fib(i)", "`fib` only of exact integers", "needs real numbers"),
        ("root(i, pi)", "must be an exact integer", "got a value that is not exact"),
        ("ln(-1)", "is not real", "its argument must be positive"),
        ("acos(2)", "is not real", "it takes -1 to 1"),
        ("log(8, -2)", "needs complex numbers", "the base must be positive"),
        ("fib(-3)", "for a negative n", "is not defined for a negative number"),
        ("hypergeometric([1, 1], [], -1)", "a series that diverges", "circle of convergence is not defined"),
    ] {
        assert!(ask(statement).contains(expected), "{statement}");
        assert!(ask_in(Version::Eighth, statement).0.contains(released), "{statement}");
    }
}

/// Each row has a foreign name, its arguments, and its value by mpmath or by Python's `math`.
#[test]
fn a_hint_has_the_value_of_the_function_that_it_replaces() {
    let mut wrong = Vec::new();
    for row in include_str!("hints.txt").lines() {
        let [name, arguments, value] = row.split(" ## ").collect::<Vec<_>>()[..] else { panic!("{row}") };
        let message = expression::parse(&format!("{name}(2)")).expect_err(name).message;
        let hint = message.split_once("write `").and_then(|(_, rest)| rest.split('`').next()).expect(name);
        let definitions = arguments.replace(", ", ": let ");
        let answer = ask(&format!("let {definitions}: abs({hint} - ({value})) < 10^-12"));
        if answer != "true" {
            wrong.push(format!("{row}: `{hint}`: {answer}"));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}
