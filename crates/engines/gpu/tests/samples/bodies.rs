//! Generates the bodies of ranges, and evaluates them exactly.

use arithmetic::control::Control;
use evaluator::{
    routine::PointTotals,
    scan::{self, PointRunReport},
};
use expression::parse_body;
use job::expressions::{BlockEnd, ScanTask};
use proptest::{prelude::*, strategy::ValueTree, test_runner::TestRunner};

use crate::random_statements::whole_task;

pub(crate) fn scan_of(body: &str, first: i128, values: u32) -> ScanTask {
    // The magnitude of the smallest value does not fit 128 bits.
    let start = if first < 0 { format!("{} - 1", first + 1) } else { first.to_string() };
    whole_task(&format!("for n in {start}..={}: {body}", first + i128::from(values - 1)))
}

/// Returns what exact arithmetic reports on `length` values from the one at `offset`.
pub(crate) fn exact_report(task: &ScanTask, offset: u32, length: u32) -> PointRunReport {
    let positions = offset.into()..=(offset + length - 1).into();
    let block = scan::scan_block_exactly(task, positions, 0, &Control::default()).expect("not cancelled");
    match block.end {
        Some(BlockEnd::Counterexample(_)) => PointRunReport::Ends,
        None if block.unsettled.is_none() => {
            // The lowest bit says that the scan has begun, which no point records.
            let coverage = job::expressions::Coverage(block.coverage.0 & !1);
            PointRunReport::Settled(PointTotals {
                checksum: block.checksum.into(),
                coverage,
                ..PointTotals::default()
            })
        }
        _ => PointRunReport::Deferred,
    }
}

/// Generates random terms over `n` with every operation of the kernel.
fn term() -> impl Strategy<Value = String> {
    let leaf = prop_oneof![
        4 => Just("n".to_owned()),
        3 => (0_u64..40).prop_map(|value| value.to_string()),
        1 => Just("170141183460469231731687303715884105727".to_owned()),
        1 => Just("18446744073709551615".to_owned()),
        1 => Just("9223372036854775807".to_owned()),
    ];
    leaf.prop_recursive(3, 12, 3, |inner| {
        let binary = prop::sample::select(vec!["+", "-", "*", "/", "//", "%", "^"]);
        let unary = prop::sample::select(vec!["-", "abs", "floor", "ceil"]);
        prop_oneof![
            6 => (inner.clone(), binary, inner.clone()).prop_map(|(a, operator, b)| format!("({a}) {operator} ({b})")),
            1 => (unary, inner.clone()).prop_map(|(function, a)| format!("{function}({a})")),
            1 => (inner.clone(), inner.clone()).prop_map(|(a, b)| format!("gcd({a}, {b})")),
            1 => (inner.clone(), 0_u32..70, 1_u64..1000).prop_map(|(a, power, m)| format!("(({a}) ^ {power}) % {m}")),
            1 => (inner.clone(), inner.clone(), inner).prop_map(|(a, b, c)| format!("powmod({a}, {b}, {c})")),
        ]
    })
}

fn body() -> impl Strategy<Value = String> {
    let comparison = prop::sample::select(vec!["==", "!=", "<", "<=", ">", ">="]);
    let atom = prop_oneof![
        4 => (term(), comparison, term()).prop_map(|(a, operator, b)| format!("{a} {operator} {b}")),
        1 => term().prop_map(|a| format!("is_prime({a})")),
    ];
    atom.prop_recursive(2, 4, 2, |inner| {
        let connective = prop::sample::select(vec!["and", "or"]);
        prop_oneof![
            (inner.clone(), connective, inner.clone()).prop_map(|(a, word, b)| format!("({a}) {word} ({b})")),
            inner.prop_map(|a| format!("not ({a})")),
        ]
    })
}

fn firsts() -> impl Strategy<Value = i128> {
    prop_oneof![
        3 => -20_i128..20,
        1 => Just(i128::MAX - 100),
        1 => Just(i128::MIN),
        1 => Just((1_i128 << 62) - 30),
        1 => Just((1_i128 << 63) - 30),
        1 => Just(-(1_i128 << 63) - 30),
        1 => Just((1_i128 << 64) - 30),
        1 => any::<i64>().prop_map(i128::from),
    ]
}

/// Returns random bodies that the kernel supports, each with a first value.
pub(crate) fn random_bodies(count: usize) -> Vec<(String, i128)> {
    let mut runner = TestRunner::default();
    let bodies = proptest::collection::vec((body(), firsts()), count);
    let generated = bodies.new_tree(&mut runner).expect("no filter").current();
    let has_kernel = |body: &str| parse_body(body, "n").expect("a body").has_kernel();
    generated.into_iter().filter(|(body, _)| has_kernel(body)).collect()
}
