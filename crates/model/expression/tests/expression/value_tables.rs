//! Tests how a table of values becomes a list of expressions.

use expression::{TableRows, ValueTable};

fn table(text: &str) -> ValueTable {
    ValueTable::parse(text).expect("it is a table").expect("it is valid")
}

fn list(text: &str) -> String {
    let table = table(text);
    let TableRows::Listed(rows) = &table.rows else { panic!("{text} needs a search") };
    table.list(rows, usize::MAX).expect("it fits")
}

#[test]
fn each_row_has_its_value_wherever_the_term_reads_the_variable() {
    for (text, expected) in [
        ("table(n in 1..=3: sigma(n))", "sigma(1)\nsigma(2)\nsigma(3)\n"),
        ("table(n in -1..1: n^2 - n)", "(-1)^2 - (-1)\n0^2 - 0\n"),
        ("table (n in 5..=5:\n  sin(n) * ln2 )", "sin(5) * ln2\n"),
        ("table(n in 2..=2: sum(n in 1..=n: n) + n)", "sum(n in 1..=2: n) + 2\n"),
        ("table(n in 2..=2: let f(n) = n^2: let m = n: f(m + n))", "let f(n) = n^2: let m = 2: f(m + 2)\n"),
        ("let n = 3: let f(k) = k + n: table(n in n..=n: f(n))", "let n = 3: let f(k) = k + n: f(3)\n"),
        ("table(x in [1/2, max(1, pi), 2 + 3]: x^2)", "(1/2)^2\n(max(1, pi))^2\n5^2\n"),
        ("table(i in 7..=7: 1)", "1\n"),
    ] {
        assert_eq!(list(text), expected, "{text}");
    }
}

#[test]
fn rows_that_do_not_follow_from_the_text_are_the_hits_of_a_search() {
    for (text, search) in [
        ("table(p in 1..=9 if is_prime(p): p^2)", "find p in 1..=9 if is_prime(p): 0 == 0"),
        ("let m = 12: table(d in divisors(m): d)", "let m = 12: find d in divisors(m): 0 == 0"),
        ("table(n in 1..=prime(4): n)", "find n in 1..=prime(4): 0 == 0"),
    ] {
        assert_eq!(table(text).rows, TableRows::Found(search.to_owned()));
    }
}

#[test]
fn a_name_of_the_user_hides_the_table() {
    for text in
        ["let table(n) = n: table(3)", "let table = 2: table(n in 1..=3: n)", "sum(table in 1..=3: table)"]
    {
        assert_eq!(ValueTable::parse(text), None, "{text}");
    }
}

#[test]
fn what_is_no_table_of_two_columns_is_refused_with_its_cause() {
    for (text, cause) in [
        ("table(n in 1..: n)", "needs an end"),
        ("table(n in 3..3: n)", "holds no value"),
        ("table(n in 0..=10^6: n)", "limit of 1000000 rows"),
        ("table(n in -2^126..=2^126: n)", "limit of 1000000 rows"),
        ("table(a in 1..=2, b in 1..=2: a)", "one variable"),
        ("table(n in 1..=2 with s = 0 then s + n: s)", "`last("),
        ("table(n in 1..=2: n) + 1", "whole question"),
        ("table(n in 1..=2: isprime(n))", "is_prime"),
        ("table(n in 1..=2: n", "`)`"),
    ] {
        let error = ValueTable::parse(text).expect("it begins as a table").expect_err(text);
        assert!(error.message.contains(cause), "{text}: {error}");
    }
    let within = expression::parse("1 + table(n in 1..=2: n)").expect_err("it is no whole question");
    assert!(within.message.contains("whole question"), "{within}");
    assert_eq!(table("table(n in 1..=9: n)").list(&["1".to_owned(), "2".to_owned()], 3), None);
}
