//! Reads the encoding of a witness: little-endian 64-bit words, with each big integer stored as a header word
//! followed by its limbs.
//!
//! The reader validates everything and copies nothing. A big integer borrows from the input, so a claimed
//! length never causes an allocation. A witness may consist of several slices, but no integer may span two of
//! them.

use super::AuditFault;

/// The maximum value of a field, chosen so that sums and small multiples of fields cannot overflow.
const FIELD_MAX: u64 = 1 << 44;

/// A big integer that borrows its limbs from the witness.
#[derive(Debug, Clone, Copy)]
pub(crate) struct WitnessInt<'w> {
    pub(crate) words: &'w [[u8; 8]],
    pub(crate) is_negative: bool,
}

impl WitnessInt<'_> {
    /// The bit length of the magnitude, which is 0 for zero.
    pub(crate) fn bits(&self) -> i64 {
        match self.words {
            [] => 0,
            // The size limit on witnesses keeps the limb count below 2^40.
            [below @ .., top] => {
                64 * i64::try_from(below.len()).unwrap_or(i64::MAX / 64)
                    + i64::from(u64::from_le_bytes(*top).bit_width())
            }
        }
    }

    pub(crate) fn is_zero(&self) -> bool {
        self.words.is_empty()
    }

    /// Returns bit `index` of the magnitude.
    pub(crate) fn bit(&self, index: u64) -> bool {
        let word = usize::try_from(index / 64).ok().and_then(|word| self.words.get(word));
        word.is_some_and(|word| u64::from_le_bytes(*word) >> (index % 64) & 1 == 1)
    }
}

/// Reads a witness from one or more slices.
#[derive(Debug)]
pub(crate) struct WitnessReader<'w> {
    /// The unread words of the current slice.
    rest: &'w [[u8; 8]],
    /// The slices after the current one.
    later_slices: &'w [&'w [u8]],
    field_max: u64,
}

impl<'w> WitnessReader<'w> {
    /// Creates a reader that rejects fields above `field_max`.
    pub(crate) fn new(slices: &'w [&'w [u8]], field_max: u64) -> Result<Self, AuditFault> {
        let mut reader = Self { rest: &[], later_slices: slices, field_max: field_max.min(FIELD_MAX) };
        reader.advance()?;
        Ok(reader)
    }

    /// Advances to the next slice if the current one is exhausted.
    fn advance(&mut self) -> Result<(), AuditFault> {
        while self.rest.is_empty()
            && let Some((next, further)) = self.later_slices.split_first()
        {
            let (words, []) = next.as_chunks::<8>() else {
                return Err(AuditFault::Witness { name: "length" });
            };
            self.rest = words;
            self.later_slices = further;
        }
        Ok(())
    }

    fn word(&mut self, name: &'static str) -> Result<u64, AuditFault> {
        let (first, rest) = self.rest.split_first().ok_or(AuditFault::Witness { name })?;
        self.rest = rest;
        self.advance()?;
        Ok(u64::from_le_bytes(*first))
    }

    pub(crate) fn field(&mut self, name: &'static str) -> Result<u64, AuditFault> {
        let field = self.word(name)?;
        if field <= self.field_max { Ok(field) } else { Err(AuditFault::Witness { name }) }
    }

    pub(crate) fn integer(&mut self, name: &'static str) -> Result<WitnessInt<'w>, AuditFault> {
        let header = self.word(name)?;
        let count = usize::try_from(header / 2).map_err(|_| AuditFault::Witness { name })?;
        // The writer never splits an integer across slices.
        let (words, rest) = self.rest.split_at_checked(count).ok_or(AuditFault::Witness { name })?;
        let is_negative = header % 2 == 1;
        // The encoding must be canonical: no leading zero limbs and no negative zero.
        let is_canonical = words.last().map_or(!is_negative, |top| *top != [0; 8]);
        if !is_canonical {
            return Err(AuditFault::Witness { name });
        }
        self.rest = rest;
        self.advance()?;
        Ok(WitnessInt { words, is_negative })
    }

    /// Reads a non-negative integer.
    pub(crate) fn magnitude(&mut self, name: &'static str) -> Result<WitnessInt<'w>, AuditFault> {
        let number = self.integer(name)?;
        if number.is_negative { Err(AuditFault::Witness { name }) } else { Ok(number) }
    }

    pub(crate) fn end(self) -> Result<(), AuditFault> {
        if self.rest.is_empty() { Ok(()) } else { Err(AuditFault::Witness { name: "end" }) }
    }
}
