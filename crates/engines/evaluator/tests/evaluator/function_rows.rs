//! Tests that the evaluator implements what the row of each function says.

use arithmetic::control::Control;
use evaluator::{
    answer::{AnswerRules, answer},
    routine::Routine,
    scan, words,
};
use expression::Function;
use job::expressions::{Answer, RefusalKind};

use crate::random_statements::whole_task;

fn call(function: Function, first: &str) -> String {
    format!("{}({})", function.name(), [first, "3", "7", "2"][..function.arity()].join(", "))
}

fn exact_functions() -> impl Iterator<Item = Function> {
    Function::ALL.into_iter().filter(|function| !function.is_irrational())
}

#[test]
fn every_exact_function_takes_integers_beyond_words() {
    for function in exact_functions() {
        let answer = answer(&call(function, "2^130"), AnswerRules::newest(20), &Control::default()).unwrap();
        let is_unknown = matches!(&answer, Answer::Refused(refusal) if refusal.kind == RefusalKind::Type);
        assert!(!is_unknown, "{function:?} needs an arm in values/exact_function.rs: {answer}");
    }
}

#[test]
fn every_exact_function_but_bernoulli_has_a_form_for_words() {
    for function in exact_functions().filter(|function| *function != Function::Bernoulli) {
        assert!(words::has_function(function), "{function:?} needs an arm in words/mod.rs");
    }
}

#[test]
fn every_function_in_balls_has_a_routine() {
    for function in Function::ALL.into_iter().filter(|function| function.row().has_balls) {
        let task = whole_task(&format!("for n in 2..=999: {} < pi", call(function, "1/n")));
        let routines = scan::routines(&task, task.first..=task.last);
        assert!(
            routines.iter().any(Routine::has_balls),
            "{function:?} needs an arm in routine/lowering/reals.rs"
        );
    }
}
