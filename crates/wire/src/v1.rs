//! What earlier versions wrote and this one does not: ways to vote that are retired, as they stand in old job files, ledgers,
//! ballots and certificates.
//!
//! Old ledgers and certificates are read and verified with these types. A new job with such keys runs as an ordinary vote, which
//! takes two numbers from here: [`Adaptive::checkers`] and [`RetiredPolicy::lead`].
//!
//! - *Adaptive replication* let one worker answer, and drew by lot how many others checked that.
//! - *Sealed ballots* were committed to before any of them was revealed.
//! - *Located faults* named the terms of a series at which a dissenter's computation had gone wrong.
//! - *Tests* were tasks with known answers, given to engines in quarantine.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{
    ballot::{CountedBallot, SignedBallot},
    digest::Digest,
    domain::FailureDomain,
    formula::Formula,
    grouped::grouped,
    identity::NodeId,
    names::{JobId, TaskId},
};

/// ALPN of the wire protocol `quorate/1`. Connections of such programs are taken, and their hello is answered with the version to
/// install.
pub const ALPN: &[u8] = b"quorate/1";

/// The warning for `sealed = true` and `--sealed`.
pub const SEALED_WARNING: &str =
    "sealed ballots are retired: this is an ordinary vote, in which no worker sees another's ballot";

/// The keys of `[policy]` that make a [`RetiredPolicy`].
pub const RETIRED_KEYS: [&str; 4] = ["sealed", "adaptive", "error", "faulty"];

/// What an old job asks for in its policy beside what there is today.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RetiredPolicy {
    pub sealed: bool,
    pub adaptive: Option<Adaptive>,
}

impl RetiredPolicy {
    /// What the `[policy]` of an old job asks for: `is_on` says which keys are, and `parts` reads a number in parts of a whole.
    pub fn recorded(is_on: impl Fn(&str) -> bool, parts: impl Fn(&str, f64) -> Option<u64>) -> Self {
        let Adaptive { faulty_ppm, error_ppt } = Adaptive::DEFAULT;
        let adaptive = Adaptive {
            faulty_ppm: parts("faulty", 1e6).and_then(|ppm| ppm.try_into().ok()).unwrap_or(faulty_ppm),
            error_ppt: parts("error", 1e12).unwrap_or(error_ppt),
        };
        Self { sealed: is_on("sealed"), adaptive: is_on("adaptive").then_some(adaptive) }
    }

    /// By how many ballots what was accepted must lead all others, where there are others.
    #[must_use]
    pub fn lead(&self) -> Option<u32> {
        self.adaptive.map(Adaptive::lead)
    }
}

/// The bounds that adaptive replication was to keep.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Adaptive {
    /// The share of answers that may lie together, in parts per million.
    pub faulty_ppm: u32,
    /// The share of wrong values, in parts per million million.
    pub error_ppt: u64,
}

const MILLION: u128 = 1_000_000;
/// A probability of one.
const WHOLE: u128 = MILLION * MILLION * MILLION;

impl Adaptive {
    pub const DEFAULT: Self = Self { faulty_ppm: 350_000, error_ppt: 1_000_000 };

    /// How many others checked the answer of a worker without a record: the least c with 1 - π^c >= π / (π + 0.9 ε), where π is
    /// the faulty share and ε the error. Every rounding is towards more checkers.
    #[must_use]
    pub fn checkers(self) -> u32 {
        const CHECKERS_MAX: u32 = 64;
        let share = u128::from(self.faulty_ppm).clamp(1, MILLION);
        let faulty = share * MILLION * 10;
        let caught = (faulty * (WHOLE / MILLION)).div_ceil(faulty + 9 * u128::from(self.error_ppt)) * MILLION;
        let all_faulty = |checkers| (0..checkers).fold(WHOLE, |all, _| (all * share).div_ceil(MILLION));
        (1..CHECKERS_MAX).find(|checkers| WHOLE - all_faulty(*checkers) >= caught).unwrap_or(CHECKERS_MAX)
    }

    /// The smaller of two sides with a difference of `lead` ballots is right with a probability of at most (π / (1 - π))^lead
    /// (the gambler's ruin), where each worker is faulty with a probability of π. That is to be below a tenth of the error.
    fn lead(self) -> u32 {
        const LEAD_MAX: u32 = 256;
        let faulty = u128::from(self.faulty_ppm);
        let honest = MILLION.saturating_sub(faulty).max(1);
        let bound = u128::from(self.error_ppt) * MILLION / 10;
        let (mut odds, mut lead) = (WHOLE, 0);
        while odds > bound && lead < LEAD_MAX {
            odds = odds.saturating_mul(faulty).div_ceil(honest);
            lead += 1;
        }
        lead
    }
}

/// Fields that commands print with `--json`, as scripts may read them, and in which there is nothing any more: of the result of a
/// job, of `bench agreement`, and of a campaign of `simulate`.
pub const RETIRED_RESULT: &str = "adaptive";
pub const RETIRED_TERM: &str = "sealed";
pub const RETIRED_COUNTS: [&str; 3] = ["broken_seals", "tests", "faults_located"];

/// Why an engine of a worker is in quarantine. Only the first two are given today.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum QuarantineReason {
    /// It signed two different ballots for one replica. This is about the key, so about every engine behind it.
    Equivocated,
    /// So many answers, one after the other, differ from what was accepted.
    WrongInARow(u32),
    ErrorRate {
        wrong: u64,
        answers: u64,
    },
    BrokeSeal,
    Lasting(Stretch),
    Kind {
        worker: NodeId,
        stretch: Stretch,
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
            Self::Lasting(stretch) => {
                write!(
                    f,
                    "its {stretch} differ from what was accepted, and came out the same when computed again"
                )
            }
            Self::Kind { worker, stretch } => write!(
                f,
                "its kind of device gave a wrong value for {stretch} on worker {}, and its own answer to a known task differs \
                 from what was accepted",
                worker.short()
            ),
        }
    }
}

/// What an engine in quarantine answered to a task whose answer was known. It counted in no tally.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tested {
    pub counted: CountedBallot,
    pub accepted: Digest,
}

impl fmt::Display for Tested {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ballot = &self.counted.ballot.ballot;
        let (worker, engine, index) = (ballot.worker.short(), ballot.domain.engine, ballot.replica.index);
        let how = if ballot.digest == self.accepted { "rightly" } else { "otherwise" };
        write!(f, "tested      {engine} of worker {worker} answered known task {index} {how}")
    }
}

/// What opened a commitment, and the commitment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Salt(#[serde(with = "crate::hexadecimal")] pub [u8; 32]);

/// A ballot that was not what its worker had committed to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BrokenSeal {
    pub ballot: SignedBallot,
    pub salt: Salt,
    pub commitment: Digest,
}

impl fmt::Display for BrokenSeal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ballot = &self.ballot.ballot;
        let (job, index) = (ballot.replica.job, ballot.replica.index);
        let (worker, commitment) = (ballot.worker.short(), self.commitment.short());
        write!(f, "seal broken job {job} task {index}: worker {worker} had committed to {commitment}")
    }
}

/// The terms `from <= k < to` of a series.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct TracePlace {
    pub tree: u32,
    pub from: u64,
    pub to: u64,
}

/// Some terms of a formula of so many series.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Stretch {
    pub formula: Formula,
    pub place: TracePlace,
    pub trees: u32,
}

impl fmt::Display for Stretch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let TracePlace { tree, from, to } = self.place;
        write!(f, "terms {} to {}", grouped(from), grouped(to.saturating_sub(1)))?;
        if self.trees > 1 {
            write!(f, " of series {} of {}", u64::from(tree) + 1, self.trees)?;
        }
        write!(f, " by {}", self.formula)
    }
}

/// What kind of fault it was.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FaultClass {
    Transient,
    Deterministic,
    Dishonest,
    Unanswered,
}

/// Where the computations of a dissenter and of a winner part.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Parting {
    Node { place: TracePlace, trees: u32, digests: [Digest; 2] },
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
    pub parting: Parting,
    pub class: Option<FaultClass>,
    pub rounds: u32,
    pub bytes: u64,
    pub alike: Vec<NodeId>,
}

impl fmt::Display for LocatedFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { worker, domain, job, index, winner, parting, class, rounds, bytes, .. } = self;
        let place = match *parting {
            Parting::Node { place, trees, digests: [right, wrong] } => {
                let stretch = Stretch { formula: domain.formula, place, trees };
                format!("{stretch}, {} and {}", wrong.short(), right.short())
            }
            Parting::AfterTheSeries => format!("after the series of {}", domain.formula),
            Parting::Unknown => "nowhere, as the two cannot be compared".to_owned(),
        };
        let class = class.map_or("", |class| match class {
            FaultClass::Transient => "transient; ",
            FaultClass::Deterministic => "deterministic; ",
            FaultClass::Dishonest => "dishonest; ",
            FaultClass::Unanswered => "unanswered; ",
        });
        let (worker, winner, engine) = (worker.short(), winner.short(), domain.engine);
        write!(
            f,
            "located     job {job} task {index}: {engine} of worker {worker} and worker {winner} part at {place} ({class}{rounds} \
             questions, {bytes} bytes)"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lead_is_what_logarithms_say() {
        // ln(10^7) / ln(99) = 3.5 and ln(10^7) / ln(65 / 35) = 26.04.
        let small = Adaptive { faulty_ppm: 10_000, error_ppt: 1_000_000 };
        assert_eq!((small.lead(), Adaptive::DEFAULT.lead()), (4, 27));
    }
}
