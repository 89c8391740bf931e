//! Tests the binomial tail and the standard error that campaigns are evaluated with.

use simulator::statistics::{ClusteredRate, binomial_tail};

#[test]
fn the_tail_is_what_the_closed_form_says() {
    // The closed form for three voters is p^2 (3 - 2p).
    for probability in [0.0, 0.1, 0.2, 0.5, 0.9, 1.0] {
        let closed = probability * probability * (3.0 - 2.0 * probability);
        assert!((binomial_tail(3, 2, probability) - closed).abs() < 1e-12, "{probability}");
    }
    assert!((binomial_tail(5, 3, 0.1) - 0.008_56).abs() < 1e-6);
    assert!((binomial_tail(5, 3, 0.2) - 0.057_92).abs() < 1e-6);
}

#[test]
fn the_standard_error_is_zero_for_equal_worlds_and_grows_with_their_variance() {
    let rate_of = |hits: &[u32]| {
        let mut rate = ClusteredRate::default();
        for hits in hits {
            rate.add(*hits, 10);
        }
        rate
    };
    assert_eq!(rate_of(&[3, 3, 3]).standard_error(), Some(0.0));
    // The rates 0.2 and 0.4 have a standard deviation of 0.1414, so their mean has a standard error of 0.1.
    let error = rate_of(&[2, 4]).standard_error().expect("two worlds");
    assert!((error - 0.1).abs() < 1e-12, "{error}");
    assert_eq!(rate_of(&[2]).standard_error(), None);
    let deviation = rate_of(&[2, 4]).deviation_from(0.2).expect("two worlds that differ");
    assert!((deviation - 1.0).abs() < 1e-12, "{deviation}");
}
