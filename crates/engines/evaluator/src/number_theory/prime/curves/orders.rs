//! Finds orders of curves modulo n that are a probable prime times small factors. It computes no curve.
//!
//! If 4n = t^2 + |D| v^2, curves with complex multiplication by D have the orders n + 1 - t and n + 1 + t. A solution
//! needs every prime discriminant in D to be a square modulo n, which is quick to test. The square root of D is then a
//! product of roots that other discriminants share, and Cornacchia's method finds the solution from it.

use std::cmp::Reverse;

use rug::{Complete, Integer};

use super::{
    discriminants::Discriminant,
    field::{Field, search_power},
    small_factors::{bound_bits, rough_parts},
};
use crate::budget::work::{EvalStop, WorkBudget, integer_bits};

/// Some curve with this discriminant has n + 1 - `trace` = `cofactor` * q points.
#[derive(Debug)]
pub(super) struct Order {
    pub(super) discriminant: &'static Discriminant,
    pub(super) trace: Integer,
    pub(super) cofactor: Integer,
    pub(super) q: Integer,
}

/// The search modulo one number. It goes on where it stopped if the proof comes back from a dead end.
pub(super) struct OrderSearch<D> {
    pub(super) field: Field,
    discriminants: D,
    /// The orders whose q is not tested yet. The most promising one is the last.
    untested: Vec<Order>,
}

impl<D: Iterator<Item = &'static Discriminant>> OrderSearch<D> {
    pub(super) fn new(n: Integer, discriminants: D) -> Self {
        Self { field: Field::new(n), discriminants, untested: Vec::new() }
    }

    /// Returns the next order whose q is a probable prime, or `None` at a dead end.
    ///
    /// Fermat's test suffices. If a composite q passes it, the search modulo q comes to a dead end.
    pub(super) fn next(&mut self, work: &mut WorkBudget<'_>) -> Result<Option<Order>, EvalStop> {
        loop {
            while let Some(order) = self.untested.pop() {
                work.charge(self.field.costs.power)?;
                if search_power(work, &2.into(), &order.q, &order.q)? == 2 {
                    return Ok(Some(order));
                }
            }
            let batch = self.next_batch(work)?;
            if batch.is_empty() {
                return Ok(None);
            }
            self.untested = self.ranked(work, batch)?;
        }
    }

    /// Returns the next traces with their discriminants. Returns none if no discriminant is left, or if n is composite.
    fn next_batch(
        &mut self,
        work: &mut WorkBudget<'_>,
    ) -> Result<Vec<(&'static Discriminant, Integer)>, EvalStop> {
        let costs = self.field.costs;
        // By Mertens' theorem, one in so many orders is a prime times small factors.
        let orders_per_prime = costs.bits * 9 / (16 * u64::from(bound_bits(costs.bits)));
        let mut batch = Vec::new();
        while let Some(discriminant) = self.discriminants.next() {
            work.charge(2 * costs.symbol())?;
            if discriminant.factors.iter().any(|&factor| Integer::from(factor).jacobi(&self.field.n) != 1) {
                continue;
            }
            let Some(root) = self.field.root_of_product(work, &discriminant.factors)? else {
                return Ok(Vec::new());
            };
            work.charge(costs.cornacchia())?;
            let traces = traces(&self.field.n, discriminant.magnitude, root);
            batch.extend(
                traces
                    .into_iter()
                    .flat_map(|trace| [-trace.clone(), trace])
                    .map(|trace| (discriminant, trace)),
            );
            // A larger batch offers a smaller q. That pays only while the curves are cheap.
            let wanted = if discriminant.degree <= 2 { 2 * orders_per_prime } else { orders_per_prime / 2 };
            if batch.len() as u64 > wanted {
                break;
            }
        }
        Ok(batch)
    }

    /// Splits the orders, and sorts those whose q is large enough for the theorem and smaller than n.
    fn ranked(
        &self,
        work: &mut WorkBudget<'_>,
        batch: Vec<(&'static Discriminant, Integer)>,
    ) -> Result<Vec<Order>, EvalStop> {
        let Field { n, costs, .. } = &self.field;
        let sizes: Vec<Integer> = batch.iter().map(|(_, trace)| (n - trace).complete() + 1_u32).collect();
        let rough = rough_parts(work, &sizes, *costs)?;
        let q_min = (n.root_ref(4).complete() + 2_u32).square();
        let mut orders = Vec::new();
        for (((discriminant, trace), size), q) in batch.into_iter().zip(sizes).zip(rough) {
            if q >= q_min && q < size {
                orders.push(Order { discriminant, trace, cofactor: size.div_exact(&q), q });
            }
        }
        // The root of a polynomial costs as much as proving a q that is longer by this many bits.
        let root_bits =
            |degree: u32| if degree <= 2 { 0 } else { 450 * u64::from(degree).pow(2) / costs.bits };
        orders.sort_by_key(|order| Reverse(integer_bits(&order.q) + root_bits(order.discriminant.degree)));
        Ok(orders)
    }
}

/// Returns the traces of the curves with the discriminant -`magnitude`, up to their signs. `root` is a square root of that
/// discriminant modulo n.
fn traces(n: &Integer, magnitude: u32, root: Integer) -> Vec<Integer> {
    let four_n = (n << 2_u32).complete();
    let trace_max = four_n.sqrt_ref().complete();
    let mut previous = (n << 1_u32).complete();
    let mut trace = if root.is_odd() == (magnitude % 2 == 1) { root } else { n - root };
    while trace > trace_max {
        previous %= &trace;
        std::mem::swap(&mut previous, &mut trace);
    }
    let rest = four_n - trace.square_ref();
    if !rest.is_divisible_u(magnitude) {
        return Vec::new();
    }
    let (v, excess) = rest.div_exact_u(magnitude).sqrt_rem(Integer::new());
    // The rings of -3 and -4 have further units, and each unit gives a twist.
    match magnitude {
        _ if excess != 0 => Vec::new(),
        3 => vec![(v.clone() * 3_u32 + &trace) >> 1_u32, (v * 3_u32 - &trace) >> 1_u32, trace],
        4 => vec![v << 1_u32, trace],
        _ => vec![trace],
    }
}
