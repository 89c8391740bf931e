//! Defines how busy a worker is, and how fast work advances. These figures are only shown: no decision depends on them.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{
    limits::{CARDS_MAX, IDLE_REASON_BYTES_MAX, NAME_BYTES_MAX},
    unit::Unit,
};

/// What a worker says about its last few seconds. Nobody checks it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "Load"))]
pub struct WorkerLoad {
    /// The number of cores that the worker may keep busy.
    pub cores: u16,
    /// The share of their time that the worker and its sandboxes used. Null if its system does not tell.
    pub busy_permille: Option<u16>,
    /// The resident memory of the worker and its sandboxes. Null if its system does not tell.
    pub resident_bytes: Option<u64>,
    pub cards: Vec<CardLoad>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct CardLoad {
    #[cfg_attr(feature = "schemars", schemars(with = "String"))]
    pub unit: Unit,
    /// The share of the time in which the card had a task.
    pub busy_permille: u16,
    /// Why the card has had no task. Null if it has had one.
    pub idle_reason: Option<String>,
}

impl WorkerLoad {
    /// Brings the figures and texts that a worker has sent within their limits.
    pub fn bound(&mut self) {
        self.busy_permille = self.busy_permille.map(|permille| permille.min(1000));
        self.cards.retain(|card| matches!(card.unit, Unit::Gpu(_)));
        self.cards.sort_by_key(|card| card.unit);
        self.cards.dedup_by_key(|card| card.unit);
        self.cards.truncate(CARDS_MAX);
        self.cards.shrink_to_fit();
        for card in &mut self.cards {
            card.busy_permille = card.busy_permille.min(1000);
            card.idle_reason = card.idle_reason.as_deref().map(|text| printable(text, IDLE_REASON_BYTES_MAX));
        }
    }
}

/// Such as `gpu 0 97%`, or `gpu 0 idle: it is in quarantine`.
impl fmt::Display for CardLoad {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.idle_reason {
            Some(reason) => write!(f, "{} idle: {reason}", self.unit),
            None => write!(f, "{} {}", self.unit, percent(self.busy_permille)),
        }
    }
}

/// Rounds a share to whole percent, as in `97%`.
#[must_use]
pub fn percent(permille: u16) -> String {
    format!("{}%", permille.saturating_add(5) / 10)
}

/// Where a replica of a heartbeat is being computed, and in which phase it is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaDetail {
    /// The replica's position in the heartbeat's list, from 0.
    pub position: u16,
    /// `None` if the cores compute it.
    pub card: Option<Unit>,
    pub phase: Option<String>,
}

impl ReplicaDetail {
    /// Like [`WorkerLoad::bound`].
    pub fn bound(&mut self) {
        self.phase = self.phase.as_deref().map(|text| printable(text, NAME_BYTES_MAX));
    }
}

/// Cuts a worker's text short and drops its control characters, because terminals show it.
fn printable(text: &str, bytes_max: usize) -> String {
    text[..text.floor_char_boundary(bytes_max)].replace(char::is_control, "")
}

/// The work of a task, in the unit in which its job's user thinks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WorkAmount {
    pub count: u64,
    /// A noun in the plural, such as `decimals`.
    pub unit: &'static str,
}

impl WorkAmount {
    /// The amount of a task whose kind has no unit of its own.
    pub const ONE_TASK: Self = Self { count: 1, unit: "tasks" };
}

/// How fast work has advanced of late.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "Rate"))]
pub struct WorkRate {
    /// `values`, `expressions`, `decimals`, `terms`, `runs` or `tasks`.
    pub unit: String,
    pub per_hour: u64,
}

impl WorkRate {
    #[must_use]
    #[expect(clippy::cast_precision_loss, reason = "a figure for display")]
    pub fn per_second(&self) -> f64 {
        self.per_hour as f64 / 3600.0
    }
}

/// Such as `12.5 M values/s`, or `40 runs/h` for less than one a second.
impl fmt::Display for WorkRate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let scales = [(1e12, "T "), (1e9, "G "), (1e6, "M "), (1e3, "k "), (1.0, "")];
        match scales.into_iter().find(|(scale, _)| self.per_second() >= *scale) {
            Some((scale, prefix)) => write!(f, "{:.1} {prefix}{}/s", self.per_second() / scale, self.unit),
            None => write!(f, "{} {}/h", self.per_hour, self.unit),
        }
    }
}
