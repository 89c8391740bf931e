//! Tests the rate of an owner's writes.

use shards::WriteRate;

#[test]
fn a_steady_writer_has_its_rate_at_any_moment_and_none_after_it_has_stopped() {
    let mut rate = WriteRate::default();
    for now_ms in (0..30_000).step_by(10) {
        let thousandths = rate.per_second(now_ms).thousandths;
        assert!(now_ms < 11_000 || thousandths == 200_000, "{thousandths} at {now_ms}");
        rate.add(2, now_ms);
    }
    assert_eq!(rate.per_second(41_000).thousandths, 0);
}
