//! Describes what a task needs of a worker, by name and version. A worker lists what it has in its hello, and is
//! leased only tasks whose needs it meets.

use wire::capability::Capabilities;

/// Something that not every worker can do, because it is too old or was not started for it.
#[derive(Debug, PartialEq, Eq)]
pub struct Capability {
    /// The name on the wire. It also completes the sentence "the worker is too old for its …".
    pub name: &'static str,
    /// The newest version that this release has. A version includes all earlier ones.
    pub newest: u32,
    /// `None` if every worker of this release has the capability.
    pub switch: Option<&'static Switch>,
}

/// The flag with which a worker's owner enables a capability.
#[derive(Debug, PartialEq, Eq)]
pub struct Switch {
    pub flag: &'static str,
    /// Completes the sentence "the task waits for a worker that …".
    pub effect: &'static str,
}

/// Lets a worker start sandboxes, in which users' code runs.
pub static SANDBOX: Switch = Switch { flag: "--programs", effect: "runs programs" };

impl Capability {
    /// Returns the need for at least `version` of this capability.
    #[must_use]
    pub const fn at_least(&'static self, version: u32) -> Need {
        Need { capability: self, version }
    }
}

/// A capability that a task needs, with its least version.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Need {
    pub capability: &'static Capability,
    pub version: u32,
}

impl Need {
    /// Returns whether only a worker with this switch can meet the need.
    #[must_use]
    pub fn is_behind(self, switch: &Switch) -> bool {
        self.capability.switch == Some(switch)
    }

    /// Returns why a worker with these capabilities cannot meet the need, or `None` if it can.
    #[must_use]
    pub fn lack(self, worker: &Capabilities) -> Option<Lack> {
        match (worker.version(self.capability.name), self.capability.switch) {
            (version, _) if version >= self.version => None,
            (0, Some(switch)) => Some(Lack::SwitchedOff(switch)),
            _ => Some(Lack::TooOld(self.capability)),
        }
    }
}

/// Why a worker does not meet a [`Need`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Lack {
    TooOld(&'static Capability),
    SwitchedOff(&'static Switch),
}
