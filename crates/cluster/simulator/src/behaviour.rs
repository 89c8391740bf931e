//! Lists the behaviours of simulated workers: the honest one, and the faults that the vote must survive. Some
//! faults are drills, which real workers can also run. The others would require a purpose-built malicious
//! worker.

use std::sync::LazyLock;

use job::drill::{DRILLS, Drill, DrillBehaviour};

/// The behaviour of each drill, in the order of `DRILLS`. Cached because every world looks it up frequently.
static DRILL_BEHAVIOURS: LazyLock<Vec<DrillBehaviour>> =
    LazyLock::new(|| DRILLS.iter().map(Drill::example_behaviour).collect());

/// What a worker does with its leases.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Behaviour {
    /// Computes correctly, but may still crash, stall or be partitioned.
    Honest,
    /// Runs the drill at this index of [`DRILLS`].
    Drill(usize),
    /// Votes for the same wrong digest as all other workers of this kind.
    LiesTogether,
    /// Renews its leases forever and never answers.
    Pretends,
    /// Waits for another worker's ballot and copies its digest.
    Copies,
    /// Computes correctly, but also resends old ballots, both its own and those of other workers.
    Replays,
    /// Mixes wrong, duplicate and old ballots, and ballots for other workers' leases, into a bundle of good
    /// ones.
    Mixes,
    /// Casts wrong ballots in the name of another worker.
    Forges,
    /// Reports every replica as failed.
    Fails,
    /// Computes correctly, but never delivers an outcome.
    Withholds,
}

impl Behaviour {
    /// All faulty behaviours. Drills that inject a fault into the computation are omitted, because other
    /// behaviours have the same visible effects.
    #[must_use]
    pub fn faulty() -> Vec<Self> {
        let attacks = [
            Self::LiesTogether,
            Self::Pretends,
            Self::Copies,
            Self::Replays,
            Self::Mixes,
            Self::Forges,
            Self::Fails,
            Self::Withholds,
        ];
        let is_included = |index: &usize| DRILL_BEHAVIOURS[*index].fault.is_none();
        (0..DRILLS.len()).filter(is_included).map(Self::Drill).chain(attacks).collect()
    }

    /// Returns the drill's behaviour, or `DrillBehaviour::HONEST` if this is not a drill.
    #[must_use]
    pub fn drill_behaviour(self) -> DrillBehaviour {
        match self {
            Self::Drill(index) => DRILL_BEHAVIOURS[index],
            _ => DrillBehaviour::HONEST,
        }
    }

    /// The name that reports show.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Honest => "honest",
            Self::Drill(index) => DRILLS[index].description,
            Self::LiesTogether => "lies together",
            Self::Pretends => "pretends to work",
            Self::Copies => "copies",
            Self::Replays => "replays",
            Self::Mixes => "mixes good and bad",
            Self::Forges => "forges",
            Self::Fails => "fails",
            Self::Withholds => "withholds outcomes",
        }
    }

    /// Returns whether the behaviour counts towards the number of faulty workers.
    #[must_use]
    pub fn is_faulty(self) -> bool {
        self != Self::Honest
    }
}

/// How a worker behaves as an auditor.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum AuditorBehaviour {
    Honest,
    PassesAll,
    RejectsAll,
    /// Passes wrong outcomes and rejects correct ones.
    Inverts,
    /// Casts both a pass and a rejection.
    Equivocates,
}

impl AuditorBehaviour {
    pub const ALL: [Self; 5] =
        [Self::Honest, Self::PassesAll, Self::RejectsAll, Self::Inverts, Self::Equivocates];
}

/// What a worker delivers when its outcome is audited.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ProverBehaviour {
    /// Its outcome with a valid proof.
    Honest,
    /// Its outcome, with an invalid proof if a proof is required.
    GivesBadProof,
    Withholds,
}

impl ProverBehaviour {
    pub const ALL: [Self; 3] = [Self::Honest, Self::GivesBadProof, Self::Withholds];
}
