//! Lists the keys of the `[policy]` table. The parser, the writer and the documentation all use this list.

use wire::{
    domain::Axis,
    limits::{LEASE_MS_MAX, LEASE_MS_MIN, REPLICAS_MAX},
};

use super::{Electorate, Mode, Policy, PolicyDraft};
use crate::file::{JobFaults, JobFileFault, JobKeys, Section, TomlField, did_you_mean, list, quoted, string};

pub struct PolicyKey {
    pub name: &'static str,
    /// The default, as the documentation shows it.
    pub default: &'static str,
    pub bounds: &'static str,
    pub description: &'static str,
    /// An example for error messages.
    pub(crate) example: &'static str,
    /// Parses the value into the draft. Reports an error and returns `false` if the value is invalid.
    pub(crate) read: fn(&Self, &Section<'_>, &mut PolicyDraft, &mut JobFaults) -> bool,
    /// Formats the value as TOML.
    pub(crate) format: fn(&Policy) -> String,
}

pub(crate) const REPLICAS_KEY: &str = "replicas";

pub const KEYS: [PolicyKey; 9] = [
    PolicyKey {
        name: "tolerate",
        default: "1",
        bounds: "0 to 499",
        description: "how many workers in total may lie, fail or be absent",
        example: "`tolerate = 1`",
        read: |key, table, draft, faults| {
            store_field(
                table.number(key.name, 0..=(REPLICAS_MAX - 1) / 2, key.example, faults),
                &mut draft.tolerate,
            )
        },
        format: |policy| policy.tolerate.to_string(),
    },
    PolicyKey {
        name: "quorum",
        default: "`tolerate` + 1",
        bounds: "above `tolerate`, above half of `replicas`, at most `replicas`",
        description: "how many equal ballots decide a task",
        example: "`quorum = 2`",
        read: |key, table, draft, faults| {
            store_field(table.number(key.name, 1..=REPLICAS_MAX, key.example, faults), &mut draft.quorum)
        },
        format: |policy| policy.quorum.to_string(),
    },
    PolicyKey {
        name: REPLICAS_KEY,
        default: "2 · `tolerate` + 1",
        bounds: "1 to `max_replicas`",
        description: "how many workers compute each task at first; unless it is set, a long task begins with `quorum`",
        example: "`replicas = 3`",
        read: |key, table, draft, faults| {
            store_field(table.number(key.name, 1..=REPLICAS_MAX, key.example, faults), &mut draft.replicas)
        },
        format: |policy| policy.replicas.to_string(),
    },
    PolicyKey {
        name: "max_replicas",
        default: "9, or more if the other keys need it",
        bounds: "`quorum` + `tolerate` to 1000",
        description: "the maximum number of replicas of a disputed task, and of workers that compute one task at once",
        example: "`max_replicas = 9`",
        read: |key, table, draft, faults| {
            store_field(
                table.number(key.name, 1..=REPLICAS_MAX, key.example, faults),
                &mut draft.max_replicas,
            )
        },
        format: |policy| policy.max_replicas.to_string(),
    },
    PolicyKey {
        name: "distinct",
        default: "none",
        bounds: "a list of `\"operator\"`, `\"engine\"`, `\"formula\"`, `\"device\"`",
        description: "the properties in which the agreeing workers must differ",
        example: "`distinct = [\"formula\"]`",
        read: |key, table, draft, faults| store_field(axes(key, table, faults), &mut draft.distinct),
        format: |policy| list(&policy.distinct.iter().map(|axis| axis.name()).collect::<Vec<_>>()),
    },
    PolicyKey {
        name: "electorate",
        default: "`\"sample\"`",
        bounds: "or `\"all\"`",
        description: "which workers vote: one per replica, or every live worker",
        example: "`electorate = \"sample\"`",
        read: |key, table, draft, faults| {
            store_field(one_of(key, table, Electorate::ALL, Electorate::name, faults), &mut draft.electorate)
        },
        format: |policy| string(policy.electorate.name()),
    },
    PolicyKey {
        name: "lease",
        default: "`\"60s\"`",
        bounds: "`\"1s\"` to `\"1day\"`",
        description: "how long a worker may be silent about a task before another is asked too",
        example: "`lease = \"60s\"`",
        read: |key, table, draft, faults| store_field(duration(key, table, faults), &mut draft.lease_ms),
        format: |policy| string(&format!("{}ms", policy.lease_ms)),
    },
    PolicyKey {
        name: "mode",
        default: "`\"replicated\"`",
        bounds: "or `\"audited\"`",
        description: "whether every worker computes, or one computes and the others audit",
        example: "`mode = \"audited\"`",
        read: |key, table, draft, faults| {
            store_field(one_of(key, table, Mode::ALL, Mode::name, faults), &mut draft.mode)
        },
        format: |policy| string(policy.auditing.mode.name()),
    },
    PolicyKey {
        name: "audit",
        default: "0",
        bounds: "0 to `max_replicas` - 1",
        description: "how many audits an outcome must pass",
        example: "`audit = 1`",
        read: |key, table, draft, faults| {
            store_field(table.number(key.name, 0..=REPLICAS_MAX, key.example, faults), &mut draft.audit)
        },
        format: |policy| policy.auditing.audit.to_string(),
    },
];

pub(crate) const TABLE: JobKeys = JobKeys { table: "policy", known: &NAMES };

const NAMES: [&str; KEYS.len()] = {
    let mut names = [""; KEYS.len()];
    let mut place = 0;
    while place < KEYS.len() {
        names[place] = KEYS[place].name;
        place += 1;
    }
    names
};

fn store_field<T>(field: TomlField<T>, slot: &mut Option<T>) -> bool {
    let is_good = !matches!(field, TomlField::Invalid);
    *slot = field.valid().map(|located| located.value);
    is_good
}

/// Parses a string that must be the name of one of `known`.
fn one_of<T: Copy, const N: usize>(
    key: &PolicyKey,
    table: &Section<'_>,
    known: [T; N],
    name: fn(T) -> &'static str,
    faults: &mut JobFaults,
) -> TomlField<T> {
    table.string(key.name, key.example, faults).and_then(|value, offset| {
        let found = known.into_iter().find(|known| name(*known) == value);
        if found.is_none() {
            faults.push(offset, unknown(key, value, &known.map(name)));
        }
        found
    })
}

fn unknown(key: &PolicyKey, value: &str, known: &[&str]) -> JobFileFault {
    JobFileFault::UnknownValue { key: key.name, value: quoted(value), help: did_you_mean(value, known) }
}

fn axes(key: &PolicyKey, table: &Section<'_>, faults: &mut JobFaults) -> TomlField<Vec<Axis>> {
    table.strings(key.name, key.example, faults).and_then(|list, _| {
        let mut axes = Vec::with_capacity(list.texts.len());
        for text in &list.texts {
            if let Some(known) = Axis::ALL.into_iter().find(|known| known.name() == text.value) {
                axes.push(known);
            } else {
                faults.push(text.span.start, unknown(key, text.value, &Axis::ALL.map(Axis::name)));
            }
        }
        (list.all_strings && axes.len() == list.texts.len()).then_some(axes)
    })
}

/// Parses a lease duration with a unit into milliseconds.
fn duration(key: &PolicyKey, table: &Section<'_>, faults: &mut JobFaults) -> TomlField<u64> {
    table.duration_ms(key.name, LEASE_MS_MIN..=LEASE_MS_MAX, key.example, faults)
}
