//! Tests the pace of gossip.

use std::time::Duration;

use transport::gossip::Trickle;

#[test]
fn the_rate_falls_while_nothing_changes_and_a_change_resets_it() {
    let mut trickle = Trickle::default();
    let mut delays_ms = |version, count| -> Vec<u128> {
        (0..count).map(|_| trickle.next_delay(version, 0).as_millis()).collect()
    };
    assert_eq!(delays_ms(7, 10), [250, 500, 1000, 2000, 4000, 8000, 16_000, 32_000, 32_000, 32_000]);
    assert_eq!(delays_ms(8, 3), [250, 500, 1000]);
    assert_eq!(Trickle::default().next_delay(1, 250_000), Duration::from_millis(500));
}
