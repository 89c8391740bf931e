//! Tests that a computation interrupted at any point resumes and yields the same bytes, and that a modified
//! checkpoint is either rejected or harmless.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use arithmetic::control::{Control, FaultDrill, Site};
use digits::constants::{DigitsError, digits, digits_with_witness};
use job::digits::Constant;
use proptest::prelude::*;
use wire::{
    digest::{Digest, Domain},
    formula::Formula,
};

use crate::fixtures::{checkpoints::InMemoryCheckpoints, lowered};

/// Computations of all kinds: trees, iterations, and several stages in parallel.
const COMPUTATIONS: [Computation; 11] = [
    Computation { constant: Constant::Pi, formula: Formula::Chudnovsky, decimals: 12_000 },
    Computation { constant: Constant::Pi, formula: Formula::GaussLegendre, decimals: 2_000 },
    Computation { constant: Constant::Pi, formula: Formula::ArcTangents, decimals: 2_000 },
    Computation { constant: Constant::E, formula: Formula::ContinuedFraction, decimals: 5_000 },
    Computation { constant: Constant::E, formula: Formula::FactorialSeries, decimals: 5_000 },
    Computation { constant: Constant::Zeta3, formula: Formula::AmdeberhanZeilberger, decimals: 2_900 },
    Computation { constant: Constant::Catalan, formula: Formula::Guillera, decimals: 1_500 },
    Computation { constant: Constant::EulerGamma, formula: Formula::BrentMcMillan, decimals: 3_000 },
    Computation { constant: Constant::EulerGamma, formula: Formula::Sweeney, decimals: 800 },
    Computation { constant: Constant::GammaThird, formula: Formula::GaussMean, decimals: 3_000 },
    Computation { constant: Constant::EulerGamma, formula: Formula::BesselQuotient, decimals: 2_000 },
];

#[derive(Debug, Clone, Copy)]
struct Computation {
    constant: Constant,
    formula: Formula,
    decimals: u64,
}

fn uninterrupted(computation: Computation) -> String {
    let Computation { constant, formula, decimals } = computation;
    digits(constant, formula, decimals, &Control::default()).unwrap()
}

/// Runs a computation with checkpoints. Returns `None` if the store cancels it.
fn run(computation: Computation, store: &Arc<InMemoryCheckpoints>) -> Option<String> {
    let Computation { constant, formula, decimals } = computation;
    match digits(constant, formula, decimals, &store.control(Duration::ZERO)) {
        Ok(text) => Some(text),
        Err(DigitsError::Cancelled(_)) => None,
        Err(other) => panic!("{computation:?}: {other}"),
    }
}

/// Returns the checkpoints left by a computation that is cancelled after `after` writes.
fn checkpoints_after(computation: Computation, after: u64) -> BTreeMap<String, Vec<u8>> {
    let store = InMemoryCheckpoints::with(BTreeMap::new(), after);
    run(computation, &store);
    store.entries()
}

#[test]
fn each_kind_of_computation_resumes_from_its_checkpoints() {
    for computation in COMPUTATIONS {
        let store = InMemoryCheckpoints::with(checkpoints_after(computation, 3), u64::MAX);
        assert!(!store.entries().is_empty(), "{computation:?}");
        assert_eq!(run(computation, &store), Some(uninterrupted(computation)), "{computation:?}");
        assert!(store.count_events("resumed") > 0, "{computation:?}: {:?}", store.events);
        assert_eq!(store.count_events("rejected"), 0, "{computation:?}: {:?}", store.events);
    }
}

/// Short numbers keep their whole precision, as all numbers do in the checkpoints of released workers.
#[test]
fn a_tree_that_drops_bits_resumes_from_its_own_checkpoints_and_from_those_with_all_bits() {
    for computation in COMPUTATIONS {
        let Computation { constant, formula, decimals } = computation;
        let run_lowered = |store: &Arc<InMemoryCheckpoints>| {
            digits(constant, formula, decimals, &lowered(store.control(Duration::ZERO))).ok()
        };
        for after in [2, 9, 30] {
            let interrupted = InMemoryCheckpoints::with(BTreeMap::new(), after);
            run_lowered(&interrupted);
            for entries in [interrupted.entries(), checkpoints_after(computation, after)] {
                let store = InMemoryCheckpoints::with(entries, u64::MAX);
                assert_eq!(run_lowered(&store), Some(uninterrupted(computation)), "{computation:?}");
                assert!(store.count_events("resumed") > 0, "{computation:?}: {:?}", store.events);
                assert_eq!(store.count_events("rejected"), 0, "{computation:?}: {:?}", store.events);
            }
        }
    }
}

#[test]
fn a_finished_tree_is_one_checkpoint_and_is_not_summed_again() {
    let computation = COMPUTATIONS[0];
    let first = InMemoryCheckpoints::with(BTreeMap::new(), u64::MAX);
    run(computation, &first).expect("the run is not cancelled");
    assert!(first.count_events("saved") > 3);
    assert_eq!(first.entries().len(), 1, "{:?}", first.entries().keys());
    let second = InMemoryCheckpoints::with(first.entries(), u64::MAX);
    assert_eq!(run(computation, &second), Some(uninterrupted(computation)));
    assert_eq!((second.count_events("resumed"), second.count_events("saved")), (1, 0));
}

/// Covers the Chudnovsky series, the continued fraction of e, and the Bessel sums.
#[test]
fn a_tree_with_checkpoints_always_saves_its_root() {
    for computation in [COMPUTATIONS[0], COMPUTATIONS[3], COMPUTATIONS[7]] {
        let Computation { constant, formula, decimals } = computation;
        let run_with_long_interval = |store: &Arc<InMemoryCheckpoints>| {
            digits(constant, formula, decimals, &store.control(Duration::from_hours(1))).unwrap()
        };
        let second = InMemoryCheckpoints::with(checkpoints_after(computation, 3), u64::MAX);
        run_with_long_interval(&second);
        assert!(second.count_events("resumed") > 0, "{computation:?}");
        assert_eq!(second.count_events("saved"), 1, "{computation:?}: {:?}", second.events);
        let third = InMemoryCheckpoints::with(second.entries(), u64::MAX);
        assert_eq!(run_with_long_interval(&third), uninterrupted(computation));
        assert_eq!(
            (third.count_events("resumed"), third.count_events("saved")),
            (1, 0),
            "{computation:?}: {:?}",
            third.events
        );
    }
    // A tree without earlier checkpoints does not save its root.
    let short = InMemoryCheckpoints::with(BTreeMap::new(), u64::MAX);
    let Computation { constant, formula, decimals } = COMPUTATIONS[0];
    digits(constant, formula, decimals, &short.control(Duration::from_hours(1))).unwrap();
    assert_eq!(short.count_events("saved"), 0);
}

/// A worker finds its checkpoints by name, also after an upgrade.
#[test]
fn checkpoints_have_the_names_that_released_workers_gave_them() {
    for (which, stage) in [
        (0, "5af123139cc2a8bd-"),
        (1, "4e3724395f64e309-"),
        (3, "fe427dd2da4b21c9-"),
        (7, "3f5faa923ddf23a0-"),
    ] {
        let (name, _) = checkpoints_after(COMPUTATIONS[which], 1).pop_first().expect("a checkpoint");
        assert!(name.starts_with(stage), "{name} of {:?}", COMPUTATIONS[which]);
    }
}

#[test]
fn checkpoints_of_another_precision_or_formula_are_ignored() {
    let pieces = checkpoints_after(COMPUTATIONS[0], 3);
    for other in [
        Computation { constant: Constant::Pi, formula: Formula::Chudnovsky, decimals: 12_100 },
        Computation { constant: Constant::Pi, formula: Formula::Ramanujan, decimals: 12_000 },
    ] {
        let store = InMemoryCheckpoints::with(pieces.clone(), u64::MAX);
        assert_eq!(run(other, &store), Some(uninterrupted(other)));
        assert_eq!((store.count_events("resumed"), store.count_events("rejected")), (0, 0), "{other:?}");
    }
}

#[test]
fn a_checkpoint_under_the_wrong_name_is_rejected() {
    let pieces = checkpoints_after(COMPUTATIONS[0], 4);
    let mut names: Vec<String> = pieces.keys().cloned().collect();
    assert!(names.len() > 1, "{names:?}");
    names.rotate_left(1);
    let swapped = names.into_iter().zip(pieces.into_values()).collect();
    let store = InMemoryCheckpoints::with(swapped, u64::MAX);
    assert_eq!(run(COMPUTATIONS[0], &store), Some(uninterrupted(COMPUTATIONS[0])));
    assert!(store.count_events("rejected: it belongs to another computation") > 1, "{:?}", store.events);
}

#[test]
fn a_short_computation_writes_no_checkpoint() {
    let store = InMemoryCheckpoints::with(BTreeMap::new(), u64::MAX);
    let control = store.control(Duration::from_hours(1));
    digits(Constant::Pi, Formula::Chudnovsky, 20_000, &control).unwrap();
    assert_eq!(store.count_events("saved"), 0);
}

#[test]
fn a_full_store_does_not_affect_the_result() {
    let store = Arc::new(InMemoryCheckpoints { bytes_max: Some(100), ..InMemoryCheckpoints::default() });
    assert_eq!(run(COMPUTATIONS[0], &store), Some(uninterrupted(COMPUTATIONS[0])));
    assert_eq!((store.count_events("full"), store.count_events("saved")), (1, 0));
}

/// An undetected hardware fault corrupts a node, which is then saved.
#[test]
fn wrong_numbers_in_a_checkpoint_are_detected_by_a_second_prime() {
    let threads = rayon::ThreadPoolBuilder::new().num_threads(1).build().unwrap();
    for (computation, site) in [0, 3, 5, 7].map(|which| (COMPUTATIONS[which], Site::Merge)) {
        // The first saved node has at least three merges, and is short enough to stay exact.
        for result_index in [0, 1, 2] {
            let Computation { constant, formula, decimals } = computation;
            let first = InMemoryCheckpoints::with(BTreeMap::new(), 1);
            let drill = FaultDrill { site, result_index, bit: 40, repeats: true, checks_enabled: false };
            let control = first.attach(Control::with_drill(drill), Duration::ZERO);
            let interrupted = threads.install(|| digits(constant, formula, decimals, &control));
            assert!(matches!(interrupted, Err(DigitsError::Cancelled(_))));
            let second = InMemoryCheckpoints::with(first.entries(), u64::MAX);
            assert_eq!(run(computation, &second), Some(uninterrupted(computation)));
            let events = second.events.lock().unwrap();
            let is_rejected = |line: &String| line.ends_with("do not match the computation modulo a prime");
            assert!(events.iter().any(is_rejected), "{computation:?}, {result_index}: {events:?}");
        }
    }
}

#[test]
fn a_witness_is_the_same_after_an_interruption() {
    let Computation { constant, formula, decimals } = COMPUTATIONS[0];
    let whole = digits_with_witness(constant, formula, decimals, &Control::default()).unwrap();
    let first = InMemoryCheckpoints::with(BTreeMap::new(), 5);
    let interrupted = digits_with_witness(constant, formula, decimals, &first.control(Duration::ZERO));
    assert!(matches!(interrupted, Err(DigitsError::Cancelled(_))));
    let second = InMemoryCheckpoints::with(first.entries(), u64::MAX);
    let resumed = digits_with_witness(constant, formula, decimals, &second.control(Duration::ZERO));
    assert_eq!(resumed, Ok(whole));
    assert!(second.count_events("resumed") > 0);
}

proptest! {
    #![proptest_config(test_scale::property(60))]

    /// Cancels the computation repeatedly, each time after a few more checkpoints.
    #[test]
    fn a_computation_that_is_interrupted_anywhere_gives_the_same_bytes(
        which in 0..COMPUTATIONS.len(),
        cuts in prop::collection::vec(1_u64..12, 1..6),
    ) {
        let computation = COMPUTATIONS[which];
        let mut pieces = BTreeMap::new();
        for cut in cuts {
            let shelf = InMemoryCheckpoints::with(pieces, cut);
            if let Some(text) = run(computation, &shelf) {
                prop_assert_eq!(text, uninterrupted(computation));
            }
            prop_assert_eq!(shelf.count_events("rejected"), 0);
            pieces = shelf.entries();
        }
        let shelf = InMemoryCheckpoints::with(pieces, u64::MAX);
        prop_assert_eq!(run(computation, &shelf), Some(uninterrupted(computation)));
    }
}

proptest! {
    #![proptest_config(test_scale::property(300))]

    /// Changes a byte or truncates the checkpoint, and optionally recomputes its digest. The digits must be
    /// correct in every case.
    #[test]
    fn a_damaged_piece_is_refused_and_never_gets_into_the_digits(
        which in prop::sample::select(vec![0_usize, 1, 3, 7]),
        place in any::<prop::sample::Index>(),
        piece in any::<prop::sample::Index>(),
        change in 1_u8..,
        (is_cut, is_sealed_again) in any::<(bool, bool)>(),
    ) {
        let computation = COMPUTATIONS[which];
        let mut pieces = checkpoints_after(computation, 3);
        let name = pieces.keys().nth(piece.index(pieces.len())).unwrap().clone();
        let bytes = pieces.get_mut(&name).unwrap();
        let place = place.index(bytes.len());
        if is_cut {
            bytes.truncate(place);
        } else {
            bytes[place] ^= change;
        }
        if is_sealed_again && bytes.len() >= 32 {
            let sealed = bytes.len() - 32;
            let digest = Digest::of(Domain::Checkpoint, &bytes[..sealed]);
            bytes[sealed..].copy_from_slice(&digest.0);
        }
        let shelf = InMemoryCheckpoints::with(pieces, u64::MAX);
        prop_assert_eq!(run(computation, &shelf), Some(uninterrupted(computation)));
        // With a recomputed digest, a harmless change to an error bound may be accepted.
        prop_assert!(shelf.count_events("rejected") == 1 || is_sealed_again, "{:?}", shelf.events);
    }
}
