//! Approximates the j-invariant of a quadratic form. MPFR rounds correctly, so every machine gets the same bits.
//!
//! The form (a, b, c) has the nome q = exp(-pi (sqrt|D| + i b) / a). With Euler's function E(q), the product of all
//! 1 - q^k, let f = q (E(q^2) / E(q))^24. Then j = (256 f + 1)^3 / f.

use rug::{Float, float::Constant};

use super::{discriminants::Form, units::Costs};
use crate::budget::work::{EvalStop, WorkBudget};

#[derive(Clone)]
pub(super) struct Complex {
    pub(super) real: Float,
    imaginary: Float,
}

impl Complex {
    pub(super) fn norm(&self) -> Float {
        self.real.clone().square() + self.imaginary.clone().square()
    }

    fn times(&self, other: &Self) -> Self {
        let product = |left: &Float, right: &Float| Float::with_val(left.prec(), left * right);
        Self {
            real: product(&self.real, &other.real) - product(&self.imaginary, &other.imaginary),
            imaginary: product(&self.real, &other.imaginary) + product(&self.imaginary, &other.real),
        }
    }

    fn over(&self, other: &Self) -> Self {
        let scale = other.norm().recip();
        self.times(&Self { real: scale.clone() * &other.real, imaginary: -scale * &other.imaginary })
    }

    fn square(&self) -> Self {
        self.times(self)
    }

    fn cube(&self) -> Self {
        self.square().times(self)
    }
}

/// Returns about -log2 |q|, which is pi sqrt|D| / (a ln 2). It is at least 7 for a reduced form.
pub(super) fn nome_bits(magnitude: u32, form: Form) -> u32 {
    (magnitude * 2055).isqrt() / (10 * form.a)
}

/// Returns j for a form of the discriminant -`magnitude`.
pub(super) fn j_invariant(
    work: &mut WorkBudget<'_>,
    magnitude: u32,
    form: Form,
    precision: u32,
) -> Result<Complex, EvalStop> {
    let exponent_max = precision / nome_bits(magnitude, form);
    let products = 200 + 24 * u64::from(exponent_max.isqrt());
    work.charge(products * (40 + Costs::of(precision.into()).product))?;
    let angle = Float::with_val(precision, Constant::Pi) / form.a;
    let radius = (-Float::with_val(precision, magnitude).sqrt() * &angle).exp();
    let (sine, cosine) = match form.b {
        b if b == form.a => (Float::new(precision), Float::with_val(precision, -1)),
        b => (angle * b).sin_cos(Float::new(precision)),
    };
    let nome = Complex { real: cosine * &radius, imaginary: -sine * radius };
    let quotient =
        euler_function(&nome.square(), exponent_max / 2).over(&euler_function(&nome, exponent_max));
    let f = quotient.cube().square().square().square().times(&nome);
    let shifted =
        Complex { real: (f.real.clone() << 8_u32) + 1_u32, imaginary: f.imaginary.clone() << 8_u32 };
    Ok(shifted.cube().over(&f))
}

/// Sums E(q) = 1 - q - q^2 + q^5 + q^7 - ..., whose exponents are the pentagonal numbers k (3k - 1) / 2 and k (3k + 1) / 2.
fn euler_function(nome: &Complex, exponent_max: u32) -> Complex {
    let precision = nome.real.prec();
    let mut sum = Complex { real: Float::with_val(precision, 1), imaginary: Float::new(precision) };
    let mut term = sum.clone();
    // This is q^(k - 1) as a turn begins.
    let mut power = sum.clone();
    for k in (1..=exponent_max).take_while(|k| k * (3 * k - 1) / 2 <= exponent_max) {
        let next_power = power.times(nome);
        let first = term.times(&power).times(&next_power);
        term = first.times(&next_power);
        power = next_power;
        let sign = if k % 2 == 0 { 1 } else { -1 };
        sum.real += (first.real + &term.real) * sign;
        sum.imaginary += (first.imaginary + &term.imaginary) * sign;
    }
    sum
}
