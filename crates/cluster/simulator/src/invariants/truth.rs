//! Checks that no wrong value is accepted while the number of faulty workers is within the policy's bound.

use record::ledger::Decided;

use super::Violation;
use crate::{scenario::Scenario, values};

/// Returns whether the verdict accepts a wrong value.
#[must_use]
pub fn is_wrong(decided: &Decided) -> bool {
    decided.verdict.accepted().is_some_and(|digest| digest != values::truth(decided.task))
}

pub(super) fn check(decided: &Decided, scenario: &Scenario) -> Result<(), Violation> {
    if !scenario.keeps_fault_bound() || !is_wrong(decided) {
        return Ok(());
    }
    let faulty = scenario.faulty();
    let tolerate = scenario.policy.tolerate;
    let detail = format!(
        "task {} is accepted with a wrong value; {faulty} workers are faulty, and the policy tolerates {tolerate}",
        decided.index
    );
    Err(Violation { invariant: "no wrong value within the fault bound", detail })
}
