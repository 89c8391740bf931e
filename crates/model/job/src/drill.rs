//! Defines drills, in which a worker misbehaves on purpose. `worker --misbehave` runs one to show how the
//! cluster outvotes and corrects a worker. The simulator uses them for its faulty workers.
//!
//! Each entry of [`DRILLS`] gives a drill's syntax and the [`DrillBehaviour`] it selects.

mod history;
mod planted;

use std::{fmt, str::FromStr, time::Duration};

pub use planted::{PlantedFault, PlantedSite, PlantedTrigger};
use wire::{formula::Formula, ids::TaskId};

/// How a worker handles its leases.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct DrillBehaviour {
    pub lies: Lies,
    /// Whether the worker accepts leases but never returns a ballot.
    pub is_silent: bool,
    /// The delay before each ballot.
    pub delay: Duration,
    /// Whether the worker casts two different ballots for each replica.
    pub equivocates: bool,
    /// Whether the worker reports the opposite of each audit result.
    pub inverts_audits: bool,
    pub fault: Option<MachineFault>,
}

/// Selects the outcomes that a worker falsifies.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Lies {
    Never,
    Always,
    /// This fraction of the outcomes, chosen by task id.
    Sometimes(f64),
    /// Every outcome after this number of correct ones, so the worker first gains trust.
    After(u64),
    /// Every outcome of this formula, identically on all workers with this drill. Models a bug in the worker
    /// or a library.
    WithFormula(Formula),
}

/// A simulated fault of the hardware or the program, visible to other nodes only through its effects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MachineFault {
    /// One bit of the GPU kernels' output is flipped. CPU results are correct.
    GpuBitFlip,
    /// The GPU is lost at the first task, as in a driver reset. The worker continues on the CPU until the GPU
    /// is reopened.
    GpuLost,
    /// The same bit flips whenever a long computation merges two segments of a series.
    Memory,
    /// One core or card is faulty.
    Planted(PlantedFault),
    /// The rewrite of running sums adds two terms too many. Only the reference evaluator shows it.
    Slip,
}

impl DrillBehaviour {
    pub const HONEST: Self = Self {
        lies: Lies::Never,
        is_silent: false,
        delay: Duration::ZERO,
        equivocates: false,
        inverts_audits: false,
        fault: None,
    };

    const fn lying(lies: Lies) -> Self {
        Self { lies, ..Self::HONEST }
    }

    const fn broken(fault: MachineFault) -> Self {
        Self { fault: Some(fault), ..Self::HONEST }
    }

    #[must_use]
    pub fn planted(&self) -> Option<PlantedFault> {
        if let Some(MachineFault::Planted(fault)) = self.fault { Some(fault) } else { None }
    }

    /// Returns whether the worker falsifies the outcome of `task`. `earlier` is the number of tasks that the
    /// worker computed before this one.
    #[must_use]
    pub fn lies_about(&self, task: &TaskId, formula: Formula, earlier: u64) -> bool {
        match self.lies {
            Lies::Never => false,
            Lies::Always => true,
            Lies::Sometimes(share) => {
                let draw = u16::from_le_bytes([task.0.0[0], task.0.0[1]]);
                f64::from(draw) < share * 65_536.0
            }
            Lies::After(correct) => earlier >= correct,
            Lies::WithFormula(faulty) => faulty == formula,
        }
    }
}

pub struct Drill {
    /// The syntax, with a placeholder for the argument.
    pub form: &'static str,
    /// Describes a worker that runs the drill, such as "is slow".
    pub description: &'static str,
    /// A valid example, which the simulator uses.
    pub example: &'static str,
    /// Parses the argument, which is empty if omitted. Returns `None` if it is invalid.
    parse: fn(&str) -> Option<DrillBehaviour>,
}

pub const DRILLS: [Drill; 13] = [
    Drill {
        form: "wrong-always",
        description: "lies alone",
        example: "wrong-always",
        parse: |none| none.is_empty().then_some(DrillBehaviour::lying(Lies::Always)),
    },
    Drill {
        form: "wrong-sometimes=P with P from 0 to 1",
        description: "lies sometimes",
        example: "wrong-sometimes=0.25",
        parse: |share| {
            let share = share.parse().ok().filter(|share| (0.0..=1.0).contains(share))?;
            Some(DrillBehaviour::lying(Lies::Sometimes(share)))
        },
    },
    Drill {
        form: "wrong-after=N",
        description: "lies once it is trusted",
        example: "wrong-after=100",
        parse: |right| Some(DrillBehaviour::lying(Lies::After(right.parse().ok()?))),
    },
    Drill {
        form: "wrong-formula=NAME",
        description: "lies by one formula",
        example: "wrong-formula=chudnovsky",
        parse: |name| {
            let known = Formula::ALL.into_iter().find(|formula| formula.name() == name)?;
            Some(DrillBehaviour::lying(Lies::WithFormula(known)))
        },
    },
    Drill {
        form: "silent",
        description: "is silent",
        example: "silent",
        parse: |none| none.is_empty().then_some(DrillBehaviour { is_silent: true, ..DrillBehaviour::HONEST }),
    },
    Drill {
        form: "slow=DURATION (slow=5s)",
        description: "is slow",
        example: "slow=5s",
        parse: |delay| {
            Some(DrillBehaviour { delay: humantime::parse_duration(delay).ok()?, ..DrillBehaviour::HONEST })
        },
    },
    Drill {
        form: "equivocate",
        description: "equivocates",
        example: "equivocate",
        parse: |none| {
            none.is_empty().then_some(DrillBehaviour { equivocates: true, ..DrillBehaviour::HONEST })
        },
    },
    Drill {
        form: "gpu-bit-flip",
        description: "has a GPU that flips a bit",
        example: "gpu-bit-flip",
        parse: |none| none.is_empty().then_some(DrillBehaviour::broken(MachineFault::GpuBitFlip)),
    },
    Drill {
        form: "gpu-lost",
        description: "loses its GPU",
        example: "gpu-lost",
        parse: |none| none.is_empty().then_some(DrillBehaviour::broken(MachineFault::GpuLost)),
    },
    Drill {
        form: "lying-auditor",
        description: "audits falsely",
        example: "lying-auditor",
        parse: |none| {
            none.is_empty().then_some(DrillBehaviour { inverts_audits: true, ..DrillBehaviour::HONEST })
        },
    },
    Drill {
        form: "broken-memory",
        description: "has broken memory",
        example: "broken-memory",
        parse: |none| none.is_empty().then_some(DrillBehaviour::broken(MachineFault::Memory)),
    },
    Drill {
        form: "wrong-rewrite",
        description: "has a slip in a rewrite",
        example: "wrong-rewrite",
        parse: |none| none.is_empty().then_some(DrillBehaviour::broken(MachineFault::Slip)),
    },
    Drill {
        form: "faulty-unit=UNIT,OPTIONS (faulty-unit=core1,lane=3,once-in=1000000)",
        description: "has a faulty core",
        example: "faulty-unit=core0,tasks=10",
        parse: |fault| Some(DrillBehaviour::broken(MachineFault::Planted(PlantedFault::parse(fault)?))),
    },
];

impl Drill {
    fn name(&self) -> &'static str {
        self.form.split(['=', ' ']).next().unwrap_or(self.form)
    }

    /// Returns the behaviour that `example` selects.
    #[must_use]
    pub fn example_behaviour(&self) -> DrillBehaviour {
        // A test checks that every example parses.
        self.example.parse::<Misbehaviour>().map_or(DrillBehaviour::HONEST, |drill| drill.behaviour)
    }
}

/// Lists the syntax of all drills, for messages.
#[must_use]
pub fn forms() -> String {
    let [earlier @ .., last] = DRILLS.map(|drill| drill.form);
    format!("{} and {last}", earlier.join(", "))
}

/// A parsed drill with its argument.
#[derive(Debug, Clone, PartialEq)]
pub struct Misbehaviour {
    text: String,
    pub behaviour: DrillBehaviour,
}

#[derive(Debug, thiserror::Error, PartialEq, Eq)]
#[error("`{0}` is not a drill; the drills are {forms}", forms = forms())]
pub struct UnknownMisbehaviour(String);

impl FromStr for Misbehaviour {
    type Err = UnknownMisbehaviour;

    fn from_str(text: &str) -> Result<Self, UnknownMisbehaviour> {
        let current = history::replacement(text).unwrap_or(text);
        let (name, argument) = current.split_once('=').unwrap_or((current, ""));
        let drill = DRILLS.into_iter().find(|drill| drill.name() == name);
        let behaviour = drill.and_then(|drill| (drill.parse)(argument));
        behaviour
            .map(|behaviour| Self { text: text.to_owned(), behaviour })
            .ok_or_else(|| UnknownMisbehaviour(text.to_owned()))
    }
}

impl fmt::Display for Misbehaviour {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_example_parses_and_misbehaves() {
        for drill in &DRILLS {
            let parsed: Misbehaviour = drill.example.parse().expect("a known drill");
            assert_eq!(parsed.to_string(), drill.example);
            assert_ne!(parsed.behaviour, DrillBehaviour::HONEST, "{}", drill.form);
        }
    }

    #[test]
    fn an_unknown_drill_is_refused_with_the_known_ones() {
        for text in [
            "lazy",
            "wrong-formula=lazy",
            "wrong-sometimes=2",
            "wrong-after=soon",
            "slow=soon",
            "wrong-sometimes",
            "silent=5",
        ] {
            let error = text.parse::<Misbehaviour>().expect_err("no such drill");
            assert!(error.to_string().contains("the drills are wrong-always, wrong-sometimes=P"), "{error}");
        }
    }
}
