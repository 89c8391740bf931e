//! Proves a prime of any form by elliptic curves (Atkin and Morain, "Elliptic curves and primality proving", 1993).
//!
//! A proof is a chain of steps. Each step shows that n is prime if a smaller q is, and the last q is below 2^64. The search
//! first descends from n by the [`orders`] of curves alone, and goes back at a dead end. It then climbs up again, builds each
//! curve ([`twists`]), and hands it to the [`checker`]. Only that checker has to be right. A mistake in any other file can
//! lose a proof, but cannot make one.
//!
//! Nothing is random, and every charge depends only on n. So all machines find the same proof, or give up at the same step.

mod checker;
mod class_polynomial;
mod discriminants;
mod field;
mod j_invariant;
mod orders;
mod polynomial_root;
mod small_factors;
#[cfg(test)]
mod tests;
mod twists;
mod units;

use rug::Integer;

use self::{
    checker::{ProvenPrime, Step},
    discriminants::{Discriminant, discriminants},
    orders::{Order, OrderSearch},
    twists::accepted_step,
    units::Costs,
};
use crate::budget::work::{EvalStop, WorkBudget};

/// Returns whether the probable prime n is proven prime. `false` proves nothing.
pub(super) fn prove(work: &mut WorkBudget<'_>, n: &Integer) -> Result<bool, EvalStop> {
    Ok(find_proof(work, n, &discriminants())?.is_some())
}

/// Returns the typical cost of [`prove`] for a prime of this length.
pub(super) fn estimated_units(bits: u64) -> u64 {
    // This is fitted to proofs of 30 to 1,000 digits. Short proofs spend most of their work in the checker. Long ones need
    // discriminants of higher degrees.
    let powers = bits.saturating_add(270 + bits.saturating_pow(3) / 7_000_000);
    Costs::of(bits).power.saturating_mul(powers)
}

/// A number of the chain, and the order that leads from it to the next one.
struct Link<D> {
    search: OrderSearch<D>,
    order: Order,
}

/// Returns the steps that the checker has accepted, beginning with that of n.
fn find_proof<D>(
    work: &mut WorkBudget<'_>,
    n: &Integer,
    discriminants: &D,
) -> Result<Option<Vec<Step>>, EvalStop>
where
    D: Iterator<Item = &'static Discriminant> + Clone,
{
    if n.is_even() || n.to_u64().is_some() || *n < 0 {
        return Ok(ProvenPrime::of_word(n).map(|_| Vec::new()));
    }
    let mut chain = Vec::new();
    let mut search = OrderSearch::new(n.clone(), discriminants.clone());
    loop {
        if let Some(order) = search.next(work)? {
            let q = order.q.clone();
            chain.push(Link { search, order });
            if q.to_u64().is_none() {
                search = OrderSearch::new(q, discriminants.clone());
                continue;
            }
            if let Some((steps, proven)) = climb(work, &mut chain, &q)? {
                return Ok((proven.value() == n).then_some(steps));
            }
        }
        // The last link's q is a dead end, so that link needs another order.
        let Some(link) = chain.pop() else { return Ok(None) };
        search = link.search;
    }
}

/// Proves the numbers of the chain, from its last q upwards, and removes their links. If it fails, the number that it could
/// not prove is the q of the last link that remains.
fn climb<D>(
    work: &mut WorkBudget<'_>,
    chain: &mut Vec<Link<D>>,
    last: &Integer,
) -> Result<Option<(Vec<Step>, ProvenPrime)>, EvalStop> {
    let Some(mut proven) = ProvenPrime::of_word(last) else { return Ok(None) };
    let mut steps = Vec::new();
    while let Some(Link { mut search, order }) = chain.pop() {
        let Some((step, above)) = accepted_step(work, &mut search.field, &order, &proven)? else {
            return Ok(None);
        };
        steps.push(step);
        proven = above;
    }
    steps.reverse();
    Ok(Some((steps, proven)))
}
