//! Tests tasks that answer a batch of expressions.

use arithmetic::control::Control;
use compute::engine::run_on_cpu;
use evaluator::answer::{AnswerRules, answer};
use job::{
    answers::Version,
    expressions::{Answer, Batch},
    outcome::Outcome,
    task::Task,
};
use wire::formula::Formula;

fn ask(text: &str) -> Answer {
    answer(text, AnswerRules::newest(50), &Control::default()).unwrap()
}

#[test]
fn a_batch_of_both_kinds_is_answered_in_order() {
    let texts = [
        "2 * 2 * 2 * 2 == 16",
        "1/3 + 1/6 == 1/2",
        "2 + 2 == 5",
        "pi < 4",
        "1 +",
        "2^200 > 2^100",
        "",
        "3^2",
    ];
    let task = Task::Expressions(Batch {
        agree_digits: 50,
        expressions: texts.into_iter().collect(),
        answers: Version::NEWEST,
        work: 1,
        known: Vec::new(),
    });
    let outcome = run_on_cpu(&task, Formula::Direct, &Control::default()).unwrap();
    assert_eq!(outcome, Outcome::Answers(texts.into_iter().map(ask).collect()));
}

#[test]
fn a_cancelled_batch_has_no_outcome() {
    let task = Task::Expressions(Batch {
        agree_digits: 50,
        expressions: ["1 == 1"].into_iter().collect(),
        answers: Version::NEWEST,
        work: 1,
        known: Vec::new(),
    });
    let control = Control::default();
    control.cancel();
    assert!(run_on_cpu(&task, Formula::Direct, &control).is_err());
}
