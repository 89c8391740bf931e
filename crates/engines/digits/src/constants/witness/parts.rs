//! Holds a witness in the worker's memory as a list of parts, so that its large integers need not be copied.
//!
//! Nearly all of a witness consists of a few integers with millions of limbs, which the computation produces
//! anyway. Each becomes one part, and the words between them are buffered into parts of their own. The
//! auditor reads the concatenation of all parts. An integer never spans two parts, but its header word may be
//! in the preceding part.

use rug::Integer;

/// Integers with fewer limbs are copied, which is cheaper than a separate part.
const OWN_PART_WORDS_MIN: usize = 512;

/// The data that an audit needs in addition to the outcome.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Witness(Vec<WitnessPart>);

/// A contiguous range of the bytes of a [`Witness`].
#[derive(Debug, Clone)]
pub struct WitnessPart(PartStorage);

#[derive(Debug, Clone)]
enum PartStorage {
    Words(Vec<[u8; 8]>),
    /// The part's bytes are the limbs of the magnitude, without the sign.
    #[cfg(target_endian = "little")]
    Number(Integer),
}

impl Witness {
    /// Takes parts that are already encoded.
    #[must_use]
    pub fn of_words(parts: impl IntoIterator<Item = Vec<[u8; 8]>>) -> Self {
        Self(parts.into_iter().map(|words| WitnessPart(PartStorage::Words(words))).collect())
    }

    /// Returns the parts, whose concatenation is the encoded witness.
    #[must_use]
    pub fn into_parts(self) -> Vec<WitnessPart> {
        self.0
    }

    /// Returns the bytes of each part, in order.
    #[must_use]
    pub fn slices(&self) -> Vec<&[u8]> {
        self.0.iter().map(AsRef::as_ref).collect()
    }

    #[must_use]
    pub fn length_bytes(&self) -> u64 {
        self.slices().iter().map(|slice| slice.len() as u64).sum()
    }

    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        self.slices().concat()
    }
}

impl AsRef<[u8]> for WitnessPart {
    fn as_ref(&self) -> &[u8] {
        match &self.0 {
            PartStorage::Words(words) => words.as_flattened(),
            #[cfg(target_endian = "little")]
            PartStorage::Number(number) => {
                let limbs = number.as_limbs();
                // SAFETY: the limbs are initialized plain memory while the number is borrowed, bytes need no
                // alignment, and the length is the size of the limb slice.
                unsafe { std::slice::from_raw_parts(limbs.as_ptr().cast(), size_of_val(limbs)) }
            }
        }
    }
}

impl PartialEq for WitnessPart {
    fn eq(&self, other: &Self) -> bool {
        self.as_ref() == other.as_ref()
    }
}

impl Eq for WitnessPart {}

#[derive(Debug, Default)]
pub(super) struct WitnessWriter {
    parts: Vec<WitnessPart>,
    buffered: Vec<[u8; 8]>,
}

impl WitnessWriter {
    pub(super) fn field(&mut self, field: u64) {
        self.buffered.push(field.to_le_bytes());
    }

    /// Writes a header word (twice the limb count, plus one if negative), then the limbs.
    pub(super) fn integer(&mut self, value: Integer) {
        let limbs = value.as_limbs();
        self.field(2 * limbs.len() as u64 + u64::from(value < 0));
        if limbs.len() < OWN_PART_WORDS_MIN {
            self.buffered.extend(limbs.iter().map(|limb| limb.to_le_bytes()));
        } else {
            self.close_part();
            self.parts.push(part_of(value));
        }
    }

    pub(super) fn finish(mut self) -> Witness {
        self.close_part();
        Witness(self.parts)
    }

    fn close_part(&mut self) {
        if !self.buffered.is_empty() {
            self.parts.push(WitnessPart(PartStorage::Words(std::mem::take(&mut self.buffered))));
        }
    }
}

/// Wraps the integer without copying its limbs, and frees its unused capacity.
#[cfg(target_endian = "little")]
fn part_of(mut value: Integer) -> WitnessPart {
    value.shrink_to_fit();
    WitnessPart(PartStorage::Number(value))
}

/// Copies the limbs in little-endian byte order.
#[cfg(not(target_endian = "little"))]
fn part_of(value: Integer) -> WitnessPart {
    WitnessPart(PartStorage::Words(value.as_limbs().iter().map(|limb| limb.to_le_bytes()).collect()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_concatenate_to_the_encoding_whether_copied_or_moved() {
        let long = (Integer::from(3) << 64_000_u32) - 1_u32;
        let mut writer = WitnessWriter::default();
        writer.field(7);
        writer.integer(long.clone());
        writer.integer(Integer::from(-5));
        writer.integer(-long.clone());
        let witness = writer.finish();
        let mut expected = vec![7];
        for number in [&long, &Integer::from(-5), &Integer::from(-&long)] {
            expected.push(2 * number.as_limbs().len() as u64 + u64::from(*number < 0));
            expected.extend(number.as_limbs());
        }
        let expected: Vec<u8> = expected.iter().flat_map(|word| word.to_le_bytes()).collect();
        assert_eq!((witness.to_bytes(), witness.length_bytes()), (expected.clone(), expected.len() as u64));
        let lengths: Vec<usize> = witness.slices().iter().map(|slice| slice.len() / 8).collect();
        assert_eq!(lengths, [2, 1001, 3, 1001]);
    }
}
