//! Interprets the retired keys of a policy: `sealed`, and `adaptive` with `faulty` and `error`. A recorded job keeps
//! their meaning. A new job runs with the ordinary policy that replaces them.

use wire::{
    history::{RETIRED_KEYS, RetiredPolicy, SEALED_WARNING},
    limits::REPLICAS_MAX,
};

use super::{Auditing, Electorate, MAX_REPLICAS_DEFAULT, Mode, Policy, PolicyDraft, PolicyFault};
use crate::file::{JobFaults, Section};

pub(super) fn is_retired_key(name: &str) -> bool {
    RETIRED_KEYS.contains(&name)
}

/// The retired keys of one `[policy]` table.
pub(super) struct RetiredKeys {
    settings: RetiredPolicy,
    max_replicas: Option<u32>,
    is_recorded: bool,
}

impl RetiredKeys {
    /// Reads the keys, and reports their errors unless the job `is_recorded` in a ledger or a certificate.
    pub(super) fn read(
        section: &Section<'_>,
        draft: &PolicyDraft,
        is_recorded: bool,
        faults: &mut JobFaults,
    ) -> Self {
        let is_on = |key: &str| section.has(key) && !section.is_off(key);
        let settings = RetiredPolicy::recorded(is_on, |key, whole| section.scaled_fraction(key, whole));
        if !is_recorded {
            check_retired(section, draft, settings, faults);
        }
        Self { settings, max_replicas: draft.max_replicas, is_recorded }
    }

    pub(super) fn apply(&self, policy: Policy) -> Policy {
        let policy = policy.with_retired(self.settings, self.max_replicas);
        if self.is_recorded { policy } else { policy.effective() }
    }
}

impl Policy {
    /// Adds the retired settings of an old job. Adaptive replication overrides all other settings except the
    /// lease and `max_replicas`.
    fn with_retired(self, retired: RetiredPolicy, max_replicas: Option<u32>) -> Self {
        let Some(lead) = retired.lead() else { return Self { retired, ..self } };
        let default_max = lead.saturating_mul(4).clamp(MAX_REPLICAS_DEFAULT, REPLICAS_MAX);
        Self {
            tolerate: 0,
            quorum: 1,
            replicas: 1,
            max_replicas: max_replicas.unwrap_or(default_max),
            distinct: Vec::new(),
            electorate: Electorate::Sample,
            lease_ms: self.lease_ms,
            auditing: Auditing::default(),
            retired,
        }
    }

    /// Returns the ordinary policy that replaces one with retired keys. Ballots are never sealed. Under
    /// `adaptive`, every task gets as many replicas as a worker with no history would have needed, and a
    /// dispute still needs the same lead.
    #[must_use]
    pub fn effective(&self) -> Self {
        let mut policy = self.clone();
        policy.retired.sealed = false;
        if let Some(adaptive) = self.retired.adaptive {
            let workers = 1 + adaptive.checkers();
            policy.quorum = workers;
            policy.replicas = workers;
            policy.max_replicas = self.max_replicas.max(workers);
        }
        policy
    }

    /// Returns whether a job whose file specifies this policy may be recorded with the policy `recorded`.
    #[must_use]
    pub fn allows(&self, recorded: &Self) -> bool {
        self == recorded || self.effective() == *recorded
    }

    /// Returns a warning that explains what replaces the retired keys, if there are any.
    #[must_use]
    pub fn retirement_warning(&self) -> Option<String> {
        let Some(lead) = self.retired.lead() else {
            return self.retired.sealed.then(|| SEALED_WARNING.to_owned());
        };
        let workers = self.effective().quorum;
        Some(format!(
            "adaptive replication is retired: {workers} workers must agree on every answer, and a dispute needs a lead of {lead}; \
             `mode = \"audited\"` costs less"
        ))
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
