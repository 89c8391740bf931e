//! Learns the sign, the length and the residue of numbers on a card, without reading them.
//!
//! The host puts the residue together from the reported sign, length and top word, and the residue of the other words.
//! So a check of the residue also checks sign and length.

use crate::{
    card::{CardError, CardProgress, LongBatch, SUMMARY_WORDS, SummaryPlan},
    residues::Modulus,
};

const STRETCH_WORDS_MIN: u64 = 4096;
const STRETCHES_MAX: u64 = 256;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NumberSummary {
    pub is_negative: bool,
    /// The bit length of the magnitude.
    pub bits: u64,
    pub residue: u64,
}

/// Runs the card's queue, and describes the first number of each batch.
///
/// # Errors
/// [`CardError::Wrong`] if a report is impossible, or another [`CardError`] of the card.
pub fn summaries(
    numbers: &[LongBatch],
    prime: &Modulus,
    progress: CardProgress<'_>,
) -> Result<Vec<NumberSummary>, CardError> {
    let longest = numbers.iter().map(LongBatch::words).max().unwrap_or(1);
    let stretch_words = longest.div_ceil(STRETCHES_MAX).next_multiple_of(STRETCH_WORDS_MIN);
    let plan = SummaryPlan {
        stretch_words: u32::try_from(stretch_words).map_err(|_| CardError::NoRoom)?,
        modulus: prime.value(),
    };
    let reports = LongBatch::read_words(&LongBatch::stretch_summaries(numbers, plan)?, progress)?;
    numbers
        .iter()
        .zip(reports)
        .map(|(number, report)| combine(number, &report, stretch_words, prime))
        .collect()
}

fn combine(
    number: &LongBatch,
    report: &[u32],
    stretch_words: u64,
    prime: &Modulus,
) -> Result<NumberSummary, CardError> {
    let (stretches, _) = report.as_chunks::<{ SUMMARY_WORDS as usize }>();
    let power_of_two = |exponent| prime.power(prime.montgomery_form(2), exponent);
    let stretch_weight = power_of_two(32 * stretch_words);
    let is_negative = report[0] == u32::MAX;
    let mut bits = 0;
    let mut form = 0;
    for (index, &[sign, length, top, low, high]) in stretches.iter().enumerate().rev() {
        let start = index as u64 * stretch_words;
        let length = u64::from(length);
        let lower = u64::from(low) | (u64::from(high) << 32);
        let is_possible = sign == if is_negative { u32::MAX } else { 0 }
            && length <= stretch_words.min(number.words() - start)
            && if length == 0 { top == 0 && lower == 0 } else { top != 0 };
        if !is_possible {
            return Err(CardError::Wrong);
        }
        form = prime.product(form, stretch_weight);
        if length > 0 {
            let upper = prime.product(prime.montgomery_form(top.into()), power_of_two(32 * (length - 1)));
            form = prime.add(form, prime.add(upper, prime.montgomery_form(lower)));
            bits = bits.max(32 * (start + length) - u64::from(top.leading_zeros()));
        }
    }
    if is_negative {
        // The magnitude is the complement plus 1, which is longer only if it is a power of two.
        let magnitude = prime.add(form, prime.one());
        bits += u64::from(magnitude == power_of_two(bits));
        form = prime.subtract(0, magnitude);
    }
    Ok(NumberSummary { is_negative, bits, residue: prime.plain_residue(form) })
}
