//! Integrates the derivatives of random functions.

use expression::LimitKind::Integral;
use proptest::prelude::*;

use super::{Pair, TestHost, assert_encloses, assert_refused, limit, smooth, value_at, vanishing};

/// Functions of the distance `U` from a place on the path. `W` is tiny.
const PLANTED: [[&str; 2]; 9] = [
    ["atan(U/W)", "W / (U^2 + W^2)"],
    ["erf(U/W)", "2 / (W * sqrt(pi)) * exp(-(U/W)^2)"],
    ["tanh(U/W)", "1 / (W * cosh(U/W)^2)"],
    ["W / (U - i*W)", "-W / (U - i*W)^2"],
    ["ln(U - i*W)", "1 / (U - i*W)"],
    ["sqrt(W + i*U)", "i / (2 * sqrt(W + i*U))"],
    ["U * abs(U)", "2 * abs(U)"],
    ["max(U, 0)^3", "3 * max(U, 0)^2"],
    // It crosses the branch cut, where its first factor keeps it continuous.
    ["U * ln(i*U - 1)", "ln(i*U - 1) + i*U / (i*U - 1)"],
];

fn distance() -> impl Strategy<Value = Pair> {
    (1..40).prop_map(|n| Pair::new(&format!("x - sqrt({n}) / 7"), "1"))
}

fn any_smooth() -> impl Strategy<Value = Pair> {
    smooth(Pair::new("x", "1"))
}

proptest! {
    #![proptest_config(test_scale::property(48))]

    #[test]
    fn a_smooth_derivative_gives_the_difference_of_values(f in any_smooth(), first in -3..3, end in -3..3, bits in 16..300_u32) {
        let exact = value_at(&f.value, end) - value_at(&f.value, first);
        assert_encloses(&limit(Integral, &f.slope, [Some(first), Some(end)]), bits, &exact);
    }

    #[test]
    fn no_peak_pole_cut_or_kink_near_the_path_is_missed(
        f in any_smooth(),
        distance in distance(),
        planted in prop::sample::select(&PLANTED[..]),
        zeros in 1..12,
        bits in 30..80_u32,
    ) {
        let [value, slope] = planted.map(|text| text.replace('W', &format!("(1/10^{zeros})")));
        let f = f.plus(&distance.within([&value, &slope]));
        let exact = value_at(&f.value, 1) - value_at(&f.value, 0);
        assert_encloses(&limit(Integral, &f.slope, [Some(0), Some(1)]), bits, &exact);
    }

    #[test]
    fn powers_and_logarithms_at_an_end_are_enclosed(f in any_smooth(), tenths in 1..25, logs in 1..4, bits in 16..120_u32) {
        let distance = Pair::new("2 - x", "-1");
        let power = distance.within([&format!("U^({tenths}/10)"), &format!("{tenths}/10 * U^({tenths}/10 - 1)")]);
        let logarithm = distance.within([&format!("ln(U)^{logs}"), &format!("{logs} * ln(U)^{} / U", logs - 1)]);
        let f = f.times(&power).times(&logarithm);
        assert_encloses(&limit(Integral, &f.slope, [Some(0), Some(2)]), bits, &-value_at(&f.value, 0));
    }

    #[test]
    fn an_infinite_range_is_enclosed(f in vanishing(), first in 1..9, bits in 16..120_u32) {
        assert_encloses(&limit(Integral, &f.slope, [Some(first), None]), bits, &-value_at(&f.value, first));
    }
}

proptest! {
    #![proptest_config(test_scale::property(12))]

    #[test]
    fn a_faint_pole_on_the_path_is_refused(distance in distance(), zeros in 0..400, order in 1..4) {
        let body = format!("x + 10^-{zeros} / {}^{order}", distance.value);
        assert_refused(&limit(Integral, &body, [Some(0), Some(1)]));
    }

    #[test]
    fn an_integral_that_diverges_late_is_refused(f in vanishing(), late in super::series::late_divergence()) {
        assert_refused(&limit(Integral, &format!("{} + {late}", f.slope), [Some(2), None]));
    }
}

#[test]
fn cached_tables_change_neither_the_enclosure_nor_the_work() {
    let problem = limit(Integral, "gamma(x + 9) / sqrt(x)", [Some(1), Some(2)]);
    let run = |bits| {
        let mut host = TestHost::default();
        format!("{:?} after {}", problem.enclose(&mut host, bits).unwrap(), host.spent)
    };
    let first = run(500);
    run(700);
    assert_eq!(run(500), first);
}
