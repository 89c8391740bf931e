//! Tests that the terms which points or turns share are computed once, and that no outcome depends on what a worker holds.

use std::sync::Arc;

use arithmetic::control::Control;
use evaluator::{
    comparison::Sample,
    scan::{self, CpuOnly, ScanCache, ScanProgress},
};
use job::{
    answers::Version,
    expressions::{BlockEnd, RefusalKind, ScanTask, ScannedBlock},
};
use proptest::{prelude::*, sample::select};

use crate::{
    random_statements::{whole_task, whole_task_in},
    shared_lines::{Cluster, evaluate, request},
};

fn blocks_with(task: &ScanTask, cache: &Arc<ScanCache>) -> Vec<ScannedBlock> {
    let control = Control::default();
    cache.attach(&control);
    scan::scan_task(task, ScanProgress::default(), &CpuOnly, &mut |_| {}, &control).unwrap()
}

fn whole_block(task: &ScanTask) -> ScannedBlock {
    scan::scan_block(task, task.first..=task.last, 0, &Control::default()).unwrap()
}

fn assert_hits(cases: &[(&str, u64)]) {
    for (statement, hits) in cases {
        let block = whole_block(&whole_task(statement));
        assert_eq!((block.hits, block.end, block.unsettled), (*hits, None, None), "{statement}");
    }
}

/// Each of these would take minutes if every point ran its loops.
#[test]
fn points_share_the_prefixes_of_every_reducer() {
    assert_hits(&[
        ("find n in 2..=10^6: divisor_count(n) > max(k in 1..n: divisor_count(k))", 37),
        ("find n in 2..=10^5: sigma(n)/n > max(k in 1..n: sigma(k)/k)", 23),
        ("find n in 2..=10^5: totient(n)/n < min(k in 1..n: totient(k)/k)", 6),
        ("find n in 9..=10^5: max(k in 1..=n: min(sqrt(k), 3)) == 3", 99_992),
        ("find n in 1..=10^6: sum(k in 1..=2*n: k) == n*(2*n + 1)", 1_000_000),
        ("find n in 1..=10^6: count(k in 1..=10^6 - n: is_square(k)) == isqrt(10^6 - n)", 1_000_000),
        ("find n in 1..=10^5: product(k in 1..=n: 1 + 1/k) == n + 1", 100_000),
        ("find n in 1..=10^6: exists(k in 1..=n: k^2 > 10^11)", 683_773),
        ("find n in 1..=10^6: all(k in 1..=n: k^2 < 10^11)", 316_227),
        ("find n in 316228..=10^6: first(k in 1..=n: k^2 > 10^11) == 316228", 683_773),
        ("find n in 3..=10^6: last(k in 1..n if is_prime(k): k) == previous_prime(n)", 999_998),
        ("find n in 1..=10^5: last(k in 1..=n with x = 0 then x + 2*k - 1: x) == n^2", 100_000),
        ("find n in 1..=10^5: count_distinct(k in 1..=n: k // 3) == n // 3 + 1", 100_000),
        ("find q in 2..=4, n in 1..=10^5: count(k in 1..=3*n: k % q == 0) == 3*n // q", 300_000),
        ("find n in 1..=20000: sum(k in 1..=2*n: sqrt(k)) > 10^6", 13_449),
        (
            "find n in 1..=3000: count(a in 1..=n, b in 1..=a: gcd(a, b) == 1) == sum(k in 1..=n*1: totient(k))",
            3000,
        ),
        ("find n in 1..=10^5: sum(k in 1..=n, d in divisors(k): totient(d)) == n*(n + 1)/2", 100_000),
        ("find n in 1..=10^5: exists(a in 1..=n if is_prime(a), b in 1..=a: a * b == 3001 * 2999)", 97_000),
    ]);
}

#[test]
fn points_share_constants_and_functions() {
    assert_hits(&[
        ("find n in 1..=10^6: n <= count(p in 1..=10^7: is_prime(p))", 664_579),
        ("find n in 1..=10^5: n * 10^5 < prime_pi(10^11)", 41_180),
        (
            "let f(m) = count(k in 1..=m: gcd(k, m) == 1): find n in 1..=2000: sum(k in 1..=n: f(k) * (n // k)) == n*(n + 1)/2",
            2000,
        ),
        ("find n in 1..=100: all(k in 1..=10^4: k < count(j in 1..=10^5: j % n == 0))", 9),
        ("find n in 1..=3: first(m in 1..: count(k in 1..=m: k % n == 0) == 10^4) == n * 10^4", 3),
        ("find n in 2900..=3000: n * partitions(n) == sum(k in 1..=n: sigma(k) * partitions(n - k))", 101),
        (
            "let f(m) = count(a in 0..=m if 60 % a == 0, b in 1..=a: b == 1): find n in 1..=10^6: f(n % 1000) == 12",
            940_000,
        ),
        ("find n in 2..=200: sum(k in 0..n: binomial(n, k) * bernoulli(k)) == 0", 199),
        (
            "let c(m) = binomial(2*m, m)/(m + 1): find n in 0..=300: sum(k in 0..=n: c(k) * c(n - k)) == c(n + 1)",
            301,
        ),
    ]);
}

#[test]
fn a_term_that_leaves_its_loop_stays_lazy() {
    for (text, answer) in [
        ("sum(k in 1..=10^4: k * count(j in 1..=10^5: j % 10 == 0))", "500050000000"),
        ("sum(k in 1..=0: isqrt(-1))", "0"),
        ("sum(k in 1..=3: if(k > 3, iterate(x = 1, x > 0, x + 1), k))", "6"),
        ("sum(a in 1..=3: sum(k in 1..=2: k * sigma(a)))", "24"),
        ("let f(a) = 0 < sum(k in 1..=2: k * sigma(a)) < 10: f(2) and not f(3)", "true"),
    ] {
        assert_eq!(evaluate(text, &[]).to_string(), answer, "{text}");
    }
    assert_hits(&[
        ("find n in 1..=10^4: n > 0 or iterate(x = 1, x > 0, x + 1) > 0", 10_000),
        ("find n in 1..=99: max(k in 1..=n: 100 // (100 - k)) > 1", 50),
        ("find n in 1..=200: first(k in 2..=n + 1000: steps(x = k, x != 2, x + 1) == 0) == n", 1),
        ("find n in 1..=200: max(k in 1..=n: steps(x = k, x != 200, x + 1)) == n", 1),
        ("let f(m) = first(k in 1..: powmod(2, k, m) == 1): find n in 1..=500: f(2*n + 1) == f(2*n + 3)", 6),
    ]);
}

#[test]
fn a_point_that_an_enclosed_entry_leaves_open_is_evaluated_as_written() {
    assert_hits(&[("find n in 1..=9: sum(k in 1..=2*n: exp(-k^2)) < sum(k in 1..=2*n + 1: exp(-k^2))", 9)]);
}

#[test]
fn one_of_few_points_gets_a_raised_budget_for_a_fraction_that_its_table_has_rounded() {
    assert_hits(&[(
        "find n in 1..=60: n < 60 or denominator(sum(a in 1..=n, b in 1..=a: 1/(a^40 + b))) > 1",
        60,
    )]);
}

#[test]
fn a_prefix_that_no_points_pay_for_is_refused() {
    for body in ["sum(k in 1..=10^13 * n: k % 7) > 0", "count(k in 1..=10^13: k % 7 == 0) > n"] {
        let end = whole_block(&whole_task(&format!("find n in 1..=10^6: {body}"))).end;
        assert!(
            matches!(&end, Some(BlockEnd::Refused(point, refusal)) if *point == [1] && refusal.kind == RefusalKind::Work),
            "{end:?}"
        );
    }
}

#[test]
fn the_first_point_of_a_range_far_out_pays_for_no_long_prefix() {
    let task = whole_task("find n in 10^12..=10^13: max(k in 1..=n: k % 7) == 6");
    assert!(matches!(whole_block(&ScanTask { last: 9, ..task }).end, Some(BlockEnd::Refused(..))));
}

/// The prefixes take several times the memory of the smallest memo, and are read downwards.
#[test]
fn outcomes_depend_on_neither_the_memo_nor_the_threads() {
    let task =
        whole_task("find n in 1..=10^6: sum(k in 1..=2*(10^6 - n): k % 5) % 3 == max(k in 0..=n: k % 2)");
    let expected = blocks_with(&task, &Arc::default());
    let small = Arc::new(ScanCache::within(0));
    blocks_with(&whole_task("find n in 1..=10^5: sum(k in 1..=2*n: k % 7) == 3"), &small);
    for threads in [1, 3] {
        let pool = rayon::ThreadPoolBuilder::new().num_threads(threads).build().unwrap();
        assert_eq!(pool.install(|| blocks_with(&task, &small)), expected);
    }
    let mut saved = Vec::new();
    let mut save = |progress: &ScanProgress| saved.push(progress.clone());
    scan::scan_task(&task, ScanProgress::default(), &CpuOnly, &mut save, &Control::default()).unwrap();
    let halfway = saved.swap_remove(saved.len() / 2);
    assert_eq!(
        scan::scan_task(&task, halfway, &CpuOnly, &mut |_| {}, &Control::default()).unwrap(),
        expected
    );
}

const INTEGER_TERMS: &[&str] = &[
    "k",
    "k * c",
    "binomial(2 * k, k) % 5 + partitions(m - k)",
    "(k * k + m) % 11 - 5",
    "k * 2^61",
    "(-2)^127",
    "60 // (k - 30)",
    "gcd(c, 12) * k + digit_sum(m)",
    "sum(j in 20..=k: j)",
    "count(j in 1..=k if j > 25: k % j == 0)",
    "steps(x = k, x > 1, x // 2)",
    "if(k > 9, max(j in 1..=3: j * c), 1)",
];
const OTHER_TERMS: &[&str] = &[
    "k / 4",
    "1 / (k^2 + 1)",
    "sqrt(k^2 + 1) / 9",
    "sqrt(abs(k))",
    "(k / 2) % 3",
    "ln(c^2 + 2) * k / 7",
    "k / (m^2 + 1)",
];

prop_compose! {
    fn statements(terms: &'static [&'static str])(
        reducer in select(&["sum", "product", "min", "max", "last", "count_distinct", "count", "exists", "all", "first"][..]),
        range in select(&["1..=m", "-3..m", "0..=2*m", "c..=m + 9", "1..=7", "m..=m + 2"][..]),
        later in select(&[
            "",
            "",
            "",
            ", i in 3..=k % 7",
            ", i in k..=c + 9 if i != 4, h in [1, i]",
            " if k > 30, i in divisors(k)",
            " if 60 // (k - 30) < count(j in 9..=k: k % j == 0), i in 1..=sum(j in 35..=k: 1)",
        ][..]),
        filter in select(&["", "", " if is_prime(k)", " if k % 3 != c % 3", " if k > 40"][..]),
        has_recurrence in prop::bool::weighted(0.2),
        term in select(terms),
        call in select(&[
            "f(n, 2)",
            "f(50 - n, 1) - f(n + 1, 3)",
            "f(n % 9 + 2, 1)",
            "f(12, 1) + n",
            "f(n, n)",
            "sum(t in 2..=4: f(n // t + 2, 2) + f(n, 1))",
        ][..]),
        header in select(&["n in 3..=45", "n in -5..=45 if n % 4 != 0", "a in 3..=6, n in a..=20"][..]),
    ) -> String {
        let (with, term) = if has_recurrence { (format!(" with y = c then {term} - y"), "y") } else { (String::new(), term) };
        let later = if reducer == "first" { "" } else { later };
        let header_of_loop = format!("k in {range}{later}{filter}{with}");
        let value = match reducer {
            "count" | "first" => format!("{reducer}({header_of_loop}: {term} > 1)"),
            "exists" | "all" => format!("if({reducer}({header_of_loop}: {term} < 7), 5, 0)"),
            _ => format!("{reducer}({header_of_loop}: {term})"),
        };
        format!("let f(m, c) = {value}: find {header}: {call} > 3")
    }
}

/// Compares a statement with exact arithmetic alone and with the reference. Returns its block, and that of version 8, which
/// has no tables.
fn checked_blocks(statement: &str) -> [ScannedBlock; 2] {
    let task = whole_task(statement);
    let control = Control::default();
    let block = whole_block(&task);
    assert_eq!(scan::scan_block_exactly(&task, task.first..=task.last, 0, &control).unwrap(), block);
    scan::compare_sample(&task, Sample::Every, &Control::default()).unwrap();
    let written = whole_task_in(Version::Eighth, statement);
    [block, whole_block(&written)].map(|mut block| {
        // The versions word some refusals differently.
        if let Some(BlockEnd::Refused(_, refusal)) = &mut block.end {
            refusal.message = "".into();
        }
        block
    })
}

proptest! {
    #![proptest_config(test_scale::property(1500))]

    #[test]
    fn tables_of_integers_change_no_outcome(statement in statements(INTEGER_TERMS)) {
        let [block, written] = checked_blocks(&statement);
        prop_assert_eq!(block, written);
    }
}

proptest! {
    #![proptest_config(test_scale::property(300))]

    #[test]
    fn enclosed_running_sums_change_no_answer(
        term in select(&["1/k", "k/2", "ln(k)", "sqrt(k)", "(-1)^k/k", "1/(k*(k + 1))", "1/(k - 30)", "exp(k^2)"][..]),
        filter in select(&["", " if is_prime(k)", " if is_square(k)"][..]),
        start in select(&["for n in 1..=60", "find n in 1..=60", "find n in 20..=90 if is_prime(n)", "find a in 1..=3, n in a..=40"][..]),
        body in select(&[
            "s(n) < 3",
            "s(n) == 1 - 1/(n + 1)",
            "floor(s(n)) % 2 == 0",
            "n % 7 != 0 or s(n) - s(n - 1) > 1/50",
            "abs(s(n) - ln(n)) < sum(k in 1..=n: k % 2)",
            "s(n) < 5 or denominator(s(n)) % 2 == 0",
            "let x = s(n): n > 3 or x * x > 1",
        ][..]),
    ) {
        let statement = format!("let s(m) = sum(k in 1..=m{filter}: {term}): {start}: {body}");
        let running = request(&statement);
        let blocks = Cluster { task_positions: 64, is_thorough: true }.blocks(&statement, &running);
        let plain = whole_block(&ScanTask { hits: 1000, agree_digits: 30, ..whole_task_in(Version::Eighth, &statement) });
        let listed: Vec<_> = blocks.iter().flat_map(|block| block.listed.clone()).collect();
        if !matches!(plain.end, Some(BlockEnd::Refused(..))) {
            prop_assert_eq!((listed, &blocks.last().unwrap().end), (plain.listed, &plain.end));
        }
    }

    #[test]
    fn tables_of_other_numbers_change_no_answer(statement in statements(OTHER_TERMS)) {
        let [block, written] = checked_blocks(&statement);
        // An enclosure without a width becomes exact in a table, and may then settle a point.
        if written.unsettled.is_none() && written.end.is_none() {
            prop_assert_eq!(ScannedBlock { checksum: written.checksum, ..block }, written);
        }
    }
}
