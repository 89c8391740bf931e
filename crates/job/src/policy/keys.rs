//! Lists the keys of the `[policy]` table. The parser, the writer and the documentation all use this list.

use std::time::Duration;

use wire::{
    domain::Axis,
    limits::{LEASE_MS_MAX, LEASE_MS_MIN, REPLICAS_MAX},
};

use super::{Electorate, Mode, Policy, PolicyDraft};
use crate::file::{Faults, Field, JobFileFault, Keys, Section, did_you_mean, list, quoted, string};

pub struct PolicyKey {
    pub name: &'static str,
    /// The default, as the documentation shows it.
    pub default: &'static str,
    pub bounds: &'static str,
    pub means: &'static str,
    /// An example for error messages.
    pub(crate) example: &'static str,
    /// Parses the value into the draft. Reports an error and returns `false` if the value is invalid.
    pub(crate) read: fn(&Self, &Section<'_>, &mut PolicyDraft, &mut Faults) -> bool,
    /// Formats the value as TOML.
    pub(crate) written: fn(&Policy) -> String,
}

pub const KEYS: [PolicyKey; 9] = [
    PolicyKey {
        name: "tolerate",
        default: "1",
        bounds: "0 to 499",
        means: "how many workers in total may lie, fail or be absent",
        example: "`tolerate = 1`",
        read: |key, table, draft, faults| {
            put(table.number(key.name, 0..=(REPLICAS_MAX - 1) / 2, key.example, faults), &mut draft.tolerate)
        },
        written: |policy| policy.tolerate.to_string(),
    },
    PolicyKey {
        name: "quorum",
        default: "`tolerate` + 1",
        bounds: "more than `tolerate` and than half of `replicas`, at most `replicas`",
        means: "how many equal answers decide",
        example: "`quorum = 2`",
        read: |key, table, draft, faults| {
            put(table.number(key.name, 1..=REPLICAS_MAX, key.example, faults), &mut draft.quorum)
        },
        written: |policy| policy.quorum.to_string(),
    },
    PolicyKey {
        name: "replicas",
        default: "2 · `tolerate` + 1",
        bounds: "1 to `max_replicas`",
        means: "how many workers compute each task at first",
        example: "`replicas = 3`",
        read: |key, table, draft, faults| {
            put(table.number(key.name, 1..=REPLICAS_MAX, key.example, faults), &mut draft.replicas)
        },
        written: |policy| policy.replicas.to_string(),
    },
    PolicyKey {
        name: "max_replicas",
        default: "9, or what the others need",
        bounds: "`quorum` + `tolerate` to 1000",
        means: "how many computations a disputed task may grow to",
        example: "`max_replicas = 9`",
        read: |key, table, draft, faults| {
            put(table.number(key.name, 1..=REPLICAS_MAX, key.example, faults), &mut draft.max_replicas)
        },
        written: |policy| policy.max_replicas.to_string(),
    },
    PolicyKey {
        name: "distinct",
        default: "none",
        bounds: "a list of `\"operator\"`, `\"engine\"`, `\"formula\"`, `\"device\"`",
        means: "the properties in which the agreeing workers must differ",
        example: "`distinct = [\"formula\"]`",
        read: |key, table, draft, faults| put(axes(key, table, faults), &mut draft.distinct),
        written: |policy| list(&policy.distinct.iter().map(|axis| axis.name()).collect::<Vec<_>>()),
    },
    PolicyKey {
        name: "electorate",
        default: "`\"sample\"`",
        bounds: "or `\"all\"`",
        means: "who is asked: as many workers as there are replicas, or every live one",
        example: "`electorate = \"sample\"`",
        read: |key, table, draft, faults| {
            put(word(key, table, Electorate::ALL, Electorate::name, faults), &mut draft.electorate)
        },
        written: |policy| string(policy.electorate.name()),
    },
    PolicyKey {
        name: "lease",
        default: "`\"60s\"`",
        bounds: "`\"1s\"` to `\"1day\"`",
        means: "how long a worker may be silent about a task",
        example: "`lease = \"60s\"`",
        read: |key, table, draft, faults| put(duration(key, table, faults), &mut draft.lease_ms),
        written: |policy| string(&format!("{}ms", policy.lease_ms)),
    },
    PolicyKey {
        name: "mode",
        default: "`\"replicated\"`",
        bounds: "or `\"audited\"`",
        means: "whether all compute, or one computes and others test its answer",
        example: "`mode = \"audited\"`",
        read: |key, table, draft, faults| {
            put(word(key, table, Mode::ALL, Mode::name, faults), &mut draft.mode)
        },
        written: |policy| string(policy.auditing.mode.name()),
    },
    PolicyKey {
        name: "audit",
        default: "0",
        bounds: "0 to `max_replicas` - 1",
        means: "how many tests an answer must pass",
        example: "`audit = 1`",
        read: |key, table, draft, faults| {
            put(table.number(key.name, 0..=REPLICAS_MAX, key.example, faults), &mut draft.audit)
        },
        written: |policy| policy.auditing.audit.to_string(),
    },
];

pub(crate) const TABLE: Keys = Keys { table: "policy", known: &NAMES };

const NAMES: [&str; KEYS.len()] = {
    let mut names = [""; KEYS.len()];
    let mut place = 0;
    while place < KEYS.len() {
        names[place] = KEYS[place].name;
        place += 1;
    }
    names
};

fn put<T>(field: Field<T>, place: &mut Option<T>) -> bool {
    let is_good = !matches!(field, Field::Bad);
    *place = field.good().map(|located| located.value);
    is_good
}

/// Parses a string that must be the name of one of `known`.
fn word<T: Copy, const N: usize>(
    key: &PolicyKey,
    table: &Section<'_>,
    known: [T; N],
    name: fn(T) -> &'static str,
    faults: &mut Faults,
) -> Field<T> {
    table.string(key.name, key.example, faults).and_then(|value, offset| {
        let found = known.into_iter().find(|known| name(*known) == value);
        if found.is_none() {
            faults.push(offset, unknown(key, value, &known.map(name)));
        }
        found
    })
}

fn unknown(key: &PolicyKey, value: &str, known: &[&str]) -> JobFileFault {
    JobFileFault::UnknownWord { key: key.name, value: quoted(value), help: did_you_mean(value, known) }
}

fn axes(key: &PolicyKey, table: &Section<'_>, faults: &mut Faults) -> Field<Vec<Axis>> {
    table.strings(key.name, key.example, faults).and_then(|list, _| {
        let mut axes = Vec::with_capacity(list.texts.len());
        for text in &list.texts {
            if let Some(known) = Axis::ALL.into_iter().find(|known| known.name() == text.value) {
                axes.push(known);
            } else {
                faults.push(text.written.start, unknown(key, text.value, &Axis::ALL.map(Axis::name)));
            }
        }
        (list.are_all && axes.len() == list.texts.len()).then_some(axes)
    })
}

/// Parses a lease duration with a unit into milliseconds.
fn duration(key: &PolicyKey, table: &Section<'_>, faults: &mut Faults) -> Field<u64> {
    let key_name = key.name;
    table.string(key_name, key.example, faults).and_then(|value, offset| {
        let Ok(duration) = humantime::parse_duration(value) else {
            faults.push(offset, JobFileFault::Duration { key: key_name, value: quoted(value) });
            return None;
        };
        let lease_ms = u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
        if (LEASE_MS_MIN..=LEASE_MS_MAX).contains(&lease_ms) {
            return Some(lease_ms);
        }
        let told = |ms| humantime::format_duration(Duration::from_millis(ms)).to_string();
        let (min, max) = (told(LEASE_MS_MIN), told(LEASE_MS_MAX));
        faults.push(offset, JobFileFault::DurationBounds { key: key_name, value: quoted(value), min, max });
        None
    })
}
