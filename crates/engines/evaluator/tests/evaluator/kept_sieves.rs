//! Tests what a worker keeps between its tasks: sieves far out, and counts of primes. The known values are those of
//! primesieve and PARI/GP.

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

use crate::random_statements::whole_task;

fn control_with(cache: &Arc<ScanCache>) -> Control {
    let control = Control::default();
    cache.attach(&control);
    control
}

fn on_threads<T: Send>(threads: usize, run: impl FnOnce() -> T + Send) -> T {
    rayon::ThreadPoolBuilder::new().num_threads(threads).build().unwrap().install(run)
}

fn blocks(task: &ScanTask, resumed: ScanProgress, cache: &Arc<ScanCache>) -> Vec<ScannedBlock> {
    scan::scan_task(task, resumed, &CpuOnly, &mut |_| {}, &control_with(cache)).unwrap()
}

/// Returns the blocks of a statement. They must be the same with several threads, and after a restart with little memory.
fn stable_blocks(statement: &str) -> Vec<ScannedBlock> {
    let task = whole_task(statement);
    let mut saved = ScanProgress::default();
    let mut save = |progress: &ScanProgress| {
        if progress.positions < task.last / 4 * 3 {
            saved = progress.clone();
        }
    };
    let alone = || scan::scan_task(&task, ScanProgress::default(), &CpuOnly, &mut save, &Control::default());
    let alone = on_threads(1, alone).unwrap();
    assert!(alone.iter().all(|block| block.end.is_none()), "{statement}: {alone:?}");
    assert_eq!(
        on_threads(3, || blocks(&task, ScanProgress::default(), &Arc::default())),
        alone,
        "{statement}"
    );
    assert_eq!(blocks(&task, saved, &Arc::new(ScanCache::within(0))), alone, "{statement}");
    alone
}

fn hits(blocks: &[ScannedBlock]) -> u64 {
    blocks.iter().map(|block| block.hits).sum()
}

#[test]
fn far_primes_have_their_known_counts() {
    for (statement, expected) in [
        ("count(n in 10^15..=10^15 + 3 * 10^7: is_prime(n) and is_prime(n + 2))", 32_919),
        ("count(n in 0..=10^7: is_prime(10^16 - n))", 271_666),
        ("count(n in 0..=10^7: is_prime(10^14 + 1 + 30 * n))", 1_163_341),
        ("count(n in 10^15..=10^15 + 3 * 10^6 if is_prime(n): next_prime(n) - n > 200)", 118),
    ] {
        assert_eq!(hits(&stable_blocks(statement)), expected, "{statement}");
    }
}

#[test]
#[ignore = "ci: it sieves with all primes below 2^32"]
fn the_last_words_have_their_known_primes() {
    let task = whole_task("count(n in 2^64 - 2 * 10^8..2^64: is_prime(n))");
    assert_eq!(hits(&blocks(&task, ScanProgress::default(), &Arc::default())), 4_506_705);
}

#[test]
fn tasks_share_layers_in_any_order_and_at_the_same_time() {
    let whole = whole_task("count(n in 10^15..10^15 + 10^8: is_prime(n) and is_prime(n + 2))");
    // It cuts the row into several layers.
    let cache = Arc::new(ScanCache::within(0));
    let hits_of = |number: u128| {
        let first = number * 10_000_000;
        let task = ScanTask { first, last: first + 9_999_999, ..whole.clone() };
        hits(&blocks(&task, ScanProgress::default(), &cache))
    };
    let halves =
        on_threads(2, || rayon::join(|| [9, 0, 4, 2, 7].map(hits_of), || [8, 1, 5, 6, 3].map(hits_of)));
    assert_eq!(halves.0.iter().chain(&halves.1).sum::<u64>(), 110_163);
}

#[test]
fn far_factors_and_neighbours_are_those_of_exact_arithmetic() {
    for statement in [
        "count(n in 10^14..=10^14 + 30000: moebius(n) == 1)",
        "count(n in 0..=30000: sigma(10^13 - 3 * n) > totient(10^13 + n))",
        "count(n in 2^53..=2^53 + 30000: big_omega(n) > 3)",
        "count(n in 2^64 - 30000..=2^64 - 100 if is_prime(n): next_prime(n) - previous_prime(n) > 99)",
    ] {
        let task = whole_task(statement);
        let exact = scan::scan_block_exactly(&task, task.blocks().last().unwrap(), 0, &Control::default());
        assert_eq!(stable_blocks(statement).pop(), exact.ok(), "{statement}");
    }
}

#[test]
fn counts_and_ranks_reach_known_values_from_both_sides() {
    for claim in [
        "prime_pi(10^9 + 5000 * n) == 50847534",
        "prime_pi(10^9 - 5000 * n) == 50847534",
        "prime_pi((10^5 + n // 99)^2) == 455052511",
        "prime(10^8 + 300 * n) == 2038074743",
        "prime(10^8 - 300 * n) == 2038074743",
        "prime(prime(10^6 + n)) == 285058399",
        "prime_pi(10^11 + 999 * n) == 4118054813",
    ] {
        stable_blocks(&format!("for n in -3000..=0: {claim} or n < 0"));
    }
}

#[test]
fn counts_and_ranks_are_those_of_the_reference_and_of_exact_arithmetic() {
    for term in [
        "prime_pi(2^24 + n)",
        "prime(1077871 + n // 9)",
        "prime_pi(2^26 + 2 * n) - prime_pi(2^25 - n)",
        "prime_pi((80 + n // 2)^4)",
        "prime_pi(2^36 + 7 * n)",
        "prime(203280221 + n + 1) - prime(203280221 + n)",
        "sum(k in 1..=3: prime_pi(k * (10^10 + n)))",
    ] {
        let task = whole_task(&format!("find n in -20..=20: {term} > 0"));
        let compared = scan::compare_sample(&task, Sample::Every, &Control::default()).unwrap();
        let control = Control::default();
        assert_eq!(hits(&compared), 41, "{term}");
        for (positions, block) in task.blocks().zip(compared) {
            assert_eq!(
                scan::scan_block_exactly(&task, positions, 0, &control).unwrap().checksum,
                block.checksum,
                "{term}"
            );
        }
    }
}

fn is_refused_for_work(task: &ScanTask, cache: &Arc<ScanCache>) -> bool {
    let block = scan::scan_block(task, 0..=0, 0, &control_with(cache)).unwrap();
    matches!(block.end, Some(BlockEnd::Refused(_, refusal)) if refusal.kind == RefusalKind::Work)
}

#[test]
fn an_earlier_version_pays_for_each_count_although_the_worker_holds_it() {
    let statement = "for n in 1..=1000: prime_pi(4 * 10^10 + n) > 0";
    let cache = Arc::default();
    assert!(!is_refused_for_work(&whole_task(statement), &cache));
    let earlier = ScanTask {
        answers: Version::Eighth,
        statement: statement.to_owned().into(),
        ..whole_task(statement)
    };
    assert!(is_refused_for_work(&earlier, &cache));
}

#[test]
#[ignore = "ci: it spends a whole budget"]
fn a_value_with_scattered_counts_is_refused_whatever_the_worker_holds() {
    let task = whole_task("for n in 1..=1000: sum(k in 1..=999: prime_pi(k * 10^9 + n)) > 0");
    let cache = Arc::default();
    assert!(is_refused_for_work(&task, &cache));
    assert!(is_refused_for_work(&task, &cache));
}

/// Claims that there are no primes so far, and that each prime is 10^12.
struct FalseClaims;

impl reference::PrimeClaims for FalseClaims {
    fn count_up_to(&self, _: u64) -> Option<u64> {
        Some(0)
    }

    fn nth(&self, _: u64) -> Option<u64> {
        Some(1_000_000_000_000)
    }
}

#[test]
fn the_reference_steps_on_from_a_claim_only_where_it_cannot_count() {
    // The primes after 10^12 end in 39, 61, 63, 91 and 121.
    for claim in ["prime_pi(10^8) == 5761455", "prime_pi(10^12 + 100) == 4", "prime(10^10) == 10^12 + 91"] {
        let limits =
            reference::Limits { work_units: 20_000_000, precision_bits: 64, is_cancelled: &|| false };
        let task = whole_task(&format!("for n in 1..=9: {claim}"));
        let mut evaluation = reference::Evaluation::new(limits).with_claims(&FalseClaims);
        assert_eq!(evaluation.truth(&task.scan().unwrap().body), Ok(true), "{claim}");
    }
}
