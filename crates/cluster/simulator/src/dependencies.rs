//! Says which tasks of a simulated job read the outcomes of others, as folds and the stages of a chain do.

use std::ops::Range;

/// The number of stages of a chain. They run one after another, so a world has time for only a few.
const STAGES: u64 = 4;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Dependencies {
    None,
    /// Each of the last tasks reads the task before it.
    Chain,
    /// Two tasks each fold half of the tasks before them, and the last task folds those two.
    Folds,
}

impl Dependencies {
    /// Returns the tasks whose outcomes task `index` of `count` reads.
    #[must_use]
    pub fn inputs(self, index: u64, count: u64) -> Range<u64> {
        let runs = count.saturating_sub(3);
        match self {
            Self::Chain if index + STAGES >= count => index.saturating_sub(1)..index,
            Self::Folds if runs >= 2 && index >= runs => match index - runs {
                0 => 0..runs / 2,
                1 => runs / 2..runs,
                _ => runs..index,
            },
            _ => 0..0,
        }
    }

    /// Returns the number of leading tasks that must be decided before task `index` of `count` starts. Both folds of
    /// the first level wait for all runs.
    #[must_use]
    pub fn prerequisites(self, index: u64, count: u64) -> u64 {
        let inputs = self.inputs(index, count);
        match self {
            Self::Folds if !inputs.is_empty() => inputs.end.max(count - 3),
            _ => inputs.end,
        }
    }
}
