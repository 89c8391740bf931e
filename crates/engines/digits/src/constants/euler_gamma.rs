//! Computes Euler's constant by three formulas. Two of them share the binary splitting of Bessel's series, and run it
//! with different arguments. All need the logarithm of a small integer, which the first formula evaluates with other series
//! than the later ones.

use std::time::{Duration, Instant};

use arithmetic::{
    checkpoint::CheckpointFault,
    control::{Interrupted, Site},
    parallel::join_if,
    product::limbs::shift,
    residues::Modulus,
};
use job::{
    digits::logarithm::{Basis, FOUR_TERMS, SMALL_TERMS},
    series::{Hypergeometric, Polynomial, PolynomialFactor, SeriesFormula, SeriesRatio, Summand},
};
use rug::Integer;

use super::{
    DigitsError,
    approx_int::ApproxInt,
    checked_int::ResidueChecks,
    checkpointer::{
        CHECKPOINT_TERMS_MIN, CheckpointContents, CheckpointLimits, Checkpointer, LoadedCheckpoint,
    },
    fixed::{Fixed, Reals},
    formula,
    progress::PhaseProgress,
    splitting::first_terms,
};

/// Nodes with fewer terms are computed on one thread.
const PARALLEL_TERMS: u64 = 512;
/// The maximum number of terms in a leaf, where they are summed sequentially.
const BLOCK_TERMS: u64 = 24;
/// Guard bits: numbers are truncated to this many bits more than the result has.
const GUARD_BITS: u64 = 256;

/// The parameter N of a formula, in the form `small * 2^twos`.
struct Argument {
    small: u32,
    twos: u32,
}

impl Argument {
    fn at_least(least: u64, small_factors: &[u32]) -> Self {
        let mut twos = 0;
        loop {
            if let Some(small) = small_factors.iter().find(|small| u64::from(**small) << twos >= least) {
                return Self { small: *small, twos };
            }
            twos += 1;
        }
    }

    fn value(&self) -> u64 {
        u64::from(self.small) << self.twos
    }

    fn logarithm(&self, basis: &Basis, reals: &Reals<'_, '_>) -> Result<Fixed, DigitsError> {
        // Both factors are smooth over the basis, so their logarithms are linear combinations of the same
        // series.
        let mut formula = basis.logarithm(2);
        for summand in &mut formula.summands {
            summand.times.numerator *= i64::from(self.twos);
        }
        if self.small > 1 {
            for Summand { times, series } in basis.logarithm(self.small).summands {
                match formula.summands.iter_mut().find(|existing| existing.series == series) {
                    Some(existing) => existing.times.numerator += times.numerator,
                    None => formula.summands.push(Summand { times, series }),
                }
            }
        }
        formula.summands.retain(|summand| summand.times.numerator != 0);
        formula::value(&formula, reals)
    }
}

/// Returns an upper bound on `(bits + 8) ln 2`.
fn bits_to_nats(bits: u64) -> u64 {
    (bits + 8) * 6_932 / 10_000 + 2
}

/// Computes Euler's constant from the exponential integral (Sweeney, "On the computation of Euler's
/// constant", 1963):
///
/// ```text
/// gamma = sum over k >= 1 of (-1)^(k - 1) N^k / (k k!) - ln N - E1(N),      0 < E1(N) < e^-N / N
/// ```
///
/// With `N >= (bits + 8) ln 2`, the term E1 is below `2^-8` ulps. The terms of the sum grow to about `e^N`
/// before they decrease, so the working precision is raised by the same factor.
pub(super) fn by_sweeney(reals: &Reals<'_, '_>) -> Result<Fixed, DigitsError> {
    let (n, series) = sweeney_series(reals.bits);
    let sum =
        formula::value(&SeriesFormula::sum_of(vec![Summand { times: SeriesRatio::ONE, series }]), reals)?;
    let logarithm = n.logarithm(&SMALL_TERMS, reals)?;
    let mut difference = reals.difference(&sum, &logarithm)?;
    difference.error = difference.error.saturating_add(1);
    Ok(difference)
}

/// Returns the N for `bits` bits, and the series of [`by_sweeney`].
fn sweeney_series(bits: u64) -> (Argument, Hypergeometric) {
    let n = Argument::at_least(bits_to_nats(bits).max(8), &[4, 5, 6]);
    let linear =
        || Polynomial { constant: 1, factors: vec![PolynomialFactor { coefficients: vec![0, 1], power: 1 }] };
    let series = Hypergeometric {
        first: 1,
        plus: 0,
        p: Polynomial::constant(-i128::from(n.value())),
        q: linear(),
        a: Polynomial::constant(-1),
        b: linear(),
    };
    (n, series)
}

/// Computes Euler's constant from Bessel functions (Brent and `McMillan`, "Some new algorithms for
/// high-precision computation of Euler's constant", 1980; the error bound is from Brent and Johansson, "A
/// bound for the error term in the Brent-McMillan algorithm", 2015):
///
/// ```text
/// gamma = S / I - K / I^2 - ln N
/// I = sum over k >= 0 of (N^k / k!)^2      S = sum over k >= 0 of (N^k / k!)^2 H(k)
/// K = 1 / (4 N) times the sum over 0 <= k < 2 N of (2k)!^3 / (k!^4 (16 N)^(2k))
/// ```
///
/// Here `H(k)` are the harmonic numbers, and the error is at most `24 e^(-8N)`. With `8 N >= (bits + 8) ln 2`
/// that is below `1/10` ulp. The term `K / I^2` is below `4 e^(-4N)`, so it needs only half the precision.
pub(super) fn by_brent_mcmillan(reals: &Reals<'_, '_>) -> Result<Fixed, DigitsError> {
    let n = Argument::at_least((bits_to_nats(reals.bits) / 8 + 1).max(8), &[8, 9, 10, 12, 14, 15]);
    let sums = bessel_sums(&n, n.value() * 4_971 / 1_000, reals)?;
    let ratio = sums_ratio(sums.numerator, sums.denominator, reals)?;
    let logarithm = n.logarithm(&FOUR_TERMS, reals)?;
    let correction = correction(&n, &sums.bessel, &sums.divisor, reals)?;
    let corrected = reals.difference(&ratio, &correction)?;
    let mut difference = reals.difference(&corrected, &logarithm)?;
    difference.error = difference.error.saturating_add(1);
    Ok(difference)
}

/// Computes Euler's constant by the first algorithm of the same paper of 1980, which has no correction term. With S and I
/// as in [`by_brent_mcmillan`],
///
/// ```text
/// gamma = S / I - ln N - K0(2 N) / I0(2 N),      0 < K0(2 N) / I0(2 N) < pi e^(-4N)
/// ```
///
/// With `4 N >= (bits + 8) ln 2`, the quotient of Bessel functions is below `1/80` ulp.
pub(super) fn by_bessel_quotient(reals: &Reals<'_, '_>) -> Result<Fixed, DigitsError> {
    let n = Argument::at_least((bits_to_nats(reals.bits) / 4 + 1).max(16), &[16, 18, 20, 24, 25, 27, 30]);
    let BesselSums { numerator, denominator, bessel, divisor } =
        bessel_sums(&n, n.value() * 3_592 / 1_000, reals)?;
    drop((bessel, divisor));
    let ratio = sums_ratio(numerator, denominator, reals)?;
    let logarithm = n.logarithm(&SMALL_TERMS, reals)?;
    let mut difference = reals.difference(&ratio, &logarithm)?;
    difference.error = difference.error.saturating_add(1);
    Ok(difference)
}

/// Sums S and I. `estimated_terms` must be at least `4 N / 3`, and is raised until the omitted terms are proven to be small.
fn bessel_sums(n: &Argument, estimated_terms: u64, reals: &Reals<'_, '_>) -> Result<BesselSums, Interrupted> {
    let checks = reals.checks;
    let control = checks.control();
    let precision = reals.bits + GUARD_BITS;
    let square = n.value() * n.value();
    let mut terms = estimated_terms + 64;
    control.phase("binary splitting", || {
        loop {
            let progress = PhaseProgress::tree(control, terms, 10, 700);
            let checkpointer = Checkpointer::new(
                checks,
                "Bessel sums",
                format_args!("{square}, {terms} terms, {precision} bits"),
            );
            let bessel = BesselTree { square, checks, precision, progress, checkpointer };
            let node = bessel.split(1, terms + 1, false)?;
            if let Some(sums) = bessel.quotient_of(node, terms, reals.bits)? {
                return Ok(sums);
            }
            terms += terms / 16 + 64;
        }
    })
}

/// Computes `S / I` from the numerator and the denominator of [`BesselSums`].
fn sums_ratio(
    numerator: ApproxInt,
    denominator: ApproxInt,
    reals: &Reals<'_, '_>,
) -> Result<Fixed, Interrupted> {
    let control = reals.checks.control();
    let one = Integer::from(1);
    let (ratio, _) =
        control.phase("division and root", || reals.ratio(numerator, &one, denominator, &one))?;
    control.set_permille(800);
    Ok(ratio)
}

/// Computes `K / I^2` from `I = bessel / divisor`. See [`by_brent_mcmillan`].
fn correction(
    n: &Argument,
    bessel: &ApproxInt,
    divisor: &ApproxInt,
    reals: &Reals<'_, '_>,
) -> Result<Fixed, Interrupted> {
    let checks = reals.checks;
    let precision = reals.bits / 2 + GUARD_BITS;
    // The ratio of term k to term k - 1 is (2k - 1)^3 / (32 k N^2).
    let odd = PolynomialFactor { coefficients: vec![-1, 2], power: 3 };
    let index = PolynomialFactor { coefficients: vec![0, 1], power: 1 };
    let series = Hypergeometric {
        first: 1,
        plus: 1,
        p: Polynomial { constant: 1, factors: vec![odd] },
        q: Polynomial { constant: 32 * i128::from(n.value()).pow(2), factors: vec![index] },
        a: Polynomial::constant(1),
        b: Polynomial::constant(1),
    };
    let (numerator, denominator) = first_terms(&series, 2 * n.value() - 1, precision, checks, 0..0)?;
    let times_square = |number: &ApproxInt, root: &ApproxInt| {
        let root = root.truncated(checks, Site::Arithmetic, precision)?;
        let square = root.times(&root, checks, Site::Arithmetic, precision)?;
        number.times(&square, checks, Site::Arithmetic, precision)
    };
    let numerator = times_square(&numerator, divisor)?;
    let denominator = times_square(&denominator, bessel)?;
    Ok(reals.ratio(numerator, &Integer::from(1), denominator, &Integer::from(4 * n.value()))?.0)
}

/// The result of the binary splitting. `S / I` is `numerator` divided by `denominator`, and `I` is `bessel` divided by
/// `divisor`.
struct BesselSums {
    numerator: ApproxInt,
    denominator: ApproxInt,
    bessel: ApproxInt,
    divisor: ApproxInt,
}

/// Evaluates S and I in one binary splitting. Let `t(k)` be the product of `N^2 / j^2` and `h(k)` the sum of
/// `1 / j`, both over `a <= j <= k`. The node for `a <= k < b` holds:
///
/// - P and Q, the products of N^2 and of k^2;
/// - T, with `T / Q = sum of t(k)`;
/// - C and D, with `C / D = h(b - 1)`;
/// - V, with `V / (D Q) = sum of t(k) h(k)`.
///
/// When two adjacent nodes are merged, P, Q and D are multiplied, and the rest follow from
///
/// ```text
/// T = T1 Q2 + P1 T2      C = C1 D2 + D1 C2      V = D2 Q2 V1 + P1 (C1 D2 T2 + D1 V2)
/// ```
///
/// The formula for V holds because each harmonic sum of the right node increases by `C1 / D1`.
struct BesselTree<'b, 'c> {
    square: u64,
    checks: &'b ResidueChecks<'c>,
    precision: u64,
    progress: PhaseProgress<'b>,
    checkpointer: Checkpointer<'c>,
}

struct BesselNode {
    p: ApproxInt,
    q: ApproxInt,
    t: ApproxInt,
    c: ApproxInt,
    d: ApproxInt,
    v: ApproxInt,
    p_bits: u64,
    /// The computing time that no checkpoint covers.
    unsaved: Duration,
}

impl BesselNode {
    fn from_sums(sums: [ApproxInt; 6], p_bits: u64) -> Self {
        let [powers, divisors, total, harmonic, indices, weighted] = sums;
        Self {
            p: powers,
            q: divisors,
            t: total,
            c: harmonic,
            d: indices,
            v: weighted,
            p_bits,
            unsaved: Duration::ZERO,
        }
    }
}

impl BesselTree<'_, '_> {
    fn split(&self, from: u64, to: u64, needs_p: bool) -> Result<BesselNode, Interrupted> {
        let terms = to - from;
        if terms <= BLOCK_TERMS {
            return self.leaf(from, to);
        }
        let is_checkpointed = terms >= CHECKPOINT_TERMS_MIN;
        if is_checkpointed && let Some(node) = self.load(from, to, needs_p) {
            self.progress.skipped(terms)?;
            return Ok(node);
        }
        let middle = from + terms / 2;
        let left = || self.split(from, middle, true);
        let right = || self.split(middle, to, needs_p);
        // Q is a product of squares. Two subtrees whose numbers reach the precision would double the memory.
        let q_bits = terms * 2 * u64::from(to.ilog2() + 1);
        let is_parallel =
            terms >= PARALLEL_TERMS && !(self.checks.is_long(q_bits) && q_bits >= self.precision / 2);
        let (left, right) = join_if(is_parallel, left, right);
        let left = left?;
        let right = right?;
        let started = Instant::now();
        self.progress.merged(terms)?;
        let mut node =
            self.merge(&left, &right, needs_p, is_parallel && !self.checks.is_long(left.v.bits_at_most()))?;
        node.unsaved = left.unsaved + right.unsaved + started.elapsed();
        if is_checkpointed {
            let BesselNode { p, q, t, c, d, v, p_bits, unsaved } = &mut node;
            let contents = || CheckpointContents { words: vec![*p_bits], numbers: vec![p, q, t, c, d, v] };
            // Every left child needs its P, so the root is the only node that starts at 1 and does not need
            // P.
            self.checkpointer.save(from..to, from == 1 && !needs_p, unsaved, self.checks, contents);
        }
        Ok(node)
    }

    /// Loads the node for `from <= k < to` from an earlier run's checkpoint.
    fn load(&self, from: u64, to: u64, needs_p: bool) -> Option<BesselNode> {
        let length = |value: u64| u64::from(value.bit_width());
        let term = length(self.square) + 4 * length(to);
        let bits_max = (to - from).saturating_mul(term).saturating_add(128);
        let limits = CheckpointLimits { bits_max, words_max: 1 };
        self.checkpointer.load(from..to, limits, self.checks, |loaded| {
            let [p_bits] = loaded.words[..] else { return Err(CheckpointFault::Malformed) };
            if p_bits > bits_max || !self.matches_sums(&loaded, from, to, needs_p) {
                return Err(CheckpointFault::Wrong);
            }
            let sums = loaded.numbers()?;
            Ok(BesselNode::from_sums(sums, p_bits))
        })
    }

    /// Returns whether each exact loaded number matches the sums, recomputed term by term modulo a prime.
    fn matches_sums(&self, loaded: &LoadedCheckpoint, from: u64, to: u64, needs_p: bool) -> bool {
        let prime = loaded.prime();
        let [powers, rest @ ..] = self.residues(prime, from, to);
        let powers = if needs_p { powers } else { prime.one() };
        let [divisors, total, harmonic, indices, weighted] = rest;
        let found = loaded.numbers.iter().zip([powers, divisors, total, harmonic, indices, weighted]);
        found.fold(true, |all, (number, form)| all && (!number.is_exact() || loaded.form(number) == form))
    }

    /// Computes P, Q, T, C, D and V for a range modulo a prime, term by term.
    fn residues(&self, prime: &Modulus, from: u64, to: u64) -> [u64; 6] {
        let times = |left: u64, right: u64| prime.product(left, right);
        let one = prime.one();
        let square = prime.montgomery_form(self.square);
        let mut powers = one;
        let mut divisors = one;
        let mut total = 0;
        let mut harmonic = 0;
        let mut indices = one;
        let mut weighted = 0;
        for index in (from..to).map(|k| prime.montgomery_form(k)) {
            powers = times(powers, square);
            let divisor = times(index, index);
            divisors = times(divisors, divisor);
            total = prime.add(times(total, divisor), powers);
            harmonic = prime.add(times(harmonic, index), indices);
            indices = times(indices, index);
            weighted = prime.add(times(times(weighted, divisor), index), times(powers, harmonic));
        }
        [powers, divisors, total, harmonic, indices, weighted]
    }

    /// Computes a leaf over the integers and checks it against [`BesselTree::residues`].
    fn leaf(&self, from: u64, to: u64) -> Result<BesselNode, Interrupted> {
        let expected = self.residues(self.checks.prime(), from, to);
        // Store the factors of two of P as an exponent, because they make up most of its bits.
        let twos = u64::from(self.square.trailing_zeros()) * (to - from);
        let make = || {
            let [mut powers, mut divisors, mut indices] = [1, 1, 1].map(Integer::from);
            let [mut total, mut harmonic, mut weighted] = [0, 0, 0].map(Integer::from);
            for k in from..to {
                powers *= self.square;
                divisors *= k;
                divisors *= k;
                total *= k;
                total *= k;
                total += &powers;
                harmonic *= k;
                harmonic += &indices;
                indices *= k;
                weighted *= k;
                weighted *= k;
                weighted *= k;
                weighted += Integer::from(&powers * &harmonic);
            }
            powers >>= shift(twos);
            [powers, divisors, total, harmonic, indices, weighted]
        };
        let verify = |numbers: [Integer; 6]| {
            let mut exponent = twos;
            let numbers = numbers
                .map(|number| ApproxInt::exact(self.checks.wrap(number), std::mem::take(&mut exponent)));
            let is_correct = numbers.iter().zip(expected).all(|(number, expected)| {
                self.checks.agree(self.checks.form_of_shifted(&number.mantissa, number.exponent), expected)
            });
            is_correct.then_some(numbers)
        };
        let sums = self.checks.verified(Site::Leaf, |_| make(), |numbers| &mut numbers[5], verify)?;
        let p_bits = sums[0].bits_at_most();
        Ok(BesselNode::from_sums(sums, p_bits))
    }

    fn merge(
        &self,
        left: &BesselNode,
        right: &BesselNode,
        needs_p: bool,
        parallel: bool,
    ) -> Result<BesselNode, Interrupted> {
        let merged = |checks: &ResidueChecks<'_>| self.merge_numbers(left, right, needs_p, parallel, checks);
        // V is the longest number.
        let sums = if left.v.bits_at_most() + right.v.bits_at_most() < self.precision {
            self.checks.check_at_end(Site::Merge, ApproxInt::mantissa, merged)?
        } else {
            merged(self.checks)?
        };
        Ok(BesselNode::from_sums(sums, left.p.bits_at_most() + right.p_bits))
    }

    /// Computes P, Q, T, C, D and V of the union of two adjacent nodes.
    fn merge_numbers(
        &self,
        left: &BesselNode,
        right: &BesselNode,
        needs_p: bool,
        parallel: bool,
        checks: &ResidueChecks<'_>,
    ) -> Result<[ApproxInt; 6], Interrupted> {
        let times = |a: &ApproxInt, b: &ApproxInt| a.times(b, checks, Site::Merge, self.precision);
        let both = |common: &ApproxInt, others: [&ApproxInt; 2]| {
            common.times_both(others, checks, Site::Merge, self.precision, self.precision)
        };
        let plus = |a: &ApproxInt, b: &ApproxInt| a.plus(b, checks, Site::Merge, self.precision);
        let harmonic = || {
            let [c, divisors] = both(&right.d, [&left.c, &left.d])?;
            let sum = plus(&c, &times(&left.d, &right.c)?)?;
            Ok::<_, Interrupted>((c, sum, divisors))
        };
        let bessel = || {
            let (product, p) = if needs_p {
                both(&left.p, [&right.t, &right.p])?.into()
            } else {
                (times(&left.p, &right.t)?, ApproxInt::exact(checks.wrap(1), 0))
            };
            let [t, q] = both(&right.q, [&left.t, &left.q])?;
            Ok::<_, Interrupted>((plus(&t, &product)?, product, q, p))
        };
        let (harmonic, bessel) = join_if(parallel, harmonic, bessel);
        let (c1_d2, harmonic_sum, divisors) = harmonic?;
        let (total, p1_t2, denominators, numerators) = bessel?;
        let on_left = || times(&left.v, &times(&right.d, &right.q)?);
        let on_right = || {
            let carried = times(&c1_d2, &p1_t2)?;
            plus(&carried, &times(&times(&left.d, &left.p)?, &right.v)?)
        };
        let (first, second) = join_if(parallel, on_left, on_right);
        Ok([numerators, denominators, total, harmonic_sum, divisors, plus(&first?, &second?)?])
    }

    /// Returns `S / I = V / (D (Q + T))`. Returns `None` if the omitted terms could change it by `2^-bits` or
    /// more.
    ///
    /// Beyond `k = 4 N / 3`, each term is below 9/16 of its predecessor, and `H(k + 1) <= 1.5 H(k)`. So the
    /// tail of S is below `2^4 log2(4 terms)` times the last term. The same bound holds for the tail of I
    /// multiplied by `S / I < log2(4 terms)`.
    fn quotient_of(
        &self,
        node: BesselNode,
        terms: u64,
        bits: u64,
    ) -> Result<Option<BesselSums>, Interrupted> {
        let BesselNode { q, t, d, v, p_bits, .. } = node;
        let total = q.plus(&t, self.checks, Site::Merge, self.precision)?;
        let Some(least) = total.bits_at_least() else { return Ok(None) };
        // The last term is at most 2^p_bits / Q, and I is at least 2^least / Q.
        let tail_log2 = p_bits + 6 + u64::from((4 * terms).ilog2() + 1);
        if tail_log2 + bits > least {
            return Ok(None);
        }
        let denominator = d.times(&total, self.checks, Site::Merge, self.precision)?;
        let tail_error = denominator.bits_at_most().saturating_sub(bits);
        let error = Some(v.error.map_or(tail_error, |error| error.max(tail_error) + 1));
        Ok(Some(BesselSums { numerator: ApproxInt { error, ..v }, denominator, bessel: total, divisor: q }))
    }
}

#[cfg(test)]
mod tests {
    use job::series::SeriesFault;

    use super::*;

    #[test]
    fn sweeneys_series_reaches_as_far_as_the_manual_says() {
        let terms = |decimals: u64| {
            let bits = decimals * 3_322 / 1_000 + 4_096;
            sweeney_series(bits).1.terms(bits)
        };
        assert!(terms(1_800_000_000).is_ok());
        assert!(matches!(terms(1_900_000_000), Err(SeriesFault::TooSlow { .. })));
    }
}
