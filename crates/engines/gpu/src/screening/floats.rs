//! Describes the formats of floats, and encodes floats in integer arithmetic.

/// A binary format of IEEE 754.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum FloatWidth {
    F16,
    F32,
    F64,
}

impl FloatWidth {
    pub(super) const ALL: [Self; 3] = [Self::F32, Self::F16, Self::F64];

    pub(super) fn bits(self) -> u32 {
        match self {
            Self::F16 => 16,
            Self::F32 => 32,
            Self::F64 => 64,
        }
    }

    pub(super) fn fraction_bits(self) -> u32 {
        match self {
            Self::F16 => 10,
            Self::F32 => 23,
            Self::F64 => 52,
        }
    }

    /// Returns the length of a loop that has `turns` turns with narrow floats. Most cards compute with 64 bits at 1/32
    /// or 1/64 of their speed.
    pub(super) fn turns(self, turns: u32) -> u32 {
        if self == Self::F64 { turns / 32 } else { turns }
    }

    /// Returns the bits of `value * 2^scale`, which must be zero or a normal float.
    pub(super) fn encode(self, value: i64, scale: i64) -> u64 {
        let magnitude = value.unsigned_abs();
        let Some(leading) = magnitude.checked_ilog2() else { return 0 };
        assert!(leading <= self.fraction_bits(), "{value} is not exact in {self:?}");
        let bias = (1 << (self.bits() - self.fraction_bits() - 2)) - 1;
        let exponent = bias + i64::from(leading) + scale;
        assert!((1..=2 * bias).contains(&exponent), "{value} * 2^{scale} is not normal in {self:?}");
        let fraction = (magnitude ^ (1 << leading)) << (self.fraction_bits() - leading);
        u64::from(value < 0) << (self.bits() - 1) | exponent.unsigned_abs() << self.fraction_bits() | fraction
    }
}
