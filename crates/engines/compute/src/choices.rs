//! Says what each version of the sandbox rules does. No other module of this crate chooses by a version.

/// When a worker calls the export `prepare` of a compiled program.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PreparationRule {
    /// As a step of the chain of preparations, which scripts also use.
    Chained,
    WithinRunLimits,
    Never,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct SandboxChoices {
    pub(crate) preparation: PreparationRule,
    /// Whether a run may write files, which take memory.
    pub(crate) has_scratch: bool,
}

impl SandboxChoices {
    pub(crate) fn of(rules: u32) -> Self {
        let preparation = match rules {
            ..=1 => PreparationRule::Never,
            2 => PreparationRule::WithinRunLimits,
            3.. => PreparationRule::Chained,
        };
        Self { preparation, has_scratch: rules >= 3 }
    }
}
