//! Encloses the tail of a sum of waves w^n times a function g that varies slowly, from the differences of g at the cut X.
//! This needs no series of g, so it serves where that converges too slowly, as for 1 / (n ln(n)^2).
//!
//! Let g tend to 0, and let D be the forward difference. For w = 1, integrate Newton's interpolation from each n to n + 1.
//! The sum is then the integral of g, plus G(j) D^(j - 1) g(X) for 0 < j < M. Gregory's G(j) is the integral of
//! binomial(t, j) from 0 to 1. Each n adds an error of at most the size of derivative M between n and n + M.
//!
//! For any other w, M summations by parts give w^(X + j) D^j g(X) / (1 - w)^(j + 1) for j < M. The error is at most the
//! same, over |1 - w|^M.
//!
//! Let g be holomorphic and at most S (x/X)^p on the disc of radius x/4 around each x >= X. By Cauchy's estimate and for
//! M >= p + 2, the sizes of derivative M add up to at most S M! (4/X)^M (X + 1).

use expression::LimitKind;
use job::expressions::Words;
use rug::{Float, Integer};

use crate::{
    constant::Constant,
    evaluation::Evaluation,
    expansion::{Accuracy, Expander, Expansion, SECTOR_DIVISOR, Scale},
    formula::{Builder, Formula, Op, Term},
    host::{Host, Result, tried, unclear, whole_words},
    integral::Integral,
    numbers::{BOUND_BITS, Complex, Interval},
};

/// The exponent p in the bound on g.
const GROWTH_POWER: u32 = 16;
/// The cut lies this many terms out per bit. About a quarter as many differences as bits then suffice.
const TERMS_PER_BIT: u32 = 8;
/// A slower wave would need too far a cut.
const GAIN_MAX: u32 = 128;

/// The sum of the terms from `cut` on, or of the logarithms of the factors.
pub(crate) struct KnownTail {
    pub(crate) cut: Integer,
    pub(crate) value: Complex,
}

/// `coefficient` times exp(`rate` n).
struct Wave {
    coefficient: Complex,
    rate: Complex,
}

/// The index of a term is `sign` times n, and the cut will be at least `least_cut`.
pub(crate) fn tail_by_differences(
    host: &mut dyn Host,
    kind: LimitKind,
    body: &Formula,
    sign: i32,
    least_cut: &Integer,
    bits: u32,
) -> Result<KnownTail> {
    let mut builder = Builder::new(host.methods());
    let n = builder.variable(true);
    let index = if sign < 0 { builder.negate(n) } else { n };
    let mut term = builder.insert(body, index);
    if kind == LimitKind::Product {
        term = builder.apply(Op::Ln, &[term]);
    }
    let (waves, slow) = split(host, &mut builder, term, whole_words(bits + 64))?;
    let mut gain = 1;
    for wave in waves.iter().filter(|wave| !wave.rate.is_zero()) {
        let own = wave.rate.exp().plus(-1).inverse()?.size().ceil().to_u32_saturating();
        gain = gain.max(own.filter(|own| *own <= GAIN_MAX).ok_or_else(|| unclear(Words::SlowBound))?);
    }
    let cut = (Integer::from(bits.max(64)) * TERMS_PER_BIT * gain).max(least_cut.clone());
    let (count, error) = plan(host, &slow, &cut, gain, bits)?;
    let differences = differences(
        host,
        &slow,
        &cut,
        count,
        whole_words(bits + 32 + count * (2 * gain - 1).ilog2() + count),
    )?;
    let mut value = Complex::of(whole_words(bits + 64), 0);
    for wave in waves {
        let sum = if wave.rate.is_zero() {
            let x = builder.variable(false);
            let integrand = builder.insert(&slow, x);
            let first = builder.exact(&cut);
            let integral = Integral::new(&mut builder, "", [Some(first), None], integrand);
            integral.enclose_as_part(host, bits)? + gregory(host, &differences)?
        } else {
            by_parts(host, &differences, &wave.rate, &cut)?
        };
        value = value + wave.coefficient * sum.widened(&error);
    }
    Ok(KnownTail { cut, value })
}

/// Returns the waves of a term, and g.
fn split(host: &mut dyn Host, builder: &mut Builder, term: Term, bits: u32) -> Result<(Vec<Wave>, Formula)> {
    let mut turning = Vec::new();
    let mut slow = Vec::new();
    for factor in builder.factors(term) {
        let alone = builder.product_of(&[factor]);
        if tried(waves(host, &builder.finish(alone), bits))?.is_ok() {
            turning.push(factor);
        } else {
            slow.push(factor);
        }
    }
    let [turning, slow] = [turning, slow].map(|factors| {
        let product = builder.product_of(&factors);
        builder.finish(product)
    });
    host.charge(builder.take_units())?;
    Ok((waves(host, &turning, bits)?, slow))
}

/// Fails unless the formula is a sum of waves at all integers from 4 on.
fn waves(host: &mut dyn Host, formula: &Formula, bits: u32) -> Result<Vec<Wave>> {
    let mut evaluation = Evaluation::new(host, formula)?;
    let mut expander = Expander::new(host, &4.into(), Accuracy { order: 4, bits }, true)?;
    let expansion = expander.expand(&mut evaluation, &Expansion::term(Scale::X, Constant::of(bits, 1)))?;
    let wave = |(scale, coefficient): &(Scale, Constant)| {
        let rate = match Vec::from_iter(expander.scales.growth(*scale))[..] {
            _ if scale.power != 0 || scale.log != 0 => return None,
            [] => Complex::of(bits, 0),
            [(&Scale::X, rate)] if rate.value.re.is_zero() => rate.value.clone(),
            _ => return None,
        };
        Some(Wave { coefficient: coefficient.value.clone(), rate })
    };
    let waves: Option<Vec<_>> = expansion.terms.iter().map(wave).collect();
    waves.filter(|_| expansion.rest.is_none()).ok_or_else(|| unclear(Words::NoGrowthRule))
}

/// Returns M and the error of a wave for which 1 / |1 - w| is at most `gain`.
fn plan(host: &mut dyn Host, g: &Formula, cut: &Integer, gain: u32, bits: u32) -> Result<(u32, Float)> {
    let accuracy = Accuracy { order: 4, bits: 2 * BOUND_BITS };
    let size = Expander::new(host, &cut.into(), accuracy, false)?.sector_bound(g, GROWTH_POWER)?;
    let start = Interval::of(accuracy.bits, cut);
    let tolerance = Evaluation::new(host, g)?.at(host, start.clone())?.size() >> bits;
    let step = start.inverse()?.times(SECTOR_DIVISOR * gain);
    let mut error = Interval::of(BOUND_BITS, &size) * start.plus(1);
    for count in 1..=bits.max(64) {
        host.charge_products(2, BOUND_BITS)?;
        error = error.times(count) * &step;
        if count >= GROWTH_POWER + 2 && error.high <= tolerance {
            return Ok((count, error.high));
        }
    }
    Err(unclear(Words::SlowBound))
}

/// Returns D^j g(X) for j < `count`.
fn differences(
    host: &mut dyn Host,
    g: &Formula,
    cut: &Integer,
    count: u32,
    bits: u32,
) -> Result<Vec<Complex>> {
    let mut evaluation = Evaluation::new(host, g)?;
    let mut values = Vec::new();
    for offset in 0..count {
        values.push(evaluation.at(host, Interval::of(bits, cut).plus(offset))?.clone());
    }
    for order in 1..values.len() {
        host.charge(sum_units(bits) * (values.len() - order) as u64)?;
        for place in (order..values.len()).rev() {
            values[place] = &values[place] - &values[place - 1];
        }
    }
    Ok(values)
}

fn sum_units(bits: u32) -> u64 {
    150 + u64::from(bits / 16)
}

/// Returns the sum less the integral. The G(j) are the Taylor coefficients of t / ln(1 + t).
fn gregory(host: &mut dyn Host, differences: &[Complex]) -> Result<Complex> {
    let bits = differences[0].bits();
    let mut coefficients = vec![Interval::of(bits, 1)];
    let mut sum = Complex::of(bits, 0);
    for difference in &differences[..differences.len() - 1] {
        host.charge(3 * sum_units(bits) * coefficients.len() as u64)?;
        let mut next = Interval::of(bits, 0);
        for (divisor, earlier) in (2..).zip(coefficients.iter().rev()) {
            next = if divisor % 2 == 0 { next + earlier.over(divisor) } else { next - earlier.over(divisor) };
        }
        sum = sum + difference.scaled(&next);
        coefficients.push(next);
    }
    Ok(sum)
}

fn by_parts(host: &mut dyn Host, differences: &[Complex], rate: &Complex, cut: &Integer) -> Result<Complex> {
    let bits = rate.bits();
    host.charge_functions(6, bits)?;
    host.charge_products(8 * differences.len(), bits)?;
    let ratio = rate.exp();
    let inverse = (-&ratio).plus(1).inverse()?;
    let step = ratio * &inverse;
    let sum = differences.iter().rev().fold(Complex::of(bits, 0), |sum, difference| sum * &step + difference);
    Ok(sum * inverse * rate.scaled(&Interval::of(bits, cut)).exp())
}
