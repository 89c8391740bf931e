//! Tests the reference against values that are known without Quorate.

use expression::{Dialect, Function, StatementTree};
use reference::{Answer, Evaluation, Limits, Stop, Value};

fn answer_within(work_units: u64, text: &str) -> Result<String, Stop> {
    let tree = StatementTree::parse(text, Dialect::default()).unwrap();
    let mut evaluation = Evaluation::new(Limits { work_units, precision_bits: 128, is_cancelled: &|| false });
    let point = |point: &Vec<Value>| point.iter().map(Value::to_string).collect::<Vec<_>>().join(" ");
    Ok(match evaluation.answer(&tree, 5)? {
        Answer::Number(number) => number.to_string(),
        Answer::Truth(truth) => truth.to_string(),
        Answer::Counterexample { point: found, is_smallest: true } => {
            format!("false first at {}", point(&found))
        }
        Answer::Counterexample { point: found, .. } => format!("false at {}", point(&found)),
        Answer::Hits { listed, count } => {
            format!("{count}: {}", listed.iter().map(point).collect::<Vec<_>>().join(", "))
        }
    })
}

fn answer(text: &str) -> Result<String, Stop> {
    answer_within(u64::MAX, text)
}

#[test]
fn it_gives_the_known_values() {
    let cases = [
        ("floor(10^15 * lemniscate)", "2622057554292119"),
        ("-7 // 2 + -7 % 3 + 0^0 + (-1)^(10^30 + 1)", "-2"),
        ("(7/2) % (-2/3) + 2.5e-1 + 8^(-2/3)", "0"),
        ("fib(10^18) % 1000", "875"),
        ("(100002! + 1) % 100003", "0"),
        ("(2^(2^1945) + 1) % (5 * 2^1947 + 1)", "0"),
        ("(2^20 * (1/3)) % 7", "4/3"),
        ("prime_pi(10^8) + prime(10^6)", "21247318"),
        ("partitions(200)", "3972999029388"),
        ("bernoulli(12) + bernoulli(1)", "-1028/1365"),
        ("totient(2^64 + 1)", "18446676793287966720"),
        ("sigma(12, -1) + multiplicative_order(10, 7) + iroot(-9, 3) + binomial(-3, 2)", "34/3"),
        ("floor(1000 * cos(1)) + round(-2.5) + ceil(ln(10))", "541"),
        ("let f(x) = x + 1: let a = 5: sum(k in 1..a: let b = f(k): b * f(a))", "84"),
        ("last(n in 1..=10 with (a, b) = (0, 1) then (b, a + b): a)", "55"),
        ("steps(x = 27, x != 1, if(x % 2 == 0, x / 2, 3*x + 1))", "111"),
        ("count_distinct(a in 1..=9, b in 1..=9: a * b)", "36"),
        ("first(n in 2..: 2^n % n == 2 and not is_prime(n))", "341"),
        ("find n in 0..=4 if n > 0, d in divisors(n): d == 2", "2: 2 2, 4 2"),
        ("find n in 1..: is_square(n)", "5: 1, 4, 9, 16, 25"),
        ("for n in 0..=40: is_prime(n^2 + n + 41)", "false first at 40"),
        ("for n in 0..=9: 9 // n != 1", "false at 5"),
    ];
    for (text, expected) in cases {
        assert_eq!(answer(text).as_deref(), Ok(expected), "{text}");
    }
}

#[test]
fn it_defines_every_exact_function() {
    for function in Function::ALL.into_iter().filter(|function| !function.is_irrational()) {
        let text = format!("{}({})", function.name(), ["5", "3", "7", "2"][..function.arity()].join(", "));
        assert!(answer(&text).is_ok(), "{function:?} needs an arm in src/functions.rs");
    }
}

#[test]
fn it_says_why_it_has_no_answer() {
    let cases = [
        ("let unused = 1 / 0: 1", Stop::Undefined),
        ("for n in 0..=9: 9 // n > 0", Stop::Undefined),
        ("min(n in 1..=3 if n > 3: n)", Stop::Undefined),
        ("sin(pi) == 0", Stop::Unsettled),
        ("is_prime(sqrt(2)^2)", Stop::Unsettled),
        ("2^(10^15) > 0", Stop::TooLarge),
        ("sum(k in 1..: 1/k^2)", Stop::Limit),
    ];
    for (text, expected) in cases {
        assert_eq!(answer(text), Err(expected), "{text}");
    }
    for endless in
        ["iterate(x = 1, x > 0, x + 1)", "for n in 1..: n > 0", "totient(2^512 + 1)", "bernoulli(10^6)"]
    {
        assert_eq!(answer_within(1_000_000, endless), Err(Stop::TooCostly), "{endless}");
    }
}

#[test]
fn long_chains_need_no_deep_stack() {
    assert_eq!(answer(&vec!["1<2"; 5000].join(" and ")).as_deref(), Ok("true"));
    assert_eq!(answer(&format!("({}) % 7", vec!["2^99"; 7001].join("+"))).as_deref(), Ok("1"));
}

#[test]
fn an_estimate_is_close_to_the_counted_work() {
    for text in
        ["for n in 1..=600: sum(k in 1..=n: k) > 0", "count(a in 1..=300, b in a..=300: gcd(a, b) == 1) + 1"]
    {
        let tree = StatementTree::parse(text, Dialect::default()).unwrap();
        let limits = Limits { work_units: u64::MAX, precision_bits: 128, is_cancelled: &|| false };
        let mut whole = Evaluation::new(limits);
        whole.answer(&tree, 1).unwrap();
        let counted = f64::from(u32::try_from(whole.spent_units()).unwrap());
        let mut sampled = Evaluation::new(limits);
        let ratio = sampled.estimate_units(&tree).unwrap() / counted;
        assert!((0.7..1.4).contains(&ratio), "{text}: {ratio}");
        assert!(sampled.spent_units() * 20 < whole.spent_units(), "{text}");
    }
}
