//! Tests that balls hold what MPFR computes, and decide nothing wrongly.

use evaluator::ball::{Ball, size_word};
use proptest::prelude::*;
use rug::{Float, Integer, ops::Pow};

const BITS: u32 = 1400;
const FUNCTION_BITS: u32 = 160;

type Unary = (&'static str, fn(Ball) -> Ball, fn(Float) -> Float);
type Binary = (&'static str, fn(Ball, Ball) -> Ball, fn(Float, Float) -> Float);

const UNARY: [Unary; 7] = [
    ("sqrt", Ball::sqrt, Float::sqrt),
    ("ln", Ball::ln, Float::ln),
    ("exp", Ball::exp, Float::exp),
    ("sin", Ball::sin, Float::sin),
    ("cos", Ball::cos, Float::cos),
    ("atan", Ball::atan, Float::atan),
    ("li", Ball::li, |x| x.ln().eint()),
];

const BINARY: [Binary; 8] = [
    ("plus", Ball::plus, |x, y| x + y),
    ("minus", Ball::minus, |x, y| x - y),
    ("times", Ball::times, |x, y| x * y),
    ("over", Ball::over, |x, y| x / y),
    ("min", Ball::min, |x, y| x.min(&y)),
    ("max", Ball::max, |x, y| x.max(&y)),
    ("root", Ball::root, |x, y| x.pow(y.recip())),
    ("logarithm", Ball::logarithm, |x, y| x.ln() / y.ln()),
];

/// Draws numbers of all sizes, and those beside the places where a reduction changes or cancels.
fn middle() -> impl Strategy<Value = f64> {
    use std::f64::consts::{FRAC_PI_4, LN_2, SQRT_2};
    let unit = prop::sample::select(vec![1.0, SQRT_2 / 2.0, LN_2 / 2.0, FRAC_PI_4, 0.4142, 2.4142]);
    let beside = (unit, any::<i32>(), 0..32, -3_i64..=3).prop_map(|(unit, times, shift, steps)| {
        f64::from_bits((unit * f64::from((times >> shift) | 1)).to_bits().wrapping_add_signed(steps))
    });
    let scaled =
        |exponents| (-2.0..2.0, exponents).prop_map(|(x, exponent): (f64, i32)| x * 2_f64.powi(exponent));
    prop_oneof![beside, scaled(-2..10), scaled(-60..66), scaled(-380..590)]
}

fn ball() -> impl Strategy<Value = Ball> {
    let inexact = (middle(), prop_oneof![Just(90), 0..60])
        .prop_map(|(middle, bits)| Ball { middle, radius: middle.abs() / 2_f64.powi(bits) });
    let integer = (any::<i64>(), 0..64).prop_map(|(word, shift)| Ball::of_word(word >> shift));
    prop_oneof![3 => inexact, 1 => integer].prop_filter("it is valid", |ball| ball.is_valid())
}

fn ends(ball: Ball, bits: u32) -> [Float; 2] {
    [-ball.radius, ball.radius].map(|offset| Float::with_val(bits, ball.middle) + offset)
}

fn holds(ball: Ball, value: &Float) -> bool {
    let [low, high] = ends(ball, BITS);
    low <= *value && *value <= high && (!ball.is_exact() || value.is_integer())
}

proptest! {
    #![proptest_config(test_scale::property(10_000))]

    #[test]
    fn a_function_holds_its_values_at_both_ends(x in ball()) {
        for (name, of_ball, precise) in UNARY {
            let result = of_ball(x);
            for end in ends(x, FUNCTION_BITS) {
                prop_assert!(!result.is_valid() || holds(result, &precise(end)), "{name}: {result:?}");
            }
        }
    }

    #[test]
    fn an_operator_holds_its_values_at_all_corners(x in ball(), y in ball()) {
        for (left, right) in ends(x, FUNCTION_BITS).iter().flat_map(|left| ends(y, FUNCTION_BITS).map(|right| (left, right))) {
            for (name, of_balls, precise) in BINARY {
                let result = of_balls(x, y);
                let is_right = !result.is_valid() || holds(result, &precise(left.clone(), right.clone()));
                prop_assert!(is_right, "{name}: {result:?}");
            }
            let order = x.order(y);
            prop_assert!(!order.is_settled || left.partial_cmp(&right) == Some(order.value.cmp(&0)));
            let floor = x.floor();
            prop_assert!(!floor.is_settled || left.clone().floor() == floor.value);
            let word = x.size_word(y);
            prop_assert!(!word.is_settled || word.value == size_word(left, &right));
        }
    }

    #[test]
    fn a_ball_holds_its_integer(limbs: [i64; 4], shift in 0_u32..256) {
        let integer = limbs.iter().fold(Integer::new(), |high, limb| (high << 64_u32) + limb) >> shift;
        let limbs = [0_u32, 64, 128, 192].map(|place| Integer::from(&integer >> place).to_i64_wrapping());
        prop_assert!(holds(Ball::of_wide_integer(limbs), &Float::with_val(BITS, &integer)));
        prop_assert!(holds(Ball::of_word(limbs[0]), &Float::with_val(BITS, limbs[0])));
    }
}

#[test]
fn a_function_of_an_integer_loses_few_bits() {
    for (name, of_ball, _) in UNARY {
        for integer in 2..300 {
            let result = of_ball(Ball::of_word(integer));
            let share = if name == "li" { 1e-13 } else { 2e-15 };
            assert!(
                result.is_valid() && result.radius < share * result.middle.abs().max(1.0),
                "{name}({integer})"
            );
        }
    }
}
