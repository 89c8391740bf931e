//! Adds up and multiplies random telescoping series.

use expression::LimitKind::{Product, Sum};
use proptest::prelude::*;

use super::{TestHost, assert_encloses, assert_refused, limit, value_at, vanishing};
use crate::{Complex, Failure, Problem};

/// Returns the function at x + 1.
pub(super) fn shifted(text: &str) -> String {
    text.split("exp").map(|part| part.replace('x', "(x + 1)")).collect::<Vec<_>>().join("exp")
}

/// Draws a sequence that tends to 0.
pub(super) fn null_sequence() -> impl Strategy<Value = String> {
    let shapes = [
        "(x + A) / (x^2 + B)",
        "1 / (x - A - 1/2)^2",
        "(-1)^x * A / (x + B)",
        "i^x / (x + A/B)",
        "(-A/5)^x * B / x!",
        "binomial(2*x, x) / (4 + A/4)^x",
        "x!^2 * (-3)^x / (2*x + A)!",
        "floor(x * sqrt(B)) / (A + 1)^x",
        "exp(-(x - 9*A)^2 / B)",
    ];
    let discrete = (prop::sample::select(shapes.to_vec()), 1..30_u32, 1..30_u32).prop_map(|(shape, a, b)| {
        format!("({})", shape.replace('A', &a.to_string()).replace('B', &b.to_string()))
    });
    prop_oneof![2 => discrete, 1 => vanishing().prop_map(|f| f.value)]
}

/// Draws a function that is tiny for long, and has neither a sum nor an integral.
pub(super) fn late_divergence() -> impl Strategy<Value = String> {
    let shapes = [
        "W / x",
        "W / (x * ln(x))",
        "1 / (x + 1/W)",
        "W * exp(W * x) / x^9",
        "W * sin(x)^2 / x",
        "(W * x)^x",
    ];
    (prop::sample::select(shapes.to_vec()), 20..300)
        .prop_map(|(shape, zeros)| shape.replace('W', &format!("(1/10^{zeros})")))
}

/// Returns the product of f(x) / f(x + 1) for f = 1 + g^2 / 7, and its value.
fn telescoping_product(g: &str, first: i32) -> (Problem, Complex) {
    let f = format!("(1 + {g}^2 / 7)");
    let product = limit(Product, &format!("{f} / {}", shifted(&f)), [Some(first), None]);
    (product, value_at(&f, first))
}

fn is_refused(problem: &Problem, bits: u32) -> bool {
    matches!(problem.enclose(&mut TestHost::default(), bits), Err(Failure::Refused(_)))
}

#[test]
fn three_orders_of_a_product_cancel_if_their_constants_are_short() {
    let (product, value) = telescoping_product("(ln(6 + 1/x) * x^(-1/7))", 1);
    assert_encloses(&product, 64, &value);
}

proptest! {
    #![proptest_config(test_scale::property(48))]

    #[test]
    fn a_telescoping_sum_gives_its_first_value(g in null_sequence(), first in 1..9, bits in 16..160_u32) {
        let sum = limit(Sum, &format!("{g} - {}", shifted(&g)), [Some(first), None]);
        assert_encloses(&sum, bits, &value_at(&g, first));
    }
}

proptest! {
    #![proptest_config(test_scale::property(16))]

    #[test]
    fn a_telescoping_product_gives_its_first_value(g in null_sequence(), first in 1..9, bits in 16..100_u32) {
        let (product, value) = telescoping_product(&g, first);
        // With this factor the sixth power of a constant must cancel, whose symbolic form may be too long.
        prop_assume!(!(g.contains("x^(-1/7)") && is_refused(&product, bits)));
        assert_encloses(&product, bits, &value);
    }

    #[test]
    fn a_sum_over_logarithms_is_enclosed(shift in 2..30_u32, angle in 1..6_u32, bits in 16..100_u32) {
        let g = format!("1 / ln(x + {shift})");
        let waves = format!("exp({angle}*i*x) * ({g} - exp({angle}*i) * {})", shifted(&g));
        assert_encloses(&limit(Sum, &waves, [Some(0), None]), bits, &value_at(&g, 0));
        let g = format!("{g} / (x + 1)");
        let plain = format!("{g} - {}", shifted(&g));
        assert_encloses(&limit(Sum, &plain, [Some(0), None]), bits, &value_at(&g, 0));
    }

    #[test]
    fn a_sum_that_diverges_late_is_refused(g in null_sequence(), late in late_divergence()) {
        assert_refused(&limit(Sum, &format!("{g} - {} + {late}", shifted(&g)), [Some(2), None]));
    }
}
