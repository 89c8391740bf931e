//! Defines the types of retired voting features, which old job files, ledgers, ballots and certificates still
//! contain.
//!
//! These types are used to read and verify old ledgers and certificates. A new job with a retired policy key
//! runs as an ordinary vote, which takes two numbers from here: [`Adaptive::checkers`] and
//! [`RetiredPolicy::lead`].
//!
//! - *Adaptive replication* let one worker answer and chose at random how many others checked the answer.
//! - *Sealed ballots* were all committed to before any of them was revealed.
//! - *Located faults* named the terms of a series at which a dissenter's computation went wrong.
//! - *Tests* were tasks with known answers, given to engines in quarantine.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{
    ballot::{CountedBallot, SignedBallot},
    digest::Digest,
    domain::FailureDomain,
    formula::Formula,
    identity::NodeId,
    ids::{JobId, TaskId},
    thousands::with_commas,
};

/// The warning for `sealed = true` and `--sealed`.
pub const SEALED_WARNING: &str =
    "sealed ballots are retired: this is an ordinary vote, in which no worker sees another's ballot";

/// The keys of `[policy]` from which a [`RetiredPolicy`] is read.
pub const RETIRED_KEYS: [&str; 4] = ["sealed", "adaptive", "error", "faulty"];

/// The retired options in a job's policy.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RetiredPolicy {
    pub sealed: bool,
    pub adaptive: Option<Adaptive>,
}

impl RetiredPolicy {
    /// Reads the options from an old job's `[policy]`. `is_on` returns whether a boolean key is set. `parts`
    /// returns a numeric key multiplied by the given scale.
    pub fn recorded(is_on: impl Fn(&str) -> bool, parts: impl Fn(&str, f64) -> Option<u64>) -> Self {
        let Adaptive { faulty_ppm, error_ppt } = Adaptive::DEFAULT;
        let adaptive = Adaptive {
            faulty_ppm: parts("faulty", 1e6).and_then(|ppm| ppm.try_into().ok()).unwrap_or(faulty_ppm),
            error_ppt: parts("error", 1e12).unwrap_or(error_ppt),
        };
        Self { sealed: is_on("sealed"), adaptive: is_on("adaptive").then_some(adaptive) }
    }

    /// Returns the number of ballots by which the winner must lead all others if there is dissent.
    #[must_use]
    pub fn lead(&self) -> Option<u32> {
        self.adaptive.map(Adaptive::lead)
    }
}

/// The parameters of adaptive replication.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Adaptive {
    /// The assumed fraction of answers that may be wrong in collusion, in parts per million.
    pub faulty_ppm: u32,
    /// The tolerated fraction of wrong values, in parts per 10^12.
    pub error_ppt: u64,
}

const MILLION: u128 = 1_000_000;
/// Probability 1 in fixed point.
const CERTAINTY: u128 = MILLION * MILLION * MILLION;

impl Adaptive {
    pub const DEFAULT: Self = Self { faulty_ppm: 350_000, error_ppt: 1_000_000 };

    /// Returns the number of workers that check the answer of a worker without a track record: the least c
    /// with 1 - π^c >= π / (π + 0.9 ε), where π is the faulty fraction and ε the tolerated error. All
    /// rounding is towards more checkers.
    #[must_use]
    pub fn checkers(self) -> u32 {
        const CHECKERS_MAX: u32 = 64;
        let share = u128::from(self.faulty_ppm).clamp(1, MILLION);
        let faulty = share * MILLION * 10;
        let caught =
            (faulty * (CERTAINTY / MILLION)).div_ceil(faulty + 9 * u128::from(self.error_ppt)) * MILLION;
        let all_faulty = |checkers| (0..checkers).fold(CERTAINTY, |all, _| (all * share).div_ceil(MILLION));
        (1..CHECKERS_MAX).find(|checkers| CERTAINTY - all_faulty(*checkers) >= caught).unwrap_or(CHECKERS_MAX)
    }

    /// Returns the least lead for which (π / (1 - π))^lead is at most a tenth of the tolerated error. If each
    /// worker is faulty with probability π, this expression bounds the probability that the side that trails
    /// by `lead` ballots is right (gambler's ruin).
    fn lead(self) -> u32 {
        const LEAD_MAX: u32 = 256;
        let faulty = u128::from(self.faulty_ppm);
        let honest = MILLION.saturating_sub(faulty).max(1);
        let bound = u128::from(self.error_ppt) * MILLION / 10;
        let mut odds = CERTAINTY;
        let mut lead = 0;
        while odds > bound && lead < LEAD_MAX {
            odds = odds.saturating_mul(faulty).div_ceil(honest);
            lead += 1;
        }
        lead
    }
}

/// These three constants name retired `--json` fields, which are printed with empty values because scripts
/// may read them. The fields belong to a job's result, `bench agreement` and a `simulate` campaign,
/// respectively.
pub const RETIRED_RESULT_FIELD: &str = "adaptive";
pub const RETIRED_BENCH_FIELD: &str = "sealed";
pub const RETIRED_CAMPAIGN_FIELDS: [&str; 3] = ["broken_seals", "tests", "faults_located"];

/// Why a worker's engine is in quarantine. Only the first two variants are still produced.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum QuarantineReason {
    /// The worker signed two different ballots for one replica. This fault belongs to the key, so it affects
    /// all of the worker's engines.
    Equivocated,
    /// This many consecutive answers differed from the accepted ones.
    WrongInARow(u32),
    ErrorRate {
        wrong: u64,
        answers: u64,
    },
    BrokeSeal,
    Lasting(FaultyTerms),
    Kind {
        worker: NodeId,
        #[serde(rename = "stretch")]
        terms: FaultyTerms,
    },
}

impl fmt::Display for QuarantineReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Equivocated => f.write_str("it signed two different ballots for one replica"),
            Self::WrongInARow(answers) => {
                write!(f, "its last {answers} answers differ from what was accepted")
            }
            Self::ErrorRate { wrong, answers } => {
                write!(f, "{wrong} of its {answers} answers differ from what was accepted")
            }
            Self::BrokeSeal => {
                f.write_str("it revealed another ballot than the one that it had committed to")
            }
            Self::Lasting(terms) => {
                write!(
                    f,
                    "its {terms} differ from what was accepted, and came out the same when computed again"
                )
            }
            Self::Kind { worker, terms } => write!(
                f,
                "its kind of device gave a wrong value for {terms} on worker {}, and its own answer to a known task differs \
                 from what was accepted",
                worker.short()
            ),
        }
    }
}

/// The answer of an engine in quarantine to a task with a known answer. No tally counted it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tested {
    pub counted: CountedBallot,
    pub accepted: Digest,
}

impl fmt::Display for Tested {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ballot = &self.counted.ballot.ballot;
        let worker = ballot.worker.short();
        let engine = ballot.domain.engine;
        let index = ballot.replica.index;
        let how = if ballot.digest == self.accepted { "rightly" } else { "otherwise" };
        write!(f, "tested      {engine} of worker {worker} answered known task {index} {how}")
    }
}

/// The salt that opened the commitment to a sealed ballot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Salt(#[serde(with = "crate::hexadecimal")] pub [u8; 32]);

/// A revealed ballot that did not match its worker's commitment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BrokenSeal {
    pub ballot: SignedBallot,
    pub salt: Salt,
    pub commitment: Digest,
}

impl fmt::Display for BrokenSeal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ballot = &self.ballot.ballot;
        let job = ballot.replica.job;
        let index = ballot.replica.index;
        let worker = ballot.worker.short();
        let commitment = self.commitment.short();
        write!(f, "seal broken job {job} task {index}: worker {worker} had committed to {commitment}")
    }
}

/// The terms `from <= k < to` of the series with index `tree`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct TermRange {
    pub tree: u32,
    pub from: u64,
    pub to: u64,
}

/// A range of terms in a formula that consists of `trees` series.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct FaultyTerms {
    pub formula: Formula,
    #[serde(rename = "place")]
    pub range: TermRange,
    pub trees: u32,
}

impl fmt::Display for FaultyTerms {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let TermRange { tree, from, to } = self.range;
        write!(f, "terms {} to {}", with_commas(from), with_commas(to.saturating_sub(1)))?;
        if self.trees > 1 {
            write!(f, " of series {} of {}", u64::from(tree) + 1, self.trees)?;
        }
        write!(f, " by {}", self.formula)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FaultClass {
    Transient,
    Deterministic,
    Dishonest,
    Unanswered,
}

/// Where a dissenter's computation diverged from a winner's.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum FaultLocation {
    Node {
        #[serde(rename = "place")]
        range: TermRange,
        trees: u32,
        digests: [Digest; 2],
    },
    AfterTheSeries,
    Unknown,
}

/// The fault of a worker that was outvoted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LocatedFault {
    pub worker: NodeId,
    pub domain: FailureDomain,
    pub job: JobId,
    pub index: u64,
    pub task: TaskId,
    pub accepted: Digest,
    pub winner: NodeId,
    #[serde(rename = "parting")]
    pub location: FaultLocation,
    pub class: Option<FaultClass>,
    pub rounds: u32,
    pub bytes: u64,
    pub alike: Vec<NodeId>,
}

impl fmt::Display for LocatedFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { worker, domain, job, index, winner, location, class, rounds, bytes, .. } = self;
        let range = match *location {
            FaultLocation::Node { range, trees, digests: [right, wrong] } => {
                let terms = FaultyTerms { formula: domain.formula, range, trees };
                format!("{terms}, {} and {}", wrong.short(), right.short())
            }
            FaultLocation::AfterTheSeries => format!("after the series of {}", domain.formula),
            FaultLocation::Unknown => "nowhere, as the two cannot be compared".to_owned(),
        };
        let class = class.map_or("", |class| match class {
            FaultClass::Transient => "transient; ",
            FaultClass::Deterministic => "deterministic; ",
            FaultClass::Dishonest => "dishonest; ",
            FaultClass::Unanswered => "unanswered; ",
        });
        let worker = worker.short();
        let winner = winner.short();
        let engine = domain.engine;
        write!(
            f,
            "located     job {job} task {index}: {engine} of worker {worker} and worker {winner} part at {range} ({class}{rounds} \
             questions, {bytes} bytes)"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lead_matches_the_closed_form() {
        // ln(10^7) / ln(99) = 3.5 and ln(10^7) / ln(65 / 35) = 26.04.
        let small = Adaptive { faulty_ppm: 10_000, error_ppt: 1_000_000 };
        assert_eq!((small.lead(), Adaptive::DEFAULT.lead()), (4, 27));
    }
}
