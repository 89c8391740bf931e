//! Parses the `[policy]` table: first each value, then the consistency of the whole.

use super::{
    KEYS, Policy, PolicyDraft, TaskMethods,
    history::{RetiredKeys, is_retired_key},
};
use crate::file::{JobFaults, Section};

/// Parses the policy for tasks with the given methods. `is_recorded` tells whether the job comes from a
/// ledger or a certificate.
pub(crate) fn read(
    section: Option<&Section<'_>>,
    methods: TaskMethods,
    is_recorded: bool,
    faults: &mut JobFaults,
) -> Option<Policy> {
    let Some(section) = section else { return PolicyDraft::default().resolve(methods).ok() };
    for (name, offset, _) in section.unknown_keys().filter(|(name, _, _)| !is_retired_key(name)) {
        faults.push(offset, section.unknown(name));
    }
    let mut draft = PolicyDraft::default();
    // Parse every key before failing, so that all errors are reported.
    let bad = KEYS.iter().filter(|key| !(key.read)(key, section, &mut draft, faults)).count();
    let retired = RetiredKeys::read(section, &draft, is_recorded, faults);
    // Look for contradictions only if every value was parsed as the user wrote it.
    if bad > 0 || faults.has_syntax_errors() {
        return None;
    }
    match draft.resolve(methods) {
        Ok(policy) => Some(retired.apply(policy)),
        Err(contradictions) => {
            for fault in contradictions {
                let named = fault.keys().iter().copied().find(|key| section.has(key));
                faults.push(named.map_or(section.offset(), |key| section.offset_of(key)), fault);
            }
            None
        }
    }
}
