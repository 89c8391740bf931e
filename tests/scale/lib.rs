//! Scales the number of cases in random tests by one multiplier, the variable `QUORATE_TEST_SCALE`.
//!
//! A test names its count at the scale 1, which `make ci` uses.

use std::env;

use proptest::test_runner::Config;

const VARIABLE: &str = "QUORATE_TEST_SCALE";
/// The scale of `cargo test` and `make test`.
const DEFAULT_SCALE: f64 = 0.1;

/// Returns the scaled count, which is never 0.
pub fn cases<T: TryInto<u32> + TryFrom<u64>>(count: T) -> T {
    scaled(count, scale())
}

/// Like [`cases`], but never less than `count`. It is for a test whose assertions need that many cases.
pub fn at_least<T: TryInto<u32> + TryFrom<u64>>(count: T) -> T {
    scaled(count, scale().max(1.0))
}

/// Returns the settings of a property with `count` cases. More cases may also reject more inputs.
pub fn property(count: u32) -> Config {
    let usual = Config::default();
    Config {
        cases: cases(count),
        max_local_rejects: at_least(usual.max_local_rejects),
        max_global_rejects: at_least(usual.max_global_rejects),
        ..usual
    }
}

fn scale() -> f64 {
    let Some(text) = env::var_os(VARIABLE) else { return DEFAULT_SCALE };
    let text = text.to_string_lossy();
    parse_scale(&text)
        .unwrap_or_else(|| panic!("{VARIABLE} is `{text}`; give a number above 0, such as 0.5 or 10"))
}

fn parse_scale(text: &str) -> Option<f64> {
    text.parse().ok().filter(|scale: &f64| scale.is_finite() && *scale > 0.0)
}

#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "the product is positive and rounded"
)]
fn scaled<T: TryInto<u32> + TryFrom<u64>>(count: T, scale: f64) -> T {
    let count: u32 = count.try_into().ok().expect("a count of cases fits 32 bits");
    let product = (f64::from(count) * scale).round().max(1.0);
    T::try_from(product as u64).unwrap_or_else(|_| panic!("{product} cases are too many; lower {VARIABLE}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_count_is_multiplied_and_no_scale_leaves_a_test_without_a_case() {
        assert_eq!([1e-9, 0.1, 1.0, 25.0].map(|scale| scaled(256, scale)), [1, 26, 256, 6400]);
    }

    #[test]
    fn only_a_number_above_zero_is_a_scale() {
        assert_eq!(parse_scale("0.5"), Some(0.5));
        for text in ["", "0", "-1", "0,5", "nan", "inf", "many"] {
            assert_eq!(parse_scale(text), None, "{text}");
        }
    }
}
