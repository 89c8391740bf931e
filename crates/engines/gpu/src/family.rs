//! Names the families of kernels. A card is admitted to each by itself, so a driver's bug in one costs no other.

use std::fmt;

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum KernelFamily {
    HexDigits,
    Ranges,
    /// Ranges whose sieve lists factors. Only they exchange words of workgroup memory atomically, which can crash the
    /// compiler of NVIDIA's driver 580 (open-gpu-kernel-modules, issue 929).
    Factors,
    LongIntegers,
    /// Sums of series modulo primes.
    Audits,
}

impl KernelFamily {
    pub const ALL: [Self; 5] =
        [Self::HexDigits, Self::Ranges, Self::Factors, Self::LongIntegers, Self::Audits];

    /// Returns whether each statement gets a kernel of its own.
    pub fn is_generated(self) -> bool {
        matches!(self, Self::Ranges | Self::Factors)
    }
}

impl fmt::Display for KernelFamily {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::HexDigits => "hexadecimal digits",
            Self::Ranges => "ranges",
            Self::Factors => "ranges with factors",
            Self::LongIntegers => "long integers",
            Self::Audits => "audits",
        })
    }
}
