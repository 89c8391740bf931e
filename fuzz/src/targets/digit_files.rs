//! Fuzzes the reader of files of digits.

use program::digit_file::{self, DigitFile};
use wire::limits::{CLAIM_SPOT_DIGITS_MAX, CLAIM_SPOTS_MAX, DECIMALS_MAX};

use super::{FuzzResult, FuzzTarget, MemoryBound, refused, seeds};

pub(super) const DIGIT_FILES: FuzzTarget = FuzzTarget {
    name: "digit_files",
    read,
    seeds: seeds::digit_files::all,
    memory: MemoryBound::DIGIT_WINDOW.and(MemoryBound::TEXT),
};

/// Only digits may come out, and a table must keep its order and its limits.
fn read(bytes: &[u8]) -> FuzzResult {
    let are_digits = |digits: &[u8]| !digits.is_empty() && digits.iter().all(u8::is_ascii_digit);
    let mut has_decimals = false;
    let file = digit_file::read_from(bytes, "3.14159265", &mut |chunk| {
        assert!(are_digits(chunk), "{chunk:?}");
        has_decimals = true;
    });
    match file {
        Ok(DigitFile::Decimals { integer_part, .. }) => {
            assert!(has_decimals && integer_part.is_none_or(|digits| are_digits(digits.as_bytes())));
        }
        Ok(DigitFile::Table(spots)) => {
            assert!(!has_decimals && spots.is_sorted() && (1..=CLAIM_SPOTS_MAX).contains(&spots.len()));
            for (place, digits) in spots {
                assert!(are_digits(digits.as_bytes()) && digits.len() <= CLAIM_SPOT_DIGITS_MAX, "{digits}");
                assert!((digits.len() as u64..=DECIMALS_MAX).contains(&place), "{place}: {digits}");
            }
        }
        Err(error) => return refused(&error),
    }
    FuzzResult::Valid
}
