//! Tests routines whose loops run over divisors and prime factors, against exact arithmetic and the reference.

use proptest::{prelude::*, sample::select};

use crate::{
    real_terms::{compare, deferred, first_points},
    scans::checked_block,
};

#[test]
fn routines_settle_the_identities_of_divisor_sums() {
    for body in [
        "sum(d in divisors(n): 1/d) == sigma(n)/n",
        "n * product(p in prime_factors(n): 1 - 1/p) == totient(n)",
        "sum(d in divisors(n), k in divisors(d): moebius(k) * d / k) == n",
        "sum(p in prime_factors(n): ln(p)) < ln(n + 1)",
        "all(d in divisors(n) with (a, b) = (0, 0) then (b, d): a < b and n % b == 0)",
        "first(d in divisors(n): d > 1) == first(p in prime_factors(n): p > 0)",
    ] {
        // These are more lists than the lanes hold.
        let task = first_points(&format!("find n in 2..=10^6: {body}"), 9000);
        assert_eq!(checked_block(&task).hits, 9000, "{body}");
        assert!(deferred(&task).len() < 90, "{body}: {:?}", deferred(&task));
    }
}

proptest! {
    #![proptest_config(test_scale::property(200))]

    #[test]
    fn lists_of_factors_change_no_outcome(
        // 1,081,080 has as many divisors as a routine takes, and 1,441,440 has more.
        first in select(&["1", "-3", "1081075", "1441435", "2^32 - 5", "2^63 - 5", "2^64 - 5"][..]),
        list in select(&["divisors", "prime_factors"][..]),
        number in select(&["n", "n", "n % 7", "n / 2", "1", "360", "n % 100 * 2^58"][..]),
        rest in select(&["", " if d > 2", " if d < 9, k in divisors(d + 1)"][..]),
        reducer in select(&[
            "sum(H: d % 1000) % 2 == 0",
            "sum(H: 1/d) > 3/2",
            "product(H: 1 + 1/d) > 2",
            "max(H: sqrt(d)) > 2.5",
            "exists(H: d % 4 == 3)",
            "all(H: 12 // (d - 6) < 0)",
            "last(H with x = 0 then (31*x + d) % 1009: x) > 500",
        ][..]),
    ) {
        let body = reducer.replace('H', &format!("d in {list}({number}){rest}"));
        compare(&first_points(&format!("find n in {first}..{first} + 1000: {body}"), 10));
    }
}
