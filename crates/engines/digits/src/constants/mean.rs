//! Computes the arithmetic-geometric mean (Gauss, 1799). Each step doubles the number of correct digits.

use std::time::{Duration, Instant};

use arithmetic::{
    checkpoint::CheckpointFault,
    control::{Interrupted, Site},
};

use super::{
    approx_int::ApproxInt,
    checked_int::CheckedInt,
    checkpointer::{self, CheckpointContents, CheckpointLimits, Checkpointer, stored_form},
    fixed::{Fixed, Reals},
};

/// The arithmetic-geometric mean of `a >= b`, both between 1/2 and 2 and with errors of a few ulps.
///
/// *Convergence.* `a' - b' = (a - b)^2 / (2 (sqrt(a) + sqrt(b))^2) < (a - b)^2 / 4`, and the mean lies
/// between `b'` and `a'`. Once `a - b <= 2^(-bits / 2)`, the next pair is less than half an ulp apart.
///
/// *Rounding.* The arithmetic and geometric means are homogeneous of degree 1 and increasing in both
/// arguments. So if `a` and `b` have relative errors of at most `r`, both means do too. The relative error
/// therefore grows only by the rounding of each step, at most 2 ulps in a number of at least 1/2. With an
/// input error of E ulps, `r < (E + 4 n) 2^(1 - bits)` after `n` steps. The mean is below 2, so its error,
/// including the convergence error, is below `4 (E + 4 n + 1)` ulps.
pub(super) fn mean(a: &Fixed, b: &Fixed, reals: &Reals<'_, '_>) -> Result<Fixed, Interrupted> {
    let checks = reals.checks;
    let error = a.error.max(b.error);
    let checkpointer = {
        let initial_residues = (stored_form(&a.value, checks)?, stored_form(&b.value, checks)?);
        Checkpointer::new(checks, "mean of Gauss", format_args!("{initial_residues:?}, {} bits", reals.bits))
    };
    let (mut steps, [mut a, mut b]) =
        load_state(&checkpointer, reals).unwrap_or_else(|| (0, [a.value.clone(), b.value.clone()]));
    let mut unsaved = Duration::ZERO;
    loop {
        let started = Instant::now();
        checks.control().check()?;
        let is_last = checks.difference(Site::Arithmetic, &a, &b)?.bits() <= reals.bits / 2;
        let arithmetic = || {
            let sum = checks.sum(Site::Arithmetic, &a, &b)?;
            checks.truncate(Site::Arithmetic, &sum, 1)
        };
        steps += 1;
        if is_last {
            let error = error.saturating_add(4 * steps + 1).saturating_mul(4);
            return Ok(Fixed { value: arithmetic()?, error });
        }
        let geometric = || checks.square_root(&checks.product(Site::Arithmetic, &a, &b)?, 0);
        let (next_a, next_b) = reals.join(arithmetic, geometric);
        (a, b) = (next_a?, next_b?);
        unsaved += started.elapsed();
        let state = checkpointer::exact([&a, &b]);
        let contents = || CheckpointContents { words: Vec::new(), numbers: state.iter().collect() };
        checkpointer.save(0..steps, false, &mut unsaved, checks, contents);
    }
}

/// Loads the step count and the state from an earlier run's latest checkpoint.
fn load_state(checkpointer: &Checkpointer<'_>, reals: &Reals<'_, '_>) -> Option<(u64, [CheckedInt; 2])> {
    let steps = checkpointer.latest_iteration()?;
    let limits = CheckpointLimits { bits_max: reals.bits + 64, words_max: 0 };
    let state = checkpointer.load(0..steps, limits, reals.checks, |loaded| {
        let state = loaded.numbers()?;
        // Both numbers must be exact and between 1/2 and 2.
        let is_valid = |number: &ApproxInt| {
            let bits = number.mantissa.bits();
            number.is_exact() && number.exponent == 0 && (reals.bits..=reals.bits + 2).contains(&bits)
        };
        if state.iter().all(is_valid) {
            Ok(state.map(|number| number.mantissa))
        } else {
            Err(CheckpointFault::Wrong)
        }
    })?;
    Some((steps, state))
}
