//! Tests series defined by a job: they yield the same digits as the built-in formulas, and series without
//! provable digits fail with a clear error.

use arithmetic::control::Control;
use digits::constants::{DigitsError, digits, series_digits};
use job::{
    digits::Constant,
    series::{SeriesFault, SeriesFormula, SeriesRatio},
};
use proptest::prelude::*;
use rug::{Float, Integer, Rational};
use wire::formula::Formula;

use crate::fixtures::{series, single};

fn by_series(formula: &SeriesFormula, decimals: u64) -> Result<String, DigitsError> {
    let first = series_digits(formula, decimals, true, &Control::default());
    let second = series_digits(formula, decimals, false, &Control::default());
    assert_eq!(first, second, "both radix conversions must agree");
    first
}

#[test]
fn series_of_a_job_give_the_digits_of_the_constants() {
    let pi = SeriesFormula {
        times: SeriesRatio { numerator: 426_880, denominator: 1 },
        root: 10_005,
        inverts: true,
        ..single(series(
            1,
            13_591_409,
            "-(6*k-5)*(2*k-1)*(6*k-1)",
            "10939058860032000*k^3",
            "13591409+545140134*k",
            "1",
        ))
    };
    let expected = digits(Constant::Pi, Formula::GaussLegendre, 5_000, &Control::default()).unwrap();
    assert_eq!(by_series(&pi, 5_000), Ok(expected));
    // The series that MPFR uses: ln 2 = 3/4 sum of (-1)^k k!^2 / (2^k (2k+1)!).
    let ln2 = SeriesFormula {
        times: SeriesRatio { numerator: 3, denominator: 4 },
        ..single(series(1, 1, "-k", "4*(2*k+1)", "1", "1"))
    };
    let expected = digits(Constant::Ln2, Formula::MachinSmall, 3_000, &Control::default()).unwrap();
    assert_eq!(by_series(&ln2, 3_000), Ok(expected));
    // 1 / e as the reciprocal of the series for e, and as an alternating series.
    let reciprocal = SeriesFormula { inverts: true, ..single(series(1, 1, "1", "k", "1", "1")) };
    let alternating = single(series(1, 1, "-1", "k", "1", "1"));
    assert_eq!(by_series(&reciprocal, 2_000), by_series(&alternating, 2_000));
}

#[test]
fn terms_that_grow_before_they_fall_get_enough_precision() {
    // e^-1000 times 10^435 is 5.07…, while the alternating terms reach a magnitude of 10^433.
    let text = by_series(&single(series(1, 1, "-1000", "k", "1", "1")), 500).unwrap();
    let value = Float::with_val(4_000, -1000).exp() * Integer::from(Integer::u_pow_u(10, 500));
    let expected = value.trunc().to_integer().unwrap();
    assert_eq!(text, format!("0.{:0>500}", expected.to_string()));
}

#[test]
fn terminating_decimals_and_zero_fail_instead_of_looping() {
    let half = single(series(1, 0, "1", "3", "1", "1"));
    assert_eq!(by_series(&half, 10), Err(DigitsError::Unsettled));
    let minus_half = single(series(1, -1, "1", "3", "1", "1"));
    assert_eq!(by_series(&minus_half, 10), Err(DigitsError::NotPositive));
    // 1 / 0, where the denominator is the sum of 1 / 2^k minus 1.
    let nothing = SeriesFormula { inverts: true, ..single(series(1, -1, "1", "2", "1", "1")) };
    assert_eq!(by_series(&nothing, 10), Err(DigitsError::Unsettled));
}

#[test]
fn a_series_is_validated_before_it_is_summed() {
    let diverging = single(series(1, 0, "1", "1", "1", "1"));
    assert_eq!(by_series(&diverging, 10), Err(DigitsError::Series(SeriesFault::Diverges)));
    let zero = single(series(0, 0, "1", "2*k", "1", "1"));
    assert_eq!(by_series(&zero, 10), Err(DigitsError::Series(SeriesFault::Zero { name: "q", k: 0 })));
    let good = single(series(1, 0, "1", "2", "1", "k"));
    assert!(matches!(by_series(&good, u64::MAX), Err(DigitsError::TooManyDecimals { .. })));
    let none = SeriesFormula::sum_of(Vec::new());
    assert!(matches!(by_series(&none, 10), Err(DigitsError::Series(SeriesFault::Count { count: 0, .. }))));
}

#[test]
fn steep_factors_and_negative_ones_are_summed_like_any_other() {
    // sqrt(1 + 1/4), whose term ratio is -(2k-3) / (8k). The steep variant multiplies p and q by common
    // factors with slopes of up to 10^9.
    let plain = series(1, 1, "-(2*k-3)", "8*k", "1", "1");
    let steep =
        series(1, 1, "(3-2*k)*(1000000007*k+5)*(17*k-3)", "-8*k*(-1000000007*k-5)*(17*k-3)", "1", "1");
    let expected = by_series(&single(plain), 3_000).unwrap();
    assert!(expected.starts_with("1.118033988749894848"));
    assert_eq!(by_series(&single(steep), 3_000), Ok(expected));
}

#[test]
fn a_sum_that_is_a_terminating_decimal_is_unsettled() {
    // The sum is 17/5, so no number of terms decides between 3.3999... and 3.4000...
    let series = series(0, 3, "2*k + 4", "47*k + 29", "9*k + 5", "k + 2");
    assert_eq!(by_series(&single(series), 100), Err(DigitsError::Unsettled));
}

proptest! {
    #![proptest_config(test_scale::property(60))]

    /// Compares with a term-by-term sum in exact rationals.
    #[test]
    fn any_series_has_the_digits_of_its_plain_sum(
        p in (1_i64..=9, -5_i64..=5), q in (20_i64..=99, 1_i64..=50), a in (0_i64..=9, 1_i64..=9),
        b in (0_i64..=9, 1_i64..=9), first in 0_u64..5, plus in 3_i64..9, sign in prop::bool::ANY,
    ) {
        let sign = if sign { "-" } else { "" };
        let text = |(slope, constant): (i64, i64)| format!("({slope}*k + {constant})");
        let series = series(first, plus, &format!("{sign}{}", text(p)), &text(q), &text(a), &text(b));
        let at = |(slope, constant): (i64, i64), k: u64| Rational::from(slope * i64::try_from(k).unwrap() + constant);
        // Exclude terminating series, whose rational sum may be a terminating decimal.
        prop_assume!((first..first + 300).all(|k| at(p, k) != 0));
        let mut factor = Rational::from(1);
        let mut sum = Rational::from(plus);
        for k in first..first + 300 {
            factor *= at(p, k) / at(q, k);
            if sign == "-" {
                factor = -factor;
            }
            sum += at(a, k) * &factor / at(b, k);
        }
        prop_assume!(sum > 0);
        let scaled = sum * Rational::from(Integer::from(Integer::u_pow_u(10, 100)));
        let whole = scaled.trunc().numer().to_string();
        let padded = format!("{whole:0>101}");
        let (integer_part, fraction) = padded.split_at(padded.len() - 100);
        if ["9", "0"].iter().any(|digit| fraction.ends_with(&digit.repeat(50))) {
            // The infinite sum is a terminating decimal, so no number of terms proves its digits.
            prop_assert_eq!(by_series(&single(series), 100), Err(DigitsError::Unsettled));
            return Ok(());
        }
        prop_assert_eq!(by_series(&single(series), 100), Ok(format!("{integer_part}.{fraction}")));
    }
}
