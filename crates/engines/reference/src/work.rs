//! Bounds the work of an evaluation, and says why one gives up. A unit of work is about a nanosecond.

/// No exact number has more bits than this.
const NUMBER_BITS_MAX: u64 = 1 << 27;
/// The cost of a step on short numbers.
const STEP_UNITS: u64 = 50;

/// Why the reference has no result.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Stop {
    /// The language gives the expression no value. This is the only reason that says something about the expression.
    #[error("it is not defined")]
    Undefined,
    #[error("its intervals do not settle it")]
    Unsettled,
    #[error("the reference evaluator computes no integral, no infinite sum or product, and no `solve`")]
    Limit,
    #[error("its numbers are too long")]
    TooLarge,
    #[error("it needs too much work")]
    TooCostly,
    #[error("the evaluation was cancelled")]
    Cancelled,
}

pub type Result<T> = std::result::Result<T, Stop>;

#[derive(Clone, Copy)]
pub struct Limits<'c> {
    pub work_units: u64,
    /// The precision of numbers that are not exact.
    pub precision_bits: u32,
    pub is_cancelled: &'c dyn Fn() -> bool,
}

/// What another evaluator claims about primes. Where counting them is too costly, the reference steps on from a claim for a
/// smaller argument. Its result is then only as right as that claim.
pub trait PrimeClaims {
    fn count_up_to(&self, x: u64) -> Option<u64>;
    fn nth(&self, n: u64) -> Option<u64>;
}

pub(crate) struct Work<'c> {
    pub(crate) claims: Option<&'c dyn PrimeClaims>,
    pub(crate) limits: Limits<'c>,
    pub(crate) spent_units: u64,
    /// Whether a function has been enclosed, even if its interval was a single number.
    pub(crate) has_enclosed: bool,
}

impl Work<'_> {
    /// Charges for work that is about to be done.
    pub(crate) fn charge(&mut self, units: u64) -> Result<()> {
        if (self.limits.is_cancelled)() {
            return Err(Stop::Cancelled);
        }
        let spent_units =
            self.spent_units.checked_add(units).filter(|spent| *spent <= self.limits.work_units);
        self.spent_units = spent_units.ok_or(Stop::TooCostly)?;
        Ok(())
    }

    /// Charges for a step that takes linear time on a number of the given length in bits.
    pub(crate) fn step(&mut self, bits: u64) -> Result<()> {
        self.charge(STEP_UNITS + bits / 64)
    }

    /// Charges for `count` multiplications of numbers of the given length in bits.
    pub(crate) fn products(&mut self, count: u64, bits: u64) -> Result<()> {
        if bits > NUMBER_BITS_MAX {
            return Err(Stop::TooLarge);
        }
        let limbs = bits / 64 + 1;
        self.charge(count.saturating_mul(5 + limbs * limbs.isqrt().min(256)))
    }
}

/// Returns [`Stop::Undefined`] unless the operands lie in the domain.
pub(crate) fn require(is_in_domain: bool) -> Result<()> {
    if is_in_domain { Ok(()) } else { Err(Stop::Undefined) }
}
