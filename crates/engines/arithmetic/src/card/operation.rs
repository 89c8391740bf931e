//! Defines what a card does with long integers.
//!
//! A card's memory is an array of 32-bit words. A number is a run of them, least significant first, in two's complement.
//! Every result is taken modulo its width, and may overwrite the words up to the next multiple of four.

use std::{fmt::Debug, ops::Range};

/// The words that [`CardOperation::Summary`] writes for each stretch.
pub const SUMMARY_WORDS: u32 = 5;

/// Where the numbers of a batch lie.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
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
#[derive(Debug, Clone)]
pub struct ProductSum {
    pub result: CardSpan,
    /// The indices of the factors of each product.
    pub pairs: Vec<[usize; 2]>,
}

/// Turns x into `floor((x mod 2^cut) 2^shift)`, or its negation.
#[derive(Debug, Clone, Copy, Default)]
pub struct AddendShape {
    pub cut: Option<u64>,
    pub shift: i64,
    pub is_negated: bool,
}

#[derive(Debug, Clone, Copy)]
pub struct SummaryPlan {
    pub stretch_words: u32,
    /// Odd, and below 2^63.
    pub modulus: u64,
}

#[derive(Debug, Clone)]
pub enum CardOperation {
    Write {
        address: u32,
        words: Vec<u32>,
    },
    /// Up to three results with equal counts, from up to six factors.
    Products {
        factors: Vec<CardSpan>,
        sums: Vec<ProductSum>,
    },
    /// The sum of one or two addends.
    Sum {
        addends: Vec<(CardSpan, AddendShape)>,
        result: CardSpan,
    },
    /// Number j of the result is the value at j. The coefficients begin with the constant term.
    Polynomial {
        coefficients: CardSpan,
        result: CardSpan,
    },
    /// The first decimals of fractions, nine to a word, the highest first. A fraction has no sign, and its point is
    /// above its last word. It is destroyed.
    Decimals {
        fractions: CardSpan,
        result: CardSpan,
    },
    /// Describes each stretch of one number, or of its complement if it is negative: all ones for that case or else 0,
    /// the length without leading zeros, the top word, and in two words the residue of the words below the top one.
    Summary {
        number: CardSpan,
        plan: SummaryPlan,
        result: CardSpan,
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

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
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

    /// Tells the card's owner of a first wrong result, which the card then computes again.
    fn warn(&mut self) {}

    /// Tells the card's owner that its results cannot be trusted.
    fn reject(&mut self);
}
