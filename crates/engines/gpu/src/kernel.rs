//! Identifies a compiled kernel by its shader and pipeline constants.

use std::fmt;

use arithmetic::residues::{COEFFICIENTS_MAX, HypergeometricSeries};

use super::shader::Shader;

/// Whether wgpu zeroes workgroup memory. Every kernel writes that memory before reading it. Before Vulkan 1.3,
/// the zeroing code is compiled into the kernel, and compiling it can take minutes.
pub(super) const ZERO_WORKGROUP_MEMORY: bool = false;

/// A shader and its pipeline constants, which together identify a compiled kernel.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct KernelKey {
    pub(super) shader: Shader,
    pub(super) constants: Constants,
}

/// The pipeline constants of `digit_extraction`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct DigitConstants {
    /// `LIMBS`: the number of 64-bit limbs in a fraction (1 to 4).
    pub(super) limbs: u8,
    /// `NARROW`: whether every modulus is below 2^32.
    pub(super) narrow: bool,
}

/// The pipeline constants of `series_residues`: the number of coefficients of p, q, a and b, or 0 for the
/// constant polynomial 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SeriesConstants(pub(super) [u8; 4]);

impl SeriesConstants {
    pub(super) fn of(series: &HypergeometricSeries) -> Self {
        // The zero polynomial is encoded with one zero coefficient.
        Self(series.polynomials().map(|polynomial| {
            let count = polynomial.coefficients().len().max(1);
            if polynomial.is_one() { 0 } else { small(count) }
        }))
    }
}

/// The pipeline constants of any kernel.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Constants {
    None,
    Digits(DigitConstants),
    /// `DEEP`: whether `residues` has its full stack.
    Deep(bool),
    Series(SeriesConstants),
    /// `FIRST`: whether a pass is the first of its transform.
    FirstPass(bool),
}

impl KernelKey {
    /// Returns every kernel that a worker compiles. `series_residues` has one for each combination of degrees,
    /// of which this list has that of pi's series and the largest.
    pub fn all() -> Vec<Self> {
        let constants_of = |shader| match shader {
            Shader::DigitExtraction => [true, false]
                .into_iter()
                .flat_map(|narrow| {
                    (1..=4).map(move |limbs| Constants::Digits(DigitConstants { limbs, narrow }))
                })
                .collect(),
            Shader::Residues => vec![Constants::Deep(false), Constants::Deep(true)],
            Shader::SeriesResidues => vec![
                Constants::Series(SeriesConstants::of(&HypergeometricSeries::chudnovsky())),
                Constants::Series(SeriesConstants([small(COEFFICIENTS_MAX); 4])),
            ],
            Shader::LongForward | Shader::LongConvolution => {
                vec![Constants::FirstPass(true), Constants::FirstPass(false)]
            }
            Shader::WordArithmetic
            | Shader::LongInverse
            | Shader::LongProduct
            | Shader::LongShortProduct
            | Shader::LongSum
            | Shader::LongCarry
            | Shader::LongPolynomial
            | Shader::LongDecimals
            | Shader::LongSummary
            | Shader::IntegerPeak => vec![Constants::None],
        };
        let kernels_of =
            |shader| constants_of(shader).into_iter().map(move |constants| Self { shader, constants });
        Shader::ALL.into_iter().flat_map(kernels_of).collect()
    }

    pub fn shader(self) -> Shader {
        self.shader
    }

    /// Returns the names and values of the shader's `override` constants.
    pub fn overrides(self) -> Vec<(&'static str, f64)> {
        match self.constants {
            Constants::None => Vec::new(),
            Constants::FirstPass(is_first) => vec![("FIRST", is_first.into())],
            Constants::Deep(is_deep) => vec![("DEEP", is_deep.into())],
            Constants::Digits(DigitConstants { limbs, narrow }) => {
                vec![("LIMBS", limbs.into()), ("NARROW", narrow.into())]
            }
            Constants::Series(SeriesConstants(counts)) => {
                let names = ["P_COEFFICIENTS", "Q_COEFFICIENTS", "A_COEFFICIENTS", "B_COEFFICIENTS"];
                names.into_iter().zip(counts.map(f64::from)).collect()
            }
        }
    }
}

impl fmt::Display for KernelKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.shader.name())?;
        match self.constants {
            Constants::None => Ok(()),
            Constants::FirstPass(is_first) => {
                f.write_str(if is_first { ", first pass" } else { ", later pass" })
            }
            Constants::Deep(is_deep) => f.write_str(if is_deep { ", deep stack" } else { "" }),
            Constants::Digits(DigitConstants { limbs, narrow }) => {
                write!(f, ", {} bits, moduli of {} bits", 64 * u32::from(limbs), if narrow { 32 } else { 63 })
            }
            Constants::Series(SeriesConstants(counts)) => {
                write!(f, ", {} coefficients", counts.map(|count| count.to_string()).join(" + "))
            }
        }
    }
}

/// Converts a count of coefficients, which is at most 15.
fn small(count: usize) -> u8 {
    u8::try_from(count).unwrap_or(u8::MAX)
}
