//! Has PARI/GP judge our proofs.

use std::{
    io::Write,
    process::{Command, Stdio},
};

use super::{
    super::checker::{Point, Step},
    Random, checked, prime_after_power_of_ten, proof_of, random_prime, single_changes,
};

/// Returns whether `primecertisvalid` takes each proof. It raises an error for some false ones.
fn verdicts_of_pari(proofs: &[Vec<Step>]) -> Vec<bool> {
    let mut command = Command::new("gp");
    command.args(["--quiet", "--fast", "--stacksize", "100M", "--default", "nbthreads=1"]);
    command.stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut gp = command.spawn().expect("PARI/GP starts; `scripts/setup pari` installs it");
    // The verdicts are short enough to wait in their pipe.
    let mut input = gp.stdin.take().expect("a pipe");
    for steps in proofs {
        let written = |Step { n, trace, cofactor, a, point: Point { x, y } }: &Step| {
            format!("[{n}, {trace}, {cofactor}, {a}, [{x}, {y}]]")
        };
        let steps: Vec<String> = steps.iter().map(written).collect();
        writeln!(input, "print(iferr(primecertisvalid([{}]), E, 0))", steps.join(", ")).expect("gp reads");
    }
    drop(input);
    let output = String::from_utf8(gp.wait_with_output().expect("gp ends").stdout).expect("text");
    assert_eq!(output.lines().count(), proofs.len(), "{output}");
    output.lines().map(|line| line == "1").collect()
}

#[test]
#[ignore = "long: some seconds, and needs PARI/GP"]
fn pari_takes_our_proofs() {
    let mut random = Random::default();
    let primes = (82..400).step_by(3).map(|bits| random_prime(bits, &mut random));
    let primes = primes.chain([99, 199, 299].map(prime_after_power_of_ten));
    let proofs: Vec<_> = primes.map(|n| proof_of(&n)).collect();
    for (steps, is_valid) in proofs.iter().zip(verdicts_of_pari(&proofs)) {
        assert!(is_valid, "{steps:?}");
    }
}

#[test]
#[ignore = "long: some seconds, and needs PARI/GP"]
fn pari_judges_changed_proofs_as_our_checker_does() {
    let changes =
        (25..45).flat_map(|exponent| single_changes(&proof_of(&prime_after_power_of_ten(exponent))));
    let proofs: Vec<_> = changes.map(|changed| changed.steps).collect();
    for (steps, is_valid) in proofs.iter().zip(verdicts_of_pari(&proofs)) {
        assert_eq!(checked(steps).is_some(), is_valid, "{steps:?}");
    }
}
