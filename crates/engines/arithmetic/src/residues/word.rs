//! Abstracts over the two in-memory representations of a limb: a `u64`, or its eight little-endian bytes.

/// A 64-bit limb that occupies eight plain bytes in memory.
pub trait Word: Copy + sealed::PlainEightBytes {
    fn word(self) -> u64;
}

mod sealed {
    /// Implemented only for eight-byte types for which every bit pattern is valid.
    pub trait PlainEightBytes {}
    impl PlainEightBytes for u64 {}
    impl PlainEightBytes for [u8; 8] {}
}

impl Word for u64 {
    #[inline]
    fn word(self) -> u64 {
        self
    }
}

impl Word for [u8; 8] {
    #[inline]
    fn word(self) -> u64 {
        u64::from_le_bytes(self)
    }
}
