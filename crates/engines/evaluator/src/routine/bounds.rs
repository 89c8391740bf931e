//! Bounds the values of a register, and derives its width.

use rug::Integer;

/// The integers from `min` to `max`.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct IntegerBounds {
    pub min: Integer,
    pub max: Integer,
}

/// The signed widths are two's complement.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RegisterWidth {
    U32,
    I64,
    I128,
    I256,
    /// Holds a modulus of 256 bits, and sums of its residues. Only the wide translation of a scan uses it.
    I288,
}

impl RegisterWidth {
    pub const ALL: [Self; 5] = [Self::U32, Self::I64, Self::I128, Self::I256, Self::I288];

    #[must_use]
    pub fn bits(self) -> u32 {
        match self {
            Self::U32 => 32,
            Self::I64 => 64,
            Self::I128 => 128,
            Self::I256 => 256,
            Self::I288 => 288,
        }
    }

    /// Returns all values of this width.
    #[must_use]
    pub fn bounds(self) -> IntegerBounds {
        if self == Self::U32 {
            return IntegerBounds::new(0, u32::MAX);
        }
        let half = Integer::from(1) << (self.bits() - 1);
        IntegerBounds { min: -half.clone(), max: half - 1 }
    }
}

impl IntegerBounds {
    #[must_use]
    pub fn new(min: impl Into<Integer>, max: impl Into<Integer>) -> Self {
        Self { min: min.into(), max: max.into() }
    }

    #[must_use]
    pub fn exactly(value: Integer) -> Self {
        Self { min: value.clone(), max: value }
    }

    #[must_use]
    pub fn contains(&self, other: &Self) -> bool {
        self.min <= other.min && other.max <= self.max
    }

    /// Returns the bit length of the largest magnitude.
    #[must_use]
    pub fn bits(&self) -> u32 {
        self.min.significant_bits().max(self.max.significant_bits())
    }

    /// Returns the narrowest width that holds these values, or else the widest.
    #[must_use]
    pub fn width(&self) -> RegisterWidth {
        if self.min >= 0 && self.max <= u32::MAX {
            return RegisterWidth::U32;
        }
        match self.min.signed_bits().max(self.max.signed_bits()) {
            ..=64 => RegisterWidth::I64,
            65..=128 => RegisterWidth::I128,
            129..=256 => RegisterWidth::I256,
            _ => RegisterWidth::I288,
        }
    }
}
