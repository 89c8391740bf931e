//! Drills: ways for a worker to misbehave on purpose. The program runs them (`worker --misbehave`), so that one can watch the
//! cluster outvote and correct it, and the simulator gives them to its faulty workers.
//!
//! [`DRILLS`] lists them. A drill is an entry there: how it is written, and which [`Conduct`] it means.

use std::{fmt, str::FromStr, time::Duration};

use wire::{formula::Formula, names::TaskId};

/// What a worker does with its leases.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Conduct {
    /// Which of its outcomes are wrong.
    pub lies: Lies,
    /// Whether it takes leases and never answers.
    pub is_silent: bool,
    /// By how much later it answers.
    pub delay: Duration,
    /// Whether it casts two different ballots for each replica.
    pub equivocates: bool,
    /// Whether it calls wrong what it audits and finds right, and the other way round.
    pub inverts_audits: bool,
    /// What is broken in its machine.
    pub fault: Option<MachineFault>,
}

/// Which outcomes are wrong.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Lies {
    Never,
    Always,
    /// This share of them, chosen by the task's id.
    Sometimes(f64),
    /// Every one after so many that are right: it earns trust and then spends it.
    After(u64),
    /// Every one by this formula, in the same way in every worker that does so: a fault of the program, or of a library.
    By(Formula),
}

/// Something broken in a machine, which others see only by what comes of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MachineFault {
    /// One bit of what its GPU's kernels hand back is turned; what its CPU computes is right.
    GpuBitFlip,
    /// Its GPU is lost at the first task, as by a driver that resets it; the worker goes on with its CPU until the GPU is
    /// opened again.
    GpuLost,
    /// Its memory turns the same bit each time that a long computation merges two stretches of a series.
    Memory,
}

impl Conduct {
    /// That of whoever does what it should.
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

    /// Whether it lies about this task, computed by this formula after so many others.
    #[must_use]
    pub fn lies_about(&self, task: &TaskId, formula: Formula, others: u64) -> bool {
        match self.lies {
            Lies::Never => false,
            Lies::Always => true,
            Lies::Sometimes(share) => {
                let draw = u16::from_le_bytes([task.0.0[0], task.0.0[1]]);
                f64::from(draw) < share * 65_536.0
            }
            Lies::After(right) => others >= right,
            Lies::By(wrong) => wrong == formula,
        }
    }
}

/// A drill.
pub struct Drill {
    /// As it is written, with what stands for its argument.
    pub form: &'static str,
    /// What is said of a worker that does it.
    pub told: &'static str,
    /// With an argument that makes sense; what the simulator takes.
    pub example: &'static str,
    /// What it means with this argument; none where that is of no use. Without one it is empty.
    conduct: fn(&str) -> Option<Conduct>,
}

/// All of them.
pub const DRILLS: [Drill; 11] = [
    Drill {
        form: "wrong-always",
        told: "lies alone",
        example: "wrong-always",
        conduct: |none| none.is_empty().then_some(Conduct::lying(Lies::Always)),
    },
    Drill {
        form: "wrong-sometimes=P with P from 0 to 1",
        told: "lies sometimes",
        example: "wrong-sometimes=0.25",
        conduct: |share| {
            let share = share.parse().ok().filter(|share| (0.0..=1.0).contains(share))?;
            Some(Conduct::lying(Lies::Sometimes(share)))
        },
    },
    Drill {
        form: "wrong-after=N",
        told: "lies once it is trusted",
        example: "wrong-after=100",
        conduct: |right| Some(Conduct::lying(Lies::After(right.parse().ok()?))),
    },
    Drill {
        form: "wrong-formula=NAME",
        told: "lies by one formula",
        example: "wrong-formula=chudnovsky",
        conduct: |name| {
            let known = Formula::ALL.into_iter().find(|formula| formula.name() == name)?;
            Some(Conduct::lying(Lies::By(known)))
        },
    },
    Drill {
        form: "silent",
        told: "is silent",
        example: "silent",
        conduct: |none| none.is_empty().then_some(Conduct { is_silent: true, ..Conduct::HONEST }),
    },
    Drill {
        form: "slow=DURATION (slow=5s)",
        told: "is slow",
        example: "slow=5s",
        conduct: |delay| Some(Conduct { delay: humantime::parse_duration(delay).ok()?, ..Conduct::HONEST }),
    },
    Drill {
        form: "equivocate",
        told: "equivocates",
        example: "equivocate",
        conduct: |none| none.is_empty().then_some(Conduct { equivocates: true, ..Conduct::HONEST }),
    },
    Drill {
        form: "gpu-bit-flip",
        told: "has a GPU that turns a bit",
        example: "gpu-bit-flip",
        conduct: |none| none.is_empty().then_some(Conduct::broken(MachineFault::GpuBitFlip)),
    },
    Drill {
        form: "gpu-lost",
        told: "loses its GPU",
        example: "gpu-lost",
        conduct: |none| none.is_empty().then_some(Conduct::broken(MachineFault::GpuLost)),
    },
    Drill {
        form: "lying-auditor",
        told: "audits falsely",
        example: "lying-auditor",
        conduct: |none| none.is_empty().then_some(Conduct { inverts_audits: true, ..Conduct::HONEST }),
    },
    Drill {
        form: "broken-memory",
        told: "has broken memory",
        example: "broken-memory",
        conduct: |none| none.is_empty().then_some(Conduct::broken(MachineFault::Memory)),
    },
];

impl Drill {
    fn name(&self) -> &'static str {
        self.form.split(['=', ' ']).next().unwrap_or(self.form)
    }

    /// What its example means.
    #[must_use]
    pub fn by_example(&self) -> Conduct {
        // A test holds every example to be one.
        self.example.parse::<Misbehaviour>().map_or(Conduct::HONEST, |drill| drill.conduct)
    }
}

/// How all of them are written, one after the other.
#[must_use]
pub fn forms() -> String {
    let [others @ .., last] = DRILLS.map(|drill| drill.form);
    format!("{} and {last}", others.join(", "))
}

/// A drill with its argument, as somebody asked for it.
#[derive(Debug, Clone, PartialEq)]
pub struct Misbehaviour {
    text: String,
    /// What the worker does.
    pub conduct: Conduct,
}

/// Why a text is no misbehaviour.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
#[error("`{0}` is no misbehaviour; known are {forms}", forms = forms())]
pub struct UnknownMisbehaviour(String);

/// Retired drills, each with the drill that runs in its place.
const RETIRED: [(&str, &str); 3] = [
    ("replay", "equivocate"),
    ("series-bit-flip", "wrong-always"),
    ("series-bit-flip=lasting", "wrong-always"),
];

fn replacement(text: &str) -> Option<&'static str> {
    RETIRED.into_iter().find_map(|(retired, today)| (retired == text).then_some(today))
}

impl Misbehaviour {
    /// Says which drill runs instead, if this one is retired.
    #[must_use]
    pub fn retirement_warning(&self) -> Option<String> {
        replacement(&self.text)
            .map(|today| format!("the drill `{self}` is retired: `{today}` runs in its place"))
    }
}

impl FromStr for Misbehaviour {
    type Err = UnknownMisbehaviour;

    fn from_str(text: &str) -> Result<Self, UnknownMisbehaviour> {
        let today = replacement(text).unwrap_or(text);
        let (name, argument) = today.split_once('=').unwrap_or((today, ""));
        let drill = DRILLS.into_iter().find(|drill| drill.name() == name);
        let conduct = drill.and_then(|drill| (drill.conduct)(argument));
        conduct
            .map(|conduct| Self { text: text.to_owned(), conduct })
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
    fn each_drill_is_known_by_its_example_and_does_something() {
        for drill in &DRILLS {
            let asked: Misbehaviour = drill.example.parse().expect("a known drill");
            assert_eq!(asked.to_string(), drill.example);
            assert_ne!(asked.conduct, Conduct::HONEST, "{}", drill.form);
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
            assert!(error.to_string().contains("known are wrong-always, wrong-sometimes=P"), "{error}");
        }
    }
}
