//! Parses the `[policy]` table: first each value, then the consistency of the whole.

use wire::history::{RETIRED_KEYS, RetiredPolicy};

use super::{Electorate, KEYS, Mode, Policy, PolicyDraft, PolicyFault, TaskMethods};
use crate::file::{JobFaults, Section};

/// Parses the policy for tasks with the given methods. If the job `is_recorded` in a ledger or a
/// certificate, retired keys keep their original meaning. A new job gets [`Policy::effective`] instead.
pub(crate) fn read(
    section: Option<&Section<'_>>,
    methods: TaskMethods,
    is_recorded: bool,
    faults: &mut JobFaults,
) -> Option<Policy> {
    let Some(section) = section else { return PolicyDraft::default().resolve(methods).ok() };
    for (name, offset, _) in section.unknown_keys().filter(|(name, _, _)| !RETIRED_KEYS.contains(name)) {
        faults.push(offset, section.unknown(name));
    }
    let mut draft = PolicyDraft::default();
    // Parse every key before failing, so that all errors are reported.
    let bad = KEYS.iter().filter(|key| !(key.read)(key, section, &mut draft, faults)).count();
    let is_on = |key: &str| section.has(key) && !section.is_off(key);
    let retired = RetiredPolicy::recorded(is_on, |key, whole| section.scaled_fraction(key, whole));
    if !is_recorded {
        check_retired(section, &draft, retired, faults);
    }
    // Look for contradictions only if every value was parsed as the user wrote it.
    if bad > 0 || faults.has_syntax_errors() {
        return None;
    }
    let max_replicas = draft.max_replicas;
    match draft.resolve(methods) {
        Ok(policy) if is_recorded => Some(policy.with_retired(retired, max_replicas)),
        Ok(policy) => Some(policy.with_retired(retired, max_replicas).effective()),
        Err(contradictions) => {
            for fault in contradictions {
                let named = fault.keys().iter().copied().find(|key| section.has(key));
                faults.push(named.map_or(section.offset(), |key| section.offset_of(key)), fault);
            }
            None
        }
    }
}

/// Reports retired keys with invalid values, and keys that `adaptive` would silently override.
fn check_retired(section: &Section<'_>, draft: &PolicyDraft, retired: RetiredPolicy, faults: &mut JobFaults) {
    section.boolean("sealed", "`sealed = false`", faults);
    section.boolean("adaptive", "`adaptive = false`", faults);
    for (key, whole, end, bound) in [("faulty", 1e6, 500_000, "0.5"), ("error", 1e12, 1_000_000_000_000, "1")]
    {
        let is_valid = retired.adaptive.is_some()
            && section.scaled_fraction(key, whole).is_some_and(|parts| (1..end).contains(&parts));
        if section.has(key) && !is_valid {
            faults.push(section.offset_of(key), PolicyFault::AdaptiveBound { key, bound });
        }
    }
    let overridden = [
        ("tolerate", draft.tolerate > Some(0)),
        ("quorum", draft.quorum > Some(1)),
        ("replicas", draft.replicas > Some(1)),
        ("distinct", draft.distinct.as_ref().is_some_and(|axes| !axes.is_empty())),
        ("electorate", draft.electorate == Some(Electorate::All)),
        ("mode", draft.mode == Some(Mode::Audited)),
        ("audit", draft.audit > Some(0)),
        ("sealed", retired.sealed),
    ];
    for (key, _) in overridden.into_iter().filter(|(_, is_set)| *is_set && retired.adaptive.is_some()) {
        faults.push(section.offset_of(key), PolicyFault::AdaptiveWith { key });
    }
}
