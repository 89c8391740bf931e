//! Defines what `quorate-sandbox --traits` finds in a module without running it.

use serde::{Deserialize, Serialize};

/// The properties of a module that can make all workers agree on an unexpected output.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ModuleTraits {
    /// The stack grows down into static data, so an overflow does not trap.
    pub has_unguarded_stack: bool,
    /// `None` unless the module has a `prepare`, and constructors of its own that run at the wrong time for it.
    pub constructors: Option<ConstructorOrder>,
}

/// When the constructors of a module's global objects run, relative to its `prepare`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ConstructorOrder {
    /// Before `prepare`, and again in each run.
    BeforeAndAfter,
    /// Only in each run.
    OnlyAfter,
}
