//! Describes what a trial finds out about the points of a scan that a card would hand back.

use expression::Scan;

/// Tries the first positions of a scan. Only the evaluator can, so its caller passes this function in.
pub type CardTrial = fn(&Scan, u128) -> Option<CardLimit>;

/// What keeps points of a scan from a card.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CardLimit {
    pub extent: CardExtent,
    /// The words that follow `since`.
    pub cause: String,
}

/// How much of a scan a card computes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum CardExtent {
    Nothing,
    /// Too little for a promise.
    Part,
    /// The cores evaluate the points, and a card may compute their long powers.
    LongPowers,
    Most,
}
