//! Tests which statements a cluster shares, their boxes, and which of them have a kernel. Plans depend on all three.

use expression::{Comparison, Dialect, Goal, Scan, parse_scan};
use proptest::prelude::*;

fn shared(text: &str) -> Option<Scan> {
    parse_scan(text, Dialect::Forms).unwrap_or_else(|error| panic!("{text}: {error}"))
}

fn scan(text: &str) -> Scan {
    shared(text).unwrap_or_else(|| panic!("`{text}` is not shared"))
}

#[test]
fn a_search_a_count_and_a_large_reducer_at_the_top_are_shared() {
    for (text, goal) in [
        ("for n in 1..=1: n > 0", Some(Goal::Holds)),
        ("let f(n) = n: find n in 1..=prime_pi(9): f(n) > 0", Some(Goal::Find)),
        ("count(n in 1..=1: n > pi)", Some(Goal::Count)),
        ("(count(n in 1..=1: n > pi))", Some(Goal::Count)),
        ("sum(n in 1..=2^14: n)", Some(Goal::Sum)),
        ("sum(n in 1..2^14: n)", None),
        ("sum(_ in 0..=0: floor(pi))", Some(Goal::Sum)),
        (&format!("sum(_ in 0..=0: ceil({}1))", "1 + ".repeat(9999)), Some(Goal::Sum)),
        (&format!("sum(n in 0..=10^6: {}n)", "1 + ".repeat(9999)), None),
        ("sum(_ in 0..=0: pi)", None),
        ("let m = 2^7: min(a in 1..=m, b in 1..=m: a - b)", Some(Goal::Min)),
        ("max(a in 1..=200, b in a..=200: a)", Some(Goal::Max)),
        ("max(a in 1..=200, b in 1..=a: a)", Some(Goal::Max)),
        ("max(a in 1..=100, b in 1..=a: a)", None),
        ("max(a in 1..=3, b in 1..=fib(a): a)", Some(Goal::Max)),
        ("product(n in 1..=2^22: n)", Some(Goal::Product)),
        ("product(n in 1..2^22: n)", None),
        ("exists(n in 1..=10^9: n > 0)", None),
        ("all(n in 1..=10^9: n > 0)", None),
        ("count(n in 5..5: n > 0)", None),
        ("count(a in 1..5, b in a..9, c in 5..5: a > 0)", None),
        ("count(n in 1..fib(9): n > 0)", None),
        ("count(n in 1..2^127: n > 0)", None),
        ("count(n in 1..9: n > 0) + 0", None),
        ("not count(n in 1..9: n > 0) == 8", None),
        ("0 < count(n in 1..9: n > 0) < 9", None),
        ("(count(n in 1..9: n > 0) == 8)", None),
        ("is_prime(count(n in 1..9: n > 0))", None),
        ("1 + 1 == 2", None),
    ] {
        assert_eq!(shared(text).map(|scan| scan.goal), goal, "{text}");
    }
}

#[test]
fn a_sum_is_shared_only_if_its_terms_are_integers_by_their_form() {
    let is_shared = |body: &str| {
        let definitions =
            "let half = 1/2: let two = 4/2: let big = 2^200: let f(n) = 2^n: let g(n) = n + half";
        shared(&format!("{definitions}: sum(k in 0..10^6, j in -1..=1: {body})")).is_some()
    };
    for body in [
        "k * j - 1e3 + two * big",
        "(-1)^k * j^2 % 7",
        "pi // half + floor(k * half) + round(g(k))",
        "f(k) + f(abs(j)) + 2^digit_sum(j) + sigma(j, k)",
        "if(k > pi, min(k, j), k!)",
        "let d = k + 1: 3^d",
        "sum(i in k..9: 2^i) + count(i in 1..9: i > half)",
        "iterate(x = k, x > half, x // 2) + steps(x = half, x < k, x * pi)",
    ] {
        assert!(is_shared(body), "{body}");
    }
    for body in [
        "k / 2",
        "k * half",
        "1.5",
        "sqrt(k)",
        "bernoulli(k)",
        "2^j",
        "2^-k",
        "2^(k - 1)",
        "2^(j // 2)",
        "2^(k % j)",
        "2^min(k, j)",
        "2^moebius(k)",
        "k^half",
        "k % half",
        "f(k) + f(j)",
        "g(k)",
        "abs(half)",
        "max(k, half)",
        "sigma(k, j)",
        "if(k > 0, k, half)",
        "let k = half: k",
        "sum(i in j..9: 2^i)",
        "iterate(x = half, x > 9, k)",
        "iterate(x = k, x > 1, x / 2)",
        "iterate(x = k, x > 1, 2^x - 9)",
    ] {
        assert!(!is_shared(body), "{body}");
    }
}

#[test]
fn a_compared_value_is_found_on_either_side() {
    for (text, definitions, operator, value) in [
        ("count(n in 1..9: n >= 2) == 7", "", Comparison::Equal, "7"),
        (
            " let f(n) = n < 2: count(n in 1..9: f(n))<=-(3)! ",
            " let f(n) = n < 2: ",
            Comparison::LessOrEqual,
            "-(3)!",
        ),
        ("-if(1 < 2, 3, 4) < count(n in 1..9: n > 2)", "", Comparison::Greater, "-if(1 < 2, 3, 4)"),
        ("let m = 3: m!==(count(n in 1..9: n > 2))", "let m = 3: ", Comparison::Equal, "m!"),
        ("5!=count(n in 1..9: n > 2)", "", Comparison::NotEqual, "5"),
        ("sum(n in 1..9: n) >= sum(n in 1..10^9: n)", "", Comparison::LessOrEqual, "sum(n in 1..9: n)"),
        ("count(n in 1..9: n > 2) > let x = 1: x", "", Comparison::Greater, "let x = 1: x"),
    ] {
        let compared = scan(text).compared.expect(text);
        assert_eq!(
            (&text[compared.definitions], compared.operator, &text[compared.value]),
            (definitions, operator, value)
        );
    }
    assert_eq!(scan("count(n in 1..9: n > 2)").compared, None);
}

#[test]
fn the_box_has_the_leading_variables_with_constant_bounds() {
    for (header, sides) in [
        ("a in 1..10, b in -m..=m", vec![1..=9, -7..=7]),
        ("a in 1..=2, b in a..=9, c in 1..=2", vec![1..=2]),
        ("a in 1..=2 if a > 1, b in 0..=5!", vec![1..=2, 0..=120]),
        ("a in min(m, 3, 5)..=max(isqrt(99), m)", vec![3..=9]),
        ("a in -m // 2..=-m % 4", vec![-4..=1]),
        ("a in 14 / -m..=0^0 + 2.5e1", vec![-2..=26]),
        ("m in 1..=2, b in 1..=m", vec![1..=2]),
        ("a in 1..=m / 2", vec![]),
        ("a in 1..=m // 0", vec![]),
        ("a in 1..=(-1)!", vec![]),
        ("a in 1..=isqrt(-1)", vec![]),
        ("a in 1..=2^-1", vec![]),
        ("a in 1..=real", vec![]),
        ("a in 1..=floor(2^200 / real^170)", vec![]),
    ] {
        let text = format!("let real = pi: let m = 2^3 - 1: for {header}: 1 < 2");
        assert_eq!(scan(&text).box_sides, sides, "{header}");
    }
}

proptest! {
    #![proptest_config(test_scale::property(256))]

    #[test]
    fn a_folded_quotient_rounds_down(dividend in -99_i128..99, divisor in -9_i128..9) {
        prop_assume!(divisor != 0);
        let both = |sign: &str| format!("({dividend}) {sign} ({divisor})..=({dividend}) {sign} ({divisor})");
        let point = scan(&format!("for q in {}, r in {}: q < r", both("//"), both("%"))).point_at(0);
        prop_assert_eq!(point[0] * divisor + point[1], dividend);
        prop_assert!(point[1].abs() < divisor.abs() && point[1] * divisor >= 0);
    }
}

#[test]
fn a_scan_of_integers_has_a_kernel() {
    let sum = |terms: usize| vec!["n"; terms].join(" + ");
    for (text, has_kernel) in [
        ("for n in 2..9: iterate(x = n, x >= n, if(x % 2 == 0, x / 2, 3*x + 1)) < n", true),
        ("let f(n) = sigma(n) - n: let m = 2^200: find n in 1..9 if is_square(n): f(f(n)) == n % m", true),
        ("count(a in 1..9, b in 1..fib(a): exists(k in a..b: bit_xor(k, 1e20) == totient(b)))", true),
        ("let unused(n) = sqrt(n): sum(n in 1..10^6: moebius(n))", true),
        ("product(n in 1..10^9: n)", false),
        ("for n in 1..9: n! > 0", false),
        ("for n in 1..9: n > 0.5", false),
        ("for n in 1..9: n < 1e39", false),
        ("for n in 1..9 if n > e: n > 0", false),
        ("for n in 1..9: all(k in 1..prime_pi(n): k > 0)", false),
        ("let f(n) = fib(n): for n in 1..9: f(n) > 0", false),
        ("let x = pi: for n in 1..9: n > x", false),
        (&format!("for n in 1..9: {} > -1", sum(255)), true),
        (&format!("for n in 1..9: {} > 1", sum(256)), false),
        (&format!("for n in 1..9 if n > 0, m in 1..9: {} > 1", sum(254)), true),
        (&format!("for n in 1..9 if n > 0, m in 1..9: {} > -1", sum(254)), false),
        (&format!("let f(n) = {}: for n in 1..9: f(n) > f(1)", sum(127)), true),
        (&format!("let f(n) = {}: for n in 1..9: f(n) > f(1)", sum(128)), false),
    ] {
        assert_eq!(scan(text).has_kernel(), has_kernel, "{text}");
    }
}

#[test]
fn a_literal_of_256_bits_has_a_kernel_from_the_tenth_dialect_on() {
    for (literal, dialect, has_kernel) in [
        ("9".repeat(38), Dialect::Ninth, true),
        ("9".repeat(39), Dialect::Ninth, false),
        ("9".repeat(78), Dialect::Tenth, true),
        ("9".repeat(79), Dialect::Tenth, false),
        (format!("0x{}", "F".repeat(64)), Dialect::Tenth, true),
        ("1e77".to_owned(), Dialect::Tenth, true),
        ("1e78".to_owned(), Dialect::Tenth, false),
    ] {
        let text = format!("find n in 1..10^6: powmod(3, n, {literal}) == 1");
        let scan = parse_scan(&text, dialect).expect("a statement").expect("a scan");
        assert_eq!(scan.has_kernel(), has_kernel, "{text} in {dialect:?}");
    }
}

#[test]
fn a_search_has_a_kernel_or_says_why_not() {
    let powers = ["2^n % 7"; 5].join(" + ");
    for (text, obstacle) in [
        ("first(n in 1..: is_power(omega(n) + iroot(n, 3), 5) == ((2^n + fib(n)) % n^2 == 1))", None),
        ("for p in 1..10^6 if is_prime(p), k in 1..9: all(d in digits(p * k): d != kronecker(k, p))", None),
        ("find n in 1..10^6 with s = 0 then s + n: s == 9", Some("its `with` takes the points in order")),
        ("for n in 1..10^6: abs(sum(k in 1..=n: moebius(k))) < sqrt(n)", None),
        ("for n in 1..10^6: sum(k in 1..=n: 1/k) < 15", Some("its running sums take the points in order")),
        ("for n in 1..10^6: sum(k in 1..=n: prime(k)) > n", Some("no kernel computes `prime`")),
        ("sum(n in 1..10^9: 1/n)", Some("its terms may be no integers")),
        (
            "for n in 1..10^6, d in divisors(n): d > 0",
            Some("one of its variables has no range of consecutive integers"),
        ),
        ("for n in 1..10^6: all(d in divisors(n): d > 0)", Some("no kernel computes `divisors`")),
        ("for n in 1..10^6: (n! + 1) % (n + 1) > 0", Some("no kernel computes `factorial`")),
        ("for n in 1..10^6: 2^fib(n) % 7 > 0", Some("no kernel computes `fib`")),
        ("let x = 5/2: for n in 1..10^6: n > x + 0.5", None),
        ("let c = exp(euler_gamma): for n in 9..10^6: 1 < sigma(n)/n < c*ln(ln(n))", None),
        ("for n in 1..10^6: (n % 7)^0.5 > 0", Some("it has a number that is no integer")),
        ("let x = 5/2: for n in 1..10^6: sigma(n)^x > 0", Some("a value that it names may be no integer")),
        ("for n in 1..10^6: pi*n > sqrt(n)", Some("no kernel computes `pi`")),
        ("for n in 1..10^6, k in 1..9: n > pi*k", Some("no kernel computes `pi`")),
        (&format!("for n in 1..10^6: {powers} > 0"), Some("it is too long for a kernel")),
    ] {
        let scan = expression::sharing_of(text).expect("a statement").scans.remove(0).scan;
        assert_eq!(
            scan.kernel_obstacle().map(|obstacle| obstacle.to_string()).as_deref(),
            obstacle,
            "{text}"
        );
        assert_eq!(scan.has_kernel(), obstacle.is_none());
    }
}
