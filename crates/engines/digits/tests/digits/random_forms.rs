//! Compares both formulas of random expressions with MPFR.

use std::cell::Cell;

use arithmetic::control::Control;
use digits::constants::closed_form::digits;
use job::closed_form::ClosedForm;
use proptest::{prelude::*, test_runner::TestRunner};
use rug::{
    Float,
    float::{Constant, Special},
    ops::Pow as _,
};

use crate::{closed_forms::truncated, fixtures::lowered};

/// MPFR computes each value at two precisions. A value counts only if both give the same digits.
const PRECISIONS: [u32; 2] = [12_000, 14_000];
/// A part with a larger binary exponent would make the test slow.
const EXPONENT_MAX: i32 = 4_000;

#[derive(Clone)]
struct Sample {
    text: String,
    values: [Float; 2],
}

impl std::fmt::Debug for Sample {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.text)
    }
}

impl Sample {
    fn new(text: String, value: impl Fn(u32) -> Float) -> Self {
        Self { text, values: PRECISIONS.map(value) }
    }

    /// Applies a rule, in whose text X and Y stand for the operands. Keeps X if the result is undefined or noise.
    fn combined(self, other: &Self, (text, function): Rule) -> Self {
        let values = [0, 1].map(|index| function(self.values[index].clone(), &other.values[index]));
        let gap = Float::with_val(64, &values[0] - &values[1]).get_exp().unwrap_or(i32::MIN);
        if !values[0].get_exp().is_some_and(|size| size.abs() < EXPONENT_MAX && gap < size - 6_000) {
            return self;
        }
        Self {
            text: text.replace('X', &format!("({})", self.text)).replace('Y', &format!("({})", other.text)),
            values,
        }
    }
}

type Rule = (&'static str, fn(Float, &Float) -> Float);

fn ten_to(exponent: i32, like: &Float) -> Float {
    Float::with_val(like.prec(), 10).pow(exponent)
}

/// Is undefined for an integer exponent of 2^64 or more, which the evaluator of slow parts refuses.
fn power_within_limit(x: Float, y: &Float) -> Float {
    if y.is_integer() && y.get_exp() > Some(64) {
        return Float::with_val(x.prec(), Special::Nan);
    }
    x.abs().pow(y)
}

const RULES: [Rule; 29] = [
    ("X + Y", |x, y| x + y),
    ("X - Y", |x, y| x - y),
    ("X * Y", |x, y| x * y),
    ("X / Y", |x, y| x / y),
    ("X^-3", |x, _| x.pow(-3)),
    ("abs(X)^Y", power_within_limit),
    ("abs(X)^(5/6)", |x, _| x.abs().root(6).pow(5)),
    ("sqrt(X)", |x, _| x.sqrt()),
    ("root(X, 7)", |x, _| x.root(7)),
    ("agm(X, Y)", Float::agm),
    ("exp(X)", |x, _| x.exp()),
    ("ln(X)", |x, _| x.ln()),
    ("log(X, Y)", |x, y| x.ln() / y.clone().ln()),
    ("sin(X)", |x, _| x.sin()),
    ("cos(X)", |x, _| x.cos()),
    ("tan(X)", |x, _| x.tan()),
    ("atan(X)", |x, _| x.atan()),
    ("asin(X / 7.01)", |x, _| (x * 100_u32 / 701_u32).asin()),
    ("acos(X / 7.01)", |x, _| (x * 100_u32 / 701_u32).acos()),
    ("sinh(X)", |x, _| x.sinh()),
    ("cosh(X)", |x, _| x.cosh()),
    ("tanh(atan(X))", |x, _| x.atan().tanh()),
    ("asinh(X)", |x, _| x.asinh()),
    // Huge and tiny parts, cancellation, and a long run of nines or zeros.
    ("X * 10^700", |x, y| x * ten_to(700, y)),
    ("X * 10^-150", |x, y| x * ten_to(-150, y)),
    ("(X + Y * 10^300) - Y * 10^300", |x, _| x),
    ("(exp(X * 10^-200) - 1) * 10^200", |x, y| (x * ten_to(-200, y)).exp_m1() * ten_to(200, y)),
    ("ln(1 + X * 10^-90) * 10^90", |x, y| (x * ten_to(-90, y)).ln_1p() * ten_to(90, y)),
    ("3 - X * 10^-800", |x, y| 3 - x * ten_to(-800, y)),
];

fn samples() -> impl Strategy<Value = Sample> {
    let constants = [("pi", Constant::Pi), ("ln2", Constant::Log2), ("catalan", Constant::Catalan)];
    let named = prop::sample::select(constants.to_vec())
        .prop_map(|(name, constant)| Sample::new(name.to_owned(), |bits| Float::with_val(bits, constant)));
    let fraction = (-40..200, 1..30).prop_map(|(above, below): (i32, i32)| {
        Sample::new(format!("{}/{below}", above | 1), |bits| Float::with_val(bits, above | 1) / below)
    });
    let combined = |inner: BoxedStrategy<Sample>| {
        (inner.clone(), inner, 0..RULES.len()).prop_map(|(x, y, rule)| x.combined(&y, RULES[rule]))
    };
    combined(prop_oneof![named, fraction].prop_recursive(3, 10, 2, combined).boxed())
}

#[test]
fn both_formulas_of_random_expressions_give_the_digits_of_mpfr() {
    let compared = Cell::new(0);
    let compare = |(sample, decimals, is_lowered): (Sample, u32, bool)| {
        // MPFR knows the digits only if a small change in either direction leaves them.
        let [low, high] = [-1, 1].map(|sign| {
            let value = &sample.values[1];
            truncated(&(((value.clone() * sign) >> 6_000) + value), decimals)
        });
        if low != high {
            return Ok(());
        }
        let constant = ClosedForm::parse(&sample.text).unwrap();
        for formula in constant.formulas() {
            let control = if is_lowered { lowered(Control::default()) } else { Control::default() };
            prop_assert_eq!(
                digits(&constant, *formula, decimals.into(), &control),
                Ok(low.clone()),
                "{}",
                formula
            );
            prop_assert_eq!(control.failed_checks(), 0);
        }
        compared.set(compared.get() + 1);
        Ok(())
    };
    TestRunner::new(test_scale::property(400))
        .run(&(samples(), 1_u32..1_000, any::<bool>()), compare)
        .unwrap();
    assert!(compared.get() >= test_scale::cases(280), "{compared:?}");
}

/// A function of a tiny argument has the same error at many precisions, and its logarithm shows that error.
#[test]
fn logarithms_of_functions_of_tiny_arguments_have_the_digits_of_mpfr() {
    let functions: [Rule; 5] = [
        ("ln(asin(X))", |x, _| x.asin().ln()),
        ("ln(atan(X))", |x, _| x.atan().ln()),
        ("ln(sin(X))", |x, _| x.sin().ln()),
        ("ln(ln(1 + X))", |x, _| x.ln_1p().ln()),
        ("ln(exp(X) - 1)", |x, _| x.exp_m1().ln()),
    ];
    let tiny: Float = Float::with_val(8_000, 10).pow(-150) * 7_u32;
    for (text, function) in functions {
        let text = text.replace('X', "7 * 10^-150");
        let constant = ClosedForm::parse(&text).unwrap();
        let value = function(tiny.clone(), &tiny);
        for decimals in 240..270 {
            for formula in constant.formulas() {
                let computed = digits(&constant, *formula, decimals.into(), &Control::default());
                assert_eq!(
                    computed,
                    Ok(truncated(&value, decimals)),
                    "{text} by {formula}, {decimals} decimals"
                );
            }
        }
    }
}
