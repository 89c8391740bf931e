//! Checks that the word arithmetic kernel and its CPU reference agree on edge cases and random operands,
//! and at sizes around one workgroup.

use gpu::{
    WORKGROUP_INVOCATIONS,
    word_arithmetic::{WordOperands, edge_cases, word_arithmetic},
};

use crate::{adapters::engines, samples::operands::random_operands};

#[test]
fn every_adapter_matches_the_cpu_reference() {
    let cases: Vec<WordOperands> = edge_cases().into_iter().chain(random_operands(20_000)).collect();
    let known: Vec<_> = cases.iter().map(word_arithmetic).collect();
    for engine in engines() {
        let answers = engine.word_arithmetic(&cases).expect("the device works");
        assert_eq!(answers.len(), known.len());
        for ((operands, answer), known) in cases.iter().zip(&answers).zip(&known) {
            assert_eq!(answer, known, "{} ({}): {operands:x?}", engine.device_name(), engine.variant());
        }
    }
}

#[test]
fn sizes_around_a_workgroup_are_all_written() {
    let group = WORKGROUP_INVOCATIONS as usize;
    let cases = random_operands(3 * group);
    for engine in engines() {
        for size in [0, 1, group - 1, group, group + 1, 3 * group] {
            let answers = engine.word_arithmetic(&cases[..size]).expect("the device works");
            let known: Vec<_> = cases[..size].iter().map(word_arithmetic).collect();
            assert_eq!(answers, known, "{size} on {}", engine.device_name());
        }
    }
}
