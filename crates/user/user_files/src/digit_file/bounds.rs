//! Describes where the digits of a number begin and end.

use job::claims::Radix;

use super::{likeness::NumberLead, numbering::LineNumbering};

/// A number in the line at the cursor.
pub(super) struct NumberAhead {
    /// The byte of the line at which it begins.
    pub(super) begins: usize,
    /// The byte at which its digits start, after any point.
    pub(super) at: usize,
    pub(super) lead: NumberLead,
    pub(super) radix: Radix,
    pub(super) has_label: bool,
    /// Whether a point or the first digits show that it is a number.
    pub(super) is_convincing: bool,
    pub(super) numbering: Option<LineNumbering>,
}

/// Where the digits of a number have ended.
#[derive(Clone, Copy)]
pub(super) enum NumberEnd {
    /// What follows is known to be no part of the number.
    Closed,
    /// The rest of the line must close the number. It may touch the last digit.
    InLine { is_glued: bool },
    /// Any text may follow.
    BeforeText { is_glued: bool },
}
