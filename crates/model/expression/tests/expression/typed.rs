//! Tests the handling of typed and pasted input: foreign notation gets a hint, ambiguous input is reported,
//! and ordinary input passes.

use std::collections::BTreeSet;

use expression::{
    ParseError, ValueTable, hints, parse, parse_body,
    typed::{Note, find_ambiguity, normalize, notes},
};
use proptest::prelude::*;

fn message(text: &str) -> String {
    parse(text).expect_err(text).message
}

/// Returns the parts of `text` that are in backticks.
fn quoted(text: &str) -> impl Iterator<Item = &str> {
    text.split('`').skip(1).step_by(2)
}

#[test]
fn every_hint_is_triggered_and_its_suggestion_parses() {
    for (text, remedy) in hints::catalogue() {
        let reported = message(&text);
        assert!(reported.contains(remedy), "{text}: {reported}");
        let Some(written) = remedy.strip_prefix("write ").and_then(|written| quoted(written).next()) else {
            continue;
        };
        let forms = [
            written.to_owned(),
            format!("5{written}5"),
            format!("5{written}"),
            format!("5 {written} 5"),
            format!("{written} 5 == 5"),
            format!("1 == 1 {written} 2 == 2"),
            format!("{written}5)"),
            format!("(5{written}"),
        ];
        let placeholders = ["a", "b", "c", "k", "m", "n", "q", "tau", "x", "y", "z"]
            .map(|letter| format!("let {letter} = 2: "))
            .concat();
        let forms = forms.map(|form| format!("{placeholders}{form}"));
        let is_valid = |form: &String| parse(form).is_ok() || matches!(ValueTable::parse(form), Some(Ok(_)));
        assert!(forms.iter().any(is_valid), "`{written}` does not parse: {remedy}");
    }
}

#[test]
fn foreign_notation_gets_a_hint() {
    for (text, expected_hint) in [
        ("1 /= 2", "cannot read `/=`: write `!=`"),
        ("1 <> 2", "cannot read `<>`: write `!=`"),
        ("5 => 3", "cannot read `=>`: write `>=`"),
        ("2 === 2", "cannot read `===`: write `==`"),
        ("=2 + 2", "cannot read `=`: remove it"),
        ("|-5| == 5", "cannot read `|`: write `abs(x)`"),
        ("1 == 1 || 2 == 2", "cannot read `||`: write `or`"),
        ("50% == 0.5", "cannot read `%`: it is the remainder"),
        ("3² == 9", "cannot read `²`: write `^2`"),
        ("“2 + 2 == 4”", "cannot read `“`: remove the quotation marks"),
        ("\"gcd(12, 18) == 6\"", "cannot read `\"`: remove the quotation marks"),
        ("0,5 + 0,5 == 1", "cannot read `0,5`: write a decimal point, `0.5`"),
        ("1,000 == 10^3", "cannot read `1,000`: write `1_000`, or `1.000` where"),
        ("10^3 == 1 000", "cannot read `1 000`: write `1_000`"),
        ("1'234'567 > 0", "cannot read `1'234'567`: write `1_234_567`"),
        ("1.234.567 > 0", "cannot read `1.234.567`: write `1_234_567`"),
        ("1.234,5 > 0", "cannot read `1.234,5`: write `1_234.5`"),
        ("1,234.5 > 0", "cannot read `1,234.5`: write `1_234.5`"),
        ("sqrt(6,25) == 2.5", "cannot read `6,25`: write a decimal point, `6.25`"),
        ("2 + 2 == 4 # a check", "cannot read `#`: a comment needs a line of its own"),
        ("// a list", "begin a comment with `#`"),
        ("2 + 2 == 4,true", "keep the column with the expressions"),
        ("x^2 >= 0", "a variable needs a range, as in `for x in 1..=10: …`"),
        ("for n in range(1, 10): n > 0", "a range is written"),
        ("2 + 2 == 4 // check", "a comment needs a line of its own"),
        ("2 + 2 == 4;", "cannot read `;`: remove it"),
        ("Pi > 3", "did you mean `pi`?"),
        ("PI() > 3", "did you mean `pi`?"),
        ("pi() > 3", "cannot read `pi(`: write `pi` without parentheses"),
        ("SQRT(4) == 2", "did you mean `sqrt`?"),
        ("isprime(7)", "`is_prime(n)`"),
        ("is_prme(7)", "did you mean `is_prime`?"),
        ("log10(100) == 2", "write `log(x)`"),
        ("log2(8) == 3", "write `log(x, 2)`"),
        ("10 mod 3 == 1", "cannot read `mod`: write `%`"),
        ("2pi > 6", "cannot read `2pi`: write `2*pi`"),
        ("2 pi > 6", "write `2*pi`"),
        ("2(3 + 4) == 14", "cannot read `(`: write `*` before it"),
        ("0o20 == 16", "write the number as `255`, `0xFF` or"),
        ("EulerPhi[10] == 4", "write `totient(n)`"),
        ("phi(10) == 4", "write `totient(n)`"),
        ("pi(10) == 4", "write `prime_pi(n)`"),
        ("DivisorSigma[1, 6]", "write `sigma(n, k)`, with the number before the power"),
        ("Sum[k^2, {k, 1, 9}]", "write `sum(k in 1..=n: k^2)`"),
        ("sum(k=1, 9, k^2)", "write `sum(k in 1..=n: k^2)`"),
        ("sum(k^2 for k in range(9))", "write `sum(k in 1..=n: k^2)`"),
        ("sum[k]", "write `sum(k in 1..=n: k^2)`"),
        ("all(k > 0 for k in range(9))", "write `all(k in 1..=n: is_prime(k))`"),
        ("prod(k=1, 9, k)", "write `product(k in 1..=n: k^2)`"),
        ("forprime(p=2, 9, p)", "write `for p in 2..=n if is_prime(p)"),
        ("Max[1, 2]", "did you mean `max`?"),
        ("gamma > 0.5", "Euler's constant is `euler_gamma`"),
        ("f(n) = n^2", "define it as in `let f(n) = n^2: f(3)`"),
        ("for n in 1..9 where n > 2: n > 1", "expected `if` before a filter"),
        ("count(n in 1..9 if is_prime(n))", "expected `:` and a body"),
        ("x = 27", "define it as in `let x = 3: x^2`"),
        ("let size = 3: sise", "did you mean `size`?"),
        ("let sum = 3: sum(k in 1..9: k)", "`sum` is a variable here"),
        ("sum(k in 1:9: k)", "expected an operator, `..` or `..=`, found `:`"),
        ("for n in 1..=1,000: n > 0", "write `1_000`"),
        ("1 if 2 > 1 else 3", "write `if(n < 0, -n, n)`"),
        ("* 2 + 2 == 4", "remove the sign of the list"),
        ("1. 2 + 2 == 4", "no numbers before the lines of a list"),
        ("for n in 1..=9: 2n > 0", "cannot read `2n`: write `2*n`"),
        ("1/2pi", "write `2*pi` for a product; put the product in parentheses if"),
        ("6 / 2(1 + 2)", "for a product; put the product in parentheses if"),
        ("e^-2i", "write `2*i`; put the product in parentheses if"),
        ("let x = 2: e^ix", "write `i*x`; put the product in parentheses if"),
        ("math.log(8)", "leave out `math.`, and write `ln(x)` for the natural logarithm"),
        ("math.sqrt(8)", "leave out `math.`, and write `sqrt(8)`"),
        ("Log[8]", "write `ln(x)` for the natural logarithm"),
        ("0,125 > 0", "write a decimal point, `0.125`"),
        ("pi ≈ 3.14", "write `abs(a - b) < 0.01` with your tolerance"),
    ] {
        let reported = message(text);
        assert!(reported.contains(expected_hint), "{text}: {reported}");
    }
    assert!(parse_body("3N > 2", "n").expect_err("a parse error").message.contains("expected an operator"));
}

#[test]
fn only_ambiguous_input_is_reported() {
    for (text, readings) in [
        ("5!=121", ["`5! == 121`", "`5 != 121`"]),
        ("for n in 1..=5: n!=3", ["`n! == 3`", "`n != 3`"]),
        ("(1 + 2)!= 6", ["`(…)! == 6`", "`(…) != 6`"]),
        ("5 !== 6", ["`5! == 6`", "`5 != 6`"]),
        ("7!! == 105", ["`(7!)!`", "double factorial"]),
        ("2 - 5\t-3", ["a tab before `-3`", "two columns"]),
        ("2 + 2 == 4\ttrue", ["a tab before `true`", "two columns"]),
        ("2 - 5    -3", ["blanks before `-3`", "two columns"]),
    ] {
        let ParseError { message, span, .. } =
            find_ambiguity(text).unwrap_or_else(|| panic!("{text} is not reported as ambiguous"));
        assert!(readings.iter().all(|reading| message.contains(reading)), "{text}: {message}");
        assert!(text.get(span).is_some_and(|marked| !marked.is_empty()), "{text}");
    }
    for text in [
        "5 != 121",
        "5 !=121",
        "5! == 120",
        "pi!=3",
        "0.5!=1",
        "5! - 3",
        "2 + 2\t== 4",
        "gcd(12,\t18)",
        "2  -  3",
        "10 - 3",
        "for a in 1..=100,\tb in a..=100\tif a < b:\ta != b",
        "let f(n) =\t5",
        "let x = f(1):\t2 > 1",
        "f(1) +\t2",
        "2 > 1\tand f(1)",
        "steps(x = 27, x != 1, x  -1)",
    ] {
        assert_eq!(find_ambiguity(text), None, "{text}");
    }
}

#[test]
fn messages_about_long_input_are_short() {
    let long = "1".repeat(10_000);
    for text in [
        format!("{long}!!"),
        format!("{long}!={long}"),
        format!("{long}\t{long}"),
        format!("{long},{long}"),
        format!("{long}pi"),
    ] {
        let reported =
            find_ambiguity(&text).or_else(|| parse(&text).err()).expect("an ambiguity or a parse error");
        assert!(reported.message.len() < 400, "{}", reported.message);
    }
    for long in ["n".repeat(5000), "7".repeat(5000)] {
        for pattern in ["@.pi", "math.@", "@ = 3", "@(2)", "2 * 3 @", "is @ prime?", "1,@", "let @ = 1: 2"] {
            let error = parse(&pattern.replace('@', &long)).expect_err(pattern);
            assert!(error.message.len() < 400, "{pattern}: {}", error.message);
        }
    }
}

#[test]
fn misleading_input_gets_a_note() {
    for (text, expected) in [
        ("- 2 + 2 == 4", Some(Note::LeadingMinus)),
        ("log(2) < 0.5", Some(Note::CommonLogarithm)),
        ("for n in 1..=9: log(n) < 1", Some(Note::CommonLogarithm)),
        ("gcd(12,345, 5) == 1", Some(Note::GroupedArguments)),
        ("lcm(1,000, 2) == 0", Some(Note::GroupedArguments)),
        ("let f(n) = log(n): find n in 1..=9: f(n) < 1", Some(Note::CommonLogarithm)),
        ("sum(k in 1..=20: log(k))", Some(Note::CommonLogarithm)),
        ("for a in 1..=100,b in 1..=100, c in 1..=0xFF: a > 0", None),
        ("-2 + 2 == 4", None),
        ("log(8, 2) == 3", None),
        ("gcd(123,456) == 3", None),
        ("gcd(12, 345) == 3", None),
    ] {
        assert_eq!(notes(text).next(), expected, "{text}");
    }
}

#[test]
fn unicode_spaces_and_line_breaks_are_normalized() {
    assert_eq!(normalize("\u{feff}2\u{a0}+\u{202f}2\u{200b} == 4\u{2028}1\u{c}2\u{b}"), "2 + 2 == 4\n1\n2\n");
    assert_eq!(normalize("2 + 2\t== 4\r\n"), "2 + 2\t== 4\r\n");
}

/// Generates a well-formed expression with every binary operation in parentheses.
fn printed() -> impl Strategy<Value = String> {
    let leaf = prop_oneof![
        (0_u64..100_000).prop_map(|number| number.to_string()),
        prop::sample::select(vec!["pi", "e", "phi", "1_000", "2.5", "1e3"]).prop_map(str::to_owned),
    ];
    leaf.prop_recursive(4, 24, 2, |inner| {
        let operators = vec!["+", "-", "*", "/", "//", "%", "^"];
        prop_oneof![
            (inner.clone(), prop::sample::select(operators), inner.clone())
                .prop_map(|(left, sign, right)| format!("({left} {sign} {right})")),
            (inner.clone(), inner.clone()).prop_map(|(left, right)| format!("gcd({left}, {right})")),
            inner.clone().prop_map(|operand| format!("-{operand}")),
            inner.prop_map(|operand| format!("sqrt({operand})")),
        ]
    })
}

proptest! {
    #![proptest_config(test_scale::property(256))]

    #[test]
    fn a_printed_expression_is_unambiguous(left in printed(), right in printed(), sign in prop::sample::select(
        vec!["==", "!=", "<", "<=", ">", ">="],
    )) {
        let text = format!("{left} {sign} {right}");
        prop_assert!(parse(&text).is_ok(), "{}", text);
        prop_assert_eq!(find_ambiguity(&text), None);
        prop_assert_eq!(notes(&text).collect::<BTreeSet<_>>(), BTreeSet::new());
        let pasted = text.replace(' ', "\u{a0}");
        prop_assert_eq!(parse(&normalize(&pasted)), parse(&text));
    }

    #[test]
    fn no_text_makes_the_ambiguity_checks_panic(text in "\\PC{0,40}", tokens in prop::collection::vec(prop::sample::select(vec![
        "1", "12", "000", "n", "pi", "(", ")", "!", "!=", "==", "=", "\t", "  ", " ", "-", ",", ".", "'", "|", "log", "é", "²", "\r\n", "for n in 1..2:",
    ]), 0..12)) {
        for text in [text, tokens.concat()] {
            let _ = (normalize(&text), notes(&text).count());
            for error in find_ambiguity(&text).into_iter().chain(parse(&text).err()) {
                prop_assert!(text.get(error.span.clone()).is_some());
                prop_assert!(error.message.len() < 400 && error.render(&text).lines().count() == 4, "{}", error.message);
                prop_assert!(!error.message.contains(char::is_control), "{:?}", error.message);
            }
        }
    }
}

#[test]
fn only_unambiguous_symbols_are_respelled() {
    let respell = |text| expression::spelling::Respeller::default().respell(text).into_owned();
    for (written, plain) in [
        ("√2 * π * 3²", "sqrt(2) * pi * 3^2"),
        ("6 × 7 − 2**3 ≥ 10⁻¹²", "6 * 7 - 2^3 >= 10^-12"),
        ("5≠3", "5 !=3"),
        ("sum(k in 10²..=10³, j in √4..√16: k²)", "sum(k in 10^2..=10^3, j in sqrt(4)..sqrt(16): k^2)"),
        ("# π\n√(2) ÷ 2\n", "# π\nsqrt(2) / 2\n"),
    ] {
        assert_eq!(respell(written), plain);
    }
    for ambiguous in ["2²3", "3²!", "2² ^ 3", "2².5", "√4!", "√2e3", "√n", "2¹²3"] {
        assert_eq!(respell(ambiguous), ambiguous);
    }
}

#[test]
fn columns_are_found_after_a_very_long_gap() {
    let gap = " ".repeat(2_000_000);
    assert_eq!(find_ambiguity(&format!("1{gap}+ 2")), None);
    let columns = find_ambiguity(&format!("1{gap}\t2")).expect("two columns");
    assert_eq!(columns.span.start, 1 + gap.len());
}
