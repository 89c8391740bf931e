//! Checks on the driver of `failing_driver.c` that a reset at any moment yields no result, and that the card opens again.
#![cfg(target_os = "linux")]

use std::{
    env,
    ffi::c_int,
    fs,
    panic::{AssertUnwindSafe, catch_unwind},
    path::Path,
    process::Command,
};

use arithmetic::control::Control;
use digits::digit_extraction::reference_sum;
use gpu::{GpuAdapter, GpuEngine, GpuError, Variant};
use job::{
    hex_digits::{HexConstant, HexTerms},
    outcome::Outcome,
    task::Task,
};
use libloading::Library;

use crate::adapters::adapters;

const DRIVER_VARIABLE: &str = "QUORATE_FAILING_DRIVER";
const OUT_OF_DEVICE_MEMORY: c_int = -2;
const DEVICE_LOST: c_int = -4;

/// Runs the current test in a process whose only driver is the failing one. Returns its standard error.
fn run_on_failing_driver() -> String {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let library = folder.path().join("driver.so");
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/kernels/failing_driver.c");
    let compiled =
        Command::new("cc").args(["-shared", "-fPIC", "-o"]).args([&library, &source]).arg("-ldl").status();
    assert!(compiled.expect("cc starts").success());
    let manifest = folder.path().join("driver.json");
    let driver = serde_json::json!({ "library_path": library, "api_version": "1.3.0" });
    let text = serde_json::json!({ "file_format_version": "1.0.0", "ICD": driver });
    fs::write(&manifest, text.to_string()).expect("writable");
    let output = Command::new(env::current_exe().expect("this executable"))
        .args(["--exact", std::thread::current().name().expect("the test's name"), "--nocapture"])
        .env(DRIVER_VARIABLE, library)
        .env("VK_ICD_FILENAMES", manifest)
        .env_remove("VK_DRIVER_FILES")
        .output()
        .expect("this executable starts");
    let errors = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(output.status.success(), "{}: {errors}", output.status);
    errors
}

#[test]
fn a_reset_in_any_call_is_an_error_or_a_panic_of_wgpu_and_the_card_opens_again() {
    let Some(path) = env::var_os(DRIVER_VARIABLE) else {
        if !adapters().iter().any(|adapter| adapter.name().contains("llvmpipe")) {
            return println!("SKIPPED: the failing driver needs Mesa's software driver");
        }
        let errors = run_on_failing_driver();
        // The process of a card takes these for the loss of the card, and prints all others.
        assert!(
            errors.lines().filter(|line| line.contains("panicked")).all(|line| line.contains("wgpu")),
            "{errors}"
        );
        return;
    };
    // SAFETY: the library runs no code when it is loaded.
    let driver = unsafe { Library::new(path) }.expect("the driver loads");
    // SAFETY: this is the signature in `failing_driver.c`.
    let fail_after = unsafe { driver.get::<extern "C" fn(c_int, c_int)>(b"fail_after") }.expect("exported");
    let adapter = GpuAdapter::all().pop().expect("a driver without conformance is listed");
    let mut series = HexConstant::Pi.fastest_series();
    series.components.truncate(1);
    let terms = HexTerms { series, after: 1000, first_term: 3, end_term: 40, fraction_bits: 64 };
    let expected = Outcome::HexSum(reference_sum(&terms).expect("in bounds"));
    for code in [DEVICE_LOST, OUT_OF_DEVICE_MEMORY] {
        // In the last round the task ends, and the driver fails while the engine is dropped.
        let survives = |calls: &c_int| {
            fail_after(0, 0);
            let engine = GpuEngine::untested(&adapter, Variant::Base).expect("opens again");
            fail_after(*calls, code);
            let ran = catch_unwind(AssertUnwindSafe(|| {
                engine.run(&Task::HexTerms(terms.clone()), &Control::default())
            }));
            match &ran {
                Ok(Ok(outcome)) => assert!(*outcome == expected && engine.in_service()),
                Ok(Err(error)) => {
                    assert!(
                        matches!(error, GpuError::Lost { .. } | GpuError::OutOfMemory { .. })
                            && !engine.in_service(),
                        "{error}"
                    );
                }
                Err(_) => {}
            }
            drop(catch_unwind(AssertUnwindSafe(|| drop(engine))));
            matches!(ran, Ok(Ok(_)))
        };
        let calls = (0..20).find(survives).expect("a task makes few calls");
        assert!(calls >= 3, "the driver failed in only {calls} calls");
    }
}
