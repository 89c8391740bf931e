//! Keeps the operations on values that only earlier versions of answers run. Nothing here may change, not even a charge
//! to the budget, because signed outcomes depend on it. [`crate::choices`] says which versions run each.

use expression::Function;
use job::{
    answers::Version,
    expressions::{Message, RefusalKind, Words},
};
use rug::{Complete, Integer, Rational, integer::IsPrime};
use wire::limits::EXACT_HELD_BITS_MAX;

use super::{exact_function, relation::Relation, term::StepCosts, value::StackValue};
use crate::{
    budget::work::{EvalStop, WorkBudget, bits, integer_bits, malformed, refuse, shown},
    choices::{Agreement, BinomialDomain, MemoryLimit, ZetaDomain},
    number_theory::prime::{
        self, BASES_WIDE, Primality,
        history::{BAILLIE_PSW_REPETITIONS, power_units, quick_test},
        is_prime_u64,
    },
    reals::enclosed::unsettled,
};

/// The trial division bound for factoring n - 1 in Pocklington's criterion.
const TRIAL_LIMIT: u32 = 1 << 16;

type PrimalityTest = fn(&mut WorkBudget<'_>, &Integer) -> Result<Primality, EvalStop>;

/// Returns the primality test of `version`, unless that is the current one.
pub(super) fn primality_test(version: Version) -> Option<PrimalityTest> {
    match version {
        Version::First => Some(|work, n| Ok(primality_v1(work, n)?.into())),
        Version::Second | Version::Third => Some(prime::history::primality),
        _ => None,
    }
}

/// A step has a small base cost, to which each operation adds a cost for the sizes of its operands. Logic is free.
pub(super) const COSTS_BY_SIZE: StepCosts = StepCosts { are_flat: false, step_units: 5, logic_units: 0 };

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

/// Tests `n` for primality, and refuses a number that it cannot prove.
fn primality_v1(work: &mut WorkBudget<'_>, n: &Integer) -> Result<bool, EvalStop> {
    if let Some(is_prime) = quick_test(work, n)? {
        return Ok(is_prime);
    }
    let bits = integer_bits(n);
    match pocklington(work, n)? {
        Some(verdict) => Ok(verdict),
        None => Err(refuse(
            RefusalKind::Work,
            Message::Text(format!(
                "`is_prime` of an integer of {bits} bits that passes every quick test but cannot be proven prime \
                 here; only primes below 3.3e24, of the form 2^p - 1, or with many small factors in n - 1 can"
            )),
        )),
    }
}

/// Applies Pocklington's criterion: n is prime if the factored part of n - 1 exceeds sqrt(n) and each of its
/// primes q has a base a with a^(n-1) = 1 modulo n and gcd(a^((n-1)/q) - 1, n) = 1. Returns `None` if the
/// criterion is inconclusive.
fn pocklington(work: &mut WorkBudget<'_>, n: &Integer) -> Result<Option<bool>, EvalStop> {
    let n_minus_one = Integer::from(n - 1u32);
    let bits = integer_bits(n);
    work.charge(u64::from(TRIAL_LIMIT) * (20 + bits / 64))?;
    let (mut primes, cofactor) = trial_factors(&n_minus_one);
    let mut factored = Integer::from(&n_minus_one / &cofactor);
    if let Some(cofactor_u64) = cofactor.to_u64()
        && cofactor_u64 > 1
        && is_prime_u64(cofactor_u64)
    {
        primes.push(cofactor.clone());
        factored *= &cofactor;
    }
    if factored.square_ref().complete() <= *n && cofactor.to_u64().is_none() {
        work.charge(4 * power_units(bits))?;
        // The cofactor may be a large prime. It is smaller than n, so it can be proven recursively.
        if cofactor.is_probably_prime(BAILLIE_PSW_REPETITIONS) == IsPrime::No
            || !primality_v1(work, &cofactor)?
        {
            return Ok(None);
        }
        factored *= &cofactor;
        primes.push(cofactor);
    }
    if factored.square_ref().complete() <= *n {
        return Ok(None);
    }
    for prime in &primes {
        let mut has_witness = false;
        for base in BASES_WIDE {
            work.charge(2 * power_units(bits))?;
            let Ok(fermat_power) = Integer::from(base).pow_mod(&n_minus_one, n) else {
                return Ok(Some(false));
            };
            if fermat_power != 1 {
                return Ok(Some(false));
            }
            let part = Integer::from(&n_minus_one / prime);
            let Ok(power) = Integer::from(base).pow_mod(&part, n) else { return Ok(Some(false)) };
            let divisor = (power - 1u32).gcd(n);
            if divisor == 1 {
                has_witness = true;
                break;
            }
            if divisor != *n {
                return Ok(Some(false));
            }
        }
        if !has_witness {
            return Ok(None);
        }
    }
    Ok(Some(true))
}

/// Returns the distinct small prime factors of `number` and the remaining cofactor.
fn trial_factors(number: &Integer) -> (Vec<Integer>, Integer) {
    let mut primes = Vec::new();
    let mut cofactor = number.clone();
    for candidate in std::iter::once(2).chain((3..TRIAL_LIMIT).step_by(2)) {
        if cofactor.is_divisible_u(candidate) {
            let prime = Integer::from(candidate);
            cofactor.remove_factor_mut(&prime);
            primes.push(prime);
        }
    }
    (primes, cofactor)
}
