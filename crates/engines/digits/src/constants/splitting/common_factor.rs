//! Divides P, Q and T of a node by a factor that they share, which shortens all products above the node.
//!
//! The factor depends only on the number n of terms, so nothing is factorized. Let r be a prime, and let p and q
//! each have at least d linear factors whose slope r does not divide. Of m consecutive values of such a factor,
//! at least `floor(m / r^j)` are multiples of `r^j`, so r divides their product at least as often as it divides
//! `m!`. P, Q and every summand of T are multiples of the product of the first m values of p and the other
//! `n - m` values of q, for some m. So r divides them at least d times as often as it divides
//! `m! (n - m)! = n! / binomial(n, m)`, and it divides the binomial at most `floor(log_r n)` times (Kummer).
//!
//! The factor has about `d (log2 n - 4)` bits for each term. The divisions cost as much as one level of merges,
//! so they take place at one level only.

use std::{collections::BTreeMap, iter::successors};

use arithmetic::{
    control::{Interrupted, Site},
    parallel::{join_if, map_if},
    product::{ExactDivisor, MulBackend},
};
use job::series::{Hypergeometric, Polynomial};
use rug::{Integer, ops::Pow};

use super::{SplitNode, second_half_terms};
use crate::constants::{
    approx_int::ApproxInt,
    checked_int::{CheckedInt, ResidueChecks},
};

/// The divided nodes have at most this share of the terms, so that many levels gain from them.
const NODES_MIN: u64 = 256;
/// Shorter nodes share too little.
const NODE_TERMS_MIN: u64 = 1 << 10;
/// Longer nodes would leave too many levels below them without the gain.
const NODE_TERMS_MAX: u64 = 1 << 14;
/// A node uses the factor for its number of terms, rounded down to this many leading bits.
const LENGTH_BITS: u32 = 4;
/// T may be longer than P and Q by the length of one value of a, for which this much room is left.
const WEIGHT_BITS: u64 = 1 << 10;
/// Fewer powers of primes are multiplied on one thread.
const PARALLEL_PRIMES: usize = 64;

/// The common factors of the nodes of one tree.
pub(super) struct CommonFactors {
    /// The highest nodes with at most this many terms are divided.
    pub(super) node_terms_max: u64,
    /// By the least number of terms. All are computed first, because the nodes that need one run at the same time.
    factors: BTreeMap<u64, CommonFactor>,
}

struct CommonFactor {
    factor: CheckedInt,
    /// The factor, prepared for exact divisions.
    divisor: ExactDivisor,
    dividend_bits_max: u64,
}

impl CommonFactors {
    /// Returns `None` if a tree of `terms` terms gains nothing. No term should add more than `term_bits` to a number.
    pub(super) fn new(
        series: &Hypergeometric,
        terms: u64,
        term_bits: u64,
        checks: &ResidueChecks<'_>,
    ) -> Result<Option<Self>, Interrupted> {
        let node_terms_max = (terms / NODES_MIN).min(NODE_TERMS_MAX);
        let has_slopes = [&series.p, &series.q].iter().all(|polynomial| slopes(polynomial).next().is_some());
        if !has_slopes || node_terms_max < NODE_TERMS_MIN {
            return Ok(None);
        }
        let step = |terms: u64| 1 << (terms.bit_width() - LENGTH_BITS);
        // The shortest divided node is the second half of the shortest undivided one.
        let shortest = second_half_terms(node_terms_max + 1);
        let first = shortest - shortest % step(shortest);
        let lengths = successors(Some(first), |terms| Some(terms + step(*terms)));
        let prepare = |terms: u64| {
            let factor = product_of_powers(&prime_powers(series, terms), checks)?;
            let dividend_bits_max = (terms + step(terms)).min(node_terms_max) * term_bits + WEIGHT_BITS;
            let divisor =
                ExactDivisor::new(factor.value(), dividend_bits_max, MulBackend::Fast(checks.control()));
            Ok((terms, CommonFactor { factor, divisor, dividend_bits_max }))
        };
        let factors = map_if(true, lengths.take_while(|terms| *terms <= node_terms_max).collect(), &prepare);
        Ok(Some(Self { node_terms_max, factors: factors.into_iter().collect::<Result<_, Interrupted>>()? }))
    }

    /// Divides a node of `terms` terms that has lost no factors yet, unless it is truncated or longer than expected.
    pub(super) fn divide(
        &self,
        node: &mut SplitNode,
        terms: u64,
        has_p: bool,
        checks: &ResidueChecks<'_>,
    ) -> Result<(), Interrupted> {
        let SplitNode { p, p_bits, qb, t, .. } = node;
        let Some((_, CommonFactor { factor, divisor, dividend_bits_max })) =
            self.factors.range(..=terms).next_back()
        else {
            return Ok(());
        };
        let can_divide =
            |number: &ApproxInt| number.is_exact() && number.mantissa.bits() <= *dividend_bits_max;
        if !(can_divide(p) && can_divide(qb) && can_divide(t)) {
            return Ok(());
        }
        let divide = |number: &mut ApproxInt| {
            number.mantissa = checks.exact_quotient(Site::Merge, &number.mantissa, factor, divisor)?;
            Ok::<_, Interrupted>(())
        };
        let numbers = [qb, t].into_iter().chain(has_p.then_some(p)).collect();
        map_if(true, numbers, &divide).into_iter().collect::<Result<(), _>>()?;
        *p_bits = p_bits.saturating_sub(factor.bits().saturating_sub(1));
        Ok(())
    }
}

/// The slope and the power of each linear factor.
fn slopes(polynomial: &Polynomial) -> impl Iterator<Item = (i128, u64)> {
    polynomial.factors.iter().filter_map(|factor| match factor.coefficients[..] {
        [_, slope] => Some((slope, factor.power.into())),
        _ => None,
    })
}

/// The odd primes of the common factor of `terms` terms, each with its exponent.
fn prime_powers(series: &Hypergeometric, terms: u64) -> Vec<(u64, u64)> {
    let is_prime = |odd: &u64| (3..=odd.isqrt()).step_by(2).all(|divisor| !odd.is_multiple_of(divisor));
    let exponent = |prime: u64| {
        let count = |polynomial| -> u64 {
            let coprime = slopes(polynomial).filter(|(slope, _)| slope % i128::from(prime) != 0);
            coprime.map(|(_, power)| power).sum()
        };
        let of_each: u64 = (1..=terms.ilog(prime)).map(|power| terms / prime.pow(power) - 1).sum();
        count(&series.p).min(count(&series.q)) * of_each
    };
    (3..=terms / 2).step_by(2).filter(is_prime).map(|prime| (prime, exponent(prime))).collect()
}

fn product_of_powers(powers: &[(u64, u64)], checks: &ResidueChecks<'_>) -> Result<CheckedInt, Interrupted> {
    match *powers {
        [] => Ok(checks.wrap(1)),
        [(prime, exponent)] => {
            let form = checks.prime().power(checks.prime().montgomery_form(prime), exponent);
            let exponent = u32::try_from(exponent).unwrap_or(u32::MAX);
            checks.compute_checked(Site::Merge, form, |_| Integer::from(prime).pow(exponent))
        }
        _ => {
            let (low, high) = powers.split_at(powers.len() / 2);
            let is_parallel = powers.len() >= PARALLEL_PRIMES;
            let (low, high) =
                join_if(is_parallel, || product_of_powers(low, checks), || product_of_powers(high, checks));
            checks.product(Site::Merge, &low?, &high?)
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use arithmetic::control::Control;
    use job::series::PolynomialFactor;
    use proptest::prelude::*;

    use super::*;
    use crate::constants::terms::Terms;

    fn polynomial() -> impl Strategy<Value = Polynomial> {
        let factor = (prop::collection::vec(-30_i128..30, 1..4), 1_u8..4)
            .prop_map(|(coefficients, power)| PolynomialFactor { coefficients, power });
        (1_i128..50, prop::collection::vec(factor, 0..5))
            .prop_map(|(constant, factors)| Polynomial { constant, factors })
    }

    fn factor(series: &Hypergeometric, terms: u64) -> Integer {
        let control = Control::default();
        product_of_powers(&prime_powers(series, terms), &ResidueChecks::new(&control)).unwrap().into_value()
    }

    fn chudnovsky() -> Hypergeometric {
        let [p, q, a, b] = ["-(6*k-5)*(2*k-1)*(6*k-1)", "10939058860032000*k^3", "545140134*k+13591409", "1"]
            .map(|text| Polynomial::parse(text).unwrap());
        Hypergeometric { first: 1, plus: 0, p, q, a, b }
    }

    #[test]
    fn a_thousand_terms_of_pi_share_more_than_fifteen_bits_each() {
        assert!(factor(&chudnovsky(), 1_000).significant_bits() > 15_000);
    }

    #[test]
    fn the_last_nodes_of_every_length_are_divided_unless_they_are_longer_than_expected() {
        let series = chudnovsky();
        let terms = Terms::new(&series);
        let control = Control::default();
        let checks = ResidueChecks::new(&control);
        let end = 300_000;
        let term_bits = terms.bits_at(end);
        for (term_bits, is_divided) in [(term_bits, true), (term_bits / 2, false)] {
            let factors = CommonFactors::new(&series, end, term_bits, &checks).unwrap().unwrap();
            let longest = factors.node_terms_max;
            for count in (second_half_terms(longest + 1)..longest).step_by(31).chain([longest]) {
                let leaf = terms.leaf(end - count, end);
                let [p, qb, b, t] = [&leaf.p, &leaf.qb, &leaf.b, &leaf.t]
                    .map(|number| ApproxInt::exact(checks.wrap(number), 0));
                let mut node = SplitNode { p_bits: p.bits_at_most(), p, qb, b, t, unsaved: Duration::ZERO };
                factors.divide(&mut node, count, true, &checks).unwrap();
                let factor = &leaf.t / node.t.mantissa.into_value();
                assert_eq!(u64::from(factor.significant_bits()) > 10 * count, is_divided, "{count} terms");
                assert_eq!(node.p.mantissa.into_value() * &factor, leaf.p, "{count} terms");
                assert_eq!(node.qb.mantissa.into_value() * &factor, leaf.qb, "{count} terms");
            }
        }
        assert_eq!(control.failed_checks(), 0);
    }

    proptest! {
        #![proptest_config(test_scale::property(256))]

        #[test]
        fn the_factor_divides_every_node_with_enough_terms(
            [p, q, a, b] in [polynomial(), polynomial(), polynomial(), polynomial()],
            (from, terms, more) in (0_u64..5_000, 1_u64..200, 0_u64..3),
        ) {
            let series = Hypergeometric { first: 0, plus: 0, p, q, a, b };
            let factor = factor(&series, terms);
            let leaf = Terms::new(&series).leaf(from, from + terms + more);
            prop_assert!([leaf.p, leaf.qb, leaf.t].iter().all(|number| number.is_divisible(&factor)));
        }
    }
}
