//! Defines failure domains: the properties that can make several workers fail in the same way.
//!
//! Three ballots from the same broken driver agree perfectly. Each ballot therefore states its failure
//! domain, and a policy can require the winning ballots to differ on chosen axes.

use std::{fmt, sync::Arc};

use serde::{Deserialize, Serialize};

use crate::formula::Formula;

/// The kind of hardware that computes a task.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Engine {
    /// The CPU, using GMP and MPFR.
    Cpu,
    /// A GPU, using integer-only compute shaders.
    Gpu,
}

impl fmt::Display for Engine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Cpu => "cpu",
            Self::Gpu => "gpu",
        })
    }
}

/// The people, hardware and software that a ballot depends on. The ballots of a bundle share the strings.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct FailureDomain {
    /// The worker's operator, as named in its join token.
    pub operator: Arc<str>,
    #[cfg_attr(feature = "schemars", schemars(with = "String"))]
    pub engine: Engine,
    #[cfg_attr(feature = "schemars", schemars(with = "String"))]
    pub formula: Formula,
    /// The model of the CPU, or that of the GPU and its driver.
    pub device: Arc<str>,
    /// The version of the worker. In a signed ballot, a note on the card may follow it.
    pub build: Arc<str>,
}

/// An axis of the failure domain on which a policy can require the winning ballots to differ.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Axis {
    Operator,
    Engine,
    Formula,
    Device,
}

impl Axis {
    /// All axes, in the order in which messages list them.
    pub const ALL: [Self; 4] = [Self::Operator, Self::Engine, Self::Formula, Self::Device];

    /// Returns the name used in files and reports.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Operator => "operator",
            Self::Engine => "engine",
            Self::Formula => "formula",
            Self::Device => "device",
        }
    }

    #[must_use]
    pub fn value_in(self, domain: &FailureDomain) -> String {
        match self {
            Self::Operator => domain.operator.to_string(),
            Self::Engine => domain.engine.to_string(),
            Self::Formula => domain.formula.to_string(),
            Self::Device => domain.device.to_string(),
        }
    }

    /// Returns whether two values on this axis are the same, for the choice of workers.
    ///
    /// Released workers name a machine's second card of one model `MODEL #2`. Recorded votes count that as another
    /// device, and so does the rule that verifiers check. The leader does not, so no new vote rests on it.
    #[must_use]
    pub fn is_shared(self, one: &str, other: &str) -> bool {
        match self {
            Self::Device => without_card_number(one) == without_card_number(other),
            Self::Operator | Self::Engine | Self::Formula => one == other,
        }
    }

    /// Counts the values that really differ among the domains, for a report or for the findings of a certificate.
    ///
    /// An audit is no further formula. It repeats a sample with the prover's code, or checks the prover's own series.
    pub fn count_different<'d>(self, domains: impl IntoIterator<Item = &'d FailureDomain>) -> usize {
        let mut different: Vec<String> = Vec::new();
        for domain in domains {
            if self == Self::Formula && domain.formula == Formula::Audit {
                continue;
            }
            let value = self.value_in(domain);
            if !different.iter().any(|other| self.is_shared(other, &value)) {
                different.push(value);
            }
        }
        different.len()
    }
}

fn without_card_number(device: &str) -> &str {
    match device.rsplit_once(" #") {
        Some((model, number)) if number.parse::<u32>().is_ok() => model,
        _ => device,
    }
}

impl fmt::Display for Axis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
