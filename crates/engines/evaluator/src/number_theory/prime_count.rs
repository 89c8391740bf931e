//! Evaluates `prime_pi` and `prime`, and charges for them.

use expression::Function;
use job::expressions::{Message, RefusalKind, Words};
use rug::Integer;
use wire::limits::{PRIME_INDEX_DIGITS_MAX, PRIME_PI_DIGITS_MAX};

use crate::{
    budget::work::{EvalStop, WorkBudget, malformed, refuse, shown},
    cache::ScanCache,
    ranks::{RankAccount, RankQuestion, count_units},
    words,
};

pub(crate) fn prime_count(work: &mut WorkBudget<'_>, x: &Integer) -> Result<u64, EvalStop> {
    if *x < 3 {
        return Ok(u64::from(*x == 2));
    }
    let Some(x) = x.to_u64().filter(|x| *x <= 10_u64.pow(PRIME_PI_DIGITS_MAX)) else {
        let message = Words::PrimePiHuge.of([shown(&x.into()), Message::shown(PRIME_PI_DIGITS_MAX)]);
        return Err(refuse(RefusalKind::Size, message));
    };
    if x < words::SIEVE_END && work.ranks.is_none() {
        work.charge(count_units(x))?;
    }
    call(work, Function::PrimePi, x)
}

/// `n` must be positive.
pub(crate) fn nth_prime(work: &mut WorkBudget<'_>, n: &Integer) -> Result<u64, EvalStop> {
    let Some(n) = n.to_u64().filter(|n| *n <= 10_u64.pow(PRIME_INDEX_DIGITS_MAX)) else {
        let message = Words::PrimeIndexHuge.of([shown(&n.into()), Message::shown(PRIME_INDEX_DIGITS_MAX)]);
        return Err(refuse(RefusalKind::Size, message));
    };
    call(work, Function::Prime, n)
}

fn call(work: &mut WorkBudget<'_>, function: Function, argument: u64) -> Result<u64, EvalStop> {
    match RankQuestion::of(function, argument.into()) {
        Some(question) => answer(work, question),
        None => words::call(function, &[argument.into()])
            .and_then(|listed| listed.try_into().ok())
            .ok_or_else(malformed),
    }
}

/// Evaluates `prime_pi` or `prime` of a word beyond the table of [`words::call`], at the cost that the lanes assume.
pub(crate) fn far_call(
    work: &mut WorkBudget<'_>,
    function: Function,
    argument: i128,
) -> Result<Option<i128>, EvalStop> {
    let question = RankQuestion::of(function, argument).filter(|_| work.ranks.is_some());
    question.map(|question| answer(work, question).map(i128::from)).transpose()
}

fn answer(work: &mut WorkBudget<'_>, question: RankQuestion) -> Result<u64, EvalStop> {
    let units = work.ranks.as_mut().map_or_else(|| question.units_alone(), |account| account.enter(question));
    if let Err(stop) = work.charge(units) {
        // The evaluation may go on after this refusal. Later calls must not get a discount for an unpaid one.
        work.ranks.iter_mut().for_each(RankAccount::forget);
        return Err(stop);
    }
    let control = work.control();
    Ok(ScanCache::with(control, |cache| cache.ranks.answer(question, control))?)
}
