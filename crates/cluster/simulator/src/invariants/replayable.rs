//! Checks that a follower can apply the log without breaking a rule, that its state survives a snapshot, and
//! that it reaches the leader's state.

use record::state::{RuleViolation, State};
use vote::{Machine, TakeoverError};
use wire::codec;

use super::Violation;

fn violation(detail: String) -> Violation {
    Violation { invariant: "a log can be replayed", detail }
}

impl From<TakeoverError> for Violation {
    fn from(error: TakeoverError) -> Self {
        violation(error.to_string())
    }
}

pub(crate) fn check_entry(position: u64, violations: &[RuleViolation]) -> Result<(), Violation> {
    violations.first().map_or(Ok(()), |rule| Err(violation(format!("entry {position}: {rule}"))))
}

pub(crate) fn check_leader(machine: &Machine) -> Result<(), Violation> {
    machine.violation().map_or(Ok(()), |rule| Err(violation(format!("an entry of the leader: {rule}"))))
}

pub(crate) fn through_snapshot(state: &State) -> Result<State, Violation> {
    let bytes = codec::encode(state);
    let read =
        codec::decode("snapshot", &bytes, bytes.len()).map_err(|error| violation(error.to_string()))?;
    check_same(state, &read)?;
    Ok(read)
}

pub(crate) fn check_same(one: &State, other: &State) -> Result<(), Violation> {
    if one == other {
        return Ok(());
    }
    Err(violation(format!("the states after {} and {} entries of one log differ", one.size(), other.size())))
}
