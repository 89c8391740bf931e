//! Checks with Mesa's compiler for AMD cards that the kernels for usual work stay small.

use std::{env, process::Command};

use evaluator::scan;
use gpu::{
    KernelKey, ScanShader, Variant,
    estimates::{EstimateError, FAMILY_VARIABLE, RadvCompiler},
    screening::ScreeningKernel,
    translation::SpecialisedKernel,
};

use crate::random_statements::whole_task;

const FAMILY: &str = "navi21";
/// The most instructions of the whole kernel for `n^5 % 30 == n % 30`.
const RANGE_INSTRUCTIONS_MAX: u64 = 390;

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
    for kernel in ScreeningKernel::all() {
        let found =
            compiler.estimate(&SpecialisedKernel::of_screening(kernel).expect("valid")).expect("compiles");
        println!("{}: {found:?}", kernel.name());
        assert!(found.spills == 0, "{}: {found:?}", kernel.name());
    }
    for variant in Variant::ALL {
        let estimate = |name: &str| {
            let kernel = KernelKey::all().into_iter().find(|kernel| kernel.to_string() == name);
            compiler.estimate(&SpecialisedKernel::new(kernel.expect(name), variant).expect(name)).expect(name)
        };
        for name in [
            "digit_extraction, 128 bits, moduli of 63 bits",
            "residues",
            "series_residues, 4 + 4 + 2 + 0 coefficients",
        ] {
            let found = estimate(name);
            assert!(
                found.spills == 0 && found.waves >= 16 && found.cycles > 0,
                "{name} ({variant}): {found:?}"
            );
        }
        for name in KernelKey::all().iter().map(KernelKey::to_string).filter(|name| name.starts_with("long_"))
        {
            assert_eq!(estimate(&name).spills, 0, "{name} ({variant})");
        }
        assert!(estimate("residues").registers < estimate("residues, deep stack").registers);
        let task = whole_task("for n in 1..=4*10^7: n^5 % 30 == n % 30");
        let shader = ScanShader::generate(&scan::routines(&task, task.first..=task.last)[0], variant);
        let kernel = SpecialisedKernel::of_source(shader.expect("a shader").source(), &[]).expect("valid");
        let found = compiler.estimate(&kernel).expect("compiles");
        println!("scan ({variant}): {found:?}");
        assert!(found.spills == 0 && found.waves >= 16 && found.instructions <= RANGE_INSTRUCTIONS_MAX);
    }
}
