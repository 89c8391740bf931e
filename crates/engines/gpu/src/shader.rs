//! Assembles the WGSL source of each kernel from its own file and the shared files that it includes.
//!
//! A line `//!include NAME` in a shader is replaced by the file `shaders/NAME`. A kernel may include each
//! file only once. `shared/word64.wgsl` is not a file: it selects the implementation of 64-bit words, on
//! either 32-bit limbs or the adapter's 64-bit integers. All other code is shared by both variants.

use std::fmt;

/// The implementation of 64-bit words in a kernel.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
pub enum Variant {
    /// Pairs of 32-bit limbs, which need only baseline WebGPU.
    Base,
    /// The adapter's 64-bit integers.
    Native,
}

impl Variant {
    pub const ALL: [Self; 2] = [Self::Base, Self::Native];

    /// Returns the features that an adapter must support.
    pub(super) fn features(self) -> wgpu::Features {
        match self {
            Self::Base => wgpu::Features::empty(),
            Self::Native => wgpu::Features::SHADER_INT64,
        }
    }
}

impl fmt::Display for Variant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Base => "32-bit",
            Self::Native => "64-bit",
        })
    }
}

/// The workgroup size of every kernel except the transforms. It is the largest size that suits every
/// vendor.
pub const WORKGROUP_INVOCATIONS: u32 = 64;

/// Identifies a kernel's source file in `shaders/`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Shader {
    /// Partial sums of digit extraction.
    DigitExtraction,
    /// Integer expressions modulo many numbers.
    Residues,
    /// Segments of a hypergeometric series modulo many numbers.
    SeriesResidues,
    /// A test of every routine of the shared word arithmetic.
    WordArithmetic,
    /// A pass of the forward transforms of long integers.
    LongForward,
    /// The last forward pass, the products point by point, and the first inverse pass.
    LongConvolution,
    /// A later pass of the inverse transforms.
    LongInverse,
    /// Reconstructs a product's words from its residues modulo three primes.
    LongProduct,
    /// Products of long integers with short ones.
    LongShortProduct,
    /// Sums and shifts of long integers.
    LongSum,
    /// The carries between the workgroups of a product or a sum.
    LongCarry,
    /// The leaves of a binary splitting.
    LongPolynomial,
    /// The lowest level of the change to base ten.
    LongDecimals,
    /// The sign, length and residue of a long integer.
    LongSummary,
    /// Only 32-bit multiplications and additions, to measure an adapter's peak rate.
    IntegerPeak,
}

impl Shader {
    pub const ALL: [Self; 15] = [
        Self::DigitExtraction,
        Self::Residues,
        Self::SeriesResidues,
        Self::WordArithmetic,
        Self::LongForward,
        Self::LongConvolution,
        Self::LongInverse,
        Self::LongProduct,
        Self::LongShortProduct,
        Self::LongSum,
        Self::LongCarry,
        Self::LongPolynomial,
        Self::LongDecimals,
        Self::LongSummary,
        Self::IntegerPeak,
    ];

    /// Returns the file name without its extension.
    pub fn name(self) -> &'static str {
        match self {
            Self::DigitExtraction => "digit_extraction",
            Self::Residues => "residues",
            Self::SeriesResidues => "series_residues",
            Self::WordArithmetic => "word_arithmetic",
            Self::LongForward => "long_forward",
            Self::LongConvolution => "long_convolution",
            Self::LongInverse => "long_inverse",
            Self::LongProduct => "long_product",
            Self::LongShortProduct => "long_short_product",
            Self::LongSum => "long_sum",
            Self::LongCarry => "long_carry",
            Self::LongPolynomial => "long_polynomial",
            Self::LongDecimals => "long_decimals",
            Self::LongSummary => "long_summary",
            Self::IntegerPeak => "integer_peak",
        }
    }

    /// Returns the size of a workgroup.
    pub fn invocations(self) -> u32 {
        if matches!(self, Self::LongForward | Self::LongConvolution | Self::LongInverse) {
            256
        } else {
            WORKGROUP_INVOCATIONS
        }
    }

    /// Returns the complete WGSL source, with includes expanded.
    pub fn source(self, variant: Variant) -> String {
        let text = match self {
            Self::DigitExtraction => include_str!("../../../../shaders/digit_extraction.wgsl"),
            Self::Residues => include_str!("../../../../shaders/residues.wgsl"),
            Self::SeriesResidues => include_str!("../../../../shaders/series_residues.wgsl"),
            Self::WordArithmetic => include_str!("../../../../shaders/word_arithmetic.wgsl"),
            Self::LongForward => include_str!("../../../../shaders/long_forward.wgsl"),
            Self::LongConvolution => include_str!("../../../../shaders/long_convolution.wgsl"),
            Self::LongInverse => include_str!("../../../../shaders/long_inverse.wgsl"),
            Self::LongProduct => include_str!("../../../../shaders/long_product.wgsl"),
            Self::LongShortProduct => include_str!("../../../../shaders/long_short_product.wgsl"),
            Self::LongSum => include_str!("../../../../shaders/long_sum.wgsl"),
            Self::LongCarry => include_str!("../../../../shaders/long_carry.wgsl"),
            Self::LongPolynomial => include_str!("../../../../shaders/long_polynomial.wgsl"),
            Self::LongDecimals => include_str!("../../../../shaders/long_decimals.wgsl"),
            Self::LongSummary => include_str!("../../../../shaders/long_summary.wgsl"),
            Self::IntegerPeak => include_str!("../../../../shaders/integer_peak.wgsl"),
        };
        expand_includes(text, variant)
    }
}

/// Returns the source of an included file.
pub(super) fn shared(name: &str, variant: Variant) -> Option<&'static str> {
    Some(match (name, variant) {
        ("shared/word64.wgsl", Variant::Base) => {
            include_str!("../../../../shaders/shared/word64_base.wgsl")
        }
        ("shared/word64.wgsl", Variant::Native) => {
            include_str!("../../../../shaders/shared/word64_native.wgsl")
        }
        ("shared/receipt.wgsl", _) => include_str!("../../../../shaders/shared/receipt.wgsl"),
        ("shared/modulus.wgsl", _) => include_str!("../../../../shaders/shared/modulus.wgsl"),
        ("shared/montgomery.wgsl", _) => include_str!("../../../../shaders/shared/montgomery.wgsl"),
        ("shared/montgomery32.wgsl", _) => include_str!("../../../../shaders/shared/montgomery32.wgsl"),
        ("long/work.wgsl", _) => include_str!("../../../../shaders/long/work.wgsl"),
        ("long/field.wgsl", _) => include_str!("../../../../shaders/long/field.wgsl"),
        ("long/transform.wgsl", _) => include_str!("../../../../shaders/long/transform.wgsl"),
        ("long/forward.wgsl", _) => include_str!("../../../../shaders/long/forward.wgsl"),
        ("long/inverse.wgsl", _) => include_str!("../../../../shaders/long/inverse.wgsl"),
        ("long/blocks.wgsl", _) => include_str!("../../../../shaders/long/blocks.wgsl"),
        ("long/carries.wgsl", _) => include_str!("../../../../shaders/long/carries.wgsl"),
        _ => return None,
    })
}

/// Expands the includes. An unknown include is left as a comment, so the tests and the shader compiler report
/// the missing definitions.
pub(super) fn expand_includes(text: &str, variant: Variant) -> String {
    expand_includes_from(text, &|name| shared(name, variant))
}

/// Like [`expand_includes`], with the files that `source_of` knows.
pub(super) fn expand_includes_from(text: &str, source_of: &dyn Fn(&str) -> Option<&'static str>) -> String {
    let mut module = String::with_capacity(2 * text.len());
    for line in text.lines() {
        match line.strip_prefix("//!include ").and_then(|name| source_of(name.trim())) {
            Some(included) => module.push_str(included),
            None => module.push_str(line),
        }
        module.push('\n');
    }
    module
}
