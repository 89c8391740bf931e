//! Parses the witness of a digit computation into the integers that it claims.
//!
//! The witness contains, in this order:
//!
//! 1. the number of fractional bits and the number of guard bits;
//! 2. for each series, the number of terms, the low bits of the dividend, the divisor, the quotient (if there
//!    are several series) and the remainder;
//! 3. the reciprocal, if a sum of several series is inverted;
//! 4. the root and the product with it, if the formula has a root;
//! 5. the truncated guard bits, unless they follow from the other fields;
//! 6. the steps of the radix conversion.
//!
//! Values whose residues follow from these integers are omitted.

use job::series::SeriesFormula;

use super::{
    AuditFault,
    witness::{WitnessInt, WitnessReader},
};

/// The maximum number of radix conversion steps. Each step halves the remaining digits.
const STEPS_MAX: u64 = 40;

/// A parsed witness. The fields mirror the engine's output.
pub(super) struct Claims<'w> {
    /// The number of fractional bits in quotients, roots and products.
    pub(super) bits: u64,
    /// The number of guard bits, which are truncated before the radix conversion.
    pub(super) guard: u64,
    pub(super) series: Vec<SeriesClaim<'w>>,
    pub(super) reciprocal: Option<ReciprocalClaim<'w>>,
    pub(super) root: Option<RootClaim<'w>>,
    /// The value of the guard bits. `None` if the value is a sum of quotients, which are known exactly.
    pub(super) guard_value: Option<WitnessInt<'w>>,
    pub(super) steps: Vec<StepClaim<'w>>,
    /// The remainder after the last digits are extracted.
    pub(super) remainder: WitnessInt<'w>,
}

pub(super) struct SeriesClaim<'w> {
    pub(super) terms: u64,
    /// The exponent of the power of two factored out of the dividend.
    pub(super) dividend_twos: u64,
    /// The low bits of the dividend's mantissa, truncated before the division.
    pub(super) low: WitnessInt<'w>,
    pub(super) divisor: Scaled<'w>,
    /// The number of low bits that are cut off the dividend before the division.
    pub(super) dividend_cut: u64,
    /// The same for the divisor.
    pub(super) divisor_cut: u64,
    /// `None` for a single series, whose quotient follows from the other fields.
    pub(super) quotient: Option<WitnessInt<'w>>,
    pub(super) remainder: WitnessInt<'w>,
}

/// `mantissa 2^twos`.
#[derive(Clone, Copy)]
pub(super) struct Scaled<'w> {
    pub(super) mantissa: WitnessInt<'w>,
    pub(super) twos: u64,
}

pub(super) struct ReciprocalClaim<'w> {
    pub(super) quotient: WitnessInt<'w>,
    pub(super) remainder: WitnessInt<'w>,
}

/// With y = `inverse`: `s0 = n y`, `s0^2 + residual = n 4^width` and `s = s0 2^k + (residual y - truncated) 2^-c`.
/// `low` holds the bits truncated from the product `z s`.
pub(super) struct RootClaim<'w> {
    pub(super) width: u64,
    pub(super) inverse: WitnessInt<'w>,
    pub(super) residual: WitnessInt<'w>,
    pub(super) truncated: WitnessInt<'w>,
    pub(super) low: WitnessInt<'w>,
}

/// `F 5^digits = (extracted digits) 2^point + (next F) 2^cut + low`.
pub(super) struct StepClaim<'w> {
    pub(super) digits: u64,
    pub(super) cut: u64,
    pub(super) low: WitnessInt<'w>,
}

impl<'w> Claims<'w> {
    pub(super) fn read(
        formula: &SeriesFormula,
        witness: &'w [&'w [u8]],
        field_max: u64,
    ) -> Result<Self, AuditFault> {
        let mut reader = WitnessReader::new(witness, field_max)?;
        let bits = reader.field("bits")?;
        let guard = reader.field("guard bits")?;
        let is_single = formula.summands.len() == 1;
        let series = formula.summands.iter().map(|_| SeriesClaim::read(&mut reader, is_single));
        let series = series.collect::<Result<_, _>>()?;
        let inverts_sum = formula.inverts && !is_single;
        let reciprocal = inverts_sum.then(|| ReciprocalClaim::read(&mut reader)).transpose()?;
        let root = (formula.root != 1).then(|| RootClaim::read(&mut reader)).transpose()?;
        let has_guards = is_single || root.is_some();
        let guard_value = has_guards.then(|| reader.magnitude("guards of the value")).transpose()?;
        let count = reader.field("steps")?;
        if count > STEPS_MAX {
            return Err(AuditFault::Witness { name: "steps" });
        }
        let steps = (0..count).map(|_| StepClaim::read(&mut reader)).collect::<Result<_, _>>()?;
        let remainder = reader.magnitude("rest of the digits")?;
        reader.end()?;
        Ok(Self { bits, guard, series, reciprocal, root, guard_value, steps, remainder })
    }
}

impl<'w> SeriesClaim<'w> {
    fn read(reader: &mut WitnessReader<'w>, is_single: bool) -> Result<Self, AuditFault> {
        Ok(Self {
            terms: reader.field("terms")?,
            dividend_twos: reader.field("power of two of the dividend")?,
            low: reader.integer("low end of the dividend")?,
            divisor: Scaled::read(reader, "divisor")?,
            dividend_cut: reader.field("cut of the dividend")?,
            divisor_cut: reader.field("cut of the divisor")?,
            quotient: (!is_single).then(|| reader.integer("quotient")).transpose()?,
            remainder: reader.integer("rest of the quotient")?,
        })
    }
}

impl<'w> Scaled<'w> {
    fn read(reader: &mut WitnessReader<'w>, name: &'static str) -> Result<Self, AuditFault> {
        Ok(Self { mantissa: reader.integer(name)?, twos: reader.field(name)? })
    }
}

impl<'w> ReciprocalClaim<'w> {
    fn read(reader: &mut WitnessReader<'w>) -> Result<Self, AuditFault> {
        Ok(Self {
            quotient: reader.integer("reciprocal")?,
            remainder: reader.integer("rest of the reciprocal")?,
        })
    }
}

impl<'w> RootClaim<'w> {
    fn read(reader: &mut WitnessReader<'w>) -> Result<Self, AuditFault> {
        Ok(Self {
            width: reader.field("width of the root")?,
            inverse: reader.magnitude("reciprocal root")?,
            residual: reader.integer("defect of the root")?,
            truncated: reader.integer("rest of the root")?,
            low: reader.magnitude("low part of the product")?,
        })
    }
}

impl<'w> StepClaim<'w> {
    fn read(reader: &mut WitnessReader<'w>) -> Result<Self, AuditFault> {
        Ok(Self {
            digits: reader.field("digits of a step")?,
            cut: reader.field("cut of a step")?,
            low: reader.magnitude("low part of a step")?,
        })
    }
}
