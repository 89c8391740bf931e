//! Tests how the definitions of a list become part of its later lines.

use expression::{Definitions, ErrorKind, is_definition, limits::EXPRESSION_DEPTH_MAX, parse};

/// Returns the statements of `lines`, which are completed only after all definitions were taken.
fn statements(lines: &[&str]) -> Vec<String> {
    let mut definitions = Definitions::default();
    let mut others = Vec::new();
    for line in lines {
        if !definitions.take(line).expect(line) {
            others.push((line, definitions.count()));
        }
    }
    let complete =
        |(line, count): (&&str, usize)| definitions.complete(line, count).expect(line).statement.into_owned();
    others.into_iter().map(complete).collect()
}

#[test]
fn a_line_gets_just_the_definitions_that_it_uses() {
    let lines = [
        "sigma(6)",
        "let n = 1 / 0",
        " let a = 1 ",
        "let f(n) = sigma(n) + a",
        "let a = a + 1",
        "let sigma(n) = n > 0",
        "f(2)",
        "sigma(a) and f(1) > 0",
        "for n in 1..=a: n > 0",
        "let a = 5: a",
        "sum(n in 1..n: n)",
        "1 + 1",
    ];
    let expected = [
        "sigma(6)",
        "let a = 1: let f(n) = sigma(n) + a: f(2)",
        "let a = 1: let f(n) = sigma(n) + a: let a = a + 1: let sigma(n) = n > 0: sigma(a) and f(1) > 0",
        "let a = 1: let a = a + 1: for n in 1..=a: n > 0",
        "let a = 5: a",
        "let n = 1 / 0: sum(n in 1..n: n)",
        "1 + 1",
    ];
    assert_eq!(statements(&lines), expected);
    assert!(expected.iter().all(|statement| parse(statement).is_ok()));
}

#[test]
fn a_constant_of_the_line_is_not_mistaken_for_a_defined_one() {
    let lines = ["let m = 9", "let f(n) = n", "let z = 0: for n in 1..m: f(n) > z"];
    assert_eq!(statements(&lines), ["let m = 9: let f(n) = n: let z = 0: for n in 1..m: f(n) > z"]);
}

#[test]
fn a_faulty_definition_is_an_error_and_defines_nothing() {
    let mut definitions = Definitions::default();
    assert_eq!(definitions.take("let odd(n) = n % 2 == 1"), Ok(true));
    for (line, kind, start) in [
        ("let f(n) = g(n)", ErrorKind::Syntax, 11),
        ("let f(n) = f(n)", ErrorKind::Syntax, 11),
        ("let f(n) = odd(n, 2)", ErrorKind::Syntax, 11),
        ("let f(n) = n n", ErrorKind::Syntax, 13),
        ("let x = odd(3)", ErrorKind::Type, 8),
    ] {
        let error = definitions.take(line).expect_err(line);
        assert_eq!((error.kind, error.span.start), (kind, start), "{line}");
    }
    assert_eq!(definitions.count(), 1);
    assert!(
        is_definition("let x = let y = 1: y")
            && !is_definition("let x = 1: x")
            && !is_definition("letter = 1")
    );
}

#[test]
fn an_error_in_a_completed_line_is_found_at_its_place_in_the_line() {
    let mut definitions = Definitions::default();
    assert_eq!(definitions.take("let f(n) = n"), Ok(true));
    let completed = definitions.complete("f(1) + g(2)", 1).expect("it is short");
    let error = parse(&completed.statement).expect_err("`g` is unknown");
    assert_eq!(completed.offset_in_line(error.span.start), "f(1) + ".len());
}

#[test]
fn a_line_with_too_many_or_too_long_definitions_is_an_error() {
    let mut definitions = Definitions::default();
    assert_eq!(definitions.take("let x = 0"), Ok(true));
    for _ in 0..10_000 {
        assert_eq!(definitions.take("let x = x + x"), Ok(true));
    }
    let longest = definitions.complete("x", EXPRESSION_DEPTH_MAX).expect("they fit");
    assert!(parse(&longest.statement).is_ok());
    for count in [EXPRESSION_DEPTH_MAX + 1, definitions.count()] {
        assert!(definitions.complete("x", count).expect_err("too many").message.contains("128 definitions"));
    }
    for name in ["a", "b"] {
        assert_eq!(definitions.take(&format!("let {name} = {}", "1".repeat(40_000))), Ok(true));
    }
    assert!(definitions.complete("a", definitions.count()).is_ok());
    assert!(
        definitions
            .complete("a + b", definitions.count())
            .expect_err("too long")
            .message
            .contains("65536 bytes")
    );
}
