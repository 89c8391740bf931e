//! Keeps the rules of the earlier answer versions, by which stored jobs are still answered and audited. Nothing here may
//! change, not even a charge to the work budget, because signed outcomes depend on it.
//!
//! | in the first version | function |
//! |---|---|
//! | fewer primes are proven, and the others are refused | [`primality_test`] |
//! | sides that agree to the compared digits are not examined further | [`stops_at_agreement`] |
//! | a value that must be an integer gets no extra precision | [`settled_bits_max`] |
//!
//! | in the versions 1 to 3 | function |
//! |---|---|
//! | the grammar has no forms, and fewer functions | [`Version::dialect`] |
//! | small integers and literals cost what their sizes say | [`has_flat_costs`] |
//! | an arithmetic step has a smaller base cost, and logic is free | [`step_units`], [`logic_units`] |
//! | the budgets are constant, and a refusal gives no advice | [`takes_work_factor`] |
//! | memory is limited for each side | [`side_memory`] |
//! | `zeta` takes only integers from 2 on | [`check_zeta_argument`] |
//!
//! | in the versions 1 to 5 | function |
//! |---|---|
//! | zeros after the point count as agreeing digits where a side is zero, or no precision shows more | [`counts_leading_zeros`] |
//! | a side whose leading digits no precision shows is refused | [`refuses_open_digits`] |
//! | an answer has no notes | [`recorded_coverage`] |
//!
//! | in the versions 1 to 6 | function |
//! |---|---|
//! | the grammar lacks the language of searches, and `%` does not reach into its dividend | [`Version::dialect`] |
//! | `binomial` takes no negative argument | [`check_binomial_arguments`] |
//! | a product or a quotient of a long integer and a word costs as much as one of two long integers | [`has_linear_word_products`] |

use analysis::Methods;
use job::{
    answers::Version,
    expressions::{Coverage, Message, RefusalKind, Words},
};
use rug::{Complete, Integer, Rational, integer::IsPrime};
use wire::limits::EXACT_HELD_BITS_MAX;

use super::exact_function::zeta_argument;
use crate::{
    budget::work::{EvalStop, WorkBudget, bits, integer_bits, refuse, shown},
    number_theory::prime::{
        self, BASES_WIDE, Primality,
        history::{BAILLIE_PSW_REPETITIONS, power_units, quick_test},
        is_prime_u64,
    },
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

/// Returns whether `version` makes no attempt to order two sides that agree.
pub(super) fn stops_at_agreement(version: Version) -> bool {
    version.is_first()
}

/// Returns whether `version` says of small sides that they agree to D digits if they differ by less than `10^-D`.
pub(super) fn counts_leading_zeros(version: Version) -> bool {
    version < Version::Sixth
}

/// Returns whether `version` refuses a side whose digits for the checksum are not settled.
pub(crate) fn refuses_open_digits(version: Version) -> bool {
    version < Version::Sixth
}

/// Returns what the outcomes of `version` keep of `coverage`.
pub(crate) fn recorded_coverage(version: Version, coverage: Coverage) -> Coverage {
    if version.has_coverage() { coverage } else { Coverage::default() }
}

/// Returns the highest precision at which `version` rounds a value to an integer, unless that is the current one.
pub(super) fn settled_bits_max(version: Version, precision_bits_max: u32) -> Option<u32> {
    version.is_first().then_some(precision_bits_max)
}

/// Returns whether `version` has the costs of [`crate::words`], and the shortcuts that go with them.
pub(crate) fn has_flat_costs(version: Version) -> bool {
    version.has_scans()
}

/// Returns whether `version` has the costs of `long`.
pub(super) fn has_linear_word_products(version: Version) -> bool {
    version.has_searches()
}

/// Returns the cost of an arithmetic step in `version`, unless that is the current one.
pub(super) fn step_units(version: Version) -> Option<u64> {
    (!has_flat_costs(version)).then_some(5)
}

/// Returns the cost of a comparison or a connective in `version`, unless that is the current one.
pub(super) fn logic_units(version: Version) -> Option<u64> {
    (!has_flat_costs(version)).then_some(0)
}

/// Returns whether a job of `version` can ask for more work.
pub(crate) fn takes_work_factor(version: Version) -> bool {
    version.has_scans()
}

/// The total size of the exact values that have entered the enclosed code of one side.
#[derive(Debug)]
pub(crate) struct SideMemory(u64);

/// Returns `None` if `version` limits the memory of the whole evaluation instead.
pub(super) fn side_memory(version: Version) -> Option<SideMemory> {
    (!version.has_scans()).then_some(SideMemory(0))
}

impl SideMemory {
    pub(super) fn hold(&mut self, value: &Rational) -> Result<(), EvalStop> {
        self.0 += bits(value);
        if self.0 > EXACT_HELD_BITS_MAX {
            return Err(refuse(
                RefusalKind::Size,
                Words::TooLargeTogether.of([Message::shown(EXACT_HELD_BITS_MAX)]),
            ));
        }
        Ok(())
    }
}

/// Refuses an argument of `zeta` that `version` does not take. `exact` is `None` for an enclosed one.
pub(super) fn check_zeta_argument(version: Version, exact: Option<&Rational>) -> Result<(), EvalStop> {
    match exact {
        _ if version.has_scans() => Ok(()),
        Some(argument) => zeta_argument(argument).map(drop),
        None => Err(refuse(RefusalKind::Type, Words::NeedsExactIntegers.of(["zeta".into()]))),
    }
}

/// Refuses the integer arguments of `binomial` that `version` does not take.
pub(super) fn check_binomial_arguments(version: Version, n: &Rational, k: &Rational) -> Result<(), EvalStop> {
    if version.has_searches() || !n.is_integer() || !k.is_integer() || (*n >= 0 && *k >= 0) {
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

pub(super) fn analysis_methods(answers: Version) -> Methods {
    if answers >= Version::Ninth { Methods::Newest } else { Methods::Eighth }
}
