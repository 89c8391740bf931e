//! Holds the state of an evaluation's enclosures. It travels with the budget, which every operation receives.

use job::expressions::{Message, Words};

/// The methods for enclosures. They are chosen before the evaluation begins.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct EnclosureMethods {
    /// Special functions use their methods for long values. Answers do not, because their costs are versioned.
    pub(crate) allows_long_values: bool,
    /// See [`Choices::doubts_boundaries`](crate::choices::Choices::doubts_boundaries).
    pub(crate) doubts_boundaries: bool,
}

/// Records why enclosures have stayed wider than their precision.
#[derive(Debug, Default)]
pub(crate) struct Shortfalls {
    /// An enclosure has used up its share of the budget.
    pub(crate) has_run_out: bool,
    /// The cause of the first *wide* enclosure, which no precision narrows because the bound on a tail falls too slowly.
    pub(crate) wide_cause: Option<Box<Message>>,
}

impl Shortfalls {
    pub(crate) fn has_wide_value(&self) -> bool {
        self.wide_cause.is_some()
    }

    /// Blames an unsettled question on a wide enclosure, if there is one. More digits would not settle it.
    pub(crate) fn blame_wide_value(&self, message: &mut Message) {
        if let (Some(cause), Message::Words(Words::Unsettled, arguments)) = (&self.wide_cause, &*message) {
            *message = Words::TooWide.of([arguments[0].clone(), Message::clone(cause)]);
        }
    }
}
