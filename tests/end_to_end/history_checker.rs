//! Tests the checker of histories: on known good and bad ones, and against a search that tries every order.

use std::time::Duration;

use quorate_tests::linearizability::{
    ValueAnswer::{self, Absent, Deleted, Found, Refused, Written},
    ValueCall::{self, Delete, Read, Write},
    ValueOperation, VersionedRegister, check,
};
use vote::rng::ScheduleRng;

const DELETE: ValueCall = Delete { if_version: None };

fn write(value: u64) -> ValueCall {
    Write { value, if_version: None }
}

fn swap(version: u64, value: u64) -> ValueCall {
    Write { value, if_version: Some(version) }
}

fn answered(began: u64, ended: u64, call: ValueCall, answer: ValueAnswer) -> ValueOperation {
    ValueOperation { answered: Some((Duration::from_secs(ended), answer)), ..unanswered(began, call) }
}

fn unanswered(began: u64, call: ValueCall) -> ValueOperation {
    ValueOperation { call, began: Duration::from_secs(began), answered: None }
}

fn written(began: u64, ended: u64, call: ValueCall, version: u64) -> ValueOperation {
    answered(began, ended, call, Written { version })
}

fn read(began: u64, ended: u64, value: u64, version: u64) -> ValueOperation {
    answered(began, ended, Read, Found { value, version })
}

/// Checks a history that follows a write of the value 10 as version 1.
fn holds(history: &[ValueOperation]) -> bool {
    check(&[&[written(0, 1, write(10), 1)], history].concat()).is_ok()
}

#[test]
fn histories_that_one_register_explains_are_accepted() {
    for (name, history) in [
        ("reads during a write", vec![written(2, 9, write(20), 2), read(3, 4, 10, 1), read(5, 6, 20, 2)]),
        ("writes out of order", vec![written(2, 9, write(20), 3), written(3, 8, write(30), 2)]),
        ("one of two swaps", vec![answered(2, 5, swap(1, 20), Refused), written(3, 6, swap(1, 30), 2)]),
        ("a write that never happens", vec![unanswered(2, write(20)), written(3, 4, write(30), 2)]),
        ("a late write", vec![unanswered(2, write(20)), written(3, 4, write(30), 2), read(5, 6, 20, 3)]),
        ("a write that only a version shows", vec![unanswered(2, write(20)), written(3, 4, write(30), 3)]),
        (
            "a write that only a refusal shows",
            vec![unanswered(2, write(20)), answered(3, 4, swap(1, 30), Refused)],
        ),
        ("a late delete", vec![unanswered(2, DELETE), read(3, 4, 10, 1), answered(5, 6, Read, Absent)]),
        (
            "a higher version after a delete",
            vec![answered(2, 3, DELETE, Deleted), written(4, 5, swap(0, 20), 7)],
        ),
    ] {
        assert!(holds(&history), "{name}");
    }
}

#[test]
fn histories_with_known_anomalies_are_rejected() {
    for (name, history) in [
        ("a stale read", vec![written(2, 3, write(20), 2), read(4, 5, 10, 1)]),
        ("a read that goes back", vec![written(2, 9, write(20), 2), read(3, 4, 20, 2), read(5, 6, 10, 1)]),
        ("a read from the future", vec![read(2, 3, 20, 2), unanswered(4, write(20))]),
        ("an invented value", vec![read(2, 3, 99, 1)]),
        ("a lost value", vec![answered(2, 3, Read, Absent)]),
        ("a lost write", vec![written(2, 3, write(20), 2), written(4, 5, write(30), 2)]),
        ("a doubled write", vec![written(2, 3, write(20), 3)]),
        ("a doubled unanswered write", vec![unanswered(2, write(20)), read(3, 4, 20, 2), read(5, 6, 20, 3)]),
        ("two winners of a swap", vec![written(2, 5, swap(1, 20), 2), written(3, 6, swap(1, 30), 3)]),
        ("a right swap that is refused", vec![answered(2, 3, swap(1, 20), Refused)]),
        ("a wrong swap that happens later", vec![unanswered(2, swap(5, 20)), read(3, 4, 20, 2)]),
        ("a deleted value that returns", vec![answered(2, 3, DELETE, Deleted), read(4, 5, 10, 1)]),
        ("two winners of a delete", vec![answered(2, 5, DELETE, Deleted), answered(3, 6, DELETE, Deleted)]),
        ("a delete of another version", vec![answered(2, 3, Delete { if_version: Some(2) }, Deleted)]),
        ("a version that returns", vec![answered(2, 3, DELETE, Deleted), written(4, 5, write(20), 1)]),
    ] {
        assert!(!holds(&history), "{name}");
    }
}

#[test]
fn the_message_shows_a_stale_read_long_after_the_write_that_it_missed() {
    let stale = read(8, 9, 10, 1);
    let history = [
        written(0, 1, write(10), 1),
        written(2, 3, write(20), 2),
        read(4, 5, 20, 2),
        read(6, 7, 20, 2),
        stale,
    ];
    let message = check(&history).expect_err("the last read is stale").to_string();
    assert!(message.contains(&format!("{stale:?}")), "{message}");
}

/// The gap between the versions has room for any choice among the 64 unanswered operations.
#[test]
fn many_unanswered_operations_do_not_stall_the_search() {
    let mut history: Vec<_> =
        (100..132).flat_map(|value| [write(value), DELETE]).map(|call| unanswered(2, call)).collect();
    history.extend([answered(3, 4, DELETE, Deleted), written(5, 6, write(20), 100)]);
    assert!(holds(&[&history[..], &[read(7, 8, 20, 100)]].concat()));
    assert!(!holds(&[&history[..], &[read(7, 8, 10, 100)]].concat()));
}

/// Tries every order of the operations.
fn has_order(register: VersionedRegister, left: &[ValueOperation]) -> bool {
    let Some(first_end) = left.iter().filter_map(|operation| Some(operation.answered?.0)).min() else {
        return true;
    };
    left.iter().enumerate().filter(|(_, operation)| operation.began <= first_end).any(|(at, operation)| {
        register
            .after(operation)
            .is_some_and(|after| has_order(after, &[&left[..at], &left[at + 1..]].concat()))
    })
}

fn random_operation(rng: &mut ScheduleRng) -> ValueOperation {
    let value = rng.below(2);
    let version = 1 + rng.below(3);
    let if_version = (rng.below(2) == 0).then(|| rng.below(3));
    let (call, answer) = match rng.below(7) {
        0 => (Read, Found { value, version }),
        1 => (Read, Absent),
        2 => (Delete { if_version }, Deleted),
        3 => (swap(version - 1, value), Refused),
        _ => (Write { value, if_version }, Written { version }),
    };
    let began = rng.below(8);
    if rng.below(2) == 0 {
        unanswered(began, call)
    } else {
        answered(began, began + rng.below(4), call, answer)
    }
}

#[test]
fn the_checker_agrees_with_a_search_of_all_orders() {
    let mut rng = ScheduleRng::new([7; 32]);
    let mut accepted = 0;
    for _ in 0..5000 {
        let history: Vec<ValueOperation> = (0..7).map(|_| random_operation(&mut rng)).collect();
        let expected = has_order(VersionedRegister::default(), &history);
        assert_eq!(check(&history).is_ok(), expected, "{history:#?}");
        accepted += usize::from(expected);
    }
    assert!((1000..4000).contains(&accepted), "{accepted}");
}
