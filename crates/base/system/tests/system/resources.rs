//! Tests what the system tells about this process and this machine, and the functions that replace the C library's.

use std::{
    hint::black_box,
    iter,
    time::{Duration, Instant},
};

use system::{machine, priority::OsThread, process::resource_use};

#[test]
fn work_and_memory_show_in_the_use_of_resources() {
    const BYTES: usize = 200 << 20;
    let used = || resource_use(iter::empty()).expect("this process exists");
    let before = used();
    let mut filled = black_box(vec![1_u8; BYTES]);
    assert!(used().resident_bytes > before.resident_bytes + BYTES as u64 / 2);
    let began = Instant::now();
    while used().processor_time < before.processor_time + Duration::from_millis(100) {
        assert!(began.elapsed() < Duration::from_mins(2), "the processor time stands still");
        black_box(&mut filled[..1 << 20]).reverse();
    }
}

#[test]
fn a_machine_without_proc_tells_about_itself() {
    let is_told = cfg!(not(target_os = "linux"));
    assert_eq!(machine::memory().is_some(), is_told);
    if let Some(memory) = machine::memory() {
        assert!(memory.allocatable.free > 100 << 20, "{memory:?}");
        assert!((1..memory.installed_bytes).contains(&memory.physical.free), "{memory:?}");
    }
    assert_eq!(machine::firmware_id().is_some(), is_told);
    assert_eq!(machine::processor_model().is_some_and(|model| !model.is_empty()), is_told);
    assert!(machine::host_name().is_some_and(|name| !name.is_empty()));
}

#[test]
fn a_thread_gets_a_low_priority_except_on_macos() {
    let lowered = std::thread::spawn(|| OsThread::current().lower_priority()).join().expect("no panic");
    assert_eq!(lowered.is_ok(), cfg!(not(target_os = "macos")), "{lowered:?}");
}

#[test]
#[expect(clippy::cast_precision_loss, reason = "the casts round the exact results once")]
fn a_multiply_add_rounds_once() {
    for index in 0..10_000_u64 {
        let [a, b, c] = [1, 2, 3].map(|part| (3 * index + part).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 11);
        let exact = u128::from(a) * u128::from(b) + u128::from(c);
        assert_eq!(black_box(a as f64).mul_add(b as f64, c as f64).to_bits(), (exact as f64).to_bits());
        let [a, b, c] = [a, b, c].map(|number| number >> 29);
        assert_eq!(black_box(a as f32).mul_add(b as f32, c as f32).to_bits(), ((a * b + c) as f32).to_bits());
    }
}

#[test]
fn a_hypotenuse_is_right() {
    assert_eq!(black_box(3.0_f64).hypot(4.0).to_bits(), 5.0_f64.to_bits());
    assert_eq!(black_box(5.0_f32).hypot(12.0).to_bits(), 13.0_f32.to_bits());
}
