//! Defines units, the cores and cards of a machine, and what a coordinator reports about each.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use crate::{domain::Engine, identity::NodeId, ids::JobId};

/// A core or a card. It is written `core 1`, `cpu` or `gpu 0`, and encoded as one number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Unit {
    /// A logical CPU, numbered as by the operating system and `taskset`.
    Core(u16),
    /// All cores of a machine on which no single core can be named.
    Cpu,
    /// An adapter, numbered as by `worker gpus`.
    Gpu(u16),
}

impl Unit {
    /// Encodings give [`Unit::Cpu`] the number of this core, which no system has.
    pub const CPU_NUMBER: u16 = u16::MAX;

    /// Returns the unit that an encoding means by the number of a core.
    #[must_use]
    pub fn of_core_number(number: u16) -> Self {
        if number == Self::CPU_NUMBER { Self::Cpu } else { Self::Core(number) }
    }

    /// Returns the number of a single core.
    #[must_use]
    pub fn core(self) -> Option<u16> {
        if let Self::Core(number) = self { Some(number) } else { None }
    }

    #[must_use]
    pub fn engine(self) -> Engine {
        match self {
            Self::Core(_) | Self::Cpu => Engine::Cpu,
            Self::Gpu(_) => Engine::Gpu,
        }
    }
}

impl fmt::Display for Unit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&match self {
            Self::Core(number) => format!("core {number}"),
            Self::Cpu => "cpu".to_owned(),
            Self::Gpu(number) => format!("gpu {number}"),
        })
    }
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` is not a unit; write it like core1 or gpu0")]
pub struct NotAUnit(String);

impl FromStr for Unit {
    type Err = NotAUnit;

    /// Takes `core 1` and `core1`.
    fn from_str(text: &str) -> Result<Self, NotAUnit> {
        if text == "cpu" {
            return Ok(Self::Cpu);
        }
        let number_after = |word: &str| text.strip_prefix(word)?.trim_start().parse().ok();
        let unit =
            number_after("core").map(Self::of_core_number).or_else(|| number_after("gpu").map(Self::Gpu));
        unit.ok_or_else(|| NotAUnit(text.to_owned()))
    }
}

/// The encoding is twice the unit's number, plus one for a card.
impl Serialize for Unit {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match *self {
            _ if serializer.is_human_readable() => serializer.collect_str(self),
            Self::Core(number) => serializer.serialize_u32(2 * u32::from(number)),
            Self::Cpu => serializer.serialize_u32(2 * u32::from(Self::CPU_NUMBER)),
            Self::Gpu(number) => serializer.serialize_u32(2 * u32::from(number) + 1),
        }
    }
}

impl<'de> Deserialize<'de> for Unit {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() {
            return String::deserialize(deserializer)?.parse().map_err(de::Error::custom);
        }
        let code = u32::deserialize(deserializer)?;
        let number = u16::try_from(code / 2).map_err(de::Error::custom)?;
        Ok(if code % 2 == 0 { Self::of_core_number(number) } else { Self::Gpu(number) })
    }
}

/// A unit as its worker describes it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnitIdentity {
    pub unit: Unit,
    /// `None` for a core.
    pub card: Option<CardIdentity>,
}

/// What tells a card from others. No text is longer than [`crate::limits::NAME_BYTES_MAX`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "Card"))]
pub struct CardIdentity {
    /// The model and its driver, as in ballots.
    pub model: String,
    /// The address on the PCI bus, such as `0000:65:00.0`, if the driver gives one.
    pub bus_address: Option<String>,
    /// The device's UUID, if the driver gives one.
    pub uuid: Option<String>,
}

/// What a screening says about a unit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub enum UnitVerdict {
    /// The unit ran every test that it can run, and all its results were right.
    Pass,
    /// The unit was not tested completely, or a difference could not be attributed.
    Unknown,
    /// The unit computed a wrong result.
    Fail,
}

impl fmt::Display for UnitVerdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Pass => "pass",
            Self::Unknown => "unknown",
            Self::Fail => "fail",
        })
    }
}

/// The record of one unit of a worker, from screenings and from votes. Times are in milliseconds since the Unix epoch.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct UnitStatus {
    #[cfg_attr(feature = "schemars", schemars(with = "String"))]
    pub worker: NodeId,
    /// Such as `core 1` or `gpu 0`.
    #[cfg_attr(feature = "schemars", schemars(with = "String"))]
    pub unit: Unit,
    /// `None` for a core, and while the worker is disconnected.
    pub card: Option<CardIdentity>,
    /// The verdict of its last screening, or `None` if it had none. No later verdict replaces `fail` while the unit is in quarantine.
    pub verdict: Option<UnitVerdict>,
    /// The time of that screening.
    pub screened_ms: Option<u64>,
    /// The checked rounds of all its screenings.
    pub rounds: u64,
    /// How many of them were wrong.
    pub wrong_rounds: u64,
    /// The ballots that it computed alone, on tasks with an accepted value.
    pub ballots: u64,
    /// How many of them were outvoted.
    pub dissents: u64,
    pub first_error_ms: Option<u64>,
    pub last_error_ms: Option<u64>,
    /// Why the unit is in quarantine, if it is.
    pub quarantine: Option<String>,
    /// The number of the first hardware thread of its physical core. Only the later threads of a connected worker have it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_thread: Option<u16>,
}

/// A worker's recent past.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct WorkerActivity {
    /// The last hours in which it voted, the oldest first.
    pub hours: Vec<VotingHour>,
    /// The last jobs in which it voted, the newest first, without questions.
    pub jobs: Vec<VotedJob>,
}

/// A worker's ballots within one hour.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct VotingHour {
    /// The start of the hour, in milliseconds since the Unix epoch.
    pub from_ms: u64,
    pub ballots: u64,
    pub dissents: u64,
}

/// A worker's ballots in one job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct VotedJob {
    #[cfg_attr(feature = "schemars", schemars(with = "String"))]
    pub job: JobId,
    pub name: String,
    pub ballots: u64,
    pub dissents: u64,
    /// The time of its last ballot, in milliseconds since the Unix epoch.
    pub last_ms: u64,
}
