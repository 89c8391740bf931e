//! Defines what this crate asks of the evaluator, and counts work.
//!
//! Every charge is a function of counts and precisions alone. A unit is about a nanosecond.

use expression::Function;
use job::expressions::{Message, Refusal, RefusalKind, Words};
use rug::Rational;

use crate::{
    choices::Methods,
    numbers::{Interval, IntervalError},
};

/// The reason that a computation yields no enclosure.
#[derive(Debug, Clone)]
pub enum Failure {
    /// An operation has no enclosure on its operands.
    Value(IntervalError),
    Refused(Box<Refusal>),
    /// The budget is spent or the task is cancelled. The host knows which.
    Stopped,
}

pub(crate) type Result<T> = std::result::Result<T, Failure>;

impl From<IntervalError> for Failure {
    fn from(error: IntervalError) -> Self {
        Self::Value(error)
    }
}

pub(crate) fn unclear(reason: Words) -> Failure {
    IntervalError::Unclear(reason).into()
}

pub(crate) fn undefined(reason: Words) -> Failure {
    IntervalError::Undefined(reason).into()
}

pub(crate) fn refused(kind: RefusalKind, message: impl Into<Message>) -> Failure {
    Failure::Refused(Box::new(Refusal { kind, message: message.into() }))
}

/// Passes a stop on, and leaves any other failure to the caller.
pub(crate) fn tried<T>(result: Result<T>) -> Result<Result<T>> {
    if let Err(Failure::Stopped) = result { Err(Failure::Stopped) } else { Ok(result) }
}

/// A table that the process keeps once it is computed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Table {
    Bernoulli { count: u32 },
    Gamma { fraction: (i32, i32), bits: u32 },
    Legendre { degree: u32, bits: u32 },
}

/// The evaluation within which this crate computes.
pub trait Host {
    /// Charges for work that is about to be done.
    ///
    /// # Errors
    /// [`Failure::Stopped`].
    fn charge(&mut self, units: u64) -> Result<()>;

    /// Stops at once if `units` of work, which are certain to follow, exceed the budget.
    ///
    /// # Errors
    /// [`Failure::Stopped`].
    fn require(&mut self, units: u64) -> Result<()>;

    /// Charges for a table the first time that the evaluation uses it, whether or not the process has it.
    ///
    /// # Errors
    /// [`Failure::Stopped`].
    fn charge_once(&mut self, table: Table, units: u64) -> Result<()>;

    /// Encloses a real number that a formula names by its index.
    ///
    /// # Errors
    /// If that number has no enclosure at this precision.
    fn input(&mut self, index: usize, bits: u32) -> Result<Interval>;

    /// Applies a function of integers.
    ///
    /// # Errors
    /// If the function refuses these arguments.
    fn call(&mut self, function: Function, arguments: &[Rational]) -> Result<Rational>;

    /// Encloses `gamma` or `digamma` of a real number, if the host has a faster method at its precision.
    ///
    /// # Errors
    /// If the function has no enclosure there.
    fn long_value(&mut self, _function: Function, _x: &Interval) -> Result<Option<Interval>> {
        Ok(None)
    }

    fn remaining(&self) -> u64 {
        u64::MAX
    }

    /// Returns the work that may go into a tail whose bound falls too slowly to give the digits. Its enclosure is then
    /// *wide*. With `None` it is refused.
    fn wide_units(&self) -> Option<u64> {
        None
    }

    /// Records that the enclosure is wide, and why.
    fn note_wide(&mut self, _cause: Message) {}

    fn is_wide(&self) -> bool {
        false
    }

    /// Records where the work has stopped.
    fn note_stop(&mut self, _place: Message) {}

    fn methods(&self) -> Methods {
        Methods::default()
    }
}

impl dyn Host + '_ {
    pub(crate) fn charge_products(&mut self, count: impl TryInto<u64>, bits: u32) -> Result<()> {
        self.charge(count.try_into().unwrap_or(u64::MAX).saturating_mul(product_units(bits)))
    }

    pub(crate) fn charge_functions(&mut self, count: u32, bits: u32) -> Result<()> {
        self.charge(u64::from(count).saturating_mul(function_units(bits)))
    }
}

/// Returns the cost of one product of GMP.
pub(crate) fn limb_product_units(bits: u32) -> u64 {
    let limbs = u64::from(bits.div_ceil(64));
    4 * limbs * limbs.isqrt()
}

/// Returns the cost of a product of real intervals.
pub(crate) fn product_units(bits: u32) -> u64 {
    150 + 2 * limb_product_units(bits)
}

/// Returns the cost of an elementary function of a narrow real interval.
pub(crate) fn function_units(bits: u32) -> u64 {
    2_500 + 80 * limb_product_units(bits)
}

/// Rounds a precision up to whole words, so that few different ones occur.
pub(crate) fn whole_words(bits: u32) -> u32 {
    bits.next_multiple_of(64)
}
