//! Keeps the operations on values that only earlier versions of answers run. Nothing here may change, not even a charge
//! to the budget, because signed outcomes depend on it. [`crate::choices`] says which versions run each.

use expression::Function;
use job::expressions::{Message, RefusalKind, Words};
use rug::{Integer, Rational};
use wire::limits::EXACT_HELD_BITS_MAX;

use super::{exact_function, relation::Relation, value::StackValue};
use crate::{
    budget::work::{EvalStop, WorkBudget, bits, malformed, refuse, shown},
    choices::{Agreement, BinomialDomain, MemoryLimit, ZetaDomain},
    reals::enclosed::unsettled,
};

/// Under [`Costs::BySize`](crate::choices::Costs::BySize), each operation adds a cost for the sizes of its operands to this.
pub(super) const STEP_UNITS: u64 = 5;

/// Enforces [`MemoryLimit::PerSide`], and does nothing under another limit.
#[derive(Debug)]
pub(super) struct SideMemory {
    limit: MemoryLimit,
    /// The total size of the exact values in the enclosed code of the current side.
    held_bits: u64,
}

impl SideMemory {
    pub(super) fn new(limit: MemoryLimit) -> Self {
        Self { limit, held_bits: 0 }
    }

    pub(super) fn clear(&mut self) {
        self.held_bits = 0;
    }

    /// Counts an exact value that enclosed code is about to retain, and returns it.
    #[inline]
    pub(super) fn hold(&mut self, value: Rational) -> Result<Rational, EvalStop> {
        if self.limit == MemoryLimit::PerSide {
            self.held_bits += bits(&value);
            if self.held_bits > EXACT_HELD_BITS_MAX {
                let message = Words::TooLargeTogether.of([Message::shown(EXACT_HELD_BITS_MAX)]);
                return Err(refuse(RefusalKind::Size, message));
            }
        }
        Ok(value)
    }
}

/// Under [`Agreement::WithLeadingZeros`], blurred sides agree if they differ by at most `10^-digits`, and are otherwise
/// refused. Any other relation is returned as it is.
pub(super) fn count_leading_zeros(
    agreement: Agreement,
    relation: Relation,
    digits: u32,
    last_bits: u32,
) -> Result<Relation, EvalStop> {
    match relation {
        Relation::Blurred(closeness, reason) if agreement == Agreement::WithLeadingZeros => {
            closeness.is_within(digits).then_some(Relation::Agree).ok_or_else(|| unsettled(reason, last_bits))
        }
        relation => Ok(relation),
    }
}

/// Applies `prime_pi` to the floor of an enclosed value, without the shortcut for words.
pub(super) fn count_primes(work: &mut WorkBudget<'_>, floor: Integer) -> Result<StackValue, EvalStop> {
    Ok(exact_function::call(work, Function::PrimePi, &[floor.into()])?.ok_or_else(malformed)?.into())
}

/// Refuses an argument of `zeta` outside `domain`. `exact` is `None` for an enclosed argument.
pub(super) fn check_zeta_argument(domain: ZetaDomain, exact: Option<&Rational>) -> Result<(), EvalStop> {
    if domain == ZetaDomain::AllNumbers {
        return Ok(());
    }
    let name = Function::Zeta.name();
    let n = exact.ok_or_else(|| refuse(RefusalKind::Type, Words::NeedsExactIntegers.of([name.into()])))?;
    match exact_function::integer(name, n)?.to_u32() {
        Some(2..) => Ok(()),
        _ => {
            Err(refuse(RefusalKind::Undefined, Words::ZetaArgument.of([Message::shown(u32::MAX), shown(n)])))
        }
    }
}

/// Refuses integer arguments of `binomial` outside `domain`.
pub(super) fn check_binomial_arguments(
    domain: BinomialDomain,
    n: &Rational,
    k: &Rational,
) -> Result<(), EvalStop> {
    if domain != BinomialDomain::Naturals || !n.is_integer() || !k.is_integer() || (*n >= 0 && *k >= 0) {
        return Ok(());
    }
    let call = Words::CallOfTwo.of(["binomial".into(), shown(n), shown(k)]);
    Err(refuse(RefusalKind::Undefined, Words::NotDefinedOfNegatives.of([call])))
}
