//! Decides whether a card or the cores sum a series of an audit, from samples of its first terms.

use std::ops::Range;

use super::rates::TELLING_S;

const SAMPLE_TERMS_MIN: u64 = 1 << 12;
/// A sample must take the cores this long, or the delay of a card's dispatches would hide its rate.
const SAMPLE_S_MIN: f64 = 0.005;
/// The whole series has at least this many times the terms of a sample.
const SAMPLES_MIN: u64 = 32;
/// A series must take the cores this long before its audit waits for a closed card.
const OPENING_S: f64 = 4.0;

/// The two functions sum terms, and return the seconds that it took, or `None` if they fail.
#[expect(clippy::cast_precision_loss, reason = "an estimate")]
pub(crate) fn is_card_faster(
    terms: Range<u64>,
    is_open: bool,
    on_cores: impl Fn(Range<u64>) -> Option<f64>,
    on_card: impl Fn(Range<u64>) -> Option<f64>,
) -> bool {
    let count = terms.end.saturating_sub(terms.start);
    let sample = |length: u64| terms.start..terms.start + length;
    let lengths = std::iter::successors(Some(SAMPLE_TERMS_MIN), |length| length.checked_mul(2));
    let mut timed = lengths
        .take_while(|length| *length <= count / SAMPLES_MIN)
        .map_while(|length| Some((length, on_cores(sample(length))?)));
    let Some((length, cores_s)) = timed.find(|(_, cores_s)| *cores_s >= SAMPLE_S_MIN) else { return false };
    // The card's first run compiles the kernel, and finds the size of a dispatch.
    cores_s * (count / length) as f64 >= if is_open { TELLING_S } else { OPENING_S }
        && (0..2).map_while(|_| on_card(sample(length))).any(|card_s| card_s < cores_s)
}
