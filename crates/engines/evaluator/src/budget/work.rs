//! Defines the work budget that bounds the cost of an expression, and the ways an evaluation can stop.
//!
//! Every operation is charged *before* it runs, in units that are a pure function of its operand sizes. An
//! expensive operation is therefore refused without running, and every machine refuses at the same step with
//! the same message. Nothing here measures time. A unit is about a nanosecond on one core of a typical
//! machine, but only the count matters.

use std::iter::once;

use analysis::{Failure, Table};
use arithmetic::control::{Cancelled, Control};
use job::expressions::{Message, Refusal, RefusalKind, Words};
use rug::{Integer, Rational};
use wire::limits::{EVALUATION_HELD_BITS_MAX, EXACT_BITS_MAX};

use super::{
    enclosures::{EnclosureMethods, Shortfalls},
    long::LongAccount,
};
use crate::ranks::RankAccount;

/// The reason that an evaluation ends without a value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum EvalStop {
    /// The expression is refused, identically on every machine.
    Refused(Box<Refusal>),
    Cancelled(Cancelled),
    /// A point has read the running sum with this index, whose terms are not added up yet. Only a caller that has left
    /// out that sum sees this, and evaluates the point again with it.
    MissingSum(usize),
}

impl EvalStop {
    /// Returns the refusal of an evaluation that lacks no sum, and passes a cancellation on.
    pub(crate) fn into_refusal(self) -> Result<Refusal, Cancelled> {
        match self {
            Self::Refused(refusal) => Ok(*refusal),
            Self::Cancelled(cancelled) => Err(cancelled),
            Self::MissingSum(_) => malformed().into_refusal(),
        }
    }

    pub(crate) fn is_refusal(&self, kind: RefusalKind) -> bool {
        matches!(self, Self::Refused(refusal) if refusal.kind == kind)
    }
}

/// Returns `None` in place of a refusal.
pub(crate) fn unless_refused<T>(result: Result<T, EvalStop>) -> Result<Option<T>, Cancelled> {
    result.map(Some).or_else(|stop| stop.into_refusal().map(|_| None))
}

impl From<Cancelled> for EvalStop {
    fn from(cancelled: Cancelled) -> Self {
        Self::Cancelled(cancelled)
    }
}

/// Callers handle the other failures first, so only a refusal is expected here.
impl From<Failure> for EvalStop {
    fn from(failure: Failure) -> Self {
        if let Failure::Refused(refusal) = failure { Self::Refused(refusal) } else { malformed() }
    }
}

pub(crate) fn needs_real(name: &str) -> EvalStop {
    refuse(RefusalKind::Type, Words::NeedsReal.of([name.into()]))
}

/// Returns the refusal for an argument that is a `fraction`, or else is not exact. It does not advise rounding the
/// argument of a function that has a usual extension.
pub(crate) fn non_integer(name: &str, fraction: Option<&Rational>) -> EvalStop {
    let words = match name {
        "factorial" => Words::OnlyIntegerFactorials,
        "root" => Words::OnlyIntegerDegrees,
        "fib" | "bernoulli" => Words::OnlyOfIntegers,
        _ if fraction.is_some() => Words::NeedsIntegers,
        _ => Words::NeedsExactIntegers,
    };
    refuse(RefusalKind::Type, Message::Words(words, once(name.into()).chain(fraction.map(shown)).collect()))
}

pub(crate) fn refuse(kind: RefusalKind, message: impl Into<Message>) -> EvalStop {
    EvalStop::Refused(Box::new(Refusal { kind, message: message.into() }))
}

/// Returns the refusal for something that the parser never emits, such as a step without its operands.
#[cold]
pub(crate) fn malformed() -> EvalStop {
    refuse(RefusalKind::Syntax, Words::Malformed)
}

/// A charge that a budget has refused.
#[derive(Debug)]
pub(crate) struct Denial {
    /// The charge, and any further work that is known to follow it, in units of the plain budget.
    pub(super) units: u64,
    /// The factor of [`BudgetGrowth`] that applied to the charge, or 1.
    pub(super) growth: u64,
    /// Where in an integral or a series the charge was refused.
    pub(super) place: Option<Box<Message>>,
    pub(super) account: DeniedAccount,
}

#[derive(Debug, Clone, Copy)]
pub(super) enum DeniedAccount {
    Plain,
    /// The allowance for long work. If the charge was for one power, its modulus has these bits.
    Long {
        modulus_bits: Option<u64>,
    },
}

/// Multiplies the budget for enclosures of a high precision, if many digits are compared. All other work keeps the plain
/// budget. So the number of digits does not affect whether a statement of integers is refused or becomes a scan.
#[derive(Debug, Clone, Copy)]
pub(crate) struct BudgetGrowth {
    pub(crate) factor: u64,
    /// The precisions from `bits_min` to `bits_max` get the larger budget.
    pub(crate) bits_min: u32,
    pub(crate) bits_max: u32,
    /// Replaces `bits_max` in an [attempt](WorkBudget::attempt), which may use up any budget that it gets.
    pub(crate) optional_bits_max: u32,
}

/// The remaining work budget of an evaluation.
#[derive(Debug)]
pub(crate) struct WorkBudget<'c> {
    control: &'c Control,
    pub(super) limit: u64,
    remaining: u64,
    pub(crate) growth: Option<BudgetGrowth>,
    paid_tables: Vec<Table>,
    /// The earlier arguments of `prime_pi` and `prime`, which make later calls cheaper. `None` charges each call alone.
    pub(crate) ranks: Option<RankAccount>,
    /// `None` if the budget also pays for long work, at the costs of earlier versions.
    pub(crate) long: Option<LongAccount>,
    denial: Option<Denial>,
    pub(crate) methods: EnclosureMethods,
    pub(crate) shortfalls: Shortfalls,
}

impl<'c> WorkBudget<'c> {
    /// Creates a budget of `limit` units. Every charge also checks `control` for cancellation.
    pub(crate) fn new(limit: u64, control: &'c Control) -> Self {
        Self {
            control,
            limit,
            remaining: limit,
            growth: None,
            paid_tables: Vec::new(),
            ranks: None,
            long: None,
            denial: None,
            methods: EnclosureMethods::default(),
            shortfalls: Shortfalls::default(),
        }
    }

    /// Charges for an operation that is about to run.
    #[inline]
    pub(crate) fn charge(&mut self, units: u64) -> Result<(), EvalStop> {
        self.control.check()?;
        match self.remaining.checked_sub(units) {
            Some(left) => {
                self.remaining = left;
                Ok(())
            }
            None => Err(self.deny(units)),
        }
    }

    /// Charges for a table, unless this evaluation has paid for it.
    pub(crate) fn charge_once(&mut self, table: Table, units: u64) -> Result<(), EvalStop> {
        if !self.paid_tables.contains(&table) {
            self.charge(units)?;
            self.paid_tables.push(table);
        }
        Ok(())
    }

    /// Returns the refusal for a charge of `units`.
    #[cold]
    pub(crate) fn deny(&mut self, units: u64) -> EvalStop {
        self.denial = Some(Denial { units, growth: 1, place: None, account: DeniedAccount::Plain });
        refuse(RefusalKind::Work, Words::TooMuchWork.of([Message::shown(self.limit)]))
    }

    /// If a charge was refused, raises the estimate of the missing work. That charge and the work since `spent_before` are
    /// one of `times` equal parts.
    pub(crate) fn multiply_need(&mut self, spent_before: u64, times: u64) {
        let done = self.spent() - spent_before;
        if let Some(denial @ Denial { account: DeniedAccount::Plain, .. }) = &mut self.denial {
            denial.units = denial.units.saturating_add(done).saturating_mul(times).saturating_sub(done);
        }
    }

    /// If a charge was refused, records where in an integral or a series that happened.
    pub(crate) fn locate_denial(&mut self, place: Message) {
        if let Some(denial) = &mut self.denial {
            denial.place = Some(Box::new(place));
        }
    }

    pub(crate) fn denial(&self) -> Option<&Denial> {
        self.denial.as_ref()
    }

    pub(crate) fn control(&self) -> &'c Control {
        self.control
    }

    pub(crate) fn spent(&self) -> u64 {
        self.limit - self.remaining
    }

    pub(crate) fn remaining(&self) -> u64 {
        self.remaining
    }

    /// Runs an enclosure with the budget that [`BudgetGrowth`] gives its precision. If it spends a fraction of that budget,
    /// the plain budget loses the same fraction.
    pub(crate) fn at_precision<T>(
        &mut self,
        bits: u32,
        enclose: impl FnOnce(&mut Self) -> Result<T, EvalStop>,
    ) -> Result<T, EvalStop> {
        let Some(growth) = self.growth.filter(|growth| (growth.bits_min..=growth.bits_max).contains(&bits))
        else {
            return enclose(self);
        };
        let factor = growth.factor.min(u64::MAX / self.limit.max(1));
        self.limit *= factor;
        self.remaining *= factor;
        let result = self.without_growth(enclose);
        self.limit /= factor;
        self.remaining /= factor;
        if let (Err(_), Some(denial)) = (&result, &mut self.denial) {
            denial.units = denial.units.div_ceil(factor);
            denial.growth = factor;
        }
        result
    }

    /// Runs a computation with the plain budget at every precision.
    pub(crate) fn without_growth<T>(&mut self, compute: impl FnOnce(&mut Self) -> T) -> T {
        let growth = self.growth.take();
        let result = compute(self);
        self.growth = growth;
        result
    }

    /// Runs an optional computation with `1 / shares` of the remaining budget. Returns `None` if the
    /// computation exhausts that share or is refused for any other reason. A denial within the share is forgotten.
    pub(crate) fn attempt<T>(
        &mut self,
        shares: u64,
        attempt: impl FnOnce(&mut Self) -> Result<T, EvalStop>,
    ) -> Result<Option<T>, EvalStop> {
        let allowance = self.remaining / shares;
        let mut part = Self {
            remaining: allowance,
            paid_tables: std::mem::take(&mut self.paid_tables),
            ranks: self.ranks.take(),
            long: self.long.take(),
            shortfalls: std::mem::take(&mut self.shortfalls),
            denial: self.denial.as_ref().map(|denial| Denial { place: None, ..*denial }),
            growth: self.growth.map(|growth| BudgetGrowth { bits_max: growth.optional_bits_max, ..growth }),
            ..*self
        };
        let result = attempt(&mut part);
        self.remaining -= allowance - part.remaining;
        self.ranks = part.ranks;
        self.long = part.long;
        self.paid_tables = part.paid_tables;
        self.shortfalls = part.shortfalls;
        match result {
            Ok(found) => Ok(Some(found)),
            Err(EvalStop::Refused(_)) => Ok(None),
            Err(cancelled) => Err(cancelled),
        }
    }
}

/// The allowance for [long work](super::long).
impl WorkBudget<'_> {
    /// Gives the evaluation `units` for long work, if its version of answers has such an allowance.
    pub(crate) fn allow_long(&mut self, units: u64) {
        if let Some(account) = &mut self.long {
            account.limit = units;
        }
    }

    /// Makes the evaluation a trial that only counts long work.
    pub(crate) fn presume_long(&mut self) {
        if let Some(account) = &mut self.long {
            account.presumes = true;
        }
    }

    /// Counts a power modulo a number of `modulus_bits` in such a trial.
    pub(crate) fn presume_power(&mut self, units: u64, modulus_bits: u64) {
        self.spend_long(units);
        if let Some(account) = &mut self.long {
            account.presumed_bits = account.presumed_bits.max(modulus_bits);
        }
    }

    pub(crate) fn presumes_long(&self) -> bool {
        self.long.as_ref().is_some_and(|account| account.presumes)
    }

    #[inline]
    pub(crate) fn spent_long(&self) -> u64 {
        self.long.as_ref().map_or(0, |account| account.spent)
    }

    /// Returns the work of both kinds.
    #[inline]
    pub(crate) fn spent_in_all(&self) -> u64 {
        self.spent().saturating_add(self.spent_long())
    }

    pub(crate) fn remaining_long(&self) -> u64 {
        self.long.as_ref().map_or(0, |account| account.limit.saturating_sub(account.spent))
    }

    /// Counts work that is never refused.
    pub(crate) fn spend_long(&mut self, units: u64) {
        if let Some(account) = &mut self.long {
            account.spent = account.spent.saturating_add(units);
        }
    }

    /// Charges for long work that is about to run. If that is one power, its modulus has `modulus_bits`.
    pub(crate) fn charge_long(&mut self, units: u64, modulus_bits: Option<u64>) -> Result<(), EvalStop> {
        self.control.check()?;
        if units > self.remaining_long() {
            return Err(self.deny_long(units, modulus_bits));
        }
        self.spend_long(units);
        Ok(())
    }

    #[cold]
    pub(crate) fn deny_long(&mut self, units: u64, modulus_bits: Option<u64>) -> EvalStop {
        let stop = self.deny(units);
        self.denial =
            Some(Denial { units, growth: 1, place: None, account: DeniedAccount::Long { modulus_bits } });
        stop
    }

    /// Like [`Self::attempt`], with a budget of `units` whose use counts as long work.
    pub(crate) fn attempt_long<T>(
        &mut self,
        units: u64,
        attempt: impl FnOnce(&mut Self) -> Result<T, EvalStop>,
    ) -> Result<Option<T>, EvalStop> {
        let mut part = Self { long: Some(LongAccount::default()), ..Self::new(units, self.control) };
        let found = part.attempt(1, attempt);
        self.spend_long(part.spent());
        found
    }
}

/// Refuses a value whose size bound exceeds `EXACT_BITS_MAX`. `describe` describes the operation and its
/// operands.
pub(crate) fn check_bits(bits: u128, describe: impl FnOnce() -> Message) -> Result<(), EvalStop> {
    if bits <= u128::from(EXACT_BITS_MAX) {
        return Ok(());
    }
    let message = Words::TooManyBits.of([describe(), rounded(bits), Message::shown(EXACT_BITS_MAX)]);
    Err(refuse(RefusalKind::Size, message))
}

/// Refuses values that hold more memory together than an evaluation may.
pub(crate) fn check_held(held_bits: u64) -> Result<(), EvalStop> {
    if held_bits <= EVALUATION_HELD_BITS_MAX {
        return Ok(());
    }
    Err(refuse(RefusalKind::Size, Words::TooMuchHeld.of([Message::shown(EVALUATION_HELD_BITS_MAX)])))
}

/// Formats a bit count for a message. Size estimates saturate at `u64::MAX`.
fn rounded(bits: u128) -> Message {
    const SPELLED_OUT_END: u128 = 1_000_000_000_000;
    if bits < SPELLED_OUT_END {
        Message::shown(bits)
    } else if bits < u128::from(u64::MAX) {
        Words::About.of([Message::shown(bits.ilog2())])
    } else {
        Words::MoreThan.of([Message::shown(63)])
    }
}

/// Returns the bit length of the magnitude. It avoids the division in GMP's function, because every exact step calls it
/// several times.
pub(crate) fn integer_bits(value: &Integer) -> u64 {
    let limbs = value.as_limbs();
    limbs.last().map_or(0, |top| 8 * size_of_val(limbs) as u64 - u64::from(top.leading_zeros()))
}

/// Returns the combined bit length of the numerator and the denominator.
pub(crate) fn bits(value: &Rational) -> u64 {
    integer_bits(value.numer()) + integer_bits(value.denom())
}

fn limbs(bits: u64) -> u64 {
    bits / 64 + 1
}

/// Returns the cost of one or two passes over a number of this size.
pub(crate) fn linear_units(bits: u64) -> u64 {
    10 + limbs(bits)
}

/// Returns the cost of multiplying or dividing numbers of this size.
pub(crate) fn product_units(bits: u64) -> u64 {
    let limbs = limbs(bits);
    20 + 10 * limbs * u64::from(limbs.ilog2())
}

/// Returns the cost of a gcd of numbers of this size.
pub(crate) fn gcd_units(bits: u64) -> u64 {
    40 + product_units(bits).saturating_mul(u64::from(limbs(bits).ilog2() + 1))
}

/// Returns the cost of a power modulo a number, for an exponent and a modulus of these sizes.
pub(crate) fn modular_power_units(exponent_bits: u64, modulus_bits: u64) -> u64 {
    (exponent_bits + 1).saturating_mul(3 * product_units(modulus_bits))
}

/// Returns the cost of an elementary function or a constant at this precision.
pub(crate) fn elementary_units(bits: u64) -> u64 {
    let limbs = limbs(bits);
    2_000 + product_units(bits).saturating_mul(8 + 3 * u64::from(limbs.ilog2()))
}

/// Formats a number for a message. A long number is described by its size instead.
pub(crate) fn shown(value: &Rational) -> Message {
    const BITS_WHOLE: u64 = 100;
    if bits(value) <= BITS_WHOLE {
        let is_plain = *value.denom() == 1 && *value >= 0;
        if is_plain { Message::shown(value) } else { Message::Text(format!("({value})")) }
    } else if *value.denom() == 1 {
        Words::LongInteger.of([Message::shown(integer_bits(value.numer()))])
    } else {
        Words::LongFraction.of([Message::shown(bits(value))])
    }
}
