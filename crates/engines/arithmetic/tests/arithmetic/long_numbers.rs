//! Tests what differs for long numbers on Windows: their allocator, and their greatest length.
#![cfg(windows)]

use arithmetic::{
    capacity::check_decimals,
    product::limbs::{is_multiple, keep_bits},
};
use rug::Integer;

#[test]
fn a_number_keeps_its_value_while_its_room_grows_and_shrinks() {
    let value = Integer::from(Integer::u_pow_u(3, 10_000));
    let mut number = value.clone();
    for mebibytes in [1, 40, 80] {
        number.reserve(mebibytes << 23);
        assert_eq!(number, value);
    }
    for mebibytes in [40, 1, 0] {
        number.shrink_to(mebibytes << 23);
        assert_eq!(number, value);
    }
}

#[test]
fn a_count_of_bits_beyond_a_long_does_not_wrap() {
    let mut number = Integer::from(12);
    assert!(!is_multiple(&number, (1 << 32) + 1));
    keep_bits(&mut number, (1 << 32) + 1);
    assert_eq!(number, 12);
}

#[test]
fn the_limit_on_decimals_is_that_of_the_manual() {
    assert!(check_decimals(480_000_000).is_ok());
    assert!(check_decimals(480_000_001).is_err());
    assert!(check_decimals(u64::MAX).is_err());
}
