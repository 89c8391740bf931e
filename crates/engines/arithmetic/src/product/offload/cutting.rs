//! Multiplies factors whose product exceeds a card's buffers, by cutting them into pieces.
//!
//! The pieces are the digits of a schoolbook multiplication. The card sums each column of products with the carry of the
//! one before, and returns only its lowest digit. So the host copies the factors and the product once, unless the card's
//! memory holds only some of the shorter factor's pieces at a time.

use std::collections::VecDeque;

use rug::{Integer, integer::Order};

use super::{card_words, upload};
use crate::{
    card::{CardError, CardProgress, CardRoom, CardWorkspace, LongBatch, SumOfProducts},
    control::Control,
    product::{Addend, MulBackend, limbs::signed, sum},
};

/// The shorter factor has at most this many pieces. The card's work grows by that factor, so beyond it the CPU is faster.
const PIECES_MAX: usize = 8;
/// A column, a product and their sum take the memory of three products, and one more is left for gaps.
const WORKING_PRODUCTS: u32 = 4;

/// How the factors of one product are cut.
pub(super) struct ProductCuts {
    piece_words: usize,
    /// The card holds this many pieces of each factor at a time.
    held_pieces: usize,
}

impl ProductCuts {
    /// Returns `None` if the CPU should multiply. `words_min` limbs of each factor are worth copying to the card.
    pub(super) fn new(room: CardRoom, shorter_words: usize, words_min: usize) -> Option<Self> {
        let both_words: usize =
            (u64::from(room.product_words).checked_sub(card_words(0))? / 2).try_into().ok()?;
        let half = both_words / 2;
        // A short factor stays whole, and leaves more room for the pieces of the other.
        let piece_words = if shorter_words < half { both_words - shorter_words } else { half };
        let held_pieces = (room.memory_words / room.product_words).checked_sub(WORKING_PRODUCTS)? as usize;
        let pays = half >= words_min && shorter_words <= PIECES_MAX * half;
        (pays && held_pieces > 0).then_some(Self { piece_words, held_pieces })
    }

    /// Multiplies by a `short` factor whose pieces the card can hold all at once.
    fn product(
        &self,
        workspace: &CardWorkspace,
        long: &[u64],
        short: &[u64],
        progress: CardProgress<'_>,
    ) -> Result<Integer, CardError> {
        let piece_words = self.piece_words;
        let held =
            short.chunks(piece_words).map(|piece| upload(workspace, piece)).collect::<Result<Vec<_>, _>>()?;
        let column_words = card_words(piece_words + short.len().min(piece_words));
        let digit_words = 2 * piece_words as u64;
        let mut unread = long.chunks(piece_words);
        // The pieces of `long` that meet those of `held` in this column. There are none beyond its end.
        let mut window: VecDeque<Option<LongBatch>> = VecDeque::new();
        let mut column = upload(workspace, &[])?;
        let total_words = long.len() + short.len();
        let mut limbs: Vec<u64> = Vec::with_capacity(total_words);
        while limbs.len() < total_words {
            window.truncate(held.len() - 1);
            window.push_front(unread.next().map(|piece| upload(workspace, piece)).transpose()?);
            let pairs: Vec<_> =
                window.iter().zip(&held).filter_map(|(one, other)| Some([one.as_ref()?, other])).collect();
            for pairs in pairs.chunks(2) {
                // Each factor has a bit for its sign, so the sum of two products fits too.
                let words = pairs.iter().map(|[one, other]| one.words() + other.words()).max().unwrap_or(1);
                let [products] = LongBatch::sums_of_products([SumOfProducts { pairs, words }])?;
                column = LongBatch::sum(&[column.shifted(0), products.shifted(0)], column_words)?;
            }
            let count = piece_words.min(total_words - limbs.len());
            let digit = LongBatch::read_words(&[column.word_range(0..2 * count as u64)], progress)?;
            limbs.extend(
                digit[0].as_chunks().0.iter().map(|[low, high]| u64::from(*low) | u64::from(*high) << 32),
            );
            column = LongBatch::sum(&[column.shifted(-signed(32 * digit_words))], column_words)?;
        }
        Ok(Integer::from_digits(&limbs, Order::Lsf))
    }
}

/// Returns the product, unchecked.
pub(super) fn product(
    control: &Control,
    workspace: &CardWorkspace,
    mut factors: [&[u64]; 2],
    progress: CardProgress<'_>,
) -> Result<Integer, CardError> {
    factors.sort_by_key(|factor| factor.len());
    let [short, long] = factors;
    let cuts = ProductCuts::new(workspace.room(), short.len(), control.thresholds().offload_words);
    let cuts = cuts.ok_or(CardError::NoRoom)?;
    let group_words = cuts.held_pieces * cuts.piece_words;
    let mut total = Integer::new();
    for (index, group) in short.chunks(group_words).enumerate() {
        let part = cuts.product(workspace, long, group, progress)?;
        let up = 64 * (index * group_words) as u64;
        total = if index == 0 {
            part
        } else {
            sum(&[Addend::of(&total), Addend::of(&part).up(up)], MulBackend::Fast(control))
        };
    }
    Ok(total)
}
