//! Computes pi with the arithmetic-geometric mean (Salamin and Brent, 1976). Each step doubles the number of
//! correct digits.
//!
//! With `a_0 = 1`, `b_0 = 1 / sqrt(2)`, `a_{j+1} = (a_j + b_j) / 2`, `b_{j+1} = sqrt(a_j b_j)`, common limit `M`, and
//! `d_j = (a_j - b_j) / 2`, Legendre's relation gives exactly
//!
//! ```text
//! pi = M^2 / t        with        t = 1/4 - sum over j >= 0 of 2^j d_j^2
//! ```
//!
//! The iteration tracks the squares `A = a^2` and `B = b^2` to avoid a general product. Since
//! `B' = a b = 2 A' - (A + B) / 2` and `d^2 = A' - B'`, a step costs one square root and one squaring.

use std::time::{Duration, Instant};

use arithmetic::{
    checkpoint::CheckpointFault,
    control::{Interrupted, Site},
};

use super::{
    checked_int::{ChainArithmetic, CheckedInt, OperationChain, ResidueChecks},
    checkpointer::{self, CheckpointContents, CheckpointLimits, Checkpointer},
    fixed::{Fixed, Reals},
    progress::PhaseProgress,
};

/// Computes pi in units of `2^-bits`.
///
/// *Convergence.* `d_{j+1} (a_{j+1} + b_{j+1}) * 2 = a_{j+1}^2 - b_{j+1}^2 = d_j^2`, and `a, b > 0.84` after the first
/// step, so `d_{j+1} < d_j^2 / 3.3`. With `L_j = -log2(d_j)`: `L_0 > 2.77` and `L_{j+1} > 2 L_j + 1.7`, so by induction
/// `L_j > 2^(j+2) - 1.7`. After `n` steps, the terms still missing from `t` are
/// `sum over j >= n of 2^j d_j^2 < 2^(n+1) d_n^2`, and `M` lies between
/// `b_{n+1}` and `a_{n+1}`, which are `2 d_{n+1} < d_n^2` apart. As `M < 0.8473` and `t > 0.228`, `a_{n+1}^2 / t_n`
/// differs from pi by less than `2 * 0.86 * d_n^2 / 0.228 + 3.2 * 2^(n+1) d_n^2 / 0.228 < 2^(n+6) d_n^2
/// < 2^(n + 10 - 2^(n+3))`. With `2^(n+3) >= bits + n + 14` that is below `2^(-bits - 4)`.
///
/// *Rounding.* Errors are in units of `2^-w`, the working precision. Let `e_j >= 1` bound the errors of
/// `a, A, B` after `j` steps, with `e_0 = 1`. In one step, with `e = e_j`:
///
/// - Since `b > 0.7`, the error of the root is below `e / 1.4 + 1`.
/// - The error of `a'` is below `(e + e / 1.4 + 1) / 2 + 1 < 2.4 e`.
/// - The error of `A'` is `2 a' < 1.8` times that, plus 1 and a negligible square, so below `5.4 e`.
/// - The error of `B'` is below `2 * 5.4 e + e + 1 < 12.9 e`.
///
/// So `e_j <= 16^j`. A step changes `t` by `2^j (A' - B')`, with an error below
/// `2^j * 18.3 e_j <= 18.3 * 32^j`; these errors sum to less than `32^n`. At the end, the error is below
/// `2.4 * 16^n` for the mean, below `5.4 * 16^n` for its square, and below
/// `(5.4 * 16^n + 3.2 * 32^n) / 0.22 + 1 < 2^(5n + 6)` for the quotient. With `w = bits + 5n + 16` that is
/// below `2^-10` ulps of the result.
///
/// So the total error is below 2 units of `2^-bits`.
pub(super) fn pi(reals: &Reals<'_, '_>) -> Result<Fixed, Interrupted> {
    let checks = reals.checks;
    let control = reals.checks.control();
    let steps = steps(reals.bits);
    let width = reals.bits + 5 * u64::from(steps) + 16;
    let site = Site::Arithmetic;
    let power = |exponent| checks.shifted(site, &checks.wrap(1), exponent);
    let (a, b, t) = control.phase("iteration", || {
        let progress = PhaseProgress::sequence(control, u64::from(steps), 0, 850);
        let checkpointer =
            Checkpointer::new(checks, "mean of Gauss and Legendre", format_args!("{width} bits"));
        let (steps_done, [mut a, mut a_square, mut b_square, mut t]) =
            match load_state(&checkpointer, width, checks) {
                Some(loaded) => loaded,
                None => (0, [power(width)?, power(width)?, power(width - 1)?, power(width - 2)?]),
            };
        let mut unsaved = Duration::ZERO;
        progress.merged(steps_done)?;
        for step in u32::try_from(steps_done).unwrap_or(steps)..steps {
            let started = Instant::now();
            progress.merged(1)?;
            let b = checks.square_root(&b_square, width)?;
            [a, a_square, b_square, t] =
                checks.run_chain(&MeanStep { step, width }, [a, b, a_square, b_square, t])?;
            unsaved += started.elapsed();
            let state = checkpointer::exact([&a, &a_square, &b_square, &t]);
            let contents = || CheckpointContents { words: Vec::new(), numbers: state.iter().collect() };
            let steps_done = u64::from(step) + 1;
            checkpointer.save(0..steps_done, false, &mut unsaved, checks, contents);
        }
        drop(a_square);
        Ok::<_, Interrupted>((a, checks.square_root(&b_square, width)?, t))
    })?;
    control.check()?;
    let quotient = control.phase("division and root", || {
        let square = checks.square(site, &half_sum(a, b, checks)?)?;
        checks.release_if_huge(width);
        checks.quotient(Site::Division, &square, 0, &t)
    })?;
    control.set_permille(880);
    let value = checks.truncate(site, &quotient, width - reals.bits)?;
    Ok(Fixed { value, error: 2 })
}

/// A step after its square root: from a, b, A, B and t to the next a, A, B and t.
struct MeanStep {
    step: u32,
    width: u64,
}

impl OperationChain<5, 4> for MeanStep {
    fn apply<A: ChainArithmetic>(
        &self,
        arithmetic: &mut A,
        [a, b, a_square, b_square, t]: [A::Number; 5],
    ) -> Result<[A::Number; 4], A::Error> {
        let sum = arithmetic.sum(a, 0, b)?;
        let a = arithmetic.truncate(sum, 1)?;
        let sum = arithmetic.sum(a_square, 0, b_square)?;
        let squares = arithmetic.truncate(sum, 1)?;
        let square = arithmetic.square(&a)?;
        let a_square = arithmetic.truncate(square, self.width)?;
        // B' = 2 A' - (A + B) / 2
        let b_square = arithmetic.difference(&a_square, 1, &squares)?;
        drop(squares);
        let gap = arithmetic.difference(&b_square, 0, &a_square)?;
        let t = arithmetic.sum(gap, self.step.into(), t)?;
        Ok([a, a_square, b_square, t])
    }
}

/// Loads the step count and the state from an earlier run's latest checkpoint.
fn load_state(
    checkpointer: &Checkpointer<'_>,
    width: u64,
    checks: &ResidueChecks<'_>,
) -> Option<(u64, [CheckedInt; 4])> {
    let steps = checkpointer.latest_iteration()?;
    let limits = CheckpointLimits { bits_max: width + 64, words_max: 0 };
    let state = checkpointer.load(0..steps, limits, checks, |loaded| {
        let state = loaded.numbers()?;
        // All four true values are exact and between 1/5 and 1. The check on their bit lengths is a little
        // looser.
        let is_valid = |number: &super::approx_int::ApproxInt| {
            let bits = number.mantissa.bits();
            number.is_exact() && number.exponent == 0 && (width - 3..=width + 1).contains(&bits)
        };
        if state.iter().all(is_valid) {
            Ok(state.map(|number| number.mantissa))
        } else {
            Err(CheckpointFault::Wrong)
        }
    })?;
    Some((steps, state))
}

/// `floor((a + b) / 2)`.
fn half_sum(a: CheckedInt, b: CheckedInt, checks: &ResidueChecks<'_>) -> Result<CheckedInt, Interrupted> {
    let sum = checks.sum(Site::Arithmetic, &a, &b)?;
    drop((a, b));
    checks.truncate(Site::Arithmetic, &sum, 1)
}

/// The smallest `n` with `2^(n+3) >= bits + n + 14`.
fn steps(bits: u64) -> u32 {
    let mut steps = 1;
    while (1_u64 << (steps + 3)) < bits + u64::from(steps) + 14 {
        steps += 1;
    }
    steps
}
