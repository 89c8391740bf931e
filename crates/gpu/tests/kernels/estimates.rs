//! Checks with Mesa's compiler for AMD cards that the kernels for usual work stay small.

use std::{env, process::Command};

use gpu::{
    KernelKey, Variant,
    estimates::{EstimateError, FAMILY_VARIABLE, RadvCompiler},
};

const FAMILY: &str = "navi21";

#[test]
fn the_usual_kernels_spill_nothing_and_a_short_stack_saves_registers() {
    if env::var(FAMILY_VARIABLE).as_deref() != Ok(FAMILY) {
        // The other tests must not see a card that cannot run kernels, so this one runs in a second process.
        let name = std::thread::current().name().expect("the test's name").to_owned();
        let mut child = Command::new(env::current_exe().expect("this executable"));
        let output = child.args(["--exact", &name, "--nocapture"]).env(FAMILY_VARIABLE, FAMILY).output();
        let output = output.expect("this executable starts");
        let printed = String::from_utf8_lossy(&output.stdout);
        println!("{printed}{}", String::from_utf8_lossy(&output.stderr));
        assert!(output.status.success() && printed.contains("1 passed"));
        return;
    }
    let compiler = match RadvCompiler::open(FAMILY) {
        Err(error @ EstimateError::NoCompiler(_)) => return println!("SKIPPED: {error}"),
        opened => opened.expect("RADV opens"),
    };
    for variant in Variant::ALL {
        let estimate = |name: &str| {
            let kernel = KernelKey::all().into_iter().find(|kernel| kernel.to_string() == name);
            compiler.estimate(kernel.expect(name), variant).expect(name)
        };
        for name in [
            "digit_extraction, 128 bits, moduli of 63 bits",
            "residues",
            "series_residues, 4 + 4 + 2 + 0 coefficients",
            "range_check, 64 bits",
        ] {
            let found = estimate(name);
            assert!(
                found.spills == 0 && found.waves >= 16 && found.cycles > 0,
                "{name} ({variant}): {found:?}"
            );
        }
        assert!(estimate("residues").registers < estimate("residues, deep stack").registers);
    }
}
