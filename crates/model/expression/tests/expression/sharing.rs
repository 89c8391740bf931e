//! Tests which statements of the dialect of searches are cut from their text, and which sums are running sums.

use expression::{Dialect, Passes, parse_scan, sharing_of};

#[test]
fn only_a_simple_statement_is_cut_from_its_text() {
    for (text, is_static) in [
        ("for n in 1..=10^9: n > 0", true),
        ("find a in 1..=99 if a > 3, b in a..=10^6: a < b", true),
        ("find a in 1..=99, b in a..=10^7: a < b", false),
        ("for n in 1..=floor(pi): n > 0", false),
        ("for n in 1..: n > 0", false),
        ("for n in 1..=9, d in divisors(n): d > 0", false),
        ("for n in 1..=9 with s = 0 then s + n: s > 0", false),
        ("for n in -4096..=4096: sum(k in 1..=n: k) >= 0", true),
        ("for n in 1..=4097: sum(k in 1..=n: k) >= 0", false),
        ("let f(n) = count(k in 1..=n: k > 3): for n in 1..=4097: f(n) >= 0", false),
        ("for n in 1..=10^9: exists(k in 1..=n: k > 0)", true),
        ("let m = max(k in 1..=3: k): for n in 1..=9: n < m", false),
        ("first(n in 1..=2^14: n > 9)", true),
        ("first(n in 1..2^14: n > 9)", false),
        ("first(n in 1..=2^14: n > 9) > 3", false),
        ("all(n in 1..=2^14: n > 9)", true),
        ("not exists(n in 1..=2^14: n > 9)", false),
        ("count(n in 1..=9: n > 3) == 6", true),
        ("count(n in 1..=9: n > 3) == count(n in 1..=6: n > 0)", false),
        ("sum(n in 1..=2^14: (-1)^(n - 1) * omega(n))", true),
        ("sum(n in 1..=2^14: (-2)^(n - 1))", false),
        ("last(n in 1..=2^14: n)", false),
    ] {
        assert_eq!(parse_scan(text, Dialect::Searches).unwrap().is_some(), is_static, "{text}");
    }
    assert_eq!(parse_scan("sum(n in 1..=2^14: (-1)^(n - 1))", Dialect::Forms), Ok(None));
}

#[test]
fn a_sum_runs_if_only_its_end_has_the_variable() {
    for (term, expected) in [
        ("sum(k in 1..=n: k)", vec![(1, 0)]),
        ("sum(k in c..n: k * c) + count(k in -3..=2 + n if k > c: is_prime(k))", vec![(7, -1), (-3, 2)]),
        ("sum(k in 1..=n: k) / sum(k in 1..=n: k)", vec![(1, 0)]),
        ("power_sum(n, 2) - power_sum(n - 1, 2)", vec![(1, 0), (1, -1)]),
        ("(let m = n + c: max(j in 1..=3: j * sum(k in 1..=m: k)))", vec![(1, 7)]),
        ("sum(k in 1..=n: square(k))", vec![(1, 0)]),
        ("power_sum(n, n)", vec![]),
        ("sum(k in 1..=n if n % k == 0: k)", vec![]),
        ("sum(k in 1..=2*n: k) + sum(k in n..=n + 1: k) + product(k in 1..=n: k)", vec![]),
        ("max(j in 1..=3: sum(k in 1..=n: j))", vec![]),
    ] {
        let text = format!(
            "let square(x) = x^2: let c = 7: let power_sum(x, s) = sum(k in 1..=x: k^s): for n in 1..=10^6: {term} > 0"
        );
        let scan = sharing_of(&text).unwrap().scans.remove(0).scan;
        let sums = scan.running.iter().flat_map(|running| &running.sums);
        assert_eq!(sums.map(|sum| (sum.first, sum.offset)).collect::<Vec<_>>(), expected, "{term}");
    }
}

#[test]
fn the_text_tells_how_a_statement_will_be_shared() {
    let expected = |text: &str| {
        let scans = sharing_of(text).unwrap().scans;
        scans
            .iter()
            .map(|one| (one.scan.form(), one.scan.passes(), one.is_open, one.is_certain))
            .collect::<Vec<_>>()
    };
    assert_eq!(
        expected("first(n in 2..: sum(k in 1..=n: (-1)^omega(k)) > 9)"),
        [("first", Passes::RunningSums, true, false)]
    );
    assert_eq!(
        expected("sum(n in 1..=10^9: 1/n) - last(n in 1..=10^6 with x = 0 then x + n: x)"),
        [("sum", Passes::Independent, false, true), ("last", Passes::InOrder, false, false)]
    );
    for (text, reason) in [
        ("2 + 2", "it has no range"),
        ("sum(n in 1..=100: 1/n)", "its `sum` has only about 100 values"),
        ("count_distinct(n in 1..=10^9: n)", "workers cannot share a `count_distinct`"),
    ] {
        assert!(sharing_of(text).unwrap().obstacle.unwrap().starts_with(reason), "{text}");
    }
}
