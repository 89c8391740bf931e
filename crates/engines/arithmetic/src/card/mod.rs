//! Holds long integers in the memory of a card.
//!
//! A [`LongBatch`] is many numbers of one width. Its products, sums and shifts only queue a [`CardOperation`], because
//! the host knows every width in advance. The queue runs when the host reads something back. A [`CardWorkspace`] owns
//! the queue and the memory of one computation, and a [`LongCard`] is the device.
//!
//! Nothing here is checked. [`crate::card_arithmetic`] builds on it, and `constants/checked_int/` checks the results.

mod batch;
mod operation;
mod workspace;

pub use batch::{BatchAddend, LongBatch, SumOfProducts, words_for_bits};
pub use operation::{
    AddendShape, CardError, CardOperation, CardProgress, CardRoom, CardSpan, LongCard, ProductSum,
    SUMMARY_WORDS, ShapedSum, SpanMapping, SummaryPlan,
};
pub use workspace::CardWorkspace;

/// The work of a product of this many bits, in the unit in which the card's share of long arithmetic is counted.
pub fn product_work(bits: u64) -> u64 {
    let words = bits / 32 + 2;
    words * u64::from(words.ilog2())
}
