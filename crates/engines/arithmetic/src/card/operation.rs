//! Defines what a card does with long integers.
//!
//! A card's memory is an array of 32-bit words. A number is a run of them, least significant first, in two's complement.
//! Every result is taken modulo its width, and may overwrite the words up to the next multiple of four.

use std::{fmt::Debug, ops::Range, time::Duration};

use serde::{Deserialize, Serialize};

/// The most results of one operation. None of them may be its operand.
pub(super) const RESULTS_MAX: usize = 3;
/// The words that [`CardOperation::Summaries`] writes for each stretch.
pub const SUMMARY_WORDS: u32 = 5;

/// Where the numbers of a batch lie.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct CardSpan {
    pub address: u32,
    /// The distance from one number to the next. With 0, one number serves all numbers of a result.
    pub stride: u32,
    pub words: u32,
    pub count: u32,
    /// The address of a number of one word, which an operand has in place of every number from `count` on.
    pub padding: u32,
}

/// A result that is the sum of one or two products.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ProductSum {
    pub result: CardSpan,
    /// The indices of the factors of each product.
    pub pairs: Vec<[usize; 2]>,
}

/// Turns x into `floor((x mod 2^cut) 2^shift)`, or its negation.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub struct AddendShape {
    pub cut: Option<u64>,
    pub shift: i64,
    pub is_negated: bool,
}

/// A result that is the sum of one or two addends.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ShapedSum {
    pub addends: Vec<(CardSpan, AddendShape)>,
    pub result: CardSpan,
}

/// A result with its only operand.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct SpanMapping {
    pub operand: CardSpan,
    pub result: CardSpan,
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct SummaryPlan {
    pub stretch_words: u32,
    /// Odd, and below 2^63.
    pub modulus: u64,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum CardOperation {
    Write {
        address: u32,
        /// They are too many to be encoded one by one.
        #[serde(skip)]
        words: Vec<u32>,
    },
    /// Up to three results with equal counts, from up to six factors.
    Products {
        factors: Vec<CardSpan>,
        sums: Vec<ProductSum>,
    },
    Sums(Vec<ShapedSum>),
    /// Number j of a result is the value at j. Its operand has the coefficients, from the constant term on.
    Polynomials(Vec<SpanMapping>),
    /// The first decimals of fractions, nine to a word, the highest first. A fraction has no sign, and its point is
    /// above its last word. It is destroyed.
    Decimals {
        fractions: CardSpan,
        result: CardSpan,
    },
    /// Describes each stretch of a number, or of its complement if it is negative: all ones for that case or else 0,
    /// the length without leading zeros, the top word, and in two words the residue of the words below the top one.
    Summaries {
        numbers: Vec<SpanMapping>,
        plan: SummaryPlan,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum CardError {
    #[error("the numbers do not fit the card")]
    NoRoom,
    #[error("a result of the card failed its check")]
    Wrong,
    /// The card has failed, or the computation was cancelled. The numbers on the card are lost.
    #[error("the card has stopped")]
    Stopped,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CardRoom {
    pub memory_words: u32,
    /// The most words that two factors may have together.
    pub product_words: u32,
}

/// Gets the finished thousandths of a run, and returns whether to go on.
pub type CardProgress<'p> = &'p dyn Fn(u64) -> bool;

/// A card, for one computation.
pub trait LongCard: Debug + Send {
    /// Replaces the memory by one that suits products of `product_words`, or else by the largest that the card can
    /// spare. With 0 it only frees the memory.
    fn reserve(&mut self, product_words: u64) -> CardRoom;

    /// Begins operations without waiting for them. The next [`LongCard::run`] reports their progress and their failure.
    /// Returns `false`, and does nothing, if the card cannot do that now.
    fn begin(&mut self, _operations: &[CardOperation]) -> bool {
        false
    }

    /// Runs operations in order, and then returns the words at `reads`. Calls `progress` several times a second.
    ///
    /// # Errors
    /// [`CardError::Stopped`] if the card fails or `progress` says so.
    fn run(
        &mut self,
        operations: &[CardOperation],
        reads: &[Range<u32>],
        progress: CardProgress<'_>,
    ) -> Result<Vec<Vec<u32>>, CardError>;

    /// Returns how long the calls so far were on their way to the card and back. Busy cores prolong that.
    fn transit_time(&self) -> Duration {
        Duration::ZERO
    }

    /// Tells the card's owner of a first wrong result, which the card then computes again.
    fn warn(&mut self) {}

    /// Tells the card's owner that its results cannot be trusted.
    fn reject(&mut self);
}
